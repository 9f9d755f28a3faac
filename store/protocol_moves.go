package store

import (
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// LMOVE and RPOPLPUSH take a job out of one queue and put it into another. Since the id of a job says in which shard
// its queue is, the job gets a new id. The old id counts as acknowledged, but keeps the new one in place of the body.
// All nodes that hold the job hear of it (MOVED) and give their copy the new id in the same step. So a node has the job
// in one queue or in the other, never in both. If the node that moves the job is lost, the others tell each other.

// Move says which job moves, and where to.
type Move struct {
	From []byte // the queue whose next job moves
	Side Side   // from which end of the list

	To     []byte
	ToSide Side
	NewID  func(ttl uint32, atMostOnce bool) ID
	Moved  ID    // the new id, when the job has moved
	Err    error // why ServeMover did not move it
}

// MoveJob moves a job from one shard to another, or within one. It reports whether there was such a job, and calls look
// with it. It refuses with ErrPaused, ErrFull or ErrTooManyQueues.
func MoveJob(now int64, from, to *Shard, m *Move, look func(*Job), fx *Effects) (moved bool, err error) {
	h := from.toBeMoved(m, fx)
	if h == 0 {
		return false, nil
	}
	if q := to.lookup(m.To); q != nil && q.pause&PauseIn != 0 {
		return false, ErrPaused
	}
	if to.full() {
		return false, ErrFull
	}
	q, err := to.intern(m.To)
	if err != nil {
		return false, err
	}
	old := from.slots.get(h)
	from.takeFromQueue(now, h, old)
	job := *from.jobView(h)
	look(&job)
	newH := to.addMoved(now, q, &job, m, fx)
	if a, c := from.adders[h], to.slots.copies(newH); a != nil && c != nil { // its producer waits for the new copies now
		delete(from.adders, h)
		to.adders[newH], c.sync = a, from.slots.copies(h).sync
	}
	if planted.Is(planted.HalfMove) {
		from.setHolders(h, SetOf(Self))
	}
	from.acknowledgeMoved(now, h, old, to.slots.get(newH).id, fx)
	tellAllMoved(now, from, to, fx)
	to.serveWaiters(now, q, fx)
	return true, nil
}

// ServeMover moves a job for a waiter in Effects.Movers, if it is still its turn, and then serves the waiters after it.
// from and to are the shards of its Move. refused is why no job can be moved now; nil: one can.
func ServeMover(now int64, from, to *Shard, t *Ticket, refused error, fx *Effects) {
	m := t.how.Move
	if q := t.queue; q != nil && q.waiters.first == t && q.deliverable() {
		from.leave(q, t)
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
func (s *Shard) toBeMoved(m *Move, fx *Effects) uint32 {
	q := s.lookup(m.From)
	if q == nil || !q.live || !q.deliverable() {
		return 0
	}
	if s.takesLast(q, m.Side, fx) {
		h, _ := q.jobs.GetAt(q.jobs.Len() - 1)
		return h
	}
	h, _ := q.jobs.Min()
	s.noteTaken(q, h)
	return h
}

// addMoved queues a job that was in another queue. The nodes that hold it there shall hold it here.
func (s *protocol) addMoved(now int64, q *queue, job *Job, m *Move, fx *Effects) uint32 {
	m.Moved = m.NewID(uint32((job.Expires-now)/1000), job.Retry == 0)
	h, j := s.slots.alloc()
	s.fill(now, j, q, &Spec{ID: m.Moved, Body: job.Body, Retry: job.Retry, Repl: job.Repl})
	if j.etime = job.Expires; job.pushed() != 0 {
		j.etime = foreverFrom(j.ctime / 1e6)
	}
	s.placePush(now, q, j, m.ToSide, fx)
	if a := job.Attributes; a != nil {
		s.setAttributes(h, renewed(a))
	}
	others := job.Holders.Without(Self)
	if !others.Empty() {
		c := s.addCopies(h)
		c.flags |= flagSpreading
		c.sync, c.actAt = 1, now+copiesFirst
		s.setHolders(h, job.Holders.With(Self))
	}
	s.insert(h, j, q)
	s.putInQueue(now, h, j)
	s.logJob(h, fx)
	return h
}

// renewed returns the attributes of a job that was moved: what its producer said, without its history.
func renewed(a *Attributes) *Attributes {
	return &Attributes{Priority: a.Priority, BackoffFirst: a.BackoffFirst, BackoffMax: a.BackoffMax, MaxTries: a.MaxTries}
}

// Moved says that some nodes must hear that a job was moved, and has a new id.
type Moved struct {
	Old, New ID
	To       Set
}

// TellMoved tells nodes that a job was moved. from has the old id, and to the new one. If the job is done by now, or
// was moved again, it tells them only that the old id is acknowledged: they must not make a new copy.
func TellMoved(now int64, from, to *Shard, m *Moved, fx *Effects) {
	h, newH := from.index.Find(&m.Old), to.index.Find(&m.New)
	if h == 0 || from.slots.get(h).state != Acked {
		return
	}
	if !to.lives(&m.New) {
		from.sendAfterLog(m.To, &wire.SetAck{ID: m.Old, Holders: from.holders(h), Deleted: true}, fx)
		return
	}
	job := to.onWire(now, newH)
	job.Body, job.Delay = nil, 0
	to.addHolders(newH, m.To, fx)
	to.setPending(newH, to.pending(newH).Or(m.To)) // a copy may be on its way to them
	from.sendAfterLog(m.To, &wire.Moved{ID: m.New, OldID: m.Old, Job: job, Holders: from.holders(h)}, fx)
	if to.generation(newH) > 0 { // it has died since, and they did not know the new id then
		to.informHolders(now, newH, to.informed[newH].Minus(m.To).With(Self), fx)
	}
}

// ReceiveMoved is called when a node has moved a job. from has the old id, and to the new one. They may be the same shard.
//
// Invariant: the copy gets its new id in the same change that acknowledges the old one.
func ReceiveMoved(now int64, from, to *Shard, sender uint16, m *wire.Moved, fx *Effects) {
	h := from.index.Find(&m.OldID)
	if h != 0 && to.index.Find(&m.ID) == 0 && !to.full() && from.holdsBody(h) {
		moved, old := &wire.Copy{ID: m.ID, Job: m.Job, Holders: m.Holders}, from.jobView(h)
		if moved.Job.Body = old.Body; old.Attributes != nil {
			moved.Attributes = renewed(old.Attributes)
		}
		_ = to.takeCopy(now, sender, moved, fx) // if there is no place for the queue, the sender makes another copy
	}
	from.onSetAck(now, sender, &wire.SetAck{ID: m.OldID, Holders: m.Holders}, m.ID, fx)
	tellAllMoved(now, from, to, fx)
}

// tellAllMoved calls TellMoved for what a change of both shards has left to do.
func tellAllMoved(now int64, from, to *Shard, fx *Effects) {
	moved := fx.Moved
	fx.Moved = nil
	for i := range moved {
		TellMoved(now, from, to, &moved[i], fx)
	}
}

// holdsBody reports whether this node holds a copy of a job that is not acknowledged.
func (s *protocol) holdsBody(h uint32) bool {
	return s.slots.get(h).state != Acked && !s.isExternal(h)
}
