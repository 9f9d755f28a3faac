package queues

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A job enters the table, changes its state and leaves only through these methods, which keep its queue in step.

// Get returns a view of a job.
func (s *Registry) Get(id *jobid.ID) (*model.Job, bool) {
	h := s.table.Handle(id)
	if h == 0 {
		return nil, false
	}
	j := s.shownView(h)
	j.Key = s.table.KeyText(*id)
	return j, true
}

// Reschedule runs a change of a job's state or of its times. The job's timer, its group and the counts depend on these, so they
// change nowhere else once the job is in the table. TestTimesChangeInReschedule checks that.
func (s *Registry) Reschedule(h jobid.Handle, change func()) {
	j := s.table.Slot(h)
	s.unschedule(h, j)
	change()
	s.schedule(h, j)
}

func (s *Registry) schedule(h jobid.Handle, j *table.Slot) {
	s.table.StartTimer(h, j)
	s.count(h, j, 1)
	if s.table.HasProgress() {
		s.table.DropEndedProgress(h)
	}
	if s.limiters.inUse {
		s.updateStanding(h)
	}
	if s.agenda != nil {
		s.updateAgenda(h)
	}
}

func (s *Registry) unschedule(h jobid.Handle, j *table.Slot) {
	s.count(h, j, -1)
	s.table.StopTimer(j)
}

// InsertJob makes a job known whose slot is filled. It is not in its queue's order yet.
func (s *Registry) InsertJob(h jobid.Handle, j *table.Slot, q *Queue) {
	s.table.Register(h, j)
	q.refs++
	s.touched.touch(q.num)
	s.countKind(q, h, j, 1)
	s.startCounting(h, j)
	if !q.list.unshared {
		q.list.unshared = !s.UsedAsList(q) || !s.Follows(s.table.View().Leader) || !s.table.Holders(h).Has(s.table.View().Leader)
	}
	if j.State() != jobstate.Acked {
		q.bytes += int64(j.BodyLen())
	}
	s.schedule(h, j)
	if q.ruled != nil {
		q.ruled.peak = max(q.ruled.peak, q.held().Jobs)
	}
}

// RemoveJob forgets a job and frees its memory.
func (s *Registry) RemoveJob(h jobid.Handle, fx *model.Effects) {
	s.table.JournalRemoved(h, fx)
	j := s.table.Slot(h)
	q := s.queues[j.Queue()]
	if !s.table.IsLoading() {
		s.removeFromOrder(h, j, q)
	}
	if j.State() != jobstate.Acked {
		q.bytes -= int64(j.BodyLen())
	}
	s.unschedule(h, j)
	if s.limiters.inUse {
		s.DropStanding(h)
	}
	if s.agenda != nil {
		s.leaveAgenda(h)
	}
	s.countKind(q, h, j, -1)
	s.stopCounting(h, j)
	s.table.Unregister(h, j)
	q.refs--
	if q.refs == 0 && (q.list.expiry != nil || q.list.phase != 0) {
		s.dropList(q, fx)
	}
	s.ReleaseQueue(q)
}

// countKind adds n to the numbers that include jobs of this kind.
func (s *Registry) countKind(q *Queue, h jobid.Handle, j *table.Slot, n int32) {
	if j.LeaderServes() {
		s.countServed(q, h, n)
	}
}

func (s *Registry) countServed(q *Queue, h jobid.Handle, n int32) {
	q.list.served += n
	s.served += int(n)
	if s.table.KindOf(h, s.table.Slot(h)).IsPopped() {
		q.list.elements += n
	}
}

// removeFromOrder takes a job out of the order of its queue's queued or dead jobs.
func (s *Registry) removeFromOrder(h jobid.Handle, j *table.Slot, q *Queue) {
	switch j.State() {
	case jobstate.Queued:
		q.jobs.Delete(h)
		s.noteChange(q, j)
	case jobstate.Dead:
		q.dead.Delete(h)
	}
}

