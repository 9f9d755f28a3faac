package queues

import (
	"github.com/disqo/disqo/store/internal/alarm"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/named"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
)

// A queue with limits has a limiter between its jobs and its consumers. The limiter decides whether a job may be delivered now, and
// which one. It is open only at the leader, or at a node that serves its own lists. The leader holds a copy of each job of
// such a queue (protocol/leader_gather.go), so it also sees the leases of earlier leaders.
//
// This file has the limits of the whole queue, and breaker.go has BREAKER. obstacle.go says why jobs wait.
// groups.go derives from the jobs what the limiter must know about them.

// limiter is the state of a queue's limits.
type limiter struct {
	alarm.Alarm        // when its waiting consumers or sleeping groups need attention
	queue       *Queue // nil when the queue has got other rules
	rules       *model.Rules
	building    bool        // not all jobs of the queue have their standing yet
	now         unit.Millis // the latest time that it has seen, in milliseconds
	next        int64       // RATE allows no delivery before, in nanoseconds
	recorded    int64       // next, as far as the latest settings.RateUse of this limiter has it
	resumed     unit.Millis // the View.TookOverAt whose predecessor next accounts for
	active      int         // jobs with a slot
	breaker     breaker
	recent      recentObstacle // for the statistics

	groups   named.Table[group]
	order    func(a, b jobid.Handle) bool // of the jobs in a group
	occupied int                          // groups with jobs
	turn     *group                       // of the ring of groups that may deliver, the next one
	sleeping alarm.Heap[*group]           // groups that wait for GROUPRATE, or are empty and remembered for it
}

// limiterCost is what Used counts for a limiter, in bytes.
const limiterCost = 352

// limiters has the limiters of a shard, and their groups.
type limiters struct {
	count      int  // of queues with a limiter
	inUse      bool // there are limiters, or jobs with a standing at a retired one
	alarms     alarm.Heap[*limiter]
	groups     []*group // by number, from 1 on
	freeGroups []uint32
	places     map[groupName][]unit.Nanos // creation times that are held for claims, by queue and group; see ReservePlace
	rebuilding bool                       // rules have changed, and not all jobs and waiting consumers have seen that
	rebuilt    model.Cursor               // how far rebuildLimiters is
	built      []*limiter                 // those that wait for it
}

// setLimiter makes the limiter of a queue fit its new rules. Other rules for groups need a walk through the jobs, and another kind of
// line for them needs a new limiter.
func (s *Registry) setLimiter(now unit.Millis, q *Queue, r *model.Rules) {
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
			q.limiter.order = s.table.Ahead
		}
		if old != nil {
			q.limiter.adopt(now, old, r)
			q.limiter.breaker.trial = 0
			q.limiter.breaker.witness = 0
		}
		s.limiters.count++
		s.limiters.inUse = true
		s.table.AccountQueues(limiterCost)
	}
	if changed := old != nil || q.limiter != nil; changed && q.refs > 0 {
		s.beginRebuild(q.limiter)
		if q.limiter == nil {
			q.unserved = q.waiters.len > 0
		}
	}
}

// sameLines reports whether jobs have the same standing under two rules.
func sameLines(a, b *model.Rules) bool {
	return a.HasGroups() == b.HasGroups() && a.Groups.Fair == b.Groups.Fair && a.Groups.Ordered == b.Groups.Ordered
}

// beginRebuild makes rebuildLimiters walk through all jobs. g, which may be nil, stays closed until then.
func (s *Registry) beginRebuild(g *limiter) {
	s.limiters.rebuilding = true
	s.limiters.rebuilt = model.Cursor{}
	if g != nil && !g.building {
		g.building = true
		s.limiters.built = append(s.limiters.built, g)
	}
}

