package queues

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// NACK YIELD gives a job the place of one that is added now. The other holders learn it from the attributes in any message about the job.

// YieldPlace moves an active job behind the others.
func (s *Registry) YieldPlace(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	s.mergeYield(h, s.yieldToEnd(now, h), fx)
}

// ReceiveYield takes over the Yield that another node reports. Only the leader has all jobs of a queue with limits, so it moves a job that
// has yielded elsewhere behind those too.
func (s *Registry) ReceiveYield(now unit.Millis, h jobid.Handle, y wire.Yield, fx *model.Effects) {
	isNew := y.Fresh() && y > s.table.YieldOf(h)
	if q := s.JobQueue(s.table.Slot(h)); isNew && q.limiter != nil && s.RoleFor(q) == model.Leader {
		y = max(y, s.yieldToEnd(now, h))
	}
	s.mergeYield(h, y, fx)
}

// yieldToEnd returns the Yield that puts a job behind the others. They may come from a node whose clock is ahead.
func (s *Registry) yieldToEnd(now unit.Millis, h jobid.Handle) wire.Yield {
	j := s.table.Slot(h)
	place := s.table.NextCreated(now)
	unserved := s.table.View().LacksLeader() || s.table.View().Deferred.MayHaveJob(j.ID())
	if s.queues[j.Queue()].limiter != nil && unserved { // nobody has all jobs now, so allow for the clock of the last leader
		place += 2 * wire.ClockTolerance * 1e6
	}
	for _, other := range [...]jobid.Handle{h, s.lastInQueue(h), s.lastInGroup(h)} {
		if other != 0 {
			place = max(place, s.table.PlaceOf(other)+1)
		}
	}
	if place/1e6 == s.table.LastCreated()/1e6 { // an ADDJOB in this millisecond must come behind it
		s.table.CreateAfter(place)
	}
	return wire.YieldBy(place - j.Created())
}

// lastInQueue returns a queued job that no other with the priority of h is behind, or 0.
func (s *Registry) lastInQueue(h jobid.Handle) (last jobid.Handle) {
	q := s.queues[s.table.Slot(h).Queue()]
	if !q.live {
		return 0
	}
	jobs := q.jobs.usual
	if s.table.Priority(h) != wire.DefaultPriority && q.jobs.special != nil {
		jobs = q.jobs.special
	}
	last, _ = jobs.GetAt(jobs.Len() - 1)
	return last
}

// lastInGroup returns the last job in the line of the group of h, or 0.
func (s *Registry) lastInGroup(h jobid.Handle) jobid.Handle {
	if st := s.table.StandingOf(h); st != 0 {
		return s.limiters.groups[st>>groupShift].line.end(atBack)
	}
	return 0
}

// mergeYield moves a job, unless it has moved as far already.
func (s *Registry) mergeYield(h jobid.Handle, y wire.Yield, fx *model.Effects) {
	if y <= s.table.YieldOf(h) {
		return
	}
	j := s.table.Slot(h)
	q := s.queues[j.Queue()]
	s.leaveLine(h)
	if j.State() == jobstate.Queued {
		q.jobs.Delete(h)
	}
	s.table.SetYield(h, y)
	s.updateStanding(h)
	if j.State() == jobstate.Queued {
		q.jobs.Load(h)
		s.noteChange(q, j)
		s.touched.touch(q.num)
	}
	if st := s.table.StandingOf(h); st != 0 { // the job may have stayed out of its line
		s.placeGroup(s.limiters.groups[st>>groupShift])
	}
	s.table.NoteForeign(s.table.PlaceOf(h))
	s.table.JournalYield(h, fx)
}

// leaveLine takes a job out of the line of its group until updateStanding. It keeps its slot, and stays the trial of a breaker.
func (s *Registry) leaveLine(h jobid.Handle) {
	if st := s.table.StandingOf(h); st&isInLine != 0 {
		s.limiters.groups[st>>groupShift].line.leave(h)
		s.table.SetStanding(h, st&^isInLine)
	}
}

// standsAside reports whether a job waits for the end of the delay of NACK YIELD. Meanwhile it is not in the line of an ORDERED group.
func (s *Registry) standsAside(h jobid.Handle) bool {
	return s.table.YieldOf(h).Fresh() && s.table.Slot(h).BacksOff()
}

// EndYield is called when a job is delivered. Its next back-off blocks its group again.
func (s *Registry) EndYield(h jobid.Handle, fx *model.Effects) {
	if y := s.table.YieldOf(h); y.Fresh() {
		s.table.SetYield(h, y.Delivered())
		s.table.JournalYield(h, fx)
	}
}

// ReplayYield reads the note with the place of a job.
func (s *Registry) ReplayYield(r *record.Record) {
	if h := s.table.Handle(&r.ID); s.table.Lives(&r.ID) {
		s.DropStanding(h)
		s.table.SetYield(h, r.Yield)
		s.updateStanding(h)
		s.table.CreateAfter(s.table.PlaceOf(h))
	}
}
