package protocol

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// A job should have REPLICATE copies as long as it lives. If a holder is lost for good (View.Lost), was forgotten, or
// came back without its copies, one of the other holders makes a new copy, in the same way as ADDJOB does. If a holder
// returns late, there is a copy too many, and one holder drops its own. A missing zone counts as a missing copy
// (zones.go).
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
	verification
}

// Copies has the statistics of lost copies.
type Copies struct {
	TooFew   int    // jobs that have too few copies or are in too few zones; see Shortfall
	Repaired uint64 // jobs that got back the requested number of copies since the node started
}

// Repaired returns how many jobs got back the requested number of copies.
func (s *Shard) Repaired() uint64 { return s.repair.repaired }

// CheckCopies begins a check of all copies, because nodes were lost, were forgotten or have come. back has nodes that
// can be reached again, and returned those of them that had been lost.
func (s *Shard) CheckCopies(now int64, back, returned nodeset.Set) {
	r := &s.repair
	r.on, r.ask, r.pos, r.level, r.tries, r.nextAt, r.counts = true, true, 0, 0, 0, now, [repairLevels]int{}
	r.reported = nodeset.Set{}
	r.back, r.returned = r.back.Or(back).Or(r.unverified), r.returned.Or(returned)
	r.verification = verification{unverified: r.unverified.Or(back)}
}

// checkSoon is called when a job may have too few copies.
func (r *repair) checkSoon() { r.on, r.again = true, r.pos != 0 || r.level != 0 }

// RepairLevel returns how many copies the jobs have that are handled now; 0: they are counted. ok is false if there is
// nothing to do.
func (s *Shard) RepairLevel(now int64) (level int, ok bool) {
	return s.repair.level, s.repair.on && now >= s.repair.nextAt
}

// Repair goes on with the present round, for up to n positions and about most bytes. It returns how many bytes it has
// used.
func (s *Shard) Repair(now int64, n int, most int64, fx *model.Effects) (used int64) {
	r := &s.repair
	for ; n > 0 && used < most; n-- {
		r.pos = s.Walk(r.pos, 1, func(h uint32) { used += s.checkJob(now, h, fx) })
		if r.pos < 0 {
			r.pos = 0
			s.nextRound(now, fx)
			break
		}
	}
	return used
}

// nextRound begins the next round of a check, or the next check.
func (s *Shard) nextRound(now int64, fx *model.Effects) {
	r := &s.repair
	if r.level == 0 {
		r.tooFew = 0
		for _, n := range r.counts {
			r.tooFew += n
		}
		r.ask = r.skipped
		s.sendBarrier(fx)
	}
	for r.level++; r.level < repairLevels; r.level++ {
		if r.counts[r.level] > 0 {
			return
		}
	}
	r.tries++
	if r.started {
		r.tries = 0
	}
	r.on = r.tooFew > 0 || r.started || r.skipped || r.again || !r.reported.Or(r.unverified).Empty()
	if !r.skipped {
		r.back, r.returned = nodeset.Set{}, nodeset.Set{}
	}
	r.level, r.counts, r.started, r.skipped, r.again, r.reported = 0, [repairLevels]int{}, false, false, false, nodeset.Set{}
	r.nextAt = now + min(repairMax, int64(repairPause)<<min(r.tries, 10))
}

