package store

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/wire"
)

// When a node starts, it passes each record of its AOF to Replay, and then calls Settle until the shard is ready.

// Replay applies a record that is in segment. From the first call until Settle ends, nothing else may be done to the
// shard. New queues count against the quota. Replay keeps no reference to rec. Errors wrap ErrCorrupt, or are ErrFull
// and ErrTooManyQueues.
func (s *Shard) Replay(rec []byte, segment uint32) error {
	var r record.Record
	if err := r.Decode(rec, s.limits.Nodes); err != nil {
		return err
	}
	s.loading, s.segment = true, segment
	defer s.Detach()
	switch r.Kind {
	case record.KindPut:
		return s.replayPut(&r)
	case record.KindState:
		return s.replayState(&r)
	case record.KindDel:
		if !planted.Is(planted.Resurrect) {
			s.replayDel(&r.ID)
		}
	case record.KindQueue:
		return s.replayQueue(&r)
	case record.KindFlush:
		s.replayFlush(r.Low, r.High)
	case record.KindClock:
		s.clock.Clock, s.clock.known = r.Clock, true
		s.moveRecord(&s.clock.recordedIn, segment, record.ClockSize)
	case record.KindSetting, record.KindSchedule, record.KindRules, record.KindRateUse:
		s.replayEntry(r.Entry, r.Time)
	case record.KindTubePause:
		s.replayTubePause(r.Entry)
	case record.KindList:
		s.replayList(&r)
	case record.KindExpiry:
		s.replayExpiry(&r)
	case record.KindToken:
		s.replayToken(&r.ID, r.Token)
	case record.KindTie:
		s.mergeTie(&r.ID, r.Token, r.Tie)
	case record.KindYield:
		s.replayYield(&r)
	case record.KindRevision:
		s.replayRevision(&r)
	case record.KindFailure:
		if s.lives(&r.ID) {
			s.setFailure(s.index.Find(&r.ID), *r.Failure)
		}
	case record.KindHistory:
		if s.lives(&r.ID) {
			s.setHistory(s.index.Find(&r.ID), r.History)
		}
		if r.History.PrecedesDelivery() {
			s.replayKind(&r.ID, jobkind.Signs{Put: true}.Implied())
		}
	case record.KindScore:
		if s.lives(&r.ID) {
			s.setScore(s.index.Find(&r.ID), r.Score)
			s.replayKind(&r.ID, jobkind.Signs{Scored: true}.Implied())
		}
	case record.KindJobKind:
		s.replayKind(&r.ID, r.JobKind)
	case record.KindKey:
		s.replayKey(&r)
	case record.KindFinished:
		s.replayFinished(&r)
	}
	return nil
}

// ExpectRecord is Expect for the job of a record that Replay gets next.
func (s *Shard) ExpectRecord(rec []byte) {
	if id, _ := record.JobID(rec); id != nil {
		s.index.Expect(id)
	}
}

func (s *Shard) replayPut(r *record.Record) error {
	j := &r.Job
	if State(j.State) == Dead && !isDead(generationOf(r.Attributes)) {
		return wire.Corrupt("job %s is dead, but its attributes do not say so", j.ID)
	}
	if s.full() {
		return ErrFull
	}
	s.replayDel(&j.ID)
	q, err := s.intern(r.Queue)
	if err != nil {
		return err
	}
	h, slot := s.slots.alloc()
	*slot = slotOf(j)
	slot.begin(recordedState(State(j.State), r.Flags, j.Retry == 0, !r.Holders.Empty(), backsOff(r.Attributes)), j.NextQueue)
	s.slots.setDefaultRepl(h, r.Flags&record.DefaultRepl != 0 && slot.state != stateAcked)
	slot.queue, slot.flags = q.num, slot.flags|r.Flags&flagDelivered
	s.slots.setKind(h, slot, jobkind.Signs{Endless: slot.isEndless()}.Implied())
	s.keepBody(slot, j.Delay, j.Body)
	s.lastCtime = max(s.lastCtime, slot.added())
	if r.Attributes != nil {
		s.setAttributes(h, r.Attributes)
	}
	if !r.Holders.Empty() {
		s.replayHolders(h, r)
	}
	s.replayDelivery(h, r.Attributes != nil && r.Attributes.LeaseCounted)
	s.insert(h, slot, q)
	s.noteRecord(h)
	return nil
}

// replayHolders restores what the AOF says about the other holders of a job.
func (s *Shard) replayHolders(h uint32, r *record.Record) {
	c := s.addCopies(h)
	c.sync = r.Sync
	s.setHolders(h, r.Holders.With(nodeset.Self)) // a backup may be restored on a node with another id
	s.replayFlags(h, r.Flags)
}

// replayFlags restores the flags of a job, if it has copies.
func (s *Shard) replayFlags(h uint32, kept byte) {
	c := s.slots.copies(h)
	if c == nil {
		return
	}
	c.location, c.flags = locationUnknown, c.flags&(flagPresent|flagWide)
	if kept&record.Leased != 0 {
		c.location, c.node = locationLeased, nodeset.Self
	}
	c.waits &^= waitsWithheld
	if s.slots.get(h).state == stateAcked && kept&record.Withheld != 0 {
		c.waits |= waitsWithheld
	}
	if kept&record.Spreading != 0 {
		c.flags |= flagSpreading
	}
	if s.slots.get(h).state == stateAcked && kept&record.Done == 0 {
		c.flags |= flagDeleted
	}
}

