package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// An ownerless job that is delayed, leased or backing off goes through the line of owner_takeover.go like any other. But its
// successor does not queue it. It adopts the job: it becomes the owner in the same state, until the same time.
//
// The former owner may return. It may know more, so the adopter gives way, for as long as nothing has happened
// to the job here.
//
// A job that is due within two seconds is not adopted, but left to its retry clock. The AOF records an adopted lease as a copy, so it is
// adopted anew after a restart.

// adopt makes this node the owner of a job that no holder has claimed.
//
// Invariant: the job is due no earlier than at its former owner, and the holders are asked before it is queued.
func (t *Takeover) adopt(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	s := t.shard
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	switch {
	case !j.IsWorthAdopting(now):
		return
	case s.Table.IsRejoining(now), s.Table.View().IsLeaving(), s.awaitsOwner(h):
		t.adoptLater(now, h)
		return
	case j.State() == jobstate.CopyDelayed:
		s.Queues.Reschedule(h, func() {
			s.Table.TakeOverDelay(h, j.DelayEnd())
			c.SetAsked(table.AskedNobody)
			c.Mark(table.FlagAdopted)
		})
	default:
		s.takeOverLease(h)
		if !s.Table.Others(h).Empty() {
			c.Mark(table.FlagAdopted)
		}
	}
	s.journalLocation(h, fx)
	unlinked := s.Table.View().Gone.Minus(s.Table.View().Connected) // they are told over their next link; a frozen owner may go on with its old one
	s.announce(now, s.Table.Others(h).Minus(unlinked), h, fx)
}

// timeAtOwner returns when a lease or back-off ends, without the margin of the retry clock, so that adopted jobs keep their order.
// If that clock has been prolonged since the announcement, it counts.
func (s *Shard) timeAtOwner(h jobid.Handle) unit.Millis {
	const margin = table.MaxJitter + 2*table.AskOneBefore
	latest := s.Table.Slot(h).Due()
	due := s.Queues.DueTime(h)
	if due < latest-margin {
		return latest
	}
	return min(due, latest)
}

// adoptLater puts a job back in line, and lets other holders go first.
func (t *Takeover) adoptLater(now unit.Millis, h jobid.Handle) {
	s := t.shard
	s.Queues.Reschedule(h, func() { s.Table.Copies(h).SetAsked(table.ToAdopt) })
	t.lineOf(s.Table.Slot(h).Queue()).addBackup(now, t.placeInLine(h))
}

// takeOverLease makes this node the owner of a lease or back-off, which keeps its time.
func (s *Shard) takeOverLease(h jobid.Handle) {
	j := s.Table.Slot(h)
	j.NextDeliverySeq() // an earlier consumer of this node has no claim to this lease
	s.Queues.Reschedule(h, func() { s.Table.BecomeBusy(h, s.timeAtOwner(h)) })
}

// inheritLease gives a lease or back-off to the last holder of its job, for good: no node is left to object or to return.
func (s *Shard) inheritLease(h jobid.Handle, fx *model.Effects) {
	if s.Table.Others(h).Empty() && s.Table.Slot(h).MayBeLeased() && (s.Table.IsStandby(h) || s.Table.IsAdopted(h)) {
		s.takeOverLease(h)
		s.journalLocation(h, fx)
	}
}

// resign leaves a delay, lease or back-off to another node. The copy keeps its time.
func (s *Shard) resign(now unit.Millis, h jobid.Handle, to nodeset.Node) {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	s.Queues.Reschedule(h, func() {
		c.ForgetLocation()
		c.PresumeOwner(to)
		if j.State() != jobstate.Delayed {
			j.BecomeCopy(j.State()|jobstate.AtOwner, j.Due())
			return
		}
		c.Mark(table.FlagUnclaimed)
		if j.Due() > now {
			j.BecomeCopy(jobstate.CopyDelayed, min(j.Due()+j.RetryMillis()-table.MaxJitter, model.MaxTime-1))
		} else {
			j.BecomeCopy(jobstate.CopyQueued, j.Due())
		}
	})
}

