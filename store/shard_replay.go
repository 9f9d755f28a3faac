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

// Trust says what can be concluded from an AOF that was read.
type Trust struct {
	// Complete: nothing that was answered is missing. So an at-most-once job was not delivered if the AOF does not say so.
	Complete bool
	// QueueAll queues at once what was queued, even jobs that other nodes hold and may have queued or delivered meanwhile.
	QueueAll bool
	// Peers: there may be other nodes. A job that a consumer of this node had may have been acknowledged at one of them
	// meanwhile, so it is not queued before they could say so.
	Peers bool
	// Shift is by how many milliseconds the node's clock is ahead of the AOF's.
	Shift int64
}

// Settled counts what became of the jobs of an AOF.
type Settled struct {
	Jobs, Queued, Expired int
	Unfinished            int // of those that have expired: no acknowledgement is in the AOF
	Doubtful              int // at-most-once jobs that may have been delivered: they are never queued again
}

// Add adds other counts.
func (t *Settled) Add(o Settled) {
	t.Jobs, t.Queued, t.Expired, t.Doubtful = t.Jobs+o.Jobs, t.Queued+o.Queued, t.Expired+o.Expired, t.Doubtful+o.Doubtful
	t.Unfinished += o.Unfinished
}

// Settle ends the replay. It visits up to n positions from pos on (0 at first), puts jobs into their queues and drops
// those whose TTL has ended. It returns the position to continue from, -1 when the shard is ready.
//
// A job that was queued is queued again if no other node can have queued it: because this node alone holds it, or
// because it is an at-most-once job. If others hold it too, it waits as if it had been delivered when it was queued.
// The others are asked before it is queued again.
func (s *Shard) Settle(now, pos int64, n int, trust Trust, fx *Effects, sum *Settled) (next int64) {
	if pos == 0 && trust.Shift != 0 {
		s.shift, s.keepsPositions = trust.Shift, trust.Peers
		s.lastCtime = max(0, s.lastCtime+s.creationShift())
	}
	if pos == 0 {
		s.settleFinished(now)
	}
	next = s.walk(pos, n, func(h uint32) { s.settleJob(now, h, trust, fx, sum) })
	if next < 0 {
		s.settleEntries()
		s.settleTubePauses(now, fx)
		s.settleLists()
		s.settleExpiries(fx)
		s.settleTokens()
		s.settleKeys(now)
		s.loading = false
	}
	return next
}

func (s *Shard) settleJob(now int64, h uint32, trust Trust, fx *Effects, sum *Settled) {
	s.toNodeTime(h)
	j := s.slots.get(h)
	alone := s.others(h).Empty()
	if j.etime <= now && s.outlivesDowntime(now, j, alone) {
		s.reschedule(h, func() {
			if j.etime = now; !alone { // the others may know that it is done
				j.etime += rejoinTime
			}
		})
	} else if j.etime <= now {
		s.settleExpired(now, h, alone, fx, sum)
		return
	}
	if alone && j.state == stateAcked { // nobody needs to know
		s.forget(h)
		return
	}
	sum.Jobs++
	var enqueue, dead bool
	logged := *j
	s.reschedule(h, func() { enqueue, dead = s.settleState(now, h, j, alone, trust, fx, sum) })
	switch {
	case dead:
		s.markDead(now, h)
	case enqueue:
		if s.putInQueue(now, h, j); logged.state == stateQueued && alone { // it has waited all the time; see inStateSince
			s.reschedule(h, func() { j.backdate(logged.qtime - j.retryMillis()) })
		}
		sum.Queued++
	}
}

// settleExpired drops a job whose TTL has ended while the node was down.
func (s *Shard) settleExpired(now int64, h uint32, alone bool, fx *Effects, sum *Settled) {
	j, keep := s.slots.get(h), int64(s.keepOf(h))*1000
	sum.Expired++
	delivered := j.isSpent()
	if j.state != stateAcked && !delivered && !s.diedOfExpiry(h) {
		if sum.Unfinished++; alone { // other holders would know better how it ended
			s.countExpired(now, j, false, fx)
		}
	}
	if alone && now < j.etime+keep {
		s.finish(now, h, &wire.End{Fate: wire.Expired, At: j.etime, Left: j.etime + keep - now}, fx)
		s.remove(h, fx)
	} else {
		s.forget(h)
	}
}

