package jobtests

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/disqotest"
	"github.com/disqo/disqo/server/tests/servertest"
)

// A job that hangs takes one handler, however often it comes again. That costs no try, and keeps its reason.
func TestOneJobOneHandler(t *testing.T) {
	t.Parallel()
	b := disqotest.Start(t)
	var refusals atomic.Int32
	c := refusing(t, b.Addr, func(request string) string {
		if strings.Contains(request, "DELAY") && strings.Contains(request, "FREE") {
			refusals.Add(1)
		}
		return ""
	})
	id := add(t, c, "q")
	g := newGate(t)
	w := watch(t, client.Worker{Client: c, Handlers: 3, TimeLimit: time.Millisecond, Handle: g.handle})
	w.start()
	servertest.Until(t, "the job has come three more times", testTimeout, func() bool {
		b.Advance(time.Second)
		return refusals.Load() >= 3
	})
	require.Len(t, g.entered, 1)
	require.Subset(t, show(t, c, id), map[string]any{"tries": int64(1), "reason": "the handler exceeded its time limit of 0.001 s"})
	require.Equal(t, 1, strings.Count(w.log.String(), "has arrived again"))
	w.awaitLog("a handler is stuck")
	w.requireProbe(http.StatusOK, `{"healthy":true,"handlers":3,"busy":1,"stuck":["q"]}`)
}

// A lost lease also keeps the job from a second handler, but makes no handler stuck.
func TestOneHandlerAfterLostLease(t *testing.T) {
	t.Parallel()
	c := disqotest.Start(t).Client(t)
	id := add(t, c, "q")
	g := newGate(t)
	w := watch(t, client.Worker{Client: c, Handlers: 2, Handle: g.handle})
	w.start()
	next(t, g.entered)
	_, err := c.Do(t.Context(), "ENQUEUE", id)
	require.NoError(t, err)
	w.awaitLog("has arrived again")
	require.Empty(t, g.entered)
	w.requireProbe(http.StatusOK, `{"healthy":true,"handlers":2,"busy":1,"stuck":[]}`)
}

func TestQuickRetryIsNotHeldBack(t *testing.T) {
	t.Parallel()
	c := disqotest.Start(t).Client(t)
	for range 100 {
		add(t, c, "q")
	}
	w := watch(t, client.Worker{Client: c, Handlers: 8, Handle: func(_ context.Context, j *client.Job) error {
		if j.Tries == 0 {
			return errors.New("once")
		}
		return nil
	}})
	w.start()
	w.awaitMetric(`outcome="done"} 100`)
	require.NotContains(t, w.log.String(), "has arrived again")
}

func TestAllHandlersStuck(t *testing.T) {
	t.Parallel()
	c := disqotest.Start(t).Client(t)
	for range 12 {
		add(t, c, "q", client.MaxTries(1))
	}
	g := newGate(t)
	w := watch(t, client.Worker{Client: c, Handlers: 12, TimeLimit: time.Millisecond, Handle: g.handle})
	w.start()
	w.awaitLog(`still stuck; all handlers are stuck, so the worker cannot work any more" stuck=12 handlers=12 jobs="q D-`)
	require.Contains(t, w.log.String(), " and 2 more")
	w.requireProbe(http.StatusServiceUnavailable,
		`{"healthy":false,"handlers":12,"busy":12,"stuck":[`+strings.Repeat(`"q",`, 11)+`"q"],"error":"all handlers are stuck"}`)
	w.awaitMetric("disqo_worker_handlers_stuck 12")
	w.awaitMetric(`outcome="failed"} 12`)
	require.NotContains(t, w.metrics(), "disqo_worker_longest_run_seconds 0\n")

	g.open()
	w.awaitLog("a stuck handler has returned")
	w.awaitMetric("disqo_worker_handlers_busy 0")
	w.requireProbe(http.StatusOK, `{"healthy":true,"handlers":12,"busy":0,"stuck":[]}`)
	require.Contains(t, w.metrics(), `_count{queue="q",task=""} 12`+"\n", "a run counts once")
}

// addSuspect adds a job that has lost two workers.
func addSuspect(t *testing.T, b *disqotest.Broker, c *client.Client, queue string) {
	add(t, c, queue, client.Retry(time.Minute), client.MaxTries(3))
	for range 2 {
		_, err := c.Do(t.Context(), "GETJOB", "WITHTRIES", "FROM", queue)
		require.NoError(t, err)
		b.Advance(2 * time.Minute)
	}
}

// A suspect does not wait for a handler that is past its time limit, and no job waits for such a suspect.
func TestIsolationIgnoresOverdueHandlers(t *testing.T) {
	t.Parallel()
	b := disqotest.Start(t)
	c := b.Client(t)
	addSuspect(t, b, c, "suspects")
	g := newGate(t)
	w := client.Worker{Client: c, Queues: []string{"q"}, Handlers: 2, TimeLimit: time.Millisecond, Handle: g.handle}
	add(t, c, "q", client.MaxTries(1))
	start(t, w)
	next(t, g.entered)
	w.Queues = []string{"suspects"}
	start(t, w)
	require.Equal(t, 2, next(t, g.entered).Tries)
	other := add(t, c, "q", client.MaxTries(1))
	require.Equal(t, other, next(t, g.entered).ID)
}
