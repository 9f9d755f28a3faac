package queues

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// This file chooses the job that a consumer gets.

// HasJobToDeliver reports whether a live queue has a job for a consumer, apart from its limits. A node without a majority has none.
func (s *Registry) HasJobToDeliver(q *Queue) bool {
	return q.jobs.Len() > 0 && q.pause&model.PauseOut == 0 && !s.isLockedOut(q) && !s.table.View().Minority
}

// Deliverable reports whether a live queue has a job for a consumer now.
func (s *Registry) Deliverable(now unit.Millis, q *Queue) bool {
	return s.HasJobToDeliver(q) && (q.limiter == nil || s.isOpen(now, q.limiter))
}

// Offers reports whether the jobs of a queue are of the kind that a consumer takes. There must be some.
func (q *Queue) Offers(side model.Side) bool {
	if side.OfSet() {
		return q.jobs.set.Len() > 0
	}
	return !q.IsSet()
}

// TakeNext takes the job out of a queue's order that a consumer gets next. side is the end of the list from which it
// takes. It is 0 for GETJOB, which takes from the same end as the consumers of the list.
func (s *Registry) TakeNext(now unit.Millis, q *Queue, side model.Side, fx *model.Effects) (h jobid.Handle) {
	if side.OfSet() {
		h = q.jobs.set.at(side, 0)
		if q.limiter != nil {
			s.PassLimiter(now, q, h)
		}
		q.jobs.Delete(h)
		if side == model.Lowest {
			q.jobs.set.expectPops()
		}
		return h
	}
	switch last := s.TakesLast(q, side, fx); {
	case q.limiter != nil:
		h = q.nextJob(last)
		if side == 0 { // a pop takes the end that it names
			h = s.chooseJob(q.limiter, h)
		}
		s.PassLimiter(now, q, h)
		q.jobs.Delete(h)
	case last:
		h, _ = q.jobs.popMax()
	default:
		h, _ = q.jobs.PopMin()
		s.noteTaken(now, q, h)
	}
	return h
}

// TakeJob takes a certain job out of the order of its queue for a consumer. LimitsAllow must be true for it.
func (s *Registry) TakeJob(now unit.Millis, q *Queue, h jobid.Handle) {
	if q.limiter != nil {
		s.PassLimiter(now, q, h)
	}
	q.jobs.Delete(h)
}

// LimitsAllow reports whether the limits of a queue let a certain job go next.
func (s *Registry) LimitsAllow(now unit.Millis, q *Queue, h jobid.Handle) bool {
	g := q.limiter
	return g == nil || s.isOpen(now, g) && (!g.rules.Groups.Fair || q.nextJob(atFront) == h)
}

// ToBeMoved returns the job that a Move is about, 0 if there is none.
func (s *Registry) ToBeMoved(now unit.Millis, m *model.Move, fx *model.Effects) jobid.Handle {
	q := s.Lookup(m.From)
	if q == nil || !q.live || !s.Deliverable(now, q) {
		return 0
	}
	last := s.TakesLast(q, m.Side, fx)
	h := q.nextJob(last)
	if !last {
		s.noteTaken(now, q, h)
	}
	return h
}

// nextJob returns the job that a queue delivers next. Its limiter, if it has one, must be open. last says that the consumer takes from
// the back of a list.
func (q *Queue) nextJob(last bool) (h jobid.Handle) {
	switch g := q.limiter; {
	case g != nil && g.rules.Groups.Fair:
		if g.rules.Groups.Ordered && !q.IsUndecided() {
			last = q.isReversed()
		}
		h = g.turn.line.end(last)
	case last:
		h, _ = q.jobs.GetAt(q.jobs.Len() - 1)
	default:
		h, _ = q.jobs.Min()
	}
	return h
}
