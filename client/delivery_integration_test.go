//go:build integration

package client_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/server/tests/servertest"
)

// A handler that ignores the end of its context keeps its job while it runs.
func TestLeaseAfterStopTime(t *testing.T) {
	t.Parallel()
	srv := servertest.StartManual(t)
	beats := make(chan struct{}, 100)
	var cut atomic.Bool
	c := refusing(t, srv.Addr, func(request string) string {
		if cut.Load() && strings.Contains(request, "WORKING") {
			beats <- struct{}{}
		}
		return ""
	})
	add(t, c, "q", client.Retry(time.Minute))
	running, stop := context.WithCancel(t.Context())
	defer stop()
	w := client.Worker{Client: c, Queues: []string{"q"}, StopTime: time.Millisecond, Handle: func(ctx context.Context, _ *client.Job) error {
		stop()
		<-ctx.Done()
		cut.Store(true)
		next(t, beats)
		next(t, beats)
		return nil
	}}
	require.NoError(t, w.Run(running))
	require.Equal(t, "1", srv.Dial(t).Info("stats", "total_jobs_acked"))
}
