package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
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
func (s *Shard) startCopies(now unit.Millis, h jobid.Handle, j *table.Slot, spec *model.Spec, fx *model.Effects) (ready bool) {
	c := s.Table.AddCopies(h)
	c.Mark(table.FlagSpreading)
	if spec.DefaultSync {
		c.Mark(table.FlagDefaultSync)
	}
	if spec.KeepsWaiting {
		c.Mark(table.FlagKeepsWaiting)
	}
	if spec.Reserve {
		c.UseReserve()
	}
	c.RequireCopies(max(1, spec.Sync))
	if planted.Is(planted.OneCopyLess) {
		c.RequireCopies(max(1, c.Sync()-1))
	}
	own := nodeset.Of(nodeset.Self)
	wanted := int(spec.Repl) - 1
	if spec.External {
		own = nodeset.Set{}
		wanted++
		c.Mark(table.FlagExternal)
	}
	var others nodeset.Set
	if j.LeaderServes() || s.Queues.UsedAsList(s.Queues.JobQueue(j)) {
		others = s.pickSuccessors(wanted)
	} else {
		others = s.pickPartners(now, j, wanted, own)
	}
	others = others.Or(s.pickCopies(now, s.tooFull(c), wanted-others.Len(), own.Or(others), others))
	if others.Len() < wanted { // nodes refuse copies by queue, so one that has refused another job may take this one
		s.refusers = nodeset.Set{}
		others = others.Or(s.pickCopies(now, s.tooFull(c), wanted-others.Len(), own.Or(others), others))
	}
	holders := own.Or(others)
	if spec.FirstLeader != nodeset.Self {
		holders = holders.With(spec.FirstLeader)
	}
	if spec.Restored != nil && spec.Retry > 0 { // they may have a copy from before the import, so they must hear of the job's end
		holders = holders.Or(s.Table.View().Members().Minus(s.Table.View().Responsive()))
	}
	s.Queues.SetHolders(h, holders) // the others are pending
	c.Schedule(now + copiesFirst)
	ready = own.Len() >= int(c.Sync())
	if !ready && spec.Side == 0 {
		j.BecomeWaitRepl()
		if len(spec.Unique) > 0 || spec.Restored != nil {
			c.BecomeProvisional()
		}
	}
	s.sendFirstCopy(now, h, others, fx)
	if !ready && spec.Adder != nil {
		s.adders[h] = spec.Adder
	}
	return ready
}

// sendFirstCopy asks pending holders to hold a new job.
func (s *Shard) sendFirstCopy(now unit.Millis, h jobid.Handle, to nodeset.Set, fx *model.Effects) {
	if s.takesTurns(h) {
		to = s.inTurn(h, to)
	}
	s.sendCopy(now, h, to, fx)
}

// sendCopy asks nodes to hold a job, unless a copy is on its way to them.
func (s *Shard) sendCopy(now unit.Millis, h jobid.Handle, to nodeset.Set, fx *model.Effects) {
	s.offerCopy(now, h, to, nodeset.Set{}, fx)
}

// offerCopy sends nodes a copy of a job. Those in likely may well have one, and need only confirm it.
func (s *Shard) offerCopy(now unit.Millis, h jobid.Handle, to, likely nodeset.Set, fx *model.Effects) {
	m := s.reused.ReplJob(wire.ReplJob{Copy: s.copyOf(now, h)})
	j := s.Table.Slot(h)
	switch j.State() {
	case jobstate.WaitRepl, jobstate.Delayed:
		m.Job.DelayLeft = timeLeft(now, j.Due())
	case jobstate.CopyDelayed:
		m.Job.DelayLeft = timeLeft(now, ownership.DelayEnd(j.Due(), j.RetryMillis()))
	}
	c := s.Table.Copies(h)
	m.Leased = j.MayBeLeased()
	m.Reserve = c.UsesReserve()
	if j.State() != jobstate.WaitRepl { // the receivers rely on this node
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
		to = to.Minus(s.Table.Sent(h))
	}
	if likely.Empty() {
		s.send(to, m, fx)
	} else {
		likely = s.bodiless(h, likely.And(to))
		s.send(to.Minus(likely), m, fx)
		m.Job.Body = nil
		m.WithoutBody = true
		s.send(likely, m, fx)
	}
	s.reused.Release()
	s.Table.SetSent(h, s.Table.Sent(h).Or(to))
	s.Table.SendMovedAfter(h, to, fx)
	s.sendExpiryAfter(now, h, to, fx)
	s.sendLeaseAfter(now, h, to, fx)
	s.sendFailure(h, to, atOnce, fx)
}

