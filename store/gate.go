package store

import (
	"github.com/tidwall/btree"

	"github.com/disqo/disqo/store/planted"
)

// A queue with limits has a gate between its jobs and its consumers. The gate decides whether a job may be delivered now, and
// which one. It is open only at the leader, or at a node that serves its own lists. The leader holds a copy of each job of
// such a queue (protocol_gather.go), so it also sees the leases of earlier leaders.
//
// This file has the limits of the whole queue. groups.go derives from the jobs what the gate must know about them.

// gate is the state of a queue's limits.
type gate struct {
	alarm           // when its waiting consumers or sleeping groups need attention
	queue    *queue // nil when the queue has got other rules
	rules    *Rules
	building bool  // not all jobs of the queue have their standing yet
	now      int64 // the latest time that it has seen, in milliseconds
	next     int64 // RATE allows no delivery before, in nanoseconds
	active   int   // jobs with a slot
	breaker  breaker

	refusedBy Obstacle // what has last kept a job from a consumer,
	refusedAt int64    // and when

	groups   btree.Map[string, *group]
	order    func(a, b uint32) bool // of the jobs in a group
	occupied int                    // groups with jobs
	turn     *group                 // of the ring of groups that may deliver, the next one
	sleeping alarms[*group]         // groups that wait for GROUPRATE, or are empty and remembered for it
}

// gateCost is what Used counts for a gate, in bytes.
const gateCost = 320

// breaker is the state of BREAKER.
type breaker struct {
	failures uint32 // in a row
	until    int64  // the end of the rest, in milliseconds; 0: the queue is open
	trial    uint32 // the job that is tried after the rest; 0: none
}

// gates has the gates of a shard, and their groups.
type gates struct {
	count      int  // of queues with a gate
	inUse      bool // there are gates, or jobs with a standing at a retired one
	alarms     alarms[*gate]
	groups     []*group // by number, from 1 on
	freeGroups []uint32
	places     map[keyName][]int64 // creation times that are held for claims, by queue and group; see holdPlace
	rebuilding bool                // rules have changed, and not all jobs and waiting consumers have seen that
	rebuildAt  int64               // the position where rebuildGates goes on; -1: it is done
	built      []*gate             // those that wait for it
}

// Obstacle is why the queued jobs of a queue or group are not delivered now. The numbers are part of the protocol.
type Obstacle uint8

// The obstacles. Those from ByRest on concern only groups.
const (
	NoObstacle Obstacle = iota
	ByPause
	ByLeader // this node does not lead, or is still collecting the jobs
	ByBreaker
	ByActive
	ByRate
	ByGroups // each group has an obstacle
	ByRest   // NACK GROUP
	ByOrder  // an earlier job of the group is not finished, and not queued
	numObstacles
)

// String returns the name of an obstacle for clients.
func (o Obstacle) String() string {
	if o >= numObstacles {
		return "unknown"
	}
	return [numObstacles]string{"none", "pause", "leader", "breaker", "active", "rate", "groups", "rest", "order"}[o]
}

// setGate makes the gate of a queue fit its new rules. Other rules for groups need a walk through the jobs, and another kind of
// line for them needs a new gate.
func (s *jobTable) setGate(now int64, q *queue, r *Rules) {
	old := q.gate
	if old != nil && r.Limited() && sameLines(r, old.rules) {
		if r.Groups != old.rules.Groups && q.refs > 0 {
			s.beginRebuild(old)
		}
		old.adopt(now, old, r)
		s.gates.alarms.set(old, now)
		return
	}
	if old != nil {
		s.retireGate(old)
	}
	if r.Limited() {
		q.gate = &gate{queue: q, rules: r, now: now, order: s.beforeByPriority}
		if r.Groups.Ordered {
			q.gate.order = s.before
		}
		if old != nil {
			q.gate.adopt(now, old, r)
			q.gate.breaker.trial = 0
		}
		s.gates.count, s.gates.inUse = s.gates.count+1, true
		s.account(&s.usage.Queues, gateCost)
	}
	if changed := old != nil || q.gate != nil; changed && q.refs > 0 {
		if s.beginRebuild(q.gate); q.gate == nil {
			q.unserved = q.waiters.len > 0
		}
	}
}

// sameLines reports whether jobs have the same standing under two rules.
func sameLines(a, b *Rules) bool {
	return a.HasGroups() == b.HasGroups() && a.Groups.Fair == b.Groups.Fair && a.Groups.Ordered == b.Groups.Ordered
}

// beginRebuild makes rebuildGates walk through all jobs. g, which may be nil, stays closed until then.
func (s *jobTable) beginRebuild(g *gate) {
	if s.gates.rebuilding, s.gates.rebuildAt = true, 0; g != nil && !g.building {
		g.building, s.gates.built = true, append(s.gates.built, g)
	}
}

// adopt takes over the rate and the breaker of a gate that had other rules. A lower rate counts from the last delivery.
func (g *gate) adopt(now int64, old *gate, r *Rules) {
	next, b := int64(0), breaker{}
	if old.rules.Rate.Count > 0 && r.Rate.Count > 0 && old.next != 0 {
		next = min(old.next-old.rules.Rate.interval(), now*1e6) + r.Rate.interval()
	}
	if r.Breaker == old.rules.Breaker {
		b = old.breaker
	}
	g.rules, g.next, g.breaker = r, next, b
}

