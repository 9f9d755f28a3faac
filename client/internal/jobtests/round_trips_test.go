package jobtests

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/internal/pace"
	"github.com/disqo/disqo/server/tests/servertest"
)

// A busy handler sends each report with its next fetch, and that fetch does not wait.
func TestBusyHandlerPaysOneRoundTrip(t *testing.T) {
	t.Parallel()
	const jobs = 100
	for name, w := range map[string]client.Worker{
		"one queue":    {Queues: []string{"q"}, Handle: returning(nil)},
		"preference":   {Queues: []string{"empty", "q"}, Handle: returning(nil)},
		"round robin":  {Queues: []string{"q", "empty"}, RoundRobin: true, Handle: returning(nil)},
		"held":         {Queues: []string{"q"}, Held: true, Handle: returning(nil)},
		"buried":       {Queues: []string{"q"}, Handle: returning(client.Bury(nil)), Log: slog.New(slog.DiscardHandler)},
		"with a hook":  {Queues: []string{"q"}, Handle: returning(nil), Done: func(*client.Job, time.Duration, error) {}},
		"four at once": {Queues: []string{"empty", "q"}, Handlers: 4, Held: true, Handle: returning(nil)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var writes, reports, behindWait atomic.Int64
			w.Client = watching(t, servertest.Start(t).Addr, func(write string) {
				n := strings.Count(write, "ACKJOB") + strings.Count(write, "BURY")
				if working := reports.Load() < jobs; working && (n > 0 || strings.Contains(write, "GETJOB")) {
					writes.Add(1)
				}
				if n > 0 && strings.Contains(write, "TIMEOUT") {
					behindWait.Add(1)
				}
				reports.Add(int64(n))
			})
			fill(t, w.Client, "q", jobs)
			start(t, w)
			servertest.Until(t, "all jobs are reported", testTimeout, func() bool { return reports.Load() >= jobs })
			require.Less(t, writes.Load(), int64(jobs+jobs/2))
			require.Zero(t, behindWait.Load())
		})
	}
}

// stalling returns a client whose first write with a word hangs after stall has been called. stalled is closed then.
func stalling(t *testing.T, addr, word string) (c *client.Client, stall func(), stalled <-chan struct{}, resume func()) {
	var armed atomic.Bool
	reached := make(chan struct{})
	gate := make(chan struct{})
	c = watching(t, addr, func(write string) {
		if strings.Contains(write, word) && armed.Swap(false) {
			close(reached)
			<-gate
		}
	})
	return c, func() { armed.Store(true) }, reached, sync.OnceFunc(func() { close(gate) })
}

func TestSlowReportHoldsUpNoOtherHandler(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	c, stall, stalled, resume := stalling(t, srv.Addr, "ACKJOB")
	defer resume()
	fill(t, c, "q", 20)
	began := make(chan *client.Job, 20)
	proceed := make(chan struct{})
	start(t, client.Worker{Client: c, Queues: []string{"q"}, Handlers: 2, Handle: blocking(began, proceed)})
	next(t, began)
	next(t, began)
	stall()
	proceed <- struct{}{}
	next(t, stalled)
	close(proceed)
	d := srv.Dial(t)
	servertest.Until(t, "the other handler has done all other jobs", testTimeout, func() bool { return d.Info("stats", "total_jobs_acked") == "19" })
}

// No job waits for a hook that is not known to be quick.
func TestSlowHookGetsNoJobInAdvance(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	c := connect(t, srv.Addr)
	fill(t, c, "q", 3)
	called := make(chan time.Time)
	proceed := make(chan struct{})
	start(t, client.Worker{Client: c, Queues: []string{"q"}, Handle: returning(nil), Done: func(*client.Job, time.Duration, error) {
		called <- time.Now()
		<-proceed
	}})
	for _, left := range []string{":2\r\n", ":1\r\n", ":0\r\n"} {
		since := next(t, called)
		servertest.Until(t, "the hook is slow", testTimeout, func() bool { return time.Since(since) > 2*time.Millisecond })
		require.Equal(t, left, srv.Dial(t).Do("QLEN", "q"))
		proceed <- struct{}{}
	}
}

