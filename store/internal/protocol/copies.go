package protocol

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// The node that takes an ADDJOB asks others to hold copies (REPLJOB). They confirm (GOTJOB). Until SYNC nodes hold the
// job, the producer waits and the job is in the state WaitRepl; an element of a list is queued meanwhile. This node goes
// on until REPLICATE nodes hold it.

// How long a node waits for copies before it looks for other nodes, in milliseconds. The time doubles up to a maximum.
const (
	copiesFirst  = 50
	copiesAddMax = 1000 // while the producer waits
	copiesMax    = 4000 // afterwards
	copyWaitsMax = 5    // after so many waits, three seconds in all, a silent node is replaced also if no producer waits
)

// startCopies asks other nodes to hold a new job. It reports whether the producer may get its answer at once.
func (s *Shard) startCopies(now int64, h uint32, j *table.Slot, spec *model.Spec, fx *model.Effects) (ready bool) {
	c := s.AddCopies(h)
	c.Mark(table.FlagSpreading)
	if spec.DefaultSync {
		c.Mark(table.FlagDefaultSync)
	}
	if spec.Unattended {
		c.Mark(table.FlagUnattended)
	}
	if spec.Reserve {
		c.UseReserve()
	}
	c.RequireCopies(max(1, spec.Sync))
	if planted.Is(planted.OneCopyLess) {
		c.RequireCopies(max(1, c.Sync()-1))
	}
	own, wanted := nodeset.Of(nodeset.Self), int(spec.Repl)-1
	if spec.External {
		own, wanted = nodeset.Set{}, wanted+1
		c.Mark(table.FlagExternal)
	}
	var others nodeset.Set
	if j.LeaderServes() || s.UsedAsList(s.JobQueue(j)) {
		others = s.pickSuccessors(wanted)
	}
	others = others.Or(s.pickCopies(now, s.tooFull(c), wanted-others.Len(), own.Or(others), others))
	mayGetMore := spec.Fair && others.Len() < wanted
	if mayGetMore || own.Len()+others.Len() < int(c.Sync()) { // ask also those that refused a job lately
		s.refusers = nodeset.Set{}
		others = others.Or(s.pickCopies(now, s.tooFull(c), wanted-others.Len(), own.Or(others), others))
	}
	holders := own.Or(others)
	if spec.FirstLeader != nodeset.Self {
		holders = holders.With(spec.FirstLeader)
	}
	if spec.Restored != nil && spec.Retry > 0 { // they may have a copy from before the import, so they must hear of the job's end
		holders = holders.Or(s.View().Members().Minus(s.View().Responsive()))
	}
	s.SetHolders(h, holders) // the others are pending
	c.Schedule(now + copiesFirst)
	ready = own.Len() >= int(c.Sync())
	if !ready && spec.Side == 0 {
		j.BecomeWaitRepl()
		if len(spec.Unique) > 0 || spec.Restored != nil {
			c.BecomeProvisional()
		}
	}
	s.sendCopy(now, h, others, fx)
	if !ready && spec.Adder != nil {
		s.adders[h] = spec.Adder
	}
	return ready
}

// pickNodes returns up to n nodes that can take over this node's copy of a job. It prefers zones in which the other
// holders are not.
func (s *Shard) pickNodes(now int64, n int, holders nodeset.Set) nodeset.Set {
	return s.pickCopies(now, s.View().Full, n, holders.And(s.View().Reachable), holders)
}

// tooFull returns the nodes that have no memory for a copy of a job. Their reserve counts only if the other nodes are too few.
func (s *Shard) tooFull(c *table.Copies) nodeset.Set {
	v := s.View()
	if !c.UsesReserve() {
		return v.Full
	}
	needed := int(c.Sync())
	if !c.Is(table.FlagExternal) {
		needed--
	}
	if v.Available().Minus(v.Full).Len() >= max(1, needed) {
		return v.Full
	}
	return nodeset.Set{}
}

// pickCopies returns up to n random nodes that can take a copy, without those in full and not. It prefers zones in which no node of
// have is, and then nodes whose link answers.
func (s *Shard) pickCopies(now int64, full nodeset.Set, n int, have, not nodeset.Set) nodeset.Set {
	not = not.Or(s.refusing(now)).Or(full)
	out := s.pickZones(n, have, not)
	n, not = n-out.Len(), not.Or(out)
	for _, from := range [...]nodeset.Set{s.View().Available(), s.View().Reachable.Minus(s.View().Available())} {
		from = from.Minus(not)
		for ; !from.Empty() && n > 0; n-- {
			x := s.AnyOf(from)
			from, out = from.Without(x), out.With(x)
		}
	}
	return out
}

