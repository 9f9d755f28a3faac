package protocol

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// An ownerless job that is delayed, leased or backing off goes through the line of takeover.go like any other. But its
// successor does not queue it. It adopts the job: it becomes the owner in the same state, until the same time.
//
// The former owner may return. It may know more, and one of version 0.4 never gives way. So the adopter does, for as long as nothing
// has happened to the job here.

// adopt makes this node the owner of a job that no holder has claimed.
//
// Invariant: the job is due no earlier than at its former owner, and the holders are asked before it is queued.
func (s *Shard) adopt(now int64, h uint32, fx *model.Effects) {
	j, c := s.Slot(h), s.Copies(h)
	switch {
	case !j.IsWorthAdopting(now):
		return
	case s.IsRejoining(now), s.View().Leaving, s.awaitsOwner(h):
		s.adoptLater(now, h)
		return
	case j.State() == table.CopyDelayed:
		s.Reschedule(h, func() {
			s.TakeOverDelay(h, j.DelayEnd())
			c.SetAsked(table.AskedNobody)
			c.Mark(table.FlagAdopted)
		})
	default:
		s.takeOverLease(h)
		if !s.Others(h).Empty() {
			c.Mark(table.FlagAdopted)
		}
	}
	s.journalLocation(h, fx)
	unlinked := s.View().Gone.Minus(s.View().Connected) // they are told over their next link; a frozen owner may go on with its old one
	s.announce(now, s.Others(h).Minus(unlinked), h, fx)
}

// timeAtOwner returns when a lease or back-off ends, without the margin of the retry clock, so that adopted jobs keep their order.
// If that clock has been prolonged since the announcement, it counts.
func (s *Shard) timeAtOwner(h uint32) int64 {
	const margin = table.MaxJitter + 2*table.AskOneBefore
	latest, due := s.Slot(h).Due(), s.DueTime(h)
	if due < latest-margin {
		return latest
	}
	return min(due, latest)
}

// adoptLater puts a job back in line, and lets other holders go first.
func (s *Shard) adoptLater(now int64, h uint32) {
	s.Reschedule(h, func() { s.Copies(h).SetAsked(table.ToAdopt) })
	s.lineOf(s.Slot(h).Queue()).addBackup(now, s.placeInLine(h))
}

// takeOverLease makes this node the owner of a lease or back-off, which keeps its time.
func (s *Shard) takeOverLease(h uint32) {
	j := s.Slot(h)
	j.NextDeliverySeq() // an earlier consumer of this node has no claim to this lease
	s.Reschedule(h, func() { s.BecomeBusy(h, s.timeAtOwner(h)) })
}

// inheritLease gives a lease or back-off to the last holder of its job, for good: no node is left to object or to return.
func (s *Shard) inheritLease(h uint32, fx *model.Effects) {
	if s.Others(h).Empty() && s.Slot(h).MayBeLeased() && (s.IsStandby(h) || s.IsAdopted(h)) {
		s.takeOverLease(h)
		s.journalLocation(h, fx)
	}
}

// resign leaves a delay, lease or back-off to another node. The copy keeps its time.
func (s *Shard) resign(now int64, h uint32, to uint16) {
	j, c := s.Slot(h), s.Copies(h)
	s.Reschedule(h, func() {
		c.ForgetLocation()
		c.PresumeOwner(to)
		if j.State() != table.StateDelayed {
			j.BecomeCopy(j.State()|table.AtOwner, j.Due())
			return
		}
		c.Mark(table.FlagUnclaimed)
		if j.Due() > now {
			j.BecomeCopy(table.CopyDelayed, min(j.Due()+j.RetryMillis()-table.MaxJitter, model.MaxTime-1))
		} else {
			j.BecomeCopy(table.CopyQueued, j.Due())
		}
	})
}

// returnLease gives up an adopted lease or back-off if an announcement shows that the job has another owner.
//
// Invariant: if both nodes give way, the question makes the job ownerless again. Otherwise its answer tells all holders who has stayed.
func (s *Shard) returnLease(now int64, h uint32, a *announcement, fx *model.Effects) {
	if !s.IsAdopted(h) || !s.Slot(h).MayBeLeased() {
		return
	}
	number := s.Copies(h).Number()
	newer := table.Later(a.Number, number)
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
func (s *Shard) keepsLease(now int64, h uint32, number uint32) bool {
	return s.Slot(h).IsBusy(now) && (!s.IsAdopted(h) || table.Later(s.Copies(h).Number(), number))
}

// meetRival is called when another holder is about to take a job over. The one that has heard the later announcement goes first, so that
// a lease that has ended is not adopted.
func (s *Shard) meetRival(now int64, h uint32, rival uint16, number uint32, fx *model.Effects) {
	j, c := s.Slot(h), s.Copies(h)
	goesFirst := table.Later(number, c.Number()) || number == c.Number() && s.winsTie(rival, nodeset.Self, j.ID())
	switch {
	case s.IsAdopted(h) && j.MayBeLeased() && table.Later(number, c.Number()):
		s.resign(now, h, rival)
	case !s.IsStandby(h):
	case c.Asked() == table.Adopting && goesFirst:
		s.adoptLater(now, h)
	case c.Asked() == table.InLine && table.FollowsClient(c.Number(), number) && !s.IsRejoining(now):
		s.askBeforeTakeover(now, s.placeInLine(h), fx)
	}
}

// onDelayed is called when a node says that it will queue a job at the end of its delay.
//
// Invariant: it changes only which node is the owner, and the delay here stays as it is. Of two owners, one gives way.
func (s *Shard) onDelayed(now int64, from uint16, m *wire.Delayed, fx *model.Effects) {
	s.onHolders(now, from, &m.ID, nodeset.Of(from), fx)
	h := s.Handle(&m.ID)
	if h == 0 || s.Copies(h) == nil || s.Slot(h).Retry() == 0 {
		return
	}
	switch j, c := s.Slot(h), s.Copies(h); {
	case j.State() == table.CopyDelayed:
		s.Reschedule(h, func() {
			c.ResumeClock()
			c.PresumeOwner(from)
			c.Mark(table.FlagUnclaimed)
		})
		s.markIfOwnerGone(now, h)
	case j.State() == table.StateDelayed && s.losesDelay(h, from, m):
		s.resign(now, h, from)
		s.JournalState(h, false, fx)
		s.markIfOwnerGone(now, h)
	case j.State() == table.StateDelayed, m.Adopted:
		s.announce(now, s.Others(h).Minus(s.View().Gone), h, fx)
	}
}

// losesDelay reports whether this node gives way to another owner of a delayed job.
func (s *Shard) losesDelay(h uint32, to uint16, m *wire.Delayed) bool {
	if adopted := s.IsAdopted(h); adopted != m.Adopted {
		return adopted
	}
	return !m.MayYield || s.winsTie(to, nodeset.Self, &m.ID)
}
