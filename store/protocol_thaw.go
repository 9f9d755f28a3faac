package store

import "github.com/disqo/disqo/store/planted"

// AnyRetry makes Thaw cover all jobs.
const AnyRetry = 1 << 62

// Thaw is called when the process has stood still for so long that the other nodes may have taken over its jobs. It must
// come before any other change. As after a restart, the jobs that others hold too leave their queues until locating has
// shown that no other node has them, and nothing is queued without asking. It writes nothing to the AOF.
//
// It covers the jobs of lists and of queues with limits, and the jobs with a RETRY of up to maxRetry milliseconds; see View.Absent.
func (s *protocol) Thaw(now, maxRetry int64) {
	if planted.Is(planted.NoThaw) {
		return
	}
	for pos := int64(0); pos >= 0; {
		pos = s.walk(pos, slabSlots, func(h uint32) {
			j := s.slots.get(h)
			q := s.queues[j.queue]
			if j.leaderServes() || q.list.mark != nil || q.limiter != nil || j.retryMillis() <= maxRetry {
				s.thawJob(now, h)
			}
		})
	}
	s.locating, s.rejoinedAt = locating{on: true}, now+rejoinTime
}

func (s *protocol) thawJob(now int64, h uint32) {
	j, c := s.slots.get(h), s.slots.copies(h)
	deliverable := j.state == stateQueued || j.isActive()
	if j.retry == 0 || s.others(h).Empty() || !deliverable {
		return
	}
	queued := j.state == stateQueued
	if queued {
		s.takeFromQueue(now, h, j)
	}
	s.reschedule(h, func() {
		if queued {
			s.becomeLocating(h)
		}
		if !c.isDormant() {
			c.asked = askedNobody
		}
		if !c.isDormant() && j.state != stateLeased { // extendLease has the leases
			j.prolong(now + stallGrace + askOneBefore)
		}
	})
}

// rejoinTime is how long a node that starts waits for the others, in milliseconds, before it queues what they may have.
const rejoinTime = 3000
