package client

import (
	"sync"
	"sync/atomic"
	"time"
)

// execution is the state of a job from its arrival at a worker until its handler returns. The handler, its time limit and the stop
// compete for it: the one that changes its phase reports the job, and counts it.
//
//	waiting --begin--> running --exceed--> overdue --stick--> stuck
//
// From each of these, end leads to ended, and a stop to abandoned.
type execution struct {
	handler   *handler
	id, queue string
	task      atomic.Pointer[taskName] // nil: the job has not started
	lastTry   atomic.Pointer[bool]     // nil: the broker has not said it
	then      atomic.Pointer[func()]   // is called after the report; nil: nothing is
	leaving   sync.Once                // the client's isolation

	// These are set under activity.mu when the job starts.
	began        time.Time
	endSuspicion func()

	// activity.mu guards the rest.
	job      *Job // nil after forget
	phase    phase
	reported bool        // as a failure, at its time limit
	excused  bool        // a stop does not wait for its handler
	warned   bool        // the log says that the job has arrived again
	sticking *time.Timer // makes it stuck; nil: it is not overdue
}

type phase int

const (
	waiting phase = iota
	running
	overdue // past its time limit
	stuck
	abandoned // by a stop
	ended
)

// longestRepeatDelay limits the wait of a job that arrives while a handler still runs it.
const longestRepeatDelay = 10 * time.Second

// note makes the execution of a job that has just arrived.
func (h *handler) note(j *Job) {
	e := &execution{handler: h, id: j.ID, queue: j.Queue, job: j}
	j.execution = e
	h.activity.mu.Lock()
	defer h.activity.mu.Unlock()
	h.activity.executions[e] = struct{}{}
}

// become changes the phase. The caller holds activity.mu.
func (e *execution) become(next phase) {
	if e.sticking != nil {
		e.sticking.Stop()
		e.sticking = nil
	}
	e.phase = next
	if next == abandoned || next == ended {
		delete(e.handler.activity.executions, e)
	}
}

// claim reserves the job's ID until end. If another handler has it, claim returns how long the job shall stay away instead, and whether
// this is the first time for that handler.
func (e *execution) claim() (delay time.Duration, news bool) {
	a := e.handler.activity
	a.mu.Lock()
	defer a.mu.Unlock()
	earlier := a.claims[e.id]
	if earlier == nil {
		a.claims[e.id] = e
		return 0, false
	}
	e.task.Store(earlier.task.Load())
	news = !earlier.warned
	earlier.warned = true
	return min(max(earlier.job.lease.sinceEnd().Truncate(time.Second), time.Second), longestRepeatDelay), news
}

// begin reports whether the job may start, which it may not once the run has given up.
func (e *execution) begin(endSuspicion func()) bool {
	now := time.Now()
	h := e.handler
	h.activity.mu.Lock()
	defer h.activity.mu.Unlock()
	if h.givenUp {
		return false
	}
	e.task.Store(&noTask)
	e.began = now
	e.endSuspicion = endSuspicion
	e.become(running)
	return true
}

// end is called when the handler has returned, or will not start, and returns the phase until then. It comes before the report, after
// which the job can arrive again at once.
func (e *execution) end() (last phase) {
	h := e.handler
	h.activity.mu.Lock()
	defer h.activity.mu.Unlock()
	if h.activity.claims[e.id] == e {
		delete(h.activity.claims, e.id)
	}
	if e.excused {
		h.awaited++
	}
	last = e.phase
	if last != abandoned {
		e.become(ended)
	}
	return last
}

// forget lets go of the job. The runtime may keep a stopped timer, and so the execution, until the timer would have fired.
func (e *execution) forget() {
	e.handler.activity.mu.Lock()
	defer e.handler.activity.mu.Unlock()
	e.job = nil
}

// leaveIsolation stops counting the job in the client's isolation, both as a suspect and as one for which a suspect waits.
func (e *execution) leaveIsolation() {
	e.leaving.Do(func() {
		if e.endSuspicion != nil {
			e.endSuspicion()
		}
		e.handler.w.Client.isolation.leave()
	})
}
