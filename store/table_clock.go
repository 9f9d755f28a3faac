package store

import "github.com/disqo/disqo/store/record"

// recordedClock is the Clock in the AOF. Only the shard of the hash 0 has one.
type recordedClock struct {
	record.Clock
	known      bool
	recordedIn uint32 // the AOF segment with its record, or a later one; 0: none
}

// SetClock records how the time of the AOF relates to other clocks. Call it for the shard of the hash 0 only.
func (s *jobTable) SetClock(c record.Clock, fx *Effects) {
	s.clock.Clock, s.clock.known = c, true
	s.journalClock(fx)
}

// journalClock writes the record of the Clock, if there is one.
func (s *jobTable) journalClock(fx *Effects) {
	if s.segment == 0 || !s.clock.known {
		return
	}
	s.moveRecord(&s.clock.recordedIn, s.segment, record.ClockSize)
	fx.Journal.Buf = record.AppendClock(fx.Journal.Buf, &s.clock.Clock)
	fx.Journal.end()
}

// aofTime converts a time of this node, in milliseconds, to the AOF's clock.
func (s *jobTable) aofTime(ms int64) int64 {
	if s.shift == 0 || ms == 0 {
		return ms
	}
	return min(max(1, ms-s.shift), maxTime-1)
}

// nodeTime is the inverse of aofTime.
func (s *jobTable) nodeTime(ms int64) int64 {
	if ms == 0 {
		return 0
	}
	return min(max(1, ms+s.shift), maxTime-1)
}

// creationShift is shift for creation times, in nanoseconds.
func (s *jobTable) creationShift() int64 {
	if s.keepsPositions {
		return 0
	}
	return s.shift * 1e6
}

// keepsExpiry reports whether shift does not apply to the end of a job's TTL. That of an endless job says when it was added.
func (s *jobTable) keepsExpiry(j *slot) bool { return s.keepsPositions && j.isEndless() }

// Nodes compare the creation times of jobs and keys, and the times of purges. So these are in the cluster's time. With its own
// clock, the jobs of a node that is ahead would wait behind all that other nodes add meanwhile. Deadlines stay in the node's time.

// SetClusterAhead says by how many milliseconds the cluster's time is ahead of this node's.
func (s *jobTable) SetClusterAhead(ms int64) { s.clusterAhead = ms }

func (s *jobTable) toClusterTime(ms int64) int64   { return ms + s.clusterAhead }
func (s *jobTable) fromClusterTime(ms int64) int64 { return ms - s.clusterAhead }
