package store

import (
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/wire"
)

// NACK YIELD gives a job the place of one that is added now. The other holders learn it from the attributes in any message about the job.

// yield moves an active job behind the others.
func (s *queueTable) yield(now int64, h uint32, fx *Effects) {
	s.mergeYield(h, s.yieldToEnd(now, h), fx)
}

// receiveYield takes over the Yield that another node reports. Only the leader has all jobs of a queue with limits, so it moves a job that
// has yielded elsewhere behind those too.
func (s *queueTable) receiveYield(now int64, h uint32, y wire.Yield, fx *Effects) {
	isNew := y.Fresh() && y > s.slots.yield(h)
	if isNew && s.view.Role == Leader && s.queues[s.slots.get(h).queue].limiter != nil {
		y = max(y, s.yieldToEnd(now, h))
	}
	s.mergeYield(h, y, fx)
}

// yieldToEnd returns the Yield that puts a job behind the others. They may come from a node whose clock is ahead.
func (s *queueTable) yieldToEnd(now int64, h uint32) wire.Yield {
	j := s.slots.get(h)
	s.lastCtime = max(s.lastCtime+1, s.toClusterTime(now)*1e6)
	place := s.lastCtime
	if s.queues[j.queue].limiter != nil && s.view.lacksLeader() { // nobody has all jobs now, so allow for the clock of the last leader
		place += 2 * wire.ClockTolerance * 1e6
	}
	for _, other := range [...]uint32{h, s.lastInQueue(h), s.lastInGroup(h)} {
		if other != 0 {
			place = max(place, s.slots.place(other)+1)
		}
	}
	if place/1e6 == s.lastCtime/1e6 { // an ADDJOB in this millisecond must come behind it
		s.lastCtime = place
	}
	return wire.YieldBy(place - j.ctime)
}

// lastInQueue returns a queued job that no other with the priority of h is behind, or 0.
func (s *queueTable) lastInQueue(h uint32) (last uint32) {
	q := s.queues[s.slots.get(h).queue]
	if !q.live {
		return 0
	}
	jobs := q.jobs.usual
	if s.priority(h) != wire.DefaultPriority && q.jobs.special != nil {
		jobs = q.jobs.special
	}
	last, _ = jobs.GetAt(jobs.Len() - 1)
	return last
}

// lastInGroup returns the last job in the line of the group of h, or 0.
func (s *queueTable) lastInGroup(h uint32) uint32 {
	if st := s.slots.standing(h); st != 0 {
		return s.limiters.groups[st>>groupShift].line.end(true)
	}
	return 0
}

// mergeYield moves a job, unless it has moved as far already.
func (s *queueTable) mergeYield(h uint32, y wire.Yield, fx *Effects) {
	if y <= s.slots.yield(h) {
		return
	}
	j := s.slots.get(h)
	q := s.queues[j.queue]
	if s.leaveLine(h); j.state == stateQueued {
		q.jobs.Delete(h)
	}
	s.setYield(h, y)
	if s.updateStanding(h); j.state == stateQueued {
		q.jobs.Load(h)
		s.noteChange(q, j)
		s.touched.touch(q.num)
	}
	if st := s.slots.standing(h); st != 0 { // the job may have stayed out of its line
		s.placeGroup(s.limiters.groups[st>>groupShift])
	}
	s.newest = max(s.newest, s.slots.place(h))
	s.journalYield(h, fx)
}

// leaveLine takes a job out of the line of its group until updateStanding. It keeps its slot, and stays the trial of a breaker.
func (s *queueTable) leaveLine(h uint32) {
	if st := s.slots.standing(h); st&isInLine != 0 {
		s.limiters.groups[st>>groupShift].line.leave(h)
		s.slots.setStanding(h, st&^isInLine)
	}
}

// standsAside reports whether a job waits for the end of the delay of NACK YIELD. Meanwhile it is not in the line of an ORDERED group.
func (s *queueTable) standsAside(h uint32) bool {
	return s.slots.yield(h).Fresh() && s.slots.get(h).backsOff()
}

// endYield is called when a job is delivered. Its next back-off blocks its group again.
func (s *queueTable) endYield(h uint32, fx *Effects) {
	if y := s.slots.yield(h); y.Fresh() {
		s.setYield(h, y.Delivered())
		s.journalYield(h, fx)
	}
}

// replayYield reads the note with the place of a job.
func (s *queueTable) replayYield(r *record.Record) {
	if h := s.index.Find(&r.ID); s.lives(&r.ID) {
		s.dropStanding(h)
		s.setYield(h, r.Yield)
		s.updateStanding(h)
		s.lastCtime = max(s.lastCtime, s.slots.place(h))
	}
}
