package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// These methods serve clients that name jobs by their numbers. They run at the leader, which holds all tracked jobs.

// Lease delivers a certain job that is queued, delayed or dead, even during a pause. It returns nil if there is no such job, or the limits
// of its queue do not let it go next.
func (s *Shard) Lease(now unit.Millis, id *jobid.ID, how model.FetchOptions, fx *model.Effects) *model.Job {
	h := s.Table.Handle(id)
	if h == 0 || s.Queues.IsDetached(h) || !s.mayLease(now, h) {
		return nil
	}
	j := s.Table.Slot(h)
	q := s.Queues.JobQueue(j)

	// The job passes through its queue, so that a former owner gives it up. No other consumer may see it there.
	postpone := fx.Postpone
	unserved := fx.Unserved
	fx.Postpone = true
	if j.State() == jobstate.Dead {
		s.putBack(now, h, fx)
	} else {
		s.enqueue(now, h, j, ownership.ByFreeNack, fx)
	}
	fx.Postpone = postpone
	fx.Unserved = unserved
	if j.State() != jobstate.Queued {
		return nil
	}
	s.Queues.TakeJob(now, q, h)
	if q.Limited() {
		s.recordRate(now, q, fx)
	}
	token := s.lease(now, q, h, &how, fx).Token
	s.serveWaiters(now, q, fx)
	view := s.Table.JobView(h)
	view.Token = token
	return view
}

func (s *Shard) mayLease(now unit.Millis, h jobid.Handle) bool {
	q := s.Queues.JobQueue(s.Table.Slot(h))
	if s.Table.View().Minority || s.Queues.PhaseOf(h) == model.Active || s.Table.Generation(h) >= lastGeneration || s.isOutdated(h) {
		return false
	}
	return s.Queues.LimitsAllow(now, q, h)
}

// ResumeLease passes the lease with a token on to another connection, and renews it. That is no new delivery, so no limit applies. It returns
// nil if the lease is over. The job gets a new token, so the end of the former connection does not affect it.
func (s *Shard) ResumeLease(now unit.Millis, id *jobid.ID, token int64, how model.FetchOptions, fx *model.Effects) *model.Job {
	h := s.Table.Handle(id)
	if h == 0 || s.Table.View().Minority || s.Queues.PhaseOf(h) != model.Active || s.Table.Outdated(id, token) {
		return nil
	}
	s.Table.AddToHistory(now, h, fx, func(history *wire.History) { history.Consumer = how.Consumer })
	token = s.Table.NewToken(now, id, &how, fx)
	_, _ = s.WorkingOn(now, id, token, fx) // it never refuses the latest token of an active job
	view := s.Table.JobView(h)
	view.Token = token
	return view
}