// adopt takes over the rate and the breaker of a limiter that had other rules. A lower rate counts from the last delivery.
func (g *limiter) adopt(now unit.Millis, old *limiter, r *model.Rules) {
	next := int64(0)
	b := breaker{}
	if old.rules.Rate.Count > 0 && r.Rate.Count > 0 && old.next != 0 {
		next = min(old.next-old.rules.Rate.Interval(), int64(now*1e6)) + r.Rate.Interval()
	}
	if r.Breaker == old.rules.Breaker {
		b = old.breaker
	}
	g.rules = r
	g.next = next
	g.breaker = b
	g.recorded = 0
	g.resumed = old.resumed
	g.recent = recentObstacle{}
}

// retireLimiter takes a limiter away from its queue. Its groups go with their last jobs.
func (s *Registry) retireLimiter(g *limiter) {
	t := &s.limiters
	t.count--
	t.inUse = t.count > 0 || t.rebuilding || g.queue.refs > 0
	g.queue.limiter = nil
	g.queue = nil
	t.alarms.Set(g, model.MaxTime)
	s.table.AccountQueues(-limiterCost)
	for len(g.sleeping) > 0 {
		s.placeGroup(g.sleeping[len(g.sleeping)-1])
	}
}

// rebuildBatch is how many positions one step of rebuildLimiters visits.
const rebuildBatch = 2048

// rebuildLimiters goes on with giving the jobs their standing, after rules have changed.
func (s *Registry) rebuildLimiters(n int) {
	t := &s.limiters
	if !t.rebuilding || t.rebuilt.Done() {
		return
	}
	for h := range s.table.Walk(t.rebuilt.For(n)) {
		s.updateStanding(h)
		if s.table.StandingOf(h) != 0 {
			s.placeGroup(t.groups[s.table.StandingOf(h)>>groupShift])
		}
	}
	if !t.rebuilt.Done() {
		return
	}
	for _, g := range t.built {
		g.building = false
		s.alertLimiter(g, g.now)
	}
	t.built = nil
	t.inUse = t.count > 0
}

// NextAtLimiters returns when ContinueRebuild or WakeLimiters has something to do, in milliseconds, or MaxTime.
func (s *Registry) NextAtLimiters() unit.Millis {
	if s.limiters.rebuilding {
		return s.table.TimerTime()
	}
	return s.limiters.alarms.Next()
}

// limiterPoll is how often a limiter with waiting consumers checks whether its node has begun to lead, in milliseconds.
const limiterPoll = 20

// obstacle returns why a limiter lets no job through, and until when at least; MaxTime: until a job changes.
func (s *Registry) obstacle(now unit.Millis, g *limiter) (why model.Obstacle, until unit.Millis) {
	r := g.rules
	switch {
	case g.building, !s.table.View().OpensLimiter(r), s.RoleFor(g.queue) == model.Elect:
		return model.ByLeader, now + limiterPoll
	case now < g.breaker.until:
		return model.ByBreaker, g.breaker.until
	case g.breaker.trial != 0:
		return model.ByBreaker, model.MaxTime
	case r.Active > 0 && g.active >= int(r.Active):
		return model.ByActive, model.MaxTime
	case r.Groups.Fair && g.turn == nil:
		return model.ByGroups, g.sleeping.Next()
	}
	if at := ceilMillis(max(s.nextByRate(g), s.rateStart(r))); at > now {
		return model.ByRate, at
	}
	return model.NoObstacle, now
}

// isOpen reports whether a limiter lets a job through now. Its queue must have one.
func (s *Registry) isOpen(now unit.Millis, g *limiter) bool {
	s.wakeGroups(now, g, 2) // the alarm may be late
	for g.turn == nil && g.sleeping.Next() <= now {
		s.wakeGroups(now, g, 1)
	}
	why, _ := s.obstacle(now, g)
	g.recent.observe(now, why)
	return why == model.NoObstacle
}

