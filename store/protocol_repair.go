package store

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// A job should have REPLICATE copies as long as it lives. If a holder is lost for good (View.Lost), was forgotten, or
// came back without its copies, one of the other holders makes a new copy, in the same way as ADDJOB does. If a holder
// returns late, there is a copy too many, and one holder drops its own. A missing zone counts as a missing copy
// (protocol_zones.go).
//
// A check visits all jobs in rounds. The first one counts. Each further round handles the jobs with a certain number of
// copies, the fewest first, and spends a limited number of bytes.

const (
	repairLevels = 8      // jobs with this many copies or more are handled together
	repairPause  = 2000   // milliseconds between two checks; the time doubles up to repairMax while nothing can be done
	repairMax    = 60_000 // milliseconds
	copyOverhead = 200    // bytes of a REPLJOB besides the body
)

// repair says how far the check of the copies is.
type repair struct {
	on       bool
	pos      int64             // where the present round goes on
	level    int               // the round handles jobs with so many copies; 0: it only counts
	counts   [repairLevels]int // jobs with too few copies that this node must copy, by their number of copies
	started  bool              // copies were made since the last count
	skipped  bool              // jobs were skipped because this node was about to give them away; it may keep them
	again    bool              // a job has lost a copy, and the present check may be past it
	tries    uint8             // checks without success
	nextAt   int64             // when the next check begins
	ask      bool              // ask the holders, if some may not have their copies
	back     nodeset.Set       // nodes that can be reached again
	returned nodeset.Set       // nodes that came back late, with their jobs
	reported nodeset.Set       // nodes that the present check has told about a job that lacks a zone
	tooFew   int               // jobs with too few copies, by the last count
	repaired uint64            // jobs that have all copies again
}

// Copies has the statistics of lost copies.
type Copies struct {
	TooFew   int    // jobs that have too few copies or are in too few zones, and that this node must copy
	Repaired uint64 // jobs that got back the requested number of copies since the node started
}

// Copies returns the statistics of lost copies.
func (s *protocol) Copies() Copies { return Copies{s.repair.tooFew, s.repair.repaired} }

// CheckCopies begins a check of all copies, because nodes were lost, were forgotten or have come. back has nodes that
// can be reached again, and returned those of them that had been lost.
func (s *protocol) CheckCopies(now int64, back, returned nodeset.Set) {
	r := &s.repair
	r.on, r.ask, r.pos, r.level, r.tries, r.nextAt, r.counts = true, true, 0, 0, 0, now, [repairLevels]int{}
	r.reported = nodeset.Set{}
	r.back, r.returned = r.back.Or(back), r.returned.Or(returned)
}

// checkSoon is called when a job may have too few copies.
func (r *repair) checkSoon() { r.on, r.again = true, r.pos != 0 || r.level != 0 }

// RepairLevel returns how many copies the jobs have that are handled now; 0: they are counted. ok is false if there is
// nothing to do.
func (s *protocol) RepairLevel(now int64) (level int, ok bool) {
	return s.repair.level, s.repair.on && now >= s.repair.nextAt
}

// Repair goes on with the present round, for up to n positions and about most bytes. It returns how many bytes it has
// used.
func (s *protocol) Repair(now int64, n int, most int64, fx *Effects) (used int64) {
	r := &s.repair
	for ; n > 0 && used < most; n-- {
		r.pos = s.walk(r.pos, 1, func(h uint32) { used += s.checkJob(now, h, fx) })
		if r.pos < 0 {
			r.pos = 0
			s.nextRound(now)
			break
		}
	}
	return used
}

// nextRound begins the next round of a check, or the next check.
func (s *protocol) nextRound(now int64) {
	r := &s.repair
	if r.level == 0 {
		r.tooFew = 0
		for _, n := range r.counts {
			r.tooFew += n
		}
		r.ask = r.skipped
	}
	for r.level++; r.level < repairLevels; r.level++ {
		if r.counts[r.level] > 0 {
			return
		}
	}
	if r.tries++; r.started {
		r.tries = 0
	}
	r.on = r.tooFew > 0 || r.started || r.skipped || r.again || !r.reported.Empty()
	if !r.skipped {
		r.back, r.returned = nodeset.Set{}, nodeset.Set{}
	}
	r.level, r.counts, r.started, r.skipped, r.again, r.reported = 0, [repairLevels]int{}, false, false, false, nodeset.Set{}
	r.nextAt = now + min(repairMax, int64(repairPause)<<min(r.tries, 10))
}

