package store

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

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
	// ackGrace is how long an acknowledgement that a holder has not confirmed outlasts the TTL, in milliseconds. The TTL may end
	// later at that holder, if its copy came late or a node has restarted with another clock.
	ackGrace = 60_000
)

// collectPause returns the time until the next attempt after so many.
func collectPause(tries uint8) int64 { return min(collectMax, int64(collectFirst)<<tries) }

// acknowledge makes a job an acknowledged one, and begins to tell the other holders.
func (s *protocol) acknowledge(now int64, h uint32, j *slot, fx *Effects) {
	if s.markAcked(now, h, j, jobid.ID{}, fx) {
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
	s.freeKeyAtGivers(now, h, fx)
	s.freeKey(&j.id, fx)
	return s.markAcked(now, h, j, jobid.ID{}, fx)
}

// noteDeleted notes that a job ends because it was deleted.
func (s *protocol) noteDeleted(now int64, h uint32, fx *Effects) {
	s.finishAs(now, h, wire.Deleted, fx)
	s.dropKeep(h)     // markAcked must not finish it as done,
	s.dropStanding(h) // or take it for a success
	s.end(h, wire.Gone, false, fx)
	if s.keys.Of(s.slots.get(h).id) != nil {
		s.recentEnds.NoteUnknown(now)
	}
	if c := s.slots.copies(h); c != nil {
		c.flags |= flagDeleted
	}
}

// markAcked makes a job an acknowledged one. If no other node holds the job, it removes the job and returns false.
func (s *protocol) markAcked(now int64, h uint32, j *slot, successor jobid.ID, fx *Effects) bool {
	outcome, added, deleted := wire.Done, error(nil), uint16(0)
	if !successor.IsZero() {
		outcome, added, deleted = wire.Gone, ErrRemoved, flagDeleted // it is not done, and may have too few copies
	} else {
		s.noteOutcome(now, h, !s.bringsFailure(&j.id))
		s.finishAs(now, h, wire.Acknowledged, fx)
	}
	s.end(h, outcome, false, fx)
	s.notifyAdder(h, added, fx)
	if j.state == stateQueued {
		s.takeFromQueue(now, h, j)
	}
	if s.others(h).Empty() || planted.Is(planted.UnsentAck) {
		s.passWait(&j.id, fx.Replacement)
		s.drop(now, h, fx)
		return false
	}
	c := s.slots.copies(h)
	s.reschedule(h, func() {
		c.flags, c.waits = c.flags&(flagPresent|flagWide|flagExternal|flagDeleted)|deleted, 0
		c.tries, c.actAt, c.location, c.until = 0, now+2*collectFirst+s.jitter(), locationUnknown, now
	})
	s.setPending(h, s.others(h))
	if successor.IsZero() { // MOVED is a removal and an addition in one
		s.withhold(&j.id, fx.Replacement, fx)
	}
	if s.toAcked(h, j, successor, fx); s.bringsFailure(&j.id) {
		s.rememberFailure(h, fx)
	}
	s.reviewAddition(&j.id, fx)
	return true
}

// collect tells the holders that do not know yet that a job is acknowledged. When all know, it forgets the job.
func (s *protocol) collect(now int64, h uint32, fx *Effects) {
	j, c := s.slots.get(h), s.slots.copies(h)
	if c.tries >= giveUpTries {
		s.setHolders(h, s.holders(h).And(s.view.Known.With(nodeset.Self)))
	}
	pending := s.pending(h)
	if pending.Empty() && !s.isWithheld(&j.id) {
		id, deleted, untraced := j.id, s.wasDeleted(h), c.flags&flagUntraced != 0
		s.sendAfterAOF(s.others(h), s.reused.DelJob(wire.DelJob{ID: id, Deleted: deleted}), fx)
		s.drop(now, h, fx)
		if untraced {
			s.keepOrphanAck(now, &id, ack{deleted: deleted, end: s.endOf(now, &id)}, fx)
		}
		return
	}
	s.sendAcked(now, h, pending, fx)
	s.reschedule(h, func() {
		c.waits &^= waitsAfterRelease
		c.actAt = now + collectPause(c.tries) + s.jitter()
		if planted.Is(planted.NoRetryOfSetAck) {
			c.actAt = j.etime
		}
		c.tries = min(c.tries+1, 10)
	})
}

// collectInTurn is collect for jobs of which there may be very many at once; see protocol_pace.go.
func (s *protocol) collectInTurn(now int64, h uint32, fx *Effects) {
	if at := s.ackPace.turn(now); at > now {
		s.reschedule(h, func() { s.slots.copies(h).actAt = at })
		return
	}
	s.collect(now, h, fx)
}

// onSetAck is called when a holder says that a job is acknowledged. successor is the job's new id if it was moved.
//
// Invariant: GOTACK leaves only when the AOF has the acknowledgement, and when the sender knows all holders that this node
// knows. Otherwise this node tells them itself, so none is left out.
func (s *protocol) onSetAck(now int64, from uint16, m *wire.SetAck, successor jobid.ID, fx *Effects) {
	h := s.index.Find(&m.ID)
	if m.End != nil {
		s.mergeEnd(now, &m.ID, m.End, fx)
		s.beginEnding(&m.ID, m.End)
		defer s.stopEnding()
		if m.FreeKey && h != 0 && s.slots.get(h).state != stateAcked {
			s.finish(now, h, m.End, fx) // while the job still has its key
		}
	}
	if m.FreeKey {
		s.freeKey(&m.ID, fx)
	}
	if h == 0 {
		if successor.IsZero() {
			s.earlyAcks.Add(&m.ID, ackSeen)
		}
		if !s.view.Ending { // otherwise it may have handed the job to a node that the sender does not know yet
			s.dropOrphanAck(&m.ID)
			s.sendGotAck(from, &m.ID, false, fx)
		}
		return
	}
	knew, inFlight := s.holders(h), s.copyInFlight(h, from)
	if changed := s.setHolders(h, knew.Or(m.Holders).With(from)); changed && s.slots.get(h).state == stateAcked {
		s.journalJob(h, fx)
	}
	switch {
	case !s.acceptAck(now, h, m.Deleted, successor, fx):
		s.sendGotAck(from, &m.ID, true, fx)
	case !knew.In(m.Holders.With(from).With(nodeset.Self)):
		s.collect(now, h, fx)
	default:
		if s.sendGotAck(from, &m.ID, true, fx); inFlight {
			s.confirm(h, from)
			s.collect(now, h, fx)
		}
	}
}

// acceptAck marks a job as acknowledged because another node says so. It returns false if that has removed the job.
func (s *protocol) acceptAck(now int64, h uint32, deleted bool, successor jobid.ID, fx *Effects) bool {
	j := s.slots.get(h)
	if j.state == stateAcked {
		return true
	}
	if deleted {
		if s.broughtEnd(&j.id) == nil { // the sender does not keep it: its producer may have got no id
			s.dropKeep(h)
		}
		s.noteDeleted(now, h, fx)
	}
	return s.markAcked(now, h, j, successor, fx)
}

func (s *protocol) sendGotAck(to uint16, id *jobid.ID, known bool, fx *Effects) {
	s.sendAfterAOF(nodeset.Of(to), s.reused.GotAck(wire.GotAck{ID: *id, Known: known}), fx)
}

// noteUnknown is called when a holder of an acknowledged job does not know it, or is a holder no longer. A node forgets
// an at-most-once job that it has passed on. So if this node gave the job away, all nodes must hear of the
// acknowledgement.
func (s *protocol) noteUnknown(h uint32) {
	if j := s.slots.get(h); j.state == stateAcked && j.retry == 0 && j.flags&flagDelivered != 0 {
		s.slots.copies(h).flags |= flagUntraced
	}
}

// copyInFlight reports whether a copy of a job may be on its way from here to another node than from. That node may
// have told from that it does not know the job, and get it after that. Messages from here arrive after the copy.
func (s *protocol) copyInFlight(h uint32, from uint16) bool {
	c := s.slots.copies(h)
	if c == nil || s.slots.get(h).state == stateAcked {
		return false
	}
	return !s.pending(h).Without(from).Empty() || c.tries > 0 || c.gaveToOtherThan(from)
}

// onGotAck is called when a node has confirmed an acknowledgement.
//
// Invariant: the job is forgotten only when every holder has confirmed, or has left the cluster.
func (s *protocol) onGotAck(now int64, from uint16, m *wire.GotAck, fx *Effects) {
	h := s.index.Find(&m.ID)
	if h == 0 {
		s.onOrphanAnswer(now, from, &m.ID, m.Known, fx)
		return
	}
	if s.slots.get(h).state != stateAcked {
		return
	}
	if m.Known {
		s.addHolders(h, nodeset.Of(from), fx)
	} else {
		s.noteUnknown(h)
		if next, moved := s.Successor(&m.ID); moved {
			fx.Moved = append(fx.Moved, Moved{Old: m.ID, New: next, To: nodeset.Of(from), Missed: true})
			return // TellMoved decides whether the answer counts
		}
	}
	s.confirmAck(now, h, from, fx)
}

// confirmAck notes that a holder need not hear of an acknowledgement any more.
func (s *protocol) confirmAck(now int64, h uint32, node uint16, fx *Effects) {
	if s.confirm(h, node); s.pending(h).Empty() {
		s.collect(now, h, fx)
	}
}

// onDelJob forgets a job.
//
// Invariant: a node that collects confirmations goes on until it has all. Only then can no copy arrive here any more; the
// sender of DELJOB knows that only for itself.
func (s *protocol) onDelJob(now int64, from uint16, m *wire.DelJob, fx *Effects) {
	if m.FreeKey {
		s.freeKey(&m.ID, fx)
	}
	s.dropOrphanAck(&m.ID)
	h := s.index.Find(&m.ID)
	collecting := s.is(&m.ID, stateAcked) && s.slots.copies(h).tries > 0
	if collecting { // if the sender knew further holders, it has told them instead of answering; all can answer now
		s.sendAcked(now, h, s.pending(h), fx)
	}
	if h == 0 || collecting {
		return
	}
	if s.slots.get(h).state != stateAcked {
		s.passOnDelJob(h, from, m, fx)
		switch {
		case !m.Deleted && !m.FreeKey:
			s.noteOutcome(now, h, true)
			s.finishAs(now, h, wire.Acknowledged, fx)
			s.end(h, wire.Done, false, fx)
		case !s.handedOver(h): // otherwise only this copy is deleted
			s.end(h, wire.Gone, false, fx)
		}
	}
	s.drop(now, h, fx)
}

// passOnDelJob repeats a DELJOB to nodes that have got the job from this one. The sender may not know them, or its
// message may arrive before the job.
func (s *protocol) passOnDelJob(h uint32, from uint16, m *wire.DelJob, fx *Effects) {
	switch {
	case s.handedOver(h) && s.slots.copies(h).handovers > 0: // the receiver may have passed it on, and forgotten it
		s.sendAfterAOF(s.view.Known.Without(from), m, fx)
	case s.copyInFlight(h, from):
		s.sendAfterAOF(s.others(h).Without(from), m, fx)
	}
}

// answerAcked tells a node that a job is acknowledged that it sent a message about.
func (s *protocol) answerAcked(now int64, h uint32, holders nodeset.Set, from uint16, fx *Effects) {
	s.addHolders(h, holders, fx)
	s.setPending(h, s.pending(h).With(from))
	s.sendAcked(now, h, nodeset.Of(from), fx)
}

// onHolders is called when a node names holders of a job.
//
// Invariant: each node that was named as a holder gets the job's acknowledgement, also if that came first.
func (s *protocol) onHolders(now int64, from uint16, id *jobid.ID, named nodeset.Set, fx *Effects) {
	switch h := s.index.Find(id); {
	case h == 0:
	case s.slots.get(h).state != stateAcked:
		fresh := named.Minus(s.holders(h))
		s.learnHolders(h, from, named, fx)
		s.informAgain(now, h, fresh)
		s.resendLocation(now, fresh, h, fx)
	case s.addHolders(h, named, fx):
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
	if s.slots.get(h).state == stateAcked && s.pending(h).Empty() {
		s.collect(now, h, fx)
		return
	}
	s.journalHolders(h, fx)
	s.inheritLease(h, fx)
}

// sendAcked tells nodes that a job is acknowledged. If it was moved, the caller of the change must call TellMoved.
func (s *protocol) sendAcked(now int64, h uint32, to nodeset.Set, fx *Effects) {
	j := s.slots.get(h)
	if to.Empty() {
		return
	}
	if note := s.arena.Get(j.body, j.chunk()); len(note) == len(jobid.ID{}) {
		fx.Moved = append(fx.Moved, Moved{Old: j.id, New: jobid.ID(note), To: to})
		return
	}
	if s.isWithheld(&j.id) {
		return
	}
	m := wire.SetAck{ID: j.id, Holders: s.holders(h), Deleted: s.wasDeleted(h), FreeKey: s.keys.Of(j.id) == nil, End: s.endOf(now, &j.id)}
	s.sendAfterAOF(to, s.reused.SetAck(m), fx)
	s.reused.Release()
}
