package table

import (
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/settings"
)

// The positions of the first finished job and the first queue. Those of other jobs are lower.
const (
	FinishedPositions = 1 << 32
	QueuePositions    = 1 << 40
)

// RewriteTable writes the table's records again that are in segments before below, as long as they fit. It visits up to n positions
// from pos on, and returns where to continue and what is left of n. done says that only the queues remain.
func (s *Table) RewriteTable(pos int64, n int, below uint32, fits func(int64) bool, fx *model.Effects) (next int64, left int, done bool) {
	if pos == 0 {
		s.rewritten = settings.Cursor{}
	}
	for ; n > 0 && pos < FinishedPositions; n-- {
		if pos >= int64(s.HandleLimit())-1 {
			pos = FinishedPositions
			break
		}
		sl := s.slots.slabs[pos/SlabSlots]
		if sl != nil && pos%SlabSlots == 0 && sl.oldest < below {
			sl.oldest, n = s.oldestRecord(uint32(pos+1), sl.bump), n-int(sl.bump)/2
		}
		if sl == nil || sl.oldest >= below {
			pos = (pos/SlabSlots + 1) * SlabSlots
			continue
		}
		h := uint32(pos + 1)
		if s.recordedIn(h) < below && s.InUse(h) {
			if !fits(s.recordSize(h)) {
				return pos, n, false
			}
			s.JournalJob(h, fx)
		}
		if !s.rewriteToken(h, below, fits, fx) {
			return pos, n, false
		}
		pos++
	}
	if pos >= FinishedPositions && pos < QueuePositions {
		pos = s.rewriteFinished(pos, n, below, fits, fx)
	}
	if pos < QueuePositions {
		return pos, n, false
	}
	if pos == QueuePositions && s.clock.known && s.clock.recordedIn < below {
		if !fits(record.ClockSize) {
			return pos, n, false
		}
		s.journalClock(fx)
	}
	if pos == QueuePositions && !(s.rewriteEntries(below, fits, fx) && s.rewriteKeys(below, fits, fx)) {
		return pos, n, false
	}
	return pos, n, true
}

// oldestRecord returns the oldest segment that the jobs in n slots from a handle on may need, now or later.
func (s *Table) oldestRecord(from, n uint32) uint32 {
	oldest := s.segment
	for h := from; h < from+n; h++ {
		oldest = min(oldest, s.recordedIn(h))
		if len(s.tokens) > 0 {
			if t, has := s.tokens[s.Slot(h).id]; has {
				oldest = min(oldest, t.recordedIn)
			}
		}
	}
	return oldest
}

// rewriteFinished writes the records of finished jobs again that are in segments before below. pos counts from FinishedPositions.
func (s *Table) rewriteFinished(pos int64, n int, below uint32, fits func(int64) bool, fx *model.Effects) (next int64) {
	for all := s.finished.Places(); pos-FinishedPositions < int64(len(all)); pos++ {
		f := all[pos-FinishedPositions]
		old := f != nil && f.RecordedIn < below
		noRoom := n > 0 && old && !fits(finishedRecordSize(f))
		n--
		if n < 0 || noRoom {
			return pos
		}
		if old {
			s.JournalFinished(f, true, fx)
		}
	}
	return QueuePositions
}
