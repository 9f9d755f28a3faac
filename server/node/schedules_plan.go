package node

import (
	"container/heap"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tidwall/btree"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/cluster/admission"
	"github.com/disqo/disqo/store"
)

// These times are in milliseconds.
const (
	scheduleStep  = 2000   // how much later each further node runs a schedule
	scheduleLate  = 60_000 // a run is missed if the node was not up until so long after it
	scheduleWait  = 3000   // after its start, a node first hears from the others what has run
	scheduleLook  = 60_000 // how often this node looks whether somebody has set the system's clock
	scheduleStall = 1000   // if the process did not run for longer, that was a pause
)

// schedules has the schedules of the cluster, and when they run next. Its times are milliseconds of the system's clock.
type schedules struct {
	cache    timesCache
	warnings *admission.Lines
	due      atomic.Int64 // when runSchedules has something to do, by the node's clock; never if there is nothing

	mu      sync.Mutex
	byName  btree.Map[string, *scheduled]
	queue   scheduleQueue  // those that have a next run, unless it is in flight
	running []*scheduleRun // the runs in flight, oldest first
	ended   bool           // one of them has its result
	since   int64          // when this node may start the first run, by its own clock
	awake   int64          // since when the node runs without a pause, and nobody has set the system's clock
	ahead   int64          // by how much the system's clock was ahead of the node's then
}

// scheduleState is what a listing shows of a schedule.
type scheduleState struct {
	store.Schedule // shares the memory of its strings with the store
	scheduleMeaning
	next    int64 // the time of the next run, or never
	failure error // why the last try of that run has failed here
}

// scheduled is a schedule with the plan of this node. It stays the same object as long as the times stay the same.
type scheduled struct {
	scheduleState
	due   int64        // when this node acts
	index int32        // in the queue; -1: it is not there
	tries uint8        // how often the next run has failed here
	run   *scheduleRun // in flight, or nil
}

// scheduleQueue implements heap.Interface. The schedule that is due first comes first.
type scheduleQueue []*scheduled

func (q scheduleQueue) Len() int { return len(q) }
func (q scheduleQueue) Less(i, j int) bool {
	return q[i].due < q[j].due || q[i].due == q[j].due && q[i].Name < q[j].Name
}
func (q scheduleQueue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].index, q[j].index = int32(i), int32(j)
}
func (q *scheduleQueue) Push(x any) {
	sc := x.(*scheduled)
	sc.index = int32(len(*q))
	*q = append(*q, sc)
}
func (q *scheduleQueue) Pop() any {
	last := (*q)[len(*q)-1]
	(*q)[len(*q)-1] = nil
	*q, last.index = (*q)[:len(*q)-1], -1
	return last
}

// put sets when this node acts for a schedule. With never, the schedule leaves the queue.
func (q *scheduleQueue) put(sc *scheduled, due int64) {
	if sc.index >= 0 {
		heap.Remove(q, int(sc.index))
	}
	if sc.due = due; due != never && sc.run == nil {
		heap.Push(q, sc)
	}
}

func (n *Node) initSchedules() {
	s := &n.schedules
	s.warnings = admission.NewLines(n.peers.bus.Log)
	s.due.Store(never)
	n.wakeSchedules(n.peers.links != nil)
}

// wakeSchedules is called at the start and after a pause. With listen, the node first hears from its peers: they may have
// made runs whose keys are free again by now. The caller holds the mutex.
func (n *Node) wakeSchedules(listen bool) {
	s := &n.schedules
	now, wall := n.clock.Now(), n.clock.System()
	if listen {
		s.since = now + scheduleWait
	}
	if s.awake = wall; s.byName.Len() == 0 {
		s.ahead = wall - now
	}
}

// schedulesStalled is called when the process did not run for some milliseconds.
func (n *Node) schedulesStalled(long int64) {
	if s := &n.schedules; long > scheduleStall {
		s.mu.Lock()
		defer s.mu.Unlock()
		n.wakeSchedules(long > scheduleWait && n.Size() > 1)
		n.noteScheduleDue()
	}
}

// loadSchedules plans all schedules of the log.
func (n *Node) loadSchedules() {
	for i := range n.shards {
		var list []store.Schedule
		n.shards[i].read(func(s *store.Shard) { list = s.Schedules() })
		for _, sc := range list {
			n.scheduleChanged(sc.Name)
		}
	}
	s := &n.schedules
	s.mu.Lock()
	defer s.mu.Unlock()
	n.wakeSchedules(n.peers.links != nil && s.byName.Len() > 0)
	n.noteScheduleDue()
}

// scheduleChanged is called when a schedule was set, was deleted or has run, here or at another node.
func (n *Node) scheduleChanged(name string) {
	s := &n.schedules
	s.mu.Lock() // before the store is read, so that the last caller plans with the latest state
	known := n.storedSchedule(name)
	sc, restore, fresh := n.followStore(known)
	var state scheduleState
	var run *scheduleRun
	if sc != nil {
		state, run = sc.scheduleState, sc.run
	}
	n.noteScheduleDue()
	s.mu.Unlock()
	if run != nil {
		run.cancelIfOvertaken()
	}
	switch {
	case restore:
		n.restoreProgress(known, state.Schedule)
	case fresh && state.times == nil:
		s.warnings.Say(slog.LevelWarn, admission.Known(name), "a schedule cannot be read", "schedule", name,
			"warning", s.cache.unreadable(known.Text))
	case fresh && state.times.Warning() != "":
		s.warnings.Say(slog.LevelWarn, admission.Known(name), "a schedule may not mean what it seems to", "schedule", name,
			"warning", state.times.Warning())
	}
}

