package store

import (
	"encoding/binary"

	"github.com/disqo/disqo/store/internal/arena"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// A job enters the table, changes its state and leaves only through these methods, which keep its queue in step.

// Get returns a view of a job.
func (s *queueTable) Get(id *jobid.ID) (*Job, bool) {
	h := s.index.Find(id)
	if h == 0 {
		return nil, false
	}
	j := s.jobView(h)
	if o := s.keys.Of(*id); o != nil {
		j.Key = o.Text
	}
	return j, true
}

// reschedule changes the state of a job and its times: state, qtime and etime of the slot, actAt and asked of copies,
// informAt of attributes. The timer of the job and the counts depend on them, so they change nowhere else once the job
// is in the table. A test holds that (TestTimesChangeInReschedule).
func (s *queueTable) reschedule(h uint32, change func()) {
	s.unschedule(h)
	change()
	s.schedule(h)
}

func (s *queueTable) schedule(h uint32) {
	s.wheel.start(h)
	if s.count(h, 1); s.limiters.inUse {
		s.updateStanding(h)
	}
	if s.agenda != nil {
		s.updateAgenda(h)
	}
}

func (s *queueTable) unschedule(h uint32) {
	s.count(h, -1)
	s.wheel.stop(h)
}

// fill writes a new job into its slot.
func (s *queueTable) fill(now int64, j *slot, q *queue, spec *Spec) {
	s.lastCtime = max(s.lastCtime+1, s.toClusterTime(now)*1e6)
	*j = slot{
		id: spec.ID, ctime: s.lastCtime, etime: now + int64(spec.TTL)*1000,
		queue: q.num, bodyLen: uint32(len(spec.Body)), retry: spec.Retry,
		repl: spec.Repl,
	}
	if spec.isEndless() {
		j.flags |= flagEndless
	}
	if spec.TTL == Forever {
		j.etime = foreverFrom(j.ctime / 1e6)
	}
	due := int64(0)
	if spec.Delay > 0 {
		due = now + int64(spec.Delay)*1000
		j.flags |= flagDelay
	}
	j.begin(stateDelayed, due)
	s.keepBody(j, spec.Delay, spec.Body)
}

// insert makes a job known whose slot is filled. It is not in its queue's order yet.
func (s *queueTable) insert(h uint32, j *slot, q *queue) {
	s.index.Insert(h)
	q.refs++
	s.touched.touch(q.num)
	s.countKind(q, h, j, 1)
	if !q.list.unshared {
		q.list.unshared = !s.isList(q) || !s.follows(s.view.Leader) || !s.holders(h).Has(s.view.Leader)
	}
	if j.state != stateAcked {
		q.bytes += int64(j.bodyLen)
	}
	s.used += jobCost + int64(arena.ChunkSize(j.chunk()))
	if s.schedule(h); q.ruled != nil {
		q.ruled.peak = max(q.ruled.peak, q.held().Jobs)
	}
}

// remove forgets a job and frees its memory.
func (s *queueTable) remove(h uint32, fx *Effects) {
	s.journalRemoved(h, fx)
	j := s.slots.get(h)
	q := s.queues[j.queue]
	if !s.loading {
		s.removeFromOrder(h, j, q)
	}
	if j.isSpent() {
		s.evictable.Delete(h)
	}
	if j.state != stateAcked {
		q.bytes -= int64(j.bodyLen)
	}
	if s.unschedule(h); s.limiters.inUse {
		s.dropStanding(h)
	}
	if len(s.slots.paused) > 0 {
		delete(s.slots.paused[j.queue], h)
	}
	if s.agenda != nil {
		s.leaveAgenda(h)
	}
	s.forgetRun(h)
	s.dropCopies(h)
	s.dropAttributes(h)
	if !s.loading {
		s.dropToken(&j.id)
		s.endKey(&j.id, true)
	}
	s.index.Remove(&j.id)
	s.used -= jobCost + int64(arena.ChunkSize(j.chunk()))
	s.arena.Release(j.body)
	s.countKind(q, h, j, -1)
	s.slots.release(h)
	if q.refs--; q.refs == 0 && q.list.expiry != nil {
		s.dropExpiry(q, fx)
	}
	s.releaseQueue(q)
}

// countKind adds n to the numbers that include jobs of this kind.
func (s *queueTable) countKind(q *queue, h uint32, j *slot, n int32) {
	if j.leaderServes() {
		s.countServed(q, h, n)
	}
}

func (s *queueTable) countServed(q *queue, h uint32, n int32) {
	q.list.served += n
	s.served += int(n)
	if s.slots.kind(h, s.slots.get(h)).IsPopped() {
		q.list.elements += n
	}
}

// replayKind gives a job the kind that a note after its put names or implies.
func (s *queueTable) replayKind(id *jobid.ID, k jobkind.Kind) {
	h := s.index.Find(id)
	if h == 0 {
		return
	}
	j := s.slots.get(h)
	q, size := s.queues[j.queue], s.kindRecordSize(h, j)
	s.countKind(q, h, j, -1)
	s.reschedule(h, func() { s.slots.setKind(h, j, k) })
	s.countKind(q, h, j, 1)
	s.growRecord(h, s.kindRecordSize(h, j)-size)
}

// removeFromOrder takes a job out of the order of its queue's queued or dead jobs.
func (s *queueTable) removeFromOrder(h uint32, j *slot, q *queue) {
	switch j.state {
	case stateQueued:
		q.jobs.Delete(h)
		s.noteChange(q, j)
	case stateDead:
		q.dead.Delete(h)
	}
}

// jobView returns a view of a job. The next call overwrites it.
func (s *queueTable) jobView(h uint32) *Job {
	j := s.slots.get(h)
	mem := s.arena.Get(j.body, j.chunk())
	v := &s.shown // a literal would be built and then copied, which takes twice as long
	v.ID, v.Queue, v.Body, v.State, v.Repl = j.id, s.queues[j.queue].name, mem, j.state.shown(), j.repl
	v.DefaultRepl = s.slots.hasDefaultRepl(h)
	v.Nacks, v.Redeliveries, v.Retry, v.DeliverySeq = j.nacks, j.redeliveries, j.retry, j.flags>>seqShift
	v.Created, v.Expires, v.NextQueue, v.Holders = j.ctime, j.etime, j.qtime, s.holders(h)
	v.Delay, v.Token, v.Attributes, v.Failure, v.Key, v.End, v.Confirmed = 0, 0, nil, nil, "", nil, nodeset.Set{}
	if a := s.slots.attributes(h); a != nil {
		s.shownAttributes = s.viewWithState(h, a)
		s.addNotes(h, &s.shownAttributes)
		v.Attributes, v.Failure = &s.shownAttributes, s.failure(h)
	}
	if j.state == stateWaitRepl || j.state == stateAcked {
		v.Confirmed = s.confirmed(h)
	}
	if j.flags&flagDelay != 0 {
		v.Delay = binary.LittleEndian.Uint32(mem)
		v.Body = mem[delayBytes:]
	}
	return v
}

// putInQueue puts a job that is active or has waited for copies into its queue, and returns the queue.
// The queue exists from then on.
func (s *queueTable) putInQueue(now int64, h uint32, j *slot) *queue {
	q := s.queues[j.queue]
	s.makeLive(q, now)
	s.reschedule(h, func() { s.becomeQueued(now, h, j) })
	s.addToOrder(now, h, j, q)
	return q
}

// insertQueued is insert and putInQueue in one, so that a new job is counted and gets its timer only once.
func (s *queueTable) insertQueued(now int64, h uint32, j *slot, q *queue) {
	s.makeLive(q, now)
	s.becomeQueued(now, h, j)
	s.insert(h, j, q)
	s.addToOrder(now, h, j, q)
}

// addToOrder gives a job that has just become queued its place in the queue.
func (s *queueTable) addToOrder(now int64, h uint32, j *slot, q *queue) {
	q.jobs.Load(h)
	s.noteChange(q, j)
	q.atime = now
	s.countEvent(q, EventQueued)
	q.list.version.countEntry(j, 1)
}

// takeFromQueue sets a queued job aside.
func (s *queueTable) takeFromQueue(now int64, h uint32, j *slot) {
	q := s.queues[j.queue]
	q.jobs.Delete(h)
	s.noteChange(q, j)
	s.reschedule(h, func() { j.becomeSetAside(j.qtime) })
	if q.atime = now; !s.isList(q) {
		q.leftAt = now
	}
	s.countEvent(q, EventLeft)
}

// markDead puts a job among the dead ones of its queue. Its generation must say that it is dead.
func (s *queueTable) markDead(now int64, h uint32) {
	j := s.slots.get(h)
	if j.state == stateQueued {
		s.takeFromQueue(now, h, j)
	}
	s.reschedule(h, func() { s.becomeDead(h) })
	q := s.queues[j.queue]
	s.makeLive(q, now)
	if q.dead == nil {
		q.dead = s.newOrder()
	}
	q.dead.Set(h)
}

// revive makes a dead job an active one, as if another node had it. Its generation must say that it lives.
func (s *queueTable) revive(now int64, h uint32) {
	j := s.slots.get(h)
	s.queues[j.queue].dead.Delete(h)
	s.reschedule(h, func() { s.becomeUnplaced(now, h) })
}

// toAcked makes a job an acknowledged one. It has no body. If the job was moved, its new id takes the place of the
// body.
func (s *queueTable) toAcked(h uint32, j *slot, successor jobid.ID, fx *Effects) {
	logged := s.inAOF(s.slots.recordedIn(h))
	if logged {
		s.liveBytes.add(s.slots.recordedIn(h), -s.putSize(h))
	}
	if j.isSpent() {
		s.evictable.Delete(h)
	}
	if s.removeFromOrder(h, j, s.queues[j.queue]); s.limiters.inUse {
		s.dropStanding(h) // its attributes say where it is in its line
	}
	s.queues[j.queue].bytes -= int64(j.bodyLen)
	s.reschedule(h, func() {
		s.dropToken(&j.id)
		s.endKey(&j.id, false)
		s.dropAttributes(h)
		s.used -= int64(arena.ChunkSize(j.chunk()))
		s.arena.Release(j.body)
		j.body, j.bodyLen, j.flags = 0, 0, j.flags&(flagDelivered|flagLeaderServes|flagEndless)
		if !successor.IsZero() {
			j.bodyLen = uint32(len(successor))
			s.keepBody(j, 0, successor[:])
			s.used += int64(arena.ChunkSize(j.chunk()))
		}
		j.becomeAcked()
	})
	if logged {
		s.slots.setRecordedIn(h, 0)
		s.journalJob(h, fx)
	}
}

// setBody replaces the body of a job that is not acknowledged. The caller must record the job.
func (s *queueTable) setBody(h uint32, body []byte) {
	j, delay := s.slots.get(h), s.jobView(h).Delay
	if jobs := s.queues[j.queue].jobs; j.state == stateQueued && s.slots.isMember(h) { // its place depends on its body
		jobs.Delete(h)
		defer jobs.Load(h)
	}
	old, growth := *j, int64(len(body))-int64(j.bodyLen)
	j.bodyLen = uint32(len(body))
	s.keepBody(j, delay, body)
	s.arena.Release(old.body)
	s.used += int64(arena.ChunkSize(j.chunk()) - arena.ChunkSize(old.chunk()))
	s.queues[j.queue].bytes += growth
	s.touched.touch(j.queue)
	s.growRecord(h, growth)
}

// setPriority gives a job another place in its queue. changes is how often its priority was changed.
func (s *queueTable) setPriority(h uint32, priority uint32, changes uint16) {
	j, a := s.slots.get(h), s.slots.attributes(h)
	jobs := s.queues[j.queue].jobs
	if s.dropStanding(h); j.state == stateQueued {
		jobs.Delete(h)
	}
	a.priority, a.priorityChanges = priority, changes
	if s.updateStanding(h); j.state == stateQueued {
		jobs.Load(h)
	}
}

// setAttributes gives a job the attributes of its producer, of a record or of a message. The job must not be scheduled.
func (s *queueTable) setAttributes(h uint32, from *wire.Attributes) {
	s.dropStanding(h)
	a := s.addAttributes(h)
	if from.Scored {
		s.setScore(h, from.Score)
	}
	switch hasGroup := len(from.Group) > 0; {
	case a.chunk() > 0:
		if hasGroup && a.groupLen == 0 {
			v := a.view(&s.arena)
			v.Group = from.Group
			s.setChunk(h, a, &v)
		}
		s.setExtension(h, a, max(s.keepOf(h), from.Keep), from.DiedAt) // version 0.2 leaves KEEP out
	case hasGroup || from.Extended(): // there is nothing to merge, as for each new job
		s.setChunk(h, a, &wire.Attributes{Keep: from.Keep, DiedAt: from.DiedAt, Group: from.Group})
	}
	a.priority, a.backoffFirst, a.backoffMax, a.generation = from.Priority, from.BackoffFirst, from.BackoffMax, from.Generation
	a.maxTries, a.tries, a.priorityChanges = from.MaxTries, from.Tries, from.PriorityChanges
	a.setRestsGroup(from.RestsGroup)
	anyReason := a.reasonLen > 0 || len(from.Reason) > 0
	if !from.WithoutReason && anyReason {
		s.setReason(h, a, from.Reason)
	}
}

// Show is Get, but also knows finished jobs.
func (s *queueTable) Show(id *jobid.ID) (*Job, bool) {
	if f := s.finished.Find(id); f != nil {
		return s.finishedView(f), true
	}
	return s.Get(id)
}
