package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/internal/tombstone"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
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
func collectPause(tries uint8) unit.Millis { return min(collectMax, unit.Millis(collectFirst)<<tries) }

// acknowledge makes a job an acknowledged one, and begins to tell the other holders.
func (s *Shard) acknowledge(now unit.Millis, h jobid.Handle, j *table.Slot, fx *model.Effects) {
	if s.markAcked(now, h, j, jobid.ID{}, fx) {
		s.collect(now, h, fx)
	}
}

// discard ends a job that was deleted. To other holders that is an acknowledgement.
func (s *Shard) discard(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	if s.markDiscarded(now, h, fx) {
		s.collect(now, h, fx)
	}
}

// markDiscarded ends a deleted job as an acknowledgement would, and frees its unique key at once.
func (s *Shard) markDiscarded(now unit.Millis, h jobid.Handle, fx *model.Effects) bool {
	j := s.Table.Slot(h)
	s.noteDeleted(now, h, fx)
	s.freeKeyAtGivers(now, h, fx)
	s.Table.FreeKey(j.ID(), fx)
	return s.markAcked(now, h, j, jobid.ID{}, fx)
}

// noteDeleted notes that a job ends because it was deleted.
func (s *Shard) noteDeleted(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	s.finishAs(now, h, wire.Deleted, fx)
	s.Table.DropKeep(h)      // markAcked must not finish it as done,
	s.Queues.DropStanding(h) // or take it for a success
	s.end(h, wire.Gone, noDeathHere, fx)
	if s.Table.Keys().Of(*s.Table.Slot(h).ID()) != nil {
		s.recentEnds.NoteUnknown(now)
	}
	if c := s.Table.Copies(h); c != nil {
		c.Mark(table.FlagDeleted)
	}
}

// markAcked makes a job an acknowledged one. If no other node holds the job, it removes the job and returns false.
func (s *Shard) markAcked(now unit.Millis, h jobid.Handle, j *table.Slot, successor jobid.ID, fx *model.Effects) bool {
	outcome := wire.Done
	var added error
	if !successor.IsZero() {
		// It is not done, and may have too few copies.
		outcome = wire.Gone
		added = model.ErrRemoved
	} else {
		s.Queues.NoteOutcome(now, h, !s.bringsFailure(j.ID()))
		s.finishAs(now, h, wire.Acknowledged, fx)
	}
	s.end(h, outcome, noDeathHere, fx)
	s.notifyAdder(h, added, fx)
	if j.State() == jobstate.Queued {
		s.Queues.TakeFromQueue(now, h, j)
	}
	others := s.Table.Others(h)
	if others.Empty() || planted.Is(planted.UnsentAck) {
		s.passWait(j.ID(), fx.Replacement)
		s.drop(now, h, fx)
		return false
	}
	c := s.Table.Copies(h)
	s.Queues.Reschedule(h, func() { c.StartCollecting(now, now+2*collectFirst+s.Table.Jitter(), outcome == wire.Gone) })
	s.Queues.SetPending(h, others)
	if successor.IsZero() { // MOVED is a removal and an addition in one
		s.withhold(j.ID(), fx.Replacement, fx)
	}
	s.Queues.ToAcked(h, j, successor, fx)
	if s.bringsFailure(j.ID()) {
		s.rememberFailure(h, fx)
	}
	s.reviewAddition(j.ID(), fx)
	return true
}

