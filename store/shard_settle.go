package store

import (
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// After the replay of the AOF, Settle decides what has become of each job while the node was down.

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
