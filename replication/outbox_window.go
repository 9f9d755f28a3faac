package replication

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/disqo/disqo/store/unit"
)

// Bulk, such as the copies for a node that was away, must not fill the buffers of a slow link: pings and the copies of new jobs
// would wait behind it, until the link is closed and all is sent again. The size of the outbox does not show that, because the kernel
// and the network hold megabytes. So senders of bulk ask for the room in a window, which has as many bytes as the peer has read lately.
//
// A receipt says how far the peer has read. It is the pong to a ping with a position in the stream, so every version sends it.

const (
	receiptEvery = 32 << 10  // bytes
	minWindow    = 128 << 10 // bytes

	receiptsPerWindow = 64 // a fast link needs fewer receipts for its bytes, and each costs a write

	// The window has the bytes of the present period and of the one before, so bulk delays a ping by less than a second.
	windowPeriod = 400 // ms
	// A link is delayed if a new frame would wait for about so long, besides the round trip.
	delayedFrom = 75 // ms
	// If nobody has asked for room for so long, the link stops asking for receipts.
	windowIdle = 2000 // ms

	receiptFlag = 1 << 63 // in the number of a ping: the other bits are a position
	noReceipts  = math.MaxInt64
)

// window is the flow control of an outbox. Positions count the bytes that were posted.
type window struct {
	posted      int64
	read        int64       // position of the latest receipt
	nextReceipt int64       // position from which the next one is asked for, or noReceipts
	usedAt      unit.Millis // ms: the last call of useWindow
	roundTrip   unit.Millis // of the hellos

	largeEnd int64       // position behind the latest large frame
	largeAt  unit.Millis // ms: when checkAge last found it unread

	periodEnd      unit.Millis // ms
	recent, before int64       // bytes that were read in the present period, and in the one before
}

// room returns how many bytes of bulk may be posted now. It is 0 or less if the window is full.
func (o *outbox) room() int64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	w := &o.window
	o.useWindow(laneFree)
	w.turn(w.usedAt)
	return min(max(minWindow, w.recent+w.before), o.maxBytes/4) - (w.posted - w.read)
}

// useWindow makes the link ask for receipts, the first one in a lane. The caller holds mu.
func (o *outbox) useWindow(lane int) {
	w := &o.window
	w.usedAt = o.now()
	if w.nextReceipt == noReceipts { // what has left the outbox counts as read
		w.read = max(w.read, w.posted-o.bytes)
		o.askForReceipt(lane)
	}
}

func (o *outbox) noteRoundTrip(d time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.window.roundTrip = unit.Millis(d.Milliseconds())
}

// isDelayed reports whether clients would notice the bulk that is unread. That is known only while somebody asks for room.
func (o *outbox) isDelayed() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	w := &o.window
	perMs := (w.recent + w.before) / (windowPeriod * 3 / 2)
	return w.nextReceipt != noReceipts && w.posted-w.read > max(minWindow, perMs*int64(delayedFrom+w.roundTrip))
}

// askForReceipt posts a ping with the present position, behind the frames of a lane. The caller holds mu.
func (o *outbox) askForReceipt(lane int) {
	w := &o.window
	idle := o.now()-w.usedAt > windowIdle && !w.carriesLarge()
	if idle || o.draining {
		w.nextReceipt = noReceipts
		return
	}
	every := min(max(receiptEvery, (w.recent+w.before)/receiptsPerWindow), minWindow*3/4) // what lacks a receipt must not fill a window
	w.nextReceipt = w.posted + min(every, o.maxBytes/8)
	var b [FrameOverhead + pingSize]byte
	ping := AppendFrame(b[:0], typePing, func(dst []byte) []byte { return binary.LittleEndian.AppendUint64(dst, receiptFlag|uint64(w.posted)) })
	o.bytes += int64(len(ping))
	o.lanes[lane].add(ping, o.now)
	o.release(lane)
}

// noteReceipt is called when the peer has read up to a position.
func (o *outbox) noteReceipt(position int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if w := &o.window; position > w.read && position <= w.posted {
		w.turn(o.now())
		w.recent = w.recent + position - w.read
		w.read = position
	}
}

// turn begins the next period if the present one is over.
func (w *window) turn(now unit.Millis) {
	switch {
	case now >= w.periodEnd+windowPeriod:
		w.periodEnd = now + windowPeriod
		w.recent = 0
		w.before = 0
	case now >= w.periodEnd:
		w.periodEnd += windowPeriod
		w.before = w.recent
		w.recent = 0
	}
}
