package store

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// A node that stops does not know whether it will return. Its AOF keeps its jobs, so it copies only those of which no
// node that stays holds a copy. It learns which nodes stay by asking them (STOP); see server/node/departure/rollcall.go.
//
// A job with REPLICATE 1 is not copied: its producer has chosen one node, and each restart would copy all such jobs.

// AskWhoStays tells nodes that this one stops. The question comes after all messages that wait for the AOF.
func (s *protocol) AskWhoStays(to nodeset.Set, round uint8, fx *Effects) {
	s.sendAfterAOF(to, &wire.Stopping{Round: round}, fx)
}

// AnswerStopping tells a node that stops whether this one stays. The answer comes after all messages that wait for the AOF.
//
// Invariant: a node that has begun to leave never says that it stays.
func (s *protocol) AnswerStopping(to uint16, m *wire.Stopping, fx *Effects) {
	s.sendAfterAOF(nodeset.Of(to), &wire.Staying{Round: m.Round, Stays: !s.view.Leaving}, fx)
}

// LastCopies has the copies that a node makes while it stops. The zero value is ready for use.
type LastCopies struct {
	unconfirmed map[jobid.ID]lastCopy
}

// lastCopy is the state of a job that needs a copy at a node that stays.
type lastCopy struct {
	tried nodeset.Set // nodes that were asked to hold it
	node  uint16      // the latest of them
	at    int64       // when that one was asked, in milliseconds
}

// LeaveCopies copies the jobs that none of the nodes in stay holds to one of them. It visits up to n jobs from position
// pos on, as Retire does, and returns how many of them wait for a confirmation. The caller repeats it in rounds.
func (s *protocol) LeaveCopies(now, pos int64, n int, stay nodeset.Set, last *LastCopies, fx *Effects) (waiting int) {
	if stay.Empty() || planted.Is(planted.NoLastCopy) {
		return 0
	}
	s.walk(pos, n, func(h uint32) {
		if j := s.slots.get(h); j.repl > 1 && j.retry > 0 && s.leavesWithNode(h, stay) && s.leaveCopy(now, h, stay, last, fx) {
			waiting++
		}
	})
	return waiting
}

// leavesWithNode reports whether a job may still be delivered, and none of the nodes in stay is known to hold it.
func (s *protocol) leavesWithNode(h uint32, stay nodeset.Set) bool {
	switch j := s.slots.get(h); {
	case j.state == stateAcked, j.state == stateWaitRepl:
		return false
	case j.retry == 0:
		return !j.isSpent()
	}
	return s.confirmed(h).And(stay).Empty()
}

// leaveCopy asks a node that stays to hold a job, or the next one if that has refused or is silent. It returns false if
// no node is left to ask.
func (s *protocol) leaveCopy(now int64, h uint32, stay nodeset.Set, last *LastCopies, fx *Effects) bool {
	j := s.slots.get(h)
	asked := last.unconfirmed[j.id]
	patient := now-asked.at < drainWait || s.worthWaiting(h)
	if patient && s.pending(h).And(stay).Has(asked.node) {
		return true
	}
	able := stay.And(s.view.Linked.Or(s.view.Congested)).Minus(s.view.Full).Minus(asked.tried)
	if able.Empty() {
		return false
	}
	chosen := s.chooseByID(&j.id, able) // two receivers would not know each other, and both would deliver the job
	if len(fx.Outbox.Buf) >= maxOutbox || s.withRoom(nodeset.Of(chosen), fx).Empty() {
		return true
	}
	if last.unconfirmed == nil {
		last.unconfirmed = map[jobid.ID]lastCopy{}
	}
	last.unconfirmed[j.id] = lastCopy{tried: asked.tried.With(chosen), node: chosen, at: now}

	c, to, likely := s.addCopies(h), nodeset.Of(chosen), s.probableHolders(h) // it may just have got the job in a handover
	s.addHolders(h, to, fx)
	s.setPending(h, s.pending(h).With(chosen))
	c.noteGiven(chosen)
	s.send(s.others(h).Without(chosen), &wire.Holders{ID: j.id, Holders: s.holders(h)}, fx)
	s.offerCopy(now, h, to, likely, fx)
	s.informAgain(now, h, to)
	switch {
	case j.isBusy(now):
		s.sendLeased(now, h, to, false, fx)
	case j.isActive() && c.location != locationUnknown && c.node != nodeset.Self && c.until > now:
		s.forwardLocation(now, h, c, to.Without(c.node), fx)
	}
	return true
}

// OnlyHere counts the jobs that may still be delivered, and that none of the nodes in stay holds. It visits up to n jobs
// from position pos on (0 at first), and returns the position to continue from, -1 at the end.
func (s *protocol) OnlyHere(pos int64, n int, stay nodeset.Set) (next int64, jobs int) {
	next = s.walk(pos, n, func(h uint32) {
		if s.leavesWithNode(h, stay) {
			jobs++
		}
	})
	return next, jobs
}