// returnLease gives up an adopted lease or back-off if an announcement shows that the job has another owner.
//
// Invariant: if both nodes give way, the question makes the job ownerless again. Otherwise its answer tells all holders who has stayed.
func (s *Shard) returnLease(now unit.Millis, h jobid.Handle, a *announcement, fx *model.Effects) {
	if !s.Table.IsAdopted(h) || !s.Table.Slot(h).MayBeLeased() {
		return
	}
	number := s.Table.Copies(h).Number()
	newer := model.Later(a.Number, number)
	claims := a.firstHand() && (a.byClient || a.kind == table.LocationLeased || a.Number == number)
	if !newer && !claims {
		return
	}
	s.resign(now, h, a.Node)
	if !newer || !a.byClient {
		m := s.question(h)
		m.Audit = true
		s.send(nodeset.Of(a.Node), m, fx)
	}
}

// keepsLease reports whether a lease or back-off here goes on although a node, which knew that number, gives this one the job to queue.
func (s *Shard) keepsLease(now unit.Millis, h jobid.Handle, number uint32) bool {
	return s.Table.Slot(h).IsBusy(now) && (!s.Table.IsAdopted(h) || model.Later(s.Table.Copies(h).Number(), number))
}

// meetRival is called when another holder is about to take a job over. The one that has heard the later announcement goes first, so that
// a lease that has ended is not adopted.
func (t *Takeover) meetRival(now unit.Millis, h jobid.Handle, rival nodeset.Node, number uint32, fx *model.Effects) {
	s := t.shard
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	goesFirst := model.Later(number, c.Number()) || number == c.Number() && s.winsDraw(rival, nodeset.Self, j.ID())
	switch {
	case s.Table.IsAdopted(h) && j.MayBeLeased() && model.Later(number, c.Number()):
		s.resign(now, h, rival)
	case !s.Table.IsStandby(h):
	case c.Asked() == table.Adopting && goesFirst:
		t.adoptLater(now, h)
	case c.Asked() == table.InLine && table.FollowsClient(c.Number(), number) && !s.Table.IsRejoining(now):
		t.askHolders(now, t.placeInLine(h), fx)
	}
}

// onDelayed is called when a node says that it will queue a job at the end of its delay.
//
// Invariant: it changes only which node is the owner, and the delay here stays as it is. Of two owners, one gives way.
func (s *Shard) onDelayed(now unit.Millis, from nodeset.Node, m *wire.Delayed, fx *model.Effects) {
	s.onHolders(now, from, &m.ID, nodeset.Of(from), fx)
	h := s.Table.Handle(&m.ID)
	if h == 0 || s.Table.Copies(h) == nil || s.Table.Slot(h).Retry() == 0 {
		return
	}
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	if a := s.Table.Attributes(h); a != nil && a.PriorityChanges() > 0 { // that is told only once, and the sender may have been away
		s.sendUpdate(h, nodeset.Of(from), fx)
	}
	switch {
	case j.State() == jobstate.CopyDelayed:
		s.Queues.Reschedule(h, func() {
			c.ResumeClock()
			c.PresumeOwner(from)
			c.Mark(table.FlagUnclaimed)
		})
		s.Takeover.considerIfOwnerGone(now, h)
	case j.State() == jobstate.Delayed && s.losesDelay(h, from, m):
		s.resign(now, h, from)
		s.Table.JournalState(h, table.NotAwaited, fx)
		s.Takeover.considerIfOwnerGone(now, h)
	case j.State() == jobstate.Delayed, m.Adopted:
		s.announce(now, s.Table.Others(h).Minus(s.Table.View().Gone), h, fx)
	}
}

// losesDelay reports whether this node gives way to another owner of a delayed job. If only one of them has adopted it, that one does.
// Otherwise the winner of the draw stays.
func (s *Shard) losesDelay(h jobid.Handle, to nodeset.Node, m *wire.Delayed) bool {
	if adopted := s.Table.IsAdopted(h); adopted != m.Adopted {
		return adopted
	}
	return s.winsDraw(to, nodeset.Self, &m.ID)
}