// followStore makes the plan agree with what the store knows of a schedule. sc is nil if that is deleted. restore says
// that the store has lost progress that sc still has. fresh says that the schedule is new, or has other times. The caller
// holds the mutex.
func (n *Node) followStore(known store.Schedule) (sc *scheduled, restore, fresh bool) {
	s, wall := &n.schedules, n.clock.System()
	sc, _ = s.byName.Get(known.Name)
	var meaning scheduleMeaning
	if sc != nil && sc.Text == known.Text {
		meaning = sc.scheduleMeaning
	} else if known.Text != "" {
		meaning, _ = s.cache.read(known.Text) // an unreadable one is listed, and can be deleted
	}
	if sc != nil && sc.Text != known.Text && !sameTimes(sc.times, meaning.times) {
		s.queue.put(sc, never)
		s.byName.Delete(sc.Name)
		sc = nil
	}
	switch {
	case known.Text == "":
		return nil, false, false
	case sc == nil:
		if s.byName.Len() == 0 {
			s.ahead = wall - n.clock.Now()
		}
		sc = &scheduled{scheduleState: scheduleState{Schedule: known, scheduleMeaning: meaning}, index: -1}
		s.byName.Set(sc.Name, sc)
		s.plan(sc, wall, wall)
		return sc, false, true
	}
	if restore = known.At != sc.At && furtherThan(sc.Schedule, known); restore {
		known.Ran, known.Runs = sc.Ran, sc.Runs
	}
	changed := known.Ran != sc.Ran || known.Text != sc.Text
	if sc.Schedule, sc.scheduleMeaning = known, meaning; changed {
		s.plan(sc, wall, s.awake)
	}
	return sc, restore, false
}

// furtherThan reports whether a has more of the history of a schedule than b, which was declared later with the same
// times. Before the first run, Ran is the time of the declaration, and the first one counts.
func furtherThan(a, b store.Schedule) bool {
	if b.Runs == 0 {
		return a.Runs > 0 || a.Ran < b.Ran
	}
	return a.Runs >= b.Runs && a.Ran > b.Ran
}

// restoreProgress is called when a schedule was declared again at a node that did not know all of its runs, or not the
// schedule itself. It tells all nodes the progress that this one had, unless the store has changed since it had known.
func (n *Node) restoreProgress(known, had store.Schedule) {
	if had.Runs == 0 { // the other nodes take an earlier time only from a later declaration
		had.At++
	}
	need := reservation{changeSize + len(had.Name) + len(had.Text), aof.Urgent}
	// Without space in the log, another node does it.
	_ = n.apply(n.byQueue([]byte(had.Name)), need, &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
		if s.ScheduleOf(had.Name) == known {
			s.AmendSchedule(now, had, fx)
		}
	})
}

// plan finds the time of the next run. A run is missed if it was long before awake. So one that waits behind others, or
// for its next try, is never missed. The caller holds the mutex.
func (s *schedules) plan(sc *scheduled, wall, awake int64) {
	from := sc.Ran
	if wall < from && sc.after(wall, sc.after(wall, wall)) <= from {
		// The clock was set back. A schedule that runs more often than once in the repeated time goes on; another one would
		// run twice at the same time.
		from = wall
	}
	next := sc.after(from, from)
	if next < awake-scheduleLate && !sc.catchUp {
		next = sc.after(from, awake)
	}
	sc.next, sc.tries, sc.failure = next, 0, nil
	s.queue.put(sc, next)
}

// after returns the first time after t for a schedule that ran at last, never if there is none.
func (sc *scheduleState) after(last, t int64) int64 {
	if t == never || sc.times == nil {
		return never
	}
	next := sc.times.Next(time.UnixMilli(last), time.UnixMilli(t))
	if next.IsZero() {
		return never
	}
	return next.UnixMilli()
}

// noteScheduleDue notes when runSchedules has something to do. The caller holds the mutex.
func (n *Node) noteScheduleDue() {
	s, due, now := &n.schedules, int64(never), n.clock.Now()
	if len(s.queue) > 0 && len(s.running) < runsInFlight {
		due = min(max(s.queue[0].due-n.clock.System()+now, s.since), now+scheduleLook)
	}
	switch {
	case s.ended:
		due = now
	case len(s.running) > 0:
		due = min(due, s.running[0].deadline)
	}
	s.due.Store(due)
	n.timers.reschedule(due)
}

// checkScheduleClock plans everything again if somebody has set the system's clock.
func (n *Node) checkScheduleClock() {
	s := &n.schedules
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byName.Len() == 0 {
		return
	}
	now, wall := n.clock.Now(), n.clock.System()
	if !exceedsSlack(wall - now - s.ahead) {
		return
	}
	before := now + s.ahead
	s.awake, s.ahead = wall, wall-now
	s.byName.Scan(func(_ string, sc *scheduled) bool {
		if sc.next > min(before, wall) { // a run that is due by both clocks stays due
			s.plan(sc, wall, wall)
		}
		return true
	})
	n.noteScheduleDue()
}
