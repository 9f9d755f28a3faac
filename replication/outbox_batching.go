package replication

import "time"

// A write costs both nodes a system call and a wake-up, and a frame with a Waiter also a write to the AOF. So on a busy link, frames
// that no client waits for leave with the next other frame of their lane, or together after batchTime. On a quiet link they leave at once.

const batchTime = 3 * time.Millisecond

// batching is the state of that. It is under outbox.mu.
type batching struct {
	timer   *time.Timer // nil until it is needed
	running bool        // a batch has left less than batchTime ago
}

// postBatched queues frames that no client waits for, and reports whether the link has taken them.
func (o *outbox) postBatched(frames []byte, w LogWait) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.admit(frames) {
		return false
	}
	o.enqueue(frames, w)
	if !o.batching.running {
		o.releaseBatch()
	}
	return true
}

// releaseBatch lets the frames go that have waited, and begins the next batch if there were some. The caller holds mu.
func (o *outbox) releaseBatch() {
	b := &o.batching
	b.running = o.err == nil && !(o.lanes[laneFree].empty() && o.lanes[laneLogged].empty())
	if !b.running {
		return
	}
	o.release(laneLogged)
	o.release(laneFree)
	if b.timer != nil {
		b.timer.Reset(batchTime)
		return
	}
	b.timer = time.AfterFunc(batchTime, func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.releaseBatch()
	})
}