// retireGate takes a gate away from its queue. Its groups go with their last jobs.
func (s *jobTable) retireGate(g *gate) {
	t := &s.gates
	t.count--
	t.inUse = t.count > 0 || t.rebuilding || g.queue.refs > 0
	g.queue.gate, g.queue = nil, nil
	t.alarms.set(g, maxTime)
	s.account(&s.usage.Queues, -gateCost)
	for len(g.sleeping) > 0 {
		s.placeGroup(g.sleeping[len(g.sleeping)-1])
	}
}

// rebuildBatch is how many positions one step of rebuildGates visits.
const rebuildBatch = 2048

// rebuildGates goes on with giving the jobs their standing, after rules have changed.
func (s *jobTable) rebuildGates(now int64, n int) {
	t := &s.gates
	if !t.rebuilding || t.rebuildAt < 0 {
		return
	}
	t.rebuildAt = s.walk(t.rebuildAt, n, func(h uint32) {
		if s.regate(h); s.slots.standing(h) != 0 {
			s.placeGroup(t.groups[s.slots.standing(h)>>groupShift])
		}
	})
	if t.rebuildAt >= 0 {
		return
	}
	for _, g := range t.built {
		if g.building = false; g.queue != nil {
			t.alarms.set(g, now)
		}
	}
	t.built, t.inUse = nil, t.count > 0
}

// nextAtGates returns when tickGates has something to do, in milliseconds, or maxTime.
func (s *jobTable) nextAtGates() int64 {
	if s.gates.rebuilding {
		return s.wheel.cur
	}
	return s.gates.alarms.next()
}

// tickGates serves the consumers that have waited for a limit, at up to n gates. It reports whether more are due.
func (s *Shard) tickGates(now int64, n int, fx *Effects) (more bool) {
	t := &s.gates
	if s.rebuildGates(now, rebuildBatch); t.rebuilding && t.rebuildAt < 0 {
		t.rebuilding = s.serveUnserved(now, n, fx) // queues that have lost their gates
	}
	for ; t.alarms.next() <= now; n-- {
		if n == 0 {
			return true
		}
		g := t.alarms[0]
		s.wakeGroups(now, g, tickStep)
		t.alarms.set(g, g.sleeping.next())
		if g.queue.live {
			s.serveWaiters(now, g.queue, fx)
		}
	}
	return false
}

// gatePoll is how often a gate with waiting consumers checks whether its node has begun to lead, in milliseconds.
const gatePoll = 20

// obstacle returns why a gate lets no job through, and until when at least; maxTime: until a job changes.
func (s *jobTable) obstacle(now int64, g *gate) (why Obstacle, until int64) {
	r := g.rules
	switch {
	case g.building, !s.view.opensGate(r):
		return ByLeader, now + gatePoll
	case now < g.breaker.until:
		return ByBreaker, g.breaker.until
	case g.breaker.trial != 0:
		return ByBreaker, maxTime
	case r.Active > 0 && g.active >= int(r.Active):
		return ByActive, maxTime
	case r.Groups.Fair && g.turn == nil:
		return ByGroups, g.sleeping.next()
	}
	if at := ceilMillis(max(g.next, s.rateStart(r))); at > now {
		return ByRate, at
	}
	return NoObstacle, now
}

// isOpen reports whether a gate lets a job through now. Its queue must have one.
func (s *jobTable) isOpen(now int64, g *gate) bool {
	s.wakeGroups(now, g, 2) // the alarm may be late
	for g.turn == nil && g.sleeping.next() <= now {
		s.wakeGroups(now, g, 1)
	}
	why, _ := s.obstacle(now, g)
	if why != NoObstacle {
		g.refusedBy, g.refusedAt = why, now
	}
	return why == NoObstacle
}

// refusalLasts is for how many milliseconds the statistics name the obstacle that a consumer has met.
const refusalLasts = 20

// armGate sets the alarm of a gate after its waiting consumers have got what they can.
func (s *jobTable) armGate(now int64, g *gate) {
	due := g.sleeping.next()
	if q := g.queue; q.waiters.first != nil && q.hasJobToDeliver() {
		if why, until := s.obstacle(now, g); why != NoObstacle {
			due = min(due, until)
		}
	}
	s.gates.alarms.set(g, due)
}

// alertGate is called when a gate may let a job through from a time on. Changes of all kinds end a lease, so its waiting
// consumers are served by the next Tick.
func (s *jobTable) alertGate(g *gate, due int64) {
	if g.queue != nil && (g.place == 0 || due < g.due) {
		s.gates.alarms.set(g, due)
	}
}

// alertWaiters is alertGate for the present, if that can matter.
func (s *jobTable) alertWaiters(g *gate) {
	if q := g.queue; q != nil && q.waiters.first != nil && !planted.Is(planted.SleepyGate) {
		s.alertGate(g, g.now)
	}
}

