package table

import (
	"fmt"

	"github.com/disqo/disqo/store/internal/arena"
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
)

// This file has every way between the states of a job (package jobstate). No other file assigns Slot.state or Slot.qtime. Builds with the
// tag invariants check each transition.
//
// The timer and the counts of a job depend on both. So call these functions within queues.Registry.Reschedule, or before the job is registered.

// begin gives a job the state with which it enters the table, or which a record has.
func (j *Slot) begin(st jobstate.State, at unit.Millis) {
	j.state = st
	j.qtime = at
}

// enter is the last step of each transition.
func (j *Slot) enter(st jobstate.State, at unit.Millis) {
	if checksTransitions && !j.state.CanBecome(st) {
		panic(fmt.Sprintf("job %s is %v, and cannot become %v", j.id, j.state, st))
	}
	j.state = st
	j.qtime = at
}

// Retime gives a job another time in the same state.
func (j *Slot) Retime(at unit.Millis) { j.qtime = at }

// Prolong makes a job stay in its state until a time at least.
func (j *Slot) Prolong(until unit.Millis) { j.qtime = max(j.qtime, until) }

// Backdate notes that a queued job has waited since a time, if that is earlier than this node thought.
func (j *Slot) Backdate(queuedAt unit.Millis) {
	if j.retry > 0 {
		j.qtime = min(j.qtime, queuedAt+j.RetryMillis())
	}
}

// BecomeWaitRepl keeps a new job from consumers until it has its copies. Its DELAY runs meanwhile.
func (j *Slot) BecomeWaitRepl() { j.enter(jobstate.WaitRepl, j.qtime) }

// BecomeDelayed lets a job that has its copies wait for the rest of its DELAY.
func (j *Slot) BecomeDelayed() { j.enter(jobstate.Delayed, j.qtime) }

// TakeOverDelay makes this node the owner of a delayed job that another one has left to it.
func (s *Table) TakeOverDelay(h jobid.Handle, until unit.Millis) {
	s.Slot(h).enter(jobstate.Delayed, until)
	if c := s.Copies(h); c != nil {
		c.OnDelayGiven()
	}
}

// BecomeQueued makes this node the owner of a job that waits for a consumer. The caller adds it to the order of its queue.
func (s *Table) BecomeQueued(now unit.Millis, h jobid.Handle, j *Slot) {
	if a := s.Attributes(h); a != nil {
		a.flags &^= attrDelivered
	}
	at := unit.Millis(0)
	if j.retry > 0 {
		at = now + j.RetryMillis()
	}
	j.enter(jobstate.Queued, at)
	if c := s.Copies(h); c != nil {
		c.OnQueued()
	}
}

// BecomeDelivered gives a queued job to a consumer.
func (s *Table) BecomeDelivered(now unit.Millis, h jobid.Handle, j *Slot) {
	j.flags |= flagDelivered
	j.flags += 1 << seqShift
	if j.retry > 0 {
		j.enter(jobstate.Leased, now+j.RetryMillis())
	} else {
		s.BecomeSpent(h, j)
	}
	if c := s.Copies(h); c != nil {
		c.OnLeased()
		c.flags |= FlagLeaseIntact
	}
}

// becomeLeased makes this node the owner of a lease, whichever node has delivered the job.
func (s *Table) becomeLeased(h jobid.Handle, until unit.Millis) {
	j := s.Slot(h)
	j.flags |= flagDelivered
	j.enter(jobstate.Leased, until)
	if c := s.Copies(h); c != nil {
		c.OnLeased()
	}
}

// BecomeBackingOff makes this node the owner of a job that waits after a delivery. The job must have attributes.
func (s *Table) BecomeBackingOff(h jobid.Handle, until unit.Millis, restsGroup bool) {
	s.Slot(h).enter(jobstate.BackingOff, until)
	s.Attributes(h).SetRestsGroup(restsGroup)
	if c := s.Copies(h); c != nil {
		c.OnLeased()
	}
}

// BecomeBusy makes this node the owner of a job's back-off if it has one, and otherwise of a lease.
func (s *Table) BecomeBusy(h jobid.Handle, until unit.Millis) {
	if s.Slot(h).BacksOff() && !planted.Is(planted.UncountedBackoff) {
		s.BecomeBackingOff(h, until, s.Attributes(h).RestsGroup())
	} else {
		s.becomeLeased(h, until)
	}
}

// BecomeSetAside keeps a job out of its queue until a time. Each job that leaves its queue without a delivery passes through this state.
func (j *Slot) BecomeSetAside(until unit.Millis) { j.enter(jobstate.SetAside, until) }

