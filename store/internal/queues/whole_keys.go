package queues

import "github.com/disqo/disqo/store/model"

// A key of Redis stands for the queued jobs of a queue. This file finds what else a command for the whole key would leave behind.

// HasUnqueuedJobs reports whether a queue has delayed, leased or dead jobs, at this node or at a follower when the queue was last gathered.
// Popped elements do not count, because their clients take them for gone.
func (s *Registry) HasUnqueuedJobs(name []byte) bool {
	if s.FollowersHaveJobs(name) {
		return true
	}
	q := s.Lookup(name)
	if q == nil {
		return false
	}
	jobs := q.countsOf().Jobs
	hasLeases := q.leased > q.list.popped
	return hasLeases || jobs[model.ClassDelayed]+jobs[model.ClassDead]+int(q.inherited.Delayed) > 0
}

// LeftAtFollowers appends the names for which FollowersHaveJobs is true. This node need not have such a queue.
func (s *Registry) LeftAtFollowers(names []string) []string {
	for _, generation := range [...]map[uint64]*mark{s.marks.recent, s.marks.older} {
		for _, m := range generation {
			if m.jobsLeft && s.markOf([]byte(m.name)) == m && s.table.View().Role.Leads() {
				names = append(names, m.name)
			}
		}
	}
	return names
}

// HasQueuedKeys reports whether a queued job has a UNIQUE key.
func (s *Registry) HasQueuedKeys(name []byte) bool {
	keys := s.table.Keys()
	if !keys.HasQueue(string(name)) || s.Len(name) == 0 {
		return false
	}
	for _, h := range s.Snapshot(name, model.Run{Count: s.Len(name)}).jobs {
		if keys.Of(*s.table.Slot(h).ID()) != nil {
			return true
		}
	}
	return false
}
