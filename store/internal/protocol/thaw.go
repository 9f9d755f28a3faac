package protocol

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/planted"
)

// AnyRetry makes Thaw cover all jobs.
const AnyRetry = 1 << 62

// Thaw is called when the process has stood still for so long that the other nodes may have taken over its jobs. It must
// come before any other change. As after a restart, the jobs that others hold too leave their queues until locating has
// shown that no other node has them, and nothing is queued without asking. It writes nothing to the AOF.
//
// It covers the jobs of lists and of queues with limits, and the jobs with a RETRY of up to maxRetry milliseconds; see View.Absent.
func (s *Shard) Thaw(now, maxRetry int64) {
	if planted.Is(planted.NoThaw) {
		return
	}
	for pos := int64(0); pos >= 0; {
		pos = s.Walk(pos, table.SlabSlots, func(h uint32) {
			j := s.Slot(h)
			q := s.JobQueue(j)
			if j.LeaderServes() || q.IsMarked() || q.Limited() || j.RetryMillis() <= maxRetry {
				s.thawJob(now, h)
			}
		})
	}
	s.locating = locating{on: true, thawed: true}
	s.RejoinUntil(now + rejoinTime)
}

func (s *Shard) thawJob(now int64, h uint32) {
	j, c := s.Slot(h), s.Copies(h)
	deliverable := j.State() == table.StateQueued || j.IsActive()
	if j.Retry() == 0 || s.Others(h).Empty() || !deliverable || s.IsDetached(h) {
		return
	}
	queued := j.State() == table.StateQueued
	if queued {
		s.TakeFromQueue(now, h, j)
	}
	s.Reschedule(h, func() {
		if queued {
			s.BecomeLocating(h)
		}
		if !c.IsDormant() && !c.AwaitsAdoption() {
			c.SetAsked(table.AskedNobody)
		}
		if !c.IsDormant() && j.State() != table.StateLeased { // ExtendLease has the leases
			j.Prolong(now + table.StallGrace + table.AskOneBefore)
		}
	})
}

// rejoinTime is how long a node that starts waits for the others, in milliseconds, before it queues what they may have.
const rejoinTime = 3000
