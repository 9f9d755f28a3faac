//go:build integration

package released

import (
	"context"
	"log/slog"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
)

// A broker of version 0.3 refuses a reason with a stack trace, so the package sends its first 512 bytes. The tests of Celery, Rails and
// Laravel across versions cover the other packages.
func TestTraceAtAnOldBroker(t *testing.T) {
	t.Parallel()
	n := startNode(t, releasedBinary(t, "6fb5e40"), withoutLog)
	c := client.New(&redis.UniversalOptions{Addrs: []string{n.Addr}})
	defer c.Close()
	c.Log = slog.New(slog.DiscardHandler)
	ctx, stop := context.WithTimeout(t.Context(), upgradeWithin)
	defer stop()
	id, err := c.Add(ctx, "q", nil, client.MaxTries(1))
	require.NoError(t, err)
	w := client.Worker{Client: c, Queues: []string{"q"}, Handle: func(context.Context, *client.Job) error { panic("busy") }}
	ended := make(chan error, 1)
	go func() { ended <- w.Run(ctx) }()

	outcome, err := c.WaitResult(ctx, id)
	stop()
	require.NoError(t, <-ended)
	require.NoError(t, err)
	require.Equal(t, "panic: busy", outcome.Reason)
	require.Contains(t, n.dial(t).Do("SHOW", id, "FULL"), "$512\r\npanic: busy\ngoroutine ")
}
