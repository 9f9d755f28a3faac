package store

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// An announcement says which node has a job: QUEUED, or LEASED with the time that is left. A holder passes on what it heard
// about a third node. This file sends announcements, and decides what a received one changes. PROTOCOL.md has the rules.

// sendQueued tells nodes that a job is in the queue here. byClient says that a command has put it there.
func (s *protocol) sendQueued(h uint32, to nodeset.Set, byClient bool, fx *Effects) {
	attributes := s.attributesWithoutReason
	if byClient {
		attributes = s.attributesOf
	}
	s.send(to, &wire.Queued{Location: s.locationOf(h, nodeset.Self, s.slots.get(h).retryMillis(), attributes(h)), ByClient: byClient}, fx)
}

// sendLeased tells nodes that a consumer of this node has a job, or that the job backs off here. byClient says that a
// command has just caused that.
func (s *protocol) sendLeased(now int64, h uint32, to nodeset.Set, byClient bool, fx *Effects) {
	m := &wire.Leased{Location: s.locationOf(h, nodeset.Self, s.slots.get(h).qtime-now, s.attributesOf(h)), Holders: s.holders(h), ByClient: byClient}
	m.BackingOff, m.Uncounted = m.Attributes != nil && m.Attributes.BackingOff, s.slots.attributes(h).uncounted()
	s.send(to, m, fx)
}

// locationOf returns the announcement that a node has a job for so many milliseconds.
func (s *protocol) locationOf(h uint32, node uint16, left int64, a *wire.Attributes) wire.Location {
	j := s.slots.get(h)
	return wire.Location{ID: j.id, Node: node, Number: s.slots.copies(h).number, Left: left, Counts: j.counts(), Attributes: a, Tie: s.tieOf(&j.id)}
}

// announce tells holders that this node has a job, if it does.
func (s *protocol) announce(now int64, to nodeset.Set, h uint32, fx *Effects) (has bool) {
	switch j, c := s.slots.get(h), s.slots.copies(h); {
	case c == nil:
		return false
	case j.isBusy(now):
		s.sendLeased(now, h, to, false, fx)
	case j.state == stateQueued:
		s.sendQueued(h, to, false, fx)
	case j.state == stateDelayed:
		s.send(to, &wire.Delayed{ID: j.id}, fx)
	default:
		return false
	}
	return true
}

// reannounceLease tells nodes that a consumer of this node still has a job, with a newer number than that of the announcement
// that said otherwise.
func (s *protocol) reannounceLease(now int64, h uint32, number uint32, to nodeset.Set, fx *Effects) {
	c := s.slots.copies(h)
	c.observe(number)
	c.setOwn(locationLeased)
	s.sendLeased(now, h, to, false, fx)
}

// forwardLocation passes on the announcement of another node. The time since it came is taken off.
func (s *protocol) forwardLocation(now int64, h uint32, c *copies, to nodeset.Set, fx *Effects) {
	l := s.locationOf(h, c.node, c.until-now, s.attributesWithoutReason(h))
	if c.location == locationLeased {
		backingOff := l.Left > s.slots.get(h).retryMillis() || l.Attributes != nil && l.Attributes.WaitsElsewhere
		s.send(to, &wire.Leased{Location: l, Holders: s.holders(h), BackingOff: backingOff, Uncounted: s.slots.attributes(h).uncounted()}, fx)
	} else {
		s.send(to, &wire.Queued{Location: l}, fx)
	}
}

// announcement is a received QUEUED, LEASED or WORKING.
type announcement struct {
	*wire.Location
	from        uint16
	kind        location
	holders     nodeset.Set
	byClient    bool
	backingOff  bool
	uncounted   bool
	newFailures bool // the sender has counted more failed deliveries than this node had
}

// firstHand reports whether the sender speaks of itself.
func (a *announcement) firstHand() bool { return a.from == a.Node }

// bringsNews reports whether an announcement follows from something that this node has not counted yet. WORKING and NACK FREE count
// nothing, so only their number shows that they are new.
func (a *announcement) bringsNews(j *slot, c *copies) bool {
	return a.Counts.Nacks > j.nacks || a.Counts.Redeliveries > j.redeliveries || later(a.Number, c.number)
}

