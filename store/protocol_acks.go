package store

import "github.com/disqo/disqo/store/planted"

// An acknowledged job is kept without its body until all other holders know. They are told by SETACK, answer with
// GOTACK, and then DELJOB lets them forget the job. SETACK has the set of holders. A node that knows more holders than
// the sender tells these too, so none is left out.

const (
	// The time between two attempts to tell the holders, in milliseconds. It doubles from the first to the longest.
	collectFirst = 1000
	collectMax   = 180_000
	// After so many attempts, half a minute, a holder that is not a member of the cluster is given up. Gossip would have
	// told about it by then.
	giveUpTries = 5
)

// collectPause returns the time until the next attempt after so many.
func collectPause(tries uint8) int64 { return min(collectMax, int64(collectFirst)<<tries) }

// acknowledge makes a job an acknowledged one, and begins to tell the other holders.
func (s *protocol) acknowledge(now int64, h uint32, j *slot, fx *Effects) {
	s.acknowledgeMoved(now, h, j, ID{}, fx)
}

// acknowledgeMoved is acknowledge for a job that was moved to another queue, if there is a successor.
func (s *protocol) acknowledgeMoved(now int64, h uint32, j *slot, successor ID, fx *Effects) {
	if s.markAcked(now, h, j, successor, fx) {
		s.collect(now, h, fx)
	}
}

// discard ends a job that was deleted. To other holders that is an acknowledgement.
func (s *protocol) discard(now int64, h uint32, fx *Effects) {
	if s.markDiscarded(now, h, fx) {
		s.collect(now, h, fx)
	}
}

// markDiscarded is markAcked for a job that was deleted.
func (s *protocol) markDiscarded(now int64, h uint32, fx *Effects) bool {
	j := s.slots.get(h)
	s.noteDeleted(now, h, fx)
	s.freeKey(&j.id, fx)
	return s.markAcked(now, h, j, ID{}, fx)
}

// noteDeleted notes that a job ends because it was deleted.
func (s *protocol) noteDeleted(now int64, h uint32, fx *Effects) {
	s.end(now, h, Gone, false, fx)
	if s.keys.byID[s.slots.get(h).id] != nil {
		s.noteNamelessEnd(now)
	}
	if c := s.slots.copies(h); c != nil {
		c.flags |= flagDeleted
	}
}

// deletedFlag returns FlagDeleted for a job that was deleted or moved. Every SETACK and DELJOB about such a job needs it,
// or the receiver reports the job as done.
func (s *jobTable) deletedFlag(h uint32) uint8 {
	if c := s.slots.copies(h); c != nil && c.flags&flagDeleted != 0 {
		return FlagDeleted
	}
	return 0
}

// sendDelJob tells nodes to forget a job.
func (s *protocol) sendDelJob(now int64, to Set, id *ID, flags uint8, fx *Effects) {
	s.send(now, to, true, &Message{Kind: MsgDelJob, Flags: flags, ID: *id}, fx)
}

// markAcked makes a job an acknowledged one. If no other node holds the job, it removes the job and returns false.
func (s *protocol) markAcked(now int64, h uint32, j *slot, successor ID, fx *Effects) bool {
	outcome, added, deleted := Done, error(nil), uint16(0)
	if successor != (ID{}) {
		outcome, added, deleted = Gone, ErrRemoved, flagDeleted // it is not done, and may have too few copies
	}
	s.end(now, h, outcome, false, fx)
	s.notifyAdder(h, added, fx)
	if j.state == Queued {
		s.takeFromQueue(now, h, j)
	}
	if s.others(h).Empty() {
		s.drop(now, h, fx)
		return false
	}
	c := s.slots.copies(h)
	s.reschedule(h, func() {
		c.flags = c.flags&(flagPresent|flagWide|flagExternal|flagDeleted) | deleted
		c.tries, c.actAt, c.location = 0, now+2*collectFirst+s.jitter(), locationUnknown
	})
	s.setPending(h, s.others(h))
	s.toAcked(h, j, successor, fx)
	return true
}