// sendCopy asks nodes to hold a job, unless a copy is on its way to them.
func (s *Shard) sendCopy(now int64, h uint32, to nodeset.Set, fx *model.Effects) {
	s.offerCopy(now, h, to, nodeset.Set{}, fx)
}

// offerCopy sends nodes a copy of a job. Those in likely may well have one, and need only confirm it.
func (s *Shard) offerCopy(now int64, h uint32, to, likely nodeset.Set, fx *model.Effects) {
	m, j := s.reused.ReplJob(wire.ReplJob{Copy: s.copyOf(now, h)}), s.Slot(h)
	switch j.State() {
	case table.StateWaitRepl, table.StateDelayed:
		m.Job.DelayLeft = timeLeft(now, j.Due())
	case table.CopyDelayed:
		m.Job.DelayLeft = timeLeft(now, j.DelayEnd())
	}
	c := s.Copies(h)
	m.Leased = j.MayBeLeased()
	m.Reserve = c.UsesReserve()
	if j.State() != table.StateWaitRepl { // the receivers rely on this node
		c.BecomeFirm()
	}
	m.Provisional = c.IsProvisional()
	if planted.Is(planted.EarlyCopy) {
		m.Job.DelayLeft = 0
	}
	if planted.Is(planted.LongerTTL) {
		m.Job.TTLLeft += 60_000
	}
	m.ForLeader = to.Len() == 1 && s.isForLeader(h, to.At(0))
	if !m.ForLeader { // the leader may refuse an ordinary copy
		to = to.Minus(s.Sent(h))
	}
	if likely.Empty() {
		s.send(to, m, fx)
	} else {
		likely = s.bodiless(h, likely.And(to))
		s.send(to.Minus(likely), m, fx)
		m.Job.Body, m.WithoutBody = nil, true
		s.send(likely, m, fx)
	}
	s.reused.Release()
	s.SetSent(h, s.Sent(h).Or(to))
	s.SendMovedAfter(h, to, fx)
	s.sendExpiryAfter(now, h, to, fx)
	s.sendLeaseAfter(now, h, to, fx)
	s.sendFailure(h, to, false, fx)
}

// sendLeaseAfter is called after a copy was sent. Only an announcement says how long a job backs off, and whether its
// delivery has yet to count as a try.
func (s *Shard) sendLeaseAfter(now int64, h uint32, to nodeset.Set, fx *model.Effects) {
	a, c := s.Attributes(h), s.Copies(h)
	switch {
	case !a.Uncounted() && !s.Slot(h).BacksOff():
	case s.Slot(h).IsBusy(now):
		s.sendLeased(now, h, to, false, fx)
	case c.Location() == table.LocationLeased && c.Node() != nodeset.Self && c.Until() > now:
		s.forwardLocation(now, h, c, to, fx)
	}
}

// isForLeader reports whether a node is the leader, and serves the queue of a job.
func (s *Shard) isForLeader(h uint32, node uint16) bool {
	return s.Follows(node) && s.leaderHolds(h)
}

// copyOf returns what another node needs to hold a job, without the rest of a delay. The body belongs to the store.
func (s *Shard) copyOf(now int64, h uint32) wire.Copy {
	j := s.Slot(h)
	c := wire.Copy{
		ID: *j.ID(), Counts: j.Counts(), Attributes: s.AttributesOf(h), Holders: s.Holders(h), Number: s.Copies(h).Number(),
		Job: s.toWire(now, h), Failure: s.provisionalFailure(h),
	}
	if o := s.Keys().Of(*j.ID()); o != nil {
		c.Key, c.KeyLeft = o.Text, timeLeft(now, o.Until)
	}
	return c
}

// toWire returns a job as messages have it, without the rest of a delay.
func (s *Shard) toWire(now int64, h uint32) wire.Job {
	job, q := s.JobView(h).ToWire(now), s.JobQueue(s.Slot(h))
	job.Tail, job.Expiring = uint8(q.Tail()), q.StoredExpiry() != 0
	job.Kind, job.HeadStart, job.Imported = s.KindOf(h, s.Slot(h)), s.HeadStart(h), s.IsImported(h)
	return job
}

