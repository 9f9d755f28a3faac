package protocol

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// After the replay of the AOF, Settle decides what has become of each job while the node was down.

// Trust says what can be concluded from an AOF that was read.
type Trust struct {
	// Complete: nothing that was answered is missing. So an at-most-once job was not delivered if the AOF does not say so.
	Complete bool
	// QueueAll queues at once what was queued, even jobs that other nodes hold and may have queued or delivered meanwhile.
	QueueAll bool
	// Peers: there may be other nodes. A job that a consumer of this node had may have been acknowledged at one of them
	// meanwhile, so it is not queued before they could say so.
	Peers bool
	// Shift is by how many milliseconds the node's clock is ahead of the AOF's.
	Shift int64
}

// Settled counts what became of the jobs of an AOF.
type Settled struct {
	Jobs, Queued, Expired int
	Unfinished            int // of those that have expired: no acknowledgement is in the AOF
	Doubtful              int // at-most-once jobs that may have been delivered: they are never queued again
	InExpiredLists        int // of Jobs: the expiry time of their list has passed
}

// Add adds other counts.
func (t *Settled) Add(o Settled) {
	t.Jobs, t.Queued, t.Expired, t.Doubtful = t.Jobs+o.Jobs, t.Queued+o.Queued, t.Expired+o.Expired, t.Doubtful+o.Doubtful
	t.Unfinished += o.Unfinished
	t.InExpiredLists += o.InExpiredLists
}

// Settle ends the replay. It visits up to n positions from pos on (0 at first), puts jobs into their queues and drops
// those whose TTL has ended. It returns the position to continue from, -1 when the shard is ready.
//
// A job that was queued is queued again if no other node can have queued it: because this node alone holds it, or
// because it is an at-most-once job. If others hold it too, it waits as if it had been delivered when it was queued.
// The others are asked before it is queued again.
func (s *Shard) Settle(now, pos int64, n int, trust Trust, fx *model.Effects, sum *Settled) (next int64) {
	if pos == 0 && trust.Shift != 0 {
		s.ShiftClock(trust.Shift, trust.Peers)
	}
	if pos == 0 {
		s.SettleFinished(now)
	}
	next = s.Walk(pos, n, func(h uint32) { s.settleJob(now, h, trust, fx, sum) })
	if next < 0 {
		s.SettleEntries()
		s.SettleTubePauses(now, fx)
		s.SettleLists(fx)
		s.EndReplay(now)
		sum.InExpiredLists += s.JobsOfExpiredLists(now)
	}
	return next
}

func (s *Shard) settleJob(now int64, h uint32, trust Trust, fx *model.Effects, sum *Settled) {
	s.ToNodeTime(h)
	j := s.Slot(h)
	alone := s.Others(h).Empty()
	if j.Expires() <= now && s.outlivesDowntime(now, h, j, alone) {
		s.Reschedule(h, func() {
			j.ExpireAt(now)
			if !alone { // the others may know that it is done
				j.ExpireAt(now + rejoinTime)
			}
		})
	} else if j.Expires() <= now {
		s.settleExpired(now, h, alone, fx, sum)
		return
	}
	if alone && j.State() == table.StateAcked { // nobody needs to know
		s.ForgetJob(h)
		return
	}
	sum.Jobs++
	var enqueue, dead bool
	logged := *j
	s.Reschedule(h, func() { enqueue, dead = s.settleState(now, h, j, alone, trust, fx, sum) })
	switch {
	case dead:
		s.MarkDead(now, h)
	case enqueue:
		s.PutInQueue(now, h, j)
		if logged.State() == table.StateQueued && alone { // it has waited all the time; see inStateSince
			s.Reschedule(h, func() { j.Backdate(logged.Due() - j.RetryMillis()) })
		}
		sum.Queued++
	}
}

// settleExpired drops a job whose TTL has ended while the node was down.
func (s *Shard) settleExpired(now int64, h uint32, alone bool, fx *model.Effects, sum *Settled) {
	j, keep := s.Slot(h), int64(s.KeepOf(h))*1000
	sum.Expired++
	delivered := j.IsSpent()
	if j.State() != table.StateAcked && !delivered && !s.diedOfExpiry(h) {
		sum.Unfinished++
		if alone { // other holders would know better how it ended
			s.countExpired(now, j, false, fx)
		}
	}
	if alone && now < j.Expires()+keep {
		s.Finish(now, h, &wire.End{Fate: wire.Expired, At: j.Expires(), Left: j.Expires() + keep - now}, fx)
		s.RemoveJob(h, fx)
	} else {
		s.ForgetJob(h)
	}
}

// settleState brings the state of a job up to date. It reports whether the job is to be queued, or is dead.
func (s *Shard) settleState(now int64, h uint32, j *table.Slot, alone bool, trust Trust, fx *model.Effects, sum *Settled) (enqueue, dead bool) {
	dueAtOnce, deadOnce := j.State() == table.StateWaitRepl && j.Due() == 0, j.State() == table.StateDead && j.Retry() == 0
	queued := j.State() == table.StateQueued || dueAtOnce
	lastHolder := j.State() == table.CopyQueued && alone
	switch {
	case queued, deadOnce, lastHolder:
		j.BecomeSetAside(j.Due())
	case j.State() == table.StateWaitRepl:
		j.BecomeDelayed()
	}
	if c := s.Copies(h); c != nil {
		s.settleCopies(now, h, j, c, alone, queued)
	}
	delivered := j.WasDelivered()
	mayBeDelivered, queuedNowhereElse := delivered || !trust.Complete, alone || trust.QueueAll || j.Retry() == 0
	switch {
	case j.State().In(table.MovedStates):
		s.SettleMoved(h)
	case j.IsActive() && j.Retry() == 0 && mayBeDelivered:
		s.BecomeSpent(h, j)
		if !delivered {
			sum.Doubtful++
			s.JournalState(h, true, fx)
		}
	case j.State() == table.StateDead, j.Returns() && table.IsDead(s.Generation(h)):
		return false, true
	case !j.IsActive():
	case alone && delivered && !queued && trust.Peers:
		j.Prolong(now + rejoinTime)
	case queued && queuedNowhereElse:
		return true, false
	}
	return false, false
}

// settleCopies prepares a job that other nodes hold too, or should.
func (s *Shard) settleCopies(now int64, h uint32, j *table.Slot, c *table.Copies, alone, queued bool) {
	switch {
	case j.State() == table.StateAcked:
		if c.Waits(table.WaitsWithheld) {
			c.EndWait(table.WaitsWithheld)
			s.AddWithheld(j.ID())
		}
		s.SetPending(h, s.Others(h))
		c.Schedule(now + collectFirst + s.Jitter())
		return
	case s.HandedOver(h):
		c.Schedule(now + table.MovedLasts)
	case c.Is(table.FlagSpreading):
		s.SetPending(h, s.Others(h))
		c.Schedule(now + rejoinTime/2 + s.Jitter())
	}
	if a := s.Attributes(h); a != nil && a.Generation() > 0 && !alone {
		s.StartInforming(h, nodeset.Of(nodeset.Self))
		a.ScheduleInforming(now + rejoinTime/2 + s.Jitter())
	}
	if alone || j.Retry() == 0 || j.State() == table.StateDead {
		return
	}
	s.DoubtOwner(now, h, queued)
	c.SetAsked(table.AskedNobody)
	s.RejoinUntil(now + rejoinTime)
	if j.Due() == 0 {
		j.Retime(now + j.RetryMillis())
	}
	if j.Due() < now+rejoinTime {
		j.Prolong(now + rejoinTime + s.Jitter()) // no lease ends early
	}
}
