package store

import "github.com/disqo/disqo/store/planted"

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
	s.informHolders(now, h, SetOf(Self), fx)
}

// informHolders begins to tell the holders of a job that it died or came back, except those that know.
func (s *protocol) informHolders(now int64, h uint32, know Set, fx *Effects) {
	a := s.slots.attributes(h)
	s.informed[h], a.informed = know, 0
	s.informNext(now, h, a, fx)
}

// informLater prepares to tell the other holders what the node from has told this one. That node tells them too, but it
// may be lost before all know. The job must not be scheduled.
func (s *protocol) informLater(now int64, h uint32, a *attributes, from uint16) {
	a.informAt, a.informed = 0, 0
	delete(s.informed, h)
	if know := SetOf(Self, from); !s.others(h).In(know) {
		s.informed[h], a.informAt = know, now+4*collectFirst+s.jitter()
	}
}

// informAgain prepares to tell nodes again that a job died or came back, if they hold it. They have restarted, and may
// have lost what they confirmed, or this node did not know them as holders.
func (s *protocol) informAgain(now int64, h uint32, nodes Set) {
	j, a := s.slots.get(h), s.slots.attributes(h)
	if a == nil || a.generation == 0 || j.retry == 0 || j.state == Acked || s.others(h).And(nodes).Empty() {
		return
	}
	know, informing := s.informed[h]
	span := uint64(ackSoon) // they never heard of it
	if !informing {
		know, span = s.others(h), resumeSpan
	}
	s.reschedule(h, func() {
		s.informed[h], a.informed = know.Minus(nodes).With(Self), 0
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
	s.sendUpdate(now, h, silent, MsgUpdate, fx)
}

// sendUpdate sends the attributes of a job. k is MsgUpdate or MsgGotUpdate.
func (s *protocol) sendUpdate(now int64, h uint32, to Set, k Kind, fx *Effects) {
	j := s.slots.get(h)
	s.send(now, to, true, &Message{
		Kind: k, Flags: FlagKnown, ID: j.id, Nacks: j.nacks, Extra: j.extra, Holders: s.holders(h), Attributes: s.attributesOf(h),
	}, fx)
}

// onUpdate answers an UPDATE; matchGeneration has applied it already. If this node knows holders that the sender does
// not know, it tells them.
func (s *protocol) onUpdate(now int64, from uint16, m *Message, fx *Effects) {
	h := s.index.find(&m.ID)
	switch {
	case h == 0:
		s.send(now, SetOf(from), false, &Message{Kind: MsgGotUpdate, ID: m.ID}, fx)
	case s.slots.get(h).state == Acked:
		s.answerAcked(now, h, SetOf(from), from, fx)
	default:
		s.sendUpdate(now, h, SetOf(from), MsgGotUpdate, fx)
		if s.slots.get(h).retry == 0 {
			return // an at-most-once job has one holder
		}
		knew, told := s.others(h), m.Holders.With(from)
		s.hearHolders(now, h, from, told, fx)
		know := s.informed[h].With(Self).With(from)
		switch more := knew.Minus(told).Minus(know); {
		case !more.Empty() && m.generation() == 0: // a priority is told once
			s.sendUpdate(now, h, more, MsgUpdate, fx)
		case !more.Empty():
			s.informHolders(now, h, know, fx) // also those that the sender knows: it may be lost before it has told them
		case !s.informed[h].Empty():
			s.informed[h] = know
		}
	}
}

// onGotUpdate is called when a node answers an UPDATE: it knows now, or does not know the job.
func (s *protocol) onGotUpdate(now int64, from uint16, m *Message, fx *Effects) {
	h := s.index.find(&m.ID)
	if h == 0 {
		return
	}
	if m.Flags&FlagKnown == 0 && s.slots.get(h).state != Acked {
		s.sendCheck(now, h, s.confirmed(h).And(SetOf(from)), fx)
	}
	know, informing := s.informed[h]
	if !informing || m.Flags&FlagKnown != 0 && m.generation() != s.generation(h) {
		return
	}
	if s.slots.get(h).retry > 0 && m.Flags&FlagKnown != 0 {
		s.hearHolders(now, h, from, m.Holders, fx)
	}
	s.informed[h] = know.With(from)
	if s.others(h).In(s.informed[h]) {
		s.informNext(now, h, s.slots.attributes(h), fx)
	}
}

// generation returns the generation of the job that a message is about.
func (m *Message) generation() uint32 {
	if m.Attributes == nil {
		return 0
	}
	return m.Attributes.Generation
}

// generationKinds are the messages that count only within the generation of their job.
const generationKinds = 1<<MsgReplJob | 1<<MsgEnqueue | 1<<MsgWillQueue | 1<<MsgQueued | 1<<MsgLeased | 1<<MsgWorking | 1<<MsgYourJob |
	1<<MsgUpdate | 1<<MsgGotUpdate

// matchGeneration takes over attributes from a message that are newer than those here. It returns false if the sender
// is behind: then the sender is told, and the rest of the message does not count.
func (s *protocol) matchGeneration(now int64, from uint16, m *Message, fx *Effects) bool {
	if generationKinds>>m.Kind&1 == 0 || m.Attributes == nil && s.slots.attributed == 0 {
		return true
	}
	h := s.index.find(&m.ID)
	if h == 0 || s.slots.get(h).state == Acked {
		return true
	}
	switch own, its := s.generation(h), m.generation(); {
	case its > own:
		s.adoptGeneration(now, h, from, m, fx)
	case its < own:
		if m.Kind != MsgGotUpdate || m.Flags&FlagKnown != 0 {
			if s.slots.get(h).retry > 0 {
				s.addHolders(h, SetOf(from), fx)
			}
			s.sendUpdate(now, h, SetOf(from), MsgUpdate, fx)
		}
		return m.Kind == MsgReplJob || m.Kind == MsgGotUpdate
	case m.Attributes != nil:
		s.mergeAttributes(h, m, fx)
	}
	return true
}

// adoptGeneration takes over the attributes of a later generation.
func (s *protocol) adoptGeneration(now int64, h uint32, from uint16, m *Message, fx *Effects) {
	j, c := s.slots.get(h), s.slots.copies(h)
	jobs := s.queues[j.queue].jobs
	if j.state == Queued {
		jobs.Delete(h) // it may get another place
	}
	var a *attributes
	s.reschedule(h, func() {
		a = s.addAttributes(h)
		priority, changes := a.priority, a.priorityChanges
		s.setAttributes(h, m.Attributes)
		if changes > a.priorityChanges {
			a.priority, a.priorityChanges = priority, changes
		}
		a.flags &^= attrDelivered | attrBackingOff
		s.informLater(now, h, a, from)
		switch {
		case (partsOf(m.Kind)&partCounts) != 0 || m.Flags&FlagBackingOff != 0:
			j.nacks, j.extra = m.Nacks, m.Extra
		case !isDead(a.generation): // the counts began again when the job came back
			j.nacks, j.extra = 0, 0
		}
	})
	if j.state == Queued {
		jobs.Load(h)
	}
	switch dead := isDead(a.generation); {
	case j.state == WaitRepl, c != nil && c.flags&flagMoved != 0, j.retry == 0 && j.flags&flagDelivered != 0:
	case dead && j.state != Dead:
		s.markDead(now, h)
		s.end(now, h, Died, false, fx)
	case !dead && j.state == Dead:
		s.revive(now, h)
	case !dead:
		s.forgetLocation(now, h, j, c)
	}
	s.logStateAndAttributes(h, true, fx)
}

// forgetLocation is called when a job died and came back without this node knowing. Nobody knows where the job is now.
func (s *protocol) forgetLocation(now int64, h uint32, j *slot, c *copies) {
	if j.retry == 0 || c == nil {
		return
	}
	if j.state == Queued {
		s.takeFromQueue(now, h, j)
	}
	s.reschedule(h, func() {
		j.qtime = min(now+int64(j.retry)*1000+s.jitter()+askOneBefore, maxTime-1)
		c.location, c.asked = locationUnknown, askedNobody
	})
}

// mergeAttributes takes over newer attributes of the same generation.
func (s *protocol) mergeAttributes(h uint32, m *Message, fx *Effects) {
	its, a := m.Attributes, s.slots.attributes(h)
	if a == nil {
		if its.Plain() {
			return
		}
		a = s.addAttributes(h)
	}
	was := *a
	if !its.withoutReason && len(its.Reason) > 0 && (its.Tries > a.tries || a.reasonLen == 0 || m.Flags&(FlagForced|FlagBackingOff) != 0) {
		s.setReason(h, a, its.Reason)
	}
	its.newFailures = its.Tries > a.tries
	if its.newFailures && m.Kind != MsgQueued && (partsOf(m.Kind)&partCounts == 0 || m.Nacks > s.slots.get(h).nacks) {
		// Another consumer had the job too. The NACKs of these failures are taken over only with the next QUEUED, where they
		// would look like one for the delivery by this node.
		a.flags &^= attrDelivered
	}
	a.tries = max(a.tries, its.Tries)
	if its.PriorityChanges > a.priorityChanges || its.PriorityChanges == a.priorityChanges && its.Priority < a.priority {
		s.setPriority(h, its.Priority, its.PriorityChanges)
	}
	if *a != was {
		s.logStateAndAttributes(h, false, fx)
	}
}