// checkJob checks the copies of a job. It returns how many bytes are sent to make new ones.
func (s *protocol) checkJob(now int64, h uint32, fx *Effects) (bytes int64) {
	r, j, c := &s.repair, s.slots.get(h), s.slots.copies(h)
	s.followDefault(h)
	switch {
	case j.retry == 0 || j.state == stateAcked || s.handedOver(h):
		return 0
	case s.awaited(h): // nodes that were away must confirm again
		if r.level == 0 && r.ask {
			s.doubtConfirmed(h, s.others(h).And(r.back.Or(s.view.Lost)))
		}
		return 0
	case j.repl < 2: // no copy is missing, but a node that had the job before may not know this one
		if r.level == 0 && r.ask {
			s.sendCheck(h, s.others(h).And(r.back), fx)
		}
		return 0
	case s.view.Leaving, c != nil && c.flags&(flagDraining|flagHandingOver) != 0:
		r.skipped = true
		return 0
	}
	spreading := c != nil && c.flags&flagSpreading != 0
	if r.level == 0 && r.ask && !spreading { // what nodes said before they were away does not count any more
		s.setPending(h, s.pending(h).Minus(r.back))
	}
	living := s.confirmed(h).And(s.view.Known.With(nodeset.Self)).Minus(s.view.Lost) // others were forgotten while this node was down
	if r.level == 0 && r.ask {
		s.askHolding(h, living, fx)
	}
	living = s.withoutLate(h, living)
	have := living.Len()
	switch level := min(have, repairLevels-1); {
	case have >= int(j.repl) && !s.lacksZone(h, living):
		if have > int(j.repl) && r.level == 0 && !spreading {
			s.dropSurplus(h, living, fx)
		}
	case s.firstOf(h, living) != nodeset.Self:
		// The first one makes the new copy, but may not know that one is missing.
		if missing := s.pending(h); r.level == 0 && !missing.Empty() {
			s.sendDoubt(h, nodeset.Of(s.firstOf(h, living)), missing, fx)
		}
		if have >= int(j.repl) {
			s.reportZone(h, s.firstOf(h, living), fx)
		}
	case r.level == 0:
		r.counts[level]++
	case r.level == level && !spreading && !planted.Is(planted.LostForGood):
		return s.replaceCopies(now, h, living, fx)
	}
	return 0
}

// doubtConfirmed makes holders of a job pending again. They probably still have the body.
func (s *protocol) doubtConfirmed(h uint32, nodes nodeset.Set) {
	for n := range nodes.And(s.confirmed(h)).Each {
		s.slots.copies(h).noteGiven(n)
	}
	s.setPending(h, s.pending(h).Or(nodes))
}

// askHolding asks other holders of a job whether they really hold it. A node that is back may have lost its copy. And
// if a node is lost, the others count.
func (s *protocol) askHolding(h uint32, living nodeset.Set, fx *Effects) {
	if !s.holders(h).And(s.view.Lost).Empty() {
		s.askAll(h, living, fx)
	}
	s.sendCheck(h, living.And(s.repair.back), fx)
}

// learnHolders adds holders of a live job that another node has named. If it names itself, that is true. The others are
// asked, since they may have been asked to hold a copy, but never got it. It reports whether one of them is new.
func (s *protocol) learnHolders(h uint32, from uint16, named nodeset.Set, fx *Effects) bool {
	fresh := named.Minus(s.holders(h))
	s.addHolders(h, named, fx)
	if c := s.slots.copies(h); c != nil && c.flags&flagSpreading == 0 && named.Has(from) {
		s.confirm(h, from)
	}
	s.sendCheck(h, fresh.Without(from), fx)
	if !fresh.Empty() { // two holders may have made new copies at the same time, and these do not know each other
		others := s.others(h).And(s.view.Linked).Minus(fresh).Without(from)
		s.send(others, &wire.Holders{ID: s.slots.get(h).id, Holders: fresh}, fx)
	}
	return !fresh.Empty()
}

// hasNone is called when a node says that it holds no copy of a job. tooEarly says that one may still be on its way to it,
// as is the case for any answer to a question. So it is if this node has sent several. Then the node must hear of the
// acknowledgement.
func (s *protocol) hasNone(now int64, h uint32, node uint16, tooEarly bool, fx *Effects) {
	s.repair.checkSoon()
	c := s.slots.copies(h)
	sentSeveral := c != nil && c.tries > 0 && s.pending(h).Has(node)
	mayGetCopy := tooEarly || sentSeveral
	if c == nil || s.slots.get(h).state == stateAcked || !mayGetCopy {
		s.removeHolder(now, h, node, fx)
		if s.slots.has(h) && s.slots.get(h).state != stateAcked { // the others were told that this node would hold a copy
			s.sendDoubt(h, s.others(h), nodeset.Of(node), fx)
		}
		return
	}
	if !s.confirmed(h).Has(node) {
		return
	}
	s.setPending(h, s.pending(h).With(node))
	if first := s.firstOf(h, s.confirmed(h)); first != nodeset.Self { // it makes the new copy, but may not know
		s.sendDoubt(h, nodeset.Of(first), nodeset.Of(node), fx)
	} else { // others may have been named as holders for the same reason
		s.sendCheck(h, s.others(h).Minus(s.pending(h)), fx)
	}
}

