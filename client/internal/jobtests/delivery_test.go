package jobtests

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/disqotest"
	"github.com/disqo/disqo/server/tests/servertest"
)

// A node that replies TRYAGAIN is healthy. The lease goes on, and the node is not avoided.
func TestTryAgainKeepsNode(t *testing.T) {
	t.Parallel()
	first := disqotest.Start(t)
	second := disqotest.Start(t)
	beats := make(chan struct{}, 100)
	c := connectWith(t, redis.UniversalOptions{Addrs: []string{first.Addr, second.Addr}, Dialer: refusingDialer(func(request string) string {
		if strings.Contains(request, "WORKING") {
			beats <- struct{}{}
			return "TRYAGAIN some node does not answer"
		}
		return ""
	})})
	var log servertest.Log
	c.Log = slog.New(slog.NewTextHandler(&log, nil))
	add(t, c, "q")
	var cause error
	next(t, ended(t, c, func(ctx context.Context, _ *client.Job) error {
		for range 4 {
			next(t, beats)
		}
		cause = context.Cause(ctx)
		return nil
	}))
	require.NoError(t, cause)
	require.False(t, log.Has("using another one"))
}

// While a success cannot be reported, the worker runs other jobs, and does not run the finished one again.
func TestStuckReport(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	d := srv.Dial(t)
	stuck := d.Job("q", "b")
	var mended atomic.Bool
	jobs := ended(t, refusing(t, srv.Addr, func(request string) string {
		if strings.Contains(request, stuck) && !mended.Load() {
			return "ERR the leader has failed before it answered"
		}
		return ""
	}), returning(nil))
	require.Equal(t, stuck, next(t, jobs).ID)
	require.Equal(t, ":1\r\n", d.Do("ENQUEUE", stuck))
	other := d.Job("q", "b")
	require.Equal(t, other, next(t, jobs).ID)
	mended.Store(true)
	servertest.Until(t, "both jobs are done", testTimeout, func() bool { return d.Info("stats", "total_jobs_acked") == "2" })
}