// timeLeft returns a deadline as messages have it. 0 stands for none in both.
func timeLeft(now, deadline int64) int64 {
	if deadline == 0 {
		return 0
	}
	return max(1, deadline-now)
}

// onGotJob is called when a node confirms that it has a job.
//
// Invariant: this node forgets an at-most-once job only when its latest handover is confirmed.
func (s *Shard) onGotJob(now int64, from uint16, m *wire.GotJob, fx *model.Effects) {
	h := s.Handle(&m.ID)
	if h == 0 {
		return
	}
	j := s.Slot(h)
	if j.State() == table.StateAcked {
		if j.Retry() > 0 && !s.Holders(h).Has(from) {
			s.answerAcked(now, h, nodeset.Of(from), from, fx)
		}
		return
	}
	wasPending := s.Pending(h).Has(from)
	if !wasPending && j.Retry() > 0 {
		s.AddHolders(h, nodeset.Of(from), fx)
		wasPending = s.Pending(h).Has(from) // a new holder may be
	}
	s.Confirm(h, from)
	c := s.Copies(h)
	switch {
	case c == nil:
	case c.Is(table.FlagHandingOver) && c.Handovers() == m.Handover:
		c.Unmark(table.FlagHandingOver)
	case s.HandedOver(h):
		if c.Handovers() == m.Handover {
			s.HandOverKey(now, &m.ID)
			s.drop(now, h, fx)
		}
	case c.Is(table.FlagSpreading):
		hasStandIns := wasPending && j.Retry() > 0 && c.Tries() > 0 && s.Holders(h).Len() > int(j.Repl())
		if c.Is(table.FlagRepairing) || hasStandIns {
			s.introduce(h, from, fx)
		}
		s.checkCopies(now, h, fx)
	case c.Is(table.FlagDraining):
		s.completeDrain(now, h, from, fx)
	case wasPending && j.Retry() > 0: // a stand-in was faster, so endCopies has made the other holders doubt this copy
		s.introduce(h, from, fx)
	}
}

// checkCopies checks whether enough nodes hold a job by now: for its producer, and for good.
func (s *Shard) checkCopies(now int64, h uint32, fx *model.Effects) {
	j, c := s.Slot(h), s.Copies(h)
	if s.canHandOut(h) {
		// If the job is done before a copy arrives, only this node can tell the receiver. So it waits for a while.
		late := s.Pending(h).And(s.View().Available()).Minus(s.refusing(now))
		if late.Empty() || j.Retry() == 0 || c.Tries() >= copyWaitsMax {
			s.handOut(now, h, fx)
		}
		return
	}
	switch {
	case !s.synced(h):
	case j.State() == table.StateWaitRepl && s.View().Starting:
		c.BeginWait(table.WaitsForStart) // a list command may follow, and the leader collects jobs only from nodes that it knows
	default:
		s.notifyAdder(h, nil, fx)
		if j.State() == table.StateWaitRepl {
			c.EndWait(table.WaitsForStart)
			s.endWaitRepl(now, h, j, fx)
		}
	}
	spreading := j.State() != table.StateWaitRepl && c.Is(table.FlagSpreading) // endWaitRepl may have given it away
	if spreading && s.enough(h, j.Repl()) && !s.awaitsTrim(h) {
		s.endCopies(h, c, fx)
	}
}

// endCopies is called when a job has all the copies that it can get now.
func (s *Shard) endCopies(h uint32, c *table.Copies, fx *model.Effects) {
	repairing := c.Is(table.FlagRepairing)
	switch {
	case s.lacksZone(h, s.Confirmed(h)):
		s.repair.checkSoon()
	case repairing:
		s.repair.repaired++
		s.repair.tooFew = max(0, s.repair.tooFew-1)
	}
	// A holder that has returned during the repair would stay pending for good. If it has a copy, it now asks about this one, which says so.
	if repairing {
		s.sendDoubt(h, s.answeringOf(s.Pending(h).Minus(s.Sent(h))), nodeset.Of(nodeset.Self), fx)
	}
	s.Reschedule(h, func() {
		c.EndSpreading()
	})
	if silent := s.Pending(h); !silent.Empty() { // the others were told that these nodes would hold a copy
		s.sendDoubt(h, s.Confirmed(h), silent, fx)
	}
	if repairing {
		s.trimCopies(h, fx)
	}
	s.JournalStateAndHolders(h, false, fx)
}

