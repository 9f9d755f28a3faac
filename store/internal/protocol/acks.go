package protocol

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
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
func (s *Shard) acknowledge(now int64, h uint32, j *table.Slot, fx *model.Effects) {
	if s.markAcked(now, h, j, jobid.ID{}, fx) {
		s.collect(now, h, fx)
	}
}

// discard ends a job that was deleted. To other holders that is an acknowledgement.
func (s *Shard) discard(now int64, h uint32, fx *model.Effects) {
	if s.markDiscarded(now, h, fx) {
		s.collect(now, h, fx)
	}
}

// markDiscarded ends a deleted job as an acknowledgement would, and frees its unique key at once.
func (s *Shard) markDiscarded(now int64, h uint32, fx *model.Effects) bool {
	j := s.Slot(h)
	s.noteDeleted(now, h, fx)
	s.freeKeyAtGivers(now, h, fx)
	s.FreeKey(j.ID(), fx)
	return s.markAcked(now, h, j, jobid.ID{}, fx)
}

// noteDeleted notes that a job ends because it was deleted.
func (s *Shard) noteDeleted(now int64, h uint32, fx *model.Effects) {
	s.finishAs(now, h, wire.Deleted, fx)
	s.DropKeep(h)     // markAcked must not finish it as done,
	s.DropStanding(h) // or take it for a success
	s.end(h, wire.Gone, false, fx)
	if s.Keys().Of(*s.Slot(h).ID()) != nil {
		s.recentEnds.NoteUnknown(now)
	}
	if c := s.Copies(h); c != nil {
		c.Mark(table.FlagDeleted)
	}
}

// markAcked makes a job an acknowledged one. If no other node holds the job, it removes the job and returns false.
func (s *Shard) markAcked(now int64, h uint32, j *table.Slot, successor jobid.ID, fx *model.Effects) bool {
	outcome, added := wire.Done, error(nil)
	if !successor.IsZero() {
		outcome, added = wire.Gone, model.ErrRemoved // it is not done, and may have too few copies
	} else {
		s.NoteOutcome(now, h, !s.bringsFailure(j.ID()))
		s.finishAs(now, h, wire.Acknowledged, fx)
	}
	s.end(h, outcome, false, fx)
	s.notifyAdder(h, added, fx)
	if j.State() == table.StateQueued {
		s.TakeFromQueue(now, h, j)
	}
	others := s.Others(h)
	if others.Empty() || planted.Is(planted.UnsentAck) {
		s.passWait(j.ID(), fx.Replacement)
		s.drop(now, h, fx)
		return false
	}
	c := s.Copies(h)
	s.Reschedule(h, func() { c.StartCollecting(now, now+2*collectFirst+s.Jitter(), outcome == wire.Gone) })
	s.SetPending(h, others)
	if successor.IsZero() { // MOVED is a removal and an addition in one
		s.withhold(j.ID(), fx.Replacement, fx)
	}
	s.ToAcked(h, j, successor, fx)
	if s.bringsFailure(j.ID()) {
		s.rememberFailure(h, fx)
	}
	s.reviewAddition(j.ID(), fx)
	return true
}

// collect tells the holders that do not know yet that a job is acknowledged. When all know, it forgets the job.
func (s *Shard) collect(now int64, h uint32, fx *model.Effects) {
	j, c := s.Slot(h), s.Copies(h)
	if c.Tries() >= giveUpTries {
		s.SetHolders(h, s.Holders(h).And(s.View().Known.With(nodeset.Self)))
	}
	pending := s.Pending(h)
	if pending.Empty() && !s.IsWithheld(j.ID()) {
		id, deleted, cutoff, untraced := *j.ID(), s.WasDeleted(h), s.CutoffOf(h), c.Is(table.FlagUntraced)
		s.sendAfterAOF(s.Others(h), s.reused.DelJob(wire.DelJob{ID: id, Deleted: deleted, Cutoff: cutoff}), fx)
		s.drop(now, h, fx)
		if untraced {
			s.keepOrphanAck(now, &id, ack{deleted: deleted, end: s.endOf(now, &id), cutoff: cutoff}, fx)
		}
		return
	}
	s.sendAcked(now, h, pending, fx)
	s.Reschedule(h, func() {
		c.EndWait(table.WaitsAfterRelease)
		c.Schedule(now + collectPause(c.Tries()) + s.Jitter())
		if planted.Is(planted.NoRetryOfSetAck) {
			c.Schedule(j.Expires())
		}
		c.CountTry()
	})
}

// collectInTurn tells the holders of an acknowledgement now, or at its turn, so that very many of them do not flood the links.
// The steps of long work have a pace of their own.
func (s *Shard) collectInTurn(now int64, h uint32, fx *model.Effects) {
	if s.DeferToStep(h) {
		return
	}
	if s.AddToStep(h) {
		s.collect(now, h, fx)
		return
	}
	if at := s.ackPace.turn(now); at > now {
		s.Reschedule(h, func() { s.Copies(h).Schedule(at) })
		return
	}
	s.collect(now, h, fx)
}

