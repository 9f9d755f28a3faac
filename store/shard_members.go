package store

import (
	"slices"

	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
)

// The node calls these methods when the members of the cluster change, and while it leaves or stops. All but
// RequestForWaiters visit up to n jobs from position pos on (0 at first), and return the position to continue from, -1
// at the end.

// HasWaiters reports whether a consumer waits.
func (s *Shard) HasWaiters() bool { return s.waited != nil }

// RequestForWaiters asks other nodes for jobs of the queues that have waiting consumers. While the view is the same, it visits
// only those that have not asked yet.
func (s *Shard) RequestForWaiters(now int64, fx *Effects) {
	same := s.askedIn.covers(s.view)
	s.askedIn = askingView{s.view.Linked, s.view.Role, s.view.FirstRound, s.view.Leaving}
	for next := s.waited; next != nil; {
		q := next
		if q.hasAsked && same {
			return
		}
		q.hasAsked, next = true, q.waitedNext
		s.requestJobs(now, q, false, fx)
	}
}

// Relink is called when links to the nodes in changed began or ended. They may have forgotten what this one needs.
// Call CatchUp next.
func (s *Shard) Relink(now int64, changed nodeset.Set) {
	s.catchUp.add(changed)
	s.expiry.absentAt = now
	s.watches.hurry()
	s.locating.pos = 0 // questions may be lost
	if !s.view.Ending {
		s.refusers = s.refusers.Minus(changed) // they refused jobs because they stopped, and have restarted
	}
	for _, q := range s.queues {
		if q != nil && q.imports != nil && !planted.Is(planted.ForgottenNeed) {
			q.imports.told = q.imports.told.Minus(changed)
			s.askAgain(q)
		}
	}
}

// ServeNodes is called when nodes may be able to take jobs again that they need: they get about n. more says that the
// caller must call it again.
func (s *Shard) ServeNodes(now int64, n int, fx *Effects) (more bool) {
	n += len(fx.Outbox.Mail)
	for _, q := range s.queues {
		if len(fx.Outbox.Mail) >= n || len(fx.Outbox.Buf) >= maxOutbox {
			return true
		}
		if len(s.demand) > 0 && q != nil && q.live && q.jobs.Len() > 0 {
			s.serveDemand(now, q, fx)
		}
	}
	return false
}

// NewLink forgets which jobs a node has asked for. It has opened a new link to this one and says that anew, or it stops.
func (s *Shard) NewLink(from uint16) {
	s.dropDemandOf(from)
	s.fairness.requests = slices.DeleteFunc(s.fairness.requests, func(r earlierRequest) bool { return r.node == from })
}

// Sweep checks the next n queues in turn. It drops those that have no queued or dead job, no consumer and no pause, and
// were idle for longer than limit milliseconds.
func (s *Shard) Sweep(now, limit int64, n int, fx *Effects) {
	s.expireEntries(now)
	s.marks.expire(now)
	s.pastElements.expire(now)
	for range min(n, len(s.queues)) {
		s.sweepAt++
		if s.sweepAt >= len(s.queues) {
			s.sweepAt = 0
		}
		q := s.queues[s.sweepAt]
		if q == nil {
			continue
		}
		s.sweepList(now, q, fx)
		if q.waiters.len > 0 { // the need lasts, and the mark of a list may have expired
			s.requestJobs(now, q, false, fx)
		}
		if s.endRequest(now, q, fx); q.idle(now, limit) {
			s.dropIdle(q)
		}
	}
}

