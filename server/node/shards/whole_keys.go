package shards

import (
	"slices"

	"github.com/disqo/disqo/store"
)

// HasUnqueuedJobs reports whether a queue has delayed, leased or dead jobs. In a cluster, the leader must have gathered it as a whole key.
func (ss *Shards) HasUnqueuedJobs(name []byte) (has bool) {
	ss.ByQueue(name).Read(func(s *store.Shard) { has = s.Queues.HasUnqueuedJobs(name) })
	return has
}

// FindUnqueuedJobs returns the first wanted queue, by name, for which HasUnqueuedJobs is true. All wanted names have the prefix. wanted may run
// under a shard's lock.
func (ss *Shards) FindUnqueuedJobs(prefix string, wanted func(name string) bool) (queue string, found bool) {
	elsewhere := ss.LeftAtFollowers()
	if i := slices.IndexFunc(elsewhere, wanted); i >= 0 {
		queue = elsewhere[i]
		found = true
	}
	ss.eachName([]string{prefix}, func(s *store.Shard, name string, _ bool) bool {
		comesFirst := !found || name < queue
		if comesFirst && wanted(name) && s.Queues.HasUnqueuedJobs([]byte(name)) {
			queue = name
			found = true
		}
		return true
	})
	return queue, found
}

// LeftAtFollowers returns the queues of which followers kept jobs when this node last gathered them, in order.
func (ss *Shards) LeftAtFollowers() (names []string) {
	for _, sh := range ss.all {
		sh.Read(func(s *store.Shard) { names = s.Queues.LeftAtFollowers(names) })
	}
	slices.Sort(names)
	return names
}

// HasQueuedKeys reports whether a queued job of a queue has a UNIQUE key.
func (ss *Shards) HasQueuedKeys(name []byte) (has bool) {
	ss.ByQueue(name).Read(func(s *store.Shard) { has = s.Queues.HasQueuedKeys(name) })
	return has
}
