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
	handler *handler    // nil: a test has made the job
	timer   *time.Timer // nil: there is no limit
	failure chan error  // gets one value if the timer fires
}

// LimitTime gives the handler this much time from now, in place of the TimeLimit of its [Worker]. 0 means no limit. Call it from the
// handler's own goroutine. It has no effect once a limit has been exceeded.
func (j *Job) LimitTime(d time.Duration) {
	limit := &j.limit
	exceeded := limit.timer != nil && !limit.timer.Stop()
	if exceeded || limit.handler == nil {
		return
	}
	limit.timer = nil
	if d > 0 {
		limit.failure = make(chan error, 1)
		limit.timer = time.AfterFunc(d, func() { limit.failure <- limit.handler.failOverdue(j, d) })
	}
}

// end is called when the handler has returned. If the job has failed at its limit, end waits for the report and returns its error; the
// lease has been stopped then.
func (t *timeLimit) end() error {
	if t.timer == nil || t.timer.Stop() {
		return nil
	}
	return <-t.failure
}

// failOverdue runs beside the handler, so it must not read what that may set, such as a new body.
func (h *handler) failOverdue(j *Job, limit time.Duration) error {
	l := j.lease
	l.cancel(ErrTimeLimit)
	if errors.Is(context.Cause(l.ctx), ErrLeaseLost) { // the job was cancelled, or its expired lease has counted as a try
		return nil
	}
	err := fmt.Errorf("%w of %s s", ErrTimeLimit, strconv.FormatFloat(limit.Seconds(), 'f', -1, 64))
	command, options := h.fail(context.WithoutCancel(h.handling), j, err)
	first, until := l.stop()
	h.report(&report{job: j, command: command, options: options, first: first, until: until})
	return err
}

// reportLateSuccess acknowledges a job that has failed at its time limit, and was finished all the same.
func (h *handler) reportLateSuccess(j *Job) {
	late := *j
	late.hold = nil // the report of the failure releases it
	first, until := j.lease.stop()
	h.report(&report{job: &late, command: "ACKJOB", options: h.resultOption(j), success: true, first: first, until: until})
}
