package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
)

// Thaw is called when the process has stood still for so long that the other nodes may have taken over its jobs. It must
// come before any other change. As after a restart, the jobs that others hold too leave their queues until locating has
// shown that no other node has them, and nothing is queued without asking. It writes nothing to the AOF.
//
// It covers the jobs of lists and of queues with limits, and the jobs with a RETRY of up to maxRetry milliseconds; see View.Absent.
func (s *Shard) Thaw(now, maxRetry unit.Millis) {
	if planted.Is(planted.NoThaw) {
		return
	}
	for h := range s.Table.Walk(model.WholeWalk()) {
		j := s.Table.Slot(h)
		q := s.Queues.JobQueue(j)
		if j.LeaderServes() || q.IsMarked() || q.Limited() || j.RetryMillis() <= maxRetry {
			s.thawJob(now, h)
		}
	}
	s.locating = locating{on: true, thawed: true}
	s.Table.RejoinUntil(now + rejoinTime)
}

// Rejoins reports whether Thaw has taken jobs out of a plain queue, and this node does not know yet whether another one has them.
func (s *Shard) Rejoins(now unit.Millis, name []byte) bool {
	q := s.Queues.Lookup(name)
	return q != nil && s.locating.thawed && q.IsLocating() && !q.Limited() && !s.Queues.IsList(now, name)
}

func (s *Shard) thawJob(now unit.Millis, h jobid.Handle) {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	deliverable := j.State() == jobstate.Queued || j.IsActive()
	if j.Retry() == 0 || s.Table.Others(h).Empty() || !deliverable || s.Queues.IsDetached(h) {
		return
	}
	queued := j.State() == jobstate.Queued
	if queued {
		s.Queues.TakeFromQueue(now, h, j)
	}
	s.Queues.Reschedule(h, func() {
		if queued {
			s.Table.BecomeLocating(h)
		}
		if !c.IsDormant() && !c.AwaitsAdoption() {
			c.SetAsked(table.AskedNobody)
		}
		if !c.IsDormant() && j.State() != jobstate.Leased { // ExtendLease has the leases
			j.Prolong(now + table.StallGrace + table.AskOneBefore)
		}
	})
}

// rejoinTime is how long a node that starts waits for the others, in milliseconds, before it queues what they may have.
const rejoinTime = 3000
