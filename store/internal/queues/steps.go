package queues

import (
	"cmp"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// Each step of long work sends a message for each of its jobs, and those of other queues wait behind them. A link's window alone
// would let that take most of a second. So only a few steps may be unconfirmed. A link keeps the order of messages, so the last job
// of a step stands for all.

const (
	openStepsMax = 4

	// A holder that delays a step for stepWait is not waited for during the next laggardTime. Both are in milliseconds.
	stepWait    = 2000
	laggardTime = 30_000

	// If the steps of a batch are late, the timers tell its deferred jobs: after stepWait, and so many in a millisecond.
	lateJobsPerMilli = 5
)

// steps paces all long work of a shard.
type steps struct {
	running bool
	last    [openStepsMax]jobid.ID // the last job of each recent step; zeros if no other node holds any of its jobs
	oldest  int                    // the index in last that the next step overwrites
	endedAt unit.Millis
	number  uint64 // of the running step, or else of the next one
	jobs    int    // see SetJobsPerStep

	laggards      nodeset.Set
	laggardsUntil unit.Millis

	deferred      []jobid.ID
	deferredUntil unit.Millis // 0 unless BeginDeferring has been called
}

// BeginStep is called before the changes of a step.
func (s *Registry) BeginStep() {
	s.steps.running = true
	s.steps.last[s.steps.oldest] = jobid.ID{}
}

// EndStep is called after them.
func (s *Registry) EndStep(now unit.Millis) {
	s.steps.running = false
	s.steps.oldest = (s.steps.oldest + 1) % openStepsMax
	s.steps.endedAt = now
	s.steps.number++
}

// StepNumber returns the number of the running step.
func (s *Registry) StepNumber() uint64 { return s.steps.number }

// ConfirmingStep returns the number of the step that begins only when the running one is confirmed.
func (s *Registry) ConfirmingStep() uint64 { return s.steps.number + openStepsMax }

// JobsPerStep returns how many jobs a step of the timers changes.
func (s *Registry) JobsPerStep() int { return cmp.Or(s.steps.jobs, model.StepJobs) }

// SetJobsPerStep changes that number; 0 restores the default.
func (s *Registry) SetJobsPerStep(jobs int) { s.steps.jobs = jobs }

// AddToStep notes that the holders of a job are told of its end. It reports false if no step is running.
func (s *Registry) AddToStep(h jobid.Handle) bool {
	if s.steps.running {
		s.steps.last[s.steps.oldest] = *s.table.Slot(h).ID()
	}
	return s.steps.running
}

// BeginDeferring is called before changes whose holders are told by a later step. So many jobs of the command wait for that already.
func (s *Registry) BeginDeferring(now unit.Millis, earlier int) {
	s.steps.deferredUntil = now + stepWait + unit.Millis(earlier/lateJobsPerMilli)
}

// EndDeferring is called after them. It returns the jobs for that step.
func (s *Registry) EndDeferring() (jobs []jobid.ID) {
	jobs = s.steps.deferred
	s.steps.deferred = nil
	s.steps.deferredUntil = 0
	return jobs
}

// DeferToStep reports whether the holders of an acknowledged job are told by a later step, and notes the job if so.
func (s *Registry) DeferToStep(h jobid.Handle) bool {
	if s.steps.deferredUntil == 0 {
		return false
	}
	s.steps.deferred = append(s.steps.deferred, *s.table.Slot(h).ID())
	at := s.steps.deferredUntil + unit.Millis(len(s.steps.deferred)/lateJobsPerMilli)
	s.Reschedule(h, func() { s.table.Copies(h).Schedule(at) })
	return true
}

// MayStep reports whether the other nodes are ready for the next step. That is so at the latest stepWait after the previous one.
func (s *Registry) MayStep(now unit.Millis) bool {
	p := &s.steps
	if now >= p.laggardsUntil {
		p.laggards = nodeset.Set{}
	}
	behind := s.unconfirmedBy(&p.last[p.oldest]).Minus(p.laggards)
	if now < p.endedAt+stepWait {
		return behind.Empty() && s.linksHaveRoom()
	}
	if !behind.Empty() {
		p.laggards = p.laggards.Or(behind)
		p.laggardsUntil = now + laggardTime
	}
	return true
}

// StepsConfirmed reports whether the holders that keep up have confirmed all steps, or have had stepWait to do so.
func (s *Registry) StepsConfirmed(now unit.Millis) bool {
	var behind nodeset.Set
	for i := range s.steps.last {
		behind = behind.Or(s.unconfirmedBy(&s.steps.last[i]))
	}
	return behind.In(s.steps.laggards) || now >= s.steps.endedAt+stepWait
}

// unconfirmedBy returns the connected holders that were told of the end of a job, and have not answered.
func (s *Registry) unconfirmedBy(id *jobid.ID) nodeset.Set {
	if id.IsZero() || !s.table.Is(id, jobstate.Acked) {
		return nodeset.Set{}
	}
	if _, moved := s.table.Successor(id); !moved && s.table.IsWithheld(id) {
		return nodeset.Set{}
	}
	return s.table.Pending(s.table.Handle(id)).And(s.table.View().Connected)
}

func (s *Registry) linksHaveRoom() bool {
	links := s.table.Limits().Links
	for node := range s.table.View().Available().Or(s.table.View().Congested).Each {
		if links != nil && links.Room(node) <= 0 {
			return false
		}
	}
	return true
}
