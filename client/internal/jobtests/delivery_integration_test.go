//go:build integration

package jobtests

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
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

// A load balancer may give the handler's question to a node that has no copy of the job.
func TestGroupBehindLoadBalancer(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2)
	add(t, connect(t, nodes[0].Addr), "q", client.Replicate(1), client.Group("ann"))
	var dials atomic.Int64
	c := connectWith(t, redis.UniversalOptions{Addrs: []string{"balancer:7711"}, Dialer: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, nodes[min(dials.Add(1)-1, 1)].Addr)
	}})
	c.NoDiscovery = true
	groups := make(chan string, 1)
	next(t, ended(t, c, func(ctx context.Context, j *client.Job) error {
		group, err := j.Group(ctx)
		groups <- group
		return err
	}))
	require.Equal(t, "ann", next(t, groups))
}
