package client

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
)

// IsLastTry reports whether the job is dead if this try fails. That is so for Retry 0, and on the last of the MaxTries of the job or its
// queue. It asks the broker once for each delivery, and returns an error if that cannot say. The user needs +show.
//
// It is false for a job that a test has made.
func (j *Job) IsLastTry(ctx context.Context) (bool, error) {
	if j.execution == nil {
		return false, nil
	}
	if last, known := j.knownLastTry(); known {
		return last, nil
	}
	_, err := j.client.show(ctx, j)
	if last, known := j.knownLastTry(); known {
		return last, nil
	}
	if err == nil {
		err = errors.New("SHOW has no field max-tries")
	}
	return false, fmt.Errorf("disqo: cannot tell whether this is the last try: %w", err)
}

func (j *Job) knownLastTry() (last, known bool) {
	if !j.retries() {
		return true, true
	}
	answer := j.execution.lastTry.Load()
	return answer != nil && *answer, answer != nil
}

// noteLastTry remembers what a reply to SHOW says about the last try.
func (j *Job) noteLastTry(shown fields) {
	if most, ok := shown.numbers["max-tries"]; ok {
		last := most > 0 && most <= int64(j.Tries)+1
		j.execution.lastTry.Store(&last)
	}
}

// mayCallOnDead reports whether the hook may follow a report. No job must wait for it then.
func (h *handler) mayCallOnDead(r *report) bool {
	if h.w.OnDead == nil || r.failure == nil {
		return false
	}
	last, known := r.job.knownLastTry()
	return r.command != "NACK" || last || !known
}

// afterReport calls OnDead if the job has failed for good with this report.
func (h *handler) afterReport(r *report) {
	j := r.job
	if !r.accepted || !h.mayCallOnDead(r) {
		return
	}
	if r.command == "NACK" {
		last, err := j.IsLastTry(h.lasting) // it asks only if the broker could not say before the report
		if err != nil && !isRefusal(err) {
			h.logFor(j).Warn("disqo: OnDead is not called, although the job may be dead", "error", err)
		}
		if !last {
			return
		}
	}
	j.execution.leaveIsolation()
	if !h.hasReturned() {
		var hook sync.WaitGroup
		hook.Go(func() { h.callOnDead(j, r.failure) }) // runtime.Goexit ends only this goroutine
		hook.Wait()
	}
}

func (h *handler) callOnDead(j *Job, failure error) {
	defer func() {
		if p := recover(); p != nil {
			h.logFor(j).Error("disqo: OnDead panics", "panic", p, "stack", string(debug.Stack()))
		}
	}()
	if err := h.w.OnDead(h.lasting, j, failure); err != nil {
		h.logFor(j).Error("disqo: OnDead has failed", "error", err)
	}
}