// TellDeferred is the step for the jobs of EndDeferring. It does not repeat what their timers have sent meanwhile.
func (s *Shard) TellDeferred(now int64, ids []jobid.ID, fx *model.Effects) {
	for i := range ids {
		h := s.Handle(&ids[i])
		if h == 0 || s.Slot(h).State() != table.StateAcked {
			continue
		}
		s.AddToStep(h)
		if s.Copies(h).Tries() == 0 {
			s.collect(now, h, fx)
		}
	}
}

// onSetAck is called when a holder says that a job is acknowledged. successor is the job's new id if it was moved.
//
// Invariant: GOTACK leaves only when the AOF has the acknowledgement, and when the sender knows all holders that this node
// knows. Otherwise this node tells them itself, so none is left out.
func (s *Shard) onSetAck(now int64, from uint16, m *wire.SetAck, successor jobid.ID, fx *model.Effects) {
	h := s.Handle(&m.ID)
	if m.End != nil {
		s.MergeEnd(now, &m.ID, m.End, fx)
		s.beginEnding(&m.ID, m.End)
		defer s.stopEnding()
		if m.FreeKey && h != 0 && s.Slot(h).State() != table.StateAcked {
			s.Finish(now, h, m.End, fx) // while the job still has its key
		}
	}
	if m.FreeKey {
		s.FreeKey(&m.ID, fx)
	}
	if h == 0 {
		if successor.IsZero() {
			s.earlyAcks.Add(&m.ID, ackSeen)
		}
		if !s.View().Ending { // otherwise it may have handed the job to a node that the sender does not know yet
			s.dropOrphanAck(&m.ID)
			s.sendGotAck(from, &m.ID, false, fx)
		}
		return
	}
	knew, inFlight := s.Holders(h), s.copyInFlight(h, from)
	if changed := s.SetHolders(h, knew.Or(m.Holders).With(from)); changed && s.Slot(h).State() == table.StateAcked {
		s.JournalJob(h, fx)
	}
	switch {
	case !s.acceptAck(now, h, m.Deleted, successor, fx):
		s.sendGotAck(from, &m.ID, true, fx)
	case !knew.In(m.Holders.With(from).With(nodeset.Self)):
		s.collect(now, h, fx)
	default:
		s.sendGotAck(from, &m.ID, true, fx)
		if inFlight {
			s.Confirm(h, from)
			s.collect(now, h, fx)
		}
	}
}

// acceptAck marks a job as acknowledged because another node says so. It returns false if that has removed the job.
func (s *Shard) acceptAck(now int64, h uint32, deleted bool, successor jobid.ID, fx *model.Effects) bool {
	j := s.Slot(h)
	if j.State() == table.StateAcked {
		return true
	}
	if deleted {
		if s.broughtEnd(j.ID()) == nil { // the sender does not keep it: its producer may have got no id
			s.DropKeep(h)
		}
		s.noteDeleted(now, h, fx)
	}
	return s.markAcked(now, h, j, successor, fx)
}

func (s *Shard) sendGotAck(to uint16, id *jobid.ID, known bool, fx *model.Effects) {
	s.sendAfterAOF(nodeset.Of(to), s.reused.GotAck(wire.GotAck{ID: *id, Known: known}), fx)
}

// noteUnknown is called when a holder of an acknowledged job does not know it, or is a holder no longer. A node forgets
// an at-most-once job that it has passed on. So if this node gave the job away, all nodes must hear of the
// acknowledgement.
func (s *Shard) noteUnknown(h uint32) {
	if j := s.Slot(h); j.State() == table.StateAcked && j.Retry() == 0 && j.WasDelivered() {
		s.Copies(h).Mark(table.FlagUntraced)
	}
}

// copyInFlight reports whether a copy of a job may be on its way from here to another node than from. That node may
// have told from that it does not know the job, and get it after that. Messages from here arrive after the copy.
func (s *Shard) copyInFlight(h uint32, from uint16) bool {
	c := s.Copies(h)
	if c == nil || s.Slot(h).State() == table.StateAcked {
		return false
	}
	return !s.Pending(h).Without(from).Empty() || c.Tries() > 0 || c.GaveToOtherThan(from)
}

// onGotAck is called when a node has confirmed an acknowledgement.
//
// Invariant: the job is forgotten only when every holder has confirmed, or has left the cluster.
func (s *Shard) onGotAck(now int64, from uint16, m *wire.GotAck, fx *model.Effects) {
	h := s.Handle(&m.ID)
	if h == 0 {
		s.onOrphanAnswer(now, from, &m.ID, m.Known, fx)
		return
	}
	if s.Slot(h).State() != table.StateAcked {
		return
	}
	if m.Known {
		s.AddHolders(h, nodeset.Of(from), fx)
	} else {
		s.noteUnknown(h)
		if next, moved := s.Successor(&m.ID); moved {
			fx.Moved = append(fx.Moved, model.Moved{Old: m.ID, New: next, To: nodeset.Of(from), Missed: true})
			return // TellMoved decides whether the answer counts
		}
	}
	s.confirmAck(now, h, from, fx)
}

