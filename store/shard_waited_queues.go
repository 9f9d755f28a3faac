package store

// HasQueue reports whether a queue with this name takes memory, live or not.
func (s *Shard) HasQueue(name []byte) bool { return s.lookup(name) != nil }

// DropIfOnlyWaitedFor removes a queue that never had a job and is not paused, without waiting until it has been idle for
// long. It reports whether such a queue stays, because consumers wait for it or other nodes were asked for its jobs.
func (s *Shard) DropIfOnlyWaitedFor(now int64, name []byte, fx *Effects) (stays bool) {
	q := s.lookup(name)
	if q == nil || !q.live || q.refs > 0 || q.pause != 0 || q.counts.Events[EventQueued] > 0 {
		return false
	}
	if s.endRequest(now, q, fx); !q.idle(now, -1) {
		return true
	}
	s.dropIdle(q)
	return false
}
