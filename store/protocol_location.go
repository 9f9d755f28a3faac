package store

// Only one holder of a job should have it in its queue or at a consumer. Before another holder queues its copy, it asks
// (WILLQUEUE). The node that has the job answers with a statement: QUEUED, or LEASED with the time that is left. A
// holder passes on what it heard about a third node. replication/DESIGN.md has an example and the rules.

// askAllEvery is how often all holders are asked at once instead of one: each eighth time. After a partition, different
// holders may know different nodes that have the job.
const askAllEvery = 8

// askHolders asks the other holders whether one of them has the job, before it is queued here.
func (s *protocol) askHolders(now int64, h uint32, j *slot, c *copies, fx *Effects) {
	to := s.others(h)
	next := askedAll
	if c.asked == askedNobody && c.node != Self && to.Has(c.node) {
		next = askedOne
		if s.random()%askAllEvery != 0 {
			to = SetOf(c.node)
		}
	}
	s.reschedule(h, func() {
		c.asked = next
		j.qtime = max(j.qtime, now+askAllBefore) // they need time to answer
	})
	s.send(now, to, false, &Message{Kind: MsgWillQueue, ID: j.id, Number: c.number, Attributes: s.attributesWithoutReason(h)}, fx)
}

// onWillQueue answers a node that is about to queue a job.
func (s *protocol) onWillQueue(now int64, from uint16, m *Message, fx *Effects) {
	h := s.index.find(&m.ID)
	if h == 0 {
		if m.Flags&FlagCheck != 0 && s.view.Complete {
			s.send(now, SetOf(from), true, &Message{Kind: MsgDropped, Flags: FlagCheck, ID: m.ID}, fx)
		}
		return
	}
	j := s.slots.get(h)
	if j.state == Acked {
		s.answerAcked(now, h, SetOf(from), from, fx)
		return
	}
	if !s.holders(h).Has(from) { // other holders may not know it either, and queue the job at the same time
		s.hearHolders(now, h, from, SetOf(from), fx)
	}
	c := s.slots.copies(h)
	switch {
	case j.state == Queued, j.state == WaitRepl: // in WaitRepl it will be queued here soon
		c.observe(m.Number)
		c.setOwn(locationQueued)
		s.sendQueued(now, h, s.others(h), 0, fx)
	case c.leased(j, now):
		s.restateLease(now, h, m.Number, s.others(h), fx)
	case m.Flags&FlagSearch != 0 && (c.location == locationUnknown || c.node == Self || c.node == from || c.until <= now):
		s.answerSearch(now, h, from, fx)
	case m.Flags&FlagSearch != 0 && c.location == locationQueued && s.pending(h).Has(c.node):
		s.answerSearch(now, h, from, fx) // the job may never have arrived there; the sender asks that node itself
	case s.delayEndsSoon(now, h): // then this node may queue the job without telling anybody
		c.observe(m.Number)
		c.number++
		s.sendQueued(now, h, SetOf(from), 0, fx)
	default:
		known := c.location != locationUnknown && c.node != Self && c.node != from && c.until > now
		if known {
			s.forwardStatement(now, h, c, SetOf(from), fx)
		}
		if !known || !later(c.number, m.Number) { // otherwise the answer tells from something new, and it will wait
			s.deferTo(now, h, from)
		}
	}
}

// delayEndsSoon reports whether this node may queue a delayed job before a holder that asks now has done so.
func (s *protocol) delayEndsSoon(now int64, h uint32) bool {
	j := s.slots.get(h)
	return j.flags&flagQueuedOnce == 0 && s.class(h) == ClassDelayed && j.qtime <= now+2*deferMax && s.queues[j.queue].pause&PauseIn == 0
}

// deferMax is how long a node waits for other holders at most, in milliseconds.
const deferMax = 8 * askAllBefore

// deferTo lets another holder queue the job first, if both ask at the same time and the other one wins the tie. It
// waits for a limited time only, because the other one may stop or have paused the queue. Then the nodes that waited for it
// must not all queue the job at once, so they take turns.
func (s *protocol) deferTo(now int64, h uint32, to uint16) {
	j, c := s.slots.get(h), s.slots.copies(h)
	if j.state != Active || j.retry == 0 || c.asked != askedOne && c.asked != askedAll || !s.winsTie(to, Self, &j.id) {
		return
	}
	wait := int64(3 * askAllBefore) // the other node queues the job 2*askAllBefore after its question
	s.others(h).Without(to).Each(func(n uint16) bool {
		if s.winsTie(n, Self, &j.id) {
			wait += askAllBefore
		}
		return wait < deferMax
	})
	s.reschedule(h, func() {
		if c.asked == askedAll {
			c.asked = deferred
		} else {
			c.asked = deferredEarly // all are still to be asked, since only the other node may get the answer
		}
		j.qtime = max(j.qtime, now+wait)
	})
}

