package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"time"
)

// Worker gets jobs and calls a function for each.
type Worker struct {
	Client *Client
	Queues []string // in order of preference: a queue gets a turn only while those before it are empty
	Handle Handler

	// RoundRobin lets the queues take turns, so that a backlog in one does not hold up the others.
	RoundRobin bool

	// Held lets a job return to its queue as soon as the process is gone, and not only when RETRY is over. It also returns if
	// its connection breaks: then the context of the handler ends, and another worker may have the job.
	Held bool

	// AckOnReturn acknowledges a job whose handler returns nil after it has seen that its lease is lost, as version 0.4
	// did. That has no effect if another worker has got the job meanwhile.
	AckOnReturn bool

	// TimeLimit is how long a handler may run; 0: no limit. Then its context ends with the cause ErrTimeLimit, and the job has failed,
	// even if the handler hangs. The handler keeps its place among the Handlers until it returns. What it returns then is ignored, except
	// that nil still ends the job if the handler has not watched its context.
	TimeLimit time.Duration

	Handlers int                              // how many jobs run at once; 0: one
	StopTime time.Duration                    // how long running jobs may take when the worker stops; 0: 30 seconds
	Log      *slog.Logger                     // gets a line for each failure; nil: the client's
	Done     func(*Job, time.Duration, error) // is called after each job, for metrics; may be nil
}

const (
	usualStopTime = 30 * time.Second
	idlePause     = 100 * time.Millisecond // after an error
	longestPause  = 5 * time.Second
)

// Run gets and does jobs until ctx ends. Then it waits for the jobs that run, up to StopTime, and gives the others back.
// It returns an error only if the worker cannot work at all, for example because of a wrong password.
func (w *Worker) Run(ctx context.Context) error {
	if w.Client == nil || w.Handle == nil || len(w.Queues) == 0 {
		return errors.New("disqo: a worker needs a Client, Queues and a Handle function")
	}
	if w.TimeLimit < 0 {
		return errors.New("disqo: the TimeLimit of a worker is negative: use 0 for no limit")
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	handling, cut := context.WithCancelCause(context.WithoutCancel(ctx))
	defer cut(nil)
	defer context.AfterFunc(ctx, func() {
		if pause(handling, cmp.Or(w.StopTime, usualStopTime)) {
			cut(ErrStopped)
		}
	})()
	var running sync.WaitGroup
	var warnShow sync.Once
	reports := &backlog{slots: make(chan struct{}, backlogMax)}
	jobs := newSupply(w)
	for range max(1, w.Handlers) {
		h := &handler{w: w, log: cmp.Or(w.Log, w.Client.log()), supply: jobs, warnShow: &warnShow, backlog: reports}
		h.handling = context.WithValue(handling, workerKey{}, runningWorker{handling, &w.Client.isolation})
		var work func()
		work = func() {
			exited := true
			defer func() {
				if exited { // runtime.Goexit in the user's function has ended the goroutine
					running.Go(work)
				}
			}()
			if err := h.run(ctx); err != nil {
				stop(&refused{err})
			}
			exited = false
		}
		running.Go(work)
	}
	running.Wait()
	reports.repeating.Wait()
	var r *refused
	if errors.As(context.Cause(ctx), &r) {
		return r.error
	}
	return nil
}

// runningWorker is what a handler's calls know about its worker. The handler's context has it under workerKey.
type runningWorker struct {
	handling  context.Context // ends when StopTime is over
	isolation *isolation
}

type workerKey struct{}

// refused is why a worker cannot work.
type refused struct{ error }

// handler does one job at a time.
type handler struct {
	w   *Worker
	log *slog.Logger

	// The handlers of a worker share these.
	supply   *supply
	warnShow *sync.Once
	backlog  *backlog

	handling    context.Context // of its jobs; it ends when StopTime is over
	next        *Job            // came with the last report; nil: none did
	doneIsQuick bool            // the last call of Done took less than quickDone
	postponedAt time.Time       // when it last gave a job back with Postpone(0)
}

// quickDone is how long a fetched job may wait for the function Done of the job before it.
const quickDone = time.Millisecond

// run gets and does jobs until ctx ends.
func (h *handler) run(ctx context.Context) (err error) {
	for {
		j := h.next
		h.next = nil
		if j == nil {
			if j, err = h.supply.next(ctx); j == nil {
				return err
			}
			h.accept(j)
		}
		h.take(ctx, j)
	}
}

// accept begins to renew the lease of a job that has just arrived.
func (h *handler) accept(j *Job) {
	j.client = h.w.Client
	j.lease = keepLease(h.handling, j.client, j)
}

// take runs a job, or gives it back.
func (h *handler) take(ctx context.Context, j *Job) {
	c := h.w.Client
	l := j.lease
	defer c.isolation.leave()
	if _, finished := h.backlog.succeeded.Load(j.ID); finished {
		l.stop()
		j.release()
		return
	}
	end, admitted := c.isolation.admit(ctx, c.isSuspect(ctx, j))
	defer end()
	mayStart := admitted && ctx.Err() == nil && l.ctx.Err() == nil
	if !mayStart && j.retries() { // nobody else would get a job with RETRY 0
		first, until := l.stop()
		h.report(&report{job: j, command: "NACK", options: []any{"FREE"}, first: first, until: until})
		return
	}
	h.do(ctx, j)
}

// isReady reports whether the handler could start a job right after its report.
func (h *handler) isReady(ctx context.Context) bool {
	hookIsQuick := h.w.Done == nil || h.doneIsQuick
	return hookIsQuick && ctx.Err() == nil && h.w.Client.isolation.isOpen()
}

// do calls the function for a job, and tells the broker how it ended, also if the function does not return. Unless ctx has ended, it
// asks for the next job in the same round trip.
func (h *handler) do(ctx context.Context, j *Job) {
	l := j.lease
	began := time.Now()
	var err error
	returned := false
	finished := false
	j.limit = timeLimit{handler: h}
	j.LimitTime(h.w.TimeLimit)
	defer func() {
		if p := recover(); p != nil {
			stack := debug.Stack()
			err = &crashed{fmt.Sprintf("panic: %v", p), stack}
			h.log.Error("disqo: a handler panics", "id", j.ID, "panic", p, "stack", string(stack))
		} else if !returned {
			err = &crashed{"the handler called runtime.Goexit", debug.Stack()}
		}
		took := time.Since(began)
		switch overdue := j.limit.end(); {
		case overdue == nil:
			command, options := h.outcome(l.ctx, j, err)
			first, until := l.stop()
			r := &report{job: j, command: command, options: options, revision: j.revision, success: finished, first: first, until: until}
			r.fetches = h.isReady(ctx)
			h.report(r)
			h.next = r.next
		case finished:
			h.reportLateSuccess(j)
		default:
			err = overdue
		}
		if h.w.Done != nil {
			called := time.Now()
			h.w.Done(j, took, err)
			h.doneIsQuick = time.Since(called) < quickDone
		}
	}()
	handling := &handlerContext{Context: l.ctx}
	err = h.w.Handle(handling, j)
	returned = true
	finished = err == nil && !handling.mayHaveGivenUp()
	if err == nil && !finished && !h.w.AckOnReturn {
		err = ErrLeaseLost
	}
}
