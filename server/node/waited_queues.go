package node

import "github.com/disqo/disqo/store"

// QueueBytes returns what a queue with a name of this length adds to Used.
func QueueBytes(name int) int64 { return store.QueueBytes(name) }

// HasQueue reports whether a queue with this name takes memory, even if commands do not see it.
func (n *Node) HasQueue(name []byte) (has bool) {
	n.byQueue(name).read(func(s *store.Shard) { has = s.HasQueue(name) })
	return has
}

// DropIfOnlyWaitedFor removes a queue that exists only because consumers have waited for it. It reports whether such a
// queue stays for now.
func (n *Node) DropIfOnlyWaitedFor(name []byte) (stays bool) {
	err := n.apply(n.byQueue(name), forJobs(1), &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
		stays = s.DropIfOnlyWaitedFor(now, name, fx)
	})
	return stays || err != nil
}
