package client

import (
	"log/slog"
	"time"

	"github.com/disqo/disqo/client/internal/pace"
)

// exceed is called at the time limit. It returns the job, or nil if the worker no longer has it. With a job, a stop waits for the caller
// until it calls goroutineEnded. lost says that the lease was lost before, so that there is no failure to report.
func (e *execution) exceed() (j *Job, lost bool) {
	h := e.handler
	h.activity.mu.Lock()
	defer h.activity.mu.Unlock()
	if e.phase == abandoned || e.job == nil {
		return nil, false
	}
	e.job.lease.end(ErrTimeLimit)
	lost = e.job.lease.isLost()
	e.reported = !lost
	h.awaited++
	if e.phase == running { // otherwise the handler has just returned, and waits for the report
		e.become(overdue)
		e.sticking = time.AfterFunc(pace.Stuck, e.stick)
	}
	return e.job, lost
}

// stick is called when a handler has had enough time to notice its time limit.
func (e *execution) stick() {
	h := e.handler
	h.activity.mu.Lock()
	j := e.job
	sticks := e.phase == overdue
	if sticks {
		e.become(stuck)
		e.excused = true
	}
	h.activity.mu.Unlock()
	if sticks {
		defer h.goroutineEnded() // in place of the handler's, and after the line, which Run must not outrun
		h.logStuck(h.logFor(j), "disqo: a handler is stuck: it still runs after its time limit")
	}
}

// logStuck says which handlers of the run are stuck, if any is.
func (r *run) logStuck(log *slog.Logger, message string) {
	var jobs []string
	for _, b := range r.activity.look(r).stuck() {
		jobs = append(jobs, b.name+" "+b.id)
	}
	if len(jobs) == 0 {
		return
	}
	if len(jobs) == r.handlers {
		message += "; all handlers are stuck, so the worker cannot work any more"
	}
	log.Error(message, "stuck", len(jobs), "handlers", r.handlers, "jobs", shortList(jobs))
}