// checkJob checks the copies of a job. It returns how many bytes are sent to make new ones.
func (s *Shard) checkJob(now int64, h uint32, fx *model.Effects) (bytes int64) {
	r, j, c := &s.repair, s.Slot(h), s.Copies(h)
	s.FollowDefault(h)
	switch {
	case j.Retry() == 0 || j.State() == table.StateAcked || s.HandedOver(h) || s.IsDetached(h):
		return 0
	case s.awaited(h): // nodes that were away must confirm again
		if r.level == 0 && r.ask {
			s.doubtConfirmed(h, s.Others(h).And(r.back.Or(s.View().Lost)))
		}
		return 0
	case j.Repl() < 2: // no copy is missing, but a node that had the job before may not know this one
		if r.level == 0 && r.ask {
			s.sendCheck(h, s.Others(h).And(r.back), fx)
		}
		return 0
	case s.View().Leaving, c != nil && c.Is(table.FlagDraining|table.FlagHandingOver):
		r.skipped = true
		return 0
	}
	spreading := c != nil && c.Is(table.FlagSpreading)
	if r.level == 0 && r.ask && !spreading { // what nodes said before they were away does not count any more
		s.SetPending(h, s.Pending(h).Minus(r.back))
	}
	living := s.Confirmed(h).And(s.View().Known.With(nodeset.Self)).Minus(s.View().Lost) // others were forgotten while this node was down
	if r.level == 0 && r.ask {
		s.askHolding(h, living, fx)
	}
	living = s.withoutLate(h, living)
	have := living.Len()
	switch level := min(have, repairLevels-1); {
	case have >= int(j.Repl()) && !s.lacksZone(h, living):
		if have > int(j.Repl()) && r.level == 0 && !spreading {
			s.dropSurplus(h, living, fx)
		}
	case s.firstOf(h, living) != nodeset.Self:
		// The first one makes the new copy, but may not know that one is missing.
		if missing := s.Pending(h); r.level == 0 && !missing.Empty() {
			s.sendDoubt(h, nodeset.Of(s.firstOf(h, living)), missing, fx)
		}
		if have >= int(j.Repl()) {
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
func (s *Shard) doubtConfirmed(h uint32, nodes nodeset.Set) {
	for n := range nodes.And(s.Confirmed(h)).Each {
		s.Copies(h).NoteGiven(n)
	}
	s.SetPending(h, s.Pending(h).Or(nodes))
}

// askHolding asks other holders of a job whether they really hold it. A node that is back may have lost its copy. And
// if a node is lost, the others count.
func (s *Shard) askHolding(h uint32, living nodeset.Set, fx *model.Effects) {
	if !s.Holders(h).And(s.View().Lost).Empty() {
		s.askAll(h, living, fx)
	}
	back := living.And(s.repair.back)
	s.noteAsked(h, back)
	s.sendCheck(h, back, fx)
}

// learnHolders adds holders of a live job that another node has named. If it names itself, that is true. The others are
// asked, since they may have been asked to hold a copy, but never got it. It reports whether one of them is new.
func (s *Shard) learnHolders(h uint32, from uint16, named nodeset.Set, fx *model.Effects) bool {
	fresh := named.Minus(s.Holders(h))
	s.AddHolders(h, named, fx)
	if c := s.Copies(h); c != nil && !c.Is(table.FlagSpreading) && named.Has(from) {
		s.Confirm(h, from)
	}
	s.sendCheck(h, fresh.Without(from), fx)
	if !fresh.Empty() { // two holders may have made new copies at the same time, and these do not know each other
		others := s.Others(h).And(s.View().Available()).Minus(fresh).Without(from)
		s.send(others, &wire.Holders{ID: *s.Slot(h).ID(), Holders: fresh}, fx)
	}
	return !fresh.Empty()
}

// hasNone is called when a node says that it holds no copy of a job. tooEarly says that one may still be on its way to it,
// as is the case for any answer to a question. So it is if this node has sent several. Then the node must hear of the
// acknowledgement.
func (s *Shard) hasNone(now int64, h uint32, node uint16, tooEarly bool, fx *model.Effects) {
	s.repair.checkSoon()
	c := s.Copies(h)
	sentSeveral := c != nil && c.Tries() > 0 && s.Pending(h).Has(node)
	mayGetCopy := tooEarly || sentSeveral
	if c == nil || s.Slot(h).State() == table.StateAcked || !mayGetCopy {
		s.removeHolder(now, h, node, fx)
		if s.InUse(h) && s.Slot(h).State() != table.StateAcked { // the others were told that this node would hold a copy
			s.sendDoubt(h, s.Others(h), nodeset.Of(node), fx)
		}
		return
	}
	if !s.Confirmed(h).Has(node) {
		return
	}
	s.SetPending(h, s.Pending(h).With(node))
	if first := s.firstOf(h, s.Confirmed(h)); first != nodeset.Self { // it makes the new copy, but may not know
		s.sendDoubt(h, nodeset.Of(first), nodeset.Of(node), fx)
	} else { // others may have been named as holders for the same reason
		s.sendCheckAfterAOF(h, s.Others(h).Minus(s.Pending(h)), fx)
	}
}

// sendDoubt tells nodes that some others may not hold a job.
func (s *Shard) sendDoubt(h uint32, to, doubtful nodeset.Set, fx *model.Effects) {
	s.send(to.Minus(doubtful), &wire.DoubtCopies{ID: *s.Slot(h).ID(), Nodes: doubtful}, fx)
}

// introduce lets a node that has a new copy of a job ask the other holders about theirs. They may have heard that it has none, and only
// a message of its own corrects that.
func (s *Shard) introduce(h uint32, node uint16, fx *model.Effects) {
	if others := s.Confirmed(h).Or(s.Sent(h)).And(s.View().Reachable).Without(node); !others.Empty() {
		s.sendDoubt(h, nodeset.Of(node), others, fx)
	}
}

// askAll lets the first of the living holders of a job ask the others whether they hold it. The others ask the first
// one.
func (s *Shard) askAll(h uint32, living nodeset.Set, fx *model.Effects) {
	ask := living
	if first := s.firstOf(h, living); first != nodeset.Self {
		ask = nodeset.Of(first)
	}
	s.sendCheck(h, ask, fx)
}

// sendCheck asks nodes whether they hold a job. Those that cannot be reached, or whose link fails, are asked when they are back.
func (s *Shard) sendCheck(h uint32, to nodeset.Set, fx *model.Effects) {
	s.send(to.And(s.View().Reachable), s.checkOf(h), fx)
}

// sendCheckAfterAOF is sendCheck for a copy that may be new here. The question also says that this node has the job, so it must not
// overtake a DROPPED or GOTJOB that waits for the AOF.
func (s *Shard) sendCheckAfterAOF(h uint32, to nodeset.Set, fx *model.Effects) {
	s.sendAfterAOF(to.And(s.View().Reachable), s.checkOf(h), fx)
}

// onCheckCopy is called when a holder asks whether this node has a copy.
//
// Invariant: silence means yes. A node without the job always answers.
func (s *Shard) onCheckCopy(now int64, from uint16, id *jobid.ID, fx *model.Effects) {
	if s.Handle(id) == 0 {
		s.sendAfterAOF(nodeset.Of(from), &wire.Dropped{ID: *id, Asked: true, AOFIncomplete: !s.View().Complete}, fx)
		return
	}
	s.onHolders(now, from, id, nodeset.Of(from), fx)
}

// onDoubtCopies is called when a holder doubts that some nodes have a copy. If it names none, the job lacks a zone.
//
// Invariant: only a node's own answer makes its copy count as lost.
func (s *Shard) onDoubtCopies(now int64, from uint16, m *wire.DoubtCopies, fx *model.Effects) {
	switch h := s.Handle(&m.ID); {
	case h == 0:
		s.onCheckCopy(now, from, &m.ID, fx)
	case s.Slot(h).State() == table.StateAcked:
		s.onHolders(now, from, &m.ID, m.Nodes, fx)
	case m.Nodes.Empty():
		s.repair.checkSoon()
	case s.Copies(h) != nil && s.Copies(h).Is(table.FlagSpreading):
		// Pending holders get their copy from this node. Their answer would count as a refusal, and put off all copies for them.
		s.sendCheck(h, m.Nodes.And(s.Confirmed(h)), fx)
	default:
		s.sendCheckAfterAOF(h, m.Nodes.And(s.Holders(h)), fx) // also pending ones, or two slow holders would doubt each other for ever
	}
}

// firstOf returns which of the living holders takes care of a job's copies.
func (s *Shard) firstOf(h uint32, living nodeset.Set) (first uint16) {
	living.And(s.View().Reachable).Each(func(n uint16) bool {
		if s.winsTie(n, first, s.Slot(h).ID()) {
			first = n
		}
		return true
	})
	return first
}

// replaceCopies makes new copies of a job, if there are nodes that can take them.
func (s *Shard) replaceCopies(now int64, h uint32, living nodeset.Set, fx *model.Effects) (bytes int64) {
	j, able := s.Slot(h), s.View().Available().Minus(s.View().Full).Minus(living)
	copies := min(able.Len(), int(j.Repl())-living.Len())
	zones := s.View().Zones.Missing(living, int(j.Repl()), able.Minus(s.refusing(now)))
	if copies <= 0 && zones == 0 {
		return 0
	}
	c := s.AddCopies(h)
	s.SetPending(h, s.Holders(h).Minus(living))
	s.Reschedule(h, func() { c.StartRepair(now) })
	s.retryCopies(now, h, fx)
	if copies > 0 { // a zone that refuses copies is asked less and less often
		s.repair.started = true
	}
	if zones > 0 {
		copies = s.Pending(h).And(s.View().Available()).Len()
	}
	return int64(copies) * (int64(j.BodyLen()) + copyOverhead)
}

// dropSurplus asks a node that came back late to drop its copy of a job, because the others have enough.
func (s *Shard) dropSurplus(h uint32, living nodeset.Set, fx *model.Effects) {
	late := living.And(s.repair.returned).And(s.View().Available())
	if rest := living.Minus(late); !late.Empty() && rest.Len() >= int(s.Slot(h).Repl()) && s.firstOf(h, rest) == nodeset.Self {
		s.sendSurplus(h, late, rest, fx)
	}
}

// sendSurplus asks nodes to drop their copies of a job, because this one and those in keep have enough. A node that leaves or
// stops does not ask: the receivers may not know that yet, and would rely on its copy.
func (s *Shard) sendSurplus(h uint32, to, keep nodeset.Set, fx *model.Effects) {
	if !s.View().Leaving {
		s.send(to, &wire.Surplus{ID: *s.Slot(h).ID(), Holders: keep}, fx)
	}
}

// onSurplus drops the copy of a job because other nodes hold enough. If this node has the job in its queue or at a
// consumer, the sender drops its copy instead.
//
// Invariant: a copy is dropped only if REPLICATE other nodes have confirmed theirs.
func (s *Shard) onSurplus(now int64, from uint16, m *wire.Surplus, fx *model.Effects) {
	h := s.Handle(&m.ID)
	if h == 0 {
		return
	}
	j := s.Slot(h)
	if j.State() == table.StateAcked {
		s.answerAcked(now, h, m.Holders.With(from), from, fx)
		return
	}
	s.AddHolders(h, m.Holders.With(from), fx)
	c, others := s.Copies(h), s.Confirmed(h).Without(nodeset.Self).Minus(s.View().Lost)
	switch {
	case len(s.View().Zones) > 0:
		s.onSurplusInZones(now, h, from, m.Holders, fx)
	case j.Retry() == 0 || others.Len() < int(j.Repl()) || c.Is(table.FlagsUnsettled):
	case s.onlyHolds(h):
		s.dropCopy(now, h, fx)
	case j.State() != table.StateDead && m.Holders.Has(from): // the sender does not ask a second time
		s.sendSurplus(h, nodeset.Of(from), s.Holders(h).Without(from), fx)
	}
}

// onlyHolds reports whether this node has a copy of a job that is queued, delayed or leased elsewhere, and has no other use
// for it.
func (s *Shard) onlyHolds(h uint32) bool {
	j := s.Slot(h)
	gathers := s.View().Role.Leads() && s.leaderHolds(h) // it may be about to queue its copy
	return j.IsActive() && s.Class(h) == model.ClassActive && j.State() != table.StateLeased && !gathers
}

// countsForLimits reports whether this node leads and the queue of a job has limits. Then the copy here takes the job's slot
// and its place in its group, wherever the job is.
func (s *Shard) countsForLimits(j *table.Slot) bool {
	return s.View().Role.Leads() && s.JobQueue(j).Limited()
}

// dropCopy forgets a job that other nodes hold, and tells them.
func (s *Shard) dropCopy(now int64, h uint32, fx *model.Effects) {
	s.sendAfterAOF(s.Others(h), &wire.Dropped{ID: *s.Slot(h).ID(), Holders: s.Others(h)}, fx)
	s.droppedCopies.Add(s.Slot(h).ID(), 0)
	s.drop(now, h, fx)
}

// suspectSilentHolder is called when a node has dropped its copy. If it was taken for the owner only because it sent the copy here,
// a holder that does not answer takes that place. Otherwise the node could get a copy back, and each would leave the job to the other.
func (s *Shard) suspectSilentHolder(now int64, h uint32, dropper uint16) {
	c := s.Copies(h)
	if !s.IsStandby(h) || c.Node() != dropper || c.Location() != table.LocationUnknown {
		return
	}
	silent := s.Confirmed(h).And(s.View().Known).Without(dropper).Minus(s.View().Responsive()).Minus(s.View().Lost)
	if !silent.Empty() {
		s.Reschedule(h, func() { c.PresumeOwner(silent.At(0)) })
		s.markIfOwnerGone(now, h)
	}
}

// onDropped is called when a node holds no copy of a job.
//
// Invariant: it no longer counts as a copy. It stays a holder, which gets the acknowledgement, if a copy may be on its way
// to it.
func (s *Shard) onDropped(now int64, from uint16, m *wire.Dropped, fx *model.Effects) {
	h := s.Handle(&m.ID)
	if h == 0 {
		s.repair.noteDropped(from, &m.ID)
		return
	}
	if m.Recall && s.obeyRecall(now, from, h, m, fx) {
		return
	}
	s.onHolders(now, from, &m.ID, m.Holders, fx)
	if !s.InUse(h) {
		return
	}
	if !m.Asked && s.onlyHolds(h) && s.earlyAcks.Has(&m.ID, ackSeen) { // the sender has left the job, so it cannot repeat the SETACK
		s.dropCopy(now, h, fx)
		return
	}
	if m.Holders.Has(nodeset.Self) {
		s.makeFirm(h)
		s.inheritUnqueued(h, m.Holders, fx)
	}
	c := s.Copies(h)
	if c != nil && m.AOFIncomplete && c.Is(table.FlagUnlocated) && !s.locatesWithout(h, from) {
		s.stopLocating(h) // do not queue it before its RETRY is over
		s.endRest(now, h)
	}
	if !m.Asked {
		s.markUnsent(&m.ID, from)
	}
	crossesHandover := c != nil && m.Holders.Empty() && c.HandedOverTo(from) // the sender had no copy, but is getting one
	s.hasNone(now, h, from, m.Asked || crossesHandover, fx)
	if !s.InUse(h) {
		return
	}
	if !m.Holders.Empty() && s.Slot(h).State() != table.StateAcked { // the sender may have named nodes that never got a copy
		s.askAll(h, s.Confirmed(h), fx)
	}
	// The sender may have returned an adopted lease to a holder that is gone by now, without this node hearing of it.
	mayBeOwnerless := s.Slot(h).MayBeLeased() && !s.Others(h).And(s.View().Gone).Empty()
	answersRepair := c != nil && c.Is(table.FlagRepairing)
	if m.Recall {
		s.markOwnerless(now, h)
	} else if m.Asked || answersRepair || mayBeOwnerless {
		s.notAt(now, h, from)
	} else {
		s.suspectSilentHolder(now, h, from)
	}
	s.noteAbsent(h, from)
	s.endLocating(now, h, fx)
	if !s.InUse(h) {
		return
	}
	switch c := s.Copies(h); {
	case c == nil:
	case c.Is(table.FlagSpreading):
		mayAvoid := len(s.View().Zones) == 0 && !s.View().Ending
		if !m.Asked || mayAvoid { // a zone that has come back empty answers many questions, but takes copies
			s.noteRefusal(now, from)
		}
		s.copyRefused(now, h, fx)
	case s.View().Ending && c.Is(table.FlagDraining):
		if !m.Asked { // the node that was only asked may be the last one that stays
			s.noteRefusal(now, from)
		}
		s.Reschedule(h, func() { c.CancelDrain() }) // the next round asks another node
	}
}
