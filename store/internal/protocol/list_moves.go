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
	"github.com/disqo/disqo/store/replacement"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// LMOVE takes a job out of one queue and puts it into another. Since the id of a job says in which shard its queue is,
// the job gets a new id. The old id counts as acknowledged, but keeps its successor in place of the body. All nodes that
// hold the job hear of it (MOVED). If the node that moves the job is lost, the others tell each other.
//
// Invariant: a holder gives up the old id only in the change that stores its copy under the latest id, or when the job is
// finished. So it never has the job in both queues, or in none.
//
// A holder that does not answer is no holder of the new id, or each further move would leave another old id waiting for it. It
// keeps the id that it has until the job has all its copies: to that holder, the move is a Replacement. If it
// is sent one of these copies, it gets MOVED too; see table/former_ids.go.

// MoveJob moves a job from this shard to another, or within it. It reports whether there was such a job, and calls look
// with it. It refuses with ErrPaused, ErrFull, ErrTooManyQueues or a *RuleError.
func (s *Shard) MoveJob(now unit.Millis, to *Shard, m *model.Move, look func(*model.Job), fx *model.Effects) (moved bool, err error) {
	if s.Queues.IsSortedSet(m.From) {
		return false, model.ErrWrongType
	}
	h := s.Queues.ToBeMoved(now, m, fx)
	if h == 0 {
		return false, nil
	}
	if to.Queues.IsSortedSet(m.To) {
		return false, model.ErrWrongType
	}
	if to.Queues.PauseState(m.To)&model.PauseIn != 0 {
		return false, model.ErrPaused
	}
	q, err := to.target(m.To)
	if err != nil {
		return false, err
	}
	if q.HasExpiry() {
		to.beginAnew(now, q, fx)
	}
	if source := s.Queues.JobQueue(s.Table.Slot(h)); source.Rules() != nil || q.Rules() != nil {
		if err := admitMove(now, s, to, h, q, m, fx); err != nil {
			to.Queues.ReleaseQueue(q)
			return false, err
		}
	}
	if source := s.Queues.JobQueue(s.Table.Slot(h)); source.IsUndecided() {
		s.decideByPop(now, source, m.Side, fx)
	}
	look(s.Table.JobView(h))
	relocate(now, s, to, h, q, m, func(j *table.Slot) {
		if to.Queues.PlacePushed(now, q, j, m.ToSide, fx) {
			to.announceTurn(now, q, fx)
		}
	}, fx)
	to.serveWaiters(now, q, fx)
	return true, nil
}

// admitMove applies the rules of both queues to a job that is about to move to q.
func admitMove(now unit.Millis, from, to *Shard, h jobid.Handle, q *queues.Queue, m *model.Move, fx *model.Effects) error {
	j := from.Table.JobView(h)
	source := from.Queues.JobQueue(from.Table.Slot(h))
	spec := &model.Spec{Body: j.Body, Retry: j.Retry, Attributes: j.Attributes, Side: m.ToSide}
	if q == source {
		spec.Unheld = model.Load{Jobs: -1, Bytes: -int64(len(j.Body))}
	}
	err := source.CheckPop(m.Side)
	if err == nil && q.Rules() != nil {
		err = to.Queues.Admit(q, spec)
	}
	if err == nil && source.Limited() {
		from.Queues.PassLimiter(now, source, h)
		from.recordRate(now, source, fx)
	}
	return err
}

// target returns the queue to which a job is about to move.
func (s *Shard) target(name []byte) (*queues.Queue, error) {
	if s.Table.Full() {
		return nil, model.ErrFull
	}
	return s.Queues.Intern(name)
}

// relocate gives a queued job a new id in the queue q. place gives it its position there.
func relocate(now unit.Millis, from, to *Shard, h jobid.Handle, q *queues.Queue, m *model.Move, place func(*table.Slot), fx *model.Effects) {
	old := from.Table.Slot(h)
	from.Queues.TakeFromQueue(now, h, old)
	job := *from.Table.JobView(h)
	newH := to.addMoved(now, q, &job, m, func(newH jobid.Handle, j *table.Slot) {
		to.Table.SetKind(newH, j, from.Table.KindOf(h, old).AfterMove())
		j.InheritTTL(old)
		place(j)
	}, fx)
	m.Moved = *to.Table.Slot(newH).ID()
	from.noteReplaced(now, &job.ID, &m.Moved, job.Body)
	if to.Table.Observer() != nil {
		to.Table.Observer().Moves(job.ID, to.Table.JobView(newH))
	}
	to.Queues.ExpectCopies(newH, int(from.Table.Counted(h).Copies))
	c := to.Table.Copies(newH)
	if a := from.adders[h]; a != nil && c != nil { // its producer waits for the new copies now
		delete(from.adders, h)
		to.adders[newH] = a
		c.RequireCopies(from.Table.Copies(h).Sync())
		if from.Table.Copies(h).Is(table.FlagDefaultSync) {
			c.Mark(table.FlagDefaultSync)
		}
	}
	table.PassUninformed(&from.Table, &to.Table, h, newH)
	passAwaited(from, to, old.ID(), &m.Moved)
	to.awaitCopies(&m.Moved, fx.Replacement, fx)
	if !job.Holders.In(to.Table.Holders(newH)) {
		r := replacement.New()
		r.AllCopies = true // only the node that added the job knows its SYNC
		from.withhold(old.ID(), r, fx)
		to.awaitCopies(&m.Moved, r, fx)
		if r.Close() {
			fx.Safe = append(fx.Safe, r)
		}
	}
	if planted.Is(planted.HalfMove) {
		from.Queues.SetHolders(h, nodeset.Of(nodeset.Self))
	}
	earlier := fx.Moved // they may concern other shards
	fx.Moved = nil
	switch {
	case !from.markAcked(now, h, old, m.Moved, fx):
	case m.Side != 0:
		from.collect(now, h, fx)
	default: // one of very many
		from.collectInTurn(now, h, fx)
		to.Queues.Reschedule(newH, func() { c.Schedule(from.Table.Copies(h).ActAt() + copiesFirst) })
	}
	moved := fx.Moved
	fx.Moved = earlier
	for i := range moved {
		from.TellMoved(now, to, &moved[i], fx)
	}
}