// concernsThirdNode reports whether the job was last known to be at a node that the sender may not know. An announcement
// that a client has caused is passed on to that node. That is needed after a holder has taken over.
func (a *announcement) concernsThirdNode(now int64, c *copies) bool {
	return c.node != nodeset.Self && c.node != a.from && c.node != a.Node && (c.until > now || c.flags&flagUnclaimed != 0)
}

// onQueued is called when a job is in the queue of another node.
//
// Invariant: an announcement of an earlier generation changes no location. receiveLocation has the rule for the others.
func (s *protocol) onQueued(now int64, from uint16, m *wire.Queued, fx *Effects) {
	r := &report{id: m.ID, attributes: m.Attributes, counts: &m.Counts, freshReason: m.ByClient}
	if s.mergeReport(now, from, r, fx) {
		s.receiveLocation(now, &announcement{
			Location: &m.Location, from: from, kind: locationQueued, byClient: m.ByClient, newFailures: r.newFailures,
		}, fx)
	}
}

// onLeased is called when a consumer of another node has a job, or the job backs off there.
//
// Invariant: a lease at another node ends one here only if a client has caused it since, or this one is about to end.
func (s *protocol) onLeased(now int64, from uint16, m *wire.Leased, fx *Effects) {
	r := &report{id: m.ID, attributes: m.Attributes}
	if m.BackingOff {
		r.counts, r.freshReason = &m.Counts, true
	}
	if s.mergeReport(now, from, r, fx) {
		s.receiveLocation(now, &announcement{
			Location: &m.Location, from: from, kind: locationLeased, holders: m.Holders, byClient: m.ByClient, backingOff: m.BackingOff,
			uncounted: m.Uncounted, newFailures: r.newFailures,
		}, fx)
	}
}

// receiveLocation handles an announcement of the job's present generation.
//
// Invariant: a job leaves this node's queue only for a newer announcement that is fresh: it comes from the node that has
// the job, or a client has just caused it. So of two nodes that both have the job queued, exactly one gives way.
func (s *protocol) receiveLocation(now int64, a *announcement, fx *Effects) {
	h := s.index.Find(&a.ID)
	if h == 0 {
		return
	}
	if a.Node == nodeset.Self {
		if c := s.slots.copies(h); c != nil && c.node == nodeset.Self {
			c.observe(a.Number) // see remindOwner
		}
		s.recallOwnLease(now, h, a, fx)
		return
	}
	j := s.slots.get(h)
	if j.state == stateWaitRepl {
		s.onGotJob(now, a.from, &wire.GotJob{ID: a.ID}, fx) // a node that has the job queued also holds it
		if h = s.index.Find(&a.ID); h == 0 || j.state == stateWaitRepl {
			return
		}
	}
	if j.state == stateAcked {
		s.answerAcked(now, h, nodeset.Of(a.from), a.from, fx)
		return
	}
	stranger := !a.firstHand() && !s.holders(h).Has(a.Node)
	s.learnHolders(h, a.from, a.holders.With(a.Node), fx)
	if j.state == stateDead {
		return
	}
	s.remindOwner(h, a, fx)
	// More NACKs mean that the consumer of this node's delivery said NACK at the other node. That is not so if the message
	// is about an earlier delivery, or about one by another node, which has counted the failure.
	nacked := a.Counts.Nacks > j.nacks && a.Counts.Redeliveries >= j.redeliveries && !a.newFailures
	switch c := s.slots.copies(h); {
	case !j.isBusy(now):
	case !a.bringsNews(j, c):
		a.byClient = false // the lease here began after that command
	// The commands may as well concern deliveries on the other side of a partition, so a leader frees no slot on a guess.
	case a.firstHand() && followsClient(a.Number, c.number) && !s.countsForLimits(j):
		a.byClient = true // this node was away when the client ended or took over its lease
	}
	wasHere, hadLease := s.slots.copies(h).node == nodeset.Self, j.state == stateLeased
	if a.kind == locationQueued {
		s.queuedElsewhere(now, h, a, fx)
	} else {
		s.leasedElsewhere(now, h, a, fx)
	}
	if takenBack := a.kind == locationQueued || a.backingOff; takenBack && hadLease && j.state != stateLeased {
		s.noteLapse(h)
	}
	if s.slots.copies(h).node != nodeset.Self && j.isActive() {
		if wasHere {
			s.leaseReplaced(now, h, nacked, a.Node, fx)
		}
		s.followDelivery(h, a)
	}
	if stranger && j.isActive() && s.slots.copies(h).waitsForAnswer() {
		s.ask(now, h, nodeset.Of(a.Node), fx) // the answer seemed outdated, but that node was not asked
	}
}

