package protocol

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

// These methods serve clients that name jobs by their numbers. They run at the leader, which holds all tracked jobs.

// Status is what this node knows about a job. Its memory belongs to the store.
type Status struct {
	*model.Job             // nil: no job has the number. Its Token is the latest one
	Phase      model.State // Active means that a consumer has it, and it may be Delayed
	Left       int64       // milliseconds until its lease or delay ends
	Age        int64       // milliseconds
	History    wire.History
}

// Status looks for the job with a number.
func (s *Shard) Status(now int64, n jobid.Number) (st Status) {
	h := s.FindNumber(n)
	if h == 0 || s.IsDetached(h) {
		return st
	}
	st = Status{Job: s.JobView(h), Phase: s.PhaseOf(h), History: s.HistoryOf(h)}
	st.Token, st.Age = s.TokenOf(st.ID), max(0, s.ToClusterTime(now)-s.Added(h)/1e6)
	if st.Phase == model.Active || st.Phase == model.Delayed {
		st.Left = max(0, s.DueTime(h)-now)
	}
	return st
}

// TTLToRun returns the TTL for a NACK that must leave a job time to run after its delay, or 0 if it has that time anyway. All are in
// seconds, and delay is as in Refusal. The job must exist.
func (s *Shard) TTLToRun(now int64, id *jobid.ID, delay int64) uint32 {
	h := s.Handle(id)
	j := s.Slot(h)
	if a := s.Attributes(h); delay < 0 && a != nil {
		delay = a.BackoffSeconds(a.Tries()+1) * 11 / 10 // with the most jitter
	}
	renewsItself := s.KindOf(h, j) == jobkind.Tube // see leaveTimeToRun
	if delay <= 0 || renewsItself || now+delay*1000+j.RetryMillis() <= j.Expires() {
		return 0
	}
	return uint32(min(delay+j.TTLAfterKick()/1000, model.Forever))
}

// Lease delivers a certain job that is queued, delayed or dead, even during a pause. It returns nil if there is no such job, or the limits
// of its queue do not let it go next.
func (s *Shard) Lease(now int64, id *jobid.ID, how model.FetchOptions, fx *model.Effects) *model.Job {
	h := s.Handle(id)
	if h == 0 || s.IsDetached(h) || !s.mayLease(now, h) {
		return nil
	}
	j := s.Slot(h)
	q := s.JobQueue(j)

	// The job passes through its queue, so that a former owner gives it up. No other consumer may see it there.
	postpone, unserved := fx.Postpone, fx.Unserved
	fx.Postpone = true
	if j.State() == table.StateDead {
		s.putBack(now, h, fx)
	} else {
		s.enqueue(now, h, j, byFreeNack, fx)
	}
	fx.Postpone, fx.Unserved = postpone, unserved
	if j.State() != table.StateQueued {
		return nil
	}
	s.TakeJob(now, q, h)
	if q.Limited() {
		s.recordRate(now, q, fx)
	}
	token := s.lease(now, q, h, &how, fx).Token
	s.serveWaiters(now, q, fx)
	view := s.JobView(h)
	view.Token = token
	return view
}

func (s *Shard) mayLease(now int64, h uint32) bool {
	q := s.JobQueue(s.Slot(h))
	if s.View().Minority || s.PhaseOf(h) == model.Active || s.Generation(h) >= lastGeneration || s.isStale(h) {
		return false
	}
	return s.LimitsAllow(now, q, h)
}

// ResumeLease passes the lease with a token on to another connection, and renews it. That is no new delivery, so no limit applies. It returns
// nil if the lease is over. The job gets a new token, so the end of the former connection does not affect it.
func (s *Shard) ResumeLease(now int64, id *jobid.ID, token int64, how model.FetchOptions, fx *model.Effects) *model.Job {
	h := s.Handle(id)
	if h == 0 || s.View().Minority || s.PhaseOf(h) != model.Active || s.Outdated(id, token) {
		return nil
	}
	s.AddToHistory(now, h, fx, func(history *wire.History) { history.Consumer = how.Consumer })
	token = s.NewToken(now, id, &how, fx)
	_, _ = s.WorkingOn(now, id, token, fx) // it never refuses the latest token of an active job
	view := s.JobView(h)
	view.Token = token
	return view
}