// ServeMover moves a job for a waiter in Effects.Movers, if it is still its turn, and then serves the waiters after it.
// s and to are the shards of its Move. refused is why no job can be moved now; nil: one can.
func (s *Shard) ServeMover(now unit.Millis, to *Shard, mover model.Mover, refused error, fx *model.Effects) {
	t := mover.(*queues.Ticket)
	m := t.Move()
	if to.Queues.DeferMover(m.To, mover) {
		return
	}
	if q := t.Queue(); q != nil && q.NextWaiter() == t && s.Queues.Deliverable(now, q) {
		s.endWait(q, t, fx)
		if t.Waiter().Claim() {
			m.Err = refused
			if refused == nil {
				_, m.Err = s.MoveJob(now, to, m, t.Waiter().Deliver, fx)
			}
			fx.Wakes = append(fx.Wakes, t.Waiter())
		}
	}
	s.Serve(now, m.From, fx)
}

// addMoved queues a job that was in another queue. The nodes that hold it there shall hold it here, if they answer.
// complete gives it its kind, TTL and position.
func (s *Shard) addMoved(now unit.Millis, q *queues.Queue, job *model.Job, m *model.Move, complete func(jobid.Handle, *table.Slot), fx *model.Effects) jobid.Handle {
	id := m.NewID(uint32((job.Expires-now)/1000), job.Retry == 0)
	h, j := s.Table.NewJob(now, q.Num(), &model.Spec{ID: id, Body: job.Body, Retry: job.Retry, Repl: job.Repl})
	s.Table.SetDefaultRepl(h, job.DefaultRepl)
	added := j.Created()
	complete(h, j)
	s.Table.NoteAdded(h, j, added)
	if a := job.Attributes; a != nil {
		s.Queues.SetAttributes(h, renewed(a))
		s.Table.SetRevision(h, a.Revision)
	}
	if others := job.Holders.Without(nodeset.Self); !others.Empty() || job.Repl > 1 {
		c := s.Table.AddCopies(h)
		c.Mark(table.FlagSpreading)
		c.RequireCopies(1)
		c.Schedule(now + copiesFirst)
		s.Queues.SetHolders(h, s.answeringOf(others).With(nodeset.Self))
	}
	s.Queues.InsertJob(h, j, q)
	s.Queues.PutInQueue(now, h, j)
	s.reviewPassedExpiry(now, q, fx)
	s.Table.JournalJob(h, fx)
	return h
}

// renewed returns the attributes of a job that was moved: what its producer said, without its history.
func renewed(a *wire.Attributes) *wire.Attributes {
	return &wire.Attributes{
		Priority: a.Priority, BackoffFirst: a.BackoffFirst, BackoffMax: a.BackoffMax, MaxTries: a.MaxTries, Keep: a.Keep, Group: a.Group,
		Score: a.Score, Scored: a.Scored,
		Revision: a.Revision, // it belongs to the body
	}
}