// sendQueued tells nodes that a job is in the queue here.
func (s *protocol) sendQueued(now int64, h uint32, to Set, flags uint8, fx *Effects) {
	j, c := s.slots.get(h), s.slots.copies(h)
	m := &Message{
		Kind: MsgQueued, Flags: flags, ID: j.id, Who: Self, Number: c.number, Left: int64(j.retry) * 1000, Nacks: j.nacks, Extra: j.extra,
		Attributes: s.attributesWithoutReason(h),
	}
	if flags&FlagForced != 0 {
		m.Attributes = s.attributesOf(h)
	}
	s.send(now, to, false, m, fx)
}

// sendLeased tells nodes that a consumer of this node has a job, or that the job backs off here. k is MsgLeased or
// MsgWorking.
func (s *protocol) sendLeased(now int64, h uint32, to Set, k Kind, fx *Effects) {
	j, c := s.slots.get(h), s.slots.copies(h)
	m := &Message{
		Kind: k, ID: j.id, Who: Self, Number: c.number, Left: j.qtime - now, Holders: s.holders(h), Attributes: s.attributesOf(h),
	}
	if m.Attributes != nil && m.Attributes.BackingOff {
		m.Flags, m.Nacks, m.Extra = FlagBackingOff, j.nacks, j.extra
	}
	s.send(now, to, false, m, fx)
}

// restateLease tells nodes that a consumer of this node still has a job, with a newer number than that of the statement
// that said otherwise.
func (s *protocol) restateLease(now int64, h uint32, number uint32, to Set, fx *Effects) {
	c := s.slots.copies(h)
	c.observe(number)
	c.setOwn(locationLeased)
	s.sendLeased(now, h, to, MsgLeased, fx)
}

// forwardStatement tells nodes what this node heard about another one. The time since then is taken off.
func (s *protocol) forwardStatement(now int64, h uint32, c *copies, to Set, fx *Effects) {
	j := s.slots.get(h)
	m := &Message{
		Kind: MsgQueued, ID: j.id, Who: c.node, Number: c.number, Left: c.until - now, Nacks: j.nacks, Extra: j.extra, Holders: s.holders(h),
		Attributes: s.attributesWithoutReason(h),
	}
	if c.location == locationLeased {
		m.Kind = MsgLeased
		if m.Left > int64(j.retry)*1000 {
			m.Flags = FlagBackingOff
		}
	}
	s.send(now, to, false, m, fx)
}

// onStatement is called when a node says where a job is: QUEUED, LEASED or WORKING.
func (s *protocol) onStatement(now int64, from uint16, m *Message, fx *Effects) {
	h := s.index.find(&m.ID)
	if h == 0 || m.Who == Self {
		return
	}
	j := s.slots.get(h)
	if j.state == WaitRepl {
		s.onGotJob(now, from, m, fx) // a node that has the job queued also holds it
		if h = s.index.find(&m.ID); h == 0 || j.state == WaitRepl {
			return
		}
	}
	if j.state == Acked {
		s.answerAcked(now, h, SetOf(from), from, fx)
		return
	}
	s.hearHolders(now, h, from, m.Holders.With(m.Who), fx)
	if j.state == Dead {
		return
	}
	// More Nacks mean that the consumer of this node's delivery said NACK at the other node. There are two exceptions: the
	// message is about an earlier delivery (it has fewer Extra), or about one by another node, which counted the failure.
	c, nacked := s.slots.copies(h), m.Nacks > j.nacks && m.Extra >= j.extra && (m.Attributes == nil || !m.Attributes.newFailures)
	if m.Kind == MsgQueued {
		s.onQueued(now, from, m, h, fx)
	} else {
		s.onLeased(now, from, m, h, fx)
	}
	if c.node != Self && j.state == Active {
		s.leaseReplaced(now, h, nacked, m.Who, fx)
	}
}

// onLeased is called when a consumer of another node has a job, or the job backs off there.
func (s *protocol) onLeased(now int64, from uint16, m *Message, h uint32, fx *Effects) {
	j, c := s.slots.get(h), s.slots.copies(h)
	j.nacks, j.extra = max(j.nacks, m.Nacks), max(j.extra, m.Extra)
	switch own := c.leased(j, now); {
	case m.Kind == MsgLeased && own && c.asked < askedAll: // the own lease counts until this node asks
	case j.state == Queued:
		s.resolveConflict(now, h, from, m, locationLeased, fx)
	default:
		s.acceptStatement(now, h, from, m, locationLeased, own && from == m.Who, fx)
	}
}