// settleState brings the state of a job up to date. It reports whether the job is to be queued, or is dead.
func (s *Shard) settleState(now int64, h uint32, j *slot, alone bool, trust Trust, fx *Effects, sum *Settled) (enqueue, dead bool) {
	dueAtOnce, deadOnce := j.state == stateWaitRepl && j.qtime == 0, j.state == stateDead && j.retry == 0
	queued := j.state == stateQueued || dueAtOnce
	lastHolder := j.state == copyQueued && alone
	switch {
	case queued, deadOnce, lastHolder:
		j.becomeSetAside(j.qtime)
	case j.state == stateWaitRepl:
		j.becomeDelayed()
	}
	if c := s.slots.copies(h); c != nil {
		s.settleCopies(now, h, j, c, alone, queued)
	}
	delivered := j.flags&flagDelivered != 0
	mayBeDelivered, queuedNowhereElse := delivered || !trust.Complete, alone || trust.QueueAll || j.retry == 0
	switch {
	case j.state.in(movedStates):
		s.evictable.Load(h)
	case j.isActive() && j.retry == 0 && mayBeDelivered:
		s.becomeSpent(h, j)
		if !delivered {
			sum.Doubtful++
			s.journalState(h, true, fx)
		}
	case j.state == stateDead, j.returns() && isDead(s.generation(h)):
		return false, true
	case !j.isActive():
	case alone && delivered && !queued && trust.Peers:
		j.prolong(now + rejoinTime)
	case queued && queuedNowhereElse:
		return true, false
	}
	return false, false
}

// settleCopies prepares a job that other nodes hold too, or should.
func (s *Shard) settleCopies(now int64, h uint32, j *slot, c *copies, alone, queued bool) {
	switch {
	case j.state == stateAcked:
		if c.waits&waitsWithheld != 0 {
			c.waits &^= waitsWithheld
			s.addWithheld(&j.id)
		}
		s.setPending(h, s.others(h))
		c.actAt = now + collectFirst + s.jitter()
		return
	case s.handedOver(h):
		c.actAt = now + movedLasts
	case c.flags&flagSpreading != 0:
		s.setPending(h, s.others(h))
		c.actAt = now + rejoinTime/2 + s.jitter()
	}
	if a := s.slots.attributes(h); a != nil && a.generation > 0 && !alone {
		s.informed[h], a.informed = nodeset.Of(nodeset.Self), 0
		a.informAt = now + rejoinTime/2 + s.jitter()
	}
	if alone || j.retry == 0 || j.state == stateDead {
		return
	}
	s.doubtOwner(now, h, queued)
	c.asked, s.rejoinedAt = askedNobody, now+rejoinTime
	if j.qtime == 0 {
		j.retime(now + j.retryMillis())
	}
	if j.qtime < now+rejoinTime {
		j.prolong(now + rejoinTime + s.jitter()) // no lease ends early
	}
}

// doubtOwner notes that any holder may have queued a job while this node was down, unless its delay, lease or back-off is still running.
func (s *Shard) doubtOwner(now int64, h uint32, queued bool) {
	j, c := s.slots.get(h), s.slots.copies(h)
	recordedAsDelayed := j.state == copyQueued && j.flags&(flagDelay|flagDelivered) == flagDelay && j.delayEnd() > now
	switch {
	case j.isBusy(now):
		return
	case queued:
		s.becomeLocating(h)
	case recordedAsDelayed:
		j.becomeCopy(copyDelayed, j.qtime)
	case j.state == stateLeased:
		j.becomeCopy(copyLeased, j.qtime)
		c.flags |= flagUnlocated
	case j.state == stateBackingOff, j.state == copyQueued:
		j.becomeCopy(copyQueued, j.qtime)
		c.flags |= flagUnlocated | flagUnclaimed
	case j.mayBeLeased():
		c.flags |= flagUnlocated
	}
	c.location = locationUnknown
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

// toNodeTime converts the times of a job that was read from the AOF to this node's clock.
func (s *Shard) toNodeTime(h uint32) {
	if s.shift == 0 {
		return
	}
	j := s.slots.get(h)
	s.reschedule(h, func() {
		if s.keepsPositions {
			s.newest, s.newestUnshifted = max(s.newest, j.added()), max(s.newestUnshifted, j.ctime)
		}
		if !s.keepsExpiry(j) {
			j.ctime = max(0, j.ctime+s.creationShift())
			j.etime = min(max(1, j.etime+s.shift), maxTime-1)
		}
		j.retime(s.nodeTime(j.qtime))
	})
	if v := s.attributesOf(h); v != nil {
		s.setExtension(h, s.slots.attributes(h), v.Keep, s.nodeTime(v.DiedAt))
	}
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
