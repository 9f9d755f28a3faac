package node

import (
	"math"

	"github.com/disqo/disqo/store"
)

// Memory levels, in per cent of the limit. Above lowPercent (level 1) a node holds no new jobs. Above fullPercent
// (level 2) it also evicts jobs that can never be delivered again.
const (
	lowPercent  = 75
	fullPercent = 95
)

// Used returns the memory that maxmemory limits, in bytes. MemoryParts says what it is used for.
func (n *Node) Used() (bytes int64) {
	for i := range n.shards {
		bytes += n.shards[i].used.Load()
	}
	return bytes
}

// usedStep is in bytes. A shard adds up to two steps more to Node.usedAtMost than it uses. So most changes do not write
// to memory that all processors share.
const usedStep = 64 << 10

// noteUsed is called after a change of a shard, under its lock.
func (n *Node) noteUsed(sh *shard) {
	used := sh.store.Used()
	if used == sh.used.Load() && sh.store.FinishedBytes() == sh.finished.bytes.Load() {
		return
	}
	if used > sh.usedAtMost || used < sh.usedAtMost-2*usedStep {
		n.usedAtMost.Add(used + usedStep - sh.usedAtMost)
		sh.usedAtMost = used + usedStep
	}
	sh.used.Store(used)
	n.noteFinished(sh)
}

// memory returns the used memory, without finished jobs, and its limit in bytes. The limit is 0 if there is none.
func (n *Node) memory() (used, limit int64) {
	return n.Used() - n.finishedBytes.Load(), n.maxMemory.Load()
}

// SetMaxMemory sets the limit for Used in bytes. 0 means no limit.
func (n *Node) SetMaxMemory(bytes int64) {
	n.maxMemory.Store(bytes)
	if bytes <= 0 {
		bytes = math.MaxInt64
	}
	n.ampleUpTo.Store(bytes / 100 * lowPercent)
}

// SetNoEviction disables or enables eviction.
func (n *Node) SetNoEviction(on bool) { n.noEviction.Store(on) }

// MemoryLevel returns the memory level: 0 if there is enough memory, 1 above 75 per cent, 2 above 95 per cent.
func (n *Node) MemoryLevel() int {
	if n.hasAmpleMemory() {
		return 0
	}
	return memoryLevel(n.memory())
}

// hasAmpleMemory is the quick part of MemoryLevel. If it returns true, the level is 0.
func (n *Node) hasAmpleMemory() bool { return n.usedAtMost.Load() <= n.ampleUpTo.Load() }

// pressure returns what the shards must know about the memory.
func (n *Node) pressure() store.Pressure {
	switch level := n.MemoryLevel(); {
	case level == 0:
		return store.MemoryEnough
	case level == 2 && n.Used()-n.finishedBytes.Load() > n.maxMemory.Load():
		return store.MemoryExceeded
	}
	return store.MemoryShort
}

func memoryLevel(bytes, limit int64) int {
	if limit <= 0 {
		return 0
	}
	switch used := float64(bytes) * 100; {
	case used > fullPercent*float64(limit):
		return 2
	case used > lowPercent*float64(limit):
		return 1
	}
	return 0
}

// evictBatch is how many jobs are evicted before the shard's lock is released.
const evictBatch = 64

// EvictDelivered evicts jobs that can never be delivered again, the oldest of each shard first, until the memory level
// is below 2. It reports false if it cannot get there. In a Hold, it evicts only from the shards of that.
func (n *Node) EvictDelivered() bool {
	for n.MemoryLevel() >= 2 {
		if n.noEviction.Load() || n.evict() == 0 {
			return false
		}
	}
	return true
}

// evict evicts one batch from each shard and returns how many jobs that were.
func (n *Node) evict() (evicted int) {
	for i := range n.shards {
		if n.hold != nil && !n.hold.has(&n.shards[i]) {
			continue
		}
		err := n.apply(&n.shards[i], forJobs(evictBatch), &LogPos{},
			func(s *store.Shard, now int64, fx *store.Effects) { evicted += s.Evict(now, evictBatch, fx) })
		if err != nil || n.MemoryLevel() < 2 {
			break
		}
	}
	return evicted
}

// MemoryParts says what the memory of a node is used for, in bytes.
type MemoryParts = store.Usage

// MemoryParts returns the parts of Used. It takes the lock of each shard for a moment.
func (n *Node) MemoryParts() (sum MemoryParts) {
	for i := range n.shards {
		n.shards[i].read(func(s *store.Shard) { sum.Add(s.Usage()) })
	}
	return sum
}
