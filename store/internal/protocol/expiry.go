package protocol

import (
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// A job whose TTL ends before it is finished is lost work. Each holder notices that by its own timer, and one of them counts and
// reports it. With ONEXPIRE dead, each holder makes the job a dead one instead. Its UNIQUE key ends with the TTL all the same:
// otherwise the setting would turn new jobs and the runs of a schedule away for a week.

// expiredKept is for how long ONEXPIRE dead keeps a job after its death, in milliseconds.
const expiredKept = model.ExpiredKept

// expiredReason is the reason of a job that ONEXPIRE dead has kept.
const expiredReason = "expired"

// expire is called when the TTL of a job has ended.
func (s *Shard) expire(now int64, h uint32, fx *model.Effects) {
	j := s.Slot(h)
	unfinished := j.State() != table.StateAcked && j.State() != table.StateWaitRepl && !j.IsSpent()
	keeps := s.keepsExpired(h, j, s.JobQueue(j).Rules())
	mayOutlast := j.State() == table.StateAcked && !s.Copies(h).Waits(table.WaitsBeyondTTL)
	switch {
	case mayOutlast && keeps: // a holder that is away would keep the job
		s.Copies(h).BeginWait(table.WaitsBeyondTTL)
		s.extendTTL(h, now+expiredKept, fx)
		return
	case mayOutlast && !s.Pending(h).Empty():
		s.Copies(h).BeginWait(table.WaitsBeyondTTL)
		s.extendTTL(h, j.Expires()+ackGrace, fx)
		return
	case keeps && unfinished && s.keepExpired(now, h, fx):
		if key := s.Keys().Of(*j.ID()); key != nil && key.Until <= now { // if FOR lasts longer, see keyState
			s.FreeKey(j.ID(), fx)
		}
		return
	case unfinished && !s.diedOfExpiry(h) && s.reportsExpiry(h):
		s.countExpired(now, j, false, fx)
	}
	if j.State() != table.StateAcked {
		s.finishAs(now, h, wire.Expired, fx)
		s.end(h, wire.Gone, false, fx)
	}
	s.drop(now, h, fx)
}

// keepExpired applies ONEXPIRE dead. It returns false if the job has been dead for long enough.
func (s *Shard) keepExpired(now int64, h uint32, fx *model.Effects) bool {
	j := s.Slot(h)
	if j.State() == table.StateDead {
		a := s.Attributes(h)
		if v := s.ViewOf(a); v.DiedAt == 0 { // it died at version 0.2
			s.SetExtension(h, a, v.Keep, now)
		}
		until := s.ViewOf(a).DiedAt + expiredKept
		if until > now {
			s.extendTTL(h, until, fx)
		}
		return until > now
	}
	if s.Generation(h) >= lastGeneration {
		return false
	}
	reports, a := s.reportsExpiry(h), s.AddAttributes(h)
	if reports {
		s.countExpired(now, j, true, fx)
		s.CountJobEvent(j, queues.EventDied)
	}
	if !table.IsDead(a.Generation()) {
		a.NextGeneration()
	}
	s.SetReason(h, a, []byte(expiredReason))
	s.SetExtension(h, a, s.KeepOf(h), now)
	s.MarkDead(now, h)
	s.Reschedule(h, func() { s.informLater(now, h, a, nodeset.Self) }) // by then, the others have had their own turn to count it
	s.extendTTL(h, now+expiredKept, fx)
	s.end(h, wire.Died, reports, fx)
	return true
}

func (s *Shard) extendTTL(h uint32, until int64, fx *model.Effects) {
	s.Reschedule(h, func() { s.Slot(h).ExpireAt(min(until, model.MaxTime-1)) })
	s.JournalJob(h, fx)
}

// diedOfExpiry reports whether a job was counted when ONEXPIRE dead kept it.
func (s *Shard) diedOfExpiry(h uint32) bool {
	return s.Slot(h).State() == table.StateDead && string(s.ViewOf(s.Attributes(h)).Reason) == expiredReason
}

// reportsExpiry reports whether this node is the holder that counts an expired job: the one that has it. If none has, all choose the
// same one.
func (s *Shard) reportsExpiry(h uint32) bool {
	j, c := s.Slot(h), s.Copies(h)
	switch {
	case c == nil || j.Retry() == 0:
		return true
	case j.State() == table.StateDead:
	case j.State() == table.StateQueued, j.State().In(table.BusyStates), c.Asked() == table.AskNever:
		return true
	case c.Node() != nodeset.Self && s.answers(c.Node()) && s.knowsWhere(h, c):
		return false
	}
	first := true
	s.Confirmed(h).Without(nodeset.Self).Each(func(n uint16) bool {
		first = !s.answers(n) || !s.winsTie(n, nodeset.Self, j.ID())
		return first
	})
	return first
}

// countExpired counts and reports a job. Its queue becomes visible, so that the statistics show it.
func (s *Shard) countExpired(now int64, j *table.Slot, kept bool, fx *model.Effects) {
	q := s.JobQueue(j)
	s.KeepLive(q, now)
	s.CountEvent(q, queues.EventExpired)
	if k := len(fx.Expired) - 1; k >= 0 && fx.Expired[k].Queue == q.Name() && fx.Expired[k].Kept == kept {
		fx.Expired[k].Jobs++
	} else {
		fx.Expired = append(fx.Expired, model.Expired{Queue: q.Name(), Jobs: 1, Kept: kept})
	}
}

// outlivesDowntime reports whether a job whose TTL has ended while the node was down is left to ONEXPIRE dead.
func (s *Shard) outlivesDowntime(now int64, h uint32, j *table.Slot, alone bool) bool {
	droppedElsewhere := !alone && now >= j.Expires()+expiredKept
	if droppedElsewhere {
		return false
	}
	return s.keepsExpired(h, j, s.RulesFor([]byte(s.JobQueue(j).Name())))
}
