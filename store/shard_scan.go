package store

import "github.com/disqo/disqo/store/jobid"

// A scan goes through a shard by position. It finds everything that is there during the whole scan. It may or may not
// find what is added or removed meanwhile.

// ScanJobs visits up to n positions from pos on, and calls yield with each job there until yield returns false. It
// returns the position to continue from, -1 at the end, and the number of positions that it visited.
func (s *Shard) ScanJobs(pos int64, n int, yield func(*Job) bool) (next int64, visited int) {
	end, more := int64(s.slots.limit())-1, true
	for ; pos < end && more; visited++ {
		if visited == n {
			return pos, visited
		}
		if s.slots.slabs[pos/slabSlots] == nil {
			pos = (pos/slabSlots + 1) * slabSlots
			continue
		}
		pos++
		if h := uint32(pos); s.slots.has(h) && !s.isFinished(h) {
			more = yield(s.jobView(h))
		}
	}
	if pos < end {
		return pos, visited
	}
	all := s.finished.Places()
	for pos = max(pos, finishedPositions); pos-finishedPositions < int64(len(all)); pos, visited = pos+1, visited+1 {
		if visited == n || !more {
			return pos, visited
		}
		if f := all[pos-finishedPositions]; f != nil {
			more = yield(s.finishedView(f))
		}
	}
	return -1, visited
}

// isFinished reports whether a job is shown as a finished one instead.
func (s *Shard) isFinished(h uint32) bool { return s.finished.Find(&s.slots.get(h).id) != nil }

// ScanQueues is ScanJobs for live queues. If all is set, it also finds queues that only have delayed jobs, or copies
// for other nodes.
func (s *Shard) ScanQueues(now, pos int64, n int, all bool, yield func(QueueStat) bool) (next int64, visited int) {
	end := int64(len(s.queues))
	for more := true; pos < end && more; visited++ {
		if visited == n {
			return pos, visited
		}
		q := s.queues[pos]
		pos++
		if q.isShown(all) {
			more = yield(s.stat(now, q))
		}
	}
	if pos >= end {
		return -1, visited
	}
	return pos, visited
}

// ScanListsInTransit is ScanJobs for the names of the queues that have queued jobs, or whose last jobs may be on their way to
// another node.
func (s *Shard) ScanListsInTransit(now, pos int64, n int, yield func(name string) bool) (next int64, visited int) {
	end := int64(len(s.queues))
	for more := true; pos < end && more; visited++ {
		if visited == n {
			return pos, visited
		}
		q := s.queues[pos]
		hasJobs := q != nil && q.live && (q.jobs.Len() > 0 || q.gaveLately(now))
		if hasJobs {
			more = yield(q.name)
		}
		pos++
	}
	if pos >= end {
		return -1, visited
	}
	return pos, visited
}

// Knows reports whether the shard has a job, in whatever state, or keeps it as a finished one.
func (s *Shard) Knows(id *jobid.ID) bool {
	return s.index.Find(id) != 0 || s.finished.Find(id) != nil
}