// collect tells the holders that do not know yet that a job is acknowledged. When all know, it forgets the job.
func (s *protocol) collect(now int64, h uint32, fx *Effects) {
	j, c := s.slots.get(h), s.slots.copies(h)
	if c.tries >= giveUpTries {
		s.setHolders(h, s.holders(h).And(s.view.Known.With(Self)))
	}
	pending := s.pending(h)
	if pending.Empty() {
		id, deleted, astray := j.id, s.deletedFlag(h), c.flags&flagAstray != 0
		s.sendDelJob(now, s.others(h), &id, deleted, fx)
		s.drop(now, h, fx)
		if astray {
			s.keepOrphanAck(now, &id, ack{deleted: deleted}, fx)
		}
		return
	}
	s.sendAcked(now, h, pending, fx)
	s.reschedule(h, func() {
		c.actAt = now + collectPause(c.tries) + s.jitter()
		if planted.Is(planted.NoRetryOfSetAck) {
			c.actAt = j.etime
		}
		c.tries = min(c.tries+1, 10)
	})
}

// collectInTurn is collect for jobs of which there may be very many at once; see pace.go.
func (s *protocol) collectInTurn(now int64, h uint32, fx *Effects) {
	if at := s.ackPace.turn(now); at > now {
		s.reschedule(h, func() { s.slots.copies(h).actAt = at })
		return
	}
	s.collect(now, h, fx)
}

// onSetAck is called when a node says that a job is acknowledged, or was moved: then the message has the job with its
// new id. A message without holders comes from a node that does not know the job.
func (s *protocol) onSetAck(now int64, from uint16, m *Message, fx *Effects) {
	h := s.index.find(&m.ID)
	orphan := m.Holders.Empty()
	if h == 0 {
		s.onSetAckOfUnknown(now, from, m, orphan, fx)
		return
	}
	gotAck := &Message{Kind: MsgGotAck, Flags: FlagKnown, ID: m.ID}
	if orphan && m.Token != 0 && s.Outdated(&m.ID, m.Token) { // another consumer has the job by now
		s.send(now, SetOf(from), true, gotAck, fx)
		return
	}
	j, knew := s.slots.get(h), s.holders(h)
	inFlight := s.copyInFlight(h, from)
	changed := !orphan && s.setHolders(h, knew.Or(m.Holders).With(from))
	if j.state != Acked {
		if m.Flags&FlagDeleted != 0 {
			s.noteDeleted(now, h, fx)
		}
		var successor ID
		if m.Job != nil {
			successor = m.Job.ID
		}
		if !s.markAcked(now, h, j, successor, fx) {
			s.send(now, SetOf(from), true, gotAck, fx)
			return
		}
	} else if changed {
		s.logJob(h, fx)
	}
	if !orphan && !knew.In(m.Holders.With(from).With(Self)) {
		s.collect(now, h, fx)
		return
	}
	if !orphan || !s.view.Ending { // without an answer, the sender of an orphan keeps the acknowledgement
		s.send(now, SetOf(from), true, gotAck, fx)
	}
	if inFlight {
		s.confirm(h, from)
	}
	if orphan || inFlight {
		s.collect(now, h, fx)
	}
}

// onSetAckOfUnknown is onSetAck for a job that this node does not know.
func (s *protocol) onSetAckOfUnknown(now int64, from uint16, m *Message, orphan bool, fx *Effects) {
	if s.view.Leaving && orphan {
		// This node may have given the job to a node that did not know it when it was asked. That node has its copy before
		// this message.
		s.send(now, s.view.Linked.Without(from), true, ackOf(m).message(&m.ID, 0), fx)
	}
	switch {
	case s.view.Ending:
		return // the new holder may not be known yet
	case !orphan:
		s.dropOrphanAck(&m.ID) // a holder knows, and tells the others
	case m.Flags&FlagEnding != 0:
		s.keepOrphanAck(now, &m.ID, ackOf(m), fx)
	}
	s.sendID(now, SetOf(from), MsgGotAck, &m.ID, fx)
}

// handedOver reports whether this node has an at-most-once job only as a record that another node has it.
func (s *jobTable) handedOver(h uint32) bool {
	c := s.slots.copies(h)
	return c != nil && c.flags&flagMoved != 0
}

// noteUnknown is called when a holder of an acknowledged job does not know it, or is a holder no longer. A node forgets
// an at-most-once job that it has passed on. So if this node gave the job away, all nodes must hear of the
// acknowledgement.
func (s *jobTable) noteUnknown(h uint32) {
	if j := s.slots.get(h); j.state == Acked && j.retry == 0 && j.flags&flagDelivered != 0 {
		s.slots.copies(h).flags |= flagAstray
	}
}

