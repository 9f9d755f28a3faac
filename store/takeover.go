package store

import "github.com/disqo/disqo/store/nodeset"

// FindOwnerless is called when nodes are gone or have restarted. See [protocol.Shard.FindOwnerless].
func (s *Shard) FindOwnerless(now, pos int64, n int, restarted nodeset.Set) int64 {
	return s.layers.FindOwnerless(now, pos, n, restarted)
}

// HasOwnerless reports whether AskOwnerless or QueueOwnerless may have something to do.
func (s *Shard) HasOwnerless() bool { return s.layers.HasOwnerless() }

// AskOwnerless asks the holders about up to n ownerless jobs, and returns how many these were. See [protocol.Shard.AskOwnerless].
func (s *Shard) AskOwnerless(now int64, n int, fx *Effects) (asked int, more bool) {
	return s.layers.AskOwnerless(now, n, fx)
}

// QueueOwnerless queues or adopts up to n ownerless jobs about which no holder has said anything in time.
// See [protocol.Shard.QueueOwnerless].
func (s *Shard) QueueOwnerless(now int64, n int, fx *Effects) (more bool) {
	return s.layers.QueueOwnerless(now, n, fx)
}

// Resting returns the number of resting copies.
func (s *Shard) Resting() int { return s.layers.Resting() }

// Audit asks about the next n resting copies.
func (s *Shard) Audit(now int64, n int, fx *Effects) { s.layers.Audit(now, n, fx) }

// Locate goes on with locating, for up to n positions. See [protocol.Shard.Locate].
func (s *Shard) Locate(now int64, n int, fx *Effects) (more bool) { return s.layers.Locate(now, n, fx) }

// Thaw is called when the process has stood still for so long that the other nodes may have taken over its jobs.
// See [protocol.Shard.Thaw].
func (s *Shard) Thaw(now, maxRetry int64) { s.layers.Thaw(now, maxRetry) }
