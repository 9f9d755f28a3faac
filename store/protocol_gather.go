package store

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// A new leader must have every element in its queue before it serves. So it gathers them, and does the same whenever a node
// comes or goes:
//
//  1. Each follower takes its elements out of its queues, and offers the ids of all that it holds (Offer). It also names
//     those that are finished, or that consumers have.
//  2. The leader asks for copies of those that it does not know (Wanted, SendWanted).
//  3. When all have answered, it queues each element that no consumer has (Claim).
//
// This sends 24 bytes for each element instead of a question and an announcement. It covers a crash, a handover, the end of
// a partition and an upgrade. Jobs that ADDJOB has added take the usual ways: a takeover, and then a handover. Under limits,
// a new leader claims those of a node that has failed.
//
// The leader also gets a copy of every other job of a queue that it serves, and hears of all leases. An at-most-once job has no copies,
// so it moves to the leader, in the same way as from a node that leaves.

// leaderHolds reports whether the leader needs a copy of a job in every state: it serves its queue, or must find it by its number.
func (s *protocol) leaderHolds(h uint32) bool {
	j := s.slots.get(h)
	return j.leaderServes() || s.isList(s.queues[j.queue]) || s.slots.history(h) != nil
}

// hasChanged reports whether the attributes of a job may differ from those that each copy has begun with.
func (s *protocol) hasChanged(h uint32) bool {
	j, a, history := s.slots.get(h), s.slots.attributes(h), s.slots.history(h)
	if history != nil && history.Deliveries+history.Kicks > 0 {
		return true
	}
	return a != nil && (a.generation > 0 || a.tries|a.priorityChanges|a.reasonLen|j.nacks|j.redeliveries > 0 || s.slots.yield(h) != 0)
}

// isGathered reports whether a job changes its node by gathering.
func (s *protocol) isGathered(h uint32) bool {
	j := s.slots.get(h)
	return s.view.Role != Standalone && j.leaderServes() && j.retry > 0 && j.flags&flagDelay == 0
}

// Offer goes on with the answer to a question of the leader. It visits up to n jobs from position pos on (0 at first), and
// returns the position to continue from, -1 at the end, and ids with those to offer. PassMisplaced must follow the last call.
//
// Invariant: an element that is offered for the leader's queue is in no queue here. The leader may claim it long after the offer,
// so one that returns to its queue meanwhile is passed on.
func (s *protocol) Offer(now, pos int64, n int, question *wire.Gather, ids []jobid.ID, fx *Effects) (int64, []jobid.ID) {
	s.changes.listsHere = false
	if pos == 0 {
		s.resetSharing()
	}
	if !s.HasLists() || !s.follows(s.view.Leader) || planted.Is(planted.NoGather) {
		s.passesOn = s.follows(s.view.Leader)
		return -1, ids
	}
	leader := nodeset.Of(s.view.Leader)
	next := s.walk(pos, n, func(h uint32) {
		j := s.slots.get(h)
		q := s.queues[j.queue]
		if q.list.expiry != nil && j.state != stateAcked {
			s.offerList(now, q, j, question, fx)
		}
		unclaimed := question.LacksKinds && !j.isEndless()
		switch {
		case j.state == stateQueued && (unclaimed || s.needsHandover(h)):
			s.noteMisplaced(q)
		case !s.leaderHolds(h):
		case j.state == stateAcked:
			s.notePastElement(now, &j.id)
			if question.Step == wire.AskAgain || !leader.In(s.confirmed(h)) {
				s.sendAcked(now, h, leader, fx)
			}
		case s.reportBusy(now, h, leader, fx), unclaimed:
			c := s.slots.copies(h)
			leaderHasIt := j.retry > 0 && question.Step == wire.AskMisplaced && c != nil && leader.Has(c.node)
			if !leaderHasIt && s.shareWithLeader(h, fx) {
				ids = append(ids, j.id)
			}
		case j.state == stateQueued || question.Step == wire.AskAll || !s.slots.copies(h).queuedAt(s.view.Leader):
			s.leaveToLeader(now, h, fx)
			if ids = append(ids, j.id); q.refs > 1 {
				s.offerList(now, q, j, question, fx)
			}
		}
	})
	s.passesOn = s.passesOn || next < 0
	return next, ids
}

// NoteLeaderRules is called before an offer, with the latest Rules.Revision. The leader gathers whenever queues get limits, so it knows
// these rules. One of version 0.4 does not count, because it would keep such jobs queued after a freeze.
func (s *protocol) NoteLeaderRules(leader uint16, question *wire.Gather, revision uint64) {
	if s.leaderRules == nil {
		s.leaderRules = map[uint16]uint64{}
	}
	if question.LacksKinds {
		delete(s.leaderRules, leader)
	} else {
		s.leaderRules[leader] = revision
	}
}

