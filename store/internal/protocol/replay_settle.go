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

// After the replay of the AOF, Settle decides what has become of each job while the node was down.

// Settle ends the replay. It puts jobs into their queues and drops those whose TTL has ended. The shard is ready when the cursor is
// done.
//
// A job that was queued is queued again if no other node can have queued it: because this node alone holds it, or because it is an
// at-most-once job. If others hold it too, it waits as if it had been delivered when it was queued. The others are asked before it
// is queued again.
func (s *Shard) Settle(now unit.Millis, cursor *model.Cursor, trust model.Trust, fx *model.Effects, sum *model.Settled) {
	if cursor.AtStart() && trust.Shift != 0 {
		s.Table.ShiftClock(trust.Shift, trust.Peers)
	}
	if cursor.AtStart() {
		s.Table.SettleFinished(now)
	}
	for h := range s.Table.Walk(cursor) {
		s.settleJob(now, h, trust, fx, sum)
	}
	if cursor.Done() {
		s.Table.SettleEntries()
		s.Queues.SettleTubePauses(now, fx)
		s.Queues.SettleLists(fx)
		s.Table.EndReplay(now)
		sum.InExpiredLists += s.Queues.JobsOfExpiredLists(now)
	}
}

func (s *Shard) settleJob(now unit.Millis, h jobid.Handle, trust model.Trust, fx *model.Effects, sum *model.Settled) {
	s.Queues.ToNodeTime(h)
	j := s.Table.Slot(h)
	alone := s.Table.Others(h).Empty()
	earliestDeath := now
	if !alone { // the others may know that it is done or dead
		earliestDeath += ownership.RejoinTime
	}
	overdue := j.Expires() <= now
	if j.Expires() <= earliestDeath && s.outlivesDowntime(now, h, j, alone) {
		s.moveExpiry(h, earliestDeath)
		if overdue && !alone {
			s.Table.Copies(h).BeginWait(table.WaitsToExpire)
		}
	} else if overdue {
		s.settleExpired(now, h, alone, fx, sum)
		return
	}
	if alone && j.State() == jobstate.Acked { // nobody needs to know
		s.Queues.ForgetJob(h)
		return
	}
	sum.Jobs++
	var enqueue, dead bool
	logged := *j
	s.Queues.Reschedule(h, func() { enqueue, dead = s.settleState(now, h, j, alone, trust, fx, sum) })
	switch {
	case dead:
		s.Queues.MarkDead(now, h)
	case enqueue && !overdue:
		s.Queues.PutInQueue(now, h, j)
		if logged.State() == jobstate.Queued && alone { // it has waited all the time; see inStateSince
			s.Queues.Reschedule(h, func() { j.Backdate(logged.Due() - j.RetryMillis()) })
		}
		sum.Queued++
	}
}

// settleExpired drops a job whose TTL has ended while the node was down.
func (s *Shard) settleExpired(now unit.Millis, h jobid.Handle, alone bool, fx *model.Effects, sum *model.Settled) {
	j := s.Table.Slot(h)
	keep := unit.Millis(s.Table.KeepOf(h)) * 1000
	sum.Expired++
	delivered := j.IsSpent()
	unfinished := j.State() != jobstate.Acked && !delivered
	if unfinished && !s.diedOfExpiry(h) {
		sum.Unfinished++
	}
	if unfinished && alone { // other holders would know better how it ended
		s.reportDeletion(now, h, fx)
	}
	if alone && now < j.Expires()+keep {
		s.Table.Finish(now, h, &wire.End{Fate: wire.Expired, At: j.Expires(), Left: j.Expires() + keep - now}, fx)
		s.Queues.RemoveJob(h, fx)
	} else {
		s.Queues.ForgetJob(h)
	}
}

// settleState brings the state of a job up to date. It reports whether the job is to be queued, or is dead.
func (s *Shard) settleState(now unit.Millis, h jobid.Handle, j *table.Slot, alone bool, trust model.Trust, fx *model.Effects, sum *model.Settled) (enqueue, dead bool) {
	dueAtOnce := j.State() == jobstate.WaitRepl && j.Due() == 0
	deadOnce := j.State() == jobstate.Dead && j.Retry() == 0
	queued := j.State() == jobstate.Queued || dueAtOnce
	lastHolder := j.State() == jobstate.CopyQueued && alone
	switch {
	case queued, deadOnce, lastHolder:
		j.BecomeSetAside(j.Due())
	case j.State() == jobstate.WaitRepl:
		j.BecomeDelayed()
	}
	if c := s.Table.Copies(h); c != nil {
		s.settleCopies(now, h, j, c, alone, queued)
	}
	delivered := j.WasDelivered()
	mayBeDelivered := delivered || !trust.Complete
	queuedNowhereElse := alone || trust.QueueAll || j.Retry() == 0
	switch {
	case j.State().In(jobstate.AnyMoved):
		s.Table.SettleMoved(h)
	case j.IsActive() && j.Retry() == 0 && mayBeDelivered:
		s.Table.BecomeSpent(h, j)
		if !delivered {
			sum.Doubtful++
			s.Table.JournalState(h, table.Awaited, fx)
		}
	case j.State() == jobstate.Dead, j.Returns() && table.IsDead(s.Table.Generation(h)):
		return false, true
	case !j.IsActive():
	case alone && delivered && !queued && trust.Peers:
		j.Prolong(now + ownership.RejoinTime)
	case queued && queuedNowhereElse:
		return true, false
	}
	return false, false
}

// settleCopies prepares a job that other nodes hold too, or should.
func (s *Shard) settleCopies(now unit.Millis, h jobid.Handle, j *table.Slot, c *table.Copies, alone, queued bool) {
	switch {
	case j.State() == jobstate.Acked:
		if c.Waits(table.WaitsWithheld) {
			c.EndWait(table.WaitsWithheld)
			s.Table.AddWithheld(j.ID())
		}
		s.Queues.SetPending(h, s.Table.Others(h))
		c.Schedule(now + collectFirst + s.Table.Jitter())
		return
	case s.Table.HandedOver(h):
		c.Schedule(now + table.MovedLasts)
	case c.Is(table.FlagSpreading):
		s.Queues.SetPending(h, s.Table.Others(h))
		c.Schedule(now + ownership.RejoinTime/2 + s.Table.Jitter())
	}
	if a := s.Table.Attributes(h); a != nil && a.Generation() > 0 && !alone {
		s.Table.StartInforming(h, nodeset.Of(nodeset.Self))
		s.Table.ScheduleInforming(h, now+ownership.RejoinTime/2+s.Table.Jitter())
	}
	if alone || j.Retry() == 0 || j.State() == jobstate.Dead {
		return
	}
	s.Table.RejoinUntil(now + ownership.RejoinTime)
	d := s.decision(now, h)
	d.OnRestart(ownership.Recorded{Queued: queued, MayBeDelayed: j.HasDelay() && !j.WasDelivered()})
	s.Table.Follow(h, &d.Record) // the timer is stopped already, and there are no actions
}
