package jobtests

import (
	"context"
	"errors"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/disqotest"
	"github.com/disqo/disqo/server/tests/servertest"
)

// Run gives back the job of a handler that ignores the stop. Whatever that handler does later has no effect, and until then the next Run
// does not start the job again.
func TestStopAbandonsHandler(t *testing.T) {
	abandonSoon(t)
	for name, late := range map[string]func() error{
		"nil":   func() error { return nil },
		"Bury":  func() error { return client.Bury(nil) },
		"panic": func() error { panic("late") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := disqotest.Start(t)
			c := b.Client(t)
			id := add(t, c, "q", client.MaxTries(1))
			g := newGate(t)
			var runs, hooks atomic.Int32
			w := watch(t, client.Worker{Client: c, Held: true, StopTime: time.Millisecond, Handle: func(ctx context.Context, j *client.Job) error {
				if runs.Add(1) > 1 {
					return nil
				}
				_ = g.handle(ctx, j)
				j.Progress("late")
				j.LimitTime(1)
				return late()
			}, Done: func(*client.Job, time.Duration, error) { hooks.Add(1) }})
			stop := w.start()
			next(t, g.entered)
			stop()
			awaitField(t, c, id, "state", "queued")
			require.Equal(t, int64(0), show(t, c, id)["tries"])
			require.Contains(t, w.log.String(), `level=WARN msg="disqo: the worker stops, and waits for its running jobs" reason="context canceled" jobs=1 tasks=q wait=1ms`)
			w.awaitMetric(`outcome="interrupted"} 1`)

			w.StopTime = testTimeout
			stop = w.start()
			w.awaitLog("has arrived again")
			g.open()
			servertest.Until(t, "the job runs again", testTimeout, func() bool {
				b.Advance(time.Second)
				return hooks.Load() > 0
			})
			stop()
			require.EqualValues(t, 2, runs.Load())
			require.EqualValues(t, 1, hooks.Load())
			require.Contains(t, w.metrics(), `_count{queue="q",task=""} 2`+"\n")
			require.NotContains(t, w.log.String(), "ERROR")
		})
	}
}

// A stop ends although a hook hangs or the broker is away.
func TestStopEnds(t *testing.T) {
	abandonSoon(t)
	t.Run("Done", func(t *testing.T) {
		t.Parallel()
		c := disqotest.Start(t).Client(t)
		g := newGate(t)
		add(t, c, "q")
		hanging := add(t, c, "q")
		fetched := add(t, c, "q") // comes with the report of the one before
		stop := watch(t, client.Worker{Client: c, StopTime: time.Millisecond, Handle: returning(nil), Done: func(j *client.Job, _ time.Duration, _ error) {
			if j.ID == hanging {
				_ = g.handle(t.Context(), j)
			}
		}}).start()
		next(t, g.entered)
		stop()
		awaitField(t, c, fetched, "state", "queued")
	})
	t.Run("OnDead", func(t *testing.T) {
		t.Parallel()
		c := disqotest.Start(t).Client(t)
		g := newGate(t)
		add(t, c, "q")
		w := watch(t, client.Worker{Client: c, StopTime: time.Millisecond, Handle: returning(client.Bury(nil))})
		w.OnDead = func(ctx context.Context, j *client.Job, _ error) error { return g.handle(ctx, j) }
		stop := w.start()
		next(t, g.entered)
		stop()
		require.Contains(t, w.log.String(), "a hook or a call to the broker has not returned")
	})
	t.Run("broker", func(t *testing.T) {
		t.Parallel()
		srv := servertest.Start(t)
		c := connect(t, srv.Addr)
		g := newGate(t)
		add(t, c, "q")
		w := watch(t, client.Worker{Client: c, StopTime: time.Millisecond, Handle: g.handle})
		stop := w.start()
		next(t, g.entered)
		srv.Stop(t)
		w.requireProbe(http.StatusOK, `{"healthy":true,"handlers":1,"busy":1,"stuck":[]}`)
		stop()
		w.awaitLog("the broker did not hear")
	})
}

func TestStopDoesNotWaitForStuckHandler(t *testing.T) {
	t.Parallel()
	c := disqotest.Start(t).Client(t)
	id := add(t, c, "q", client.Backoff(time.Hour, time.Hour))
	hanging := make(chan struct{})
	defer close(hanging)
	w := watch(t, client.Worker{Client: c, StopTime: time.Hour, TimeLimit: time.Millisecond, Handle: func(context.Context, *client.Job) error {
		<-hanging
		return nil
	}})
	stop := w.start()
	w.awaitLog("a handler is stuck")
	stop()
	require.Subset(t, show(t, c, id), map[string]any{"tries": int64(1), "backing-off": int64(1)})
	require.Contains(t, w.log.String(), `msg="disqo: the worker stops" reason=`)
	require.NotContains(t, w.log.String(), "given back")
}

// The signals go to this process, so the test is not parallel.
func TestRunUntilSignal(t *testing.T) {
	caught := make(chan os.Signal, 1)
	signal.Notify(caught, os.Interrupt) // the last one may come after the worker has returned
	defer signal.Stop(caught)
	self, err := os.FindProcess(os.Getpid())
	require.NoError(t, err)
	c := disqotest.Start(t).Client(t)
	id := add(t, c, "q")
	g := newGate(t)
	w := watch(t, client.Worker{Client: c, StopTime: time.Hour, Handle: g.handle})
	returned := make(chan error, 1)
	go func() { returned <- w.RunUntilSignal(t.Context()) }()
	next(t, g.entered)
	require.NoError(t, self.Signal(syscall.SIGTERM))
	w.awaitLog(`press Ctrl-C again to stop now" reason="signal: terminated" jobs=1 tasks=q wait=1h`)
	w.requireProbe(http.StatusOK, `{"healthy":true,"handlers":1,"busy":1,"stuck":[]}`)
	servertest.Until(t, "the worker returns", testTimeout, func() bool {
		require.NoError(t, self.Signal(os.Interrupt))
		next(t, caught)
		return len(returned) > 0
	})
	require.NoError(t, <-returned)
	awaitField(t, c, id, "state", "queued")
}

// The application may ignore the error of Run.
func TestWorkerSaysWhyItEnds(t *testing.T) {
	t.Parallel()
	c := refusing(t, disqotest.Start(t).Addr, func(request string) string {
		if strings.Contains(request, "GETJOB") {
			return "NOPERM no jobs for you"
		}
		return ""
	})
	w := watch(t, client.Worker{Client: c})
	require.Error(t, w.Run(t.Context()))
	require.Contains(t, w.log.String(), `level=ERROR msg="disqo: the worker cannot start"`)
	w.Handle = returning(errors.ErrUnsupported)
	require.ErrorContains(t, w.Run(t.Context()), "NOPERM")
	require.Regexp(t, `level=ERROR .*no jobs for you`, w.log.String())
}