// remindOwner returns an announcement with the latest number if its sender has lost that in a restart. Otherwise the job's next owners
// would count on from there, and seem to be overruled by an old command.
func (s *protocol) remindOwner(h uint32, a *announcement, fx *Effects) {
	if c := s.slots.copies(h); a.firstHand() && c.node == a.Node && followsClient(c.number, a.Number) {
		s.send(nodeset.Of(a.Node), &wire.Queued{Location: s.locationOf(h, a.Node, a.Left, s.attributesWithoutReason(h))}, fx)
	}
}

// recallOwnLease is called when a job is said to be at this node, which may have lost it and know only the copy that the sender has just
// returned. Then a delivery has yet to count here too, and a back-off goes on. The other holders expect that, so they would not answer a question.
func (s *protocol) recallOwnLease(now int64, h uint32, a *announcement, fx *Effects) {
	j, c, own := s.slots.get(h), s.slots.copies(h), s.slots.attributes(h)
	if !s.isStandby(h) || own == nil || c.location != locationUnknown || c.node != a.from || c.number != a.Number {
		return
	}
	own.noteDelivery(a)
	if !a.backingOff || j.state != copyBackingOff {
		return
	}
	s.reschedule(h, func() { s.becomeBackingOff(h, min(now+a.Left, maxTime-1), own.restsGroup()) })
	s.journalLocation(h, fx)
	s.announceSoon(now, h) // or the holder that has inherited the job would go on counting it
}

func (s *protocol) leasedElsewhere(now int64, h uint32, a *announcement, fx *Effects) {
	j, c := s.slots.get(h), s.slots.copies(h)
	j.raiseCounts(a.Counts)
	switch own := j.isBusy(now); {
	case !a.byClient && own && j.state == stateBackingOff && followsClient(c.number, a.Number): // a client has ended that lease
	case !a.byClient && own && c.asked < askedAll: // the own lease counts until this node asks
		s.outlastLease(now, h, a, fx)
	case !a.byClient && a.backingOff && s.queues[j.queue].limiter != nil && j.state == stateLeased: // an old back-off must not free the slot
	case j.state == stateQueued:
		s.resolveConflict(now, h, a, fx)
	default:
		if a.byClient && a.concernsThirdNode(now, c) && s.isNewer(h, a) {
			s.send(nodeset.Of(c.node), &wire.Leased{Location: *a.Location, Holders: a.holders, ByClient: true, BackingOff: a.backingOff}, fx)
		}
		s.acceptLocation(now, h, a, own && a.firstHand(), fx)
	}
}

// outlastLease is called when consumers of this node and of another one both have a job. The lease here lasts as long as the
// later of the two, because the other node may have stopped when this one asks.
func (s *protocol) outlastLease(now int64, h uint32, a *announcement, fx *Effects) {
	j := s.slots.get(h)
	until := min(now+min(a.Left, j.retryMillis()), maxTime-1)
	if a.firstHand() && !a.backingOff && until > j.qtime+askAllBefore { // a smaller difference may be the message's delay
		s.reschedule(h, func() { j.prolong(until) })
		s.journalState(h, false, fx)
	}
}

func (s *protocol) queuedElsewhere(now int64, h uint32, a *announcement, fx *Effects) {
	j, c := s.slots.get(h), s.slots.copies(h)
	// An earlier leader may have missed that an element was given back. It must not take it out of the list again.
	givenBack := a.firstHand() && later(a.Number, c.number) && j.isBusy(now) && !s.view.Role.leads() && s.isGathered(h)
	forced := a.byClient || givenBack
	j.raiseCounts(a.Counts)
	switch {
	case !forced && j.isBusy(now):
		if a.firstHand() {
			s.reannounceLease(now, h, a.Number, nodeset.Of(a.from), fx)
		}
	case j.state == stateQueued:
		s.resolveConflict(now, h, a, fx)
	default:
		ownLease := j.state.in(busyStates)
		switch {
		case c.node == nodeset.Self:
			s.reschedule(h, func() {
				c.location = locationUnknown
				if ownLease { // it has ended
					j.becomeSetAside(j.qtime)
				}
			})
		case forced && a.concernsThirdNode(now, c): // acceptLocation keeps this from going in circles
			s.send(nodeset.Of(c.node), &wire.Queued{Location: *a.Location, ByClient: true}, fx)
		}
		if s.acceptLocation(now, h, a, forced, fx); ownLease {
			s.journalState(h, false, fx) // or the lease would be back after a restart
		}
	}
}