// sendLeaseAfter is called after a copy was sent. Only an announcement says how long a job backs off, and whether its
// delivery has yet to count as a try.
func (s *Shard) sendLeaseAfter(now unit.Millis, h jobid.Handle, to nodeset.Set, fx *model.Effects) {
	a := s.Table.Attributes(h)
	c := s.Table.Copies(h)
	switch {
	case !a.Uncounted() && !s.Table.Slot(h).BacksOff():
	case s.Table.Slot(h).IsBusy(now):
		s.sendLeased(now, h, to, causedByNode, fx)
	case c.Location() == ownership.OnLease && c.IsElsewhere(now):
		s.relayLocation(now, h, to, fx)
	}
}

// isForLeader reports whether a node is the leader, and serves the queue of a job.
func (s *Shard) isForLeader(h jobid.Handle, node nodeset.Node) bool {
	return s.Queues.Follows(node) && s.leaderHolds(h)
}

// copyOf returns what another node needs to hold a job, without the rest of a delay. The body belongs to the store.
func (s *Shard) copyOf(now unit.Millis, h jobid.Handle) wire.Copy {
	j := s.Table.Slot(h)
	c := wire.Copy{
		ID: *j.ID(), Counts: j.Counts(), Attributes: s.Table.AttributesOf(h), Holders: s.Table.Holders(h), Number: s.Table.Copies(h).Number(),
		Job: s.toWire(now, h), Failure: s.provisionalFailure(h),
	}
	if o := s.Table.Keys().Of(*j.ID()); o != nil {
		c.Key = o.Text
		c.KeyLeft = timeLeft(now, o.Until)
	}
	return c
}

// toWire returns a job as messages have it, without the rest of a delay.
func (s *Shard) toWire(now unit.Millis, h jobid.Handle) wire.Job {
	job := s.Table.JobView(h).ToWire(now)
	q := s.Queues.JobQueue(s.Table.Slot(h))
	job.Tail = uint8(q.Tail())
	job.Expiring = q.StoredExpiry() != 0
	job.Kind = s.Table.KindOf(h, s.Table.Slot(h))
	job.HeadStart = s.Table.HeadStart(h)
	job.Imported = s.Table.IsImported(h)
	return job
}

// timeLeft returns a deadline as messages have it. 0 stands for none in both.
func timeLeft(now, deadline unit.Millis) unit.Millis {
	if deadline == 0 {
		return 0
	}
	return max(1, deadline-now)
}

// onGotJob is called when a node confirms that it has a job.
//
// Invariant: this node forgets an at-most-once job only when its latest handover is confirmed.
func (s *Shard) onGotJob(now unit.Millis, from nodeset.Node, m *wire.GotJob, fx *model.Effects) {
	h := s.Table.Handle(&m.ID)
	if h == 0 {
		return
	}
	j := s.Table.Slot(h)
	if j.State() == jobstate.Acked {
		if j.Retry() > 0 && !s.Table.Holders(h).Has(from) {
			s.answerAcked(now, h, nodeset.Of(from), from, fx)
		}
		return
	}
	wasPending := s.Table.Pending(h).Has(from)
	if !wasPending && j.Retry() > 0 {
		s.Queues.AddHolders(h, nodeset.Of(from), fx)
		wasPending = s.Table.Pending(h).Has(from) // a new holder may be
	}
	s.Queues.Confirm(h, from)
	s.noteCurrent(h, from)
	c := s.Table.Copies(h)
	switch {
	case c == nil:
	case c.Is(table.FlagHandingOver) && c.Handovers() == m.Handover:
		c.Unmark(table.FlagHandingOver)
	case s.Table.HandedOver(h):
		if c.Handovers() == m.Handover {
			s.Table.HandOverKey(now, &m.ID)
			s.drop(now, h, fx)
		}
	case c.Is(table.FlagSpreading):
		hasStandIns := wasPending && j.Retry() > 0 && c.Tries() > 0 && s.Table.Holders(h).Len() > int(j.Repl())
		if c.Is(table.FlagRepairing) || hasStandIns {
			s.introduce(h, from, fx)
		}
		s.checkCopies(now, h, fx)
	case c.Is(table.FlagDraining):
		s.Leaving.completeDrain(now, h, from, fx)
	case wasPending && j.Retry() > 0: // a stand-in was faster, so endCopies has made the other holders doubt this copy
		s.introduce(h, from, fx)
	}
}

