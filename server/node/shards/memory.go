package shards

import (
	"errors"
	"math"

	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// Used returns the memory that maxmemory limits, in bytes. MemoryParts says what it is used for.
func (ss *Shards) Used() (bytes int64) {
	for _, sh := range ss.all {
		bytes += sh.used.Load()
	}
	return bytes
}

// usedStep is in bytes. A shard adds up to two steps more to state.usedAtMost than it uses. So most changes do not write
// to memory that all processors share.
const usedStep = 64 << 10

// noteUsed is called after a change of a shard, under its lock.
func (ss *Shards) noteUsed(sh *Shard, now *model.Summary) {
	used := now.Used
	if used == sh.used.Load() && now.FinishedBytes == sh.finished.bytes.Load() {
		return
	}
	if used > sh.usedAtMost || used < sh.usedAtMost-2*usedStep {
		ss.usedAtMost.Add(used + usedStep - sh.usedAtMost)
		sh.usedAtMost = used + usedStep
	}
	sh.used.Store(used)
	if now.ExtraBytes != sh.extra.Load() {
		sh.extra.Store(now.ExtraBytes)
	}
	ss.noteFinished(sh, now.FinishedBytes)
}

// Memory returns the memory that admission judges by, and its limit in bytes. That is Used without finished jobs and without
// Exempt. The limit is 0 if there is none.
func (ss *Shards) Memory() (used, limit int64) {
	return ss.Used() - ss.finishedBytes.Load() - ss.Exempt(), ss.maxMemory.Load()
}

// SetMaxMemory sets the limit for Used in bytes. 0 means no limit.
func (ss *Shards) SetMaxMemory(bytes int64) {
	ss.maxMemory.Store(bytes)
	ss.texts.SetMaxMemory(bytes)
	if bytes <= 0 {
		bytes = math.MaxInt64
	}
	ss.ampleUpTo.Store(bytes / 100 * peers.LowPercent)
}

// MaxMemory returns the limit for Used in bytes; 0 if there is none.
func (ss *Shards) MaxMemory() int64 { return ss.maxMemory.Load() }

// StaysAmple reports whether the memory level is certainly 0, also with so many more bytes.
func (ss *Shards) StaysAmple(more int64) bool {
	return ss.usedAtMost.Load()+more <= ss.ampleUpTo.Load()
}

// SetNoEviction disables or enables eviction.
func (ss *Shards) SetNoEviction(on bool) { ss.noEviction.Store(on) }

// MemoryLevel returns the memory level: 0 if there is enough memory, 1 above 75 per cent, 2 above 95 per cent.
func (ss *Shards) MemoryLevel() int {
	if ss.StaysAmple(0) {
		return 0
	}
	return peers.MemoryLevel(ss.Memory())
}

// IsFull reports whether the peers count this node as model.View.Full.
func (ss *Shards) IsFull() bool { return ss.MemoryLevel() > 0 || ss.DiskIsFull() }

// Pressure returns what the shards must know about the memory.
func (ss *Shards) Pressure() model.Pressure {
	switch {
	case ss.MemoryLevel() == 0:
		return model.MemoryEnough
	case ss.Used()-ss.finishedBytes.Load() > ss.maxMemory.Load():
		return model.MemoryExceeded
	}
	return model.MemoryShort
}

// evictBatch is how many jobs are evicted before the shard's lock is released.
const evictBatch = 64

// EvictDelivered evicts jobs that can never be delivered again, the oldest of each shard first, until the memory level
// is below 2. It reports false if it cannot get there. In a TxLock, it evicts only from the shards of that.
func (ss *Shards) EvictDelivered() bool {
	for ss.MemoryLevel() >= 2 {
		if ss.noEviction.Load() || ss.evict() == 0 {
			return false
		}
	}
	return true
}

// evict evicts one batch from each shard and returns how many jobs that were.
func (ss *Shards) evict() (evicted int) {
	for _, sh := range ss.all {
		if ss.txLock != nil && !ss.txLock.has(sh) {
			continue
		}
		err := ss.Apply(sh, ForJobs(evictBatch), &AOFPos{},
			func(s *store.Shard, now unit.Millis, fx *model.Effects) { evicted += s.Evict(now, evictBatch, fx) })
		if err != nil || ss.MemoryLevel() < 2 {
			break
		}
	}
	return evicted
}

// MemoryParts returns the parts of Used. It takes the lock of each shard for a moment.
func (ss *Shards) MemoryParts() (sum model.Usage) {
	for _, sh := range ss.all {
		sh.Read(func(s *store.Shard) { sum.Add(s.Table.Usage()) })
	}
	return sum
}

// ErrMemory is the error of a push for which the node has no memory.
var ErrMemory = errors.New("node: no memory for the elements")
