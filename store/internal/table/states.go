package table

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// These methods answer questions about the state of a job. transitions.go changes it.

// Class returns the class in which this node counts a job.
func (s *Table) Class(h jobid.Handle) model.Class { return s.Slot(h).state.Class() }

// IsOwn reports whether this node has a job, and not only a copy.
func (j *Slot) IsOwn() bool { return j.state.IsOwn() }

// IsActive reports whether a job is accepted and alive, but not queued here.
func (j *Slot) IsActive() bool { return j.state.In(jobstate.AnyActive) }

// IsSpent reports whether a job is at-most-once, and this node must not deliver it any more. Such jobs are in Table.evictable.
func (j *Slot) IsSpent() bool { return j.state.In(jobstate.AnySpent) }

// BacksOff reports whether a job waits after a delivery, at any node.
func (j *Slot) BacksOff() bool { return j.state&^jobstate.AtOwner == jobstate.BackingOff }

// MayBeLeased reports whether a consumer has a job as far as this node knows, or the job backs off.
func (j *Slot) MayBeLeased() bool { return j.state.In(jobstate.AnyLease) }

// IsBusy reports whether this node may announce that a consumer or a back-off of its own has a job.
func (j *Slot) IsBusy(now unit.Millis) bool { return j.state.In(jobstate.AnyBusy) && j.qtime > now }

// Lives reports whether this node has a job that is not acknowledged.
func (s *Table) Lives(id *jobid.ID) bool {
	h := s.index.Find(id)
	return h != 0 && s.Slot(h).state != jobstate.Acked
}

// Is reports whether this node has a job, in this state.
func (s *Table) Is(id *jobid.ID, state jobstate.State) bool {
	h := s.index.Find(id)
	return h != 0 && s.Slot(h).state == state
}

// Requeued reports whether a job was queued more than once. Only then may another node have it in its queue too.
func (s *Table) Requeued(h jobid.Handle) bool {
	j := s.Slot(h)
	return j.nacks > 0 || j.redeliveries > 0 || s.Generation(h) > 0
}

// Returns reports whether a job that is not queued may enter its queue here.
func (j *Slot) Returns() bool { return j.state.In(jobstate.AnyReturning) }

// HandedOver reports whether this node has an at-most-once job only as a record that another node has it.
func (s *Table) HandedOver(h jobid.Handle) bool { return s.Slot(h).state.In(jobstate.AnyMoved) }

// WasDeleted reports whether an acknowledged job was deleted or moved. Every SETACK and DELJOB about such a job must say
// so, or the receiver reports the job as done.
func (s *Table) WasDeleted(h jobid.Handle) bool {
	c := s.Copies(h)
	return c != nil && c.flags&FlagDeleted != 0
}

// IsStandby reports whether a job waits for its retry clock, so that this node asks the other holders before it queues it.
func (s *Table) IsStandby(h jobid.Handle) bool {
	j := s.Slot(h)
	c := s.Copies(h)
	return c != nil && c.StandsBy(j.state, j.RetryMillis())
}

// IsAdopted reports whether this node owns a job in the state in which it took it over; see ownership/adoption.go.
func (s *Table) IsAdopted(h jobid.Handle) bool {
	c := s.Copies(h)
	return c != nil && c.IsAdopted(s.Slot(h).state)
}

// WithConsumer reports whether a consumer of this node has a job.
func (j *Slot) WithConsumer() bool { return j.state.In(1<<jobstate.Leased | 1<<jobstate.Spent) }

// IsEndless reports whether a job never expires. That says nothing about its kind.
func (j *Slot) IsEndless() bool { return j.flags&flagEndless != 0 }

// SetCreated gives a new job a later creation time, which also counts as the time when it was added.
func (j *Slot) SetCreated(ctime unit.Nanos) {
	j.ctime = ctime
	if j.IsEndless() {
		j.etime = foreverFrom(ctime.Millis())
	}
}

// foreverFrom returns the end of the TTL of an endless job that was added at a time, in milliseconds.
func foreverFrom(pushed unit.Millis) unit.Millis {
	return min(pushed+model.Forever*1000, model.MaxTime-1)
}

// HasChanged reports whether the attributes of a job may differ from those that each copy has begun with.
func (s *Table) HasChanged(h jobid.Handle) bool {
	j := s.Slot(h)
	a := s.Attributes(h)
	history := s.History(h)
	if history != nil && history.Deliveries+history.Kicks > 0 {
		return true
	}
	return a != nil && (a.generation > 0 || a.tries|a.priorityChanges|j.nacks|j.redeliveries > 0 || len(s.Reason(h)) > 0 || s.YieldOf(h) != 0)
}

// EndOfDelay returns when the DELAY that a job was added with ends, in milliseconds.
func (s *Table) EndOfDelay(j *Slot) unit.Millis {
	return s.FromClusterTime(j.Created().Millis()) + unit.Millis(s.delayOf(j))*1000
}
