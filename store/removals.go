package store

import "github.com/disqo/disqo/store/internal/queues"

// Removal is the work that is left when many jobs have been taken out of a queue at once. See internal/queues/detached.go.
type Removal = queues.Removal

// BeginRemoval takes the jobs of a Snapshot out of their queue. The timers delete them.
func (s *Shard) BeginRemoval(now int64, p *Snapshot, fx *Effects) *Removal {
	return s.layers.BeginRemoval(now, p, fx)
}

// RemoveNext deletes up to n jobs of a Removal now, and returns how many are left.
func (s *Shard) RemoveNext(now int64, r *Removal, n int, fx *Effects) (left int) {
	return s.layers.RemoveNext(now, r, n, fx)
}

// RemovalsOf returns the Removals of a queue that are not done. The result is valid until the next change.
func (s *Shard) RemovalsOf(queue []byte) []*Removal { return s.layers.RemovalsOf(string(queue)) }

// AppendRemovals appends the Removals of some queues that are not done.
func (s *Shard) AppendRemovals(to []*Removal, among func(queue string) bool) []*Removal {
	return s.layers.AppendRemovals(to, among)
}

// NextRemovalStep returns when the timers go on with a Removal, in milliseconds; 0 if all are done.
func (s *Shard) NextRemovalStep() int64 {
	if !s.layers.HasRemovals() {
		return 0
	}
	return s.layers.NextRemovalTurn()
}

// HasPassedExpiry reports whether a new expiry time of a list is stored only when its Removals are done.
func (s *Shard) HasPassedExpiry(name []byte) bool {
	q := s.layers.Lookup(name)
	return q != nil && q.HasPassedExpiry()
}

// SetJobsPerStep replaces StepJobs for the timers; 0 restores it. It is for simulators and tests.
func (s *Shard) SetJobsPerStep(jobs int) { s.layers.SetJobsPerStep(jobs) }
