package shards

import (
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
)

// A scan cursor has the number of a shard in its upper bits, and a position in that shard in the lower cursorShift
// bits. The cursor 0 starts a scan, and a scan returns 0 at its end. The node keeps no state for a scan, so clients may
// have any number of scans, and need not finish them.
const cursorShift = 40

// ScanBatch is how many positions a scan visits before it releases the shard's lock for a moment.
const ScanBatch = 512

// ScanJobs continues a scan of the jobs at cursor. It visits up to steps positions, and calls yield with the jobs there
// until yield returns false. It returns the cursor to continue from. If steps is negative, there is no limit. If queue
// is not nil, it visits only the shard of that queue, which has other queues, too.
func (ss *Shards) ScanJobs(cursor uint64, steps int, queue []byte, yield func(*store.Job) bool) uint64 {
	return ss.ScanJobsOfShards(cursor, steps, queue, func(_ *store.Shard, j *store.Job) bool { return yield(j) })
}

// ScanJobsOfShards calls yield with jobs and their locked shards, and returns the next cursor. With a queue, it visits only that
// queue's shard.
func (ss *Shards) ScanJobsOfShards(cursor uint64, steps int, queue []byte, yield func(*store.Shard, *store.Job) bool) uint64 {
	first, last := 0, len(ss.all)
	if queue != nil {
		first = int(jobid.Hash16(queue) >> ss.HashShift)
		last = first + 1
	}
	return ss.Scan(cursor, steps, first, last, func(s *store.Shard, pos int64, k int, stop *bool) (int64, int) {
		return s.ScanJobs(pos, k, func(j *store.Job) bool {
			*stop = !yield(s, j)
			return !*stop
		})
	})
}

// ScanQueues scans the queues like ScanJobs the jobs. With all, it also shows names that have jobs but no queue yet:
// all their jobs are delayed, or copies of jobs that other nodes deliver.
func (ss *Shards) ScanQueues(cursor uint64, steps int, all bool, yield func(store.QueueStat) bool) uint64 {
	return ss.Scan(cursor, steps, 0, len(ss.all), func(s *store.Shard, pos int64, k int, stop *bool) (int64, int) {
		return s.ScanQueues(ss.clock.Now(), pos, k, all, func(q store.QueueStat) bool {
			*stop = !yield(q)
			return !*stop
		})
	})
}

// ScanFunc visits up to k positions of a shard from pos on. It returns the next position, -1 at the end of the shard,
// and how many positions it visited. It sets stop if the scan must end.
type ScanFunc func(s *store.Shard, pos int64, k int, stop *bool) (next int64, visited int)

// Scan visits the shards from first to last-1 in batches.
func (ss *Shards) Scan(cursor uint64, steps, first, last int, batch ScanFunc) uint64 {
	at, pos := uint64(first), int64(0)
	if sh := cursor >> cursorShift; cursor != 0 && sh >= at {
		at, pos = sh, int64(cursor&(1<<cursorShift-1))
	}
	stop := false
	for at < uint64(last) {
		if steps == 0 || stop {
			return at<<cursorShift | uint64(pos)
		}
		k, visited := ScanBatch, 0
		if steps > 0 {
			k = min(k, steps)
		}
		ss.all[at].Read(func(s *store.Shard) { pos, visited = batch(s, pos, k, &stop) })
		if steps > 0 {
			steps -= visited
		}
		if pos < 0 {
			at, pos = at+1, 0
		}
	}
	return 0
}