// collect tells the holders that do not know yet that a job is acknowledged. When all know, it forgets the job.
func (s *Shard) collect(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	if c.Tries() >= giveUpTries {
		s.Queues.SetHolders(h, s.Table.Holders(h).And(s.Table.View().Known.With(nodeset.Self)))
	}
	pending := s.Table.Pending(h)
	if pending.Empty() && !s.Table.IsWithheld(j.ID()) {
		id := *j.ID()
		deleted := s.Table.WasDeleted(h)
		cutoff := s.Table.CutoffOf(h)
		holderUnknown := c.Is(table.FlagHolderUnknown)
		s.sendAfterAOF(s.Table.Others(h), s.reused.DelJob(wire.DelJob{ID: id, Deleted: deleted, Cutoff: cutoff}), fx)
		s.drop(now, h, fx)
		if holderUnknown {
			s.keepOrphanAck(now, &id, ack{deleted: deleted, end: s.endOf(now, &id), cutoff: cutoff}, fx)
		}
		return
	}
	switch result := s.keptResultSize(j.ID()); {
	case result > 0 && c.Tries() > 0 && !s.Table.View().IsStopping(): // a node that returns may have missed very many
		s.Repair.lineUp(h, pending.And(s.Table.View().Responsive()))
	case result >= model.LargeBody:
		s.sendAcked(now, h, s.inTurn(h, pending), fx)
	default:
		s.sendAcked(now, h, pending, fx)
	}
	s.Queues.Reschedule(h, func() {
		c.EndWait(table.WaitsAfterRelease)
		c.Schedule(now + collectPause(c.Tries()) + s.Table.Jitter())
		if planted.Is(planted.NoRetryOfSetAck) {
			c.Schedule(j.Expires())
		}
		c.CountTry()
	})
}

// collectInTurn tells the holders of an acknowledgement now, or at its turn, so that very many of them do not flood the links.
// The steps of long work have a pace of their own.
func (s *Shard) collectInTurn(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	if s.Queues.DeferToStep(h) {
		return
	}
	if s.Queues.AddToStep(h) {
		s.collect(now, h, fx)
		return
	}
	if at := s.ackPace.Turn(now); at > now {
		s.Queues.Reschedule(h, func() { s.Table.Copies(h).Schedule(at) })
		return
	}
	s.collect(now, h, fx)
}

// TellDeferred is the step for the jobs of EndDeferring. It does not repeat what their timers have sent meanwhile.
func (s *Shard) TellDeferred(now unit.Millis, ids []jobid.ID, fx *model.Effects) {
	for i := range ids {
		h := s.Table.Handle(&ids[i])
		if h == 0 || s.Table.Slot(h).State() != jobstate.Acked {
			continue
		}
		s.Queues.AddToStep(h)
		if s.Table.Copies(h).Tries() == 0 {
			s.collect(now, h, fx)
		}
	}
}

// onSetAck is called when a holder says that a job is acknowledged. successor is the job's new id if it was moved.
//
// Invariant: GOTACK leaves only when the AOF has the acknowledgement, and when the sender knows all holders that this node
// knows. Otherwise this node tells them itself, so none is left out.
func (s *Shard) onSetAck(now unit.Millis, from nodeset.Node, m *wire.SetAck, successor jobid.ID, fx *model.Effects) {
	h := s.Table.Handle(&m.ID)
	if m.End != nil {
		s.Table.MergeEnd(now, &m.ID, m.End, fx)
		s.beginEnding(&m.ID, m.End)
		defer s.stopEnding()
		if m.FreeKey && h != 0 && s.Table.Slot(h).State() != jobstate.Acked {
			s.Table.Finish(now, h, m.End, fx) // while the job still has its key
		}
	}
	if m.FreeKey {
		s.Table.FreeKey(&m.ID, fx)
	}
	if h == 0 {
		if successor.IsZero() {
			s.tombstones.Add(tombstone.Of(&m.ID, tombstone.AckedEarly, tombstone.AckSeen))
		}
		if !s.Table.View().IsStopping() { // otherwise it may have handed the job to a node that the sender does not know yet
			s.dropOrphanAck(&m.ID)
			s.sendGotAck(from, &m.ID, jobWasUnknown, fx)
		}
		return
	}
	knew := s.Table.Holders(h)
	inFlight := s.copyInFlight(h, from)
	if changed := s.Queues.SetHolders(h, knew.Or(m.Holders).With(from)); changed && s.Table.Slot(h).State() == jobstate.Acked {
		s.Table.JournalJob(h, fx)
	}
	switch {
	case !s.acceptAck(now, h, m.Deleted, successor, fx):
		s.sendGotAck(from, &m.ID, jobWasKnown, fx)
	case !knew.In(m.Holders.With(from).With(nodeset.Self)):
		s.collect(now, h, fx)
	default:
		s.sendGotAck(from, &m.ID, jobWasKnown, fx)
		if inFlight {
			s.Queues.Confirm(h, from)
			s.collect(now, h, fx)
		}
	}
}