// confirmAck notes that a holder need not hear of an acknowledgement any more.
func (s *Shard) confirmAck(now int64, h uint32, node uint16, fx *model.Effects) {
	s.Confirm(h, node)
	if s.Pending(h).Empty() {
		s.collect(now, h, fx)
	}
}

// onDelJob forgets a job.
//
// Invariant: a node that collects confirmations goes on until it has all. Only then can no copy arrive here any more; the
// sender of DELJOB knows that only for itself.
func (s *Shard) onDelJob(now int64, from uint16, m *wire.DelJob, fx *model.Effects) {
	if m.FreeKey {
		s.FreeKey(&m.ID, fx)
	}
	s.dropOrphanAck(&m.ID)
	h := s.Handle(&m.ID)
	collecting := s.Is(&m.ID, table.StateAcked) && s.Copies(h).Tries() > 0
	if collecting { // if the sender knew further holders, it has told them instead of answering; all can answer now
		s.sendAcked(now, h, s.Pending(h), fx)
	}
	if h == 0 || collecting {
		return
	}
	if s.Slot(h).State() != table.StateAcked {
		s.passOnDelJob(h, from, m, fx)
		switch {
		case !m.Deleted && !m.FreeKey:
			s.NoteOutcome(now, h, true)
			s.finishAs(now, h, wire.Acknowledged, fx)
			s.end(h, wire.Done, false, fx)
		case !s.HandedOver(h): // otherwise only this copy is deleted
			s.end(h, wire.Gone, false, fx)
		}
	}
	s.drop(now, h, fx)
}

// passOnDelJob repeats a DELJOB to nodes that have got the job from this one. The sender may not know them, or its
// message may arrive before the job.
func (s *Shard) passOnDelJob(h uint32, from uint16, m *wire.DelJob, fx *model.Effects) {
	switch {
	case s.HandedOver(h) && s.Copies(h).Handovers() > 0: // the receiver may have passed it on, and forgotten it
		s.sendAfterAOF(s.View().Known.Without(from), m, fx)
	case s.copyInFlight(h, from):
		s.sendAfterAOF(s.Others(h).Without(from), m, fx)
	}
}

// answerAcked tells a node that a job is acknowledged that it sent a message about.
func (s *Shard) answerAcked(now int64, h uint32, holders nodeset.Set, from uint16, fx *model.Effects) {
	s.AddHolders(h, holders, fx)
	s.SetPending(h, s.Pending(h).With(from))
	s.sendAcked(now, h, nodeset.Of(from), fx)
}

// onHolders is called when a node names holders of a job.
//
// Invariant: each node that was named as a holder gets the job's acknowledgement, also if that came first.
func (s *Shard) onHolders(now int64, from uint16, id *jobid.ID, named nodeset.Set, fx *model.Effects) {
	switch h := s.Handle(id); {
	case h == 0:
	case s.Slot(h).State() != table.StateAcked:
		fresh := named.Minus(s.Holders(h))
		s.learnHolders(h, from, named, fx)
		s.informAgain(now, h, fresh)
		s.resendLocation(now, fresh, h, fx)
	case s.AddHolders(h, named, fx):
		s.collect(now, h, fx)
	}
}

// removeHolder takes a node out of the holders of a job.
func (s *Shard) removeHolder(now int64, h uint32, node uint16, fx *model.Effects) {
	if !s.Holders(h).Has(node) || s.Copies(h) == nil {
		return
	}
	s.SetHolders(h, s.Holders(h).Without(node))
	s.noteUnknown(h)
	if s.Slot(h).State() == table.StateAcked && s.Pending(h).Empty() {
		s.collect(now, h, fx)
		return
	}
	s.JournalHolders(h, fx)
	s.inheritLease(h, fx)
}

// sendAcked tells nodes that a job is acknowledged. If it was moved, the caller of the change must call TellMoved.
func (s *Shard) sendAcked(now int64, h uint32, to nodeset.Set, fx *model.Effects) {
	j := s.Slot(h)
	if to.Empty() {
		return
	}
	if note := s.BodyOf(j); len(note) == len(jobid.ID{}) {
		fx.Moved = append(fx.Moved, model.Moved{Old: *j.ID(), New: jobid.ID(note), To: to})
		return
	}
	if s.IsWithheld(j.ID()) {
		return
	}
	m := wire.SetAck{ID: *j.ID(), Holders: s.Holders(h), Deleted: s.WasDeleted(h), FreeKey: s.Keys().Of(*j.ID()) == nil, End: s.endOf(now, j.ID())}
	m.Cutoff = s.CutoffOf(h)
	s.sendAfterAOF(to, s.reused.SetAck(m), fx)
	s.reused.Release()
}
