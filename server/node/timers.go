package node

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/disqo/disqo/store"
)

const (
	tickBatch    = 256                    // jobs whose timers end under one hold of a lock
	upkeepEvery  = 100 * time.Millisecond // pause between two runs of upkeep
	fullLogRetry = 100 * time.Millisecond // pause between two tries when the log has no space

	// minStall is in milliseconds. If timers run so late, the process did not run for a while: see extendLeases.
	minStall = 250
)

// timers run what is due: the ends of delays, leases and TTLs, and the upkeep. One goroutine sleeps until the next
// timer of any shard. All times are milliseconds of the node's clock.
type timers struct {
	lastUpkeep int64         // when the upkeep last ran
	nextRun    int64         // when RunDue should run next, 0 before the first time
	wakeAt     atomic.Int64  // when the goroutine wakes by itself, or never
	wake       chan struct{} // wakes the goroutine
	calls      chan func()   // runs on the goroutine
	quit       chan struct{} // closed by stop
	quitOnce   sync.Once
	wg         sync.WaitGroup
}

func (t *timers) init() {
	t.wakeAt.Store(never)
	t.wake = make(chan struct{}, 1)
	t.calls = make(chan func())
	t.quit = make(chan struct{})
}

func (t *timers) start(n *Node) { t.wg.Go(func() { t.run(n) }) }

func (t *timers) stop() {
	t.quitOnce.Do(func() { close(t.quit) })
	t.wg.Wait()
}

// reschedule says when the next timer of a shard ends. It wakes the goroutine if that is too early for it.
func (t *timers) reschedule(at int64) {
	if at >= t.wakeAt.Load() || len(t.wake) > 0 {
		return
	}
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

func (t *timers) run(n *Node) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-t.quit:
			return
		case call := <-t.calls:
			call()
		case <-t.wake:
		case <-timer.C:
		}
		timer.Reset(n.RunDue())
	}
}

// RunDue runs what is due now. It returns how long the node can wait until the next call, if no change comes before.
// Start makes a goroutine that calls it. The owner of a Manual node calls it.
func (n *Node) RunDue() time.Duration {
	t, now := &n.timers, n.clock.Now()
	if t.nextRun != 0 && now-t.nextRun > minStall {
		n.extendLeases(t.nextRun, now)
		n.scheduler.Stalled(now-t.nextRun, n.Size() > 1)
	}
	if now-t.lastUpkeep >= upkeepEvery.Milliseconds() {
		n.recordClock(false)
		n.dropIdleQueues()
		n.upkeep()
		n.reportExpired(false)
		n.scheduler.CheckClock()
		t.lastUpkeep = now
	}
	n.scheduler.Run(now)
	wait := t.runDue(n, now)
	t.nextRun = n.clock.Now() + wait.Milliseconds()
	return wait
}

// MoveClock runs all timers that end up to a time, in their order. set sets the clock, which must be the node's own. It
// is for tests that do not want to wait. It returns false if the node is stopped.
func (n *Node) MoveClock(to int64, set func(now int64)) bool {
	done := make(chan struct{})
	move := func() {
		defer close(done)
		for due := n.Due(); due < to; due = n.Due() {
			set(max(due, n.clock.Now()))
			n.RunDue()
		}
		set(to)
		n.RunDue()
	}
	select {
	case n.timers.calls <- move:
		<-done
		return true
	case <-n.timers.quit:
		return false
	}
}

// extendLeases is called when the process did not run from one time to another: it was stopped, the machine slept, or
// there was no free processor. The node could not receive acknowledgements, so leases that ended in that time continue with
// what was left of them.
func (n *Node) extendLeases(from, to int64) {
	n.onEachShard(func(s *store.Shard, _ int64, _ *store.Effects) { s.Stalled(from, to) })
}

// Due returns when RunDue must run next, in milliseconds of the node's clock. The owner of a Manual node asks after
// each change.
func (n *Node) Due() int64 {
	first := n.firstTimer()
	if n.hasUpkeep() {
		first = min(first, n.timers.lastUpkeep+upkeepEvery.Milliseconds())
	}
	return first
}

// runDue runs the timers that have ended, and returns how long to sleep. wakeAt is never while it looks for the next
// timer, so each change that comes in meanwhile wakes the goroutine again.
//
// It returns 0 with work left if schedules or the upkeep are due. So they, and a stop, get their turn however busy the
// timers are.
func (t *timers) runDue(n *Node, now int64) time.Duration {
	for began := now; ; {
		t.wakeAt.Store(never)
		first := n.firstTimer()
		if n.hasUpkeep() {
			first = min(first, now+upkeepEvery.Milliseconds())
		}
		if first > now {
			t.wakeAt.Store(first)
			return time.Duration(min(first-now, math.MaxInt32)) * time.Millisecond
		}
		if !n.fireTimers(now) {
			return fullLogRetry
		}
		if now = n.clock.Now(); n.scheduler.Due() <= now || now-began >= upkeepEvery.Milliseconds() {
			t.wakeAt.Store(now)
			return 0
		}
	}
}

// firstTimer returns when the next timer of any shard ends, or never.
func (n *Node) firstTimer() int64 {
	first := min(n.scheduler.Due(), n.lead.due.Load())
	for i := range n.shards {
		first = min(first, n.shards[i].nextTimer.Load())
	}
	return first
}

// fireTimers runs the timers that end at now or before. It reports false if the log has no space for the changes.
func (n *Node) fireTimers(now int64) bool {
	if n.lead.due.Load() <= now {
		n.workOnLists()
	}
	for i := range n.shards {
		for more := n.shards[i].nextTimer.Load() <= now; more; {
			err := n.apply(&n.shards[i], forJobs(tickBatch), &LogPos{},
				func(s *store.Shard, now int64, fx *store.Effects) { more = s.Tick(now, tickBatch, fx) })
			if err != nil {
				return false
			}
		}
	}
	return true
}
