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

// Repair gives each job its REPLICATE copies back. If a holder is lost for good (View.Lost), was forgotten, or came back without its
// copies, another holder makes a new copy, in the same way as ADDJOB does. A missing zone counts as a missing copy (copy_zones.go),
// and so does an outdated one (repair_outdated.go).
//
// It guarantees:
//
//   - Checks are repeated, at most repairMax apart, until all jobs have their copies.
//   - Jobs with the fewest copies come first.
//   - Only one holder of a job makes copies, the first one. So holders that agree on who lives make no more than are missing.
//
// A holder is *living* until it is lost, even if it has failed. The *first* one wins the tie among those that can be reached (firstOf).
//
// A check walks over all jobs several times. Each walk is a round, and the node makes it in steps:
//
//	          Check: asking
//	          checkSoon: counting          for each level with jobs
//	idle ------------------------> first round ------------> copying ---+--> idle, if nothing is left to do
//	                                    ^                               |
//	                                    +-------- after a pause --------+
//
// The main race is with a holder that returns after it was replaced. With REPLICATE 3 and the holders A, B and C:
//
//	A, the first holder              B                           D
//	                                 fails, and is lost
//	counts 2 copies
//	REPLJOB  ----------------------------------------------->    holds a copy
//	                                 returns with its copy
//	counts 4 copies at once
//	CheckCopy  ------------------->  is silent, which means yes
//	SURPLUS  --------------------->  drops its copy
//
// If B has lost its data, it answers DROPPED instead. Either way the job keeps three copies, because only B is asked to drop one. If B has
// the job queued or leased, it asks A to drop its copy instead; see repair_surplus.go.
type Repair struct {
	shard *Shard

	phase  repairPhase
	level  int          // while copying: the round handles the jobs with so many copies
	cursor model.Cursor // of the present round
	nextAt unit.Millis  // when the next check may begin
	tries  uint8        // checks in a row that made no copy; each doubles the pause

	back     nodeset.Set // nodes that can be reached again, and may have lost their copies meanwhile
	returned nodeset.Set // those of them that had been lost, so their copies may be surplus
	barrier  barrier     // says when their silence about a copy means yes; see repair_barrier.go

	line line // see repair_line.go

	found    findings
	repaired uint64 // jobs that have all copies again, since the start
}

// repairPhase says what the present round does.
type repairPhase uint8

const (
	repairIdle     repairPhase = iota // no check is planned
	repairAsking                      // a first round that also asks other holders whether they still have their copies
	repairCounting                    // a first round: it counts the jobs with too few copies, and removes surplus ones
	repairCopying                     // it makes the missing copies of the jobs of one level
)

// findings has what the present check has found. It decides which rounds follow, and whether another check is needed.
type findings struct {
	byLevel    [repairLevels]int // jobs that this node must copy, by the number of copies that they have
	lacking    int               // how many of these still lack copies
	reported   nodeset.Set       // nodes that were told about a job that lacks a zone
	madeCopies bool              // copies are on their way, and the next check must see whether they have arrived
	missedLoss bool              // a job has lost a copy, and the check may be past it
	skipped    bool              // a job was skipped because this node was about to give it away, but it may stay
	unasked    bool              // that happened in the first round, so the next check must ask its holders
	probed     bool              // see mayProbe
}

const (
	repairLevels = 8      // jobs with repairLevels-1 copies or more are handled together
	repairPause  = 2000   // milliseconds between two checks, at first
	repairMax    = 60_000 // and at most
	copyOverhead = 200    // bytes of a REPLJOB besides the body

	// The pause while copies are outdated, in milliseconds: at most, and while those of this node are being renewed.
	outdatedMax  = 8000
	renewalPause = 200
)

// Check begins a check at once, because nodes were lost, were forgotten or have come. back has nodes that can be reached again, and
// returned those of them that had been lost.
func (r *Repair) Check(now unit.Millis, back, returned nodeset.Set) {
	r.phase = repairAsking
	r.level = 0
	r.cursor = model.Cursor{}
	r.nextAt = now
	r.tries = 0
	r.back = r.back.Or(back).Or(r.barrier.unanswered)
	r.returned = r.returned.Or(returned)
	r.barrier = barrier{unanswered: r.barrier.unanswered.Or(back)}
	// These are found again. The other findings concern jobs that the interrupted check has handled.
	r.found.byLevel = [repairLevels]int{}
	r.found.reported = nodeset.Set{}
}

// checkSoon is called when a job may have too few copies.
func (r *Repair) checkSoon() {
	if r.phase == repairIdle {
		r.phase = repairCounting
	}
	r.found.missedLoss = r.phase == repairCopying || !r.cursor.AtStart()
}

// noteRepaired is called when a job has got the copies that the check has asked for.
func (r *Repair) noteRepaired() {
	r.repaired++
	r.found.lacking = max(0, r.found.lacking-1)
}

// noteRenewed is called when an outdated copy of this node has got its body. So it has room, and asks for the others soon.
func (r *Repair) noteRenewed(now unit.Millis) {
	r.nextAt = min(r.nextAt, now+renewalPause)
}

