package store

import (
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/settings"
)

// A segment of the AOF can go when none of its records is needed any more. This file writes
// records again so that old segments can go. server/node decides when.

// Rewrite writes the records of jobs and queues again that are in segments before below, or not in the AOF yet. It
// visits up to n positions from pos on (0 at first), and stops before its records exceed most bytes. It returns the
// position to continue from, -1 at the end. need is the size of a record that exceeds most by itself, otherwise 0.
func (s *Shard) Rewrite(pos int64, n int, below uint32, most int, fx *Effects) (next int64, need int) {
	if pos == 0 {
		s.rewritten = settings.Cursor{}
	}
	start := len(fx.Journal.Buf)
	fits := func(size int64) bool {
		if int64(len(fx.Journal.Buf)-start)+size <= int64(most) {
			return true
		}
		if size > int64(most) {
			need = int(size)
		}
		return false
	}
	for ; n > 0 && pos < finishedPositions; n-- {
		if pos >= int64(s.slots.limit())-1 {
			pos = finishedPositions
			break
		}
		sl := s.slots.slabs[pos/slabSlots]
		if sl != nil && pos%slabSlots == 0 && sl.oldest < below {
			sl.oldest, n = s.oldestRecord(uint32(pos+1), sl.bump), n-int(sl.bump)/2
		}
		if sl == nil || sl.oldest >= below {
			pos = (pos/slabSlots + 1) * slabSlots
			continue
		}
		h := uint32(pos + 1)
		if s.slots.recordedIn(h) < below && s.slots.has(h) {
			if !fits(s.recordSize(h)) {
				return pos, need
			}
			s.journalJob(h, fx)
		}
		if !s.rewriteToken(h, below, fits, fx) {
			return pos, need
		}
		pos++
	}
	if pos >= finishedPositions && pos < queuePositions {
		pos = s.rewriteFinished(pos, n, below, fits, fx)
	}
	if pos < queuePositions {
		return pos, need
	}
	if pos == queuePositions && s.clock.known && s.clock.recordedIn < below {
		if !fits(record.ClockSize) {
			return pos, need
		}
		s.journalClock(fx)
	}
	if pos == queuePositions && !(s.rewriteEntries(below, fits, fx) && s.rewriteKeys(below, fits, fx)) {
		return pos, need
	}
	for ; n > 0 && pos-queuePositions < int64(len(s.queues)); n-- {
		if q := s.queues[pos-queuePositions]; q != nil {
			paused, listed := q.operatorPause != 0 && q.recordedIn < below, q.list.tail != 0 && q.list.recordedIn < below
			if listed && q.refs < 2 {
				s.noteListRecord(q, 0)
				listed = false
			}
			writes := paused || listed
			if writes && !fits(int64(record.QueueFixed+record.ListFixed+2*len(q.name))) {
				return pos, need
			}
			if paused {
				s.journalQueue(q, fx)
			}
			if listed {
				s.journalList(q, fx)
			}
			if !s.rewriteExpiry(q, below, fits, fx) {
				return pos, need
			}
		}
		pos++
	}
	if pos-queuePositions >= int64(len(s.queues)) {
		return -1, 0
	}
	return pos, 0
}

// oldestRecord returns the oldest segment that the jobs in n slots from a handle on may need, now or later.
func (s *Shard) oldestRecord(from, n uint32) uint32 {
	oldest := s.segment
	for h := from; h < from+n; h++ {
		if oldest = min(oldest, s.slots.recordedIn(h)); len(s.tokens) > 0 {
			if t, has := s.tokens[s.slots.get(h).id]; has {
				oldest = min(oldest, t.recordedIn)
			}
		}
	}
	return oldest
}

// The positions of the first finished job and the first queue. Those of other jobs are lower.
const (
	finishedPositions = 1 << 32
	queuePositions    = 1 << 40
)

// rewriteFinished is Rewrite for the finished jobs. pos counts from finishedPositions.
func (s *Shard) rewriteFinished(pos int64, n int, below uint32, fits func(int64) bool, fx *Effects) (next int64) {
	for all := s.finished.Places(); pos-finishedPositions < int64(len(all)); pos++ {
		f := all[pos-finishedPositions]
		old := f != nil && f.RecordedIn < below
		noRoom := n > 0 && old && !fits(finishedRecordSize(f))
		if n--; n < 0 || noRoom {
			return pos
		}
		if old {
			s.journalFinished(f, true, fx)
		}
	}
	return queuePositions
}
