package store

import (
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// When a node starts, it passes each record of its log to Replay, and then calls Settle until the shard is ready.

// Replay applies a record that is in segment. From the first call until Settle ends, nothing else may be done to the
// shard. New queues count against the quota. Replay keeps no reference to rec. Errors wrap ErrCorrupt, or are ErrFull
// and ErrTooManyQueues.
func (s *jobTable) Replay(rec []byte, segment uint32) error {
	if _, _, err := RecordHash(rec); err != nil {
		return err
	}
	s.loading, s.segment = true, segment
	defer s.Detach()
	var r record
	if err := r.decode(rec, s.limits.Nodes); err != nil {
		return err
	}
	switch r.kind {
	case recPut:
		return s.replayPut(&r)
	case recState:
		return s.replayState(&r)
	case recDel:
		if !planted.Is(planted.Resurrect) {
			s.replayDel(&r.id)
		}
	case recQueue:
		return s.replayQueue(&r)
	case recFlush:
		s.replayFlush(r.low, r.high)
	}
	switch r.note {
	case noteClock:
		s.clock.Clock, s.clock.known = r.clock, true
		s.moveRecord(&s.clock.recordedIn, segment, clockSize)
	case noteSetting, noteSchedule, noteRules:
		s.replayEntry(r.entry, r.noteTime)
	case noteList:
		s.replayList(&r)
	case noteExpiry:
		s.replayExpiry(&r)
	case noteToken:
		s.replayToken(&r.id, r.token)
	case noteKey:
		s.replayKey(&r)
	case noteFinished:
		s.replayFinished(&r)
	}
	return nil
}

// ExpectRecord is Expect for the job of a record that Replay gets next.
func (s *jobTable) ExpectRecord(rec []byte) {
	if id, _ := recordID(rec); id != nil {
		s.index.Expect(id)
	}
}

func (s *jobTable) replayPut(r *record) error {
	j := &r.job
	if j.State == Dead && (r.attributes == nil || !isDead(r.attributes.Generation)) {
		return wire.Corrupt("job %s is dead, but its attributes do not say so", j.ID)
	}
	if s.full() {
		return ErrFull
	}
	s.replayDel(&j.ID)
	q, err := s.intern(r.queue)
	if err != nil {
		return err
	}
	h, slot := s.slots.alloc()
	*slot = j.slot()
	s.slots.setDefaultRepl(h, j.DefaultRepl)
	slot.queue, slot.flags = q.num, slot.flags|r.flags&keptFlags
	s.keepBody(slot, j.Delay, j.Body)
	s.lastCtime = max(s.lastCtime, slot.added())
	if r.attributes != nil {
		s.setAttributes(h, r.attributes)
	}
	if !r.holders.Empty() {
		s.replayHolders(h, r)
	}
	s.insert(h, slot, q)
	s.noteRecord(h)
	return nil
}

// replayHolders restores what the log says about the other holders of a job.
func (s *jobTable) replayHolders(h uint32, r *record) {
	c := s.addCopies(h)
	c.sync = r.sync
	s.setHolders(h, r.holders)
	s.replayFlags(h, r.flags)
}

// replayFlags restores the flags of a job, if it has copies.
func (s *jobTable) replayFlags(h uint32, kept byte) {
	c := s.slots.copies(h)
	if c == nil {
		return
	}
	c.location, c.flags = locationUnknown, c.flags&(flagPresent|flagWide)
	if kept&keptLease != 0 {
		c.location, c.node = locationLeased, Self
	}
	if kept&keptElsewhere != 0 {
		c.flags |= flagMayBeLeased
	}
	if kept&keptMoved != 0 {
		c.flags |= flagMoved
	}
	if kept&keptSpreading != 0 {
		c.flags |= flagSpreading
	}
	if s.slots.get(h).state == Acked && kept&keptDone == 0 {
		c.flags |= flagDeleted
	}
}

func (s *jobTable) replayState(r *record) error {
	h := s.index.Find(&r.id)
	if h == 0 {
		return nil
	}
	generation := s.generation(h)
	if r.attributes != nil {
		generation = r.attributes.Generation
	}
	if r.jobState == Dead && !isDead(generation) {
		return wire.Corrupt("job %s is dead, of generation %d", r.id, generation)
	}
	j := s.slots.get(h)
	if q := s.queues[j.queue]; j.state == Acked && r.jobState != Acked {
		q.bytes += int64(j.bodyLen)
	} else if j.state != Acked && r.jobState == Acked {
		q.bytes -= int64(j.bodyLen)
	}
	s.reschedule(h, func() {
		j.state, j.qtime, j.flags = r.jobState, r.nextQueue, j.flags&^keptFlags|r.flags&keptFlags
		j.nacks, j.redeliveries = r.nacks, r.redeliveries
		if !r.holders.Empty() {
			s.replayHolders(h, r)
		} else {
			s.replayFlags(h, r.flags)
		}
		if r.attributes != nil {
			s.setAttributes(h, r.attributes)
		} else if a := s.slots.attributes(h); a != nil && r.jobState != Active {
			a.flags &^= attrsOfBackOff
		}
	})
	return nil
}

func (s *jobTable) replayDel(id *ID) {
	if h := s.index.Find(id); h != 0 {
		s.forget(h)
	}
}

// forget removes a job without a record.
func (s *jobTable) forget(h uint32) {
	segment := s.segment
	s.segment = 0
	s.remove(h, nil)
	s.segment = segment
}

func (s *jobTable) replayQueue(r *record) error {
	q := s.lookup(r.queue)
	if q == nil && r.pause == 0 {
		return nil
	}
	q, err := s.intern(r.queue)
	if err != nil {
		return err
	}
	s.makeLive(q, s.wheel.cur)
	q.pause = r.pause
	s.noteQueueRecord(q, s.segment)
	return nil
}

func (s *jobTable) replayFlush(low, high uint16) {
	in := func(hash uint16) bool { return low <= hash && hash <= high }
	for h := uint32(1); h < s.slots.limit(); h++ {
		if !s.slots.has(h) {
			continue
		}
		if id := &s.slots.get(h).id; in(id.Hash()) {
			s.forget(h)
		}
	}
	for _, f := range s.finished.places() {
		if f != nil && in(f.ID.Hash()) {
			s.forgetFinished(f)
		}
	}
	for id, o := range s.keys.byID {
		if in(id.Hash()) {
			s.dropKey(o)
		}
	}
	for _, q := range s.queues {
		if q != nil && q.pause != 0 && in(Hash16([]byte(q.name))) {
			q.pause = 0
			s.noteQueueRecord(q, 0)
		}
	}
}

// Trust says what can be concluded from a log that was read.
type Trust struct {
	// Complete: nothing that was answered is missing. So an at-most-once job was not delivered if the log does not say so.
	Complete bool
	// QueueAll queues at once what was queued, even jobs that other nodes hold and may have queued or delivered meanwhile.
	QueueAll bool
	// Peers: there may be other nodes. A job that a consumer of this node had may have been acknowledged at one of them
	// meanwhile, so it is not queued before they could say so.
	Peers bool
	// Shift is by how many milliseconds the node's clock is ahead of the log's.
	Shift int64
}

// Settled counts what became of the jobs of a log.
type Settled struct {
	Jobs, Queued, Expired int
	Unfinished            int // of those that have expired: no acknowledgement is in the log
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
func (s *jobTable) Settle(now, pos int64, n int, trust Trust, fx *Effects, sum *Settled) (next int64) {
	if pos == 0 && trust.Shift != 0 {
		s.shift, s.keepsPositions = trust.Shift, trust.Peers
		s.lastCtime = max(0, s.lastCtime+s.shift*1e6)
	}
	if pos == 0 {
		s.settleFinished(now)
	}
	next = s.walk(pos, n, func(h uint32) { s.settleJob(now, h, trust, fx, sum) })
	if next < 0 {
		s.settleEntries()
		s.settleLists()
		s.settleExpiries(fx)
		s.settleTokens()
		s.settleKeys(now)
		s.loading = false
	}
	return next
}

func (s *jobTable) settleJob(now int64, h uint32, trust Trust, fx *Effects, sum *Settled) {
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
	if alone && j.state == Acked { // nobody needs to know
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
		if s.putInQueue(now, h, j); logged.state == Queued && alone { // it has waited all the time; see inStateSince
			s.reschedule(h, func() { j.qtime = min(j.qtime, logged.qtime) })
		}
		sum.Queued++
	case s.slots.attributes(h) != nil && s.leased(h, j, s.slots.copies(h)): // a delivery does not log the attributes
		s.slots.attributes(h).flags |= attrDelivered
	}
}

// settleExpired drops a job whose TTL has ended while the node was down.
func (s *jobTable) settleExpired(now int64, h uint32, alone bool, fx *Effects, sum *Settled) {
	j, keep := s.slots.get(h), int64(s.keepOf(h))*1000
	sum.Expired++
	delivered := j.retry == 0 && j.flags&flagDelivered != 0
	if j.state != Acked && !delivered && !s.diedOfExpiry(h) {
		if sum.Unfinished++; alone { // other holders would know better how it ended
			s.countExpired(now, j, false, fx)
		}
	}
	if alone && now < j.etime+keep {
		s.finish(now, h, &End{Fate: wire.Expired, At: j.etime, Left: j.etime + keep - now}, fx)
		s.remove(h, fx)
	} else {
		s.forget(h)
	}
}

// settleState brings the state of a job up to date. It reports whether the job is to be queued, or is dead.
func (s *jobTable) settleState(now int64, h uint32, j *slot, alone bool, trust Trust, fx *Effects, sum *Settled) (enqueue, dead bool) {
	dueAtOnce, deadOnce := j.state == WaitRepl && j.qtime == 0, j.state == Dead && j.retry == 0
	queued := j.state == Queued || dueAtOnce
	if queued || j.state == WaitRepl || deadOnce {
		j.state = Active
	}
	if c := s.slots.copies(h); c != nil {
		s.settleCopies(now, h, j, c, alone, queued)
	}
	delivered := j.flags&flagDelivered != 0
	mayBeDelivered, queuedNowhereElse := delivered || !trust.Complete, alone || trust.QueueAll || j.retry == 0
	switch {
	case j.state == Active && j.retry == 0 && mayBeDelivered:
		j.flags, j.qtime = j.flags|flagEvictable|flagDelivered, 0
		s.evictable.Load(h)
		if !delivered {
			sum.Doubtful++
			s.logState(h, true, fx)
		}
	case j.state == Dead, j.returns() && isDead(s.generation(h)):
		return false, true
	case j.state != Active:
	case alone && delivered && !queued && trust.Peers && j.qtime < now+rejoinTime:
		j.qtime = now + rejoinTime
	case queued && queuedNowhereElse:
		return true, false
	}
	return false, false
}

// rejoinTime is how long a node that starts waits for the others, in milliseconds, before it queues what they may have.
const rejoinTime = 3000

// settleCopies prepares a job that other nodes hold too, or should.
func (s *jobTable) settleCopies(now int64, h uint32, j *slot, c *copies, alone, queued bool) {
	switch {
	case j.state == Acked:
		s.setPending(h, s.others(h))
		c.actAt = now + collectFirst + s.jitter()
		return
	case c.flags&flagMoved != 0:
		c.actAt = now + movedLasts
	case c.flags&flagSpreading != 0:
		s.setPending(h, s.others(h))
		c.actAt = now + rejoinTime/2 + s.jitter()
	}
	if a := s.slots.attributes(h); a != nil && a.generation > 0 && !alone {
		s.informed[h], a.informed = SetOf(Self), 0
		a.informAt = now + rejoinTime/2 + s.jitter()
	}
	if alone || j.retry == 0 || j.state == Dead {
		return
	}
	if c.location == locationLeased && j.qtime <= now { // it ended while this node was down
		c.location, c.flags = locationUnknown, c.flags|flagMayBeLeased
	}
	if a := s.slots.attributes(h); a != nil && c.location == locationUnknown {
		a.flags &^= attrBackingOff
	}
	delayIsOver := s.class(h) == ClassActive && s.delayedUntil(now, h) == 0
	if deliverable := queued || delayIsOver; deliverable && c.location == locationUnknown {
		if c.flags |= flagUnlocated; queued {
			c.flags |= flagWasQueued
		}
		if c.flags&flagMayBeLeased == 0 {
			c.flags |= flagUnclaimed
		}
	}
	c.asked, s.rejoinedAt = askedNobody, now+rejoinTime
	if j.qtime == 0 {
		j.qtime = now + int64(j.retry)*1000
	}
	if j.qtime < now+rejoinTime {
		j.qtime = max(j.qtime, now+rejoinTime+s.jitter()) // no lease ends early
	}
}
