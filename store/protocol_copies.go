package store

import (
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// The node that takes an ADDJOB asks others to hold copies (REPLJOB). They confirm (GOTJOB). Until SYNC nodes hold the
// job, the producer waits and the job is in the state WaitRepl; an element of a list is queued meanwhile. This node goes
// on until REPLICATE nodes hold it.

// How long a node waits for copies before it looks for other nodes, in milliseconds. The time doubles up to a maximum.
const (
	copiesFirst   = 50
	copiesAddMax  = 1000 // while the producer waits
	copiesMax     = 4000 // afterwards
	copiesPatient = 5    // after so many waits, three seconds in all, a silent node is replaced also if no producer waits
)

// startCopies asks other nodes to hold a new job. It reports whether the producer may get its answer at once.
func (s *protocol) startCopies(now int64, h uint32, j *slot, spec *Spec, fx *Effects) (ready bool) {
	c := s.addCopies(h)
	c.flags |= flagSpreading
	c.sync = max(1, spec.Sync)
	if planted.Is(planted.OneCopyLess) {
		c.sync = max(1, c.sync-1)
	}
	own, wanted := nodeset.Of(nodeset.Self), int(spec.Repl)-1
	if spec.External {
		own, wanted = nodeset.Set{}, wanted+1
		c.flags |= flagExternal
	}
	var others nodeset.Set
	if j.leaderServes() || s.isList(s.queues[j.queue]) {
		others = s.pickSuccessors(wanted)
	}
	others = others.Or(s.pickCopies(now, wanted-others.Len(), own.Or(others), others))
	if own.Len()+others.Len() < int(c.sync) { // ask also those that refused a job lately: the producer needs an answer
		s.refusers = nodeset.Set{}
		others = others.Or(s.pickCopies(now, wanted-others.Len(), own.Or(others), others))
	}
	holders := own.Or(others)
	if spec.firstLeader != nodeset.Self {
		holders = holders.With(spec.firstLeader)
	}
	s.setHolders(h, holders) // the others are pending
	c.actAt = now + copiesFirst
	s.sendCopy(now, h, others, fx)
	if own.Len() >= int(c.sync) {
		return true
	}
	if spec.Side == 0 {
		j.becomeWaitRepl()
	}
	if spec.Adder != nil {
		s.adders[h] = spec.Adder
	}
	return false
}

// pickNodes returns up to n nodes that can take over this node's copy of a job. It prefers zones in which the other
// holders are not.
func (s *protocol) pickNodes(now int64, n int, holders nodeset.Set) nodeset.Set {
	return s.pickCopies(now, n, holders.And(s.view.Reachable), holders)
}

// pickCopies returns up to n random nodes that can take a copy, without those in not. It prefers zones in which no node of
// have is, and then nodes whose link answers.
func (s *protocol) pickCopies(now int64, n int, have, not nodeset.Set) nodeset.Set {
	not = not.Or(s.refusing(now)).Or(s.view.Full)
	out := s.pickZones(n, have, not)
	n, not = n-out.Len(), not.Or(out)
	for _, from := range [...]nodeset.Set{s.view.Linked.And(s.view.Reachable), s.view.Reachable.Minus(s.view.Linked)} {
		from = from.Minus(not)
		for ; !from.Empty() && n > 0; n-- {
			x := s.anyOf(from)
			from, out = from.Without(x), out.With(x)
		}
	}
	return out
}

// sendCopy asks nodes to hold a job, unless a copy is on its way to them.
func (s *protocol) sendCopy(now int64, h uint32, to nodeset.Set, fx *Effects) {
	s.offerCopy(now, h, to, nodeset.Set{}, fx)
}

// offerCopy is sendCopy for nodes of which those in likely may well have a copy, and need only confirm it.
func (s *protocol) offerCopy(now int64, h uint32, to, likely nodeset.Set, fx *Effects) {
	m, j := s.reused.ReplJob(wire.ReplJob{Copy: s.copyOf(now, h)}), s.slots.get(h)
	switch j.state {
	case stateWaitRepl, stateDelayed:
		m.Job.DelayLeft = timeLeft(now, j.qtime)
	case copyDelayed:
		m.Job.DelayLeft = timeLeft(now, j.delayEnd())
	}
	m.Leased = j.mayBeLeased()
	if planted.Is(planted.EarlyCopy) {
		m.Job.DelayLeft = 0
	}
	if planted.Is(planted.LongerTTL) {
		m.Job.TTLLeft += 60_000
	}
	m.ForLeader = to.Len() == 1 && s.isForLeader(h, to.At(0))
	if !m.ForLeader { // the leader may refuse an ordinary copy
		to = to.Minus(s.sent(h))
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
	s.setSent(h, s.sent(h).Or(to))
	s.sendMovedAfter(h, to, fx)
	s.sendExpiryAfter(now, h, to, fx)
	s.sendLeaseAfter(now, h, to, fx)
	s.tellOwnerless(h, to, fx)
	s.sendFailure(h, to, false, fx)
}

// sendLeaseAfter is called after a copy was sent. Only an announcement says how long a job backs off, and whether its
// delivery has yet to count as a try.
func (s *protocol) sendLeaseAfter(now int64, h uint32, to nodeset.Set, fx *Effects) {
	a, c := s.slots.attributes(h), s.slots.copies(h)
	switch {
	case !a.uncounted() && !s.slots.get(h).backsOff():
	case s.slots.get(h).isBusy(now):
		s.sendLeased(now, h, to, false, fx)
	case c.location == locationLeased && c.node != nodeset.Self && c.until > now:
		s.forwardLocation(now, h, c, to, fx)
	}
}

// isForLeader reports whether a node is the leader, and serves the queue of a job.
func (s *protocol) isForLeader(h uint32, node uint16) bool {
	return s.follows(node) && s.leaderHolds(h)
}

// copyOf returns what another node needs to hold a job, without the rest of a delay. The body belongs to the store.
func (s *protocol) copyOf(now int64, h uint32) wire.Copy {
	j := s.slots.get(h)
	c := wire.Copy{
		ID: j.id, Counts: j.counts(), Attributes: s.attributesOf(h), Holders: s.holders(h), Number: s.slots.copies(h).number,
		Job: s.toWire(now, h),
	}
	if o := s.keys.Of(j.id); o != nil {
		c.Key, c.KeyLeft = o.Text, timeLeft(now, o.Until)
	}
	return c
}

// toWire returns a job as messages have it, without the rest of a delay.
func (s *protocol) toWire(now int64, h uint32) wire.Job {
	job, l := s.jobView(h).toWire(now), &s.queues[s.slots.get(h).queue].list
	job.Tail, job.Expiring = uint8(l.tail), l.expiresAt() != 0
	job.Kind = s.slots.kind(h, s.slots.get(h))
	return job
}

// toWire is protocol.toWire for a job without its queue.
func (j *Job) toWire(now int64) wire.Job {
	return wire.Job{
		Queue: j.Queue, Body: j.Body, Created: j.Created, Pushed: j.pushed(), TTLLeft: max(1, j.Expires-now), Delay: j.Delay,
		Retry: j.Retry, Repl: j.Repl, DefaultRepl: j.DefaultRepl,
	}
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
func (s *protocol) onGotJob(now int64, from uint16, m *wire.GotJob, fx *Effects) {
	h := s.index.Find(&m.ID)
	if h == 0 {
		return
	}
	j := s.slots.get(h)
	if j.state == stateAcked {
		if j.retry > 0 && !s.holders(h).Has(from) {
			s.answerAcked(now, h, nodeset.Of(from), from, fx)
		}
		return
	}
	if j.retry > 0 {
		s.addHolders(h, nodeset.Of(from), fx)
	}
	s.confirm(h, from)
	c := s.slots.copies(h)
	switch {
	case c == nil:
	case c.flags&flagHandingOver != 0 && c.handovers == m.Handover:
		c.flags &^= flagHandingOver
	case s.handedOver(h):
		if c.handovers == m.Handover {
			s.handOverKey(now, &m.ID)
			s.drop(now, h, fx)
		}
	case c.flags&flagSpreading != 0:
		s.checkCopies(now, h, fx)
	case c.flags&flagDraining != 0:
		s.completeDrain(now, h, from, fx)
	}
}

// checkCopies checks whether enough nodes hold a job by now: for its producer, and for good.
func (s *protocol) checkCopies(now int64, h uint32, fx *Effects) {
	j, c := s.slots.get(h), s.slots.copies(h)
	if s.canHandOut(h) {
		// If the job is done before a copy arrives, only this node can tell the receiver. So it waits for a while.
		late := s.pending(h).And(s.view.Linked).Minus(s.refusing(now))
		if late.Empty() || j.retry == 0 || c.tries >= copiesPatient {
			s.handOut(now, h, fx)
		}
		return
	}
	switch {
	case !s.synced(h):
	case j.state == stateWaitRepl && s.view.Starting:
		c.waits |= waitsForStart // a list command may follow, and the leader collects jobs only from nodes that it knows
	default:
		s.notifyAdder(h, nil, fx)
		if j.state == stateWaitRepl {
			c.waits &^= waitsForStart
			s.endWaitRepl(now, h, j, fx)
		}
	}
	spreading := j.state != stateWaitRepl && c.flags&flagSpreading != 0 // endWaitRepl may have given it away
	if spreading && s.enough(h, j.repl) && !s.awaitsTrim(h) {
		s.endCopies(h, c, fx)
	}
}

// endCopies is called when a job has all the copies that it can get now.
func (s *protocol) endCopies(h uint32, c *copies, fx *Effects) {
	repairing := c.flags&flagRepairing != 0
	switch {
	case s.lacksZone(h, s.confirmed(h)):
		s.repair.checkSoon()
	case repairing:
		s.repair.repaired++
		s.repair.tooFew = max(0, s.repair.tooFew-1)
	}
	s.reschedule(h, func() {
		c.flags &^= flagSpreading | flagRepairing
		c.actAt = 0
	})
	if silent := s.pending(h); !silent.Empty() { // the others were told that these nodes would hold a copy
		s.sendDoubt(h, s.confirmed(h), silent, fx)
	}
	if repairing {
		s.trimCopies(h, fx)
	}
	s.journalStateAndHolders(h, false, fx)
}

// endWaitRepl makes a job deliverable that waited for its copies.
func (s *protocol) endWaitRepl(now int64, h uint32, j *slot, fx *Effects) {
	buried := isDead(s.generation(h)) // at another node, meanwhile
	if !buried && j.qtime <= now {
		s.serveWaiters(now, s.putInQueue(now, h, j), fx)
		return
	}
	s.reschedule(h, j.becomeDelayed)
	if buried {
		s.markDead(now, h)
		s.journalStateAndAttributes(h, true, fx)
	}
}

// awaited reports whether a producer waits for the copies of a job.
func (s *protocol) awaited(h uint32) bool {
	return s.slots.get(h).state == stateWaitRepl || s.adders[h] != nil
}

// notifyAdder ends the wait of a job's producer, if one waits.
func (s *protocol) notifyAdder(h uint32, err error, fx *Effects) {
	if len(s.adders) == 0 {
		return
	}
	if a := s.adders[h]; a != nil {
		delete(s.adders, h)
		fx.Added = append(fx.Added, Added{a, err})
	}
}

// canHandOut reports whether enough nodes hold a new job that this node keeps no copy of. It makes the holders
// without a link pending again: they may have stopped since they confirmed, and left the job to this node.
func (s *protocol) canHandOut(h uint32) bool {
	if s.slots.get(h).state != stateWaitRepl || !s.isExternal(h) {
		return false
	}
	s.setPending(h, s.pending(h).Or(s.withoutLink(s.holders(h))))
	return s.synced(h)
}

// handOut answers the producer of such a job, tells one of the holders to queue it, and forgets it.
func (s *protocol) handOut(now int64, h uint32, fx *Effects) {
	s.notifyAdder(h, nil, fx)
	j, confirmed := s.slots.get(h), s.confirmed(h)
	able := confirmed.And(s.view.Linked)
	if able.Empty() {
		able = confirmed
	}
	to := s.anyOf(able)
	s.send(nodeset.Of(to), s.enqueueMessage(h, max(0, j.qtime-now)), fx)
	if !s.holders(h).In(confirmed) && j.retry == 0 {
		s.sendAfterAOF(s.holders(h).Minus(nodeset.Of(to)), &wire.DelJob{ID: j.id, Deleted: true}, fx)
	}
	if silent := s.pending(h); !silent.Empty() && j.retry > 0 { // the others were told that these nodes would hold a copy
		s.sendDoubt(h, confirmed, silent, fx)
	}
	s.sendAfterAOF(s.holders(h), &wire.Dropped{ID: j.id}, fx) // they take this node for a holder
	s.reschedule(h, j.becomeDelayed)                          // the producer has its answer
	s.handOverKey(now, &j.id)
	s.drop(now, h, fx)
}

// retryCopies sends the copies that are still to be sent, and asks other nodes instead of those that are silent or take none.
func (s *protocol) retryCopies(now int64, h uint32, fx *Effects) {
	j, c := s.slots.get(h), s.slots.copies(h)
	if s.canHandOut(h) { // it needs no more copies
		s.reschedule(h, func() {
			c.tries = min(c.tries+1, 10)
			c.actAt = now + int64(copiesFirst)<<c.tries
		})
		s.checkCopies(now, h, fx)
		return
	}
	if s.checkCopies(now, h, fx); c.flags&flagSpreading == 0 { // it waited for a zone that takes no copies any more
		return
	}
	confirmed := s.confirmed(h)
	asked := s.pending(h).And(s.view.Reachable).Minus(s.refusing(now))
	hasAllItCan := asked.Empty() && s.view.Reachable.Or(confirmed).Len() < int(c.sync)
	if j.state != stateWaitRepl && hasAllItCan && !s.view.ByMajority { // a new push would not wait for more copies either
		s.notifyAdder(h, ErrRefused, fx)
	}
	if planted.Is(planted.Resend) {
		s.setSent(h, nodeset.Set{})
	}
	unsent := asked.Minus(s.sent(h)).And(s.view.Linked)
	resends := !s.withRoom(unsent, fx).Empty()
	wanted, awaited := unsent.Or(s.pickMore(now, h, asked, resends)), s.awaited(h)
	to, likely := s.withRoom(wanted, fx), unsent
	if c.flags&flagRepairing != 0 && c.tries > 0 { // they have asked for the body, and the link had no room for it
		likely = likely.And(s.probableHolders(h))
	}
	// The receivers must also know those that wait for room, or they would make these copies too.
	if !to.Empty() && s.addHolders(h, to.Or(wanted.And(s.view.Linked)), fx) {
		s.send(s.others(h).And(confirmed.Or(s.sent(h))).Minus(to), &wire.Holders{ID: j.id, Holders: s.holders(h)}, fx)
	}
	if !to.Empty() {
		s.offerCopy(now, h, to, likely, fx)
	}
	longest := int64(copiesMax)
	if awaited {
		longest = copiesAddMax
	}
	busy := !wanted.And(s.view.Linked).In(to)
	idle := !busy && s.sent(h).And(s.view.Reachable).Empty() && s.refusers.Empty() && !awaited
	s.reschedule(h, func() {
		c.tries = min(c.tries+1, 10)
		pause := min(longest, int64(copiesFirst)<<c.tries)
		switch {
		case busy: // jobs that wait for room come at different times, so that the link always has work
			c.actAt = now + copiesFirst + int64(s.random()%uint64(pause))
		case idle && c.tries > copiesPatient:
			c.actAt, s.copiesMissing = 0, true // Resume goes on
		default:
			c.actAt = now + pause + s.jitter()/10
		}
	})
}

// pickMore returns further nodes to ask for a copy of a job. The nodes in asked have not answered yet. resends says that some of
// them get their copy only now, so they are not late.
func (s *protocol) pickMore(now int64, h uint32, asked nodeset.Set, resends bool) nodeset.Set {
	j, c, holders, confirmed := s.slots.get(h), s.slots.copies(h), s.holders(h), s.confirmed(h)
	goal, awaited := int(j.repl), s.awaited(h)
	if awaited {
		goal = int(c.sync)
	}
	lacking := func(have nodeset.Set) int {
		return max(goal-have.Len(), s.view.Zones.missing(have, goal, s.answering().Minus(holders)))
	}
	coming := confirmed.Or(asked.And(s.answering()))
	if n := max(goal-confirmed.Len()-asked.Len(), s.view.Zones.missing(coming, goal, s.answering().Minus(holders))); n > 0 {
		return s.pickCopies(now, n, coming, holders)
	}

	// Enough nodes were asked. One whose link answers is replaced only while a producer waits, and only once.
	expected := confirmed.Or(s.sent(h).And(s.answering()))
	have, n, waited := expected, 0, int64(copiesFirst)<<c.tries
	switch {
	case awaited:
		most := int(j.repl) + max(1, goal-1)
		have, n = confirmed, min(lacking(confirmed), most-expected.Len())
	case c.tries >= copiesPatient:
		n = lacking(expected)
	}
	if n <= 0 || resends {
		return nodeset.Set{}
	}
	able := s.standIns(h, waited)
	if have.Len() >= goal { // only another zone helps
		able = s.view.Zones.apart(able, have)
	}
	return s.pickCopies(now, 1, have, s.view.Reachable.Minus(able))
}

// copyRefused is called when another node does not take a copy of a new job. If its producer waits, another node is
// asked. If none is left, the job is refused. An element of a list stays, because commands may have seen it.
func (s *protocol) copyRefused(now int64, h uint32, fx *Effects) {
	j, c := s.slots.get(h), s.slots.copies(h)
	if !s.awaited(h) {
		return // retryCopies goes on
	}
	if s.canHandOut(h) || s.synced(h) { // it may have waited for the zone of that node
		s.checkCopies(now, h, fx)
		return
	}
	expected := s.pending(h).And(s.view.Reachable).Minus(s.refusing(now)).Or(s.confirmed(h))
	if fresh := s.pickCopies(now, 1, expected, s.holders(h)); !fresh.Empty() {
		s.addHolders(h, fresh, fx)
		// Also those whose answer is on its way: if this node keeps no copy, nobody else connects them.
		s.send(s.others(h).Minus(fresh), &wire.Holders{ID: j.id, Holders: s.holders(h)}, fx)
		s.sendCopy(now, h, fresh, fx)
		return
	}
	if expected.Len() < int(c.sync) {
		s.notifyAdder(h, ErrRefused, fx)
		if j.state == stateWaitRepl {
			s.discard(now, h, fx)
		}
	}
}
