package store

import (
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// A job whose TTL ends before it is finished is lost work. Each holder notices that by its own timer, and one of them counts and
// reports it. With ONEXPIRE dead, each holder makes the job a dead one instead. Its UNIQUE key ends with the TTL all the same:
// otherwise the setting would turn new jobs and the runs of a schedule away for a week.

// expiredKept is for how long ONEXPIRE dead keeps a job after its death, in milliseconds.
const expiredKept = 7 * 24 * 3600_000

// expiredReason is the reason of a job that ONEXPIRE dead has kept.
const expiredReason = "expired"

// expire is called when the TTL of a job has ended.
func (s *protocol) expire(now int64, h uint32, fx *Effects) {
	j := s.slots.get(h)
	unfinished := j.state != stateAcked && j.state != stateWaitRepl && !j.isSpent()
	r := s.queues[j.queue].rules()
	keeps := r != nil && r.KeepsExpired
	mayOutlast := j.state == stateAcked && s.slots.copies(h).waits&waitsBeyondTTL == 0
	switch {
	case mayOutlast && keeps: // a holder that is away would keep the job
		s.slots.copies(h).waits |= waitsBeyondTTL
		s.extendTTL(h, now+expiredKept, fx)
		return
	case mayOutlast && !s.pending(h).Empty():
		s.slots.copies(h).waits |= waitsBeyondTTL
		s.extendTTL(h, j.etime+ackGrace, fx)
		return
	case keeps && unfinished && s.keepExpired(now, h, fx):
		if key := s.keys.Of(j.id); key != nil && key.Until <= now { // if FOR lasts longer, see keyState
			s.freeKey(&j.id, fx)
		}
		return
	case unfinished && !s.diedOfExpiry(h) && s.reportsExpiry(h):
		s.countExpired(now, j, false, fx)
	}
	if j.state != stateAcked {
		s.finishAs(now, h, wire.Expired, fx)
		s.end(h, wire.Gone, false, fx)
	}
	s.drop(now, h, fx)
}

// keepExpired applies ONEXPIRE dead. It returns false if the job has been dead for long enough.
func (s *protocol) keepExpired(now int64, h uint32, fx *Effects) bool {
	j := s.slots.get(h)
	if j.state == stateDead {
		a := s.slots.attributes(h)
		if v := a.view(&s.arena); v.DiedAt == 0 { // it died at version 0.2
			s.setExtension(h, a, v.Keep, now)
		}
		until := a.view(&s.arena).DiedAt + expiredKept
		if until > now {
			s.extendTTL(h, until, fx)
		}
		return until > now
	}
	if s.generation(h) >= lastGeneration {
		return false
	}
	reports, a := s.reportsExpiry(h), s.addAttributes(h)
	if reports {
		s.countExpired(now, j, true, fx)
		s.countJobEvent(j, EventDied)
	}
	a.generation |= 1
	s.setReason(h, a, []byte(expiredReason))
	s.setExtension(h, a, s.keepOf(h), now)
	s.markDead(now, h)
	s.reschedule(h, func() { s.informLater(now, h, a, nodeset.Self) }) // by then, the others have had their own turn to count it
	s.extendTTL(h, now+expiredKept, fx)
	s.end(h, wire.Died, reports, fx)
	return true
}

func (s *protocol) extendTTL(h uint32, until int64, fx *Effects) {
	s.reschedule(h, func() { s.slots.get(h).etime = min(until, maxTime-1) })
	s.journalJob(h, fx)
}

// diedOfExpiry reports whether a job was counted when ONEXPIRE dead kept it.
func (s *protocol) diedOfExpiry(h uint32) bool {
	return s.slots.get(h).state == stateDead && string(s.slots.attributes(h).view(&s.arena).Reason) == expiredReason
}

// reportsExpiry reports whether this node is the holder that counts an expired job: the one that has it. If none has, all choose the
// same one.
func (s *protocol) reportsExpiry(h uint32) bool {
	j, c := s.slots.get(h), s.slots.copies(h)
	switch {
	case c == nil || j.retry == 0:
		return true
	case j.state == stateDead:
	case j.state == stateQueued, j.state.in(busyStates), c.asked == askNever:
		return true
	case c.node != nodeset.Self && s.answers(c.node) && s.knowsWhere(h, c):
		return false
	}
	first := true
	s.confirmed(h).Without(nodeset.Self).Each(func(n uint16) bool {
		first = !s.answers(n) || !s.winsTie(n, nodeset.Self, &j.id)
		return first
	})
	return first
}

// countExpired counts and reports a job. Its queue becomes visible, so that the statistics show it.
func (s *protocol) countExpired(now int64, j *slot, kept bool, fx *Effects) {
	q := s.queues[j.queue]
	s.makeLive(q, now)
	q.atime = now
	s.countEvent(q, EventExpired)
	if k := len(fx.Expired) - 1; k >= 0 && fx.Expired[k].Queue == q.name && fx.Expired[k].Kept == kept {
		fx.Expired[k].Jobs++
	} else {
		fx.Expired = append(fx.Expired, Expired{q.name, 1, kept})
	}
}

// outlivesDowntime reports whether a job whose TTL has ended while the node was down is left to ONEXPIRE dead.
func (s *protocol) outlivesDowntime(now int64, j *slot, alone bool) bool {
	droppedElsewhere := !alone && now >= j.etime+expiredKept
	if s.rulebook == nil || droppedElsewhere {
		return false
	}
	r := s.rulebook.For([]byte(s.queues[j.queue].name))
	return r != nil && r.KeepsExpired
}
