package store

import (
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
func (s *protocol) answering() nodeset.Set {
	v := s.view
	return v.Linked.Or(v.Congested).And(v.Reachable).Minus(v.Full).Minus(s.refusers)
}

// enough reports whether n nodes have confirmed their copy of a job, in as many zones as possible now.
func (s *protocol) enough(h uint32, n uint16) bool {
	confirmed, zones := s.confirmed(h), s.view.Zones
	return confirmed.Len() >= int(n) && (len(zones) == 0 || zones.missing(confirmed, int(n), s.answering()) == 0)
}

// synced reports whether the producer of a job may get its answer.
func (s *protocol) synced(h uint32) bool {
	sync := s.slots.copies(h).sync
	if planted.Is(planted.AnswerInOneZone) {
		return s.confirmed(h).Len() >= int(sync)
	}
	return s.enough(h, sync)
}

// lacksZone reports whether a job at these nodes should be in another zone too, which may be down now.
func (s *protocol) lacksZone(h uint32, nodes nodeset.Set) bool {
	if len(s.view.Zones) == 0 || planted.Is(planted.NoZoneRepair) {
		return false
	}
	return s.view.Zones.missing(nodes, int(s.slots.get(h).repl), s.view.Known.Minus(s.view.Lost)) > 0
}

// pickZones returns up to n random nodes that take copies, without those in not. Each is in another zone, in which no node of
// have is.
func (s *protocol) pickZones(n int, have, not nodeset.Set) (out nodeset.Set) {
	zones := s.view.Zones
	if len(zones) == 0 {
		return out
	}
	able := s.answering().Minus(not)
	for _, from := range [...]nodeset.Set{able.And(s.view.Linked), able.Minus(s.view.Linked)} {
		for ; n > 0; n-- {
			if from = zones.apart(from, have.Or(out)).Minus(out); from.Empty() {
				break
			}
			out = out.With(s.anyOf(from))
		}
	}
	return out
}

// withoutLate returns the living holders of a job without those that came back late, if the others have enough copies but
// lack their zone. They may have come back empty. So they must confirm a new copy before another node drops its own.
func (s *protocol) withoutLate(h uint32, living nodeset.Set) nodeset.Set {
	rest, repl := living.Minus(s.repair.returned), int(s.slots.get(h).repl)
	if rest.Len() >= repl && s.view.Zones.missing(rest, repl, living) > 0 {
		return rest
	}
	return living
}

// reportZone tells the holder that makes the copies of a job that it lacks a zone. That node then checks all jobs of the
// shard, so once for each check is enough.
func (s *protocol) reportZone(h uint32, first uint16, fx *Effects) {
	if r := &s.repair; !r.reported.Has(first) {
		r.reported = r.reported.With(first)
		s.sendDoubt(h, nodeset.Of(first), nodeset.Set{}, fx)
	}
}

// awaitsTrim reports whether the repair of a job waits for more answers, although it has enough copies. trimCopies needs to
// know all of them.
func (s *protocol) awaitsTrim(h uint32) bool {
	c := s.slots.copies(h)
	repairsZones := len(s.view.Zones) > 0 && c.flags&flagRepairing != 0
	return repairsZones && c.tries < copiesPatient && !s.pending(h).And(s.answering()).Empty()
}

// trimCopies asks holders to drop their copies of a job, if a repair has left more than REPLICATE.
func (s *protocol) trimCopies(h uint32, fx *Effects) {
	if len(s.view.Zones) > 0 {
		keep, surplus := s.chooseHolders(h, s.confirmed(h))
		s.sendSurplus(h, surplus, keep, fx)
	}
}

// chooseHolders returns up to REPLICATE holders of a job in as many zones as possible, this node among them, and the other
// holders. It leaves out nodes without a link, because they may come back empty.
func (s *protocol) chooseHolders(h uint32, holders nodeset.Set) (keep, surplus nodeset.Set) {
	j := s.slots.get(h)
	keep, surplus = nodeset.Of(nodeset.Self), holders.And(s.view.Linked)
	for keep.Len() < int(j.repl) && !surplus.Empty() {
		from := s.view.Zones.apart(surplus, keep)
		if from.Empty() {
			from = surplus
		}
		best := s.chooseByID(&j.id, from) // so two holders that trim at once do not each rely on a copy that the other drops
		keep, surplus = keep.With(best), surplus.Without(best)
	}
	return keep, surplus
}

// onSurplusInZones is onSurplus in a cluster with zones. If this node needs its copy, one of the nodes that were to keep
// theirs drops it instead.
//
// Invariant: a copy is dropped only if REPLICATE other nodes keep theirs, and the job stays in as many zones.
func (s *protocol) onSurplusInZones(now int64, h uint32, from uint16, named nodeset.Set, fx *Effects) {
	j, c := s.slots.get(h), s.slots.copies(h)
	stay := named.With(from).And(s.view.Reachable)
	// This node may yet queue the job: if the receiver of a handover refuses it, locating finds it nowhere, or it is ownerless.
	mayQueue := c.handedOverTo(c.node) || j.state == stateLocating || c.asked == awaitsDelay || c.asked == inLine
	idle := s.onlyHolds(h) && !mayQueue
	changing := c.flags&flagsUnsettled&^flagUnlocated != 0
	switch {
	case j.retry == 0 || j.state == stateDead || stay.Len() < int(j.repl) || changing:
	case idle && s.view.Zones.missing(stay, int(j.repl), nodeset.Of(nodeset.Self)) == 0:
		s.dropCopy(now, h, fx)
	case named.Has(from): // this node does not name itself, so the receiver does not pass the message on
		keep, surplus := s.chooseHolders(h, stay)
		s.sendSurplus(h, surplus, keep.Without(nodeset.Self), fx)
	}
}
