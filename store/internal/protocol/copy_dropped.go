package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/internal/tombstone"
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
	if !m.Asked && s.onlyHolds(h) && s.tombstones.Has(tombstone.Of(&m.ID, tombstone.AckedEarly, tombstone.AckSeen)) { // the sender has left the job, so it cannot repeat the SETACK
		s.dropCopy(now, h, fx)
		return
	}
	if m.Holders.Has(nodeset.Self) {
		s.makeFirm(h)
		s.inheritUnqueued(h, m.Holders, fx)
	}
	c := s.Table.Copies(h)
	if m.AOFIncomplete {
		d := s.decision(now, h)
		d.OnDataLost(from, s.locating.thawed)
		s.carryOut(h, &d, fx)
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
	answersRepair := c != nil && c.Is(table.FlagRepairing)
	d := s.decision(now, h)
	d.OnDrop(ownership.Drop{From: from, Answers: m.Asked || answersRepair, Recall: m.Recall})
	s.carryOut(h, &d, fx)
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
	case s.Table.View().IsLeaving() && c.Is(table.FlagDraining) && !m.Asked: // the next node is random, and may refuse too
		s.Queues.Reschedule(h, func() { c.Schedule(min(c.ActAt(), now+drainPause)) })
	}
}