// sendDoubt tells nodes that some others may not hold a job.
func (s *protocol) sendDoubt(h uint32, to, doubtful nodeset.Set, fx *Effects) {
	s.send(to.Minus(doubtful), &wire.DoubtCopies{ID: s.slots.get(h).id, Nodes: doubtful}, fx)
}

// askAll lets the first of the living holders of a job ask the others whether they hold it. The others ask the first
// one.
func (s *protocol) askAll(h uint32, living nodeset.Set, fx *Effects) {
	ask := living
	if first := s.firstOf(h, living); first != nodeset.Self {
		ask = nodeset.Of(first)
	}
	s.sendCheck(h, ask, fx)
}

// sendCheck asks nodes whether they hold a job. Those that cannot be reached, or whose link fails, are asked when they are back.
func (s *protocol) sendCheck(h uint32, to nodeset.Set, fx *Effects) {
	s.send(to.And(s.view.Reachable), &wire.CheckCopy{ID: s.slots.get(h).id}, fx)
}

// onCheckCopy is called when a holder asks whether this node has a copy.
//
// Invariant: silence means yes. A node without the job always answers.
func (s *protocol) onCheckCopy(now int64, from uint16, id *jobid.ID, fx *Effects) {
	if s.index.Find(id) == 0 {
		s.sendAfterAOF(nodeset.Of(from), &wire.Dropped{ID: *id, Asked: true, AOFIncomplete: !s.view.Complete}, fx)
		return
	}
	s.onHolders(now, from, id, nodeset.Of(from), fx)
}

// onDoubtCopies is called when a holder doubts that some nodes have a copy. If it names none, the job lacks a zone.
//
// Invariant: only a node's own answer makes its copy count as lost.
func (s *protocol) onDoubtCopies(now int64, from uint16, m *wire.DoubtCopies, fx *Effects) {
	switch h := s.index.Find(&m.ID); {
	case h == 0:
		s.onCheckCopy(now, from, &m.ID, fx)
	case s.slots.get(h).state == stateAcked:
		s.onHolders(now, from, &m.ID, m.Nodes, fx)
	case m.Nodes.Empty():
		s.repair.checkSoon()
	default:
		s.sendCheck(h, m.Nodes.And(s.confirmed(h)), fx)
	}
}

// firstOf returns which of the living holders takes care of a job's copies.
func (s *protocol) firstOf(h uint32, living nodeset.Set) (first uint16) {
	living.And(s.view.Reachable).Each(func(n uint16) bool {
		if s.winsTie(n, first, &s.slots.get(h).id) {
			first = n
		}
		return true
	})
	return first
}

// replaceCopies makes new copies of a job, if there are nodes that can take them.
func (s *protocol) replaceCopies(now int64, h uint32, living nodeset.Set, fx *Effects) (bytes int64) {
	j, able := s.slots.get(h), s.view.Linked.Minus(s.view.Full).Minus(living)
	copies := min(able.Len(), int(j.repl)-living.Len())
	zones := s.view.Zones.missing(living, int(j.repl), able.Minus(s.refusing(now)))
	if copies <= 0 && zones == 0 {
		return 0
	}
	c := s.addCopies(h)
	s.setPending(h, s.holders(h).Minus(living))
	s.reschedule(h, func() { c.flags, c.tries, c.actAt = c.flags|flagSpreading|flagRepairing, 0, now })
	s.retryCopies(now, h, fx)
	if copies > 0 { // a zone that refuses copies is asked less and less often
		s.repair.started = true
	}
	if zones > 0 {
		copies = s.pending(h).And(s.view.Linked).Len()
	}
	return int64(copies) * (int64(j.bodyLen) + copyOverhead)
}

// dropSurplus asks a node that came back late to drop its copy of a job, because the others have enough.
func (s *protocol) dropSurplus(h uint32, living nodeset.Set, fx *Effects) {
	late := living.And(s.repair.returned).And(s.view.Linked)
	if rest := living.Minus(late); !late.Empty() && rest.Len() >= int(s.slots.get(h).repl) && s.firstOf(h, rest) == nodeset.Self {
		s.sendSurplus(h, late, rest, fx)
	}
}

// sendSurplus asks nodes to drop their copies of a job, because this one and those in keep have enough. A node that leaves or
// stops does not ask: the receivers may not know that yet, and would rely on its copy.
func (s *protocol) sendSurplus(h uint32, to, keep nodeset.Set, fx *Effects) {
	if !s.view.Leaving {
		s.send(to, &wire.Surplus{ID: s.slots.get(h).id, Holders: keep}, fx)
	}
}

