package table

import (
	"encoding/binary"

	"github.com/disqo/disqo/store/internal/arena"
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A job gets its slot from NewJob, NewCopy or NewFromRecord. Register makes it known, and Unregister frees all that it has.

// NewJob gives a slot to the job of a producer. The job begins in jobstate.Delayed.
func (s *Table) NewJob(now unit.Millis, queue uint32, spec *model.Spec) (jobid.Handle, *Slot) {
	h, j := s.alloc()
	*j = Slot{
		id: spec.ID, ctime: s.NextCreated(now), etime: now + unit.Millis(spec.TTL)*1000,
		queue: queue, bodyLen: uint32(len(spec.Body)), retry: spec.Retry,
		repl: spec.Repl,
	}
	if spec.IsEndless() {
		j.flags |= flagEndless
	}
	if spec.TTL == model.Forever {
		j.etime = foreverFrom(j.ctime.Millis())
	}
	due := unit.Millis(0)
	if spec.Delay > 0 {
		due = now + unit.Millis(spec.Delay)*1000
		j.flags |= flagDelay
	}
	j.begin(jobstate.Delayed, due)
	s.keepBody(j, spec.Delay, spec.Body)
	return h, j
}

// NewCopy gives a slot to a job that another node has sent, and sets its retry clock.
func (s *Table) NewCopy(now unit.Millis, queue uint32, m *wire.Copy, st jobstate.State) (jobid.Handle, *Slot) {
	job := &m.Job
	expires := min(now+job.TTLLeft, model.MaxTime-1)
	if job.Pushed != 0 {
		expires = foreverFrom(job.Pushed)
	}
	h, j := s.alloc()
	*j = Slot{
		id: m.ID, ctime: job.Created, etime: expires, queue: queue, bodyLen: uint32(len(job.Body)),
		retry: job.Retry, nacks: m.Counts.Nacks, redeliveries: m.Counts.Redeliveries, repl: job.Repl,
	}
	s.SetKind(h, j, job.Kind)
	if job.Endless() {
		j.flags |= flagEndless
	}
	if job.Delay > 0 {
		j.flags |= flagDelay
	}
	retryAt := unit.Millis(0)
	if j.retry > 0 {
		retryAt = min(now+job.DelayLeft+j.RetryMillis()+s.Jitter(), model.MaxTime-1)
	}
	j.begin(st, retryAt)
	if job.Imported {
		s.NoteImported(h, job.Created+job.HeadStart)
	} else if job.HeadStart != 0 {
		s.setHeadStart(h, job.HeadStart)
	}
	s.NoteForeign(s.Added(h))
	s.keepBody(j, job.Delay, job.Body)
	return h, j
}

// Register makes a new job known under its id, and counts its memory. The caller starts its timer.
func (s *Table) Register(h jobid.Handle, j *Slot) {
	s.index.Insert(h)
	s.charge(j, JobCost+int64(arena.ChunkSize(j.chunk())))
}

// Unregister forgets a job and frees its memory. Its timer must be stopped, and its record released.
func (s *Table) Unregister(h jobid.Handle, j *Slot) {
	if j.IsSpent() {
		s.evictable.Delete(h)
	}
	if len(s.paused) > 0 {
		s.EndSuspension(h, j)
	}
	s.ForgetRun(h)
	if s.HasProgress() {
		s.dropProgress(h)
	}
	s.dropCopies(h)
	s.dropAttributes(h)
	s.dropHeadStart(h)
	if !s.loading {
		s.DropToken(&j.id)
		s.EndKey(&j.id, JobForgotten)
	}
	s.index.Remove(&j.id)
	s.charge(j, -JobCost-int64(arena.ChunkSize(j.chunk())))
	s.arena.Release(j.body)
	s.release(h)
}

// Handle returns the handle of a job, or 0 if the table does not have it.
func (s *Table) Handle(id *jobid.ID) jobid.Handle { return s.index.Find(id) }

// AppendBetween appends the handles of the jobs whose ids have a sum from low to high.
func (s *Table) AppendBetween(to []jobid.Handle, low, high uint32) []jobid.Handle {
	return s.index.AppendBetween(to, low, high)
}

// SlotsInUse returns the number of jobs in the table, without the finished ones.
func (s *Table) SlotsInUse() int { return s.live }

// OldestSpent returns the oldest job that will never be delivered again, and so may be evicted. That excludes a job whose handover is not
// confirmed yet, because the receiver may refuse it.
func (s *Table) OldestSpent() (oldest jobid.Handle, ok bool) {
	for h := range s.evictable.Scan {
		if mayReturn := s.HandedOver(h) && s.Copies(h).Handovers() > 0; !mayReturn {
			return h, true
		}
	}
	return 0, false
}

// HasRoomForBody reports whether the table can address another body.
func (s *Table) HasRoomForBody() bool { return !s.arena.Full() }

// ReplaceBody gives a job another body, and returns by how many bytes it has grown. It writes no record.
func (s *Table) ReplaceBody(h jobid.Handle, body []byte) (growth int64) {
	j := s.Slot(h)
	old := *j
	delay := s.delayOf(j)
	j.bodyLen = uint32(len(body))
	s.keepBody(j, delay, body)
	s.arena.Release(old.body)
	s.charge(j, int64(arena.ChunkSize(j.chunk())-arena.ChunkSize(old.chunk())))
	growth = int64(j.bodyLen) - int64(old.bodyLen)
	s.growRecord(h, growth)
	return growth
}

// SetRepl changes how many nodes should hold a job. It writes no record.
func (s *Table) SetRepl(h jobid.Handle, repl uint16) {
	size := s.putSize(h)
	s.Slot(h).repl = repl
	s.growRecord(h, s.putSize(h)-size)
}

// JobView returns a view of a job. The next call overwrites it.
func (s *Table) JobView(h jobid.Handle) *model.Job {
	j := s.Slot(h)
	mem := s.arena.Get(j.body, j.chunk())
	v := &s.shown // a literal would be built and then copied, which takes twice as long
	v.ID = j.id
	v.Queue = s.queueName(j.queue)
	v.Body = mem
	v.State = j.state.Shown()
	v.Repl = j.repl
	v.DefaultRepl = s.hasDefaultRepl(h)
	v.Nacks = j.nacks
	v.Redeliveries = j.redeliveries
	v.Retry = j.retry
	v.DeliverySeq = j.flags >> seqShift
	v.Created = j.ctime
	v.Expires = j.etime
	v.NextQueue = j.qtime
	v.Holders = s.Holders(h)
	v.Delay = 0
	v.Token = 0
	v.Attributes = nil
	v.Failure = nil
	v.Key = ""
	v.End = nil
	v.Confirmed = nodeset.Set{}
	if a := s.Attributes(h); a != nil {
		s.shownAttributes = s.viewWithState(h, a)
		s.addNotes(h, &s.shownAttributes)
		v.Attributes = &s.shownAttributes
		v.Failure = s.viewFailure(h, &s.shownFailure)
	}
	if j.state == jobstate.WaitRepl || j.state == jobstate.Acked {
		v.Confirmed = s.Confirmed(h)
	}
	if j.flags&flagDelay != 0 {
		v.Delay = binary.LittleEndian.Uint32(mem)
		v.Body = mem[delayBytes:]
	}
	return v
}

// PopView returns the part of JobView that a pop needs: ID, Queue, Body, Retry, NextQueue, DeliverySeq, and the score in Attributes.
// The next call overwrites it.
func (s *Table) PopView(h jobid.Handle, j *Slot) *model.Job {
	v := &s.popped
	v.ID = j.id
	v.Queue = s.queueName(j.queue)
	v.Body = s.BodyOf(j)
	v.Attributes = &s.poppedScore
	v.Retry = j.retry
	v.NextQueue = j.qtime
	v.DeliverySeq = j.flags >> seqShift
	s.poppedScore.Score, s.poppedScore.Scored = s.ScoreOf(h)
	return v
}
