package aof

import (
	"cmp"
	"slices"
	"time"
)

// MaxReserve is the largest reservation, in bytes.
const MaxReserve = 1 << 30

// Class says how much of the remaining space a reservation may use when space is short.
type Class uint8

const (
	// Ordinary is for records that stay live for long. It gets nothing on a full disk.
	Ordinary Class = iota
	// FollowUp is for such records if they let accepted work finish. On a full disk it gets what is left in the
	// segments that exist, apart from the space that is kept for the classes below.
	FollowUp
	// Urgent is for records that free space or must not wait, such as acknowledgements. They do not stay
	// live. On a full disk it must leave enough space to write all live records of one segment again.
	Urgent
	// Reclaim is for writing live records again, so that their segments can be dropped. It may use all space.
	Reclaim
)

// reservation is a call of Reserve that waits.
type reservation struct {
	size  int64
	class Class
	done  bool // the wait is over, and err is the result
	err   error
	wake  chan struct{} // closed when it is done; nil unless the caller waits
}

// Reserve waits until n more bytes may be appended. Count RecordOverhead for each record. It waits at most
// for timeout; 0 means no limit. Append or Unreserve gives the bytes back.
//
// Errors: *FullError if the disk is full (an Urgent reservation first waits for space), ErrBusy after the
// timeout, ErrTooLarge, ErrClosed, or the failure that ended the AOF.
//
// The caller must not hold a lock that another caller of Append needs, nor another reservation.
func (l *Log) Reserve(n int, c Class, timeout time.Duration) error {
	size := int64(n)
	if l.unwritten.Add(size) <= l.fastLimit.Load() {
		return nil
	}
	l.unwritten.Add(-size)
	if n < 0 || n > MaxReserve {
		return ErrTooLarge
	}
	w := &reservation{size: size, class: c}
	l.mu.Lock()
	l.makeSparesIfManual()
	l.pending = append(l.pending, w)
	l.pendingCount.Add(1)
	l.grant()
	if !w.done {
		l.makeSparesIfManual() // admit may have asked for a larger spare
		l.grant()
	}
	if !w.done && !l.opts.Manual {
		l.waitForReservation(w, timeout)
	}
	defer l.mu.Unlock()
	if !w.done && c == Urgent && !l.opts.Manual {
		l.giveUpReclaim()
	}
	if w.done {
		return w.err
	}
	l.pending = slices.DeleteFunc(l.pending, func(o *reservation) bool { return o == w })
	l.pendingCount.Add(-1)
	l.grant()
	if full := cmp.Or(l.headBlocked(), l.spareBlocked); full != nil {
		l.starved = l.starved || c == Urgent
		return full
	}
	return ErrBusy
}

// AwaitsReclaim reports whether an urgent reservation waits for space that only reclaiming can free.
func (l *Log) AwaitsReclaim() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.awaitsReclaim
}

// GiveUpReclaim says that reclaiming cannot help a reservation for which AwaitsReclaim was true. Urgent reservations may then use half of
// the space that was kept for reclaiming.
func (l *Log) GiveUpReclaim() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.giveUpReclaim()
}

// giveUpReclaim is GiveUpReclaim for a caller that holds mu.
func (l *Log) giveUpReclaim() {
	if half := l.capacity() / 2; l.awaitsReclaim && half < l.keptByUrgent { // a grant in vain would wake the owner again
		l.keptByUrgent = half
		l.grant()
	}
}

// makeSparesIfManual makes the missing spares of a Manual AOF, which has no allocator goroutine. The caller
// holds mu, which is released while files are made.
func (l *Log) makeSparesIfManual() {
	if l.opts.Manual && l.needsSpare() {
		l.mu.Unlock()
		l.makeSpares()
		l.mu.Lock()
	}
}

// waitForReservation returns when w is done or the timeout is over. The caller holds mu, which is released
// during the wait.
func (l *Log) waitForReservation(w *reservation, timeout time.Duration) {
	var expired <-chan time.Time
	if timeout > 0 {
		t := time.NewTimer(timeout)
		defer t.Stop()
		expired = t.C
	}
	w.wake = make(chan struct{})
	l.mu.Unlock()
	defer l.mu.Lock()
	select {
	case <-w.wake:
	case <-expired:
	}
}

// MayBeFull is false if the disk certainly is not full. Unlike Full, it takes no lock.
func (l *Log) MayBeFull() bool { return l.fastLimit.Load() < 0 }