// checkCopies checks whether enough nodes hold a job by now: for its producer, and for good.
func (s *Shard) checkCopies(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	if s.canHandOut(h) {
		// If the job is done before a copy arrives, only this node can tell the receiver. So it waits for a while.
		late := s.Table.Pending(h).And(s.Table.View().Available()).Minus(s.refusing(now))
		if late.Empty() || j.Retry() == 0 || c.Tries() >= copyWaitsMax {
			s.handOut(now, h, fx)
		}
		return
	}
	switch {
	case !s.synced(h):
	case j.State() == jobstate.WaitRepl && s.Table.View().Starting:
		c.BeginWait(table.WaitsForStart) // a list command may follow, and the leader collects jobs only from nodes that it knows
	default:
		s.notifyAdder(h, nil, fx)
		if j.State() == jobstate.WaitRepl {
			c.EndWait(table.WaitsForStart)
			s.endWaitRepl(now, h, j, fx)
		}
	}
	spreading := j.State() != jobstate.WaitRepl && c.Is(table.FlagSpreading) // endWaitRepl may have given it away
	if spreading && s.enough(h, j.Repl()) && !s.awaitsTrim(h) {
		s.endCopies(h, c, fx)
	}
}

// endCopies is called when a job has all the copies that it can get now.
func (s *Shard) endCopies(h jobid.Handle, c *table.Copies, fx *model.Effects) {
	repairing := c.Is(table.FlagRepairing)
	switch {
	case s.lacksZone(h, s.Table.Confirmed(h)):
		s.Repair.checkSoon()
	case repairing:
		s.Repair.noteRepaired()
	}
	// A holder that has returned during the repair would stay pending for good. If it has a copy, it now asks about this one, which says so.
	if repairing {
		s.sendDoubt(h, s.answeringOf(s.Table.Pending(h).Minus(s.Table.Sent(h))), nodeset.Of(nodeset.Self), fx)
	}
	s.Queues.Reschedule(h, func() {
		c.EndSpreading()
	})
	if silent := s.Table.Pending(h); !silent.Empty() { // the others were told that these nodes would hold a copy
		s.sendDoubt(h, s.Table.Confirmed(h), silent, fx)
	}
	if repairing {
		s.trimCopies(h, fx)
	}
	s.Table.JournalStateAndHolders(h, table.NotAwaited, fx)
}

// endWaitRepl makes a job deliverable that waited for its copies.
func (s *Shard) endWaitRepl(now unit.Millis, h jobid.Handle, j *table.Slot, fx *model.Effects) {
	buried := table.IsDead(s.Table.Generation(h)) // at another node, meanwhile
	if !buried && j.Due() <= now {
		s.serveWaiters(now, s.Queues.PutInQueue(now, h, j), fx)
		return
	}
	s.Queues.Reschedule(h, j.BecomeDelayed)
	if buried {
		s.Queues.MarkDead(now, h)
		s.Table.JournalStateAndAttributes(h, table.Awaited, fx)
	}
}

// awaited reports whether a producer waits for the copies of a job.
func (s *Shard) awaited(h jobid.Handle) bool {
	return s.Table.Slot(h).State() == jobstate.WaitRepl || s.adders[h] != nil
}

// notifyAdder ends the wait of a job's producer, if one waits.
func (s *Shard) notifyAdder(h jobid.Handle, err error, fx *model.Effects) {
	if len(s.adders) == 0 {
		return
	}
	if a := s.adders[h]; a != nil {
		delete(s.adders, h)
		if err == nil || err == model.ErrRefused { // its SYNC may have fallen, and a push succeeds even if its copies are refused
			s.confirmIfSole(h, fx)
		}
		if !s.Claims.copiesEnded(s.Table.Slot(h).ID(), err, fx) {
			fx.Added = append(fx.Added, model.Added{Adder: a, Err: err})
		}
	}
}

