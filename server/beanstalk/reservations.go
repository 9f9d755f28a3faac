package beanstalk

import (
	"cmp"

	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/store/jobid"
)

// safetyMargin is the end of a lease in which its connection does not wait for another job, in milliseconds.
const safetyMargin = 1000

// reservations has the leases of a connection, as far as its replies have shown them. They only decide on DEADLINE_SOON.
type reservations struct {
	byJob   map[jobid.Number]lease
	first   int64 // the earliest end; 0: it must be looked for
	pruneAt int   // the size of byJob at which the leases go that are over
	warns   bool  // a wait is being ended because of first
}

// lease has milliseconds.
type lease struct{ ttr, end int64 }

// pruneLeast is the size below which a map is not searched for entries that can go.
const pruneLeast = 64

// begin notes a lease that begins now. An at-most-once job has none.
func (r *reservations) begin(now int64, job jobid.Number, ttr int64) {
	if r.byJob[job], r.first, r.warns = (lease{ttr, now + ttr}), 0, false; len(r.byJob) > r.pruneAt {
		r.firstEnd(now)
		r.pruneAt = max(pruneLeast, 2*len(r.byJob))
	}
}

// firstEnd returns when the next lease ends, or 0 if there is none.
func (r *reservations) firstEnd(now int64) int64 {
	if r.first > now {
		return r.first
	}
	r.first = 0
	for job, l := range r.byJob {
		if l.end <= now {
			delete(r.byJob, job)
		} else if r.first == 0 || l.end < r.first {
			r.first = l.end
		}
	}
	return r.first
}

// noteChange is called after a command for a job. Unless that has renewed the lease, the connection has none.
func (c *Conn) noteChange(job jobid.Number, renewed bool) {
	r := &c.reservations
	if l, has := r.byJob[job]; has && renewed {
		r.begin(c.s.Node.Clock.Now(), job, l.ttr)
	} else if has {
		delete(r.byJob, job)
		r.first = 0
	}
}

// HasReserved reports whether the connection has a job.
func (c *Conn) HasReserved() bool { return c.reservations.firstEnd(c.s.Node.Clock.Now()) != 0 }

func (c *Conn) deadlineIsSoon() bool {
	now := c.s.Node.Clock.Now()
	end := c.reservations.firstEnd(now)
	return end != 0 && end-safetyMargin <= now
}

// whyNoJob returns the reply to a reserve that has got no job.
func (c *Conn) whyNoJob() string {
	if c.reservations.warns || c.deadlineIsSoon() {
		c.reservations.warns = false
		return "DEADLINE_SOON"
	}
	return "TIMED_OUT"
}

// mayEndWait reports whether a reserve waits, and the replies before it have brought the reservations up to date.
func (c *Conn) mayEndWait() bool {
	return c.s.Waits() && len(c.s.Reply.B) == 0 && c.s.Client.Unblock.Load() == 0
}

// Settle is session.Session.Settle. It also ends a wait if a lease is about to end, or the client has closed its side.
func (c *Conn) Settle(halfClosed bool) (progress bool) {
	if progress = c.s.Settle(); !c.mayEndWait() {
		return progress
	}
	if c.reservations.warns = c.deadlineIsSoon(); !c.reservations.warns && !halfClosed {
		return progress
	}
	c.s.Client.Unblock.Store(broker.UnblockTimeout)
	return c.s.Settle() || progress
}

// Due is session.Session.Due.
func (c *Conn) Due() int64 {
	due := c.s.Due()
	if !c.mayEndWait() || !c.HasReserved() {
		return due
	}
	warning := c.reservations.first - safetyMargin
	return min(cmp.Or(due, warning), warning)
}
