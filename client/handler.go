package client

import (
	"context"
	"fmt"
	"runtime/debug"
	"time"
)

// handler does one job at a time.
type handler struct {
	*run

	next        *Job      // came with the last report; nil: none did
	doneIsQuick bool      // the last call of Done took less than quickDone
	postponedAt time.Time // when it last gave a job back with a delay of 0
}

// quickDone is how long a fetched job may wait for the function Done of the job before it.
const quickDone = time.Millisecond

// start lets the handler work until ctx ends. If the broker refuses it, it stops the worker.
func (h *handler) start(ctx context.Context, stop context.CancelCauseFunc) {
	h.spawn(func() {
		exited := true
		defer func() {
			if exited { // runtime.Goexit in the user's function has ended the goroutine
				h.start(ctx, stop)
			}
		}()
		if err := h.work(ctx); err != nil {
			stop(&refused{err})
		}
		exited = false
	})
}

// work gets and does jobs until ctx ends.
func (h *handler) work(ctx context.Context) (err error) {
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
	h.note(j)
}

// take runs a job, or gives it back.
func (h *handler) take(ctx context.Context, j *Job) {
	c := h.w.Client
	e := j.execution
	defer e.forget()
	defer e.leaveIsolation()
	if _, finished := h.backlog.succeeded.Load(j.ID); finished {
		if e.end() != abandoned {
			j.lease.stop()
			j.release()
		}
		return
	}
	mustRun := !j.retries() // nobody else would get a job with RETRY 0
	if delay, news := e.claim(); delay > 0 && !mustRun {
		if news {
			h.logFor(j).Warn("disqo: a job has arrived again while a handler still runs it, so it is given back until that ends")
		}
		h.decline(j, "DELAY", whole(delay), "FREE")
		return
	}
	end, admitted := c.isolation.admit(ctx, c.isSuspect(ctx, j))
	defer end()
	mayStart := admitted && ctx.Err() == nil && j.lease.ctx.Err() == nil
	wanted := mayStart || mustRun
	if !wanted || !e.begin(end) {
		h.decline(j, "FREE")
		return
	}
	h.do(ctx, j)
}

// decline gives back a job that has not started, unless a stop has done so.
func (h *handler) decline(j *Job, options ...any) {
	if j.execution.end() != abandoned {
		h.giveBack(j, options...)
	}
}

func (h *handler) giveBack(j *Job, options ...any) {
	h.report(h.newReport(j, verdict{command: "NACK", options: options}, revision{}))
}

// do calls the function for a job, and tells the broker how it ended, also if the function does not return.
func (h *handler) do(ctx context.Context, j *Job) {
	var err error
	returned := false
	finished := false
	j.LimitTime(h.w.TimeLimit)
	defer func() {
		p := recover()
		exceeded := j.limit.stop()
		last := j.execution.end()
		if last == abandoned {
			return
		}
		took := time.Since(j.execution.began)
		if last == stuck {
			h.logFor(j).Warn("disqo: a stuck handler has returned", "duration", took)
		}
		if s := j.suspension(); s != nil {
			err = s
			finished = false
		} else if !returned {
			err = h.crash(j, p)
		}
		if exceeded {
			err = h.concludeLate(j, err, finished)
		} else {
			h.conclude(ctx, j, err, finished, took)
		}
		j.execution.leaveIsolation()
		if then := j.execution.then.Load(); then != nil {
			(*then)()
		}
		h.callDone(j, took, j.refusalOr(err))
	}()
	handling := &j.lease.handling
	err = h.w.Handle(handling, j)
	returned = true
	finished = err == nil && !handling.mayHaveGivenUp()
	if err == nil && !finished {
		err = ErrLeaseLost
	}
}

// crash returns the error of a handler that has panicked with p, or has ended its goroutine if p is nil. Call it while the stack unwinds.
func (h *handler) crash(j *Job, p any) error {
	stack := debug.Stack()
	if p == nil {
		return &crashed{"the handler called runtime.Goexit", stack}
	}
	h.logFor(j).Error("disqo: a handler panics", "panic", p, "stack", string(stack))
	return &crashed{fmt.Sprintf("panic: %v", p), stack}
}

// conclude reports a job whose handler has ended in time. Unless ctx has ended, it asks for the next job in the same round trip.
func (h *handler) conclude(ctx context.Context, j *Job, err error, finished bool, took time.Duration) {
	r := h.prepareReport(j, err, finished)
	h.count(j, r.outcome, took)
	r.fetches = h.isReady(ctx) && !h.mayCallOnDead(r) && j.execution.then.Load() == nil
	h.report(r)
	h.next = r.next
}

// prepareReport stops the lease of a job whose handler has returned err, and returns its report.
func (h *handler) prepareReport(j *Job, err error, finished bool) *report {
	if s := j.suspension(); s != nil && err == error(s) {
		return h.suspend(j, s, j.revision)
	}
	v := h.judge(j.lease.ctx, j, err) // it may change the revision
	r := h.newReport(j, v, j.revision)
	r.success = finished
	return r
}

// isReady reports whether the handler could start a job right after its report.
func (h *handler) isReady(ctx context.Context) bool {
	hookIsQuick := h.w.Done == nil || h.doneIsQuick
	return hookIsQuick && ctx.Err() == nil && h.w.Client.isolation.isOpen()
}

func (h *handler) callDone(j *Job, took time.Duration, err error) {
	if h.w.Done != nil && !h.hasReturned() {
		called := time.Now()
		h.w.Done(j, took, err)
		h.doneIsQuick = time.Since(called) < quickDone
	}
}
