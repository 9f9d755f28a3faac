package node

import (
	"math"
	"runtime"
	"sync"
	"time"

	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

const (
	tickBatch    = 256                    // jobs whose timers end under one hold of a lock
	fullLogRetry = 100 * time.Millisecond // pause between two tries when the AOF has no space

	// minStall is in milliseconds. If timers run so late, the process did not run for a while: see extendLeases.
	minStall = 250
)

// timers run what is due: the ends of delays, leases and TTLs, and the upkeep. One goroutine sleeps until the next
// timer of any shard. All times are milliseconds of the node's clock.
type timers struct {
	lastUpkeep unit.Millis // when the upkeep last ran
	nextRun    unit.Millis // when RunDue should run next, 0 before the first time
	alarm      *clock.Alarm
	calls      chan func()   // runs on the goroutine
	quit       chan struct{} // closed by stop
	quitOnce   sync.Once
	wg         sync.WaitGroup
}

func (t *timers) init() {
	t.alarm = clock.NewAlarm()
	t.calls = make(chan func())
	t.quit = make(chan struct{})
}

func (t *timers) start(n *Node) { t.wg.Go(func() { t.run(n) }) }

func (t *timers) stop() {
	t.quitOnce.Do(func() { close(t.quit) })
	t.wg.Wait()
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
		case <-t.alarm.Rings():
		case <-timer.C:
		}
		timer.Reset(n.RunDue())
	}
}

// RunDue runs what is due now. It returns how long the node can wait until the next call, if no change comes before.
// Start makes a goroutine that calls it. For a Manual node, the program calls it.
func (n *Node) RunDue() time.Duration {
	t := &n.timers
	now := n.Clock.Now()
	if t.nextRun != 0 && now-t.nextRun > unit.Millis(clock.UpkeepEvery.Milliseconds()) {
		n.Leader.NoteStall(now - t.nextRun)
	}
	if t.nextRun != 0 && now-t.nextRun > minStall {
		n.extendLeases(t.nextRun, now)
		n.Scheduler.Stalled(now-t.nextRun, n.Peers.Size() > 1)
	}
	if now-t.lastUpkeep >= unit.Millis(clock.UpkeepEvery.Milliseconds()) {
		n.upkeep(now)
		t.lastUpkeep = now
	}
	n.resumeWithMajority(now)
	n.Scheduler.Run(now)
	wait := t.runDue(n, now)
	t.nextRun = n.Clock.Now() + unit.Millis(wait.Milliseconds())
	return wait
}

// At the usual pace of the upkeep, moving the clock by a day would take seconds. So MoveClock does it less often.
const (
	movedUpkeepEvery = 2000 // milliseconds
	movedUpkeepShare = 1000 // or after this part of the remaining time, if that is more
)

// MoveClock runs all timers that end up to a time, in their order. set sets the clock, which must be the node's own. It
// is for tests that do not want to wait. It returns false if the node is stopped.
func (n *Node) MoveClock(to unit.Millis, set func(now int64)) bool {
	done := make(chan struct{})
	move := func() {
		defer close(done)
		for due := unit.Millis(0); due < to; {
			upkeepEvery := max(movedUpkeepEvery, (to-n.Clock.Now())/movedUpkeepShare)
			due = min(to, n.firstTimer(), max(n.Due(), n.timers.lastUpkeep+upkeepEvery))
			set(int64(max(due, n.Clock.Now())))
			n.timers.nextRun = 0 // this was no stall
			n.RunDue()
		}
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
func (n *Node) extendLeases(from, to unit.Millis) {
	n.Shards.OnEach(func(s *store.Shard, _ unit.Millis, _ *model.Effects) { s.Table.Stalled(from, to) })
}

// Due returns when RunDue must run next, in milliseconds of the node's clock. The owner of a Manual node asks after
// each change.
func (n *Node) Due() unit.Millis {
	first := n.firstTimer()
	if n.HasUpkeep() {
		first = min(first, n.timers.lastUpkeep+unit.Millis(clock.UpkeepEvery.Milliseconds()))
	}
	return first
}

// runDue runs the timers that have ended, and returns how long to sleep. The alarm is idle while it looks for the next
// timer, so each change that comes in meanwhile wakes the goroutine again.
//
// It returns 0 with work left if schedules or the upkeep are due. So they, and a stop, get their turn however busy the
// timers are.
func (t *timers) runDue(n *Node, now unit.Millis) time.Duration {
	for began := n.Clock.Now(); ; {
		t.alarm.Plan(clock.Never)
		first := n.firstTimer()
		if n.HasUpkeep() {
			first = min(first, now+unit.Millis(clock.UpkeepEvery.Milliseconds()))
		}
		if first > now {
			t.alarm.Plan(first)
			return time.Duration(min(first-now, math.MaxInt32)) * time.Millisecond
		}
		if !n.fireTimers(now) {
			return fullLogRetry
		}
		now = n.Clock.Now()
		if n.Scheduler.Due() <= now || now-began >= unit.Millis(clock.UpkeepEvery.Milliseconds()) {
			t.alarm.Plan(now)
			return 0
		}
	}
}

// firstTimer returns when the next timer of any shard ends, or never.
func (n *Node) firstTimer() unit.Millis {
	first := min(n.Scheduler.Due(), n.Leader.Due(), n.Rounds.Due(), n.Shards.TurnsDue())
	for _, sh := range n.Shards.All() {
		first = min(first, sh.NextTimer())
	}
	return first
}

// fireTimers runs timers that end at now or before: one batch of each shard, so that a backlog holds up neither the other shards nor
// the election. It reports false if the AOF has no space for the changes.
func (n *Node) fireTimers(now unit.Millis) bool {
	if n.Rounds.Due() <= now {
		n.Rounds.Run()
	}
	if n.Leader.Due() <= now {
		n.Leader.Work()
	}
	if n.Shards.TurnsDue() <= now {
		n.Shards.GiveTurns(tickBatch)
	}
	for _, sh := range n.Shards.All() {
		if sh.NextTimer() > now {
			continue
		}
		more := false
		err := n.Shards.Apply(sh, shards.ForJobs(tickBatch), &shards.AOFPos{},
			func(s *store.Shard, now unit.Millis, fx *model.Effects) { more = s.Tick(now, tickBatch, fx) })
		if err != nil {
			return false
		}
		if more {
			runtime.Gosched() // lets clients run while the lock is free
		}
	}
	return true
}
