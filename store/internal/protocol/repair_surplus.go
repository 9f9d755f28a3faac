package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/internal/tombstone"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A job has too many copies if a holder returns after it was replaced. The check of the copies notices that (repair.go), and one
// holder asks another to drop its copy.

// sendSurplus asks nodes to drop their copies of a job, because this one and those in keep have enough. A node that leaves or
// stops does not ask: the receivers may not know that yet, and would rely on its copy.
func (s *Shard) sendSurplus(h jobid.Handle, to, keep nodeset.Set, fx *model.Effects) {
	if !s.Table.View().IsLeaving() {
		s.send(to, &wire.Surplus{ID: *s.Table.Slot(h).ID(), Holders: keep}, fx)
	}
}

// onSurplus drops the copy of a job because other nodes hold enough. If this node has the job in its queue or at a
// consumer, the sender drops its copy instead.
//
// Invariant: a copy is dropped only if REPLICATE other nodes have confirmed theirs.
func (s *Shard) onSurplus(now unit.Millis, from nodeset.Node, m *wire.Surplus, fx *model.Effects) {
	h := s.Table.Handle(&m.ID)
	if h == 0 {
		return
	}
	j := s.Table.Slot(h)
	if j.State() == jobstate.Acked {
		s.answerAcked(now, h, m.Holders.With(from), from, fx)
		return
	}
	s.Queues.AddHolders(h, m.Holders.With(from), fx)
	c := s.Table.Copies(h)
	others := s.Table.Confirmed(h).Without(nodeset.Self).Minus(s.Table.View().Lost)
	switch {
	case len(s.Table.View().Zones) > 0:
		s.onSurplusInZones(now, h, from, m.Holders, fx)
	case j.Retry() == 0 || others.Len() < int(j.Repl()) || c.Is(table.FlagsUnsettled) || c.IsRecovering():
	case s.onlyHolds(h):
		s.dropCopy(now, h, fx)
	case j.State() != jobstate.Dead && m.Holders.Has(from): // the sender does not ask a second time
		s.sendSurplus(h, nodeset.Of(from), s.Table.Holders(h).Without(from), fx)
	}
}

// onlyHolds reports whether this node has a copy of a job that is queued, delayed or leased elsewhere, and has no other use
// for it.
func (s *Shard) onlyHolds(h jobid.Handle) bool {
	j := s.Table.Slot(h)
	gathers := s.Table.View().Role.Leads() && s.leaderHolds(h) // it may be about to queue its copy
	return j.IsActive() && s.Table.Class(h) == model.ClassActive && j.State() != jobstate.Leased && !gathers
}

// dropCopy forgets a job that other nodes hold, and tells them.
func (s *Shard) dropCopy(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	s.sendAfterAOF(s.Table.Others(h), &wire.Dropped{ID: *s.Table.Slot(h).ID(), Holders: s.Table.Others(h)}, fx)
	s.tombstones.Add(tombstone.Of(s.Table.Slot(h).ID(), tombstone.DroppedCopy, 0))
	s.drop(now, h, fx)
}