// mayProbe returns true once in each check. Then a node that has refused a body asks for another one, to see whether it has room again.
func (r *Repair) mayProbe() bool {
	may := !r.found.probed
	r.found.probed = true
	return may
}

// Repaired returns how many jobs have got all their copies back.
func (r *Repair) Repaired() uint64 { return r.repaired }

// IsBusy reports whether a check is under way or planned.
func (r *Repair) IsBusy() bool { return r.phase != repairIdle }

// Level returns how many copies the jobs have that the next Step handles, or 0 in a first round. The node goes on with the shard that
// has the lowest level. due is false if there is nothing to do now.
func (r *Repair) Level(now unit.Millis) (level int, due bool) {
	return r.level, r.IsBusy() && now >= r.nextAt
}

// Step goes on with the present round, for up to n positions and about most bytes of copies. It returns how many bytes it has sent.
func (r *Repair) Step(now unit.Millis, n int, most int64, fx *model.Effects) (sent int64) {
	if most <= 0 {
		return 0
	}
	for h := range r.shard.Table.Walk(r.cursor.For(n)) {
		sent += r.visit(now, h, fx)
		if sent >= most {
			break
		}
	}
	if r.cursor.Done() {
		r.endRound(now, fx)
	}
	return sent
}

// endRound begins the round for the next level that has jobs, or ends the check.
func (r *Repair) endRound(now unit.Millis, fx *model.Effects) {
	r.cursor = model.Cursor{}
	if r.phase != repairCopying {
		r.found.lacking = 0
		for _, jobs := range r.found.byLevel {
			r.found.lacking += jobs
		}
		r.found.unasked = r.found.skipped
		r.sendBarrier(fx)
	}
	for r.level++; r.level < repairLevels; r.level++ {
		if r.found.byLevel[r.level] > 0 {
			r.phase = repairCopying
			return
		}
	}
	r.endCheck(now)
}

// endCheck plans the next check, unless this one has found nothing to do.
func (r *Repair) endCheck(now unit.Millis) {
	found := r.found
	r.found = findings{}
	r.level = 0
	someOutdated := r.shard.pruneOutdated()
	jobsRemain := found.lacking > 0 || found.madeCopies || found.missedLoss || found.skipped || someOutdated
	awaitsPeers := !found.reported.Or(r.barrier.unanswered).Empty()
	switch {
	case found.unasked:
		r.phase = repairAsking
	case jobsRemain || awaitsPeers:
		r.phase = repairCounting
	default:
		r.phase = repairIdle
	}
	if !found.skipped {
		r.back = nodeset.Set{}
		r.returned = nodeset.Set{}
	}
	r.tries++
	if found.madeCopies {
		r.tries = 0
	}
	longest := unit.Millis(repairMax)
	if someOutdated {
		longest = outdatedMax
	}
	r.nextAt = now + min(longest, unit.Millis(repairPause)<<min(r.tries, 10))
}

// visit does for one job what the present round is for. It returns how many bytes of copies it has sent.
func (r *Repair) visit(now unit.Millis, h jobid.Handle, fx *model.Effects) (sent int64) {
	s := r.shard
	if wanted := s.Table.WantedRepl(h); wanted > s.Table.Slot(h).Repl() {
		s.Table.SetRepl(h, wanted)
	}
	if !s.awaited(h) {
		s.Queues.ExpectCopies(h, 0) // the members may have changed
	}
	sent = r.visitOutdated(now, h, fx)
	if r.passesOver(h, fx) {
		return sent
	}
	if r.phase == repairAsking {
		r.askHolders(h, fx)
	}
	stuck := s.stuckHolders(h) // only this node knows of them, so it makes the copies
	living := r.withoutReturned(h, s.livingHolders(h)).Minus(stuck)
	repl := int(s.Table.Slot(h).Repl())
	level := min(living.Len(), repairLevels-1)
	switch {
	case living.Len() >= repl && !s.lacksZone(h, living):
		if living.Len() > repl && r.phase != repairCopying && !s.isSpreading(h) {
			r.dropSurplus(h, living, fx)
		}
	case stuck.Empty() && s.firstOf(h, living) != nodeset.Self:
		r.alertFirst(h, living, fx)
	case r.phase != repairCopying:
		r.found.byLevel[level]++
	case level == r.level && !s.isSpreading(h) && !planted.Is(planted.LostForGood):
		sent += r.replaceCopies(now, h, living, fx)
	}
	return sent
}

// visitOutdated repeats the questions about the outdated copies of a job. A request counts as the bytes that it may bring, so
// it is made in the round of the jobs with one copy.
func (r *Repair) visitOutdated(now unit.Millis, h jobid.Handle, fx *model.Effects) (requested int64) {
	s := r.shard
	if r.phase == repairAsking {
		s.noteMissedNews(now, h, r.back)
	}
	if r.phase == repairCounting { // they may have got the body in another way
		s.askRevision(h, s.withRoom(s.answeringOf(s.outdatedHolders(h)), fx), fx)
	}
	switch {
	case !s.isOutdated(h):
	case r.phase != repairCopying:
		r.found.byLevel[1]++
	case r.level == 1:
		s.requestRevision(h, fx)
		return int64(s.Table.Slot(h).BodyLen()) + copyOverhead
	}
	return 0
}

