package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A job whose TTL ends before it is finished is lost work. Each holder notices that by its own timer, and one of them counts and
// reports it. With ONEXPIRE dead, each holder makes the job a dead one instead. Its UNIQUE key ends with the TTL all the same:
// otherwise the setting would turn new jobs and the runs of a schedule away for a week.

// expiredKept is for how long ONEXPIRE dead keeps a job after its death, in milliseconds.
const expiredKept = model.ExpiredKept

// expire is called when the TTL of a job has ended.
func (s *Shard) expire(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	j := s.Table.Slot(h)
	unfinished := j.State() != jobstate.Acked && j.State() != jobstate.WaitRepl && !j.IsSpent()
	keeps := s.Queues.KeepsExpired(h, j, s.Queues.JobQueue(j).Rules())
	mayOutlast := j.State() == jobstate.Acked && !s.Table.Copies(h).Waits(table.WaitsBeyondTTL)
	switch {
	case mayOutlast && keeps: // a holder that is away would keep the job
		s.Table.Copies(h).BeginWait(table.WaitsBeyondTTL)
		s.extendTTL(h, now+expiredKept, fx)
		return
	case mayOutlast && !s.Table.Pending(h).Empty():
		s.Table.Copies(h).BeginWait(table.WaitsBeyondTTL)
		s.extendTTL(h, j.Expires()+ackGrace, fx)
		return
	case keeps && s.Table.HandedOver(h): // the receiver keeps it as a dead job, so it is not gone
		s.drop(now, h, fx)
		return
	case keeps && unfinished && !s.Table.IsDisplaced(h) && s.keepExpired(now, h, fx):
		if key := s.Table.Keys().Of(*j.ID()); key != nil && key.Until <= now { // if FOR lasts longer, see keyState
			s.Table.FreeKey(j.ID(), fx)
		}
		return
	case unfinished && s.reportsExpiry(h):
		s.reportDeletion(now, h, fx)
	}
	if j.State() != jobstate.Acked {
		s.finishAs(now, h, wire.Expired, fx)
		s.end(h, wire.Gone, noDeathHere, fx)
	}
	s.drop(now, h, fx)
}

// keepExpired applies ONEXPIRE dead. It returns false if the job has been dead for long enough.
func (s *Shard) keepExpired(now unit.Millis, h jobid.Handle, fx *model.Effects) bool {
	j := s.Table.Slot(h)
	if j.State() == jobstate.Dead {
		a := s.Table.Attributes(h)
		if a.DiedAt() == 0 { // it died at version 0.2
			s.Table.SetExtension(h, a, s.Table.KeepOf(h), now)
		}
		until := a.DiedAt() + expiredKept
		if until > now {
			s.extendTTL(h, until, fx)
		}
		return until > now
	}
	if s.Table.Generation(h) >= lastGeneration {
		return false
	}
	reports := s.reportsExpiry(h)
	a := s.Table.AddAttributes(h)
	if reports {
		s.reportExpiry(now, j, model.KeptAsDead, fx)
		s.Queues.CountJobEvent(j, model.EventExpired)
		s.Queues.CountJobEvent(j, model.EventDied)
	}
	if !table.IsDead(a.Generation()) {
		a.NextGeneration()
	}
	s.Table.SetExpired(h)
	s.Table.SetExtension(h, a, s.Table.KeepOf(h), now)
	s.Queues.MarkDead(now, h)
	s.Queues.Reschedule(h, func() { s.informLater(now, h, nodeset.Self) }) // by then, the others have had their own turn to count it
	s.extendTTL(h, now+expiredKept, fx)
	s.end(h, wire.Died, reports, fx)
	return true
}

func (s *Shard) extendTTL(h jobid.Handle, until unit.Millis, fx *model.Effects) {
	s.moveExpiry(h, min(until, model.MaxTime-1))
	s.Table.JournalJob(h, fx)
}

// moveExpiry sets the end of a job's TTL.
func (s *Shard) moveExpiry(h jobid.Handle, at unit.Millis) {
	s.Queues.Reschedule(h, func() { s.Table.Slot(h).ExpireAt(at) })
	if c := s.Table.Copies(h); c != nil {
		c.EndWait(table.WaitsToExpire)
	}
}

// expiresInstead is called when no other holder has objected to queueing a job. If it has only waited for that, it expires now.
func (s *Shard) expiresInstead(now unit.Millis, h jobid.Handle) bool {
	c := s.Table.Copies(h)
	if c == nil || !c.Waits(table.WaitsToExpire) {
		return false
	}
	s.Queues.Reschedule(h, func() { s.Table.Slot(h).ExpireAt(now) })
	return true
}

// diedOfExpiry reports whether a job was counted when ONEXPIRE dead kept it.
func (s *Shard) diedOfExpiry(h jobid.Handle) bool {
	return s.Table.Slot(h).State() == jobstate.Dead && s.Table.HasExpired(h)
}

// reportsExpiry reports whether this node is the holder that counts an expired job: the one that has it. If none has, all choose the
// same one.
func (s *Shard) reportsExpiry(h jobid.Handle) bool {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	switch {
	case c == nil || j.Retry() == 0:
		return true
	case j.State() == jobstate.Dead:
	case j.State() == jobstate.Queued, j.State().In(jobstate.AnyBusy), c.Phase() == ownership.NeedNotAsk:
		return true
	case c.Owner() != nodeset.Self && s.answers(c.Owner()) && s.Table.Confirmed(h).Has(c.Owner()):
		return false
	}
	first := true
	s.Table.Confirmed(h).Without(nodeset.Self).Each(func(n nodeset.Node) bool {
		first = !s.answers(n) || !s.winsTie(n, nodeset.Self, j.ID())
		return first
	})
	return first
}

// reportDeletion reports an unfinished job that is deleted at the end of its TTL, and counts it unless keepExpired has.
func (s *Shard) reportDeletion(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	j := s.Table.Slot(h)
	result := model.Lost
	if j.State() == jobstate.Dead {
		result = model.DeadDeleted
	}
	s.reportExpiry(now, j, result, fx)
	if !s.diedOfExpiry(h) {
		s.Queues.CountJobEvent(j, model.EventExpired)
	}
}

// reportExpiry adds a job to the report for the log. Its queue becomes visible, so that the statistics show it.
func (s *Shard) reportExpiry(now unit.Millis, j *table.Slot, result model.ExpiryResult, fx *model.Effects) {
	q := s.Queues.JobQueue(j)
	s.Queues.KeepLive(q, now)
	if k := len(fx.Expired) - 1; k >= 0 && fx.Expired[k].Queue == q.Name() && fx.Expired[k].Result == result {
		fx.Expired[k].Jobs++
	} else {
		fx.Expired = append(fx.Expired, model.Expired{Queue: q.Name(), Jobs: 1, Result: result})
	}
}

// outlivesDowntime reports whether a job whose TTL has ended while the node was down is left to ONEXPIRE dead.
func (s *Shard) outlivesDowntime(now unit.Millis, h jobid.Handle, j *table.Slot, alone bool) bool {
	droppedElsewhere := !alone && now >= j.Expires()+expiredKept
	if droppedElsewhere {
		return false
	}
	return s.Queues.KeepsExpired(h, j, s.Queues.RulesFor([]byte(s.Queues.JobQueue(j).Name())))
}