// Unreserve gives back n bytes of a reservation.
func (l *Log) Unreserve(n int) {
	l.unwritten.Add(-int64(n))
	if l.pendingCount.Load() > 0 {
		l.mu.Lock()
		l.grant()
		l.mu.Unlock()
	}
}

// grant grants the pending reservations that are possible now, the oldest first. A reservation that must wait
// also blocks later ones of its class and of lower classes. Then grant allows or forbids the fast path of
// Reserve. The caller holds mu.
func (l *Log) grant() {
	blocked := -1 // the highest class with a reservation that must wait
	waiting := l.pending[:0]
	l.awaitsReclaim = false
	for _, w := range l.pending {
		var ok bool
		var err error
		if int(w.class) > blocked {
			ok, err = l.admit(w.size, w.class)
		}
		if !ok && err == nil {
			blocked = max(blocked, int(w.class))
			waiting = append(waiting, w)
			continue
		}
		if ok {
			l.unwritten.Add(w.size)
		}
		w.done = true
		w.err = err
		if w.wake != nil {
			close(w.wake)
		}
		l.pendingCount.Add(-1)
	}
	clear(l.pending[len(waiting):])
	l.pending = waiting
	l.hurryIfAwaited()
	if l.starved && l.headBlocked() == nil && l.capacity() > l.kept(Urgent)+l.leeway()/2 {
		l.starved = false
	}
	fastLimit := int64(-1)
	if len(l.pending) == 0 && l.err == nil && !l.closing && l.headBlocked() == nil && !l.needsSpare() {
		fastLimit = l.bufferLimit
	}
	l.fastLimit.Store(fastLimit)
}

// admit reports whether n more bytes may be reserved. If ok is false and err is nil, the reservation must
// wait. The caller holds mu.
//
// If all spares are there, everything unwritten fits the first one. If spares are missing, the answer depends
// on the class. A record that is larger than the buffer must wait until nothing else is unwritten.
func (l *Log) admit(n int64, c Class) (ok bool, err error) {
	if l.err != nil {
		return false, l.err
	}
	if l.closing {
		return false, ErrClosed
	}
	if blocked := l.headBlocked(); blocked != nil {
		if c < Urgent {
			return false, blocked
		}
		return false, nil
	}
	unwritten := l.unwritten.Load()
	oversized := n > l.bufferLimit
	mustWait := unwritten+n > l.bufferLimit
	if oversized {
		mustWait = unwritten > 0
	}
	if mustWait {
		return false, nil
	}
	if oversized && batchSize(n) > l.head.free(l.headUsed) && !l.hasSpareFor(n) {
		if l.spareBlocked != nil {
			return false, l.spareBlocked
		}
		l.requestSpare(segmentSizeFor(n))
		return false, nil
	}
	if !l.needsSpare() {
		return true, nil
	}
	if l.spareBlocked == nil { // on a full disk the allocator tries again each second
		l.requestSpare(0)
	}
	return l.admitWhenShort(worstCaseSize(unwritten+n), c)
}

// admitWhenShort decides about a reservation while spare segments are missing. No class may use the space that is kept from it.
// need is the space for everything unwritten, with the new reservation. The caller holds mu.
func (l *Log) admitWhenShort(need int64, c Class) (ok bool, err error) {
	largest := l.head.free(l.headUsed)
	if len(l.spares) > 0 {
		largest = max(largest, l.spares[0].free(SegmentHeader))
	}
	counted := need
	if c == Urgent { // a large one is for a batch, which rarely uses much of it; it must not wait before there is garbage to reclaim
		counted = min(need, l.leeway()/2)
	}
	switch {
	case c == Ordinary && l.spareBlocked != nil:
		return false, l.spareBlocked
	case need <= largest && l.capacity()-counted >= l.kept(c):
		return true, nil
	case c == FollowUp && l.spareBlocked != nil:
		l.callOnSpace()
		return false, l.spareBlocked
	case c == Reclaim && l.spareBlocked != nil && l.unwritten.Load() == 0:
		return false, l.spareBlocked // nothing is unwritten, so need cannot become smaller
	case l.spareBlocked != nil:
		l.awaitsReclaim = l.awaitsReclaim || c == Urgent
		l.callOnSpace() // dropping segments may help
	}
	return false, nil
}

// hasSpareFor reports whether the next spare segment can take a record of n bytes.
func (l *Log) hasSpareFor(n int64) bool {
	return len(l.spares) > 0 && l.spares[0].size >= segmentSizeFor(n)
}
