package jobtests

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/server/tests/servertest"
)

func fill(t *testing.T, c *client.Client, queue string, jobs int) {
	_, err := c.AddBatch(t.Context(), queue, make([][]byte, jobs))
	require.NoError(t, err)
}

// blocking returns a handler that passes on its job, and then waits for a value or the closing of proceed.
func blocking(began chan<- *client.Job, proceed <-chan struct{}) client.Handler {
	return func(_ context.Context, j *client.Job) error {
		began <- j
		<-proceed
		return nil
	}
}

// A worker takes as many jobs as it has free handlers, in the order of its queues.
func TestFetchForFreeHandlers(t *testing.T) {
	t.Parallel()
	for _, held := range []bool{false, true} {
		srv := servertest.Start(t)
		c := connect(t, srv.Addr)
		d := srv.Dial(t)
		fill(t, c, "urgent", callers+10)
		fill(t, c, "q", callers)
		began := make(chan *client.Job, 3*callers)
		proceed := make(chan struct{})
		start(t, client.Worker{Client: c, Queues: []string{"urgent", "q"}, Handlers: callers, Held: held, Handle: blocking(began, proceed)})
		t.Cleanup(func() { close(proceed) })
		for _, step := range []struct{ free, urgent, others int }{{callers, 10, callers}, {15, 0, callers - 5}} {
			for range step.free {
				next(t, began)
			}
			require.Equal(t, fmt.Sprintf(":%d\r\n", step.urgent), d.Do("QLEN", "urgent"))
			require.Equal(t, fmt.Sprintf(":%d\r\n", step.others), d.Do("QLEN", "q"))
			for range 15 {
				proceed <- struct{}{}
			}
		}
	}
}

func TestHandlersShareWrites(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	var fetches, acks atomic.Bool
	c := watching(t, srv.Addr, func(write string) {
		fetches.CompareAndSwap(false, strings.Contains(write, "COUNT\r\n"))
		acks.CompareAndSwap(false, strings.Count(write, "ACKJOB") > 1)
	})
	start(t, client.Worker{Client: c, Queues: []string{"q"}, Handlers: callers, Handle: returning(nil)})
	servertest.Until(t, "jobs are fetched and acknowledged together", testTimeout, func() bool {
		fill(t, c, "q", 100)
		return fetches.Load() && acks.Load()
	})
}

// The connection that holds a job is not idle, so a load balancer leaves it open.
func TestHeldConnectionPings(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	d := srv.Dial(t)
	var pings atomic.Int64
	c := watching(t, srv.Addr, func(write string) { pings.Add(int64(strings.Count(write, "\nping\r"))) })
	add(t, c, "q")
	began := make(chan *client.Job, 1)
	proceed := make(chan struct{})
	start(t, client.Worker{Client: c, Queues: []string{"q"}, Held: true, Handle: blocking(began, proceed)})
	next(t, began)
	servertest.Until(t, "it pings again and again", testTimeout, func() bool { return pings.Load() >= 3 })
	close(proceed)
	servertest.Until(t, "the job is done", testTimeout, func() bool { return d.Info("stats", "total_jobs_acked") == "1" })
}

// A job that is never delivered again must run, even if it reaches a worker that is stopping.
func TestStoppingWorkerRunsAtMostOnceJob(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	ctx, stop := context.WithCancel(t.Context())
	add(t, connect(t, srv.Addr), "q", client.Retry(0))
	c := watching(t, srv.Addr, func(write string) {
		if strings.Contains(write, "GETJOB") {
			stop()
		}
	})
	ran := false
	w := client.Worker{Client: c, Queues: []string{"q"}, Handlers: 3, Handle: func(ctx context.Context, _ *client.Job) error {
		ran = ctx.Err() == nil
		return nil
	}}
	require.NoError(t, w.Run(ctx))
	require.True(t, ran)
}
