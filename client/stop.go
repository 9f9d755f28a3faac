package client

import (
	"cmp"
	"slices"
	"time"

	"github.com/disqo/disqo/client/internal/pace"
)

const (
	usualStopTime = 30 * time.Second

	// lastReportTime is how long Run waits for the reports of abandoned jobs. A GETJOB that is under way ends within it too, so a job
	// that it brings still goes back.
	lastReportTime = 2 * time.Second
)

// stop ends a run whose handlers take no more jobs. Each step has a deadline, and takes no time if nothing is left to wait for.
func (r *run) stop(reason error, hurry <-chan struct{}) {
	stopTime := cmp.Or(r.w.StopTime, usualStopTime)
	r.logStop(reason, stopTime, hurry != nil)
	r.await(stopTime, hurry)
	r.cut(ErrStopped)
	graceEnd := time.Now().Add(pace.Grace)
	if hurried := r.await(pace.Grace, hurry); hurried {
		r.w.log().Warn("disqo: the worker stops now, because of Ctrl-C")
		r.await(min(pace.Hurry, time.Until(graceEnd)), nil)
	}
	r.abandon()
	r.await(lastReportTime, nil)
	if !r.isSettled() {
		r.w.log().Warn("disqo: the worker ends although a hook or a call to the broker has not returned")
	}
}

// await waits until the run is settled, the time is over, or hurry is closed. It returns true in the last case.
func (r *run) await(limit time.Duration, hurry <-chan struct{}) (hurried bool) {
	over := time.NewTimer(limit)
	defer over.Stop()
	for !r.isSettled() {
		select {
		case <-r.changed:
		case <-over.C:
			return false
		case <-hurry:
			return true
		}
	}
	return false
}

func (r *run) isSettled() bool {
	r.activity.mu.Lock()
	defer r.activity.mu.Unlock()
	return r.awaited == 0
}

// logStop says why the worker stops, and what it waits for.
func (r *run) logStop(reason error, stopTime time.Duration, handlesSignals bool) {
	var names []string
	for _, b := range r.activity.look(r).busy {
		if !b.stuck {
			names = append(names, b.name)
		}
	}
	jobs := len(names)
	if jobs == 0 {
		r.w.log().Info("disqo: the worker stops", "reason", reason.Error())
		return
	}
	message := "disqo: the worker stops, and waits for its running jobs"
	if handlesSignals {
		message += "; press Ctrl-C again to stop now"
	}
	slices.Sort(names)
	r.w.log().Warn(message, "reason", reason.Error(), "jobs", jobs, "tasks", shortList(slices.Compact(names)), "wait", stopTime)
}

// abandon gives back the jobs that the run still has. Nothing that their handlers do later has any effect.
func (r *run) abandon() {
	for _, left := range r.takeRemaining() {
		r.spawn(func() {
			j := left.job
			e := j.execution
			j.lease.end(ErrStopped)
			e.leaveIsolation()
			s := j.suspension()
			if left.phase == running {
				outcome := interrupted
				if s != nil {
					outcome = s.outcome
				}
				e.handler.count(j, outcome, time.Since(e.began))
			}
			switch {
			case left.reported:
			case s != nil:
				e.handler.report(e.handler.suspend(j, s, revision{}))
			default:
				r.logFor(j).Warn("disqo: a job is given back, because the worker stops and its handler has not returned")
				e.handler.giveBack(j, "FREE")
			}
		})
	}
}

// remainder is a job as it was when its run abandoned it.
type remainder struct {
	job      *Job
	phase    phase
	reported bool
}

// takeRemaining takes the jobs away from their handlers. Their IDs stay claimed, so that a later Run does not start them again.
func (r *run) takeRemaining() (remaining []remainder) {
	a := r.activity
	a.mu.Lock()
	defer a.mu.Unlock()
	r.givenUp = true
	for e := range a.executions {
		if e.handler.run != r {
			continue
		}
		remaining = append(remaining, remainder{e.job, e.phase, e.reported})
		if e.phase == running || e.phase == overdue {
			r.awaitOneLess()
			e.excused = true
		}
		e.become(abandoned)
	}
	return remaining
}
