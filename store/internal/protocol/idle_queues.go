package protocol

import (
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// Sweep checks the next n queues in turn. It drops those that have no queued or dead job, no consumer and no pause, and
// were idle for longer than limit milliseconds.
func (s *Shard) Sweep(now, limit unit.Millis, n int, fx *model.Effects) {
	s.expireEntries(now)
	s.PastElements.Expire(now)
	s.Queues.SweepQueues(now, limit, n, func(q *queues.Queue) {
		s.sweepList(now, q, fx)
		if q.Waiters() > 0 { // the need lasts, and the mark of a list may have expired
			s.requestJobs(now, q, consumerWaits, fx)
		}
		s.endRequest(now, q, fx)
	})
}

// HasQueue reports whether a queue with this name takes memory, live or not.
func (s *Shard) HasQueue(name []byte) bool { return s.Queues.Lookup(name) != nil }

// DropIfOnlyWaitedFor removes a queue that never had a job and is not paused, without waiting until it has been idle for
// long. It reports whether such a queue stays, because consumers wait for it or other nodes were asked for its jobs.
func (s *Shard) DropIfOnlyWaitedFor(now unit.Millis, name []byte, fx *model.Effects) (stays bool) {
	q := s.Queues.Lookup(name)
	if q == nil || !q.IsUnused() {
		return false
	}
	s.endRequest(now, q, fx)
	return !s.Queues.DropIfIdle(now, -1, q)
}