// copyInFlight reports whether a copy of a job may be on its way from here to another node than from. That node may
// have told from that it does not know the job, and get it after that. Messages from here arrive after the copy.
func (s *protocol) copyInFlight(h uint32, from uint16) bool {
	c := s.slots.copies(h)
	switch {
	case c == nil || s.slots.get(h).state == Acked:
		return false
	case !s.pending(h).Without(from).Empty():
		return true
	case s.view.Ending && c.turn > 1: // it may have taken the job back from a node that did not answer
		return true
	}
	gave := c.turn > 0 && c.location == locationQueued && c.node != Self && c.node != from
	return c.tries > 0 || c.flags&flagDraining != 0 || gave
}

// onGotAck is called when a node has heard that a job is acknowledged.
func (s *protocol) onGotAck(now int64, from uint16, m *Message, fx *Effects) {
	known := m.Flags&FlagKnown != 0
	h := s.index.find(&m.ID)
	if h == 0 {
		s.onOrphanAnswer(now, from, &m.ID, known, fx)
		return
	}
	if s.slots.get(h).state != Acked {
		return
	}
	if known {
		s.addHolders(h, SetOf(from), fx)
	} else {
		s.noteUnknown(h)
	}
	if s.confirm(h, from); s.pending(h).Empty() {
		s.collect(now, h, fx)
	}
}

// onDelJob forgets a job. If this node itself is telling the holders, it goes on until all have answered: after their
// answers no copy can arrive here any more. The sender of DELJOB knows that only for itself.
func (s *protocol) onDelJob(now int64, from uint16, m *Message, fx *Effects) {
	s.dropOrphanAck(&m.ID)
	h := s.index.find(&m.ID)
	if h == 0 || s.is(&m.ID, Acked) && s.slots.copies(h).tries > 0 {
		return
	}
	if s.slots.get(h).state != Acked {
		s.passOnDelJob(now, h, from, m.Flags, fx)
		switch {
		case m.Flags&(FlagDeleted|FlagVoid) == 0:
			s.end(now, h, Done, false, fx)
		case !s.handedOver(h): // otherwise only this copy is deleted
			s.end(now, h, Gone, false, fx)
		}
	}
	s.drop(now, h, fx)
}

// passOnDelJob repeats a DELJOB to nodes that have got the job from this one. The sender may not know them, or its
// message may arrive before the job.
func (s *protocol) passOnDelJob(now int64, h uint32, from uint16, flags uint8, fx *Effects) {
	c := s.slots.copies(h)
	gave := c != nil && c.turn > 0
	switch {
	case gave && s.handedOver(h): // the receiver may have passed it on, and forgotten it
		s.sendDelJob(now, s.view.Known.Without(from), &s.slots.get(h).id, flags, fx)
	case gave && c.node != from, s.copyInFlight(h, from):
		s.sendDelJob(now, s.others(h).Without(from), &s.slots.get(h).id, flags, fx)
	}
}

// answerAcked tells a node that a job is acknowledged that it sent a message about.
func (s *protocol) answerAcked(now int64, h uint32, holders Set, from uint16, fx *Effects) {
	s.addHolders(h, holders, fx)
	s.setPending(h, s.pending(h).With(from))
	s.sendAcked(now, h, SetOf(from), fx)
}

// onHolders is called when a node names holders of a job. If the job is acknowledged, these need to know.
func (s *protocol) onHolders(now int64, h uint32, from uint16, m *Message, fx *Effects) {
	switch {
	case s.slots.get(h).state != Acked && m.Flags&FlagDoubt != 0:
		s.sendCheck(now, h, m.Holders.And(s.confirmed(h)), fx)
	case s.slots.get(h).state != Acked:
		fresh := m.Holders.Minus(s.holders(h))
		s.hearHolders(now, h, from, m.Holders, fx)
		s.informAgain(now, h, fresh)
	case s.addHolders(h, m.Holders, fx):
		s.collect(now, h, fx)
	}
}

// removeHolder takes a node out of the holders of a job.
func (s *protocol) removeHolder(now int64, h uint32, node uint16, fx *Effects) {
	if !s.holders(h).Has(node) || s.slots.copies(h) == nil {
		return
	}
	s.setHolders(h, s.holders(h).Without(node))
	s.noteUnknown(h)
	if s.slots.get(h).state == Acked && s.pending(h).Empty() {
		s.collect(now, h, fx)
		return
	}
	s.logHolders(h, fx)
}
