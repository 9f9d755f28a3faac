package store

import (
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// Only one holder of a job should have it in its queue or at a consumer. So before a holder queues its copy, it asks the
// others (WILLQUEUE). The node that has the job answers with an announcement; see protocol_location.go. If two holders ask at
// the same time, one waits for the other. PROTOCOL.md has an example and the rules.

// askAllEvery is how often all holders are asked at once instead of one: each eighth time. After a partition, different
// holders may know different nodes that have the job.
const askAllEvery = 8

// askHolders asks the other holders whether one of them has the job, before it is queued here.
func (s *protocol) askHolders(now int64, h uint32, c *copies, fx *Effects) {
	to := s.others(h)
	next := askedAll
	if c.asked == askedNobody && c.node != nodeset.Self && to.Has(c.node) {
		next = askedOne
		if s.random()%askAllEvery != 0 {
			to = nodeset.Of(c.node)
		}
	}
	s.reschedule(h, func() {
		c.setDeferrals(c.deferralsSoFar())
		c.asked = next
	})
	s.ask(now, h, to, fx)
}

// ask sends WILLQUEUE, and gives the nodes time to answer.
func (s *protocol) ask(now int64, h uint32, to nodeset.Set, fx *Effects) {
	j := s.slots.get(h)
	s.reschedule(h, func() { j.prolong(now + askAllBefore) })
	s.send(to, s.question(h), fx)
}

// question returns the WILLQUEUE for a job.
func (s *protocol) question(h uint32) *wire.WillQueue {
	return &wire.WillQueue{ID: s.slots.get(h).id, Number: s.slots.copies(h).number, Attributes: s.attributesWithoutReason(h)}
}

// onWillQueue answers a node that is about to queue a job.
//
// Invariant: if this node has the job queued or leased, it says so with a higher number than the question's, so it is
// believed.
func (s *protocol) onWillQueue(now int64, from uint16, m *wire.WillQueue, fx *Effects) {
	if !s.mergeReport(now, from, &report{id: m.ID, attributes: m.Attributes}, fx) {
		return
	}
	h := s.index.Find(&m.ID)
	if h == 0 {
		if m.AOFComplete && s.view.Complete {
			s.sendAfterAOF(nodeset.Of(from), &wire.Dropped{ID: m.ID, Asked: true}, fx)
		}
		return
	}
	j := s.slots.get(h)
	if j.state == stateAcked {
		s.answerAcked(now, h, nodeset.Of(from), from, fx)
		return
	}
	if !s.holders(h).Has(from) { // other holders may not know it either, and queue the job at the same time
		s.learnHolders(h, from, nodeset.Of(from), fx)
	}
	c := s.slots.copies(h)
	atThirdNode := s.atThirdNode(now, c, from)
	suspectsLoss := m.Audit || m.Takeover
	switch {
	case j.state == stateQueued, j.state == stateWaitRepl: // in WaitRepl it will be queued here soon
		c.observe(m.Number)
		c.setOwn(locationQueued)
		s.sendQueued(h, s.others(h), false, fx)
	case j.isBusy(now):
		s.reannounceLease(now, h, m.Number, s.others(h), fx)
	case m.Locate && !atThirdNode:
		s.answerLocate(now, h, from, fx)
	case m.Locate && c.location == locationQueued && s.pending(h).Has(c.node):
		s.answerLocate(now, h, from, fx) // the job may never have arrived there; the sender asks that node itself
	case s.delayEndsSoon(now, h), suspectsLoss && s.returnsFromDequeue(now, h): // this node will queue it
		c.observe(m.Number)
		c.number++
		s.sendQueued(h, nodeset.Of(from), false, fx)
	case m.Audit && atThirdNode:
		s.forwardLocation(now, h, c, nodeset.Of(from), fx)
	case m.Audit:
		s.answerAudit(h, from, fx)
	default:
		if atThirdNode {
			s.forwardLocation(now, h, c, nodeset.Of(from), fx)
		}
		if !atThirdNode || !later(c.number, m.Number) { // otherwise the answer tells from something new, and it will wait
			s.deferTo(now, h, from)
			s.goFirst(now, h, from, fx)
		}
	}
}

// atThirdNode reports whether a job is known to be at a node other than this one and from.
func (s *protocol) atThirdNode(now int64, c *copies, from uint16) bool {
	abandoned := c.location == locationQueued && s.isGone(c.node)
	return c.location != locationUnknown && c.node != nodeset.Self && c.node != from && c.until > now && !abandoned
}

// overtaken reports whether a job has reached a third node since a node, which knew that number, left it to this one.
func (s *protocol) overtaken(now int64, c *copies, from uint16, number uint32) bool {
	return s.atThirdNode(now, c, from) && later(c.number, number)
}

// delayEndsSoon reports whether this node may queue a delayed job before a holder that asks now has done so. WORKING may have
// prolonged the delay.
func (s *protocol) delayEndsSoon(now int64, h uint32) bool {
	j := s.slots.get(h)
	soon := j.qtime <= now+max(2*deferMax, j.retryMillis())
	return j.state == stateDelayed && soon && s.queues[j.queue].pause&PauseIn == 0
}

// returnsFromDequeue reports whether DEQUEUE has taken a job out of the queue here, and it has yet to return.
func (s *protocol) returnsFromDequeue(now int64, h uint32) bool {
	j, c := s.slots.get(h), s.slots.copies(h)
	returns := now < j.qtime && j.qtime <= now+j.retryMillis()
	return s.isStandby(h) && j.state == stateSetAside && c.flags&flagsOfStandby == 0 && returns && !s.isHeldByPause(h)
}

// deferMax is how long a node waits for other holders at most, in milliseconds.
const deferMax = 8 * askAllBefore

// maxDeferrals is how often a node waits for other holders before it queues a job.
const maxDeferrals = 6

// deferralsSoFar returns how often this node has waited for others since it began to ask.
func (c *copies) deferralsSoFar() uint8 {
	if c.asked < askedOne {
		return 0
	}
	return c.deferrals()
}

// deferTo lets another holder queue the job first, if both ask at the same time and the other one wins the tie. It
// waits for a limited time only, because the other one may stop or have paused the queue. Then the nodes that waited for it
// must not all queue the job at once, so they take turns.
func (s *protocol) deferTo(now int64, h uint32, to uint16) {
	j, c := s.slots.get(h), s.slots.copies(h)
	// The other one's QUEUED may come too late for a node that is about to ask.
	aboutToAsk := (c.asked == askedNobody || c.asked == resting) && c.askTime(j.qtime) <= now+askAllBefore
	stillYields := c.waitsForAnswer() && c.deferrals() < maxDeferrals
	asking := aboutToAsk || stillYields || c.asked == inLine
	if !j.isActive() || j.retry == 0 || !asking || !s.winsTie(to, nodeset.Self, &j.id) {
		return
	}
	wait := int64(3 * askAllBefore) // the other node queues the job 2*askAllBefore after its question
	s.others(h).Without(to).Each(func(n uint16) bool {
		if s.winsTie(n, nodeset.Self, &j.id) {
			wait += askAllBefore
		}
		return wait < deferMax
	})
	s.reschedule(h, func() {
		if c.asked == inLine {
			j.retime(now)
		}
		c.setDeferrals(c.deferralsSoFar() + 1)
		c.asked = deferred
		if s.queues[j.queue].pause&PauseIn != 0 || s.awaitsOwner(h) { // it could not queue the job anyway, and must still give way afterwards
			c.setDeferrals(0)
		}
		j.prolong(now + wait)
	})
}

// goFirst is the other side of deferTo. If this node has asked only one holder so far, the loser of the tie may not know
// that it must wait. So it asks all now. In its turn, one late message would let both queue the job.
//
// Invariant: a question counts as the last one only if the job is due before the loser's wait ends.
func (s *protocol) goFirst(now int64, h uint32, loser uint16, fx *Effects) {
	switch j, c := s.slots.get(h), s.slots.copies(h); {
	case !j.isActive() || c.asked != askedOne || !s.winsTie(nodeset.Self, loser, &j.id):
	case j.qtime > now+askOneBefore:
		s.ask(now, h, s.others(h), fx)
	default:
		s.askHolders(now, h, c, fx)
	}
}
