package node

import (
	"math"
	"sync/atomic"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// Finished jobs (ADDJOB with KEEP) have only the memory that nothing else needs. The memory level does not count them, and
// the oldest ones are dropped as soon as the whole of Used is above the first level.

// finishedUse is what a shard uses for finished jobs. It can be read without the shard's lock.
type finishedUse struct {
	bytes     atomic.Int64
	oldestEnd atomic.Int64 // milliseconds; valid if bytes is not 0
}

// noteFinished is called after a change of a shard, under its lock.
func (n *Node) noteFinished(sh *shard) {
	if bytes := sh.store.FinishedBytes(); bytes != sh.finished.bytes.Load() {
		sh.finished.oldestEnd.Store(sh.store.OldestEnd())
		n.finishedBytes.Add(bytes - sh.finished.bytes.Swap(bytes))
	}
}

// isCrowded reports whether all of Used is above the first memory level.
func (n *Node) isCrowded() bool { return !n.hasAmpleMemory() && n.Used() > n.ampleUpTo.Load() }

// evictFinished drops the oldest finished jobs of the node until there is enough memory. One caller at a time does that.
func (n *Node) evictFinished() {
	if !n.isCrowded() || !n.evicting.CompareAndSwap(false, true) {
		return
	}
	defer n.evicting.Store(false)
	for range evictFinishedRounds {
		excess := n.Used() - n.ampleUpTo.Load()
		sh, nextEnd := n.oldestFinished()
		if excess <= 0 || sh == nil {
			return
		}
		evict := func(s *store.Shard, _ int64, fx *store.Effects) {
			n.finishedEvicted.Add(int64(s.EvictFinished(nextEnd, excess, evictBatch, fx)))
			sh.finished.oldestEnd.Store(s.OldestEnd()) // noteFinished misses a change that adds as many bytes as it drops
		}
		if n.apply(sh, forJobs(evictBatch), &LogPos{}, evict) != nil {
			return // the log has no space, so no job is added either
		}
	}
}

// evictFinishedRounds limits how long a command is delayed. Later changes and the upkeep go on.
const evictFinishedRounds = 1024

// oldestFinished returns the shard with the oldest finished job, or nil, and when the oldest one of the other shards has ended.
func (n *Node) oldestFinished() (oldest *shard, nextEnd int64) {
	first, nextEnd := int64(math.MaxInt64), int64(math.MaxInt64)
	for i := range n.shards {
		sh := &n.shards[i]
		switch end := sh.finished.oldestEnd.Load(); {
		case sh.finished.bytes.Load() == 0:
		case end < first:
			oldest, first, nextEnd = sh, end, first
		default:
			nextEnd = min(nextEnd, end)
		}
	}
	return oldest, nextEnd
}

// FinishedJobs returns how many finished jobs the node keeps, and how many it has dropped early for lack of memory.
func (n *Node) FinishedJobs() (kept int, evicted int64) {
	return n.sum((*store.Shard).FinishedJobs), n.finishedEvicted.Load()
}

// Result returns the result of a finished job, or nil.
func (n *Node) Result(id *store.ID) (result []byte) {
	n.byHash(id.Hash()).read(func(s *store.Shard) { result = s.Result(id) })
	return result
}

// receiveFinished keeps a finished job for a peer. Without space in the log it is dropped, as it is without memory.
func (n *Node) receiveFinished(sh *shard, m *wire.Finished) {
	need := reservation{store.FinishedSize(m) + aof.RecordOverhead, aof.Ordinary}
	_ = n.apply(sh, need, &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) { s.ReceiveFinished(now, m, fx) })
}