// resolveConflict is called when another node is said to have a job that is queued here. If the announcement is fresh and
// newer, the job leaves the queue here. Otherwise the other node is told that this one has it.
func (s *protocol) resolveConflict(now int64, h uint32, a *announcement, fx *Effects) {
	switch {
	case !a.firstHand() && !a.byClient: // it was not passed on at once, so the job may have left that node long ago
	case a.kind == locationQueued && s.view.Role.leads() && s.isList(s.queues[s.slots.get(h).queue]): // that node will leave it to this one
	case s.isNewer(h, a):
		s.takeFromQueue(now, h, s.slots.get(h))
		s.acceptLocation(now, h, a, true, fx)
		s.journalState(h, true, fx)
	default:
		s.sendQueued(h, nodeset.Of(a.Node), false, fx)
	}
}

// isNewer reports whether an announcement replaces what this node knows about the location of a job.
func (s *protocol) isNewer(h uint32, a *announcement) bool {
	c := s.slots.copies(h)
	asking := c.node != nodeset.Self && c.waitsForAnswer()
	unsure := c.location == locationUnknown || asking
	switch {
	case s.slots.get(h).state == stateLocating && a.kind == locationQueued && !asking:
		return later(a.Number, c.number) // otherwise that node may give way to what this one said before its freeze
	case a.firstHand() && unsure:
		return true
	case a.Number != c.number:
		return later(a.Number, c.number)
	case c.location == locationUnknown:
		return true
	case a.Node == c.node:
		return a.firstHand() // the node itself may say that there is more time
	default:
		return s.winsTie(a.Node, c.node, &a.ID)
	}
}

// winsTie reports whether node a keeps a job and node b gives it up, if nothing else decides.
func (s *protocol) winsTie(a, b uint16, id *jobid.ID) bool {
	return greaterFor(s.limits.Nodes.ID(a), s.limits.Nodes.ID(b), id)
}

// acceptLocation notes where an active job is, and waits until the announcement has expired. It ignores a stale
// announcement, unless force is set. Acting on stale announcements would let two nodes ask each other again and again.
func (s *protocol) acceptLocation(now int64, h uint32, a *announcement, force bool, fx *Effects) {
	j, c := s.slots.get(h), s.slots.copies(h)
	left := min(a.Left, j.retryMillis())
	if a.backingOff {
		left = a.Left
	}
	until := min(now+left, maxTime-4*askOneBefore)
	stale := !force && !s.isNewer(h, a)
	senderHasJob := a.firstHand() && (a.kind == locationLeased || a.Node == c.node)
	if stale && senderHasJob && j.retry > 0 && c.node != nodeset.Self && !s.isOverruled(c, a) {
		// That node may have lost its numbers in a restart. If it stops now, it cannot answer a question.
		s.reschedule(h, func() {
			j.prolong(until + 2*askOneBefore + s.jitter())
			c.resumeClock()
			if a.kind == locationLeased {
				c.flags &^= flagUnclaimed
				s.followOwner(h, a, j.qtime)
			}
		})
		if a.kind == locationLeased {
			s.journalLocation(h, fx)
		}
		s.markIfOwnerGone(now, h)
	}
	if j.retry == 0 || until <= now || stale {
		return
	}
	c.observe(a.Number)
	c.flags &^= flagUnlocated
	// After a restart, this node must know whether a consumer has the job and whose it is, and that it is not delayed any more.
	mustLog := a.kind == locationLeased || j.mayBeLeased() || j.state == stateDelayed
	atRest := c.asked == askedNobody || c.asked == resting
	confirms := atRest && c.flags&flagUnclaimed != 0 && a.Node == c.node // a third node repeats what the owner has said
	mayRest := a.firstHand() || confirms
	notBefore := int64(0)
	if c.asked == deferred && !a.firstHand() {
		notBefore = j.qtime // the winner of the tie may be about to queue the job, whatever it knew before
	}
	s.reschedule(h, func() {
		c.location, c.node, c.until, c.asked = a.kind, a.Node, until, askedNobody
		c.forgetStandby()
		if a.kind == locationQueued && mayRest {
			c.flags |= flagUnclaimed
		}
		retryAt := max(notBefore, until+s.jitter())
		if a.kind == locationLeased {
			retryAt += 2 * askOneBefore // that node queues the job when the lease ends
		}
		s.followOwner(h, a, retryAt)
	})
	if mustLog {
		s.journalLocation(h, fx)
	}
	if notBefore == 0 {
		s.markIfOwnerGone(now, h)
	}
}