// nextJob returns the job that a queue delivers next. Its gate, if it has one, must be open. last says that the consumer takes from
// the back of a list.
func (q *queue) nextJob(last bool) (h uint32) {
	switch g := q.gate; {
	case g != nil && g.rules.Groups.Fair:
		h = g.turn.line.end(last && !g.rules.Groups.Ordered)
	case last:
		h, _ = q.jobs.GetAt(q.jobs.Len() - 1)
	default:
		h, _ = q.jobs.Min()
	}
	return h
}

// passGate counts the delivery of the job that nextJob has returned. The job must leave its queue next.
func (s *jobTable) passGate(now int64, g *gate, h uint32) {
	r := g.rules
	if r.Groups.Rate.Count > 0 {
		g.turn.last = r.Groups.Rate.after(now, g.turn.next(), 0) - r.Groups.Rate.interval()
	}
	if r.Groups.Fair && !planted.Is(planted.GreedyGroup) {
		g.leaveRing(g.turn) // the change of the job puts it at the end
	}
	if r.Rate.Count > 0 {
		g.next = r.Rate.after(now, max(g.next, s.rateStart(r)), r.Burst)
	}
	if g.breaker.until != 0 {
		g.breaker.trial = h
	}
}

// A rate is a virtual schedule, as in the generic cell rate algorithm (ITU-T I.371). Timers and consumers are a little late, so
// a delivery may catch up by a tolerance. The interval is longer by as much, so that no window has too many.

// tolerance returns by how many nanoseconds deliveries may catch up: a hundredth of the window, at most 50 ms.
func (r Rate) tolerance() int64 { return min(int64(r.Seconds)*1e7, 50e6) }

// interval returns the nanoseconds between two deliveries. Two milliseconds of each window are for the clock's resolution.
func (r Rate) interval() int64 {
	window := int64(r.Seconds)*1e9 + r.tolerance() + 2e6
	if planted.Is(planted.FastRate) {
		window /= 2
	}
	return (window + int64(r.Count) - 1) / int64(r.Count)
}

// after returns when the next delivery may begin, if one begins now that was allowed from the time next on.
func (r Rate) after(now, next int64, burst uint32) int64 {
	step := r.interval()
	saved := min(int64(burst), now*1e6/step) * step
	return max(next, now*1e6-r.tolerance()-saved) + step
}

// rateStart returns when this node may begin to deliver, in nanoseconds. It does not know when its predecessor has delivered
// last, so it waits for one interval, up to longestStart.
func (s *jobTable) rateStart(r *Rules) (at int64) {
	if r.KnownSince > s.view.TookOverAt || s.view.TookOverAt == 0 {
		return 0
	}
	for _, rate := range [...]Rate{r.Rate, r.Groups.Rate} {
		if rate.Count > 0 {
			at = max(at, s.view.TookOverAt*1e6+min(rate.interval()+rate.tolerance(), longestStart))
		}
	}
	return at
}

// longestStart is in nanoseconds. If a rate of one job a day closed its queue for a day, daily restarts would let all jobs expire.
const longestStart = 61e9

func ceilMillis(ns int64) int64 { return (ns + 1e6 - 1) / 1e6 }

// noteOutcome tells the breaker that the consumer of a job has succeeded or failed. Call it before the job changes.
func (s *jobTable) noteOutcome(now int64, h uint32, success bool) {
	if s.gates.inUse {
		s.tellBreaker(now, h, success)
	}
}

func (s *jobTable) tellBreaker(now int64, h uint32, success bool) {
	g := s.queues[s.slots.get(h).queue].gate
	if g == nil || g.rules.Breaker.Count == 0 || s.slots.standing(h)&hasSlot == 0 || !s.view.Role.decides() {
		return
	}
	switch b, r := &g.breaker, g.rules.Breaker; {
	case b.until != 0 && b.trial != h: // that delivery began before the rest
	case success:
		*b = breaker{}
		s.alertWaiters(g)
	case b.trial == h || b.failures+1 >= r.Count:
		*b = breaker{until: now + int64(r.Seconds)*1000}
		s.alertWaiters(g)
	default:
		b.failures++
	}
}

// remembers reports whether a gate knows something that must outlast its queue's jobs. g may be nil.
func (g *gate) remembers(now int64) bool {
	if g == nil {
		return false
	}
	r := g.rules.Rate
	refilling := r.Count > 0 && r.after(now, 0, g.rules.Burst) < g.next+r.interval()
	return refilling || now < g.breaker.until || len(g.sleeping) > 0
}

// obstacleOf returns why the queued jobs of a queue are not delivered now.
func (s *jobTable) obstacleOf(now int64, q *queue) (why Obstacle) {
	switch {
	case !q.live || q.jobs.Len() == 0:
		if q.gate != nil && q.gate.breaker.until > now { // the failed jobs may all be backing off
			return ByBreaker
		}
	case q.pause&PauseOut != 0:
		return ByPause
	case q.gate != nil:
		why, _ = s.obstacle(now, q.gate)
		if why == NoObstacle && now < q.gate.refusedAt+refusalLasts { // at a high rate, the gate opens each millisecond
			why = q.gate.refusedBy
		}
	}
	return why
}
