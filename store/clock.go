package store

import "encoding/binary"

// Clock relates the time in a log to other clocks.
//
// Records have milliseconds of a clock that nobody sets. It runs at the same pace while the process runs, while the
// machine sleeps, and from one process to the next. When a process opens the log, a Clock tells it what time it is by
// that clock, even if the system's clock was set meanwhile. A log without a Clock has the system's time.
type Clock struct {
	Ahead int64    // ms by which the system's clock is ahead of the log's
	Boot  [16]byte // identifies the start of the machine; zeros: unknown
	Up    int64    // ms by which the log's clock is ahead of the time since that start
}

// clockSize is the size of the record of a Clock.
const clockSize = noteHead + 8 + 16 + 8

func appendClock(dst []byte, c *Clock) []byte {
	dst = binary.LittleEndian.AppendUint64(appendNote(dst, 0, noteClock), uint64(c.Ahead))
	return binary.LittleEndian.AppendUint64(append(dst, c.Boot[:]...), uint64(c.Up))
}

// ParseClock reads the record of a Clock. ok is false for other records.
func ParseClock(rec []byte) (c Clock, ok bool) {
	kind, rest := cutNote(rec)
	if kind != noteClock || len(rec) != clockSize {
		return c, false
	}
	return Clock{int64(binary.LittleEndian.Uint64(rest)), [16]byte(rest[8:]), int64(binary.LittleEndian.Uint64(rest[24:]))}, true
}

// loggedClock is the Clock in the log. Only the shard of the hash 0 has one.
type loggedClock struct {
	Clock
	known      bool
	recordedIn uint32 // the log segment with its record, or a later one; 0: none
}

// SetClock logs how the time of the log relates to other clocks. Call it for the shard of the hash 0 only.
func (s *jobTable) SetClock(c Clock, fx *Effects) {
	s.clock.Clock, s.clock.known = c, true
	s.logClock(fx)
}

// logClock writes the record of the Clock, if there is one.
func (s *jobTable) logClock(fx *Effects) {
	if s.segment == 0 || !s.clock.known {
		return
	}
	s.moveRecord(&s.clock.recordedIn, s.segment, clockSize)
	fx.Journal.Buf = appendClock(fx.Journal.Buf, &s.clock.Clock)
	fx.Journal.end()
}

// logTime converts a time of this node, in milliseconds, to the log's clock.
func (s *jobTable) logTime(ms int64) int64 {
	if s.shift == 0 || ms == 0 {
		return ms
	}
	return min(max(1, ms-s.shift), maxTime-1)
}

// nodeTime is the inverse of logTime.
func (s *jobTable) nodeTime(ms int64) int64 {
	if ms == 0 {
		return 0
	}
	return min(max(1, ms+s.shift), maxTime-1)
}

// jobViewInLogTime is jobView with times of the log's clock.
func (s *jobTable) jobViewInLogTime(h uint32) *Job {
	j := s.jobView(h)
	if j.NextQueue = s.logTime(j.NextQueue); s.shift != 0 && !s.keepsPosition(s.slots.get(h)) {
		j.Created, j.Expires = max(0, j.Created-s.shift*1e6), s.logTime(j.Expires)
	}
	return j
}

func (s *jobTable) keepsPosition(j *slot) bool { return s.keepsPositions && j.isElement() }

// toNodeTime converts the times of a job that was read from the log to this node's clock.
func (s *jobTable) toNodeTime(h uint32) {
	if s.shift == 0 {
		return
	}
	j := s.slots.get(h)
	s.countElement(s.queues[j.queue], j, -1)
	defer s.countElement(s.queues[j.queue], j, 1)
	s.reschedule(h, func() {
		if s.keepsPosition(j) {
			s.newest = max(s.newest, j.added())
		} else {
			j.ctime = max(0, j.ctime+s.shift*1e6)
			j.etime = min(max(1, j.etime+s.shift), maxTime-1)
		}
		j.qtime = s.nodeTime(j.qtime)
	})
	if v := s.attributesOf(h); v != nil {
		s.setExtension(h, s.slots.attributes(h), v.Keep, s.nodeTime(v.DiedAt))
	}
}
