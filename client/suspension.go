package client

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/disqo/disqo/client/internal/link"
)

// suspension is why the steps of a task have ended its delivery. It replaces whatever the handler returns.
type suspension struct {
	outcome runOutcome
	cause   error     // nil: the task sleeps
	wake    time.Time // of a sleep
	yield   bool
	overdue bool // it came after the time limit, so the try has failed all the same
}

func (s *suspension) Error() string {
	if s.cause == nil {
		return link.ErrSuspended.Error()
	}
	return fmt.Sprintf("%v: %v", link.ErrSuspended, s.cause)
}

func (s *suspension) Is(target error) bool { return target == link.ErrSuspended }

func (s *suspension) Unwrap() error { return s.cause }

// Postponed lets package disqotest tell this error from a failure.
func (s *suspension) Postponed() {}

// suspension returns what has ended the delivery, or nil.
func (j *Job) suspension() *suspension {
	if c := j.lease.checkpoint.Load(); c != nil {
		return c.ending.Load()
	}
	return nil
}

// shortestLife is how long a job lives after a sleep if its own TTL was shorter.
const shortestLife = time.Minute

// suspend stops the lease of a job whose steps have ended the delivery, and returns its report.
func (h *handler) suspend(j *Job, s *suspension, r revision) *report {
	if s.cause != nil {
		if s.outcome == deferred {
			h.logFor(j).Warn("disqo: a task is given back with its steps, because the broker has not confirmed their save", "error", s.cause)
		}
		return h.newReport(j, verdict{command: "NACK", options: []any{"FREE"}, outcome: s.outcome}, r)
	}
	delay := max(0, whole(time.Until(s.wake)))
	life := max(shortestLife, time.Duration(j.tag())*time.Minute)
	r.ttl = max(r.ttl, time.Duration(min(delay+whole(life), math.MaxUint32))*time.Second)
	if r.body == nil {
		r.body = j.Body // a sleep always has the state, so that its NACK outlasts an outage
	}
	var later postponed
	if s.yield {
		later.option = yieldPlace
	}
	return h.newReport(j, later.verdict("FREE", "DELAY", delay), r)
}

// beforeBury saves what a BURY cannot carry.
func (c *checkpoint) beforeBury() {
	if !c.steps.Flush() {
		c.handler.logFor(c.job).Warn("disqo: a task is buried without its latest steps, because they could not be saved")
	}
}

// revise puts the state into a NACK. If the broker refuses that, the try fails: a job that came again for free would repeat its steps for
// ever, and a new job would have other idempotency keys.
func (c *checkpoint) revise(r *report) {
	if r.revision.body != nil {
		r.revision.body = c.steps.Into(r.revision.body)
	} else if body, dirty := c.steps.Body(); dirty {
		r.revision.body = body
	}
	if r.failure != nil && r.revision.instead == nil {
		return
	}
	r.revision.instead = func(refusal error) verdict {
		err := fmt.Errorf("the steps of the task could not be saved: %w", refusal)
		c.refusal.Store(&err)
		return c.handler.fail(context.WithoutCancel(c.handler.handling), c.job, err)
	}
}

// refusalOr returns the failure that has replaced a job's verdict so far, or else err.
func (j *Job) refusalOr(err error) error {
	if c := j.lease.checkpoint.Load(); c != nil && c.refusal.Load() != nil {
		return *c.refusal.Load()
	}
	return err
}