// passesOver reports whether a job gets no copies from the repair. Nodes that are back may still have to hear of it.
func (r *Repair) passesOver(h jobid.Handle, fx *model.Effects) bool {
	s := r.shard
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	switch {
	case j.Retry() == 0, j.State() == jobstate.Acked, s.Table.HandedOver(h), s.Queues.IsDetached(h):
		return true
	case s.awaited(h): // its producer waits, so copies.go makes its copies; nodes that were away must confirm theirs again
		if r.phase == repairAsking {
			s.doubtConfirmed(h, s.Table.Others(h).And(r.back.Or(s.Table.View().Lost)))
		}
		return true
	case j.Repl() < 2: // no copy is missing, but a node that had the job before may not know this one
		if r.phase == repairAsking {
			s.sendCheck(h, s.Table.Others(h).And(r.back), fx)
		}
		return true
	case s.Table.View().IsLeaving(), c != nil && c.Is(table.FlagDraining|table.FlagHandingOver):
		r.found.skipped = true
		return true
	}
	return false
}

// askHolders asks other holders of a job whether they really have it. A node that is back may have lost its copy. And if a holder is
// lost, the copies of all others matter.
func (r *Repair) askHolders(h jobid.Handle, fx *model.Effects) {
	s := r.shard
	if !s.isSpreading(h) { // nodes that are back count as holders again, until they answer DROPPED
		s.Queues.SetPending(h, s.Table.Pending(h).Minus(r.back))
	}
	living := s.livingHolders(h)
	if !s.Table.Holders(h).And(s.Table.View().Lost).Empty() {
		s.askAll(h, living, fx)
	}
	back := living.And(r.back)
	r.noteAsked(h, back)
	s.sendCheck(h, back, fx)
}

// withoutReturned returns the living holders of a job without those that had been lost, if the others have enough copies but
// lack their zone. They may have come back empty. So they must confirm a new copy before another node drops its own.
func (r *Repair) withoutReturned(h jobid.Handle, living nodeset.Set) nodeset.Set {
	s := r.shard
	rest := living.Minus(r.returned)
	repl := int(s.Table.Slot(h).Repl())
	if rest.Len() >= repl && s.Table.View().Zones.Missing(rest, repl, living) > 0 {
		return rest
	}
	return living
}

// alertFirst tells the holder that makes the copies of a job what is missing, because it may not know.
func (r *Repair) alertFirst(h jobid.Handle, living nodeset.Set, fx *model.Effects) {
	s := r.shard
	first := s.firstOf(h, living)
	if missing := s.Table.Pending(h); r.phase != repairCopying && !missing.Empty() {
		s.sendDoubt(h, nodeset.Of(first), missing, fx)
	}
	// A doubt that names no node means that a zone is missing. Its receiver then checks all jobs, so one for each check is enough.
	lacksOnlyZone := living.Len() >= int(s.Table.Slot(h).Repl())
	if lacksOnlyZone && !r.found.reported.Has(first) {
		r.found.reported = r.found.reported.With(first)
		s.sendDoubt(h, nodeset.Of(first), nodeset.Set{}, fx)
	}
}

// replaceCopies makes new copies of a job, if there are nodes that can take them. retryCopies chooses these nodes, and asks again until
// they confirm.
func (r *Repair) replaceCopies(now unit.Millis, h jobid.Handle, living nodeset.Set, fx *model.Effects) (sent int64) {
	s := r.shard
	j := s.Table.Slot(h)
	v := s.Table.View()
	able := v.Available().Minus(v.Full).Minus(living).Minus(s.stuckHolders(h))
	copies := min(able.Len(), int(j.Repl())-living.Len())
	zones := v.Zones.Missing(living, int(j.Repl()), able.Minus(s.refusing(now)))
	if copies <= 0 && zones == 0 {
		return 0
	}
	c := s.Table.AddCopies(h)
	s.Queues.SetPending(h, s.Table.Holders(h).Minus(living)) // their copies no longer count, but they must hear of the job's end
	s.Queues.Reschedule(h, func() { c.StartRepair(now) })
	s.retryCopies(now, h, fx)
	if copies > 0 { // a missing zone alone does not shorten the pause, so one that refuses copies is asked less and less often
		r.found.madeCopies = true
	}
	if zones > 0 {
		copies = s.Table.Pending(h).And(v.Available()).Len()
	}
	return int64(copies) * (int64(j.BodyLen()) + copyOverhead)
}

// dropSurplus asks the nodes that had been lost to drop their copies of a job, if the others have enough.
func (r *Repair) dropSurplus(h jobid.Handle, living nodeset.Set, fx *model.Effects) {
	s := r.shard
	returned := living.And(r.returned).And(s.Table.View().Available())
	rest := living.Minus(returned)
	if !returned.Empty() && rest.Len() >= int(s.Table.Slot(h).Repl()) && s.firstOf(h, rest) == nodeset.Self {
		s.sendSurplus(h, returned, rest, fx)
	}
}