// endWaitRepl makes a job deliverable that waited for its copies.
func (s *Shard) endWaitRepl(now int64, h uint32, j *table.Slot, fx *model.Effects) {
	buried := table.IsDead(s.Generation(h)) // at another node, meanwhile
	if !buried && j.Due() <= now {
		s.serveWaiters(now, s.PutInQueue(now, h, j), fx)
		return
	}
	s.Reschedule(h, j.BecomeDelayed)
	if buried {
		s.MarkDead(now, h)
		s.JournalStateAndAttributes(h, true, fx)
	}
}

// awaited reports whether a producer waits for the copies of a job.
func (s *Shard) awaited(h uint32) bool {
	return s.Slot(h).State() == table.StateWaitRepl || s.adders[h] != nil
}

// notifyAdder ends the wait of a job's producer, if one waits.
func (s *Shard) notifyAdder(h uint32, err error, fx *model.Effects) {
	if len(s.adders) == 0 {
		return
	}
	if a := s.adders[h]; a != nil {
		delete(s.adders, h)
		fx.Added = append(fx.Added, model.Added{Adder: a, Err: err})
	}
}

// canHandOut reports whether enough nodes hold a new job that this node keeps no copy of. It makes the holders
// without a link pending again: they may have stopped since they confirmed, and left the job to this node.
func (s *Shard) canHandOut(h uint32) bool {
	if s.Slot(h).State() != table.StateWaitRepl || !s.IsExternal(h) {
		return false
	}
	s.SetPending(h, s.Pending(h).Or(s.withoutLink(s.Holders(h))))
	return s.synced(h)
}

// handOut answers the producer of such a job, tells one of the holders to queue it, and forgets it.
func (s *Shard) handOut(now int64, h uint32, fx *model.Effects) {
	s.notifyAdder(h, nil, fx)
	j, confirmed := s.Slot(h), s.Confirmed(h)
	able := confirmed.And(s.View().Available())
	if able.Empty() {
		able = confirmed
	}
	to := s.AnyOf(able)
	s.send(nodeset.Of(to), s.enqueueMessage(h, max(0, j.Due()-now)), fx)
	if !s.Holders(h).In(confirmed) && j.Retry() == 0 {
		s.sendAfterAOF(s.Holders(h).Minus(nodeset.Of(to)), &wire.DelJob{ID: *j.ID(), Deleted: true, Cutoff: s.CutoffOf(h)}, fx)
	}
	if silent := s.Pending(h); !silent.Empty() && j.Retry() > 0 { // the others were told that these nodes would hold a copy
		s.sendDoubt(h, confirmed, silent, fx)
	}
	s.sendAfterAOF(s.Holders(h), &wire.Dropped{ID: *j.ID()}, fx) // they take this node for a holder
	s.Reschedule(h, j.BecomeDelayed)                             // the producer has its answer
	s.HandOverKey(now, j.ID())
	s.drop(now, h, fx)
}

// retryCopies sends the copies that are still to be sent, and asks other nodes instead of those that are silent or take none.
func (s *Shard) retryCopies(now int64, h uint32, fx *model.Effects) {
	j, c := s.Slot(h), s.Copies(h)
	s.lowerSync(h)
	if s.canHandOut(h) { // it needs no more copies
		s.Reschedule(h, func() {
			c.CountTry()
			c.Schedule(now + int64(copiesFirst)<<c.Tries())
		})
		s.checkCopies(now, h, fx)
		return
	}
	s.checkCopies(now, h, fx) // it may have waited for a node or a zone that takes no copies any more
	if !c.Is(table.FlagSpreading) || s.endHopelessWait(now, h, fx) {
		return
	}
	confirmed := s.Confirmed(h)
	asked := s.Pending(h).And(s.View().Reachable).Minus(s.refusing(now))
	if planted.Is(planted.Resend) {
		s.SetSent(h, nodeset.Set{})
	}
	unsent := asked.Minus(s.Sent(h)).And(s.View().Available())
	resends := !s.withRoom(unsent, fx).Empty()
	wanted, awaited := unsent.Or(s.pickMore(now, h, asked, resends)), s.awaited(h)
	to, likely := s.withRoom(wanted, fx), unsent
	if c.Is(table.FlagRepairing) && c.Tries() > 0 { // they have asked for the body, and the link had no room for it
		likely = likely.And(s.ProbableHolders(h))
	}
	// The receivers must also know those that wait for room, or they would make these copies too.
	if !to.Empty() && s.AddHolders(h, to.Or(wanted.And(s.View().Available())), fx) {
		s.send(s.Others(h).And(confirmed.Or(s.Sent(h))).Minus(to), &wire.Holders{ID: *j.ID(), Holders: s.Holders(h)}, fx)
	}
	if !to.Empty() {
		s.offerCopy(now, h, to, likely, fx)
	}
	longest := int64(copiesMax)
	if awaited {
		longest = copiesAddMax
	}
	busy := !wanted.And(s.View().Available()).In(to)
	idle := !busy && s.Sent(h).And(s.View().Reachable).Empty() && s.refusers.Empty() && !awaited
	s.Reschedule(h, func() {
		c.CountTry()
		pause := min(longest, int64(copiesFirst)<<c.Tries())
		switch {
		case busy: // jobs that wait for room come at different times, so that the link always has work
			c.Schedule(now + copiesFirst + int64(s.Random()%uint64(pause)))
		case idle && c.Tries() > copyWaitsMax:
			c.Schedule(0)
			s.copiesMissing = true // Resume goes on
		default:
			c.Schedule(now + pause + s.Jitter()/10)
		}
	})
}

