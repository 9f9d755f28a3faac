//go:build integration

package sentinel_test

import (
	"context"
	"io"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/tests/servertest"
)

// A node that loads its log knows no leader, and must not draw clients away from it.
func TestWhileLoading(t *testing.T) {
	t.Parallel()
	set, err := config.Load([]string{"--bind", "127.0.0.1", "--port", "any", "--sentinel-port", "any", "--dir", t.TempDir(), "--appendonly", "yes"})
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	srv, err := server.New(server.Options{Config: set, Log: slog.New(slog.DiscardHandler), Embedded: true, Loaded: func() { <-ctx.Done() }})
	require.NoError(t, err)
	done := make(chan error, 1)
	go func() { done <- srv.Run(ctx) }()
	defer func() {
		stop()
		require.NoError(t, <-done)
	}()
	for _, question := range []string{
		"SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", "SENTINEL MASTER mymaster", "SENTINEL MASTERS", "HELLO 3", "PING", "AUTH x", "CLIENT ID",
	} {
		c := servertest.Dial(t, local(srv.Sentinel.Port))
		require.Contains(t, c.Info("sentinel", "master0"), "status=sdown")
		c.Send(question + "\r\n")
		c.Closed()
	}
	subscriber := servertest.Dial(t, local(srv.Sentinel.Port))
	subscriber.Send("SUBSCRIBE +switch-master\r\n")
	require.NoError(t, subscriber.Conn.SetReadDeadline(time.Now().Add(waitTimeout)))
	_, err = io.ReadAll(subscriber.Conn)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "the node hangs up")
}
