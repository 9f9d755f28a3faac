package protocol

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// A node that stops does not know whether it will return. Its AOF keeps its jobs, so it copies only those of which no
// node that stays holds a copy. It learns which nodes stay by asking them (STOP); see server/node/departure/rollcall.go.
//
// A job with REPLICATE 1 is not copied: its producer has chosen one node, and each restart would copy all such jobs.

// AskWhoStays tells nodes that this one stops. The question comes after all messages that wait for the AOF.
func (s *Shard) AskWhoStays(to nodeset.Set, round uint8, fx *model.Effects) {
	s.sendAfterAOF(to, &wire.Stopping{Round: round}, fx)
}

// AnswerStopping tells a node that stops whether this one stays. The answer comes after all messages that wait for the AOF.
//
// Invariant: a node that has begun to leave never says that it stays.
func (s *Shard) AnswerStopping(to uint16, m *wire.Stopping, fx *model.Effects) {
	s.sendAfterAOF(nodeset.Of(to), &wire.Staying{Round: m.Round, Stays: !s.View().Leaving}, fx)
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
func (s *Shard) LeaveCopies(now, pos int64, n int, stay nodeset.Set, last *LastCopies, fx *model.Effects) (waiting int) {
	if stay.Empty() || planted.Is(planted.NoLastCopy) {
		return 0
	}
	s.Walk(pos, n, func(h uint32) {
		if j := s.Slot(h); j.Repl() > 1 && j.Retry() > 0 && s.leavesWithNode(h, stay) && s.leaveCopy(now, h, stay, last, fx) {
			waiting++
		}
	})
	return waiting
}

// leavesWithNode reports whether a job may still be delivered, and none of the nodes in stay is known to hold it.
func (s *Shard) leavesWithNode(h uint32, stay nodeset.Set) bool {
	switch j := s.Slot(h); {
	case j.State() == table.StateAcked, j.State() == table.StateWaitRepl:
		return false
	case j.Retry() == 0:
		return !j.IsSpent()
	}
	return s.Confirmed(h).And(stay).Empty()
}

// leaveCopy asks a node that stays to hold a job, or the next one if that has refused or is silent. It returns false if
// no node is left to ask.
func (s *Shard) leaveCopy(now int64, h uint32, stay nodeset.Set, last *LastCopies, fx *model.Effects) bool {
	j := s.Slot(h)
	asked := last.unconfirmed[*j.ID()]
	mayWait := now-asked.at < drainWait || s.worthWaiting(h)
	if mayWait && s.Pending(h).And(stay).Has(asked.node) {
		return true
	}
	able := stay.And(s.View().Available().Or(s.View().Congested)).Minus(s.View().Full).Minus(asked.tried)
	if able.Empty() {
		return false
	}
	chosen := s.chooseByID(j.ID(), able) // two receivers would not know each other, and both would deliver the job
	if len(fx.Outbox.Buf) >= model.MaxOutbox || s.withRoom(nodeset.Of(chosen), fx).Empty() {
		return true
	}
	if last.unconfirmed == nil {
		last.unconfirmed = map[jobid.ID]lastCopy{}
	}
	last.unconfirmed[*j.ID()] = lastCopy{tried: asked.tried.With(chosen), node: chosen, at: now}

	c, to, likely := s.AddCopies(h), nodeset.Of(chosen), s.ProbableHolders(h) // it may just have got the job in a handover
	s.AddHolders(h, to, fx)
	s.SetPending(h, s.Pending(h).With(chosen))
	c.NoteGiven(chosen)
	s.send(s.Others(h).Without(chosen), &wire.Holders{ID: *j.ID(), Holders: s.Holders(h)}, fx)
	s.offerCopy(now, h, to, likely, fx)
	s.informAgain(now, h, to)
	switch {
	case j.IsBusy(now):
		s.sendLeased(now, h, to, false, fx)
	case j.IsActive() && c.Location() != table.LocationUnknown && c.Node() != nodeset.Self && c.Until() > now:
		s.forwardLocation(now, h, c, to.Without(c.Node()), fx)
	}
	return true
}

// OnlyHere counts the jobs that may still be delivered, and that none of the nodes in stay holds. It visits up to n jobs
// from position pos on (0 at first), and returns the position to continue from, -1 at the end.
func (s *Shard) OnlyHere(pos int64, n int, stay nodeset.Set) (next int64, jobs int) {
	next = s.Walk(pos, n, func(h uint32) {
		if s.leavesWithNode(h, stay) {
			jobs++
		}
	})
	return next, jobs
}