// acceptAck marks a job as acknowledged because another node says so. It returns false if that has removed the job.
func (s *Shard) acceptAck(now unit.Millis, h jobid.Handle, deleted bool, successor jobid.ID, fx *model.Effects) bool {
	j := s.Table.Slot(h)
	if j.State() == jobstate.Acked {
		return true
	}
	if deleted {
		if s.broughtEnd(j.ID()) == nil { // the sender does not keep it: its producer may have got no id
			s.Table.DropKeep(h)
		}
		s.noteDeleted(now, h, fx)
	}
	return s.markAcked(now, h, j, successor, fx)
}

// The values of the argument known.
const (
	jobWasKnown   = true
	jobWasUnknown = false
)

func (s *Shard) sendGotAck(to nodeset.Node, id *jobid.ID, known bool, fx *model.Effects) {
	s.sendAfterAOF(nodeset.Of(to), s.reused.GotAck(wire.GotAck{ID: *id, Known: known}), fx)
}

// noteUnknown is called when a holder of an acknowledged job does not know it, or is a holder no longer. A node forgets
// an at-most-once job that it has passed on. So if this node gave the job away, all nodes must hear of the
// acknowledgement.
func (s *Shard) noteUnknown(h jobid.Handle) {
	if j := s.Table.Slot(h); j.State() == jobstate.Acked && j.Retry() == 0 && j.WasDelivered() {
		s.Table.Copies(h).Mark(table.FlagHolderUnknown)
	}
}

// copyInFlight reports whether a copy of a job may be on its way from here to another node than from. That node may
// have told from that it does not know the job, and get it after that. Messages from here arrive after the copy.
func (s *Shard) copyInFlight(h jobid.Handle, from nodeset.Node) bool {
	c := s.Table.Copies(h)
	if c == nil || s.Table.Slot(h).State() == jobstate.Acked {
		return false
	}
	return !s.Table.Pending(h).Without(from).Empty() || c.Tries() > 0 || c.GaveToOtherThan(from)
}

// onGotAck is called when a node has confirmed an acknowledgement.
//
// Invariant: the job is forgotten only when every holder has confirmed, or has left the cluster.
func (s *Shard) onGotAck(now unit.Millis, from nodeset.Node, m *wire.GotAck, fx *model.Effects) {
	h := s.Table.Handle(&m.ID)
	if h == 0 {
		s.onOrphanAnswer(now, from, &m.ID, m.Known, fx)
		return
	}
	if s.Table.Slot(h).State() != jobstate.Acked {
		return
	}
	if m.Known {
		s.Queues.AddHolders(h, nodeset.Of(from), fx)
	} else {
		s.noteUnknown(h)
		if next, moved := s.Table.Successor(&m.ID); moved {
			fx.Moved = append(fx.Moved, model.Moved{Old: m.ID, New: next, To: nodeset.Of(from), Missed: true})
			return // TellMoved decides whether the answer counts
		}
	}
	s.confirmAck(now, h, from, fx)
}

// confirmAck notes that a holder need not hear of an acknowledgement any more.
func (s *Shard) confirmAck(now unit.Millis, h jobid.Handle, node nodeset.Node, fx *model.Effects) {
	s.Queues.Confirm(h, node)
	if s.Table.Pending(h).Empty() {
		s.collect(now, h, fx)
	}
}

// onDelJob forgets a job.
//
// Invariant: a node that collects confirmations goes on until it has all. Only then can no copy arrive here any more; the
// sender of DELJOB knows that only for itself.
func (s *Shard) onDelJob(now unit.Millis, from nodeset.Node, m *wire.DelJob, fx *model.Effects) {
	if m.FreeKey {
		s.Table.FreeKey(&m.ID, fx)
	}
	s.dropOrphanAck(&m.ID)
	h := s.Table.Handle(&m.ID)
	collecting := s.Table.Is(&m.ID, jobstate.Acked) && s.Table.Copies(h).Tries() > 0
	if collecting { // if the sender knew further holders, it has told them instead of answering; all can answer now
		s.sendAcked(now, h, s.Table.Pending(h), fx)
	}
	if h == 0 || collecting {
		return
	}
	if s.Table.Slot(h).State() != jobstate.Acked {
		s.passOnDelJob(h, from, m, fx)
		switch {
		case !m.Deleted && !m.FreeKey:
			s.Queues.NoteOutcome(now, h, queues.Succeeded)
			s.finishAs(now, h, wire.Acknowledged, fx)
			s.end(h, wire.Done, noDeathHere, fx)
		case !s.Table.HandedOver(h): // otherwise only this copy is deleted
			s.end(h, wire.Gone, noDeathHere, fx)
		}
	}
	s.drop(now, h, fx)
}

