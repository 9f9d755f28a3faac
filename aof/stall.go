package aof

import (
	"sync/atomic"
	"time"
)

// activity counts the beginnings and ends of one kind of disk operation, so it is odd while one runs. Only one
// operation of a kind runs at a time. Counting is cheaper than reading a clock for each write.
type activity struct{ atomic.Uint64 }

func (a *activity) begin() { a.Add(1) }
func (a *activity) end()   { a.Add(1) }

// StallWatch finds out for how long a disk has not finished an operation. The zero value is ready for use. It is not
// safe for concurrent use.
type StallWatch struct {
	log                  *Log
	head, sync, allocate stall
}

// stall is what a StallWatch knows of one activity.
type stall struct {
	count  uint64
	lasted time.Duration
}

// look notes the count of the activity, and reports whether it has changed.
func (s *stall) look(a *activity, elapsed time.Duration) (changed bool) {
	count := a.Load()
	changed = count != s.count
	if changed || count%2 == 0 {
		*s = stall{count: count}
	} else {
		s.lasted += elapsed
	}
	return changed
}

// Look must be called regularly; elapsed is the time since the last call. blocking is how long the operation has
// lasted that keeps all records from being written. background is the same for the periodic sync and the making of a
// segment, for which nobody waits yet. Waiting for space on a full disk does not count. l may be nil.
func (w *StallWatch) Look(l *Log, elapsed time.Duration) (blocking, background time.Duration) {
	if l != w.log {
		*w = StallWatch{log: l}
	}
	if l == nil {
		return 0, 0
	}
	w.sync.look(&l.syncing, elapsed)
	w.allocate.look(&l.allocating, elapsed)
	if w.head.look(&l.writing, elapsed) {
		w.allocate.lasted = 0 // the disk works, and a large segment may take long
	}
	return w.head.lasted, max(w.sync.lasted, w.allocate.lasted)
}