// PutInQueue puts a job that is active or has waited for copies into its queue, and returns the queue.
// The queue exists from then on.
func (s *Registry) PutInQueue(now unit.Millis, h jobid.Handle, j *table.Slot) *Queue {
	q := s.queues[j.Queue()]
	was := j.State()
	s.MakeLive(q, now)
	s.Reschedule(h, func() { s.table.BecomeQueued(now, h, j) })
	s.addToOrder(now, h, j, q)
	if q.HasPassedExpiry() {
		s.judgeByPassedExpiry(q, h, was)
	}
	return q
}

// InsertQueued makes a job known whose slot is filled, and queues it. The job is counted and gets its timer only once.
func (s *Registry) InsertQueued(now unit.Millis, h jobid.Handle, j *table.Slot, q *Queue) {
	s.MakeLive(q, now)
	s.table.BecomeQueued(now, h, j)
	s.InsertJob(h, j, q)
	s.addToOrder(now, h, j, q)
}

// addToOrder gives a job that has just become queued its place in the queue.
func (s *Registry) addToOrder(now unit.Millis, h jobid.Handle, j *table.Slot, q *Queue) {
	if q.locked {
		s.noteArrival(q, h)
	}
	q.jobs.Load(h)
	s.noteChange(q, j)
	q.atime = now
	s.CountEvent(q, model.EventQueued)
	q.list.version.countEntry(j, 1)
}

// TakeFromQueue sets a queued job aside.
func (s *Registry) TakeFromQueue(now unit.Millis, h jobid.Handle, j *table.Slot) {
	q := s.queues[j.Queue()]
	q.jobs.Delete(h)
	s.noteChange(q, j)
	s.Reschedule(h, func() { j.BecomeSetAside(j.Due()) })
	q.atime = now
	if !s.UsedAsList(q) {
		q.leftAt = now
	}
	s.CountEvent(q, model.EventLeft)
}

// MarkDead puts a job among the dead ones of its queue. Its generation must say that it is dead.
func (s *Registry) MarkDead(now unit.Millis, h jobid.Handle) {
	j := s.table.Slot(h)
	if j.State() == jobstate.Queued {
		s.TakeFromQueue(now, h, j)
	}
	s.Reschedule(h, func() { s.table.BecomeDead(h) })
	s.DropEndedTie(h)
	q := s.queues[j.Queue()]
	s.MakeLive(q, now)
	if q.dead == nil {
		q.dead = s.table.NewOrder()
	}
	q.dead.Set(h)
}

// Revive makes a dead job an active one, as if another node had it. Its generation must say that it lives.
func (s *Registry) Revive(now unit.Millis, h jobid.Handle) {
	j := s.table.Slot(h)
	s.queues[j.Queue()].dead.Delete(h)
	s.Reschedule(h, func() { s.table.BecomeUnplaced(now, h) })
}

// ToAcked makes a job an acknowledged one. It has no body. If the job was moved, its new id takes the place of the
// body.
func (s *Registry) ToAcked(h jobid.Handle, j *table.Slot, successor jobid.ID, fx *model.Effects) {
	logged := s.table.ReleaseRecord(h)
	s.removeFromOrder(h, j, s.queues[j.Queue()])
	if s.limiters.inUse {
		s.DropStanding(h) // its attributes say where it is in its line
	}
	s.queues[j.Queue()].bytes -= int64(j.BodyLen())
	s.stopCounting(h, j)
	s.Reschedule(h, func() { s.table.BecomeAcked(h, j, &successor) })
	if logged {
		s.table.JournalJob(h, fx)
	}
}

// SetBody replaces the body of a job that is not acknowledged. The caller must record the job.
func (s *Registry) SetBody(h jobid.Handle, body []byte) {
	j := s.table.Slot(h)
	if jobs := s.queues[j.Queue()].jobs; j.State() == jobstate.Queued && s.table.IsMember(h) { // its place depends on its body
		jobs.Delete(h)
		defer jobs.Load(h)
	}
	growth := s.table.ReplaceBody(h, body)
	s.queues[j.Queue()].bytes += growth
	if j.State() == jobstate.Dead {
		s.deadBodies += growth
	}
	s.touched.touch(j.Queue())
}

