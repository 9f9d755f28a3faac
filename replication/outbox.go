package replication

import (
	"errors"
	"fmt"
	"runtime"
	"sync"

	"github.com/disqo/disqo/store/unit"
)

// LogWait delays a frame until the AOF has reached the position that the frame depends on.
type LogWait interface {
	// Wait returns nil when the position is reached, or an error if it will never be reached. When the node stops, it
	// returns in any case. If one LogWait is given to Post after another, its Wait covers both.
	Wait() error
}

var errOverflow = errors.New("too much waits to be sent")

// The lanes of an outbox. Frames without a Waiter go from laneFree to the writer. Frames with one go through three
// lanes: laneLogged, then laneHeld while commit calls Wait, then laneReady, then to the writer.
const (
	laneFree = iota
	laneLogged
	laneHeld
	laneReady
	lanes
)

// outbox holds what waits to be sent on one link. If the link is renewed, the outbox outlives the connection. Callers
// copy frames into it with post. One goroutine runs commit. Another one, the writer, calls take and sent.
type outbox struct {
	maxBytes int64              // limit of bytes, without large frames; a single post to an empty outbox may exceed it
	now      func() unit.Millis // ms

	onFail func() // called when err is set, while mu is held; may be nil

	mu           sync.Mutex
	writer       sync.Cond // waits for something to write
	committer    sync.Cond // waits for frames in laneLogged
	failed       sync.Cond // waits until err is set or the connection is closed
	drained      sync.Cond // waits until bytes is 0 or err is set
	lanes        [lanes]lane
	wait         LogWait // of the newest frame in laneLogged
	batching     batching
	window       window
	bytes        int64 // in all lanes and with the writer
	large        int64 // the part of bytes that counts as large frames
	conn         connState
	writing      bool        // the writer has unsent frames
	writingSince unit.Millis // ms: when the oldest of these frames was posted
	draining     bool        // drain was called, so post returns false
	err          error       // why the outbox has failed
}

func newOutbox(maxBytes int64, now func() unit.Millis) *outbox {
	o := &outbox{maxBytes: maxBytes, now: now, window: window{nextReceipt: noReceipts}}
	o.writer.L = &o.mu
	o.committer.L = &o.mu
	o.failed.L = &o.mu
	o.drained.L = &o.mu
	return o
}

// post copies frames into a lane. It returns false if the outbox is draining, has failed, or fails now because it is
// full.
func (o *outbox) post(frames []byte, w LogWait) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.admit(frames) {
		return false
	}
	o.release(o.enqueue(frames, w))
	return true
}

// admit reports whether the outbox takes frames. The caller holds mu.
func (o *outbox) admit(frames []byte) bool {
	if o.draining {
		return false
	}
	room := o.maxBytes - (o.bytes - o.large)
	if len(frames) >= largeFrame {
		room = largeOutboxTimes*o.maxBytes - o.bytes
	}
	if o.err == nil && o.bytes > 0 && int64(len(frames)) > room {
		o.failLocked(fmt.Errorf("%w: %d bytes and %d more", errOverflow, o.bytes, len(frames)))
	}
	return o.err == nil
}

// postPing posts a ping. Its size is not limited by maxBytes. It returns false if the outbox is draining or has
// failed.
func (o *outbox) postPing(frame []byte) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.draining || o.err != nil {
		return false
	}
	o.release(o.enqueue(frame, nil))
	if o.window.carriesLarge() { // no receipt may have followed it yet
		o.askForReceipt(laneFree)
	}
	return true
}

// enqueue adds frames to a lane, and returns which. The caller holds mu.
func (o *outbox) enqueue(frames []byte, wait LogWait) (to int) {
	to = laneFree
	if wait != nil {
		to = laneLogged
		o.wait = wait
	}
	o.bytes += int64(len(frames))
	o.lanes[to].add(frames, o.now)
	w := &o.window
	w.posted += int64(len(frames))
	if len(frames) >= largeFrame {
		o.large += int64(len(frames))
		w.largeEnd = w.posted
		o.useWindow(to)
	}
	if w.posted >= w.nextReceipt {
		o.askForReceipt(to)
	}
	return to
}

// release lets all frames of laneFree or laneLogged go on, and wakes the goroutine that handles them. The caller holds mu.
func (o *outbox) release(lane int) {
	o.lanes[lane].released = !o.lanes[lane].empty()
	if !o.lanes[lane].released {
		return
	}
	if lane == laneFree {
		o.writer.Signal()
	} else {
		o.committer.Signal()
	}
}

// commit moves frames from laneLogged to laneReady when their Waiter returns. It runs until the outbox fails.
func (o *outbox) commit() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for {
		for o.err == nil && !o.lanes[laneLogged].released {
			o.committer.Wait()
		}
		if o.err != nil {
			return
		}
		o.lanes[laneHeld].join(&o.lanes[laneLogged])
		w := o.wait
		o.wait = nil
		o.mu.Unlock()
		err := w.Wait()
		o.mu.Lock()
		if err != nil {
			o.failLocked(fmt.Errorf("what frames depend on does not come: %w", err))
			return
		}
		o.lanes[laneReady].join(&o.lanes[laneHeld])
		o.writer.Signal()
	}
}

// take waits until there is something to write, and returns it. Frames without a Waiter come first. So a frame with a
// Waiter never overtakes a frame that was posted before it. ok is false if the outbox has failed or the connection is
// retiring.
func (o *outbox) take() (out lane, ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	free := &o.lanes[laneFree]
	ready := &o.lanes[laneReady]
	for o.err == nil && o.conn == connActive && !free.released && ready.empty() {
		o.writer.Wait()
		// The writer runs right after the first post. Other connections that are ready go first, so that one write has
		// the frames of all.
		o.mu.Unlock()
		runtime.Gosched()
		o.mu.Lock()
	}
	if o.err != nil || o.conn != connActive {
		return lane{}, false
	}
	o.writingSince = min(free.since(), ready.since())
	o.writing = true
	out.join(free)
	out.join(ready)
	return out, true
}

// sent reports that the first chunk of out was written, and frees it. out comes from take.
func (o *outbox) sent(out *lane) {
	n := out.drop()
	o.mu.Lock()
	defer o.mu.Unlock()
	o.bytes -= int64(n)
	o.large = min(o.large, o.bytes)
	o.writing = !out.empty()
	o.writingSince = out.since()
	if o.bytes == 0 {
		o.drained.Broadcast()
	}
}
