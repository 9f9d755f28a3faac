package store

import "github.com/disqo/disqo/store/planted"

// Thaw is called when the process has stood still for so long that the other nodes may have taken over its jobs. It must
// come before any other change. As after a restart, the jobs that others hold too leave their queues until the search has
// shown that no other node has them, and nothing is queued without asking. It writes nothing to the log.
func (s *Shard) Thaw(now int64) {
	if planted.Is(planted.NoThaw) {
		return
	}
	for pos := int64(0); pos >= 0; {
		pos = s.walk(pos, slabSlots, func(h uint32) { s.thawJob(now, h) })
	}
	s.search, s.rejoinedAt = search{on: true}, now+rejoinTime
}

func (s *protocol) thawJob(now int64, h uint32) {
	j, c := s.slots.get(h), s.slots.copies(h)
	if j.retry == 0 || s.others(h).Empty() || j.state != Queued && j.state != Active {
		return
	}
	queued := j.state == Queued
	if queued {
		s.takeFromQueue(now, h, j)
	}
	s.reschedule(h, func() {
		if queued {
			c.location, c.until = locationUnknown, 0
			c.flags |= flagUnlocated | flagWasQueued | flagUnclaimed
		}
		if !c.isDormant() {
			c.asked = askedNobody
		}
		if !c.isDormant() && !s.leased(h, j, c) { // extendLease has the leases
			j.qtime = max(j.qtime, now+stallGrace+askOneBefore)
		}
	})
}
