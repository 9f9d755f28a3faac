package store

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/replacement"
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
// is sent one of these copies, it gets MOVED too; see protocol_moves.go.

// MoveJob moves a job from one shard to another, or within one. It reports whether there was such a job, and calls look
// with it. It refuses with ErrPaused, ErrFull, ErrTooManyQueues or a *RuleError.
func MoveJob(now int64, from, to *Shard, m *Move, look func(*Job), fx *Effects) (moved bool, err error) {
	if from.IsSortedSet(m.From) {
		return false, ErrWrongType
	}
	h := from.toBeMoved(now, m, fx)
	if h == 0 {
		return false, nil
	}
	if to.IsSortedSet(m.To) {
		return false, ErrWrongType
	}
	if to.PauseState(m.To)&PauseIn != 0 {
		return false, ErrPaused
	}
	q, err := to.target(m.To)
	if err != nil {
		return false, err
	}
	if q.list.expiry != nil {
		to.beginAnew(now, q, fx)
	}
	if source := from.queues[from.slots.get(h).queue]; source.ruled != nil || q.ruled != nil {
		if err := admitMove(now, from, to, h, q, m, fx); err != nil {
			to.releaseQueue(q)
			return false, err
		}
	}
	look(from.jobView(h))
	relocate(now, from, to, h, q, m, func(j *slot) { to.placePush(now, q, j, m.ToSide, fx) }, fx)
	to.serveWaiters(now, q, fx)
	return true, nil
}

// admitMove applies the rules of both queues to a job that is about to move to q.
func admitMove(now int64, from, to *Shard, h uint32, q *queue, m *Move, fx *Effects) error {
	j, source := from.jobView(h), from.queues[from.slots.get(h).queue]
	spec := &Spec{Body: j.Body, Retry: j.Retry, Attributes: j.Attributes, Side: m.ToSide}
	if q == source {
		spec.Unheld = Load{-1, -int64(len(j.Body))}
	}
	err := source.checkPop(m.Side)
	if err == nil && q.ruled != nil {
		err = to.admit(q, spec)
	}
	if err == nil && source.limiter != nil {
		from.countDelivery(now, source.limiter, h, fx)
	}
	return err
}

// target returns the queue to which a job is about to move.
func (s *Shard) target(name []byte) (*queue, error) {
	if s.full() {
		return nil, ErrFull
	}
	return s.intern(name)
}

// relocate gives a queued job a new id in the queue q. place gives it its position there.
func relocate(now int64, from, to *Shard, h uint32, q *queue, m *Move, place func(*slot), fx *Effects) {
	old := from.slots.get(h)
	from.takeFromQueue(now, h, old)
	job := *from.jobView(h)
	newH := to.addMoved(now, q, &job, m, func(newH uint32, j *slot) {
		to.slots.setKind(newH, j, from.slots.kind(h, old).AfterMove())
		j.inheritTTL(old)
		place(j)
	}, fx)
	m.Moved = to.slots.get(newH).id
	if to.observer != nil {
		to.observer.Moves(job.ID, to.jobView(newH))
	}
	c := to.slots.copies(newH)
	if a := from.adders[h]; a != nil && c != nil { // its producer waits for the new copies now
		delete(from.adders, h)
		to.adders[newH], c.sync = a, from.slots.copies(h).sync
	}
	passUntold(&from.protocol, &to.protocol, h, newH)
	passAwaited(&from.protocol, &to.protocol, &old.id, &m.Moved)
	to.awaitCopies(&m.Moved, fx.Replacement, fx)
	if !job.Holders.In(to.holders(newH)) {
		r := replacement.New()
		r.AllCopies = true // only the node that added the job knows its SYNC
		from.withhold(&old.id, r, fx)
		if to.awaitCopies(&m.Moved, r, fx); r.Close() {
			fx.Safe = append(fx.Safe, r)
		}
	}
	if planted.Is(planted.HalfMove) {
		from.setHolders(h, nodeset.Of(nodeset.Self))
	}
	earlier := fx.Moved // they may concern other shards
	fx.Moved = nil
	switch {
	case !from.markAcked(now, h, old, m.Moved, fx):
	case m.Side != 0:
		from.collect(now, h, fx)
	default: // one of very many
		from.collectInTurn(now, h, fx)
		to.reschedule(newH, func() { c.actAt = from.slots.copies(h).actAt + copiesFirst })
	}
	moved := fx.Moved
	fx.Moved = earlier
	for i := range moved {
		TellMoved(now, from, to, &moved[i], fx)
	}
}

