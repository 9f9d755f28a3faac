package store

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/wire"
)

// These methods serve clients that name jobs by their numbers. They run at the leader, which holds all tracked jobs.

// Status is what this node knows about a job. Its memory belongs to the store.
type Status struct {
	*Job          // nil: no job has the number. Its Token is the latest one
	Phase   State // Active means that a consumer has it, and it may be Delayed
	Left    int64 // milliseconds until its lease or delay ends
	Age     int64 // milliseconds
	History wire.History
}

// Status looks for the job with a number.
func (s *Shard) Status(now int64, n jobid.Number) (st Status) {
	h := s.findNumber(n)
	if h == 0 {
		return st
	}
	st = Status{Job: s.jobView(h), Phase: s.phaseOf(h), History: s.historyOf(h)}
	st.Token, st.Age = s.tokens[st.ID].value, max(0, s.toClusterTime(now)-s.slots.get(h).added()/1e6)
	if st.Phase == Active || st.Phase == Delayed {
		st.Left = max(0, s.dueTime(h)-now)
	}
	return st
}

// TTLToRun returns the TTL for a NACK that must leave a job time to run after its delay, or 0 if it has that time anyway. All are in
// seconds, and delay is as in Refusal. The job must exist.
func (s *Shard) TTLToRun(now int64, id *jobid.ID, delay int64) uint32 {
	h := s.index.Find(id)
	j := s.slots.get(h)
	if a := s.slots.attributes(h); delay < 0 && a != nil {
		delay = a.backoffSeconds(a.tries+1) * 11 / 10 // with the most jitter
	}
	renewsItself := s.slots.kind(h, j) == jobkind.Tube // see leaveTimeToRun
	if delay <= 0 || renewsItself || now+delay*1000+j.retryMillis() <= j.etime {
		return 0
	}
	return uint32(min(delay+j.ttlAfterKick()/1000, Forever))
}

// Lease delivers a certain job that is queued, delayed or dead, even during a pause. It returns nil if there is no such job, or the limits
// of its queue do not let it go next.
func (s *Shard) Lease(now int64, id *jobid.ID, how Taking, fx *Effects) *Job {
	h := s.index.Find(id)
	if h == 0 || !s.mayLease(now, h) {
		return nil
	}
	j := s.slots.get(h)
	q := s.queues[j.queue]

	// The job passes through its queue, so that a former owner gives it up. No other consumer may see it there.
	postpone, unserved := fx.Postpone, fx.Unserved
	if fx.Postpone = true; j.state == stateDead {
		s.putBack(now, h, fx)
	} else {
		s.enqueue(now, h, j, byFreeNack, fx)
	}
	if fx.Postpone, fx.Unserved = postpone, unserved; j.state != stateQueued {
		return nil
	}
	if q.limiter != nil {
		s.countDelivery(now, q.limiter, h, fx)
	}
	q.jobs.Delete(h)
	token := s.lease(now, q, h, &how, fx).Token
	s.serveWaiters(now, q, fx)
	view := s.jobView(h)
	view.Token = token
	return view
}

func (s *Shard) mayLease(now int64, h uint32) bool {
	q := s.queues[s.slots.get(h).queue]
	if s.view.Minority || s.phaseOf(h) == Active || s.generation(h) >= lastGeneration || s.isStale(h) {
		return false
	}
	g := q.limiter
	return g == nil || s.isOpen(now, g) && (!g.rules.Groups.Fair || q.nextJob(false) == h)
}

// ResumeLease passes the lease with a token on to another connection, and renews it. That is no new delivery, so no limit applies. It returns
// nil if the lease is over. The job gets a new token, so the end of the former connection does not affect it.
func (s *Shard) ResumeLease(now int64, id *jobid.ID, token int64, how Taking, fx *Effects) *Job {
	h := s.index.Find(id)
	if h == 0 || s.view.Minority || s.phaseOf(h) != Active || s.Outdated(id, token) {
		return nil
	}
	s.addToHistory(now, h, fx, func(history *wire.History) { history.Consumer = how.Consumer })
	token = s.newToken(now, id, &how, fx)
	_, _ = s.WorkingOn(now, id, token, fx) // it never refuses the latest token of an active job
	view := s.jobView(h)
	view.Token = token
	return view
}
