package store

import (
	"github.com/disqo/disqo/store/internal/alarm"
	"github.com/disqo/disqo/store/named"
	"github.com/disqo/disqo/store/planted"
)

// A queue with limits has a limiter between its jobs and its consumers. The limiter decides whether a job may be delivered now, and
// which one. It is open only at the leader, or at a node that serves its own lists. The leader holds a copy of each job of
// such a queue (protocol_gather.go), so it also sees the leases of earlier leaders.
//
// This file has the limits of the whole queue, and queue_breaker.go has BREAKER. queue_obstacle.go says why jobs wait.
// queue_groups.go derives from the jobs what the limiter must know about them.

// limiter is the state of a queue's limits.
type limiter struct {
	alarm.Alarm        // when its waiting consumers or sleeping groups need attention
	queue       *queue // nil when the queue has got other rules
	rules       *Rules
	building    bool  // not all jobs of the queue have their standing yet
	now         int64 // the latest time that it has seen, in milliseconds
	next        int64 // RATE allows no delivery before, in nanoseconds
	recorded    int64 // next, as far as the latest settings.RateUse of this limiter has it
	resumed     int64 // the View.TookOverAt whose predecessor next accounts for
	active      int   // jobs with a slot
	breaker     breaker
	recent      recentObstacle // for the statistics

	groups   named.Table[group]
	order    func(a, b uint32) bool // of the jobs in a group
	occupied int                    // groups with jobs
	turn     *group                 // of the ring of groups that may deliver, the next one
	sleeping alarm.Heap[*group]     // groups that wait for GROUPRATE, or are empty and remembered for it
}

// limiterCost is what Used counts for a limiter, in bytes.
const limiterCost = 336

