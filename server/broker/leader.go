package broker

import "sync/atomic"

// leaderWatch has the channel that is closed when the leader changes.
type leaderWatch struct{ next atomic.Pointer[chan struct{}] }

// LeaderChanged returns a channel that is closed when the result of Node.Leader may have changed. Call it before that.
func (b *Broker) LeaderChanged() <-chan struct{} { return *b.leader.next.Load() }

// renew replaces the channel, and closes the one before.
func (w *leaderWatch) renew() {
	next := make(chan struct{})
	if old := w.next.Swap(&next); old != nil {
		close(*old)
	}
}

// noteLeader is called when the leader or the role of this node has changed. Commands that wait may go on elsewhere.
func (b *Broker) noteLeader() {
	b.leader.renew()
	b.eachClient((*Client).Wake)
}
