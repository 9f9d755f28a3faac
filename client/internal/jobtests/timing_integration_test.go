//go:build integration

package jobtests

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/disqotest"
	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

// withShortLease runs a scenario with a RETRY that its worker must renew in time, and that outlasts the stalls of a busy machine.
func withShortLease(t *testing.T, kept func(retry time.Duration) bool) {
	t.Helper()
	require.True(t, kept(4*time.Second), "the worker keeps its lease")
}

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

// A job that has waited for most of its TTL stays with its worker. The handler hears when the TTL ends.
func TestLeaseUntilTTL(t *testing.T) {
	t.Parallel()
	withShortLease(t, func(retry time.Duration) bool {
		b := disqotest.Start(t)
		var beats atomic.Int32
		c := refusing(t, b.Addr, func(request string) string {
			if strings.Contains(request, "WORKING") {
				beats.Add(1)
			}
			return ""
		})
		id := add(t, c, "q", client.Retry(retry), client.TTL(10*time.Minute))
		b.Advance(8 * time.Minute)
		causes := make(chan error, 100)
		ended(t, c, func(ctx context.Context, _ *client.Job) error {
			<-ctx.Done()
			causes <- context.Cause(ctx)
			return nil
		})
		servertest.Until(t, "the first lease is over", testTimeout, func() bool { return beats.Load() >= 5 })
		fields := show(t, c, id)
		kept := len(causes) == 0 && fields["state"] == "active" && fields["additional-deliveries"] == int64(0)
		b.Advance(2 * time.Minute)
		require.ErrorIs(t, next(t, causes), client.ErrLeaseLost)
		return kept
	})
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
	add(t, c, "q", client.Retry(time.Minute), client.Sync(2))
	ended(t, c, func(context.Context, *client.Job) error {
		<-t.Context().Done()
		return nil
	})
	for _, i := range []int{0, 0, 1, 1} { // a configured address gets a second connection
		require.Equal(t, nodes[i].Addr, next(t, beats))
	}
}

func TestReadTimeout(t *testing.T) {
	t.Parallel()
	c := connectWith(t, redis.UniversalOptions{Addrs: []string{servertest.Start(t).Addr}, ReadTimeout: 50 * time.Millisecond})
	servertest.Until(t, "the command goes unanswered", testTimeout, func() bool { // on a slow machine, the handshake can time out first
		_, err := c.Do(t.Context(), "GETJOB", "TIMEOUT", 4000, "FROM", "q")
		require.NotErrorIs(t, err, redis.Nil)
		return errors.Is(err, client.ErrUnanswered)
	})
}

// After many failed attempts, the first job is added as soon as any node is back, and a worker gets it.
func TestLongOutage(t *testing.T) {
	t.Parallel()
	dir, err := os.MkdirTemp("", "outage") // the path of a socket must be short
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	socket := filepath.Join(dir, "sock")
	port := strconv.Itoa(process.FreePort())
	for addr, directives := range map[string][]string{"127.0.0.1:" + port: {"--port", port}, socket: {"--unixsocket", socket}} {
		c := connect(t, filepath.Join(dir, "a"), addr, filepath.Join(dir, "b"))
		c.Log = slog.New(slog.DiscardHandler)
		jobs := ended(t, c, returning(nil))
		var producers sync.WaitGroup
		for range 30 {
			producers.Go(func() {
				for range 30 {
					if _, err := c.Add(t.Context(), "q", nil); err == nil {
						t.Error("no node runs, but a job was added")
					}
				}
			})
		}
		producers.Wait()
		servertest.Start(t, directives...)
		id := add(t, c, "q")
		require.Equal(t, id, next(t, jobs).ID)
	}
}

// A job that takes longer than its RETRY runs once.
func TestLongJob(t *testing.T) {
	t.Parallel()
	withShortLease(t, func(retry time.Duration) bool {
		srv := servertest.Start(t)
		c := connect(t, srv.Addr)
		d := srv.Dial(t)
		add(t, c, "q", client.Retry(retry))
		var runs atomic.Int32
		start(t, client.Worker{Client: c, Queues: []string{"q"}, Handlers: 2, Handle: func(ctx context.Context, _ *client.Job) error {
			if runs.Add(1) > 1 {
				return nil
			}
			select {
			case <-time.After(retry * 5 / 2):
			case <-ctx.Done():
			}
			return ctx.Err()
		}})
		servertest.Until(t, "the job is done", testTimeout, func() bool { return d.Info("jobs", "registered_jobs") == "0" })
		return runs.Load() == 1
	})
}

// The node that delivered a job is killed while the job fails, and the next node does not know the job.
func TestFailureReachesTheNodeThatHasTheJob(t *testing.T) {
	t.Parallel()
	nodes := []*servertest.Server{servertest.Start(t), servertest.Start(t), servertest.Start(t)}
	servertest.Join(t, nodes...)
	var queue string
	servertest.Until(t, "one node has no copy", testTimeout, func() bool { // a slow node causes a third copy
		queue += "q"
		id := nodes[0].Dial(t).Job(queue, "x", "REPLICATE", "2")
		knows := func(i int) bool { return strings.Contains(nodes[i].Dial(t).Do("SHOW", id, "LOCAL"), id) }
		if knows(1) {
			nodes[1], nodes[2] = nodes[2], nodes[1]
		}
		return !knows(1)
	})
	var count atomic.Int32
	runs := make(chan int32, 2)
	start(t, client.Worker{Client: connect(t, nodes[0].Addr, nodes[1].Addr, nodes[2].Addr), Queues: []string{queue}, Handle: func(context.Context, *client.Job) error {
		runs <- count.Add(1)
		if count.Load() > 1 {
			return nil
		}
		nodes[0].Stop(t)
		return errors.New("busy")
	}})
	require.EqualValues(t, 1, next(t, runs))
	require.EqualValues(t, 2, next(t, runs), "long before its RETRY of five minutes")
}
