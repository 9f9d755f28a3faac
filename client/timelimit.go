package client

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"
)

// ErrTimeLimit is the cause that ends the context of a handler at the TimeLimit of its [Worker], or at that of [Job.LimitTime]. The job
// has failed with this error.
var ErrTimeLimit = errors.New("the handler exceeded its time limit")

// timeLimit fails a job although its handler still runs.
type timeLimit struct {
	timer   *time.Timer // nil: there is no limit
	failure chan error  // gets one value if the timer fires, after the report; nil: the job was lost before
}

// LimitTime gives the handler this much time from now, in place of the TimeLimit of its [Worker]. 0 means no limit. Call it from the
// handler's own goroutine. It has no effect once a limit has been exceeded.
func (j *Job) LimitTime(d time.Duration) {
	e := j.execution
	if exceeded := j.limit.stop(); exceeded || e == nil {
		return
	}
	j.limit = timeLimit{}
	if d > 0 {
		failure := make(chan error, 1)
		j.limit = timeLimit{time.AfterFunc(d, func() { failure <- e.failOverdue(d) }), failure}
	}
}

// stop ends the limit, and reports whether it has been exceeded.
func (t *timeLimit) stop() (exceeded bool) { return t.timer != nil && !t.timer.Stop() }

// failOverdue runs beside the handler, so it must not read what that may set, such as a new body.
func (e *execution) failOverdue(limit time.Duration) error {
	j, lost := e.exceed()
	if j == nil {
		return nil
	}
	h := e.handler
	defer h.goroutineEnded()
	defer e.leaveIsolation() // or a handler that hangs would hold up all others
	if lost {                // the job was cancelled, or its expired lease has counted as a try
		h.count(j, interrupted, time.Since(e.began))
		return nil
	}
	if s := j.suspension(); s != nil && !s.overdue { // the handler has ignored it
		h.count(j, s.outcome, time.Since(e.began))
		h.report(h.suspend(j, s, revision{}))
		return s
	}
	h.count(j, failed, time.Since(e.began))
	err := fmt.Errorf("%w of %s s", ErrTimeLimit, strconv.FormatFloat(limit.Seconds(), 'f', -1, 64))
	v := h.fail(context.WithoutCancel(h.handling), j, err)
	h.report(h.newReport(j, v, revision{}))
	return err
}

// concludeLate reports what is left to say when a handler has returned err after its time limit. It returns the error for Done.
func (h *handler) concludeLate(j *Job, err error, finished bool) error {
	switch failure := <-j.limit.failure; {
	case failure == nil:
		h.report(h.prepareReport(j, err, finished))
	case finished:
		h.reportLateSuccess(j)
	default:
		return failure
	}
	return err
}

// reportLateSuccess acknowledges a job that has failed at its time limit, and was finished all the same.
func (h *handler) reportLateSuccess(j *Job) {
	late := *j
	late.hold = nil // the report of the failure releases it
	first, until := j.lease.stop()
	h.report(&report{job: &late, verdict: h.succeed(j), success: true, first: first, until: until})
}