// BecomeSpent makes sure that an at-most-once job is never queued again.
func (s *Table) BecomeSpent(h jobid.Handle, j *Slot) {
	j.flags |= flagDelivered
	j.enter(jobstate.Spent, 0)
	s.evictable.Load(h)
}

// BecomeMoved notes that another node has an at-most-once job now, so this one must not deliver it.
func (s *Table) BecomeMoved(now unit.Millis, h jobid.Handle) {
	j := s.Slot(h)
	c := s.Copies(h)
	st := jobstate.CopyInTransit
	if j.MayBeLeased() {
		st = jobstate.CopySpent
	}
	j.flags |= flagDelivered
	j.enter(st, 0)
	s.evictable.Load(h)
	c.flags &^= FlagDraining | FlagSpreading
	c.actAt = now + MovedLasts
}

// BecomeUnspent undoes BecomeSpent or BecomeMoved, when it is certain that no consumer has got the job.
func (s *Table) BecomeUnspent(h jobid.Handle, j *Slot) {
	if j.state.In(jobstate.AnyMoved) {
		s.Copies(h).actAt = 0
	}
	s.evictable.Delete(h)
	j.flags &^= flagDelivered
	j.BecomeSetAside(0)
}

// Follow stores what package ownership has decided. The job must be out of its queue, unless it stays there.
func (s *Table) Follow(h jobid.Handle, r *ownership.Record) {
	j := s.Slot(h)
	if r.State != j.state {
		j.enter(r.State, r.Due)
	}
	j.qtime = r.Due
	if r.State == jobstate.Leased {
		j.flags |= flagDelivered
	}
	if c := s.Copies(h); c != nil {
		c.Knowledge = r.Knowledge
	}
}

// BecomeUnplaced is for a job that was put back after its death, at whichever holder.
func (s *Table) BecomeUnplaced(now unit.Millis, h jobid.Handle) {
	j := s.Slot(h)
	if j.retry == 0 {
		j.BecomeSetAside(0)
		return
	}
	at := min(now+j.RetryMillis()+s.Jitter()+ownership.AskOwnerBefore, model.MaxTime-1)
	if c := s.Copies(h); c != nil {
		j.enter(jobstate.CopyQueued, at)
		c.OnSetAside()
	} else {
		j.BecomeSetAside(at)
	}
}

// BecomeIdle ends the lease or back-off of a job that cannot be queued now. The job keeps its owner and its time.
func (s *Table) BecomeIdle(h jobid.Handle) {
	j := s.Slot(h)
	switch {
	case j.state.In(jobstate.AnyBusy):
		j.BecomeSetAside(j.qtime)
	case j.state.In(jobstate.AnyCopy):
		j.enter(jobstate.CopyQueued, j.qtime)
	}
	if c := s.Copies(h); c != nil {
		c.OnSetAside()
	} else if j.retry > 0 {
		j.flags &^= flagDelivered // or its record would be that of a leased job
	}
}

// BecomeDead stops the deliveries of a job. Its generation must say that it is dead.
func (s *Table) BecomeDead(h jobid.Handle) {
	s.Slot(h).enter(jobstate.Dead, 0)
	s.Attributes(h).flags &^= attrDelivered
	if c := s.Copies(h); c != nil {
		c.OnSetAside()
	}
}

// MovedLasts is after how many milliseconds a node forgets an at-most-once job that it has given away.
const MovedLasts = 60_000

// HandedOverAt returns when BecomeMoved was called for a job that is HandedOver.
func (s *Table) HandedOverAt(h jobid.Handle) unit.Millis { return s.Copies(h).actAt - MovedLasts }

// BecomeAcked ends a job, and drops its body, attributes and token. A successor that is not zero takes the place of the body.
// The record of the job must be released.
func (s *Table) BecomeAcked(h jobid.Handle, j *Slot, successor *jobid.ID) {
	if j.IsSpent() {
		s.evictable.Delete(h)
	}
	s.DropToken(&j.id)
	s.EndKey(&j.id, JobKnown)
	s.dropAttributes(h)
	if s.encodedHeadStart(h) != 0 && !s.IsImported(h) {
		s.dropHeadStart(h)
	}
	s.charge(j, -int64(arena.ChunkSize(j.chunk())))
	s.arena.Release(j.body)
	j.body = 0
	j.bodyLen = 0
	j.flags = j.flags & (flagDelivered | flagLeaderServes | flagEndless)
	if !successor.IsZero() {
		j.bodyLen = uint32(len(successor))
		s.keepBody(j, 0, successor[:])
		s.charge(j, int64(arena.ChunkSize(j.chunk())))
	}
	j.enter(jobstate.Acked, 0)
}
