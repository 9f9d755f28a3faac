package client

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/disqo/disqo/client/internal/link"
	"github.com/disqo/disqo/client/internal/pace"
)

// run is one call of [Worker.Run]. Its handlers share it.
type run struct {
	w        *Worker
	activity *activity
	handlers int
	supply   *supply
	backlog  backlog
	warnShow sync.Once
	linked   link.Worker

	handling context.Context // of the jobs; it ends when StopTime is over
	cut      context.CancelCauseFunc
	lasting  context.Context // of OnDead; it ends when Run returns

	changed chan struct{} // has a value if awaited has fallen since the stop last looked

	// activity.mu guards these.
	awaited int  // goroutines for which a stop waits: all that work for the run, except those in a stuck or abandoned handler
	givenUp bool // the stop has abandoned the remaining jobs, and no other may start
}

// runningWorker is what a handler's calls know about its worker. The handler's context has it under workerKey.
type runningWorker struct {
	handling  context.Context // ends when StopTime is over
	isolation *isolation
}

type workerKey struct{}

// refused is why a worker cannot work.
type refused struct{ error }

// run is Run with the function that ends ctx. Closing hurry ends the wait for the running jobs; it is nil if signals are not handled.
func (w *Worker) run(ctx context.Context, stop context.CancelCauseFunc, hurry <-chan struct{}) error {
	if err := w.check(); err != nil {
		w.log().Error("disqo: the worker cannot start", "error", err)
		return err
	}
	lasting, end := context.WithCancelCause(context.WithoutCancel(ctx))
	defer end(ErrStopped)
	r := newRun(lasting, w)
	r.linked = link.Worker{Client: w.Client, Log: w.log, Spawn: r.spawn, Stopping: ctx, Lasting: lasting}
	r.activity.addHandlers(r.handlers)
	defer r.activity.addHandlers(-r.handlers)
	for range r.handlers {
		h := &handler{run: r}
		h.start(ctx, stop)
	}
	r.remindUntil(ctx)
	var err error
	if refusal, ok := errors.AsType[*refused](context.Cause(ctx)); ok {
		err = refusal.error
		w.log().Error("disqo: the worker cannot go on, because the broker refuses it", "error", err)
	}
	r.stop(context.Cause(ctx), hurry)
	return err
}

func newRun(lasting context.Context, w *Worker) *run {
	r := &run{w: w, activity: activityOf(w), handlers: max(1, w.Handlers), supply: newSupply(w), changed: make(chan struct{}, 1)}
	r.backlog.slots = make(chan struct{}, backlogMax)
	handling, cut := context.WithCancelCause(lasting)
	known := runningWorker{handling, &w.Client.isolation}
	r.handling = context.WithValue(handling, workerKey{}, known)
	r.cut = cut
	r.lasting = context.WithValue(lasting, workerKey{}, known)
	return r
}

// remindUntil waits until ctx ends, and meanwhile repeats that handlers are stuck.
func (r *run) remindUntil(ctx context.Context) {
	reminder := time.NewTicker(pace.Reminder)
	defer reminder.Stop()
	for {
		select {
		case <-reminder.C:
			r.logStuck(r.w.log(), "disqo: handlers are still stuck")
		case <-ctx.Done():
			return
		}
	}
}

// spawn runs a function in a goroutine for which a stop waits.
func (r *run) spawn(work func()) {
	r.activity.mu.Lock()
	r.awaited++
	r.activity.mu.Unlock()
	go func() {
		defer r.goroutineEnded()
		work()
	}()
}

func (r *run) goroutineEnded() {
	r.activity.mu.Lock()
	defer r.activity.mu.Unlock()
	r.awaitOneLess()
}

// awaitOneLess lets a stop go on without one of the goroutines. The caller holds activity.mu.
func (r *run) awaitOneLess() {
	r.awaited--
	select {
	case r.changed <- struct{}{}:
	default:
	}
}

// hasReturned reports whether Run has returned. The application may have closed what its hooks use, so none is called any more.
func (r *run) hasReturned() bool { return r.lasting.Err() != nil }

// log is asked for each line, so the worker follows a later slog.SetDefault.
func (w *Worker) log() *slog.Logger {
	if w.Client == nil {
		return cmp.Or(w.Log, slog.Default())
	}
	return cmp.Or(w.Log, w.Client.log())
}
