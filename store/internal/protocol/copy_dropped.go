package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// DROPPED says that its sender holds no copy of a job. It may be the answer to a question, the refusal of a copy, or the news that the
// sender has left the job to others. So it concerns everything that counted on that copy.

// onDropped is called when a node holds no copy of a job.
//
// Invariant: it no longer counts as a copy. It stays a holder, which gets the acknowledgement, if a copy may be on its way
// to it.
func (s *Shard) onDropped(now unit.Millis, from nodeset.Node, m *wire.Dropped, fx *model.Effects) {
	h := s.Table.Handle(&m.ID)
	if h == 0 {
		s.Repair.noteDropped(from, &m.ID)
		return
	}
	if m.Recall && s.obeyRecall(now, from, h, m, fx) {
		return
	}
	s.onHolders(now, from, &m.ID, m.Holders, fx)
	if !s.Table.InUse(h) {
		return
	}
	if !m.Asked && s.onlyHolds(h) && s.tombstones.has(tombstoneOf(&m.ID, ackedEarly, ackSeen)) { // the sender has left the job, so it cannot repeat the SETACK
		s.dropCopy(now, h, fx)
		return
	}
	if m.Holders.Has(nodeset.Self) {
		s.makeFirm(h)
		s.inheritUnqueued(h, m.Holders, fx)
	}
	c := s.Table.Copies(h)
	if c != nil && m.AOFIncomplete && c.Is(table.FlagUnlocated) && !s.locatesWithout(h, from) {
		s.stopLocating(h) // do not queue it before its RETRY is over
		s.endRest(now, h)
	}
	if !m.Asked {
		s.markUnsent(&m.ID, from)
	}
	// The sender had no copy, but is getting one, or has already delivered it.
	crossesHandover := c != nil && m.Holders.Empty() && (c.HandedOverTo(from) || c.LeasedAt(from))
	s.hasNone(now, h, from, m.Asked || crossesHandover, fx)
	if !s.Table.InUse(h) {
		return
	}
	if !m.Holders.Empty() && s.Table.Slot(h).State() != jobstate.Acked { // the sender may have named nodes that never got a copy
		s.askAll(h, s.Table.Confirmed(h), fx)
	}
	// The sender may have returned an adopted lease to a holder that is gone by now, without this node hearing of it.
	mayBeOwnerless := s.Table.Slot(h).MayBeLeased() && !s.Table.Others(h).And(s.Table.View().Gone).Empty()
	answersRepair := c != nil && c.Is(table.FlagRepairing)
	if m.Recall {
		s.Takeover.consider(now, h)
	} else if m.Asked || answersRepair || mayBeOwnerless {
		s.notAt(now, h, from)
	} else {
		s.suspectSilentHolder(now, h, from)
	}
	s.noteAbsent(h, from)
	s.endLocating(now, h, fx)
	if !s.Table.InUse(h) {
		return
	}
	switch c := s.Table.Copies(h); {
	case c == nil:
	case c.Is(table.FlagSpreading):
		mayAvoid := len(s.Table.View().Zones) == 0 && !s.Table.View().IsStopping()
		if !m.Asked || mayAvoid { // a zone that has come back empty answers many questions, but takes copies
			s.noteRefusal(now, from)
		}
		s.copyRefused(now, h, fx)
	case s.Table.View().IsStopping() && c.Is(table.FlagDraining):
		if !m.Asked { // the node that was only asked may be the last one that stays
			s.noteRefusal(now, from)
		}
		s.Queues.Reschedule(h, func() { c.CancelDrain() }) // the next round asks another node
	}
}

// suspectSilentHolder is called when a node has dropped its copy. If it was taken for the owner only because it sent the copy here,
// a holder that does not answer takes that place. Otherwise the node could get a copy back, and each would leave the job to the other.
func (s *Shard) suspectSilentHolder(now unit.Millis, h jobid.Handle, dropper nodeset.Node) {
	c := s.Table.Copies(h)
	if !s.Table.IsStandby(h) || c.Node() != dropper || c.Location() != table.LocationUnknown {
		return
	}
	silent := s.Table.Confirmed(h).And(s.Table.View().Known).Without(dropper).Minus(s.Table.View().Responsive()).Minus(s.Table.View().Lost)
	if !silent.Empty() {
		s.Queues.Reschedule(h, func() { c.PresumeOwner(silent.At(0)) })
		s.Takeover.considerIfOwnerGone(now, h)
	}
}