// retryCopies sends the copies that are still to be sent, and asks other nodes instead of those that are silent or take none.
func (s *Shard) retryCopies(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	s.lowerSync(h)
	if s.canHandOut(h) { // it needs no more copies
		s.Queues.Reschedule(h, func() {
			c.CountTry()
			c.Schedule(now + unit.Millis(copiesFirst)<<c.Tries())
		})
		s.checkCopies(now, h, fx)
		return
	}
	s.checkCopies(now, h, fx) // it may have waited for a node or a zone that takes no copies any more
	if !c.Is(table.FlagSpreading) || s.endHopelessWait(now, h, fx) {
		return
	}
	confirmed := s.Table.Confirmed(h)
	asked := s.Table.Pending(h).And(s.Table.View().Reachable).Minus(s.refusing(now))
	if planted.Is(planted.Resend) {
		s.Table.SetSent(h, nodeset.Set{})
	}
	unsent := asked.Minus(s.Table.Sent(h)).And(s.Table.View().Available())
	large := s.takesTurns(h)
	resends := !large && !s.withRoom(unsent, fx).Empty()
	wanted := unsent.Or(s.pickMore(now, h, asked, resends))
	awaited := s.awaited(h)
	to := s.withRoom(wanted, fx)
	if large {
		to = s.inTurn(h, wanted)
	}
	likely := unsent
	askedForBody := c.Is(table.FlagRepairing) && c.Tries() > 0 // and the link had no room for it
	if askedForBody || large {
		likely = likely.And(s.Table.ProbableHolders(h))
	}
	// The receivers must also know those that wait for room, or they would make these copies too.
	if (large || !to.Empty()) && s.Queues.AddHolders(h, to.Or(wanted.And(s.Table.View().Available())), fx) {
		s.send(s.Table.Others(h).And(confirmed.Or(s.Table.Sent(h))).Minus(to), &wire.Holders{ID: *j.ID(), Holders: s.Table.Holders(h)}, fx)
	}
	if !to.Empty() {
		s.offerCopy(now, h, to, likely, fx)
	}
	longest := unit.Millis(copiesMax)
	if awaited {
		longest = copiesAddMax
	}
	busy := !wanted.And(s.Table.View().Available()).In(to)
	idle := !busy && s.Table.Sent(h).And(s.Table.View().Reachable).Empty() && s.refusers.Empty() && !awaited
	s.Queues.Reschedule(h, func() {
		c.CountTry()
		pause := min(longest, unit.Millis(copiesFirst)<<c.Tries())
		switch {
		case busy: // jobs that wait for room come at different times, so that the link always has work
			c.Schedule(now + copiesFirst + unit.Millis(s.Table.Random()%uint64(pause)))
		case idle && c.Tries() > copyWaitsMax:
			c.Schedule(0)
			s.copiesMissing = true // Resume goes on
		default:
			c.Schedule(now + pause + s.Table.Jitter()/10)
		}
	})
}

// copyRefused is called when another node does not take a copy of a new job. If its producer waits, another node is
// asked. If none is left, the job is refused. An element of a list stays, because commands may have seen it.
func (s *Shard) copyRefused(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	if !s.awaited(h) {
		return // retryCopies goes on
	}
	s.lowerSync(h)
	if s.canHandOut(h) || s.synced(h) { // it may have waited for the zone of that node
		s.checkCopies(now, h, fx)
		return
	}
	expected := s.Table.Pending(h).And(s.Table.View().Reachable).Minus(s.refusing(now)).Or(s.Table.Confirmed(h))
	if fresh := s.pickCopies(now, s.tooFull(c), 1, expected, s.Table.Holders(h)); !fresh.Empty() {
		s.Queues.AddHolders(h, fresh, fx)
		// Also those whose answer is on its way: if this node keeps no copy, nobody else connects them.
		s.send(s.Table.Others(h).Minus(fresh), &wire.Holders{ID: *j.ID(), Holders: s.Table.Holders(h)}, fx)
		s.sendFirstCopy(now, h, fresh, fx)
		return
	}
	if expected.Len() < int(c.Sync()) {
		adder := s.adders[h]
		s.notifyAdder(h, model.ErrRefused, fx)
		if j.State() == jobstate.WaitRepl {
			s.withdrawUnlessKept(now, h, adder, fx)
		}
	}
}