func TestStoppingWorkerFetchesNothingWithItsReport(t *testing.T) {
	t.Parallel()
	c := connect(t, servertest.Start(t).Addr)
	add(t, c, "q")
	second := add(t, c, "q")
	ctx, stop := context.WithCancel(t.Context())
	w := client.Worker{Client: c, Queues: []string{"q"}, Handle: func(context.Context, *client.Job) error {
		stop()
		return nil
	}}
	require.NoError(t, w.Run(ctx))
	require.Subset(t, show(t, c, second), map[string]any{"state": "queued", "nacks": int64(0)})
}

// The job that comes with a refused report runs while that report is repeated.
func TestRefusedReportKeepsItsNextJob(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	var accepts atomic.Bool
	c := refusing(t, srv.Addr, func(write string) string {
		if strings.Contains(write, "ACKJOB") && !accepts.Load() {
			return "TRYAGAIN too many acknowledgements wait"
		}
		return ""
	})
	ids := []string{add(t, c, "q"), add(t, c, "q"), add(t, c, "q")}
	began := make(chan *client.Job, len(ids))
	start(t, client.Worker{Client: c, Queues: []string{"q"}, Handle: func(_ context.Context, j *client.Job) error {
		began <- j
		return nil
	}})
	for _, id := range ids {
		require.Equal(t, id, next(t, began).ID)
	}
	accepts.Store(true)
	d := srv.Dial(t)
	servertest.Until(t, "all jobs are done", testTimeout, func() bool { return d.Info("stats", "total_jobs_acked") == "3" })
}

// A worker that always finds a job at a discovered node still returns to its configured one.
func TestBusyWorkerReturnsToItsNode(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2)
	var down, askedOwn atomic.Bool
	c := connectWith(t, redis.UniversalOptions{Addrs: []string{nodes[0].Addr}, Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
		own := addr == nodes[0].Addr
		if own && down.Load() {
			return nil, errors.New("no route")
		}
		return refusingDialer(func(write string) string {
			if own && strings.Contains(write, "GETJOB") {
				askedOwn.Store(true)
			}
			return ""
		})(ctx, network, addr)
	}})
	c.Log = slog.New(slog.DiscardHandler)
	add(t, c, "other")
	down.Store(true) // the worker needs a new connection
	feeder := connect(t, nodes[1].Addr)
	add(t, feeder, "q")
	var done atomic.Int64
	start(t, client.Worker{Client: c, Queues: []string{"q"}, Handle: func(ctx context.Context, _ *client.Job) error {
		done.Add(1)
		_, err := feeder.Add(ctx, "q", nil)
		return err
	}})
	servertest.Until(t, "it works at the other node", testTimeout, func() bool { return done.Load() > 10 })
	require.False(t, askedOwn.Load())
	down.Store(false)
	servertest.Until(t, "it fetches at its own node", testTimeout, askedOwn.Load)
}

func TestAddDoesNotWaitForSettings(t *testing.T) {
	usual := pace.Settings
	pace.Settings = 0
	t.Cleanup(func() { pace.Settings = usual })
	srv := servertest.Start(t)
	c, stall, stalled, resume := stalling(t, srv.Addr, "QGET")
	defer resume()
	ttl := func() time.Duration {
		seconds := show(t, c, add(t, c, "q", client.Delay(time.Hour)))["ttl"].(int64)
		return (time.Duration(seconds) * time.Second).Round(time.Hour)
	}
	require.Equal(t, 25*time.Hour, ttl())
	stall()
	srv.Dial(t).Do("QSET", "q", "TTL", "7200")
	require.Equal(t, 25*time.Hour, ttl())
	next(t, stalled)
	resume()
	servertest.Until(t, "the new TTL applies", testTimeout, func() bool { return ttl() == 3*time.Hour })
}

func TestAddDoesNotWaitForDiscovery(t *testing.T) {
	discoverAlways(t)
	c, stall, stalled, resume := stalling(t, servertest.Start(t).Addr, "HELLO")
	defer resume()
	add(t, c, "q")
	stall()
	add(t, c, "q")
	next(t, stalled)
}