// limiters has the limiters of a shard, and their groups.
type limiters struct {
	count      int  // of queues with a limiter
	inUse      bool // there are limiters, or jobs with a standing at a retired one
	alarms     alarm.Heap[*limiter]
	groups     []*group // by number, from 1 on
	freeGroups []uint32
	places     map[groupName][]int64 // creation times that are held for claims, by queue and group; see holdPlace
	rebuilding bool                  // rules have changed, and not all jobs and waiting consumers have seen that
	rebuildAt  int64                 // the position where rebuildLimiters goes on; -1: it is done
	built      []*limiter            // those that wait for it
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

// setLimiter makes the limiter of a queue fit its new rules. Other rules for groups need a walk through the jobs, and another kind of
// line for them needs a new limiter.
func (s *queueTable) setLimiter(now int64, q *queue, r *Rules) {
	s.touched.touch(q.num)
	s.askAgain(q)
	old := q.limiter
	if old != nil && r.Limited() && sameLines(r, old.rules) {
		if r.Groups != old.rules.Groups && q.refs > 0 {
			s.beginRebuild(old)
		}
		old.adopt(now, old, r)
		s.alertLimiter(old, old.now)
		return
	}
	if old != nil {
		s.retireLimiter(old)
	}
	if r.Limited() {
		q.limiter = &limiter{queue: q, rules: r, now: now, order: s.beforeByPriority}
		if r.Groups.Ordered {
			q.limiter.order = s.ahead
		}
		if old != nil {
			q.limiter.adopt(now, old, r)
			q.limiter.breaker.trial, q.limiter.breaker.witness = 0, 0
		}
		s.limiters.count, s.limiters.inUse = s.limiters.count+1, true
		s.account(&s.usage.Queues, limiterCost)
	}
	if changed := old != nil || q.limiter != nil; changed && q.refs > 0 {
		if s.beginRebuild(q.limiter); q.limiter == nil {
			q.unserved = q.waiters.len > 0
		}
	}
}

// sameLines reports whether jobs have the same standing under two rules.
func sameLines(a, b *Rules) bool {
	return a.HasGroups() == b.HasGroups() && a.Groups.Fair == b.Groups.Fair && a.Groups.Ordered == b.Groups.Ordered
}

// beginRebuild makes rebuildLimiters walk through all jobs. g, which may be nil, stays closed until then.
func (s *queueTable) beginRebuild(g *limiter) {
	if s.limiters.rebuilding, s.limiters.rebuildAt = true, 0; g != nil && !g.building {
		g.building, s.limiters.built = true, append(s.limiters.built, g)
	}
}

// adopt takes over the rate and the breaker of a limiter that had other rules. A lower rate counts from the last delivery.
func (g *limiter) adopt(now int64, old *limiter, r *Rules) {
	next, b := int64(0), breaker{}
	if old.rules.Rate.Count > 0 && r.Rate.Count > 0 && old.next != 0 {
		next = min(old.next-old.rules.Rate.interval(), now*1e6) + r.Rate.interval()
	}
	if r.Breaker == old.rules.Breaker {
		b = old.breaker
	}
	g.rules, g.next, g.breaker = r, next, b
	g.recorded, g.resumed, g.recent = 0, old.resumed, recentObstacle{}
}

// retireLimiter takes a limiter away from its queue. Its groups go with their last jobs.
func (s *queueTable) retireLimiter(g *limiter) {
	t := &s.limiters
	t.count--
	t.inUse = t.count > 0 || t.rebuilding || g.queue.refs > 0
	g.queue.limiter, g.queue = nil, nil
	t.alarms.Set(g, maxTime)
	s.account(&s.usage.Queues, -limiterCost)
	for len(g.sleeping) > 0 {
		s.placeGroup(g.sleeping[len(g.sleeping)-1])
	}
}

// rebuildBatch is how many positions one step of rebuildLimiters visits.
const rebuildBatch = 2048

// rebuildLimiters goes on with giving the jobs their standing, after rules have changed.
func (s *queueTable) rebuildLimiters(n int) {
	t := &s.limiters
	if !t.rebuilding || t.rebuildAt < 0 {
		return
	}
	t.rebuildAt = s.walk(t.rebuildAt, n, func(h uint32) {
		if s.updateStanding(h); s.slots.standing(h) != 0 {
			s.placeGroup(t.groups[s.slots.standing(h)>>groupShift])
		}
	})
	if t.rebuildAt >= 0 {
		return
	}
	for _, g := range t.built {
		g.building = false
		s.alertLimiter(g, g.now)
	}
	t.built, t.inUse = nil, t.count > 0
}

// nextAtLimiters returns when tickLimiters has something to do, in milliseconds, or maxTime.
func (s *queueTable) nextAtLimiters() int64 {
	if s.limiters.rebuilding {
		return s.wheel.cur
	}
	return s.limiters.alarms.Next()
}

// limiterPoll is how often a limiter with waiting consumers checks whether its node has begun to lead, in milliseconds.
const limiterPoll = 20

// obstacle returns why a limiter lets no job through, and until when at least; maxTime: until a job changes.
func (s *queueTable) obstacle(now int64, g *limiter) (why Obstacle, until int64) {
	r := g.rules
	switch {
	case g.building, !s.view.opensLimiter(r):
		return ByLeader, now + limiterPoll
	case now < g.breaker.until:
		return ByBreaker, g.breaker.until
	case g.breaker.trial != 0:
		return ByBreaker, maxTime
	case r.Active > 0 && g.active >= int(r.Active):
		return ByActive, maxTime
	case r.Groups.Fair && g.turn == nil:
		return ByGroups, g.sleeping.Next()
	}
	if at := ceilMillis(max(s.nextByRate(g), s.rateStart(r))); at > now {
		return ByRate, at
	}
	return NoObstacle, now
}

// isOpen reports whether a limiter lets a job through now. Its queue must have one.
func (s *queueTable) isOpen(now int64, g *limiter) bool {
	s.wakeGroups(now, g, 2) // the alarm may be late
	for g.turn == nil && g.sleeping.Next() <= now {
		s.wakeGroups(now, g, 1)
	}
	why, _ := s.obstacle(now, g)
	g.recent.observe(now, why)
	return why == NoObstacle
}

// armLimiter sets the alarm of a limiter after its waiting consumers have got what they can.
func (s *queueTable) armLimiter(now int64, g *limiter) {
	s.touched.touch(g.queue.num) // the alarm of watchObstacle is replaced
	due := g.sleeping.Next()
	if q := g.queue; q.waiters.first != nil && s.hasJobToDeliver(q) {
		if why, until := s.obstacle(now, g); why != NoObstacle {
			due = min(due, until)
		}
	}
	s.limiters.alarms.Set(g, due)
}

// alertLimiter is called when a limiter may let a job through from a time on. Changes of all kinds end a lease, so its waiting
// consumers are served by the next Tick.
func (s *queueTable) alertLimiter(g *limiter, due int64) {
	if g.queue != nil && due < g.Due() {
		s.limiters.alarms.Set(g, due)
	}
}

// alertWaiters is alertLimiter for the present, if that can matter.
func (s *queueTable) alertWaiters(g *limiter) {
	if q := g.queue; q != nil && q.waiters.first != nil && !planted.Is(planted.SleepyLimiter) {
		s.alertLimiter(g, g.now)
	}
}

// nextJob returns the job that a queue delivers next. Its limiter, if it has one, must be open. last says that the consumer takes from
// the back of a list.
func (q *queue) nextJob(last bool) (h uint32) {
	switch g := q.limiter; {
	case g != nil && g.rules.Groups.Fair:
		h = g.turn.line.end(last && !g.rules.Groups.Ordered)
	case last:
		h, _ = q.jobs.GetAt(q.jobs.Len() - 1)
	default:
		h, _ = q.jobs.Min()
	}
	return h
}

// passLimiter counts the delivery of the job that nextJob or chooseJob has returned. The job must leave its queue next.
func (s *queueTable) passLimiter(now int64, g *limiter, h uint32) {
	r, grp := g.rules, s.limiters.groups[s.slots.standing(h)>>groupShift]
	if r.Groups.Rate.Count > 0 {
		grp.last = r.Groups.Rate.after(now, grp.next(), 0) - r.Groups.Rate.interval()
	}
	if r.Groups.Fair && !planted.Is(planted.GreedyGroup) {
		g.leaveRing(grp) // the change of the job puts it at the end
	}
	if r.Rate.Count > 0 {
		g.next, g.resumed = r.Rate.after(now, s.nextByRate(g), r.Burst), s.view.TookOverAt
	}
	if g.breaker.wary {
		s.passBreaker(&g.breaker, h)
	}
	g.observeDelivery(now, grp)
}

// remembers reports whether a limiter knows something that must outlast its queue's jobs. g may be nil.
func (g *limiter) remembers(now int64) bool {
	if g == nil {
		return false
	}
	r := g.rules.Rate
	refilling := r.Count > 0 && r.after(now, 0, g.rules.Burst) < g.next+r.interval()
	return refilling || now < g.breaker.until || len(g.sleeping) > 0
}