// ServeMover moves a job for a waiter in Effects.Movers, if it is still its turn, and then serves the waiters after it.
// from and to are the shards of its Move. refused is why no job can be moved now; nil: one can.
func ServeMover(now int64, from, to *Shard, t *Ticket, refused error, fx *Effects) {
	m := t.how.Move
	if q := t.queue; q != nil && q.nextWaiter() == t && from.deliverable(now, q) {
		from.endWait(q, t, fx)
		if t.waiter.Claim() {
			if m.Err = refused; refused == nil {
				_, m.Err = MoveJob(now, from, to, m, t.waiter.Deliver, fx)
			}
			fx.Wakes = append(fx.Wakes, t.waiter)
		}
	}
	from.Serve(now, m.From, fx)
}

// toBeMoved returns the job that a Move is about, 0 if there is none.
func (s *Shard) toBeMoved(now int64, m *Move, fx *Effects) uint32 {
	q := s.lookup(m.From)
	if q == nil || !q.live || !s.deliverable(now, q) {
		return 0
	}
	last := s.takesLast(q, m.Side, fx)
	h := q.nextJob(last)
	if !last {
		s.noteTaken(q, h)
	}
	return h
}

// addMoved queues a job that was in another queue. The nodes that hold it there shall hold it here, if they answer.
// complete gives it its kind, TTL and position.
func (s *Shard) addMoved(now int64, q *queue, job *Job, m *Move, complete func(uint32, *slot), fx *Effects) uint32 {
	id := m.NewID(uint32((job.Expires-now)/1000), job.Retry == 0)
	h, j := s.slots.alloc()
	s.fill(now, j, q, &Spec{ID: id, Body: job.Body, Retry: job.Retry, Repl: job.Repl})
	s.slots.setDefaultRepl(h, job.DefaultRepl)
	complete(h, j)
	if a := job.Attributes; a != nil {
		s.setAttributes(h, renewed(a))
		s.setRevision(h, a.Revision)
	}
	if others := job.Holders.Without(nodeset.Self); !others.Empty() || job.Repl > 1 {
		c := s.addCopies(h)
		c.flags |= flagSpreading
		c.sync, c.actAt = 1, now+copiesFirst
		s.setHolders(h, s.answeringOf(others).With(nodeset.Self))
	}
	s.insert(h, j, q)
	s.putInQueue(now, h, j)
	s.journalJob(h, fx)
	return h
}

// inheritTTL lets a new job expire with the one that it replaces.
func (j *slot) inheritTTL(old *slot) {
	j.etime = old.etime
	j.flags |= old.flags & flagEndless
	j.setCreated(j.ctime)
}

// renewed returns the attributes of a job that was moved: what its producer said, without its history.
func renewed(a *wire.Attributes) *wire.Attributes {
	return &wire.Attributes{
		Priority: a.Priority, BackoffFirst: a.BackoffFirst, BackoffMax: a.BackoffMax, MaxTries: a.MaxTries, Keep: a.Keep, Group: a.Group,
		Score: a.Score, Scored: a.Scored,
		Revision: a.Revision, // it belongs to the body
	}
}

