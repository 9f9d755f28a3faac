package shards

import (
	"github.com/disqo/disqo/store"
)

// A delivery, failure or death needs memory, and cannot be refused. If admission counted that memory, a large queue that fails would
// take the room that is kept for the small ones. So each job pays for its attributes when it is added.
// What else it gains later is exempt: it uses the memory above the level at which new jobs are refused.

// exemptPercent is the most that is exempt, in per cent of maxmemory. So a large queue never grows while the node uses more than 95 per cent.
const exemptPercent = 30

// Exempt returns the bytes that deliveries and failures have added to Used, as far as admission ignores them.
func (ss *Shards) Exempt() (bytes int64) {
	for _, sh := range ss.all {
		bytes += sh.extra.Load()
	}
	return min(bytes, ss.maxMemory.Load()/100*exemptPercent)
}

// DeadBytes returns how much memory the dead jobs take at least. It takes the lock of each shard for a moment.
func (ss *Shards) DeadBytes() (bytes int64) {
	for _, sh := range ss.all {
		sh.Read(func(s *store.Shard) { bytes += s.Queues.DeadBytes() })
	}
	return bytes
}
