package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// These functions judge whether the owner of a job can still deliver it. owner_takeover.go acts on that.

// isGone reports whether another node cannot deliver jobs any more.
func (s *Shard) isGone(node nodeset.Node) bool {
	return node != nodeset.Self && (s.Table.View().Gone.Has(node) || !s.Table.View().Known.Has(node))
}

// isOverdue reports whether the owner of a job with copies has been absent for the job's RETRY, or is absent and keeps the job
// from the leader.
func (s *Shard) isOverdue(h jobid.Handle) bool {
	silence, absent := s.Table.View().Absent[s.Table.Copies(h).Node()]
	return absent && (s.Table.Slot(h).RetryMillis() <= silence || s.leaderAwaits(h))
}

// leaderAwaits reports whether the leader serves the queue of a job with copies, and gets the job only by a takeover. The owner must know
// that too, so that it locates the job when it thaws.
func (s *Shard) leaderAwaits(h jobid.Handle) bool {
	j := s.Table.Slot(h)
	if j.LeaderServes() {
		return !s.isGathered(h)
	}
	q := s.Queues.JobQueue(j)
	owner := s.Table.Copies(h).Node()
	return q.IsMarkedAt(owner) || s.Gathering.knowsLimits(owner, q)
}

// isAbandoned reports whether the owner of a job with copies has lost it to the other holders.
func (s *Shard) isAbandoned(h jobid.Handle) bool {
	return s.isGone(s.Table.Copies(h).Node()) || s.isOverdue(h)
}

// ownerRecheck is how long a job waits because of leaveToOwner, in milliseconds.
const ownerRecheck = 1000

// awaitsOwner reports whether another node may have a job but cannot say so, or has a later body.
func (s *Shard) awaitsOwner(h jobid.Handle) bool {
	c := s.Table.Copies(h)
	v := s.Table.View()
	switch {
	case c == nil || s.Table.Slot(h).Retry() == 0:
		return false
	case s.isStale(h):
		return true
	case v.Minority:
		return !s.Table.Others(h).Empty()
	case v.Distant.Empty() || !s.Table.IsStandby(h):
		return false
	case v.ByMajority && s.Table.Slot(h).State() != jobstate.SetAside: // it may have moved to any holder
		return !s.Table.Others(h).And(v.Distant).Empty()
	default:
		return v.Distant.Has(c.Node())
	}
}

// leaveToOwner is called when a job is due. If it awaits its owner, it lets the job wait, and reports true.
func (s *Shard) leaveToOwner(now unit.Millis, h jobid.Handle) bool {
	if distant := s.Table.Others(h).And(s.Table.View().Distant); s.Table.IsAdopted(h) && !distant.Empty() { // the former owner may be back
		s.resign(now, h, distant.At(0))
	}
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	waits := s.awaitsOwner(h)
	if waits {
		s.Queues.Reschedule(h, func() {
			j.Retime(now + table.AskOneBefore + ownerRecheck)
			if c.Asked() != table.AskNever {
				c.SetAsked(table.AskedOne) // it asks all holders next, and does not rest
			}
		})
	}
	return waits
}

// answers reports whether the link to a node works.
func (s *Shard) answers(node nodeset.Node) bool { return !s.answeringOf(nodeset.Of(node)).Empty() }

// answeringOf returns those of some nodes whose link works.
func (s *Shard) answeringOf(nodes nodeset.Set) nodeset.Set {
	return s.Table.View().Answering().And(nodes)
}

// knowsWhere reports whether this node takes a job to be at one of its other holders.
func (s *Shard) knowsWhere(h jobid.Handle, c *table.Copies) bool {
	return c.Node() != nodeset.Self && s.Table.Confirmed(h).Has(c.Node())
}

// isHeldByPause reports whether a job must not enter its queue because that is paused in. A job that was in the queue of a
// node that is gone only changes its node.
func (s *Shard) isHeldByPause(h jobid.Handle) bool {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	if j.Retry() == 0 || s.Queues.JobQueue(j).Pause()&model.PauseIn == 0 {
		return false
	}
	wasQueued := c != nil && c.Is(table.FlagUnclaimed) && (c.Location() == table.LocationQueued || !j.HasDelay())
	return !wasQueued || !s.isAbandoned(h)
}

// endDelayOfCopy is called when the DELAY of a copy ends. Its owner queues the job now, unless it is gone.
func (s *Shard) endDelayOfCopy(now unit.Millis, h jobid.Handle) {
	j := s.Table.Slot(h)
	s.Queues.Reschedule(h, func() { j.BecomeCopy(jobstate.CopyQueued, j.Due()) })
	if s.Table.Copies(h).AwaitsAdoption() {
		s.Takeover.consider(now, h)
	} else {
		s.seekOwner(now, h)
	}
}
