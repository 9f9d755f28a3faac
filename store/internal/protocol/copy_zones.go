package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
)

// The copies of a job are in as many zones as possible. Zones change three decisions:
//
//   - A new copy goes to a zone that has none (pickCopies).
//   - A job has enough copies, for its producer and for good, only if they are in enough zones. A zone that cannot take a copy
//     now does not count, so jobs are accepted while a zone is down.
//   - The check of the copies treats a missing zone as a missing copy. The job gets one more, and then another holder drops
//     its own (trimCopies).

// answering returns the nodes that take copies now. A congested link does not lose its zone: producers wait for it.
func (s *Shard) answering() nodeset.Set {
	v := s.Table.View()
	return v.Responsive().And(v.Reachable).Minus(v.Full).Minus(s.refusers)
}

// enough reports whether n nodes have confirmed their copy of a job, in as many zones as possible now.
func (s *Shard) enough(h jobid.Handle, n uint16) bool { return s.areEnough(s.Table.Confirmed(h), n) }

// areEnough is enough for the nodes that have confirmed a job.
func (s *Shard) areEnough(confirmed nodeset.Set, n uint16) bool {
	zones := s.Table.View().Zones
	return confirmed.Len() >= int(n) && (len(zones) == 0 || zones.Missing(confirmed, int(n), s.answering()) == 0)
}

// synced reports whether the producer of a job may get its answer.
func (s *Shard) synced(h jobid.Handle) bool {
	sync := s.Table.Copies(h).Sync()
	if planted.Is(planted.AnswerInOneZone) {
		return s.Table.Confirmed(h).Len() >= int(sync)
	}
	return s.enough(h, sync)
}

// lacksZone reports whether a job at these nodes should be in another zone too, which may be down now.
func (s *Shard) lacksZone(h jobid.Handle, nodes nodeset.Set) bool {
	if len(s.Table.View().Zones) == 0 || planted.Is(planted.NoZoneRepair) {
		return false
	}
	return s.Table.View().Zones.Missing(nodes, int(s.Table.Slot(h).Repl()), s.Table.View().Known.Minus(s.Table.View().Lost)) > 0
}

// pickZones returns up to n random nodes that take copies, without those in not. Each is in another zone, in which no node of
// have is.
func (s *Shard) pickZones(n int, have, not nodeset.Set) (out nodeset.Set) {
	zones := s.Table.View().Zones
	if len(zones) == 0 {
		return out
	}
	able := s.answering().Minus(not)
	for _, from := range [...]nodeset.Set{able.And(s.Table.View().Available()), able.Minus(s.Table.View().Available())} {
		for ; n > 0; n-- {
			from = zones.Apart(from, have.Or(out)).Minus(out)
			if from.Empty() {
				break
			}
			out = out.With(s.Table.AnyOf(from))
		}
	}
	return out
}

// awaitsTrim reports whether the repair of a job waits for more answers, although it has enough copies. trimCopies needs to
// know all of them.
func (s *Shard) awaitsTrim(h jobid.Handle) bool {
	c := s.Table.Copies(h)
	repairsZones := len(s.Table.View().Zones) > 0 && c.Is(table.FlagRepairing)
	return repairsZones && c.Tries() < copyWaitsMax && !s.Table.Pending(h).And(s.answering()).Empty()
}

// trimCopies asks holders to drop their copies of a job, if a repair has left more than REPLICATE.
func (s *Shard) trimCopies(h jobid.Handle, fx *model.Effects) {
	if len(s.Table.View().Zones) > 0 {
		keep, surplus := s.chooseHolders(h, s.Table.Confirmed(h))
		s.sendSurplus(h, surplus, keep, fx)
	}
}

// chooseHolders returns up to REPLICATE holders of a job in as many zones as possible, this node among them, and the other
// holders. It leaves out nodes without a link, because they may come back empty.
func (s *Shard) chooseHolders(h jobid.Handle, holders nodeset.Set) (keep, surplus nodeset.Set) {
	j := s.Table.Slot(h)
	keep = nodeset.Of(nodeset.Self)
	surplus = holders.And(s.Table.View().Available())
	for keep.Len() < int(j.Repl()) && !surplus.Empty() {
		from := s.Table.View().Zones.Apart(surplus, keep)
		if from.Empty() {
			from = surplus
		}
		best := s.chooseByID(j.ID(), from) // so two holders that trim at once do not each rely on a copy that the other drops
		keep = keep.With(best)
		surplus = surplus.Without(best)
	}
	return keep, surplus
}

// onSurplusInZones handles the request to drop a surplus copy in a cluster with zones. If this node needs its copy, one of the
// nodes that were to keep theirs drops it instead.
//
// Invariant: a copy is dropped only if REPLICATE other nodes keep theirs, and the job stays in as many zones.
func (s *Shard) onSurplusInZones(now unit.Millis, h jobid.Handle, from nodeset.Node, named nodeset.Set, fx *model.Effects) {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	stay := named.With(from).And(s.Table.View().Reachable)
	// This node may yet queue the job: if the receiver of a handover refuses it, locating finds it nowhere, or it is ownerless.
	mayQueue := c.HandedOverTo(c.Owner()) || j.State() == jobstate.Locating || c.AwaitsAdoption() || c.IsInLine()
	idle := s.onlyHolds(h) && !mayQueue
	changing := c.Is(table.FlagsUnsettled)
	switch {
	case j.Retry() == 0 || j.State() == jobstate.Dead || stay.Len() < int(j.Repl()) || changing:
	case idle && s.Table.View().Zones.Missing(stay, int(j.Repl()), nodeset.Of(nodeset.Self)) == 0:
		s.dropCopy(now, h, fx)
	case named.Has(from): // this node does not name itself, so the receiver does not pass the message on
		keep, surplus := s.chooseHolders(h, stay)
		s.sendSurplus(h, surplus, keep.Without(nodeset.Self), fx)
	}
}