// Resume is called when nodes have come that may take copies. It goes on with copies that no node could take before.
// restarted has nodes whose process is new. They may have lost what they knew, so they are told again which jobs have
// died or come back. Acknowledgements are repeated soon, and the locating of jobs goes on.
func (s *Shard) Resume(now, pos int64, n int, restarted nodeset.Set) int64 {
	if s.slots.attributed == 0 {
		restarted = nodeset.Set{}
	}
	if pos == 0 {
		s.hurryOrphanAcks(now)
		s.hurryLocating()
		if !s.copiesMissing && restarted.Empty() && s.counts.Jobs[ClassAcked] == 0 {
			return -1
		}
		s.copiesMissing = false
	}
	return s.walk(pos, n, func(h uint32) {
		if !restarted.Empty() {
			s.informAgain(now, h, restarted)
		}
		c, span := s.slots.copies(h), uint64(resumeSpan)
		switch {
		case c == nil:
			return
		case s.slots.get(h).state == stateAcked:
			if c.tries == 0 || c.actAt < now+ackSoon || s.pending(h).And(s.view.Linked).Empty() {
				return // another node tells the holders, or this one will soon, or none can be reached
			}
			span = ackSoon
		case c.flags&flagSpreading == 0 || c.actAt != 0:
			return
		}
		s.reschedule(h, func() { c.actAt, c.tries = now+int64(s.random()%span), min(c.tries, 1) })
	})
}

// Forget takes a node that has left the cluster out of the holders of all jobs.
func (s *Shard) Forget(now int64, node uint16, pos int64, n int, fx *Effects) int64 {
	if pos == 0 {
		s.dropDemandOf(node)
	}
	return s.walk(pos, n, func(h uint32) {
		if !s.holders(h).Has(node) {
			return
		}
		if s.removeHolder(now, h, node, fx); s.slots.has(h) && s.slots.get(h).state != stateAcked {
			s.askAll(h, s.others(h), fx)
		}
	})
}

// Drain asks other nodes to take over the copies of this one, which leaves the cluster. A copy stays here until another
// node has confirmed it (GOTJOB). A job that a consumer has stays until it is acknowledged or comes back. A job that
// can never be delivered again is dropped.
func (s *Shard) Drain(now, pos int64, n int, fx *Effects) (next int64) {
	return s.walk(pos, n, func(h uint32) { s.drainJob(now, h, fx) })
}

// Retire lets other nodes go on with the jobs of this one, which is about to stop (View.Ending). The caller repeats it
// in rounds over all jobs; first says that this is the first round. left is how many of the visited jobs are still to
// be handed over or taken.
//
// keeps says that the AOF keeps the jobs. Then the node gives away only what is in its queues, if possible to holders.
// In the first round it also tells the other holders which jobs its consumers have and until when, where jobs are that
// it gave away before, and which jobs died or came back. Without an AOF, other nodes take over all jobs, as in Drain,
// even those that a consumer has.
//
// If a holder of an acknowledged job cannot be reached, another node keeps the acknowledgement.
func (s *Shard) Retire(now, pos int64, n int, keeps, first bool, fx *Effects) (next int64, left int) {
	if first && pos == 0 {
		s.entrustOrphanAcks(fx)
	}
	next = s.walk(pos, n, func(h uint32) {
		if s.retireJob(now, h, keeps, first, fx) && !(keeps && s.ackedSinceRetiring(h, first)) {
			left++
		}
	})
	return next, left
}

// ackedSinceRetiring reports whether a job was acknowledged after the first round of Retire, and so at another node. That node
// tells the holders. If this one waited too, it would not stop while consumers elsewhere work through a backlog.
func (s *Shard) ackedSinceRetiring(h uint32, first bool) bool {
	if s.slots.get(h).state != stateAcked {
		return false
	}
	c := s.slots.copies(h)
	if first {
		c.waits |= waitsInStop
	}
	return c.waits&waitsInStop == 0
}

// TakeBack ends Retire. Jobs that were given to nodes that have not answered are put back into their queues. If no node
// has them because all stop at the same time, this one finds them in its AOF after its start, and locates them.
//
// A confirmation that comes later must not make this node drop a copy: it could not tell the receiver to queue the job.
func (s *Shard) TakeBack(now, pos int64, n int, fx *Effects) (next int64) {
	return s.walk(pos, n, func(h uint32) {
		c := s.slots.copies(h)
		if c == nil {
			return
		}
		if c.flags &^= flagDraining; c.flags&flagHandingOver != 0 {
			s.cancelHandover(now, h, 0, fx)
		}
	})
}
