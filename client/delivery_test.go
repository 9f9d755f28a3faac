package client_test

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
	"github.com/disqo/disqo/client/disqotest"
	"github.com/disqo/disqo/server/tests/servertest"
)

// A job that another node takes over has used up no try.
func TestTakeoverIsNoTry(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2, "--cluster-node-timeout", "1000")
	id := nodes[0].Dial(t).Job("q", "b", "RETRY", "1", "REPLICATE", "2", "SYNC", "2")
	nodes[0].Stop(t)
	j := next(t, ended(t, connect(t, nodes[1].Addr), returning(nil)))
	require.Equal(t, id, j.ID)
	require.Zero(t, j.Tries)
}

// A node of version 0.2 knows no WITHTRIES, and may refuse WORKING. Then the handler hears when its lease is over.
func TestOlderNode(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	c := refusing(t, srv.Addr, func(request string) string {
		switch {
		case strings.Contains(request, "WITHTRIES"):
			return "ERR syntax error: 'WITHTRIES', expected FROM"
		case strings.Contains(request, "WORKING"):
			return "TOOLATE Half of job TTL already elapsed"
		}
		return ""
	})
	d := srv.Dial(t)
	id := d.Job("q", "b", "RETRY", "1")
	d.Do("GETJOB", "FROM", "q")
	d.Do("NACK", id)
	causes := make(chan error, 10)
	jobs := ended(t, c, func(ctx context.Context, _ *client.Job) error {
		<-ctx.Done()
		causes <- context.Cause(ctx)
		return nil
	})
	require.ErrorIs(t, next(t, causes), client.ErrLeaseLost)
	require.Equal(t, 1, next(t, jobs).Tries)
}

// A job that has waited for most of its TTL stays with its worker. The handler hears when the TTL ends.
func TestLeaseUntilTTL(t *testing.T) {
	t.Parallel()
	b := disqotest.Start(t)
	beats := make(chan struct{}, 100)
	c := refusing(t, b.Addr, func(request string) string {
		if strings.Contains(request, "WORKING") {
			beats <- struct{}{}
		}
		return ""
	})
	id := add(t, c, "q", client.Retry(2*time.Second), client.TTL(10*time.Minute))
	b.Advance(8 * time.Minute)
	causes := make(chan error, 10)
	ended(t, c, func(ctx context.Context, _ *client.Job) error {
		<-ctx.Done()
		causes <- context.Cause(ctx)
		return nil
	})
	for range 5 {
		next(t, beats)
	}
	require.Empty(t, causes)
	require.Subset(t, show(t, c, id), map[string]any{"state": "active", "additional-deliveries": int64(0)})
	b.Advance(2 * time.Minute)
	require.ErrorIs(t, next(t, causes), client.ErrLeaseLost)
}

// A handler that ignores the end of its context keeps its job while it runs.
func TestLeaseAfterStopTime(t *testing.T) {
	t.Parallel()
	srv := servertest.StartVirtual(t)
	beats := make(chan struct{}, 100)
	var cut atomic.Bool
	c := refusing(t, srv.Addr, func(request string) string {
		if cut.Load() && strings.Contains(request, "WORKING") {
			beats <- struct{}{}
		}
		return ""
	})
	add(t, c, "q", client.Retry(time.Second))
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

// The node that delivered a job answers no WORKING. The lease is renewed at another node from then on.
func TestLeaseAtAnotherNode(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2)
	beats := make(chan string, 100)
	c := connectWith(t, redis.UniversalOptions{Addrs: []string{nodes[0].Addr}, Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return failingConn{conn, func(request []byte) bool {
			beat := strings.Contains(string(request), "WORKING")
			if beat {
				beats <- addr
			}
			return beat && addr == nodes[0].Addr
		}}, err
	}})
	add(t, c, "q", client.Retry(2*time.Second), client.Sync(2))
	ended(t, c, func(context.Context, *client.Job) error {
		<-t.Context().Done()
		return nil
	})
	for _, i := range []int{0, 1, 1, 1} {
		require.Equal(t, nodes[i].Addr, next(t, beats))
	}
}

func TestOrderOfQueues(t *testing.T) {
	t.Parallel()
	for roundRobin, want := range map[bool]string{false: "aaaabbcc", true: "abcabcaa"} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			c := disqotest.Start(t).Client(t)
			for _, queue := range strings.Split("ccbbaaaa", "") {
				add(t, c, queue)
			}
			queues := make(chan string, len(want))
			start(t, client.Worker{Client: c, Queues: []string{"a", "empty", "b", "c"}, RoundRobin: roundRobin, Handle: func(_ context.Context, j *client.Job) error {
				queues <- j.Queue
				return nil
			}})
			var got string
			for range want {
				got += next(t, queues)
			}
			require.Equal(t, want, got)
		})
	}
}