// passOnDelJob repeats a DELJOB to nodes that have got the job from this one. The sender may not know them, or its
// message may arrive before the job.
func (s *Shard) passOnDelJob(h jobid.Handle, from nodeset.Node, m *wire.DelJob, fx *model.Effects) {
	switch {
	case s.Table.HandedOver(h) && s.Table.Copies(h).Handovers() > 0: // the receiver may have passed it on, and forgotten it
		s.sendAfterAOF(s.Table.View().Known.Without(from), m, fx)
	case s.copyInFlight(h, from):
		s.sendAfterAOF(s.Table.Others(h).Without(from), m, fx)
	}
}

// answerAcked tells a node that a job is acknowledged that it sent a message about.
func (s *Shard) answerAcked(now unit.Millis, h jobid.Handle, holders nodeset.Set, from nodeset.Node, fx *model.Effects) {
	s.Queues.AddHolders(h, holders, fx)
	s.Queues.SetPending(h, s.Table.Pending(h).With(from))
	s.sendAcked(now, h, nodeset.Of(from), fx)
}

// onHolders is called when a node names holders of a job.
//
// Invariant: each node that was named as a holder gets the job's acknowledgement, also if that came first.
func (s *Shard) onHolders(now unit.Millis, from nodeset.Node, id *jobid.ID, named nodeset.Set, fx *model.Effects) {
	switch h := s.Table.Handle(id); {
	case h == 0:
	case s.Table.Slot(h).State() != jobstate.Acked:
		fresh := named.Minus(s.Table.Holders(h))
		s.learnHolders(h, from, named, fx)
		s.informAgain(now, h, fresh)
		s.resendLocation(now, fresh, h, fx)
	case s.Queues.AddHolders(h, named, fx):
		s.collect(now, h, fx)
	}
}

// removeHolder takes a node out of the holders of a job.
func (s *Shard) removeHolder(now unit.Millis, h jobid.Handle, node nodeset.Node, fx *model.Effects) {
	if !s.Table.Holders(h).Has(node) || s.Table.Copies(h) == nil {
		return
	}
	s.Queues.SetHolders(h, s.Table.Holders(h).Without(node))
	s.noteUnknown(h)
	if s.Table.Slot(h).State() == jobstate.Acked && s.Table.Pending(h).Empty() {
		s.collect(now, h, fx)
		return
	}
	s.Table.JournalHolders(h, fx)
	if s.Table.Others(h).Empty() {
		d := s.decision(now, h)
		d.OnLastHolder()
		s.carryOut(h, &d, fx)
	}
}

// sendAcked tells nodes that a job is acknowledged. If it was moved, the caller of the change must call TellMoved.
func (s *Shard) sendAcked(now unit.Millis, h jobid.Handle, to nodeset.Set, fx *model.Effects) {
	j := s.Table.Slot(h)
	if to.Empty() {
		return
	}
	if note := s.Table.BodyOf(j); len(note) == len(jobid.ID{}) {
		fx.Moved = append(fx.Moved, model.Moved{Old: *j.ID(), New: jobid.ID(note), To: to})
		return
	}
	if s.Table.IsWithheld(j.ID()) {
		return
	}
	if s.Table.Copies(h).Tries() > 0 {
		s.resendPriority(h, to, fx)
	}
	m := wire.SetAck{ID: *j.ID(), Holders: s.Table.Holders(h), Deleted: s.Table.WasDeleted(h), FreeKey: s.Table.Keys().Of(*j.ID()) == nil, End: s.endOf(now, j.ID())}
	m.Cutoff = s.Table.CutoffOf(h)
	s.sendAfterAOF(to, s.reused.SetAck(m), fx)
	s.reused.Release()
}
