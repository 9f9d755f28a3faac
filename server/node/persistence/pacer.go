package persistence

import (
	"runtime"
	"time"
)

// With one processor, Go looks for network input only when no goroutine can run, or after 10 ms. A compactor that never sleeps would
// therefore allow each client one request in that time. Yielding does not help, because the compactor could still run.

const (
	workSlice   = 500 * time.Microsecond // how long the compactor works between two rests
	restTime    = 2 * time.Millisecond
	quietSlices = 3 // after so many slices without a sign of clients, it stops resting
)

// clientLoad is what clients and other nodes have caused so far, in bytes.
type clientLoad struct {
	received int64 // from the network
	appended int64 // to the AOF
}

// pacer decides when the compactor leaves the processor to clients. The compactor's goroutine owns it.
type pacer struct {
	load func() clientLoad

	seen       clientLoad // at the end of the last slice
	sliceBegan time.Time
	restsLeft  int   // until the node counts as idle
	lead       int64 // bytes that the compactor has handled, minus those that were appended meanwhile
}

// begin is called when the compactor wakes up.
func (p *pacer) begin() { *p = pacer{load: p.load, seen: p.load(), sliceBegan: time.Now()} }

// isRestDue is called after each step, with the bytes that it has handled. The compactor rests only while it is faster than the AOF
// grows, so rests let the AOF grow by at most the size of the work.
func (p *pacer) isRestDue(bytes int64) bool {
	p.lead += bytes
	if time.Since(p.sliceBegan) < workSlice {
		return false
	}
	load := p.load()
	p.lead -= load.appended - p.seen.appended
	p.restsLeft = max(0, p.restsLeft-1)
	if load != p.seen {
		p.restsLeft = quietSlices
	}
	p.seen, p.sliceBegan = load, time.Now()
	return p.restsLeft > 0 && p.lead >= 0
}

func (p *pacer) rest() {
	time.Sleep(restTime)
	p.sliceBegan = time.Now()
}

// pace is called after each step of a rewrite or of thinning, without a lock.
func (c *compactor) pace(bytes int64) {
	if !c.aof.manual && c.pacer.isRestDue(bytes) && runtime.GOMAXPROCS(0) == 1 && !c.isAwaited() {
		c.pacer.rest()
	}
}

// isAwaited reports whether clients cannot go on until the compactor is done.
func (c *compactor) isAwaited() bool {
	return c.generation.Renewing.Load() || c.generation.Log.Full() != nil
}

func (c *compactor) clientLoad() clientLoad {
	load := clientLoad{appended: int64(c.generation.Log.End()) - c.rewritten}
	if received := c.generation.options.Received; received != nil {
		load.received = received()
	}
	return load
}
