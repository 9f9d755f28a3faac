package node

import "github.com/disqo/disqo/store"

// MemoryParts says what the memory of a node is used for, in bytes.
type MemoryParts = store.Usage

// MemoryParts returns the parts of Used. It takes the lock of each shard for a moment.
func (n *Node) MemoryParts() (sum MemoryParts) {
	for i := range n.shards {
		n.shards[i].read(func(s *store.Shard) { sum.Add(s.Usage()) })
	}
	return sum
}
