package queues

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/record"
)

// A segment of the AOF can go when none of its records is needed any more. This file writes
// records again so that old segments can go. server/node decides when.

// Rewrite writes the records of jobs and queues again that are in segments before below, or not in the AOF yet. It
// visits up to n positions from pos on (0 at first), and stops before its records exceed most bytes. It returns the
// position to continue from, -1 at the end. need is the size of a record that exceeds most by itself, otherwise 0.
func (s *Registry) Rewrite(pos int64, n int, below uint32, most int, fx *model.Effects) (next int64, need int) {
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
	pos, n, done := s.RewriteTable(pos, n, below, fits, fx)
	if !done {
		return pos, need
	}
	for ; n > 0 && pos-table.QueuePositions < int64(len(s.queues)); n-- {
		if q := s.queues[pos-table.QueuePositions]; q != nil {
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
	if pos-table.QueuePositions >= int64(len(s.queues)) {
		return -1, 0
	}
	return pos, 0
}
