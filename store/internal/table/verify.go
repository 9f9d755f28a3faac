package table

import (
	"fmt"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
)

// VerifyState checks that the fields of a job agree. hashes has the hashes of the queues.
func (s *Table) VerifyState(h jobid.Handle, hashes []uint16) error {
	j := s.Slot(h)
	c := s.Copies(h)
	delivered := j.flags&flagDelivered != 0
	spent := j.IsSpent()
	switch {
	case j.id.AtMostOnce() != (j.retry == 0) || j.id.Hash() != hashes[j.queue]:
		return s.BadJob(h, "its id does not fit its queue or its RETRY")
	case spent && j.retry > 0:
		return s.BadJob(h, "it may be evicted, but also delivered")
	case j.IsActive() && j.retry > 0 && j.qtime == 0:
		return s.BadJob(h, "it will never be queued again")
	case j.IsActive() && j.retry == 0 && (delivered != spent || delivered && j.qtime != 0):
		return s.BadJob(h, "it was delivered at most once, but will be queued again or cannot be evicted")
	case j.state == jobstate.Queued && (j.qtime != 0) != (j.retry > 0):
		return s.BadJob(h, "it is queued, but its other fields deny it")
	case j.state == jobstate.Queued && j.retry == 0 && delivered:
		return s.BadJob(h, "it is queued again, but may be delivered only once")
	case j.state == jobstate.Dead && (!IsDead(s.Generation(h)) || j.qtime != 0 || delivered && j.retry == 0):
		return s.BadJob(h, "it is dead, but should not be")
	case (j.state == jobstate.Queued || j.Returns()) && IsDead(s.Generation(h)):
		return s.BadJob(h, "it is not dead, but should be")
	case j.BacksOff() && s.Attributes(h) == nil:
		return s.BadJob(h, "it backs off, but has no attributes")
	case c == nil && (j.state == jobstate.Acked || j.state == jobstate.WaitRepl || !j.IsOwn()):
		return s.BadJob(h, "its state needs other holders, but it has none")
	case !s.Holders(h).Has(nodeset.Self) && (c == nil || c.flags&FlagExternal == 0):
		return s.BadJob(h, "this node is no holder")
	case c == nil:
		return nil
	}
	return s.verifyCopies(h, j, c)
}

// verifyCopies checks that the Copies of a job agree with its state.
func (s *Table) verifyCopies(h jobid.Handle, j *Slot, c *Copies) error {
	switch {
	case j.state == jobstate.Acked && (c.flags&(FlagSpreading|FlagDraining) != 0 || c.actAt == 0 || j.qtime != 0):
		return s.BadJob(h, "it is acknowledged, but has timers or flags of a live job")
	case j.state == jobstate.Acked && j.bodyLen != 0 && int(j.bodyLen) != len(jobid.ID{}):
		return s.BadJob(h, "it is acknowledged, but has a body")
	case !s.Pending(h).In(s.Others(h)):
		return s.BadJob(h, "it waits for answers of nodes that are no holders")
	case j.state == jobstate.Acked && s.Pending(h).Empty() && !s.IsWithheld(&j.id) && c.waits&WaitsAfterRelease == 0:
		return s.BadJob(h, "it is acknowledged everywhere, but still here")
	case j.state == jobstate.WaitRepl && (c.flags&FlagSpreading == 0 || j.flags&flagDelivered != 0):
		return s.BadJob(h, "it waits for copies, but this node makes none, or it was queued before")
	case j.state == jobstate.WaitRepl && !s.IsExternal(h) && c.waits&WaitsForStart == 0 && len(s.view.Zones) == 0 && s.Confirmed(h).Len() >= int(c.Sync()):
		return s.BadJob(h, "it waits for copies that it has")
	case j.IsActive() && (c.IsClockStopped() || c.AwaitsAdoption() || c.IsSuccessor()) && !s.IsStandby(h):
		return s.BadJob(h, "this node has it, but leaves it to another one")
	case (c.flags&FlagDraining != 0 || s.HandedOver(h)) && c.actAt == 0:
		return s.BadJob(h, "it was given away, but has no deadline for the answer")
	case j.state.In(jobstate.AnyBusy) && !c.LeasedAt(nodeset.Self):
		return s.BadJob(h, "this node has its lease, but has announced something else")
	}
	return nil
}

// VerifyOrder checks that a tree has only jobs that belong there, in order.
func (s *Table) VerifyOrder(scan func(func(jobid.Handle) bool), before func(a, b jobid.Handle) bool, belongs func(*Slot) bool) (err error) {
	last := jobid.Handle(0)
	scan(func(h jobid.Handle) bool {
		switch {
		case !s.IsHandle(h):
			err = Broken("the queue has job %d, which is gone", h)
		case !belongs(s.Slot(h)):
			err = s.BadJob(h, "it is in an order where it does not belong")
		case last != 0 && !before(last, h):
			err = s.BadJob(h, "it is out of order")
		}
		last = h
		return err == nil
	})
	return err
}

// Broken returns an error about a shard.
func Broken(format string, a ...any) error { return fmt.Errorf("store: "+format, a...) }

// BadJob returns an error about a job, with its state.
func (s *Table) BadJob(h jobid.Handle, format string, a ...any) error {
	j := *s.Slot(h)
	others := "no copies"
	if c := s.Copies(h); c != nil {
		others = fmt.Sprintf("copies %+v %v %v %v", *c, s.wide[h].holders, s.wide[h].pending, s.wide[h].sent)
	}
	return Broken("job %s: %s; handle %d, created %d, expires %d, next queue %d, queue number %d, retry %d, state %v, flags %#x, nacks %d, redeliveries %d, repl %d, body %#x of %d; %s",
		j.id, fmt.Sprintf(format, a...), h, j.ctime, j.etime, j.qtime, j.queue, j.retry, j.state, j.flags, j.nacks, j.redeliveries, j.repl, j.body, j.bodyLen, others)
}

// verifyTokensAndKeys checks that tokens and keys agree with their jobs.
func (s *Table) verifyTokensAndKeys() error {
	for id := range s.tokens {
		if !s.loading && !s.Lives(&id) {
			return Broken("job %s has a token, but is unknown or acknowledged", id)
		}
	}
	if err := s.keys.Verify(s.InAOF); err != nil {
		return Broken("%v", err)
	}
	for o := range s.keys.All {
		id := o.ID
		live := s.Lives(&id)
		if !s.loading && (live == o.Over || o.Over && o.Until == 0 && s.index.Find(&id) == 0) {
			return Broken("job %s has the key %q, alive %t, over %t, until %d", id, o.Name(), live, o.Over, o.Until)
		}
	}
	return nil
}
