package store

// This file verifies the gates and their groups.

// groupSums has what a group must count.
type groupSums struct{ jobs, queued, active, resting, inLine int32 }

// verifyGates checks that each job has the standing that its state calls for, and that groups and gates count just that.
func (s *Shard) verifyGates() error {
	if !s.gates.inUse && len(s.gates.freeGroups) >= len(s.gates.groups)-1 && s.gates.count == 0 {
		return nil
	}
	sums := make([]groupSums, len(s.gates.groups))
	for h := range s.slots.all {
		if err := s.verifyStanding(h, sums); err != nil {
			return err
		}
	}
	active, ready := map[*gate]int{}, map[*gate]int{}
	for number, grp := range s.gates.groups {
		if grp == nil {
			continue
		}
		if err := s.verifyGroup(grp, sums[number]); err != nil {
			return err
		}
		if active[grp.gate] += int(grp.active); grp.after != nil {
			ready[grp.gate]++
		}
	}
	for _, q := range s.queues {
		if q == nil || q.gate == nil {
			continue
		}
		g, inRing := q.gate, 0
		for grp := g.turn; grp != nil && inRing <= ready[g] && (inRing == 0 || grp != g.turn); grp = grp.after {
			inRing++
		}
		if g.active != active[g] || inRing != ready[g] {
			return badQueue(q, "its gate counts %d of %d slots, and has %d of %d groups in its ring", g.active, active[g], inRing, ready[g])
		}
	}
	return nil
}

func (s *Shard) verifyStanding(h uint32, sums []groupSums) error {
	j, st := s.slots.get(h), s.slots.standing(h)
	g := s.queues[j.queue].gate
	if st == 0 {
		if g != nil && !g.building && j.state != Acked {
			return s.badJob(h, "its queue has a gate, but it has no group")
		}
		return nil
	}
	number := int(st >> groupShift)
	if number >= len(sums) || s.gates.groups[number] == nil {
		return s.badJob(h, "its group %d does not exist", number)
	}
	switch own := s.gates.groups[number].gate; {
	case own != g && !s.gates.rebuilding:
		return s.badJob(h, "it belongs to a retired gate")
	case own == g && st&flagsMask != s.standingOf(h, j, g.rules):
		return s.badJob(h, "it has the standing %b instead of %b", st&flagsMask, s.standingOf(h, j, g.rules))
	}
	sum := &sums[number]
	sum.jobs++
	sum.active += int32(st & hasSlot / hasSlot)
	sum.queued += int32(st & isQueued / isQueued)
	sum.inLine += int32(st & isInLine / isInLine)
	sum.resting += int32(st & restsGroup / restsGroup)
	return nil
}

func (s *Shard) verifyGroup(grp *group, want groupSums) error {
	g := grp.gate
	have := groupSums{grp.jobs, grp.queued, grp.active, grp.resting, int32(min(grp.line.only, 1))}
	if grp.line.many != nil {
		have.inLine = int32(grp.line.many.Len())
		if last := grp.line.end(true); last != 0 && grp.line.last.before(s.rankInGroup(grp, last)) {
			return s.badJob(last, "it ranks later than its group %q allows for", grp.key)
		}
	}
	if listed, _ := g.groups.Get(grp.key); have != want || listed != grp {
		return broken("group %q counts %+v instead of %+v, or is not listed", grp.key, have, want)
	}
	ready := g.rules.Groups.Fair && grp.queued > 0 && s.obstacleOfGroup(grp) == NoObstacle
	inRing, asleep := grp.after != nil, grp.place != 0
	switch {
	case g.building:
	case inRing && (asleep || !ready), ready && !inRing && !asleep, grp.jobs == 0 && !asleep:
		return broken("group %q: ready %t, in the ring %t, asleep %t, with %+v", grp.key, ready, inRing, asleep, have)
	case asleep && (g.place == 0 || g.due > grp.due):
		return broken("group %q sleeps until %d, but its gate has no alarm by then", grp.key, grp.due)
	}
	return nil
}

// verifyAlarm checks a queue with a gate, jobs to deliver and waiting consumers: Tick serves these as soon as it may.
func (s *Shard) verifyAlarm(q *queue) error {
	g := q.gate
	why, until := s.obstacle(g.now, g)
	if why == ByLeader || until >= maxTime {
		return nil // the view changes without the shard
	}
	if g.place == 0 || g.due > max(until, g.now+gatePoll) {
		return badQueue(q, "its gate opens at %d, but has no alarm by then: %+v", until, g.alarm)
	}
	return nil
}

// gateBytes returns what Used counts for the rules, gates and groups of all queues.
func (s *Shard) gateBytes() (bytes int64) {
	for _, q := range s.names {
		if q.ruled != nil {
			bytes += ruledCost
		}
		if q.gate != nil {
			bytes += gateCost
		}
	}
	for _, grp := range s.gates.groups {
		if grp == nil {
			continue
		}
		if bytes += grp.cost(); grp.line.many != nil {
			bytes += lineCost
		}
	}
	return bytes
}
