package store

import (
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// Tick does what is due at now, for at most budget jobs: TTLs, delays and leases end, and the protocol repeats
// messages. It reports whether more is due already.
func (s *Shard) Tick(now int64, budget int, fx *Effects) (more bool) {
	s.tickOrphanAcks(now, fx)
	s.tickClaims(now, fx)
	s.tickNotices(now, fx)
	s.tickStale(now, fx)
	if s.dropSuperseded(now, budget, fx) {
		return true
	}
	if s.ExpireLists(now, budget, fx) || s.expireFinished(now, budget, fx) || s.endPauses(now, budget, fx) || s.tickLimiters(now, budget, fx) {
		return true
	}
	for budget > 0 && len(fx.Outbox.Buf)+len(fx.Journal.Buf) < maxOutbox {
		n := min(budget, tickStep)
		budget -= n
		if more = s.wheel.advance(now, n, func(h uint32) { s.timerFired(now, h, fx) }); !more {
			return false
		}
	}
	return true
}

// tickStep is after how many jobs Tick checks the size of its messages and records.
const tickStep = 16

// timerFired does what is due for a job. Its timer has been stopped.
func (s *Shard) timerFired(now int64, h uint32, fx *Effects) {
	j := s.slots.get(h)
	s.wheel.start(h) // every path below calls reschedule or drop, which stop it again
	if j.etime <= now {
		s.expire(now, h, fx)
		return
	}
	if a := s.slots.attributes(h); a != nil && a.informAt != 0 && a.informAt <= now {
		s.informNext(now, h, a, fx)
		return
	}
	c := s.slots.copies(h)
	if c != nil && c.actAt != 0 && c.actAt <= now {
		switch {
		case j.state == stateAcked:
			s.collectInTurn(now, h, fx)
		case c.flags&flagSpreading != 0:
			s.retryCopies(now, h, fx)
		case s.handedOver(h):
			s.drop(now, h, fx)
		case c.flags&flagDraining != 0 && s.worthWaiting(h):
			s.reschedule(h, func() { c.actAt = now + drainWait })
		default:
			s.settleHolders(now, h, c, fx)
		}
		return
	}
	if s.extendLease(now, h, j) {
		return
	}
	if j.state == copyDelayed {
		s.endDelayOfCopy(now, h)
		return
	}
	if s.mayRest(h, c) {
		s.reschedule(h, func() { c.asked = resting })
		return
	}
	if c != nil && c.asked < askedAll && c.askTime(j.qtime) <= now && !s.asksInVain(h, c) && !planted.Is(planted.ForgetWillQueue) {
		s.askHolders(now, h, c, fx)
		return
	}
	if s.isHeldByPause(h) {
		s.fallDueInPause(now, h, j, fx)
		return
	}
	if !s.leaveToOwner(now, h) {
		s.timeIsUp(now, h, j, fx)
	}
}

// settleHolders is called some time after this node has got a job by a handover, or has asked another one to take over its
// copy. The other holders may not know of the new copy, and would not tell its node about the acknowledgement.
func (s *Shard) settleHolders(now int64, h uint32, c *copies, fx *Effects) {
	if silent := s.pending(h); !silent.Empty() {
		s.CheckCopies(now, silent, nodeset.Set{}) // if this node stays, it must not count on them
	}
	s.setPending(h, nodeset.Set{})
	s.reschedule(h, func() {
		c.flags &^= flagDraining
		c.actAt = 0
	})
	if j := s.slots.get(h); j.retry > 0 {
		s.send(s.others(h), &wire.Holders{ID: j.id, Holders: s.holders(h)}, fx)
	}
}

// asksInVain reports whether a pause keeps this node from queueing a job, and it has no location to confirm. Other holders
// would give way to its questions until they have no deferrals left, and then not when it matters.
func (s *Shard) asksInVain(h uint32, c *copies) bool {
	return c.location == locationUnknown && c.flags&flagsOfStandby == 0 && !s.slots.get(h).mayBeLeased() && s.isHeldByPause(h)
}

// Evict removes up to n jobs that will never be delivered again, the oldest first, and returns how many it removed.
func (s *Shard) Evict(now int64, n int, fx *Effects) int {
	for i := range n {
		h, ok := s.evictable.Min()
		if !ok {
			return i
		}
		if s.handedOver(h) {
			s.handOverKey(now, &s.slots.get(h).id)
		} else {
			s.end(h, wire.Gone, false, fx)
		}
		s.drop(now, h, fx)
	}
	return n
}

// extendLease extends a lease that ended during a stall, and reports whether it did.
func (s *Shard) extendLease(now int64, h uint32, j *slot) bool {
	left := j.qtime - s.stall.from
	if left < 0 || j.qtime > s.stall.to || j.state != stateLeased {
		return false
	}
	until := s.stall.to + max(left, s.stall.grace)
	if until <= now {
		return false
	}
	s.reschedule(h, func() { j.prolong(until) })
	return true
}

// tickLimiters serves the consumers that have waited for a limit, at up to n limiters. It reports whether more are due.
func (s *Shard) tickLimiters(now int64, n int, fx *Effects) (more bool) {
	t := &s.limiters
	if s.rebuildLimiters(rebuildBatch); t.rebuilding && t.rebuildAt < 0 {
		t.rebuilding = s.serveUnserved(now, n, fx) // queues that have lost their limiters
	}
	for ; t.alarms.Next() <= now; n-- {
		if n == 0 {
			return true
		}
		g := t.alarms[0]
		s.touched.touch(g.queue.num)
		s.wakeGroups(now, g, tickStep)
		t.alarms.Set(g, g.sleeping.Next())
		if g.queue.live {
			s.serveWaiters(now, g.queue, fx)
		}
	}
	return false
}