// isOverruled reports whether a client has moved a job to another node since what an announcement says, and that node answers. The
// sender will give way to it, and tell nobody.
func (s *protocol) isOverruled(c *copies, a *announcement) bool {
	return c.location != locationUnknown && c.node != a.Node && followsClient(c.number, a.Number) && s.answers(c.node)
}

// followOwner gives a copy the state that an announcement names. Call it within reschedule.
func (s *protocol) followOwner(h uint32, a *announcement, retryAt int64) {
	st := copyLeased
	switch own := s.slots.attributes(h); {
	case a.kind == locationQueued:
		st = copyQueued
	case a.backingOff && own != nil:
		st = copyBackingOff
		own.setRestsGroup(a.Attributes != nil && a.Attributes.RestsGroup)
	}
	s.slots.get(h).becomeCopy(st, retryAt)
}

// journalLocation records which node has a job. That includes whether it backs off: then it takes no slot, and its try has counted.
func (s *protocol) journalLocation(h uint32, fx *Effects) {
	if s.slots.attributes(h) != nil {
		s.journalStateAndAttributes(h, false, fx)
	} else {
		s.journalState(h, false, fx)
	}
}

// enqueueMessage returns the message that lets another holder queue a job, after so many milliseconds.
func (s *protocol) enqueueMessage(h uint32, delay int64) *wire.Enqueue {
	return &wire.Enqueue{ID: s.slots.get(h).id, Number: s.slots.copies(h).number, DelayLeft: delay, Attributes: s.attributesWithoutReason(h)}
}

// onEnqueue queues a job that another node leaves to this one, after its delay.
//
// Invariant: it never queues an at-most-once job that this node has delivered, or a job that a consumer here has.
// Nor does it queue a job that a third node has announced with a higher number than the sender knew.
func (s *protocol) onEnqueue(now int64, from uint16, m *wire.Enqueue, fx *Effects) {
	h := s.index.Find(&m.ID)
	if h == 0 || !s.mergeReport(now, from, &report{id: m.ID, attributes: m.Attributes}, fx) {
		return
	}
	j, c := s.slots.get(h), s.slots.copies(h)
	switch {
	case !j.isActive(), c != nil && j.isBusy(now):
		return
	case j.retry > 0 && c != nil && s.overtaken(now, c, from, m.Number):
		return
	case s.handedOver(h):
		s.takeBack(h)
	case j.isSpent():
		return
	}
	if c != nil {
		c.observe(m.Number)
	}
	if isDead(s.generation(h)) {
		s.markDead(now, h)
		s.journalStateAndAttributes(h, true, fx)
		return
	}
	if paused := j.retry > 0 && s.queues[j.queue].pause&PauseIn != 0; m.DelayLeft <= 0 && !paused {
		s.enqueue(now, h, j, byMove, fx)
		s.endMove(now, &m.ID, 0, fx)
		return
	}
	if a := m.Attributes; a != nil && a.BackingOff && s.slots.attributes(h) != nil && m.DelayLeft > 0 {
		s.backOff(now, h, m.DelayLeft, a.RestsGroup, fx)
		return
	}
	s.reschedule(h, func() { s.takeOverDelay(h, min(now+m.DelayLeft, maxTime-1)) })
	s.journalState(h, true, fx)
	s.announceSoon(now, h)
}

// chooseByID returns the node that wins the tie for a job against some others, so that all holders choose the same one. among must
// not be empty.
func (s *protocol) chooseByID(id *jobid.ID, among nodeset.Set) uint16 {
	chosen := among.At(0)
	among.Each(func(n uint16) bool {
		if s.winsTie(n, chosen, id) {
			chosen = n
		}
		return true
	})
	return chosen
}
