package table

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/unit"
)

// ExpectRecord says that the job of a record will be looked up soon.
func (s *Table) ExpectRecord(rec []byte) {
	if id, _ := record.JobID(rec); id != nil {
		s.index.Expect(id)
	}
}

// ReplayFlags restores the flags of a job, if it has copies.
func (s *Table) ReplayFlags(h jobid.Handle, kept byte) {
	c := s.Copies(h)
	if c == nil {
		return
	}
	c.OnReplay(kept&record.Leased != 0)
	c.flags = c.flags & (flagPresent | flagWide)
	c.waits &^= WaitsWithheld
	if s.Slot(h).state == jobstate.Acked && kept&record.Withheld != 0 {
		c.waits |= WaitsWithheld
	}
	if kept&record.Spreading != 0 {
		c.flags |= FlagSpreading
	}
	if s.Slot(h).state == jobstate.Acked && kept&record.Done == 0 {
		c.flags |= FlagDeleted
	}
}

// ReplayDelivery notes whether a job has a lease that counts as a try if it fails. A delivery records no attributes, so each
// lease does, unless a record has said that it is counted already.
func (s *Table) ReplayDelivery(h jobid.Handle, counted bool) {
	a := s.Attributes(h)
	if a == nil {
		return
	}
	a.flags &^= attrDelivered
	if !counted && s.Slot(h).state == jobstate.Leased {
		a.flags |= attrDelivered
	}
}

// NewFromRecord gives a slot to the job of a put, without its attributes and holders.
func (s *Table) NewFromRecord(queue uint32, r *record.Record) (jobid.Handle, *Slot) {
	j := &r.Job
	h, slot := s.alloc()
	*slot = slotOf(j)
	slot.begin(recordedState(model.State(j.State), r.Flags, j.Retry == 0, !r.Holders.Empty(), BacksOff(r.Attributes)), j.NextQueue)
	s.SetDefaultRepl(h, r.Flags&record.DefaultRepl != 0 && slot.state != jobstate.Acked)
	slot.queue = queue
	slot.flags |= r.Flags & flagDelivered
	s.SetKind(h, slot, j.Kind)
	if r.JobKindImplied {
		s.olderPut = j.ID
	} else {
		s.olderPut = jobid.ID{}
	}
	s.keepBody(slot, j.Delay, j.Body)
	s.lastCtime = max(s.lastCtime, s.Added(h))
	return h, slot
}

// slotOf returns the job of a put, without its state, queue and body.
func slotOf(j *record.Job) Slot {
	out := Slot{
		id: j.ID, ctime: j.Created, etime: j.Expires,
		bodyLen: uint32(len(j.Body)), retry: j.Retry, nacks: j.Nacks, redeliveries: j.Redeliveries, repl: j.Repl,
	}
	if j.Delay > 0 {
		out.flags = flagDelay
	}
	if j.Endless() {
		out.flags |= flagEndless
	}
	return out
}

// replayFinished reads the note of a finished job. One without a body is ignored if the segment with the body is gone: then a
// later note has all of the job, or has dropped it.
func (s *Table) replayFinished(r *record.Record) {
	old := s.finished.Find(&r.ID)
	m := r.Finished
	segment := s.segment
	if old != nil {
		s.forgetFinished(old)
	}
	switch h := s.Handle(&r.ID); {
	case m == nil:
		return
	case !r.Bodiless:
	case old != nil:
		m.Job.Body = old.Job.Body
		segment = old.RecordedIn
	case s.Lives(&r.ID):
		m.Job.Body = s.JobView(h).Body
		segment = s.recordedIn(h)
	default:
		return
	}
	f := s.AddFinished(m, r.Until)
	s.MoveRecord(&f.RecordedIn, segment, finishedRecordSize(f))
}

// BeginReplay is called before each record of the AOF, with its segment. Call Detach after the record.
func (s *Table) BeginReplay(segment uint32) {
	s.loading = true
	s.segment = segment
}

// EndReplay drops the tokens and keys that have outlived their jobs, and ends IsLoading.
func (s *Table) EndReplay(now unit.Millis) {
	s.settleTokens()
	s.settleKeys(now)
	s.loading = false
}

// IsLoading reports whether the AOF is being read. Until that ends, queued jobs are not in their queue's order.
func (s *Table) IsLoading() bool { return s.loading }

// ReplayNote applies a record that concerns only the table. It ignores other kinds.
func (s *Table) ReplayNote(r *record.Record) {
	switch r.Kind {
	case record.KindClock:
		s.clock.Clock = r.Clock
		s.clock.known = true
		s.MoveRecord(&s.clock.recordedIn, s.segment, record.ClockSize)
	case record.KindSetting, record.KindSchedule, record.KindRules, record.KindRateUse:
		s.ReplayEntry(r.Entry, r.Time)
	case record.KindTubePause:
		s.replayTubePause(r.Entry)
	case record.KindSkips:
		s.replaySkips(r.Entry)
	case record.KindToken:
		s.replayToken(&r.ID, r.Token)
	case record.KindTie:
		s.mergeTie(&r.ID, r.Token, r.Tie)
	case record.KindRevision:
		s.replayRevision(r)
	case record.KindHeadStart:
		s.replayHeadStart(r)
	case record.KindFailure:
		if s.Lives(&r.ID) {
			s.SetFailure(s.Handle(&r.ID), *r.Failure)
		}
	case record.KindKey:
		s.replayKey(r)
	case record.KindFinished:
		s.replayFinished(r)
	}
}

// ReplayState gives a job the state and the counts of a record. shared says that the job has copies.
func (j *Slot) ReplayState(r *record.Record, shared, backingOff bool) {
	j.begin(recordedState(model.State(r.Job.State), r.Flags, j.retry == 0, shared, backingOff), r.Job.NextQueue)
	j.flags = j.flags&^flagDelivered | r.Flags&flagDelivered
	j.nacks = r.Job.Nacks
	j.redeliveries = r.Job.Redeliveries
}

// ForgetKeysAndFinished drops the keys and finished jobs of the queues with certain hashes. It writes no record.
func (s *Table) ForgetKeysAndFinished(in func(hash uint16) bool) {
	for _, f := range s.finished.Places() {
		if f != nil && in(f.ID.Hash()) {
			s.forgetFinished(f)
		}
	}
	for o := range s.keys.All {
		if in(o.ID.Hash()) {
			s.DropKey(o)
		}
	}
}

// IsKindImplied reports whether the latest put that was read is of this job, and named no kind.
func (s *Table) IsKindImplied(id *jobid.ID) bool { return *id == s.olderPut }

// SettleMoved allows the eviction of a job that was handed over according to the AOF.
func (s *Table) SettleMoved(h jobid.Handle) { s.evictable.Load(h) }
