package protocol

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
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
	v := s.View()
	return v.Responsive().And(v.Reachable).Minus(v.Full).Minus(s.refusers)
}

// enough reports whether n nodes have confirmed their copy of a job, in as many zones as possible now.
func (s *Shard) enough(h uint32, n uint16) bool { return s.areEnough(s.Confirmed(h), n) }

// areEnough is enough for the nodes that have confirmed a job.
func (s *Shard) areEnough(confirmed nodeset.Set, n uint16) bool {
	zones := s.View().Zones
	return confirmed.Len() >= int(n) && (len(zones) == 0 || zones.Missing(confirmed, int(n), s.answering()) == 0)
}

// synced reports whether the producer of a job may get its answer.
func (s *Shard) synced(h uint32) bool {
	sync := s.Copies(h).Sync()
	if planted.Is(planted.AnswerInOneZone) {
		return s.Confirmed(h).Len() >= int(sync)
	}
	return s.enough(h, sync)
}

// lacksZone reports whether a job at these nodes should be in another zone too, which may be down now.
func (s *Shard) lacksZone(h uint32, nodes nodeset.Set) bool {
	if len(s.View().Zones) == 0 || planted.Is(planted.NoZoneRepair) {
		return false
	}
	return s.View().Zones.Missing(nodes, int(s.Slot(h).Repl()), s.View().Known.Minus(s.View().Lost)) > 0
}

// pickZones returns up to n random nodes that take copies, without those in not. Each is in another zone, in which no node of
// have is.
func (s *Shard) pickZones(n int, have, not nodeset.Set) (out nodeset.Set) {
	zones := s.View().Zones
	if len(zones) == 0 {
		return out
	}
	able := s.answering().Minus(not)
	for _, from := range [...]nodeset.Set{able.And(s.View().Available()), able.Minus(s.View().Available())} {
		for ; n > 0; n-- {
			from = zones.Apart(from, have.Or(out)).Minus(out)
			if from.Empty() {
				break
			}
			out = out.With(s.AnyOf(from))
		}
	}
	return out
}

// withoutLate returns the living holders of a job without those that came back late, if the others have enough copies but
// lack their zone. They may have come back empty. So they must confirm a new copy before another node drops its own.
func (s *Shard) withoutLate(h uint32, living nodeset.Set) nodeset.Set {
	rest, repl := living.Minus(s.repair.returned), int(s.Slot(h).Repl())
	if rest.Len() >= repl && s.View().Zones.Missing(rest, repl, living) > 0 {
		return rest
	}
	return living
}

// reportZone tells the holder that makes the copies of a job that it lacks a zone. That node then checks all jobs of the
// shard, so once for each check is enough.
func (s *Shard) reportZone(h uint32, first uint16, fx *model.Effects) {
	if r := &s.repair; !r.reported.Has(first) {
		r.reported = r.reported.With(first)
		s.sendDoubt(h, nodeset.Of(first), nodeset.Set{}, fx)
	}
}

// awaitsTrim reports whether the repair of a job waits for more answers, although it has enough copies. trimCopies needs to
// know all of them.
func (s *Shard) awaitsTrim(h uint32) bool {
	c := s.Copies(h)
	repairsZones := len(s.View().Zones) > 0 && c.Is(table.FlagRepairing)
	return repairsZones && c.Tries() < copyWaitsMax && !s.Pending(h).And(s.answering()).Empty()
}

// trimCopies asks holders to drop their copies of a job, if a repair has left more than REPLICATE.
func (s *Shard) trimCopies(h uint32, fx *model.Effects) {
	if len(s.View().Zones) > 0 {
		keep, surplus := s.chooseHolders(h, s.Confirmed(h))
		s.sendSurplus(h, surplus, keep, fx)
	}
}

// chooseHolders returns up to REPLICATE holders of a job in as many zones as possible, this node among them, and the other
// holders. It leaves out nodes without a link, because they may come back empty.
func (s *Shard) chooseHolders(h uint32, holders nodeset.Set) (keep, surplus nodeset.Set) {
	j := s.Slot(h)
	keep, surplus = nodeset.Of(nodeset.Self), holders.And(s.View().Available())
	for keep.Len() < int(j.Repl()) && !surplus.Empty() {
		from := s.View().Zones.Apart(surplus, keep)
		if from.Empty() {
			from = surplus
		}
		best := s.chooseByID(j.ID(), from) // so two holders that trim at once do not each rely on a copy that the other drops
		keep, surplus = keep.With(best), surplus.Without(best)
	}
	return keep, surplus
}

// onSurplusInZones handles the request to drop a surplus copy in a cluster with zones. If this node needs its copy, one of the
// nodes that were to keep theirs drops it instead.
//
// Invariant: a copy is dropped only if REPLICATE other nodes keep theirs, and the job stays in as many zones.
func (s *Shard) onSurplusInZones(now int64, h uint32, from uint16, named nodeset.Set, fx *model.Effects) {
	j, c := s.Slot(h), s.Copies(h)
	stay := named.With(from).And(s.View().Reachable)
	// This node may yet queue the job: if the receiver of a handover refuses it, locating finds it nowhere, or it is ownerless.
	mayQueue := c.HandedOverTo(c.Node()) || j.State() == table.StateLocating || c.AwaitsAdoption() || c.Asked() == table.InLine
	idle := s.onlyHolds(h) && !mayQueue
	changing := c.Is(table.FlagsUnsettled &^ table.FlagUnlocated)
	switch {
	case j.Retry() == 0 || j.State() == table.StateDead || stay.Len() < int(j.Repl()) || changing:
	case idle && s.View().Zones.Missing(stay, int(j.Repl()), nodeset.Of(nodeset.Self)) == 0:
		s.dropCopy(now, h, fx)
	case named.Has(from): // this node does not name itself, so the receiver does not pass the message on
		keep, surplus := s.chooseHolders(h, stay)
		s.sendSurplus(h, surplus, keep.Without(nodeset.Self), fx)
	}
}
