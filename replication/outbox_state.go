package replication

import (
	"context"
	"fmt"
	"time"
)

// hasCapacity reports whether the outbox is less than half full. Large frames do not count.
func (o *outbox) hasCapacity() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.err == nil && o.bytes-o.large < o.maxBytes/2
}

// size returns how many bytes wait to be sent or are being sent.
func (o *outbox) size() int64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.bytes
}

// checkAge fails the outbox if a frame has waited for longer than maxAge. The time behind a large frame does not count.
func (o *outbox) checkAge(maxAge time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err != nil || o.bytes == 0 {
		return
	}
	now := o.now()
	if o.window.carriesLarge() {
		o.window.largeAt = now
	}
	oldest := min(now, o.lanes[laneFree].since(), o.lanes[laneReady].since())
	if o.writing {
		oldest = min(oldest, o.writingSince)
	}
	oldest = min(max(oldest, o.window.largeAt), o.lanes[laneLogged].since(), o.lanes[laneHeld].since())
	if age := time.Duration(now-oldest) * time.Millisecond; age > maxAge {
		o.failLocked(fmt.Errorf("%w: %d bytes since %v", errOverflow, o.bytes, age))
	}
}

// fail drops all frames and makes the outbox refuse new ones. Only the first reason is kept.
func (o *outbox) fail(err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.failLocked(err)
}

// failLocked records the first error, and wakes everybody who waits for the outbox. The caller holds mu, and may hold a shard's
// lock.
func (o *outbox) failLocked(err error) {
	if o.err != nil {
		return
	}
	o.err = err
	if o.onFail != nil {
		o.onFail()
	}
	o.writer.Broadcast()
	o.committer.Broadcast()
	o.failed.Broadcast()
	o.drained.Broadcast()
}

// drain refuses new frames. It returns when all frames are sent, the outbox has failed, or ctx ends. It reports
// whether all frames were sent.
func (o *outbox) drain(ctx context.Context) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.draining = true
	defer context.AfterFunc(ctx, func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.drained.Broadcast()
	})()
	for o.err == nil && o.bytes > 0 && ctx.Err() == nil {
		o.drained.Wait()
	}
	return o.err == nil && o.bytes == 0
}