// onQueued is called when a job is in the queue of another node.
func (s *protocol) onQueued(now int64, from uint16, m *Message, h uint32, fx *Effects) {
	j, c := s.slots.get(h), s.slots.copies(h)
	// A client may end the lease from another node, unless this node has counted its command before: then the lease is
	// newer.
	forced := m.Flags&FlagForced != 0 && (m.Nacks > j.nacks || m.Extra > j.extra || !c.leased(j, now))
	j.nacks, j.extra = max(j.nacks, m.Nacks), max(j.extra, m.Extra)
	switch {
	case !forced && c.leased(j, now):
		if from == m.Who {
			s.restateLease(now, h, m.Number, SetOf(from), fx)
		}
	case j.state == Queued:
		s.resolveConflict(now, h, from, m, locationQueued, fx)
	default:
		switch {
		case c.node == Self:
			s.reschedule(h, func() { c.location = locationUnknown }) // the lease has ended
		case forced && from == m.Who && c.node != from && c.until > now:
			s.send(now, SetOf(c.node), false, m, fx) // the sender may not know that node
		}
		s.acceptStatement(now, h, from, m, locationQueued, forced, fx)
	}
}

// resolveConflict is called when another node says that it has a job that is queued here. If the statement comes from
// that node itself and is newer, the job leaves the queue here. Otherwise the other node is told that this one has it.
func (s *protocol) resolveConflict(now int64, h uint32, from uint16, m *Message, l location, fx *Effects) {
	switch j := s.slots.get(h); {
	case from != m.Who && m.Flags&FlagForced != 0:
		s.sendQueued(now, h, SetOf(m.Who), 0, fx)
	case from != m.Who:
	case s.isNewer(h, from, m):
		s.takeFromQueue(now, h, j)
		s.acceptStatement(now, h, from, m, l, true, fx)
		s.logState(h, true, fx)
	default:
		s.sendQueued(now, h, SetOf(from), 0, fx)
	}
}

// isNewer reports whether a statement replaces what this node knows about the location of a job.
func (s *protocol) isNewer(h uint32, from uint16, m *Message) bool {
	switch c := s.slots.copies(h); {
	case from == m.Who && (c.location == locationUnknown || c.node != Self && c.waitsForAnswer()):
		return true // this is the answer that the node waits for
	case m.Number != c.number:
		return later(m.Number, c.number)
	case c.location == locationUnknown:
		return true
	case m.Who == c.node:
		return from == m.Who // the node itself may say that there is more time
	default:
		return s.winsTie(m.Who, c.node, &m.ID)
	}
}

// winsTie reports whether node a keeps a job and node b gives it up, if nothing else decides.
func (s *protocol) winsTie(a, b uint16, id *ID) bool {
	return greaterFor(s.limits.Nodes.ID(a), s.limits.Nodes.ID(b), id)
}

// acceptStatement notes where an active job is, and waits until the statement has expired. It ignores a stale
// statement, unless force is set. Acting on stale statements would let two nodes ask each other again and again.
func (s *protocol) acceptStatement(now int64, h uint32, from uint16, m *Message, l location, force bool, fx *Effects) {
	j, c := s.slots.get(h), s.slots.copies(h)
	left := min(m.Left, int64(j.retry)*1000)
	if m.Flags&FlagBackingOff != 0 {
		left = m.Left
	}
	until := min(now+left, maxTime-4*askOneBefore)
	if j.retry == 0 || until <= now || !force && !s.isNewer(h, from, m) {
		return
	}
	c.observe(m.Number)
	c.flags &^= flagLost | flagWasQueued
	// After a restart, this node must not claim a lease again, or take the job for one that is still delayed.
	news := c.location == locationLeased && c.node == Self || j.flags&flagQueuedOnce == 0
	s.reschedule(h, func() {
		j.flags |= flagQueuedOnce
		c.location, c.node, c.until, c.asked = l, m.Who, until, askedNobody
		if a := s.slots.attributes(h); a != nil {
			a.flags &^= attrBackingOff
		}
		j.qtime = until + s.jitter()
		if l == locationLeased {
			j.qtime += 2 * askOneBefore // that node queues the job when the lease ends
		}
	})
	if news {
		s.logState(h, false, fx)
	}
}

// onEnqueue queues a job that another node hands over, after its delay.
func (s *protocol) onEnqueue(now int64, m *Message, fx *Effects) {
	h := s.index.find(&m.ID)
	if h == 0 {
		return
	}
	j, c := s.slots.get(h), s.slots.copies(h)
	switch paused := s.queues[j.queue].pause&PauseIn != 0; {
	case j.state != Active || c != nil && c.leased(j, now):
		return
	case j.retry > 0 && paused:
		return // it is queued when its time is up
	case c != nil && c.flags&flagMoved != 0:
		s.takeBack(h, j, c)
	case j.retry == 0 && j.flags&flagDelivered != 0:
		return
	}
	if c != nil {
		c.observe(m.Number)
	}
	if isDead(s.generation(h)) {
		s.markDead(now, h)
		s.logStateAndAttributes(h, true, fx)
		return
	}
	if m.Left <= 0 {
		s.enqueue(now, h, j, byMove, fx)
		return
	}
	s.reschedule(h, func() {
		j.flags &^= flagQueuedOnce
		j.qtime = min(now+m.Left, maxTime-1)
		if c != nil {
			c.asked = askNever
		}
	})
	s.logState(h, true, fx)
}
