package aof

import "slices"

// Append appends the records buf[:ends[0]], buf[ends[0]:ends[1]] and so on. It uses up a reservation of
// reserved bytes. If the records are larger, the buffer grows beyond its limit.
//
// Append copies buf and never waits for I/O, so callers may hold the locks that order their records. It
// returns the position after the records. If the AOF has failed or was closed, the records are dropped, and
// Commit of that position fails.
func (l *Log) Append(buf []byte, ends []int, reserved int) Pos {
	size := len(ends) * RecordOverhead
	if len(ends) > 0 {
		size += ends[len(ends)-1]
	}
	l.mu.Lock()
	pos := l.end.Load() + uint64(size)
	l.end.Store(pos)
	if l.err != nil {
		l.mu.Unlock()
		l.unwritten.Add(-int64(reserved))
		return Pos(pos)
	}
	l.buffer = slices.Grow(l.buffer, size) // record by record, a large batch would be copied five times
	at := 0
	for _, end := range ends {
		l.buffer = appendRecord(l.buffer, buf[at:end])
		at = end
	}
	asleep := l.syncerAsleep
	l.syncerAsleep = false
	if excess := int64(size - reserved); excess != 0 {
		l.unwritten.Add(excess)
		if excess < 0 && len(l.pending) > 0 {
			l.grant()
		}
	}
	l.hurryIfAwaited()
	l.mu.Unlock()
	if asleep {
		wake(l.wakeSyncer)
	}
	return Pos(pos)
}