// ArmLimiter sets the alarm of a limiter after its waiting consumers have got what they can.
func (s *Registry) ArmLimiter(now unit.Millis, q *Queue) {
	g := q.limiter
	s.touched.touch(q.num) // the alarm of watchObstacle is replaced
	due := g.sleeping.Next()
	if q.waiters.first != nil && s.HasJobToDeliver(q) {
		if why, until := s.obstacle(now, g); why != model.NoObstacle {
			due = min(due, until)
		}
	}
	s.limiters.alarms.Set(g, due)
}

// alertLimiter is called when a limiter may let a job through from a time on. Changes of all kinds end a lease, so its waiting
// consumers are served by the next Tick.
func (s *Registry) alertLimiter(g *limiter, due unit.Millis) {
	if g.queue != nil && due < g.Due() {
		s.limiters.alarms.Set(g, due)
	}
}

// alertWaiters makes the next Tick serve the waiting consumers of a limiter, if there are any.
func (s *Registry) alertWaiters(g *limiter) {
	if q := g.queue; q != nil && q.waiters.first != nil && !planted.Is(planted.SleepyLimiter) {
		s.alertLimiter(g, g.now)
	}
}

// PassLimiter counts the delivery of the job that nextJob or chooseJob has returned. The job must leave its queue next.
func (s *Registry) PassLimiter(now unit.Millis, q *Queue, h jobid.Handle) {
	g := q.limiter
	r := g.rules
	grp := s.limiters.groups[s.table.StandingOf(h)>>groupShift]
	if r.Groups.Rate.Count > 0 {
		grp.last = r.Groups.Rate.After(now, grp.next(), 0) - r.Groups.Rate.Interval()
	}
	if r.Groups.Fair && !planted.Is(planted.GreedyGroup) {
		g.leaveRing(grp) // the change of the job puts it at the end
	}
	if r.Rate.Count > 0 {
		g.next = r.Rate.After(now, s.nextByRate(g), r.Burst)
		g.resumed = s.table.View().TookOverAt
	}
	if g.breaker.wary {
		s.passBreaker(&g.breaker, h)
	}
	g.observeDelivery(now, grp)
}

// remembers reports whether a limiter knows something that must outlast its queue's jobs. g may be nil.
func (g *limiter) remembers(now unit.Millis) bool {
	if g == nil {
		return false
	}
	r := g.rules.Rate
	refilling := r.Count > 0 && r.After(now, 0, g.rules.Burst) < g.next+r.Interval()
	return refilling || now < g.breaker.until || len(g.sleeping) > 0
}

// Limited reports whether the queue has a limiter, and so is served by the leader.
func (q *Queue) Limited() bool { return q.limiter != nil }

// HasLimiters reports whether any job may belong to a limiter.
func (s *Registry) HasLimiters() bool { return s.limiters.inUse }

// ContinueRebuild applies changed rules to further jobs. It reports whether only the waiters of UnservedQueues are left to see the
// change. The caller serves them, and then calls EndRebuild.
func (s *Registry) ContinueRebuild() bool {
	s.rebuildLimiters(rebuildBatch)
	return s.limiters.rebuilding && s.limiters.rebuilt.Done()
}

// EndRebuild notes that all jobs and waiters have seen the present rules.
func (s *Registry) EndRebuild() { s.limiters.rebuilding = false }

// Rebuilding reports whether some jobs or waiters have not seen the present rules yet.
func (s *Registry) Rebuilding() bool { return s.limiters.rebuilding }

// WakeLimiters handles up to n limiters whose alarm is due, and reports whether more are. It wakes up to so many groups of each, and
// calls serve with its queue.
func (s *Registry) WakeLimiters(now unit.Millis, n, groups int, serve func(*Queue)) (more bool) {
	t := &s.limiters
	for ; t.alarms.Next() <= now; n-- {
		if n == 0 {
			return true
		}
		g := t.alarms[0]
		s.touched.touch(g.queue.num)
		s.wakeGroups(now, g, groups)
		t.alarms.Set(g, g.sleeping.Next())
		if g.queue.live {
			serve(g.queue)
		}
	}
	return false
}
