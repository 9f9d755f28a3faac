package node

import "time"

// All waits of a command for other nodes go through this file, so that a simulator can drive them (Options.Await).

// Deadline is the time at which a wait ends.
type Deadline struct {
	n  *Node
	at int64 // by waitClock
}

var processStart = time.Now()

// waitClock returns the time by which waits end, in milliseconds. Without a simulator it is that of Go's timers.
func (n *Node) waitClock() int64 {
	if n.await != nil {
		return n.clock.Now()
	}
	return time.Since(processStart).Milliseconds()
}

// DeadlineIn returns the deadline that passes after d.
func (n *Node) DeadlineIn(d time.Duration) Deadline {
	return Deadline{n, n.waitClock() + d.Milliseconds()}
}

// Passed reports whether the time is over.
func (d Deadline) Passed() bool { return d.n.waitClock() >= d.at }

// Poll calls done every millisecond until it returns true. It reports false if the deadline has passed before.
func (d Deadline) Poll(done func() bool) bool {
	for !done() {
		if d.Passed() {
			return false
		}
		receiveBy[struct{}](d.n.DeadlineIn(time.Millisecond), nil)
	}
	return true
}

// receiveBy receives from a channel. It reports false if the deadline has passed before.
func receiveBy[T any](d Deadline, from <-chan T) (value T, ok bool) {
	arrived := func() bool {
		if !ok {
			select {
			case value = <-from:
				ok = true
			default:
			}
		}
		return ok
	}
	switch {
	case arrived(), d.Passed():
	case d.n.await != nil:
		d.n.await(arrived, d.at)
	default:
		timer := time.NewTimer(time.Duration(d.at-d.n.waitClock()) * time.Millisecond)
		defer timer.Stop()
		select {
		case value = <-from:
			ok = true
		case <-timer.C:
		}
	}
	return value, ok
}