// SetPriority gives a job another place in its queue. changes is how often its priority was changed.
func (s *Registry) SetPriority(h jobid.Handle, priority uint32, changes uint16) {
	j := s.table.Slot(h)
	a := s.table.Attributes(h)
	jobs := s.queues[j.Queue()].jobs
	s.DropStanding(h)
	if j.State() == jobstate.Queued {
		jobs.Delete(h)
	}
	a.Reprioritize(priority, changes)
	s.updateStanding(h)
	if j.State() == jobstate.Queued {
		jobs.Load(h)
	}
}

// SetAttributes gives a job the attributes of its producer, of a record or of a message. The job must not be scheduled.
func (s *Registry) SetAttributes(h jobid.Handle, from *wire.Attributes) {
	s.DropStanding(h)
	s.table.StoreAttributes(h, from)
}

// Show returns a view of a job, which may be a finished one that KEEP keeps.
func (s *Registry) Show(id *jobid.ID) (*model.Job, bool) {
	if f := s.table.Finished().Find(id); f != nil {
		return s.table.FinishedView(f), true
	}
	return s.Get(id)
}

// Dequeue takes a job out of its queue without delivering it. An at-least-once job comes back after its retry time.
func (s *Registry) Dequeue(now unit.Millis, id *jobid.ID, fx *model.Effects) bool {
	h := s.table.Handle(id)
	if h == 0 {
		return false
	}
	j := s.table.Slot(h)
	if j.State() != jobstate.Queued {
		return false
	}
	next := model.NextPeriod(j.Due(), j.Retry(), now)
	s.TakeFromQueue(now, h, j)
	s.Reschedule(h, func() {
		j.Retime(next)
		s.table.BecomeIdle(h)
	})
	s.table.JournalState(h, table.Awaited, fx)
	return true
}

// LeasedFrom returns the queue of a job if a consumer of this node still has it from the delivery with that
// Job.DeliverySeq.
func (s *Registry) LeasedFrom(id *jobid.ID, seq uint8) (queue string, ok bool) {
	h := s.table.Handle(id)
	if h == 0 {
		return "", false
	}
	j := s.table.Slot(h)
	if j.DeliverySeq() != seq || !j.WithConsumer() {
		return "", false
	}
	return s.queues[j.Queue()].name, true
}

// ExtendLease extends a lease that ended during a stall, and reports whether it did.
func (s *Registry) ExtendLease(now unit.Millis, h jobid.Handle, j *table.Slot) bool {
	until, stalled := s.table.LeaseAfterStall(j)
	if !stalled || until <= now {
		return false
	}
	s.Reschedule(h, func() { j.Prolong(until) })
	return true
}

// RenewLease keeps a job out of its queue for another RETRY. It returns false if that has only prolonged a delay, because no consumer
// can have the job yet.
func (s *Registry) RenewLease(now unit.Millis, h jobid.Handle, j *table.Slot) bool {
	c := s.table.Copies(h)
	until := max(j.Due(), now+j.RetryMillis())
	mayBeTakenOver := c != nil && s.table.EndOfDelay(j) <= now && s.table.IsRejoining(now) // this node was away when the delay ended
	stillDelayed := j.State() == jobstate.Delayed && !mayBeTakenOver && !s.table.IsAdopted(h)
	if j.State() == jobstate.WaitRepl || stillDelayed {
		s.Reschedule(h, func() { j.Prolong(until) })
		return false
	}
	s.table.NoteCommand(h)
	s.Reschedule(h, func() { s.table.BecomeBusy(h, until) })
	return true
}

// QueueInPlaceOfOwner queues a copy whose job was queued at an owner that does not answer, so that DEQUEUE finds it.
func (s *Registry) QueueInPlaceOfOwner(now unit.Millis, h jobid.Handle) {
	j := s.table.Slot(h)
	c := s.table.Copies(h)
	if s.table.IsStandby(h) && j.State().InCluster() == model.Queued && c.IsUndelivered() {
		s.PutInQueue(now, h, j)
	}
}

// Reorder runs a change like Reschedule, and gives a queued job the place that its new attributes call for. The state must stay.
func (s *Registry) Reorder(h jobid.Handle, change func()) {
	if j := s.table.Slot(h); j.State() == jobstate.Queued {
		jobs := s.queues[j.Queue()].jobs
		jobs.Delete(h)
		defer jobs.Load(h)
	}
	s.Reschedule(h, change)
}
