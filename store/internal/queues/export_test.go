package queues

// Most tests are in package queues_test, because their rig imports this package. They need these views of private state.

// Ring returns the keys of the groups that may deliver, in the order of their turns.
func (q *Queue) Ring() (keys []string) {
	first := q.limiter.turn
	for grp := first; grp != nil && (keys == nil || grp != first); grp = grp.after {
		keys = append(keys, grp.key)
	}
	return keys
}

func (q *Queue) HasPriorityLines() bool { return q.jobs.special != nil }
func (s *Registry) ReservedPlaces() int { return len(s.limiters.places) }
func (s *Registry) GroupsInUse() int {
	return max(0, len(s.limiters.groups)-1) - len(s.limiters.freeGroups)
}

const (
	LongestStart  = longestStart
	ObstacleLasts = obstacleLasts
	RebuildBatch  = rebuildBatch
	TimesCost     = timesCost
	UnsortedMax   = unsortedMax
)

var (
	ErrPopInOrder  = errPopInOrder
	ErrPushInOrder = errPushInOrder
)

func (s *Registry) VerifyDirectory() error { return s.verifyDirectory() }