// offerList tells the leader about the list of a job, once in each round.
func (s *protocol) offerList(now int64, q *queue, j *slot, question *wire.Gather, fx *Effects) {
	if q.list.offeredIn != uint32(question.Round) {
		q.list.offeredIn = uint32(question.Round)
		s.sendList(now, q, j.id, nodeset.Of(s.view.Leader), fx)
	}
}

// reportBusy tells the leader why it must not queue its copy of an element, and reports whether there is a reason.
func (s *protocol) reportBusy(now int64, h uint32, leader nodeset.Set, fx *Effects) bool {
	j, c := s.slots.get(h), s.slots.copies(h)
	s.offerRevision(h, leader, fx)
	mayKnowMore := s.tokens[j.id].value != 0 || s.generation(h) > 0 || j.leaderServes() && s.hasChanged(h)
	if mayKnowMore && leader.In(s.holders(h)) {
		s.sendUpdate(h, leader, fx)
		if j.state == copyQueued && s.isAnnouncedElsewhere(now, c) { // the leader may have heard of a lease, but not of its end
			s.forwardLocation(now, h, c, leader, fx)
		}
	}
	switch {
	case j.state == stateQueued:
		return false
	case c == nil:
	case j.isBusy(now):
		s.reannounceLease(now, h, c.number, leader, fx)
	case c.location == locationLeased && s.isAnnouncedElsewhere(now, c):
		s.forwardLocation(now, h, c, leader, fx)
	default:
		return !s.isGathered(h) || !s.isStandby(h) || j.mayBeLeased()
	}
	return true
}

// isAnnouncedElsewhere reports whether a valid announcement names another owner than this node or its leader.
func (s *protocol) isAnnouncedElsewhere(now int64, c *copies) bool {
	return c.location != locationUnknown && c.node != nodeset.Self && c.node != s.view.Leader && c.until > now
}

// shareWithLeader makes the leader a holder of a job that it must not queue, and reports whether to offer the job.
func (s *protocol) shareWithLeader(h uint32, fx *Effects) bool {
	leader := s.view.Leader
	staysHere := s.slots.get(h).retry == 0 && !s.movesToLeader(h)
	if staysHere || s.isExternal(h) {
		return false
	}
	var newHolder bool
	if s.reschedule(h, func() { newHolder = s.setHolders(h, s.holders(h).With(leader)) }); newHolder {
		s.journalStateAndHolders(h, false, fx)
	}
	return true
}

// movesToLeader reports whether this node has an at-most-once job outside its queue, which the leader must count.
func (s *protocol) movesToLeader(h uint32) bool {
	j, v := s.slots.get(h), s.view
	if j.retry > 0 || !s.isList(s.queues[j.queue]) || !s.follows(v.Leader) || v.Leaving || v.LeaderEnds {
		return false
	}
	return j.state == stateDead || j.isActive() && !s.handedOver(h)
}

// moveToLeader sends the leader a copy of such a job. completeDrain goes on.
func (s *protocol) moveToLeader(now int64, h uint32, fx *Effects) {
	c, leader := s.slots.copies(h), s.view.Leader
	s.reschedule(h, func() { c.flags, c.actAt = c.flags|flagDraining, now+drainWait })
	s.setPending(h, s.pending(h).With(leader))
	c.noteGiven(leader)
	s.sendCopy(now, h, nodeset.Of(leader), fx)
}

// inheritUnqueued is called when another node has left a job to some holders, among them this node. If that is a delivered or dequeued
// at-most-once job, this node owns it now.
func (s *protocol) inheritUnqueued(h uint32, holders nodeset.Set, fx *Effects) {
	switch c := s.slots.copies(h); {
	case !s.handedOver(h):
		return
	case s.slots.get(h).state == copySpent:
		s.reschedule(h, func() {
			s.becomeSpent(h, s.slots.get(h))
			c.actAt = 0
			c.setOwn(locationLeased)
		})
	case c.handovers == 0 && holders.Len() == 1:
		s.takeBack(h)
		s.reschedule(h, func() { c.setOwn(locationUnknown) })
	default:
		return
	}
	s.journalStateAndHolders(h, false, fx)
}

// leaveToLeader notes that an element waits at the leader from now on.
func (s *protocol) leaveToLeader(now int64, h uint32, fx *Effects) {
	j, leader := s.slots.get(h), s.view.Leader
	queued := j.state == stateQueued
	if queued {
		s.takeFromQueue(now, h, j)
	}
	var newHolder bool
	s.reschedule(h, func() {
		c := s.addCopies(h)
		newHolder = s.setHolders(h, s.holders(h).With(leader))
		queued = queued || j.state == stateLocating
		c.forgetStandby()
		j.becomeCopy(copyQueued, now+j.retryMillis())
		c.location, c.node, c.until, c.asked = locationQueued, leader, j.qtime, askedNobody
		c.flags = c.flags&^flagUnlocated | flagUnclaimed
	})
	switch {
	case newHolder:
		s.journalStateAndHolders(h, false, fx)
	case queued:
		s.journalState(h, false, fx)
	}
}