// onSurplus drops the copy of a job because other nodes hold enough. If this node has the job in its queue or at a
// consumer, the sender drops its copy instead.
//
// Invariant: a copy is dropped only if REPLICATE other nodes have confirmed theirs.
func (s *protocol) onSurplus(now int64, from uint16, m *wire.Surplus, fx *Effects) {
	h := s.index.Find(&m.ID)
	if h == 0 {
		return
	}
	j := s.slots.get(h)
	if j.state == stateAcked {
		s.answerAcked(now, h, m.Holders.With(from), from, fx)
		return
	}
	s.addHolders(h, m.Holders.With(from), fx)
	c, others := s.slots.copies(h), s.confirmed(h).Without(nodeset.Self).Minus(s.view.Lost)
	switch {
	case len(s.view.Zones) > 0:
		s.onSurplusInZones(now, h, from, m.Holders, fx)
	case j.retry == 0 || others.Len() < int(j.repl) || c.flags&flagsUnsettled != 0:
	case s.onlyHolds(h):
		s.dropCopy(now, h, fx)
	case j.state != stateDead && m.Holders.Has(from): // the sender does not ask a second time
		s.sendSurplus(h, nodeset.Of(from), s.holders(h).Without(from), fx)
	}
}

// onlyHolds reports whether this node has a copy of a job that is queued, delayed or leased elsewhere, and has no other use
// for it.
func (s *protocol) onlyHolds(h uint32) bool {
	j := s.slots.get(h)
	gathers := s.view.Role.leads() && s.leaderHolds(h) // it may be about to queue its copy
	return j.isActive() && s.class(h) == ClassActive && j.state != stateLeased && !gathers
}

// countsForLimits reports whether this node leads and the queue of a job has limits. Then the copy here takes the job's slot
// and its place in its group, wherever the job is.
func (s *protocol) countsForLimits(j *slot) bool {
	return s.view.Role.leads() && s.queues[j.queue].limiter != nil
}

// dropCopy forgets a job that other nodes hold, and tells them.
func (s *protocol) dropCopy(now int64, h uint32, fx *Effects) {
	s.sendAfterAOF(s.others(h), &wire.Dropped{ID: s.slots.get(h).id, Holders: s.others(h)}, fx)
	s.droppedCopies.Add(&s.slots.get(h).id, 0)
	s.drop(now, h, fx)
}

// onDropped is called when a node holds no copy of a job.
//
// Invariant: it no longer counts as a copy. It stays a holder, which gets the acknowledgement, if a copy may be on its way
// to it.
func (s *protocol) onDropped(now int64, from uint16, m *wire.Dropped, fx *Effects) {
	h := s.index.Find(&m.ID)
	if h == 0 {
		return
	}
	s.onHolders(now, from, &m.ID, m.Holders, fx)
	if !s.slots.has(h) {
		return
	}
	if !m.Asked && s.onlyHolds(h) && s.earlyAcks.Has(&m.ID, ackSeen) { // the sender has left the job, so it cannot repeat the SETACK
		s.dropCopy(now, h, fx)
		return
	}
	if m.Holders.Has(nodeset.Self) {
		s.inheritUnqueued(h, m.Holders, fx)
	}
	c := s.slots.copies(h)
	if c != nil && m.AOFIncomplete && c.flags&flagUnlocated != 0 {
		s.stopLocating(h) // do not queue it before its RETRY is over
		s.endRest(now, h)
	}
	if !m.Asked {
		s.markUnsent(&m.ID, from)
	}
	crossesHandover := c != nil && m.Holders.Empty() && c.handedOverTo(from) // the sender had no copy, but is getting one
	s.hasNone(now, h, from, m.Asked || crossesHandover, fx)
	if !s.slots.has(h) {
		return
	}
	if !m.Holders.Empty() && s.slots.get(h).state != stateAcked { // the sender may have named nodes that never got a copy
		s.askAll(h, s.confirmed(h), fx)
	}
	if m.Asked {
		s.notAt(now, h, from)
	}
	s.noteAbsent(h, from)
	if s.endLocating(now, h, fx); !s.slots.has(h) {
		return
	}
	switch c := s.slots.copies(h); {
	case c == nil:
	case c.flags&flagSpreading != 0:
		mayAvoid := len(s.view.Zones) == 0 && !s.view.Ending
		if !m.Asked || mayAvoid { // a zone that has come back empty answers many questions, but takes copies
			s.noteRefusal(now, from)
		}
		s.copyRefused(now, h, fx)
	case s.view.Ending && c.flags&flagDraining != 0:
		if !m.Asked { // the node that was only asked may be the last one that stays
			s.noteRefusal(now, from)
		}
		s.reschedule(h, func() { c.flags, c.actAt = c.flags&^flagDraining, 0 }) // the next round asks another node
	}
}
