package queues

import (
	"slices"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// When a long list expires, its jobs are detached, and clients can begin the list anew. Until its Removal is done, the AOF and the other
// holders keep the time that has passed. So a restarted node or a new leader deletes the rest, and spares what was added later.

// passedExpiry is that time.
type passedExpiry struct {
	at      unit.Millis // in milliseconds
	cutoff  unit.Millis // it can delete no job that was added later, in milliseconds of the cluster's time
	removal *Removal
	unsafe  bool // an earlier job has entered the list since, which must not be deleted
}

// stored returns the time for the AOF and the other holders.
func (e *expiry) stored() unit.Millis {
	if e.passed != nil {
		return e.passed.at
	}
	return e.at
}

// StoredExpiry returns the expiry time that the other holders must have, in milliseconds; 0: never.
func (q *Queue) StoredExpiry() unit.Millis {
	if q.list.expiry == nil {
		return 0
	}
	return q.list.expiry.stored()
}

// HasPassedExpiry reports whether StoredExpiry belongs to an earlier life of the list.
func (q *Queue) HasPassedExpiry() bool { return q.list.expiry != nil && q.list.expiry.passed != nil }

// IsPassedExpiryUnsafe reports whether that time would delete a job of the present life after a failover.
func (q *Queue) IsPassedExpiryUnsafe() bool {
	return q.HasPassedExpiry() && q.list.expiry.passed.unsafe
}

// DetachExpired detaches the jobs of a list whose time has come. heardAll says that no node can know of a later change of that time.
//
// Other nodes compare the time with their own clocks. So it is moved back, until it cannot cover a job that is pushed from now on. The stamp
// is the same everywhere, and covers the jobs in between, unless it could then win against a renewal.
func (s *Registry) DetachExpired(now unit.Millis, q *Queue, heardAll bool, fx *model.Effects) *Removal {
	e := q.list.expiry
	p := s.Snapshot([]byte(q.name), model.Run{Count: q.Len()})
	cutoff := s.cutoffOf(e)
	p.jobs = slices.DeleteFunc(p.jobs, func(h jobid.Handle) bool { return s.table.Added(h)/1e6 > unit.Nanos(cutoff) })
	e.stamp = min(e.stamp+1, cutoff)
	if heardAll {
		e.stamp = cutoff
	}
	r := s.DetachJobs(now, p)
	slices.Reverse(r.jobs) // the jobs in between go first
	r.Expired = &Expired{Stamp: e.stamp}
	e.passed = &passedExpiry{at: max(1, e.at-2*clocksAgree), cutoff: cutoff, removal: r}
	s.table.CreateAfter((cutoff + 1).Nanos())
	s.expiries.set(q, 0)
	s.journalExpiry(q, fx)
	return r
}

// judgeByPassedExpiry is called when a job has entered a list with such a time, from the state was.
func (s *Registry) judgeByPassedExpiry(q *Queue, h jobid.Handle, was jobstate.State) {
	passed := q.list.expiry.passed
	wasQueued := was == jobstate.CopyQueued || was == jobstate.Locating
	switch r := passed.removal; {
	case s.table.Added(h)/1e6 > unit.Nanos(passed.cutoff):
	case wasQueued && s.table.View().Gathering && !r.IsDone() && !r.Expired.Renewed:
		r.jobs = append(r.jobs, h)
		s.detach(q, r, r.jobs[r.Len()-1:])
	default:
		passed.unsafe = true
	}
}

// SetNextExpiry sets the time of a list with a passed one, only in memory.
func (s *Registry) SetNextExpiry(q *Queue, at unit.Millis) { s.expiries.set(q, at) }

// LeavePassedExpiry makes the passed time that of the list again, so that the next leader decides.
func (s *Registry) LeavePassedExpiry(q *Queue) {
	e := q.list.expiry
	s.expiries.set(q, e.passed.at)
	e.passed = nil
}

// HasPassedExpiry reports whether a new expiry time of a list is stored only when its Removals are done.
func (s *Registry) HasPassedExpiry(name []byte) bool {
	q := s.Lookup(name)
	return q != nil && q.HasPassedExpiry()
}