// Wanted is called at the leader with ids that a follower offers. It appends those to wanted that this node lacks, or has with an earlier body.
//
// Invariant: the follower becomes a holder of each job that the leader knows, so it hears of the acknowledgement.
func (s *protocol) Wanted(now int64, from uint16, ids, wanted []jobid.ID, fx *Effects) []jobid.ID {
	for i := range ids {
		s.Expect(&ids[i])
	}
	for i := range ids {
		switch h := s.index.Find(&ids[i]); {
		case h == 0, s.isStale(h):
			wanted = append(wanted, ids[i])
		case s.slots.get(h).state == stateAcked:
			s.answerAcked(now, h, nodeset.Of(from), from, fx)
		default:
			if s.addHolders(h, nodeset.Of(from), fx); s.slots.get(h).leaderServes() && !s.isGathered(h) {
				s.markOwnerless(now, h) // Claim passes it over, but the follower may have left it to this node
			}
		}
	}
	return wanted
}

// SendWanted sends the leader copies of the first few of these elements, and returns of how many. They must be in this shard.
// It writes nothing to the AOF.
func (s *protocol) SendWanted(now int64, ids []jobid.ID, fx *Effects) (done int) {
	leader, room := s.view.Leader, bulkBytes
	if s.follows(leader) {
		room = min(room, max(1, s.links().Room(leader))) // a link that overflows is closed, and the gathering begins again
	}
	for ; done < len(ids) && len(fx.Outbox.Buf) < room; done++ {
		if s.follows(leader) && s.lives(&ids[done]) {
			s.copyToLeader(now, s.index.Find(&ids[done]), fx)
		}
	}
	return done
}

// copyToLeader sends the leader a job after shareWithLeader or leaveToLeader.
func (s *protocol) copyToLeader(now int64, h uint32, fx *Effects) {
	switch leader := s.view.Leader; {
	case !s.holders(h).Has(leader):
	case s.movesToLeader(h):
		s.moveToLeader(now, h, fx)
	case s.slots.get(h).retry > 0:
		if !s.leaderHolds(h) { // no longer, so this is an ordinary copy, which is not repeated while its answer is pending
			s.setPending(h, s.pending(h).With(leader))
		}
		s.slots.copies(h).noteGiven(leader)
		s.sendCopy(now, h, nodeset.Of(leader), fx)
	}
}

// Claim queues the elements of which the leader only holds a copy. It visits up to n jobs from position pos on (0 at
// first), and returns the position to continue from, -1 at the end. ServeLists must follow the last call.
func (s *protocol) Claim(now, pos int64, n int, fx *Effects) (next int64) {
	if s.served+s.limiters.count == 0 || !s.view.Role.leads() {
		return -1
	}
	return s.walk(pos, n, func(h uint32) {
		switch j := s.slots.get(h); {
		case s.claimsUnderLimits(now, h):
			s.slots.copies(h).flags |= flagUnclaimed
			s.timeIsUp(now, h, j, fx)
		case !j.leaderServes() || !s.isStandby(h) || j.state == stateSetAside:
		case !s.isGathered(h) || j.mayBeLeased():
			s.markIfOwnerGone(now, h)
		case s.dropIfExpired(now, h, fx):
		default:
			q := s.putInQueue(now, h, j)
			q.unserved = q.waiters.len > 0
			s.newest = max(s.newest, s.slots.place(h))
			s.expiries.resume(q)
			s.journalState(h, false, fx)
		}
	})
}

// claimsUnderLimits reports whether a new leader takes over a job of a queue with limits without asking its holders. Their offers have
// named all leases and acknowledgements, and none of them delivers from that queue.
func (s *protocol) claimsUnderLimits(now int64, h uint32) bool {
	j := s.slots.get(h)
	switch {
	case s.view.Role != Elect, s.queues[j.queue].limiter == nil, s.isGathered(h):
		return false
	case j.state != copyQueued, !s.isStandby(h), now < s.rejoinedAt, now >= j.etime, planted.Is(planted.NoTakeover):
		return false
	}
	return s.isAbandoned(h) && !s.awaitsOwner(h) && !s.isHeldByPause(h)
}

// ServeLists gives claimed elements to about n waiting consumers. more says that the caller must call it again.
func (s *protocol) ServeLists(now int64, n int, fx *Effects) (more bool) {
	s.changes.listsHere = true
	return s.serveUnserved(now, n, fx)
}

// needsHandover reports whether an offer is not enough for a queued job. If it was delivered before, the leader may know of an old lease.
func (s *protocol) needsHandover(h uint32) bool {
	return !s.isGathered(h) || s.slots.get(h).flags&flagDelivered != 0 || planted.Is(planted.KeptMisplaced)
}
