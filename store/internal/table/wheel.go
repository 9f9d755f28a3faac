package table

import (
	"math/bits"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/memory"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/unit"
)

// wheel has the timers of the jobs: a hierarchical timing wheel (Varghese and Lauck, SOSP 1987) with eight levels of 64
// buckets. At the lowest level a bucket is one millisecond. The slots themselves are linked, so starting and stopping a
// timer takes constant time and no memory.
//
// A timer is at the level of the highest six-bit digit in which its deadline differs from cur. So everything at a level
// is due before everything at higher levels, and eight bitmaps are enough to find the earliest bucket.
type wheel struct {
	slots *slots
	cur   unit.Millis // the time up to which timers have fired or are in dueBucket or overdueBucket
	head  [numBuckets]jobid.Handle
	set   [wheelLevels]uint64 // which buckets of a level have timers

	overdue overdue
}

const (
	wheelBits     = 6
	wheelLevels   = 8
	wheelMask     = 1<<wheelBits - 1
	dueBucket     = wheelLevels << wheelBits // timers that are about to fire
	overdueBucket = dueBucket + 1            // timers that let those of other queues go first; see wheel_overdue.go
	numBuckets    = overdueBucket + 1
	bucketTag     = 1 << 31 // set in slot.prev of the first timer of a bucket, with the number of the bucket
)

// deadline returns when something is to be done for a job next.
func (s *slots) deadline(h jobid.Handle, j *Slot) unit.Millis {
	c := s.Copies(h)
	at := j.etime
	if j.IsActive() && j.qtime != 0 && !s.WaitsForPause(h, j) {
		at = min(at, c.dueTime(j))
	}
	if c != nil && c.actAt != 0 {
		at = min(at, c.actAt)
	}
	if t := s.Attributes(h); t != nil && t.flags&attrInforming != 0 {
		at = min(at, s.InformAt(h))
	}
	return at
}

// dueTime returns when something is to be done next for an active job that is to enter its queue. c may be nil.
func (c *Copies) dueTime(j *Slot) unit.Millis {
	switch {
	case j.state == jobstate.CopyDelayed:
		return ownership.DelayEnd(j.qtime, j.RetryMillis())
	case c == nil:
		return j.qtime
	}
	return c.WakeTime(j.qtime)
}

// start starts the timer of a job. It must not be running.
func (w *wheel) start(h jobid.Handle, s *Slot) {
	d := w.slots.deadline(h, s)
	if d <= w.cur {
		w.push(dueBucket, h, s)
		return
	}
	level := uint32(bits.Len64(uint64(d^w.cur))-1) / wheelBits
	b := int(level)<<wheelBits | int(d>>(level*wheelBits&63))&wheelMask
	w.set[level] |= 1 << (b & wheelMask)
	w.push(b, h, s)
}

func (w *wheel) push(b int, h jobid.Handle, s *Slot) {
	s.next = w.head[b]
	s.prev = bucketTag | jobid.Handle(b)
	if s.next != 0 {
		w.slots.Slot(s.next).prev = h
	}
	w.head[b] = h
}

// stop stops the timer of a job. It must be running.
func (w *wheel) stop(s *Slot) {
	if s.next != 0 {
		w.slots.Slot(s.next).prev = s.prev
	} else if w.overdue.oldest != 0 {
		w.noteStop(s)
	}
	if s.prev&bucketTag == 0 {
		w.slots.Slot(s.prev).next = s.next
		return
	}
	b := s.prev &^ bucketTag
	w.head[b] = s.next
	if s.next == 0 && b < dueBucket {
		w.set[b>>wheelBits] &^= 1 << (b & wheelMask)
	}
}

// expectStop says that the timer of a job will be stopped soon.
func (w *wheel) expectStop(s *Slot) {
	if s.next != 0 {
		memory.PrefetchEnd(w.slots.Slot(s.next))
	}
	if s.prev&bucketTag == 0 {
		memory.PrefetchEnd(w.slots.Slot(s.prev))
	}
}

// next returns the time of the earliest bucket with timers. No timer fires before it. ok is false if there is none.
func (w *wheel) next() (at unit.Millis, ok bool) {
	if w.head[dueBucket]|w.head[overdueBucket] != 0 {
		return w.cur, true
	}
	if b, t := w.earliest(); b >= 0 {
		return t, true
	}
	return 0, false
}

// earliest returns the bucket that is due first and its time, or -1.
func (w *wheel) earliest() (bucket int, at unit.Millis) {
	level := 0
	if w.set[0]|w.set[1]|w.set[2]|w.set[3] == 0 {
		level = 4
	}
	for level < wheelLevels && w.set[level] == 0 {
		level++
	}
	if level == wheelLevels {
		return -1, 0
	}
	i := bits.TrailingZeros64(w.set[level])
	shift := uint(level*wheelBits) & 63
	return level<<wheelBits | i, (w.cur>>shift&^wheelMask | unit.Millis(i)) << shift
}

// advance moves the wheel to now, and calls fire for each timer that is due, after it has stopped the timer. It handles
// at most budget timers, and reports whether more are due.
func (w *wheel) advance(now unit.Millis, budget int, fire func(h jobid.Handle)) (more bool) {
	for ; ; budget-- {
		h := w.head[dueBucket]
		if h == 0 {
			h = w.turn(now)
		}
		if h == 0 {
			w.overdue = overdue{}
			return false
		}
		if budget == 0 {
			return true
		}
		s := w.slots.Slot(h)
		hasWaited := h == w.overdue.oldest
		w.stop(s)
		switch {
		case w.slots.deadline(h, s) > w.cur:
			w.start(h, s)
		case hasWaited || w.overdue.takeTurn(s.queue):
			fire(h)
		default:
			w.postpone(h, s)
		}
	}
}

// turn fills the empty dueBucket from the earliest bucket, if that is due. It returns the timer to handle next, or 0.
func (w *wheel) turn(now unit.Millis) (h jobid.Handle) {
	b, at := w.earliest()
	if b < 0 || at > now {
		w.cur = max(w.cur, now)
		return w.overdue.oldest
	}
	w.cur = at
	h = w.head[b]
	w.head[dueBucket] = h
	w.head[b] = 0
	w.slots.Slot(h).prev = bucketTag | dueBucket
	w.set[b>>wheelBits] &^= 1 << (b & wheelMask)
	return h
}

// ExpectStop says that the timer of a job will be stopped soon.
func (s *Table) ExpectStop(j *Slot) { s.wheel.expectStop(j) }
