package store

import (
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// A holder does not ask about a job at the end of each retry period if the job only waits in the queue of another node: a
// long backlog would keep the cluster busy. The copy rests instead. If that node fails, the job is taken over.
//
// The audit is the safety net. It goes slowly through the resting copies, and asks the node that should have each job.
// Only the answer "no" makes the job ownerless, so a slow node keeps its jobs.

// auditSteps is how many positions one Audit visits at most, for each question that it may ask.
const auditSteps = 512

// mayRest reports whether a copy can do without asking at the end of its retry clock.
func (s *protocol) mayRest(h uint32, c *copies) bool {
	if c == nil || c.asked != askedNobody || c.flags&flagUnclaimed == 0 || !s.isStandby(h) || planted.Is(planted.ForgetWillQueue) {
		return false
	}
	if c.node == nodeset.Self { // after a start, the node that has the job will say so
		return c.flags&flagUnlocated != 0 && !s.others(h).And(s.view.Known).Empty()
	}
	return s.knowsWhere(h, c)
}

// restartClock lets a copy wait for another retry period.
func (s *protocol) restartClock(now int64, h uint32) {
	j, c := s.slots.get(h), s.slots.copies(h)
	s.reschedule(h, func() {
		c.resumeClock()
		j.retime(now + j.retryMillis() + s.jitter())
		c.asked, c.flags = askedNobody, c.flags|flagUnclaimed
	})
}

// endRest makes a copy ask the holders at the end of its retry clock, or now if that has ended.
func (s *protocol) endRest(now int64, h uint32) {
	j, c := s.slots.get(h), s.slots.copies(h)
	s.reschedule(h, func() {
		if c.flags &^= flagUnclaimed; c.asked == resting {
			j.retime(now + askOneBefore)
			c.asked = askedNobody
		}
	})
}

// Resting returns the number of resting copies.
func (s *protocol) Resting() int { return s.resting }

// Audit asks about the next n resting copies.
func (s *protocol) Audit(now int64, n int, fx *Effects) {
	visit := func(h uint32) {
		if c := s.slots.copies(h); c != nil && c.asked == resting && s.slots.get(h).isActive() && s.checkOn(now, h, c, fx) {
			n--
		}
	}
	for steps := n * auditSteps; steps > 0 && n > 0 && s.auditAt >= 0 && !planted.Is(planted.NoAudit); steps-- {
		s.auditAt = s.walk(s.auditAt, 1, visit)
	}
	s.auditAt = max(0, s.auditAt)
}

// checkOn finds out whether the job of a resting copy is still at its node. It reports false if that must wait, because the
// node neither answers nor is gone.
func (s *protocol) checkOn(now int64, h uint32, c *copies, fx *Effects) bool {
	switch {
	case !s.knowsWhere(h, c):
		s.endRest(now, h)
	case s.isAbandoned(h):
		s.markOwnerless(now, h)
	case !s.answers(c.node):
		return false
	default:
		to, m := nodeset.Of(c.node), s.question(h)
		s.sendCheck(h, to, fx)
		if m.Audit = true; s.random()%askAllEvery == 0 {
			to = s.others(h)
		}
		s.send(to, m, fx)
		s.restartClock(now, h)
	}
	return true
}

// answerAudit answers the audit of another node about a job that is not queued or leased here.
func (s *protocol) answerAudit(h uint32, from uint16, fx *Effects) {
	if c := s.slots.copies(h); s.class(h) == ClassActive && !c.waitsForAnswer() { // otherwise it will be queued here
		s.send(nodeset.Of(from), &wire.Absent{ID: s.slots.get(h).id, Number: c.number, Holders: s.holders(h)}, fx)
	}
}

// notAt is called when a node says that it does not have a job.
func (s *protocol) notAt(now int64, h uint32, node uint16) {
	if c := s.slots.copies(h); c != nil && c.node == node {
		s.markOwnerless(now, h)
	}
}