// TellMoved tells nodes that a job was moved. s has the old id, and to the new one, which must be the latest; see
// Successor. If the job is finished by now, it tells them only that the old id is acknowledged.
func (s *Shard) TellMoved(now unit.Millis, to *Shard, m *model.Moved, fx *model.Effects) {
	if m.Missed {
		sendMissed(now, s, to, m, fx)
		return
	}
	h := s.Table.Handle(&m.Old)
	newH := to.Table.Handle(&m.New)
	if _, movedAgain := to.Table.Successor(&m.New); movedAgain || h == 0 || s.Table.Slot(h).State() != jobstate.Acked {
		return // the timer of the old id repeats the message
	}
	if newH == 0 && to.mayHaveLeft(now, &m.New, s.Table.Copies(h).Until()) { // it may not be finished, and in two lists is better than in none
		s.drop(now, h, fx)
		return
	}
	if !to.Table.Lives(&m.New) {
		if !s.Table.IsWithheld(&m.Old) && !to.Table.IsWithheld(&m.New) {
			s.sendAfterAOF(m.To, &wire.SetAck{ID: m.Old, Holders: s.Table.Holders(h), Deleted: true, Cutoff: s.Table.CutoffOf(h)}, fx)
		}
		return
	}
	m.To = to.answeringOf(m.To).Or(m.To.And(to.Table.Sent(newH)))
	if m.To.Empty() {
		return
	}
	to.Table.ForgetUninformed(newH, m.To)
	job := to.toWire(now, newH)
	job.Body = nil
	job.Delay = 0
	unconfirmed := m.To.Minus(to.Table.Confirmed(newH))
	to.Queues.AddHolders(newH, m.To, fx)
	to.Queues.SetPending(newH, to.Table.Pending(newH).Or(unconfirmed))
	for node := range m.To.Minus(unconfirmed).Each { // a copy may be on its way to them, too
		to.Table.Copies(newH).NoteGiven(node)
	}
	s.sendAfterAOF(m.To, &wire.Moved{ID: m.New, OldID: m.Old, Job: job, Holders: s.Table.Holders(h), Cutoff: s.Table.CutoffOf(h)}, fx)
	if revision := to.Table.Revision(newH); revision != 0 { // they keep the body that they have
		to.sendAfterAOF(m.To, &wire.HasRevision{ID: m.New, Revision: revision}, fx)
	}
	to.sendExpiryAfter(now, newH, m.To, fx)
	if to.Table.Generation(newH) > 0 { // it has died since, and they did not know the new id then
		to.informHolders(now, newH, to.Table.Informed(newH).Minus(m.To).With(nodeset.Self), fx)
	}
}

// mayHaveLeft reports whether this node may have left a job to others since a time. Otherwise, a job that it does not know any
// more is finished, or was moved on.
func (s *Shard) mayHaveLeft(now unit.Millis, id *jobid.ID, since unit.Millis) bool {
	return s.Leaving.hasDrainedSince(now, since) || s.tombstones.Has(tombstone.Of(id, tombstone.DroppedCopy, 0))
}

// sendMissed sends a whole copy to a node that knows neither id of a move. That node may still have an earlier id, which would
// seem finished if this one were forgotten. So the old id stays, and MOVED is repeated, until the node has the new one. A node
// that stops cannot wait.
func sendMissed(now unit.Millis, from, to *Shard, m *model.Moved, fx *model.Effects) {
	node := m.To.At(0)
	needed := to.Table.Lives(&m.New) && !m.New.AtMostOnce()
	if newH := to.Table.Handle(&m.New); needed && to.Table.Holders(newH).Has(node) {
		to.offerCopy(now, newH, m.To, to.Table.ProbableHolders(newH), fx) // its answer may have crossed a copy or a handover
		to.Table.Copies(newH).NoteGiven(node)
	}
	waits := needed && from.Table.View().Connected.Has(node) && !from.Table.View().IsStopping()
	if !waits && from.Table.Is(&m.Old, jobstate.Acked) {
		from.confirmAck(now, from.Table.Handle(&m.Old), node, fx)
	}
}

// ReceiveMoved is called when a node has moved a job. s has the old id, and to the new one. They may be the same shard.
// If there is no place for the new id, the old one stays, and the sender repeats the message.
//
// Invariant: a live copy loses its old id only when this node has the new one.
func (s *Shard) ReceiveMoved(now unit.Millis, to *Shard, sender nodeset.Node, m *wire.Moved, fx *model.Effects) {
	if s.outlives(&m.OldID, m.Cutoff) {
		s.sendGotAck(sender, &m.OldID, to.Table.Handle(&m.ID) != 0, fx)
		s.noteEarlierEnd(now, sender, &m.OldID, fx)
		return
	}
	if s.Table.Handle(&m.OldID) == 0 && to.Table.Handle(&m.ID) != 0 { // it has got a whole copy
		s.dropOrphanAck(&m.OldID)
		s.sendGotAck(sender, &m.OldID, jobWasKnown, fx)
		return
	}
	if s.Table.Lives(&m.OldID) && to.Table.Handle(&m.ID) == 0 && !planted.Is(planted.DroppedMove) {
		moved := &wire.Copy{ID: m.ID, Job: m.Job, Holders: to.answeringOf(m.Holders)} // the message has the holders of the old id
		old := s.Table.JobView(s.Table.Handle(&m.OldID))
		moved.Job.Body = old.Body
		if old.Attributes != nil {
			moved.Attributes = renewed(old.Attributes)
		}
		wasQueued := old.State == model.Queued
		if to.takeCopy(now, sender, moved, fx) != nil {
			return
		}
		if wasQueued {
			to.Gathering.queueMoved(now, to.Table.Handle(&m.ID), fx)
		}
	}
	s.onSetAck(now, sender, &wire.SetAck{ID: m.OldID, Holders: m.Holders}, m.ID, fx)
}
