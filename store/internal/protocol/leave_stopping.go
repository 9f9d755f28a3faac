package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A node that stops does not know whether it will return. Its AOF keeps its jobs, so it copies only those of which no
// node that stays holds a copy. It learns which nodes stay by asking them (STOP); see server/node/departure/rollcall.go.
//
// A job with REPLICATE 1 is not copied: its producer has chosen one node, and each restart would copy all such jobs.

// AskWhoStays tells nodes that this one stops. The question comes after all messages that wait for the AOF.
func (l *Leaving) AskWhoStays(to nodeset.Set, round uint8, fx *model.Effects) {
	s := l.shard
	s.sendAfterAOF(to, &wire.Stopping{Round: round}, fx)
}

// AnswerStopping tells a node that stops whether this one stays. The answer comes after all messages that wait for the AOF.
//
// Invariant: a node that has begun to leave never says that it stays.
func (l *Leaving) AnswerStopping(to nodeset.Node, m *wire.Stopping, fx *model.Effects) {
	s := l.shard
	s.sendAfterAOF(nodeset.Of(to), &wire.Staying{Round: m.Round, Stays: !s.Table.View().IsLeaving()}, fx)
}

// lastCopy is the state of a job that needs a copy at a node that stays.
type lastCopy struct {
	tried nodeset.Set  // nodes that were asked to hold it
	node  nodeset.Node // the latest of them
	at    unit.Millis  // when that one was asked, in milliseconds
}

// LeaveCopies copies the jobs that none of the nodes in stay holds to one of them. It returns how many of the visited jobs wait for
// a confirmation. The caller repeats it in rounds.
func (l *Leaving) LeaveCopies(now unit.Millis, cursor *model.Cursor, stay nodeset.Set, fx *model.Effects) (waiting int) {
	s := l.shard
	if stay.Empty() || planted.Is(planted.NoLastCopy) {
		return 0
	}
	for h := range s.Table.Walk(cursor) {
		if j := s.Table.Slot(h); j.Repl() > 1 && j.Retry() > 0 && l.leavesWithNode(h, stay) && l.leaveCopy(now, h, stay, fx) {
			waiting++
		}
	}
	return waiting
}

// leavesWithNode reports whether a job may still be delivered, and none of the nodes in stay is known to hold its latest body.
func (l *Leaving) leavesWithNode(h jobid.Handle, stay nodeset.Set) bool {
	s := l.shard
	switch j := s.Table.Slot(h); {
	case j.State() == jobstate.Acked, j.State() == jobstate.WaitRepl:
		return false
	case j.Retry() == 0:
		return !j.IsSpent()
	}
	return s.Table.Confirmed(h).Minus(s.outdatedHolders(h)).And(stay).Empty()
}

// leaveCopy asks a node that stays to hold a job, or the next one if that has refused or is silent. It returns false if
// no node is left to ask.
func (l *Leaving) leaveCopy(now unit.Millis, h jobid.Handle, stay nodeset.Set, fx *model.Effects) bool {
	s := l.shard
	j := s.Table.Slot(h)
	asked := l.lastCopies[*j.ID()]
	mayWait := now-asked.at < drainWait || s.worthWaiting(h)
	if mayWait && s.Table.Pending(h).And(stay).Has(asked.node) {
		return true
	}
	able := stay.And(s.Table.View().Available().Or(s.Table.View().Congested)).Minus(s.Table.View().Full).Minus(asked.tried)
	if able.Empty() {
		return false
	}
	chosen := s.chooseByID(j.ID(), able) // two receivers would not know each other, and both would deliver the job
	if len(fx.Outbox.Buf) >= model.MaxOutbox || s.withRoom(nodeset.Of(chosen), fx).Empty() {
		return true
	}
	if l.lastCopies == nil {
		l.lastCopies = map[jobid.ID]lastCopy{}
	}
	l.lastCopies[*j.ID()] = lastCopy{tried: asked.tried.With(chosen), node: chosen, at: now}

	c := s.Table.AddCopies(h)
	to := nodeset.Of(chosen)
	likely := s.Table.ProbableHolders(h) // it may just have got the job in a handover
	s.Queues.AddHolders(h, to, fx)
	s.Queues.SetPending(h, s.Table.Pending(h).With(chosen))
	c.NoteGiven(chosen)
	s.send(s.Table.Others(h).Without(chosen), &wire.Holders{ID: *j.ID(), Holders: s.Table.Holders(h)}, fx)
	s.offerCopy(now, h, to, likely, fx)
	s.informAgain(now, h, to)
	switch {
	case j.IsBusy(now):
		s.sendLeased(now, h, to, causedByNode, fx)
	case j.IsActive() && c.IsElsewhere(now):
		s.relayLocation(now, h, to.Without(c.Owner()), fx)
	}
	return true
}

// OnlyHere counts the jobs that may still be delivered, and that none of the nodes in stay holds.
func (l *Leaving) OnlyHere(cursor *model.Cursor, stay nodeset.Set) (jobs int) {
	s := l.shard
	for h := range s.Table.Walk(cursor) {
		if l.leavesWithNode(h, stay) {
			jobs++
		}
	}
	return jobs
}

// QueuesOnlyHere calls yield with the queue of each job that none of the nodes in stay holds. Unlike OnlyHere, it includes the jobs that are
// only kept for their consumer.
func (l *Leaving) QueuesOnlyHere(cursor *model.Cursor, stay nodeset.Set, yield func(wire.Scarce)) {
	s := l.shard
	for h := range s.Table.Walk(cursor) {
		if j := s.Table.Slot(h); j.IsSpent() || l.leavesWithNode(h, stay) {
			yield(wire.Scarce{Queue: s.Queues.JobQueue(j).Name(), Copies: 1, Ended: j.IsSpent()})
		}
	}
}
