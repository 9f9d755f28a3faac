package shards

import (
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/store"
)

// thawIfFrozen is called before each change of a shard, under its lock. The upkeep changes each shard ten times a second. So
// after a long time without a change, the process has stood still, and the peers may have taken over its jobs.
func (ss *Shards) thawIfFrozen(sh *Shard, now int64) {
	last := sh.changedAt
	sh.changedAt = now
	if now-last > peers.MinFreeze && last != 0 && ss.peers.MayBeTakenOver(now-last) {
		ss.thaw(sh.store, now, now-last)
	}
}

// Thaw is called when the node has been silent for so many milliseconds, although its process ran.
func (ss *Shards) Thaw(silence int64) {
	if ss.peers.MayBeTakenOver(silence) {
		ss.OnEach(func(s *store.Shard, now int64, _ *store.Effects) { ss.thaw(s, now, silence) })
	}
}

// thaw makes a shard locate the jobs that peers may have taken over while this node was silent.
func (ss *Shards) thaw(s *store.Shard, now, silence int64) {
	if ss.peers.MayBeGone(silence) {
		s.Thaw(now, store.AnyRetry)
	} else {
		s.Thaw(now, silence+peers.SilenceMargin)
	}
	ss.node.Thawed(true)
}

// noteMajority is called under the lock of a shard, before its first change after the node has lost or gained a majority. A node without
// one is as good as frozen. So its jobs leave their queues when that begins, and it locates them when that ends.
func (ss *Shards) noteMajority(sh *Shard, v *store.View, now int64) {
	sh.minority = v.Minority
	sh.store.Thaw(now, store.AnyRetry)
	ss.node.Thawed(false)
}
