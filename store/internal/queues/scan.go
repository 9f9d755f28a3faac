package queues

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// A scan goes through a shard by position. It finds everything that is there during the whole scan. It may or may not
// find what is added or removed meanwhile.

// ScanJobs visits up to n positions from pos on, and calls yield with each job there until yield returns false. It
// returns the position to continue from, -1 at the end, and the number of positions that it visited.
func (s *Registry) ScanJobs(pos int64, n int, yield func(*model.Job) bool) (next int64, visited int) {
	end := int64(s.table.HandleLimit()) - 1
	more := true
	for ; pos < end && more; visited++ {
		if visited == n {
			return pos, visited
		}
		if j, after := s.table.SlotAt(pos); j == nil {
			pos = after
			continue
		}
		pos++
		if h := jobid.Handle(pos); s.table.InUse(h) && !s.isFinished(h) {
			more = yield(s.shownView(h))
		}
	}
	if pos < end {
		return pos, visited
	}
	all := s.table.Finished().Places()
	for pos = max(pos, table.FinishedPositions); pos-table.FinishedPositions < int64(len(all)); pos, visited = pos+1, visited+1 {
		if visited == n || !more {
			return pos, visited
		}
		if f := all[pos-table.FinishedPositions]; f != nil {
			more = yield(s.table.FinishedView(f))
		}
	}
	return -1, visited
}

// isFinished reports whether a job is shown as a finished one instead.
func (s *Registry) isFinished(h jobid.Handle) bool {
	return s.table.Finished().Find(s.table.Slot(h).ID()) != nil
}

// ScanQueues calls yield with the live queues at up to n positions from pos on (0 at first). It returns the position to continue
// from, -1 at the end. If all is set, it also finds queues that only have delayed jobs, or copies for other nodes.
func (s *Registry) ScanQueues(now unit.Millis, pos int64, n int, all bool, yield func(model.QueueStat) bool) (next int64, visited int) {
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

// Knows reports whether the shard has a job, in whatever state, or keeps it as a finished one.
func (s *Registry) Knows(id *jobid.ID) bool {
	return s.table.Handle(id) != 0 || s.table.Finished().Find(id) != nil
}

// IsUnfinished reports whether the shard has a job that has not ended. A dead job has not.
func (s *Registry) IsUnfinished(id *jobid.ID) bool {
	h := s.table.Handle(id)
	return s.table.Lives(id) && !s.IsDetached(h) && !s.isFinished(h)
}

// Queued returns the i-th job of a live queue in order of delivery, which must exist.
func (q *Queue) Queued(i int) jobid.Handle {
	h, _ := q.jobs.GetAt(i)
	return h
}

// ScanQueued calls yield with the queued jobs in order of delivery, until yield returns false.
func (q *Queue) ScanQueued(yield func(h jobid.Handle) bool) {
	if q.live {
		q.jobs.Scan(yield)
	}
}

// ScanDead calls yield with the dead jobs, the oldest first, until yield returns false.
func (q *Queue) ScanDead(yield func(h jobid.Handle) bool) {
	if q.dead != nil {
		q.dead.Scan(yield)
	}
}

// Oldest returns the oldest dead job, or else the oldest queued one, if it matches; 0 if none does.
func (q *Queue) Oldest(matches func(h jobid.Handle) bool) jobid.Handle {
	if q.dead != nil {
		if h, ok := q.dead.Min(); ok && matches(h) {
			return h
		}
	}
	if q.live {
		if h, ok := q.jobs.oldest(); ok && matches(h) {
			return h
		}
	}
	return 0
}

// Peek calls yield with up to n queued jobs, from position from on, until yield returns false. The order is that of
// delivery, or the opposite one if newest is set. It returns the number of jobs that yield accepted.
func (s *Registry) Peek(name []byte, from, n int, newest bool, yield func(*model.Job) bool) (seen int) {
	q := s.Lookup(name)
	if q == nil || !q.live {
		return 0
	}
	for end := min(from+n, q.jobs.Len()); from+seen < end; seen++ {
		at := from + seen
		if newest {
			at = q.jobs.Len() - 1 - at
		}
		if h, _ := q.jobs.GetAt(at); !yield(s.table.JobView(h)) {
			break
		}
	}
	return seen
}

// ScanListsInTransit calls yield with the names of the queues that have queued or other jobs, or whose last jobs may be on their way to
// another node. The positions are those of ScanQueues.
func (s *Registry) ScanListsInTransit(now unit.Millis, pos int64, n int, yield func(name string) bool) (next int64, visited int) {
	end := int64(len(s.queues))
	for more := true; pos < end && more; visited++ {
		if visited == n {
			return pos, visited
		}
		q := s.queues[pos]
		hasJobs := q != nil && q.live && (q.jobs.Len() > 0 || q.gaveLately(now))
		if hasJobs || q.HasOtherJobs() {
			more = yield(q.name)
		}
		pos++
	}
	if pos >= end {
		return -1, visited
	}
	return pos, visited
}
