package node

import "github.com/disqo/disqo/store"

// Observe gives all shards an observer. It is for simulators, like Options.Manual.
func (n *Node) Observe(o store.Observer) {
	n.onEachShard(func(s *store.Shard, _ int64, _ *store.Effects) { s.Observe(o) })
}
