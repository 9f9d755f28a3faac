package queues

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
)

// This file verifies the limiters and their groups.

// groupSums has what a group must count.
type groupSums struct{ jobs, queued, active, resting, inLine int32 }

// verifyLimiters checks that each job has the standing that its state calls for, and that groups and limiters count just that.
func (s *Registry) verifyLimiters() error {
	if !s.limiters.inUse && len(s.limiters.freeGroups) >= len(s.limiters.groups)-1 && s.limiters.count == 0 {
		return nil
	}
	sums := make([]groupSums, len(s.limiters.groups))
	for h := range s.table.Handles {
		if err := s.verifyStanding(h, sums); err != nil {
			return err
		}
	}
	active := map[*limiter]int{}
	ready := map[*limiter]int{}
	for number, grp := range s.limiters.groups {
		if grp == nil {
			continue
		}
		if err := s.verifyGroup(grp, sums[number]); err != nil {
			return err
		}
		active[grp.limiter] += int(grp.active)
		if grp.after != nil {
			ready[grp.limiter]++
		}
	}
	for _, q := range s.queues {
		if q == nil || q.limiter == nil {
			continue
		}
		g := q.limiter
		inRing := 0
		for grp := g.turn; grp != nil && inRing <= ready[g] && (inRing == 0 || grp != g.turn); grp = grp.after {
			inRing++
		}
		if g.active != active[g] || inRing != ready[g] {
			return badQueue(q, "its limiter counts %d of %d slots, and has %d of %d groups in its ring", g.active, active[g], inRing, ready[g])
		}
	}
	return nil
}

func (s *Registry) verifyStanding(h jobid.Handle, sums []groupSums) error {
	j := s.table.Slot(h)
	st := s.table.StandingOf(h)
	g := s.queues[j.Queue()].limiter
	if st == 0 {
		if g != nil && !g.building && j.State() != jobstate.Acked && !s.IsDetached(h) {
			return s.table.BadJob(h, "its queue has a limiter, but it has no group")
		}
		return nil
	}
	number := int(st >> groupShift)
	if number >= len(sums) || s.limiters.groups[number] == nil {
		return s.table.BadJob(h, "its group %d does not exist", number)
	}
	switch own := s.limiters.groups[number].limiter; {
	case own != g && !s.limiters.rebuilding:
		return s.table.BadJob(h, "it belongs to a retired limiter")
	case own == g && st&flagsMask != s.standingOf(h, j, g.rules):
		return s.table.BadJob(h, "it has the standing %b instead of %b", st&flagsMask, s.standingOf(h, j, g.rules))
	}
	sum := &sums[number]
	sum.jobs++
	sum.active += int32(st & hasSlot / hasSlot)
	sum.queued += int32(st & isQueued / isQueued)
	sum.inLine += int32(st & isInLine / isInLine)
	sum.resting += int32(st & restsGroup / restsGroup)
	return nil
}

func (s *Registry) verifyGroup(grp *group, want groupSums) error {
	g := grp.limiter
	have := groupSums{grp.jobs, grp.queued, grp.active, grp.resting, int32(min(grp.line.only, 1))}
	if grp.line.many != nil {
		have.inLine = int32(grp.line.many.Len())
		if last := grp.line.end(atBack); last != 0 && grp.line.last.before(s.rankInGroup(grp, last)) {
			return s.table.BadJob(last, "it ranks later than its group %q allows for", grp.key)
		}
	}
	if listed, _ := g.groups.Get(grp.key); have != want || listed != grp {
		return table.Broken("group %q counts %+v instead of %+v, or is not listed", grp.key, have, want)
	}
	ready := g.rules.Groups.Fair && grp.queued > 0 && s.obstacleOfGroup(grp) == model.NoObstacle
	inRing := grp.after != nil
	asleep := grp.Due() < model.MaxTime
	switch {
	case g.building:
	case inRing && (asleep || !ready), ready && !inRing && !asleep, grp.jobs == 0 && !asleep:
		return table.Broken("group %q: ready %t, in the ring %t, asleep %t, with %+v", grp.key, ready, inRing, asleep, have)
	case asleep && g.Due() > grp.Due():
		return table.Broken("group %q sleeps until %d, but its limiter has no alarm by then", grp.key, grp.Due())
	}
	return nil
}

// verifyAlarm checks a queue with a limiter, jobs to deliver and waiting consumers: Tick serves these as soon as it may.
func (s *Registry) verifyAlarm(q *Queue) error {
	g := q.limiter
	why, until := s.obstacle(g.now, g)
	if why == model.ByLeader || until >= model.MaxTime {
		return nil // the view changes without the shard
	}
	if g.Due() == model.MaxTime || g.Due() > max(until, g.now+limiterPoll) {
		return badQueue(q, "its limiter opens at %d, but has no alarm by then: %+v", until, g.Alarm)
	}
	return nil
}

// limiterBytes returns what Used counts for the rules, limiters and groups of all queues.
func (s *Registry) limiterBytes() (bytes int64) {
	for _, q := range s.names {
		if q.ruled != nil {
			bytes += ruledCost
		}
		if q.limiter != nil {
			bytes += limiterCost
		}
	}
	for _, grp := range s.limiters.groups {
		if grp == nil {
			continue
		}
		bytes += grp.cost()
		if grp.line.many != nil {
			bytes += lineCost
		}
	}
	return bytes
}