// TellMoved tells nodes that a job was moved. from has the old id, and to the new one, which must be the latest; see
// Successor. If the job is finished by now, it tells them only that the old id is acknowledged.
func TellMoved(now int64, from, to *Shard, m *Moved, fx *Effects) {
	if m.Missed {
		sendMissed(now, from, to, m, fx)
		return
	}
	h, newH := from.index.Find(&m.Old), to.index.Find(&m.New)
	if _, movedAgain := to.Successor(&m.New); movedAgain || h == 0 || from.slots.get(h).state != stateAcked {
		return // the timer of the old id repeats the message
	}
	if newH == 0 && to.mayHaveLeft(now, &m.New, from.slots.copies(h).until) { // it may not be finished, and in two lists is better than in none
		from.drop(now, h, fx)
		return
	}
	if !to.lives(&m.New) {
		if !from.isWithheld(&m.Old) && !to.isWithheld(&m.New) {
			from.sendAfterAOF(m.To, &wire.SetAck{ID: m.Old, Holders: from.holders(h), Deleted: true}, fx)
		}
		return
	}
	if m.To = to.answeringOf(m.To).Or(m.To.And(to.sent(newH))); m.To.Empty() {
		return
	}
	to.forgetUntold(newH, m.To)
	job := to.toWire(now, newH)
	job.Body, job.Delay = nil, 0
	unconfirmed := m.To.Minus(to.confirmed(newH))
	to.addHolders(newH, m.To, fx)
	to.setPending(newH, to.pending(newH).Or(unconfirmed))
	for node := range m.To.Minus(unconfirmed).Each { // a copy may be on its way to them, too
		to.slots.copies(newH).noteGiven(node)
	}
	from.sendAfterAOF(m.To, &wire.Moved{ID: m.New, OldID: m.Old, Job: job, Holders: from.holders(h)}, fx)
	if revision := to.revision(newH); revision != 0 { // they keep the body that they have
		to.sendAfterAOF(m.To, &wire.HasRevision{ID: m.New, Revision: revision}, fx)
	}
	to.sendExpiryAfter(now, newH, m.To, fx)
	if to.generation(newH) > 0 { // it has died since, and they did not know the new id then
		to.informHolders(now, newH, to.informed[newH].Minus(m.To).With(nodeset.Self), fx)
	}
}

// mayHaveLeft reports whether this node may have left a job to others since a time. Otherwise, a job that it does not know any
// more is finished, or was moved on.
func (s *Shard) mayHaveLeft(now int64, id *jobid.ID, since int64) bool {
	return s.drainedAt != 0 && s.drainedAt >= since && now < s.drainedAt+2*collectMax || s.droppedCopies.Has(id, 0)
}

// sendMissed sends a whole copy to a node that knows neither id of a move. That node may still have an earlier id, which would
// seem finished if this one were forgotten. So the old id stays, and MOVED is repeated, until the node has the new one. A node
// that stops cannot wait.
func sendMissed(now int64, from, to *Shard, m *Moved, fx *Effects) {
	node, needed := m.To.At(0), to.lives(&m.New) && !m.New.AtMostOnce()
	if newH := to.index.Find(&m.New); needed && to.holders(newH).Has(node) {
		to.offerCopy(now, newH, m.To, to.probableHolders(newH), fx) // its answer may have crossed a copy or a handover
		to.slots.copies(newH).noteGiven(node)
	}
	waits := needed && from.view.Current.Has(node) && !from.view.Ending
	if !waits && from.is(&m.Old, stateAcked) {
		from.confirmAck(now, from.index.Find(&m.Old), node, fx)
	}
}

// ReceiveMoved is called when a node has moved a job. from has the old id, and to the new one. They may be the same shard.
// If there is no place for the new id, the old one stays, and the sender repeats the message.
//
// Invariant: a live copy loses its old id only when this node has the new one.
func ReceiveMoved(now int64, from, to *Shard, sender uint16, m *wire.Moved, fx *Effects) {
	if from.index.Find(&m.OldID) == 0 && to.index.Find(&m.ID) != 0 { // it has got a whole copy
		from.dropOrphanAck(&m.OldID)
		from.sendGotAck(sender, &m.OldID, true, fx)
		return
	}
	if from.lives(&m.OldID) && to.index.Find(&m.ID) == 0 && !planted.Is(planted.DroppedMove) {
		moved, old := &wire.Copy{ID: m.ID, Job: m.Job, Holders: m.Holders}, from.jobView(from.index.Find(&m.OldID))
		if moved.Job.Body = old.Body; old.Attributes != nil {
			moved.Attributes = renewed(old.Attributes)
		}
		if h := from.index.Find(&m.OldID); from.slots.get(h).leaderServes() { // a sender of version 0.4 names no kind
			moved.Job.Kind = from.slots.kind(h, from.slots.get(h))
		}
		if to.takeCopy(now, sender, moved, fx) != nil {
			return
		}
	}
	from.onSetAck(now, sender, &wire.SetAck{ID: m.OldID, Holders: m.Holders}, m.ID, fx)
}