// pickMore returns further nodes to ask for a copy of a job. The nodes in asked have not answered yet. resends says that some of
// them get their copy only now, so they are not late.
func (s *Shard) pickMore(now int64, h uint32, asked nodeset.Set, resends bool) nodeset.Set {
	j, c, holders, confirmed := s.Slot(h), s.Copies(h), s.Holders(h), s.Confirmed(h)
	goal, awaited := int(j.Repl()), s.awaited(h)
	if awaited {
		goal = int(c.Sync())
	}
	lacking := func(have nodeset.Set) int {
		return max(goal-have.Len(), s.View().Zones.Missing(have, goal, s.answering().Minus(holders)))
	}
	coming := confirmed.Or(asked.And(s.answering()))
	if n := max(goal-confirmed.Len()-asked.Len(), s.View().Zones.Missing(coming, goal, s.answering().Minus(holders))); n > 0 {
		return s.pickCopies(now, s.tooFull(c), n, coming, holders)
	}

	// Enough nodes were asked. One whose link answers is replaced only while a producer waits, and only once.
	expected := confirmed.Or(s.Sent(h).And(s.answering()))
	have, n, waited := expected, 0, int64(copiesFirst)<<c.Tries()
	switch {
	case awaited:
		most := int(j.Repl()) + max(1, goal-1)
		have, n = confirmed, min(lacking(confirmed), most-expected.Len())
	case c.Tries() >= copyWaitsMax:
		n = lacking(expected)
	}
	if n <= 0 || resends {
		return nodeset.Set{}
	}
	able := s.standIns(h, waited)
	if have.Len() >= goal { // only another zone helps
		able = s.View().Zones.Apart(able, have)
	}
	return s.pickCopies(now, s.tooFull(c), 1, have, s.View().Reachable.Minus(able))
}

// copyRefused is called when another node does not take a copy of a new job. If its producer waits, another node is
// asked. If none is left, the job is refused. An element of a list stays, because commands may have seen it.
func (s *Shard) copyRefused(now int64, h uint32, fx *model.Effects) {
	j, c := s.Slot(h), s.Copies(h)
	if !s.awaited(h) {
		return // retryCopies goes on
	}
	s.lowerSync(h)
	if s.canHandOut(h) || s.synced(h) { // it may have waited for the zone of that node
		s.checkCopies(now, h, fx)
		return
	}
	expected := s.Pending(h).And(s.View().Reachable).Minus(s.refusing(now)).Or(s.Confirmed(h))
	if fresh := s.pickCopies(now, s.tooFull(c), 1, expected, s.Holders(h)); !fresh.Empty() {
		s.AddHolders(h, fresh, fx)
		// Also those whose answer is on its way: if this node keeps no copy, nobody else connects them.
		s.send(s.Others(h).Minus(fresh), &wire.Holders{ID: *j.ID(), Holders: s.Holders(h)}, fx)
		s.sendCopy(now, h, fresh, fx)
		return
	}
	if expected.Len() < int(c.Sync()) {
		adder := s.adders[h]
		s.notifyAdder(h, model.ErrRefused, fx)
		if j.State() == table.StateWaitRepl {
			s.withdrawUnlessKept(now, h, adder, fx)
		}
	}
}
