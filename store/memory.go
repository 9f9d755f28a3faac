package store

import "github.com/disqo/disqo/store/internal/queues"

// Used returns the bytes that the shard takes, by the estimate that maxmemory is compared with.
func (s *Shard) Used() int64 { return s.layers.Used() }

// Usage returns the parts of Used.
func (s *Shard) Usage() Usage { return s.layers.Usage() }

// QueueMemory returns the part of Used that belongs to a queue, in constant time.
func (s *Shard) QueueMemory(name []byte) QueueMemory { return s.layers.QueueMemory(name) }

// ScanQueueMemory calls yield with the memory of the queues at up to n positions. The positions are those of ScanQueues.
func (s *Shard) ScanQueueMemory(pos int64, n int, yield func(QueueMemory)) (next int64, visited int) {
	return s.layers.ScanQueueMemory(pos, n, yield)
}

// SetPressure says how short the node is of memory from now on.
func (s *Shard) SetPressure(p Pressure) { s.layers.SetPressure(p) }

// MayName reports whether a command that adds no job may use a queue: it exists, or there is memory for it.
func (s *Shard) MayName(name []byte) bool { return s.layers.MayName(name) }

// HasQueue reports whether a queue with this name takes memory, live or not.
func (s *Shard) HasQueue(name []byte) bool { return s.layers.HasQueue(name) }

// Sweep checks the next n queues in turn. See [protocol.Shard.Sweep].
func (s *Shard) Sweep(now, limit int64, n int, fx *Effects) { s.layers.Sweep(now, limit, n, fx) }

// DropIfOnlyWaitedFor removes a queue that never had a job and is not paused, without waiting until it has been idle for
// long. See [protocol.Shard.DropIfOnlyWaitedFor].
func (s *Shard) DropIfOnlyWaitedFor(now int64, name []byte, fx *Effects) (stays bool) {
	return s.layers.DropIfOnlyWaitedFor(now, name, fx)
}

// Evict removes up to n jobs that will never be delivered again, the oldest first, and returns how many it removed.
func (s *Shard) Evict(now int64, n int, fx *Effects) int { return s.layers.Evict(now, n, fx) }

// FinishedJobs returns how many finished jobs the shard keeps.
func (s *Shard) FinishedJobs() int { return s.layers.FinishedJobs() }

// FinishedBytes returns the part of Used that EvictFinished can free.
func (s *Shard) FinishedBytes() int64 { return s.layers.FinishedBytes() }

// OldestEnd returns when the oldest finished job has ended, in milliseconds. See [table.Table.OldestEnd].
func (s *Shard) OldestEnd() int64 { return s.layers.OldestEnd() }

// EvictFinished drops finished jobs that have ended up to a time, the oldest first, until it has freed so many bytes or
// dropped n jobs. See [table.Table.EvictFinished].
func (s *Shard) EvictFinished(endedBy, bytes int64, n int, fx *Effects) (dropped int) {
	return s.layers.EvictFinished(endedBy, bytes, n, fx)
}

// Slack returns about how many bytes of free memory lie between the jobs. See [table.Table.Slack].
func (s *Shard) Slack() int64 { return s.layers.Slack() }

// IsFragmented reports whether Defragment has work to do.
func (s *Shard) IsFragmented() bool { return s.layers.IsFragmented() }

// Defragment moves a few jobs in memory, and reports whether the round needs more steps. See [table.Table.Defragment].
func (s *Shard) Defragment() (more bool) { return s.layers.Defragment() }

// ElementCost returns what Used counts for an element of that size.
func ElementCost(size int) int64 { return queues.ElementCost(size) }

// QueueBytes returns what a queue with a name of this length adds to Used.
func QueueBytes(name int) int64 { return queues.QueueBytes(name) }
