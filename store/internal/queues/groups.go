package queues

import (
	"github.com/disqo/disqo/store/internal/alarm"
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/line"
	"github.com/disqo/disqo/store/internal/memory"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Each unfinished job of a queue with a limiter belongs to a group: by its key if the rules tell groups apart, else to the one
// without a key. After each change of a job, updateStanding derives its standing from its state, and adjusts the group by the
// difference. No command counts a slot itself, so none can leak.
//
// The groups that may deliver stand in a ring, and take turns. A blocked group is not in the ring, so nothing is scanned.

const (
	hasSlot    table.Standing = 1 << iota // a consumer has it, at whatever node
	isQueued                              // it is in the queue here
	isInLine                              // it is in group.line
	restsGroup                            // it backs off after NACK GROUP

	groupShift = 4
	flagsMask  = 1<<groupShift - 1
)

// standingCost is what Used counts for a job with a standing, in bytes: that, and its place in a line.
const standingCost = 10

// group has the jobs of a queue with the same key.
type group struct {
	alarm.Alarm          // in limiter.sleeping
	limiter              *limiter
	key                  string
	before, after        *group    // in the ring; nil: it is not there
	line                 groupLine // with FAIR its queued jobs in order of delivery; with ORDERED all that can still be delivered
	last                 int64     // when its last delivery was due by GROUPRATE, in nanoseconds; 0: never
	number               uint32
	jobs, queued, active int32
	resting              int32 // jobs with RestsGroup
}

// next returns when GROUPRATE allows the next delivery, in nanoseconds.
func (grp *group) next() int64 {
	if r := grp.limiter.rules.Groups.Rate; r.Count > 0 && grp.last != 0 {
		return grp.last + r.Interval()
	}
	return 0
}

// cost returns what Used counts for a group, in bytes.
func (grp *group) cost() int64 { return 212 + memory.StringCost(len(grp.key)) }

// groupLine is a line that needs no memory of its own for a single job. Many groups never have more.
type groupLine struct {
	only jobid.Handle
	many *line.Line
	last Rank // no job in it ranks later. A job that does is appended without reading the others, which are rarely cached.
}

// The values of the argument last.
const (
	atBack  = true
	atFront = false
)

// end returns the first job of a line, or the last one; 0 if it is empty.
func (l *groupLine) end(last bool) (h jobid.Handle) {
	switch {
	case l.many == nil:
		return l.only
	case last:
		h, _ = l.many.GetAt(l.many.Len() - 1)
	default:
		h, _ = l.many.Min()
	}
	return h
}

// lineCost is what Used counts for a line with several jobs, besides these.
const lineCost = 130

// rankInGroup returns the rank of a job in the line of its group. ORDERED ignores priorities.
func (s *Registry) rankInGroup(grp *group, h jobid.Handle) Rank {
	if grp.limiter.rules.Groups.Ordered {
		return Rank{wire.DefaultPriority, s.table.PlaceOf(h)}
	}
	return s.rankOf(h)
}

func (s *Registry) joinLine(grp *group, h jobid.Handle) {
	l := &grp.line
	r := s.rankInGroup(grp, h)
	if l.many == nil && l.only == 0 {
		l.only = h
		l.last = r
		return
	}
	if l.many == nil {
		l.many = line.NewShort(grp.limiter.order)
		l.many.Load(l.only)
		l.only = 0
		s.table.AccountQueues(lineCost)
	}
	if l.last.before(r) {
		l.last = r
		l.many.Append(h)
	} else {
		l.many.Load(h)
	}
}

func (l *groupLine) leave(h jobid.Handle) {
	if l.many == nil {
		l.only = 0
	} else {
		l.many.Delete(h)
	}
}

// jobsOf returns the number of unfinished jobs with a key.
func (g *limiter) jobsOf(key []byte) int64 {
	if grp, ok := g.groups.Get(string(key)); ok {
		return int64(grp.jobs)
	}
	return 0
}

// updateStanding brings the standing of a job up to date. It may be called again at any time.
func (s *Registry) updateStanding(h jobid.Handle) {
	j := s.table.Slot(h)
	st := s.table.StandingOf(h)
	g := s.queues[j.Queue()].limiter
	if j.State() == jobstate.Acked || s.IsDetached(h) {
		g = nil
	}
	if st != 0 && s.limiters.groups[st>>groupShift].limiter != g {
		s.DropStanding(h)
		st = 0
	}
	if g == nil {
		return
	}
	flags := s.standingOf(h, j, g.rules)
	if st == 0 {
		s.restand(h, s.joinGroup(g, h), 0, flags)
	} else if st&flagsMask != flags {
		s.restand(h, s.limiters.groups[st>>groupShift], st&flagsMask, flags)
	}
}

// DropStanding takes a job out of its group, if it has one. That must precede a change of what orders the group's line.
func (s *Registry) DropStanding(h jobid.Handle) {
	st := s.table.StandingOf(h)
	if st == 0 {
		return
	}
	grp := s.limiters.groups[st>>groupShift]
	grp.jobs--
	if grp.jobs == 0 {
		grp.limiter.occupied--
	}
	s.restand(h, grp, st&flagsMask, 0)
	s.table.SetStanding(h, 0)
	s.table.AccountJobs(-standingCost)
}

// standingOf returns the flags that the state of a job calls for.
func (s *Registry) standingOf(h jobid.Handle, j *table.Slot, r *model.Rules) (st table.Standing) {
	if j.State() == jobstate.Queued {
		st = isQueued
		if r.Groups.Fair {
			st |= isInLine
		}
		return st
	}
	if j.State() == jobstate.Dead || j.IsSpent() {
		return 0
	}
	switch {
	case j.Retry() == 0:
	case j.BacksOff():
		if s.table.Attributes(h).RestsGroup() {
			st = restsGroup
		}
		if planted.Is(planted.LeakedSlot) {
			st |= hasSlot
		}
	case j.State() == jobstate.Leased, j.State() == jobstate.CopyLeased && !planted.Is(planted.UnseenLease):
		st = hasSlot
	}
	keepsPlace := st == hasSlot || !planted.Is(planted.Overtaking)
	if r.Groups.Ordered && keepsPlace && !s.standsAside(h) {
		st |= isInLine
	}
	return st
}

// joinGroup adds a job to its group, and makes that if needed.
func (s *Registry) joinGroup(g *limiter, h jobid.Handle) *group {
	var key []byte
	if a := s.table.Attributes(h); a != nil && g.rules.HasGroups() {
		key = s.table.GroupKey(a)
	}
	grp, found := g.groups.Get(string(key))
	if !found {
		grp = &group{limiter: g, key: string(key)}
		s.numberGroup(grp)
		g.groups.Set(grp.key, grp)
		s.table.AccountQueues(grp.cost())
	}
	grp.jobs++
	if grp.jobs == 1 {
		g.occupied++
	}
	s.table.AccountJobs(standingCost)
	return grp
}

func (s *Registry) numberGroup(grp *group) {
	t := &s.limiters
	if k := len(t.freeGroups) - 1; k >= 0 {
		grp.number = t.freeGroups[k]
		t.freeGroups = t.freeGroups[:k]
		t.groups[grp.number] = grp
		return
	}
	if len(t.groups) == 0 {
		t.groups = append(t.groups, nil)
	}
	grp.number = uint32(len(t.groups))
	t.groups = append(t.groups, grp)
}

// forgetGroup removes a group without jobs.
func (s *Registry) forgetGroup(grp *group) {
	t := &s.limiters
	grp.limiter.groups.Delete(grp.key)
	t.groups[grp.number] = nil
	t.freeGroups = append(t.freeGroups, grp.number)
	if len(t.freeGroups) == len(t.groups)-1 && len(t.groups) > table.SlabSlots {
		t.groups = nil
		t.freeGroups = nil
	}
	s.table.AccountQueues(-grp.cost())
	if grp.line.many != nil {
		s.table.AccountQueues(-lineCost)
	}
}

// restand changes the flags of a job in a group.
func (s *Registry) restand(h jobid.Handle, grp *group, from, to table.Standing) {
	s.table.SetStanding(h, table.Standing(grp.number)<<groupShift|to)
	change := func(flag table.Standing) int32 { return (int32(to&flag) - int32(from&flag)) / int32(flag) }
	g := grp.limiter
	slots := change(hasSlot)
	g.active += int(slots)
	grp.active += slots
	grp.queued = grp.queued + change(isQueued)
	grp.resting = grp.resting + change(restsGroup)
	switch change(isInLine) {
	case 1:
		s.joinLine(grp, h)
	case -1:
		grp.line.leave(h)
	}
	trialEnds := g.breaker.trial == h && to&hasSlot == 0
	if trialEnds {
		g.breaker.trial = 0
	}
	if g.breaker.witness == h && to&hasSlot == 0 {
		g.breaker.witness = 0
	}
	freesSlot := slots < 0 && g.rules.Active > 0
	offersJob := change(isQueued) > 0 && !g.rules.Groups.Fair
	if trialEnds || freesSlot || offersJob {
		s.alertWaiters(g)
	}
	s.placeGroup(grp)
}

// obstacleOfGroup returns why a group with queued jobs does not deliver, apart from GROUPRATE.
func (s *Registry) obstacleOfGroup(grp *group) model.Obstacle {
	switch r := &grp.limiter.rules.Groups; {
	case grp.resting > 0:
		return model.ByRest
	case r.Active > 0 && grp.active >= int32(r.Active):
		return model.ByActive
	case r.Ordered && s.awaitsEarlier(grp):
		return model.ByOrder
	}
	return model.NoObstacle
}

// placeGroup puts a group that has changed where it belongs: into the ring, among the sleeping ones, or nowhere.
func (s *Registry) placeGroup(grp *group) {
	g := grp.limiter
	r := &g.rules.Groups
	ready := r.Fair && grp.queued > 0 && s.obstacleOfGroup(grp) == model.NoObstacle
	due := unit.Millis(0)
	switch {
	case grp.next() == 0 || g.queue == nil:
	case ready:
		due = ceilMillis(grp.next())
	case grp.jobs == 0: // until then, a new group could deliver earlier than this one
		due = ceilMillis(grp.next() + r.Rate.Tolerance())
	}
	if due > g.now {
		g.leaveRing(grp)
		g.sleeping.Set(grp, due)
		s.alertLimiter(g, due)
		return
	}
	g.sleeping.Set(grp, model.MaxTime)
	switch {
	case !ready:
		g.leaveRing(grp)
		if grp.jobs == 0 {
			s.forgetGroup(grp)
		}
	case grp.after == nil:
		g.joinRing(grp)
		s.alertWaiters(g)
	}
}

// wakeGroups ends the sleep of up to n groups whose time has come.
func (s *Registry) wakeGroups(now unit.Millis, g *limiter, n int) {
	for g.now = max(g.now, now); n > 0 && g.sleeping.Next() <= now; n-- {
		s.placeGroup(g.sleeping[0])
	}
}

// joinRing gives a group the last turn.
func (g *limiter) joinRing(grp *group) {
	if g.turn == nil {
		g.turn = grp
		grp.before = grp
		grp.after = grp
		return
	}
	grp.before = g.turn.before
	grp.after = g.turn
	grp.before.after = grp
	g.turn.before = grp
}

// leaveRing takes a group out of the ring, if it is there.
func (g *limiter) leaveRing(grp *group) {
	switch {
	case grp.after == nil:
		return
	case grp.after == grp:
		g.turn = nil
	case g.turn == grp:
		g.turn = grp.after
	}
	grp.before.after = grp.after
	grp.after.before = grp.before
	grp.before = nil
	grp.after = nil
}

// Groups calls yield with up to n groups of a queue that have jobs, in the order of their keys from a key on. It returns the key
// to go on with; more is false at the end.
func (s *Registry) Groups(now unit.Millis, name []byte, from string, n int, yield func(model.GroupStat)) (next string, more bool) {
	q := s.Lookup(name)
	if q == nil || !q.Rules().HasGroups() {
		return "", false
	}
	ofQueue := s.obstacleOf(now, q)
	q.limiter.groups.Ascend(from, func(key string, grp *group) bool {
		next = key
		more = n == 0
		if more {
			return false
		}
		n--
		if grp.jobs > 0 {
			yield(model.GroupStat{Key: key, Jobs: int(grp.jobs), Queued: int(grp.queued), Active: int(grp.active), Obstacle: s.whyGroupWaits(now, grp, ofQueue)})
		}
		return true
	})
	return next, more
}

// whyGroupWaits returns the obstacle of a group, or else that of its queue.
func (s *Registry) whyGroupWaits(now unit.Millis, grp *group, ofQueue model.Obstacle) model.Obstacle {
	if grp.queued == 0 {
		return model.NoObstacle
	}
	switch own := s.obstacleOfGroup(grp); {
	case own != model.NoObstacle:
		return own
	case ceilMillis(grp.next()) > now:
		return model.ByRate
	case ofQueue == model.ByGroups:
		return model.NoObstacle
	}
	return ofQueue
}
