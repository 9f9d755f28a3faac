package store

import (
	"cmp"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// When a job dies, comes back or gets another priority, the node where that happens tells the other holders (UPDATE).
// They answer with what they know (GOTUPDATE). A death or return is repeated until all holders have confirmed it,
// because a holder that does not know would deliver the job, or never deliver it again.

// informMax is the longest time between two attempts to inform holders, in milliseconds. After a partition they agree
// within it.
const informMax = 30_000

// announceUpdate begins to tell the holders of a job that it died or came back.
func (s *protocol) announceUpdate(now int64, h uint32, fx *Effects) {
	if s.others(h).Empty() || planted.Is(planted.UntoldDeath) {
		return
	}
	s.informHolders(now, h, nodeset.Of(nodeset.Self), fx)
}

// informHolders begins to tell the holders of a job that it died or came back, except those that know.
func (s *protocol) informHolders(now int64, h uint32, know nodeset.Set, fx *Effects) {
	a := s.slots.attributes(h)
	s.informed[h], a.informed = know, 0
	s.informNext(now, h, a, fx)
}

// informLater prepares to tell the other holders what the node from has told this one. That node tells them too, but it
// may be lost before all know. The job must not be scheduled.
func (s *protocol) informLater(now int64, h uint32, a *attributes, from uint16) {
	a.informAt, a.informed = 0, 0
	delete(s.informed, h)
	if know := nodeset.Of(nodeset.Self, from); !s.others(h).In(know) {
		s.informed[h], a.informAt = know, now+4*collectFirst+s.jitter()
	}
}

// informAgain prepares to tell nodes again that a job died or came back, if they hold it. They have restarted, and may
// have lost what they confirmed, or this node did not know them as holders.
func (s *protocol) informAgain(now int64, h uint32, nodes nodeset.Set) {
	j, a := s.slots.get(h), s.slots.attributes(h)
	if a == nil || a.generation == 0 || j.retry == 0 || j.state == stateAcked || s.others(h).And(nodes).Empty() {
		return
	}
	know, informing := s.informed[h]
	span := uint64(ackSoon) // they never heard of it
	if !informing {
		know, span = s.others(h), resumeSpan
	}
	s.reschedule(h, func() {
		s.informed[h], a.informed = know.Minus(nodes).With(nodeset.Self), 0
		a.informAt = now + int64(s.random()%span)
	})
}

// informNext tells the holders that have not confirmed a death or return yet. When all have, it ends.
func (s *protocol) informNext(now int64, h uint32, a *attributes, fx *Effects) {
	if a.informed >= giveUpTries {
		s.informed[h] = s.informed[h].Or(s.others(h).Minus(s.view.Known))
	}
	silent := s.others(h).Minus(s.informed[h])
	s.reschedule(h, func() {
		if silent.Empty() {
			a.informAt = 0
			delete(s.informed, h)
		} else {
			a.informAt = now + min(collectPause(a.informed), informMax) + s.jitter()
			a.informed = min(a.informed+1, 10)
		}
	})
	if s.sendUpdate(h, silent, fx); a.informed > 1 {
		s.sendFailure(h, silent, false, fx)
	}
}

// sendUpdate sends the attributes of a job.
func (s *protocol) sendUpdate(h uint32, to nodeset.Set, fx *Effects) {
	s.sendAfterAOF(to, new(s.updateOf(h)), fx)
}

func (s *protocol) updateOf(h uint32) wire.Update {
	j := s.slots.get(h)
	return wire.Update{ID: j.id, Counts: j.counts(), Attributes: s.attributesOf(h), Holders: s.holders(h)}
}

// onUpdate applies and answers an UPDATE.
//
// Invariant: holders that this node knows and the sender does not are told by this node.
func (s *protocol) onUpdate(now int64, from uint16, m *wire.Update, fx *Effects) {
	if !s.mergeReport(now, from, &report{id: m.ID, attributes: m.Attributes, counts: &m.Counts}, fx) {
		return
	}
	h := s.index.Find(&m.ID)
	switch {
	case h == 0:
		s.send(nodeset.Of(from), &wire.GotUpdate{Update: wire.Update{ID: m.ID}}, fx)
	case s.slots.get(h).state == stateAcked:
		s.answerAcked(now, h, nodeset.Of(from), from, fx)
	default:
		s.sendAfterAOF(nodeset.Of(from), &wire.GotUpdate{Update: s.updateOf(h), Known: true}, fx)
		if s.slots.get(h).retry == 0 {
			return // an at-most-once job has one holder
		}
		knew, told := s.others(h), m.Holders.With(from)
		s.learnHolders(h, from, told, fx)
		know := s.informed[h].With(nodeset.Self).With(from)
		switch more := knew.Minus(told).Minus(know); {
		case !more.Empty() && generationOf(m.Attributes) == 0: // a priority is told once
			s.sendUpdate(h, more, fx)
		case !more.Empty():
			s.informHolders(now, h, know, fx) // also those that the sender knows: it may be lost before it has told them
		case !s.informed[h].Empty():
			s.informed[h] = know
		}
	}
}

// onGotUpdate is called when a node answers an UPDATE.
//
// Invariant: a holder counts as informed only if it has this node's generation, or does not know the job.
func (s *protocol) onGotUpdate(now int64, from uint16, m *wire.GotUpdate, fx *Effects) {
	h := s.index.Find(&m.ID)
	if h == 0 {
		return
	}
	if m.Known {
		s.mergeReport(now, from, &report{id: m.ID, attributes: m.Attributes, counts: &m.Counts}, fx)
	} else if s.slots.get(h).state != stateAcked {
		s.sendCheck(h, s.confirmed(h).And(nodeset.Of(from)), fx)
	}
	if m.Known && s.slots.get(h).state == stateDead && s.pending(h).Has(from) { // it has a copy by now, and may be the one that counts the job
		s.learnHolders(h, from, nodeset.Of(from), fx)
	}
	know, informing := s.informed[h]
	behind := m.Known && generationOf(m.Attributes) != s.generation(h)
	if !informing || behind {
		return
	}
	if s.slots.get(h).retry > 0 && m.Known {
		s.learnHolders(h, from, m.Holders, fx)
	}
	s.informed[h] = know.With(from)
	if s.others(h).In(s.informed[h]) {
		s.informNext(now, h, s.slots.attributes(h), fx)
	}
}

// generationOf returns the generation of a job with these attributes, which may be nil.
func generationOf(a *wire.Attributes) uint32 {
	if a == nil {
		return 0
	}
	return a.Generation
}

// report is what a message says about the attributes of its job.
type report struct {
	id          jobid.ID
	attributes  *wire.Attributes // nil: the sender knows of none
	counts      *wire.Counts     // nil: the message has none
	copy        *wire.Copy       // nil: the message does not bring the job
	freshReason bool             // a failure has just caused it, so its reason is the latest
	newFailures bool             // set by mergeReport: the sender has counted more failed deliveries than this node had
}

// mergeReport takes over attributes from a message that are newer than those here. It returns false if the sender is
// behind, and sends it an UPDATE then.
//
// Invariant: the generation of a job never falls, and what a message says about a job's location counts only within it.
func (s *protocol) mergeReport(now int64, from uint16, r *report, fx *Effects) (current bool) {
	if s.limiters.inUse && r.counts != nil {
		s.noteReportedFailure(now, r)
	}
	if r.attributes == nil && s.slots.attributed == 0 {
		return true
	}
	h := s.index.Find(&r.id)
	if h == 0 || s.slots.get(h).state == stateAcked {
		return true
	}
	if r.copy != nil && r.attributes != nil {
		s.mergeCopy(now, r.copy, fx)
	}
	s.compareRevision(now, from, h, revisionOf(r.attributes), fx)
	if r.attributes != nil {
		s.receiveYield(now, h, r.attributes.Yield, fx)
		if s.setHistory(h, r.attributes.History) {
			s.journalHistory(h, fx)
		}
	}
	switch own, its := s.generation(h), generationOf(r.attributes); {
	case its > own:
		s.adoptGeneration(now, h, from, r, fx)
	case its < own:
		if s.slots.get(h).retry > 0 {
			s.addHolders(h, nodeset.Of(from), fx)
		}
		s.sendUpdate(h, nodeset.Of(from), fx)
		return false
	case r.attributes != nil:
		s.mergeAttributes(h, r, fx)
	}
	return true
}

// noteReportedFailure tells the breaker if a delivery by another node has failed: one from before the limits, or by an earlier leader.
func (s *protocol) noteReportedFailure(now int64, r *report) {
	h := s.index.Find(&r.id)
	if h == 0 || generationOf(r.attributes) < s.generation(h) {
		return
	}
	died := isDead(generationOf(r.attributes)) && !s.hasCrashedTooOften(h) // BURY raises no count, and the breaker ignores crashes
	if j := s.slots.get(h); died || r.counts.Nacks > j.nacks || r.counts.Redeliveries > j.redeliveries {
		s.noteOutcome(now, h, false)
	}
}

// adoptGeneration takes over the attributes of a later generation.
func (s *protocol) adoptGeneration(now int64, h uint32, from uint16, r *report, fx *Effects) {
	j, c := s.slots.get(h), s.slots.copies(h)
	jobs := s.queues[j.queue].jobs
	if j.state == stateQueued {
		jobs.Delete(h) // it may get another place
	}
	wasKicked := r.attributes.Generation/2 > s.generation(h)/2
	var a *attributes
	s.reschedule(h, func() {
		a = s.addAttributes(h)
		priority, changes := a.priority, a.priorityChanges
		s.setAttributes(h, r.attributes)
		if changes > a.priorityChanges {
			a.priority, a.priorityChanges = priority, changes
		}
		a.flags &^= attrDelivered
		s.informLater(now, h, a, from)
		switch {
		case r.counts != nil:
			j.nacks, j.redeliveries = r.counts.Nacks, r.counts.Redeliveries
		case !isDead(a.generation): // the counts began again when the job came back
			j.nacks, j.redeliveries = 0, 0
		}
	})
	if j.state == stateQueued {
		jobs.Load(h)
	}
	switch dead := isDead(a.generation); {
	case j.state == stateWaitRepl, j.isSpent():
	case dead && j.state != stateDead:
		s.markDead(now, h)
		s.end(h, wire.Died, false, fx)
	case !dead && j.state == stateDead:
		s.revive(now, h)
	case !dead:
		s.forgetLocation(now, h, j, c)
	}
	if c != nil && wasKicked && j.isActive() && j.retry > 0 {
		c.node = from // it knows better than this node where the job is
		c.number = 0  // it may have missed the last numbers of the earlier generation
	}
	if wasKicked {
		s.renewTTL(now, h, fx)
	}
	s.journalStateAndAttributes(h, true, fx)
}

// forgetLocation is called when a job died and came back without this node knowing. Nobody knows where the job is now.
func (s *protocol) forgetLocation(now int64, h uint32, j *slot, c *copies) {
	if j.retry == 0 || c == nil {
		return
	}
	if j.state == stateQueued {
		s.takeFromQueue(now, h, j)
	}
	s.reschedule(h, func() { s.becomeUnplaced(now, h) })
}

// mergeAttributes takes over newer attributes of the same generation.
func (s *protocol) mergeAttributes(h uint32, r *report, fx *Effects) {
	its, a := r.attributes, s.addAttributes(h) // even the defaults say something: WITHTRIES has begun to count
	was := *a
	if v := a.view(&s.arena); its.Extended() { // this copy may have come from version 0.2, or the job may have died at two nodes
		s.setExtension(h, a, max(v.Keep, its.Keep), max(v.DiedAt, its.DiedAt))
	}
	r.newFailures = its.Tries > a.tries
	if latest := r.newFailures || r.freshReason || a.reasonLen == 0; latest && len(its.Reason) > 0 {
		s.setReason(h, a, its.Reason)
	}
	if r.newFailures { // that node may have counted this very delivery, and a try too few is better than an early death
		a.flags &^= attrDelivered
	}
	a.tries = max(a.tries, its.Tries)
	if cmp.Or(cmp.Compare(its.PriorityChanges, a.priorityChanges), cmp.Compare(a.priority, its.Priority)) > 0 {
		s.setPriority(h, its.Priority, its.PriorityChanges)
	}
	if *a != was {
		s.journalStateAndAttributes(h, false, fx)
	}
}

// resumeSpan is the time over which Resume spreads the work, in milliseconds.
const resumeSpan = 2000