func (s *Shard) replayState(r *record.Record) error {
	h := s.index.Find(&r.ID)
	if h == 0 {
		return nil
	}
	state, generation := State(r.Job.State), s.generation(h)
	if r.Attributes != nil {
		generation = r.Attributes.Generation
	}
	if state == Dead && !isDead(generation) {
		return wire.Corrupt("job %s is dead, of generation %d", r.ID, generation)
	}
	j := s.slots.get(h)
	if q := s.queues[j.queue]; j.state == stateAcked && state != Acked {
		q.bytes += int64(j.bodyLen)
	} else if j.state != stateAcked && state == Acked {
		q.bytes -= int64(j.bodyLen)
	}
	counted, backingOff := s.isLeaseCounted(h), j.backsOff()
	if r.Attributes != nil {
		backingOff = backsOff(r.Attributes)
	}
	shared := !r.Holders.Empty() || s.slots.copies(h) != nil
	s.reschedule(h, func() {
		j.begin(recordedState(state, r.Flags, j.retry == 0, shared, backingOff), r.Job.NextQueue)
		j.flags = j.flags&^flagDelivered | r.Flags&flagDelivered
		j.nacks, j.redeliveries = r.Job.Nacks, r.Job.Redeliveries
		if !r.Holders.Empty() {
			s.replayHolders(h, r)
		} else {
			s.replayFlags(h, r.Flags)
		}
		if r.Attributes != nil {
			s.setAttributes(h, r.Attributes)
			counted = r.Attributes.LeaseCounted
		}
		s.replayDelivery(h, counted)
	})
	return nil
}

// replayDelivery notes whether a job has a lease that counts as a try if it fails. A delivery records no attributes, so each
// lease does, unless a record has said that it is counted already.
func (s *Shard) replayDelivery(h uint32, counted bool) {
	a := s.slots.attributes(h)
	if a == nil {
		return
	}
	a.flags &^= attrDelivered
	if !counted && s.slots.get(h).state == stateLeased {
		a.flags |= attrDelivered
	}
}

func (s *Shard) replayDel(id *jobid.ID) {
	if h := s.index.Find(id); h != 0 {
		s.forget(h)
	}
}

// forget removes a job without a record.
func (s *Shard) forget(h uint32) {
	segment := s.segment
	s.segment = 0
	s.remove(h, nil)
	s.segment = segment
}

func (s *Shard) replayQueue(r *record.Record) error {
	q := s.lookup(r.Queue)
	if q == nil && r.Pause == 0 {
		return nil
	}
	q, err := s.intern(r.Queue)
	if err != nil {
		return err
	}
	s.makeLive(q, s.wheel.cur)
	q.setPauses(Pause(r.Pause), false)
	s.noteQueueRecord(q, s.segment)
	return nil
}

func (s *Shard) replayFlush(low, high uint16) {
	in := func(hash uint16) bool { return low <= hash && hash <= high }
	for h := uint32(1); h < s.slots.limit(); h++ {
		if !s.slots.has(h) {
			continue
		}
		if id := &s.slots.get(h).id; in(id.Hash()) {
			s.forget(h)
		}
	}
	for _, f := range s.finished.Places() {
		if f != nil && in(f.ID.Hash()) {
			s.forgetFinished(f)
		}
	}
	for id, o := range s.keys.All {
		if in(id.Hash()) {
			s.dropKey(o)
		}
	}
	for _, q := range s.queues {
		if q != nil && q.pause != 0 && in(jobid.Hash16([]byte(q.name))) {
			q.setPauses(0, false)
			s.noteQueueRecord(q, 0)
		}
	}
}

// slotOf returns the job of a put, without its state, queue and body.
func slotOf(j *record.Job) slot {
	out := slot{
		id: j.ID, ctime: j.Created, etime: j.Expires,
		bodyLen: uint32(len(j.Body)), retry: j.Retry, nacks: j.Nacks, redeliveries: j.Redeliveries, repl: j.Repl,
	}
	if j.Delay > 0 {
		out.flags = flagDelay
	}
	if jobkind.Endless(j.Expires - j.Created/1e6) {
		out.flags |= flagEndless
	}
	return out
}

// replayFinished reads the note of a finished job. One without a body is ignored if the segment with the body is gone: then a
// later note has all of the job, or has dropped it.
func (s *Shard) replayFinished(r *record.Record) {
	old, m, segment := s.finished.Find(&r.ID), r.Finished, s.segment
	if old != nil {
		s.forgetFinished(old)
	}
	switch h := s.index.Find(&r.ID); {
	case m == nil:
		return
	case !r.Bodiless:
	case old != nil:
		m.Job.Body, segment = old.Job.Body, old.RecordedIn
	case s.lives(&r.ID):
		m.Job.Body, segment = s.jobView(h).Body, s.slots.recordedIn(h)
	default:
		return
	}
	f := s.addFinished(m, r.Until)
	s.moveRecord(&f.RecordedIn, segment, finishedRecordSize(f))
}
