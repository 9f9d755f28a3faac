package store

import "github.com/disqo/disqo/store/planted"

// This file moves jobs into their queues and out to consumers.

// Waiter is a consumer that waits in GETJOB. It stands in the line of each queue that it named.
//
// It has one claim. Whoever ends the wait takes the claim first: a delivery, a timeout, the end of the connection, or a
// job that the consumer found itself. Only the one that gets the claim may take a job for the consumer. Claim and
// Deliver are called under the lock of a shard and must not block.
type Waiter interface {
	// Claim takes the claim, and reports whether it was free.
	Claim() bool
	// Deliver passes a job after Claim returned true. The memory of j belongs to the store and is valid during the call.
	Deliver(j *Job)
	// Wake ends the wait. The store never calls it: Effects.Wakes lists the waiters that the caller must wake, without
	// holding the lock.
	Wake()
}

// Ticket is the place of a waiter in the line of one queue. Used does not count it: it is memory of a client.
type Ticket struct {
	waiter     Waiter
	how        Taking
	queue      *queue // nil when it has left the line
	prev, next *Ticket
}

// Move returns what the waiter wants to move, or nil.
func (t *Ticket) Move() *Move { return t.how.Move }

// waitList is the line of waiting consumers of a queue: first come, first served.
type waitList struct {
	first, last *Ticket
	len         int
}

// waitSlack is by how many milliseconds Taking.Since may be too early, because another node has measured it.
const waitSlack = 2

// push puts a ticket at the end, unless its consumer has waited at an earlier leader.
func (l *waitList) push(t *Ticket) {
	t.prev, t.next = l.last, nil
	for t.prev != nil && t.prev.how.Since > t.how.Since+waitSlack {
		t.prev, t.next = t.prev.prev, t.prev
	}
	if t.prev == nil {
		l.first = t
	} else {
		t.prev.next = t
	}
	if t.next == nil {
		l.last = t
	} else {
		t.next.prev = t
	}
	l.len++
}

func (l *waitList) remove(t *Ticket) {
	if t.prev == nil {
		l.first = t.next
	} else {
		t.prev.next = t.next
	}
	if t.next == nil {
		l.last = t.prev
	} else {
		t.next.prev = t.prev
	}
	t.prev, t.next, t.queue = nil, nil, nil
	l.len--
}

// wait puts a waiter in a queue's line.
func (s *jobTable) wait(q *queue, w Waiter, how Taking) *Ticket {
	t := &Ticket{waiter: w, how: how, queue: q}
	if q.waiters.first == nil {
		if q.waitedNext = s.waited; s.waited != nil {
			s.waited.waitedPrev = q
		}
		s.waited = q
	}
	q.waiters.push(t)
	return t
}

// leave takes a ticket out of the line of its queue.
func (s *jobTable) leave(q *queue, t *Ticket) {
	q.waiters.remove(t)
	if q.waiters.first != nil {
		return
	}
	if q.waitedNext != nil {
		q.waitedNext.waitedPrev = q.waitedPrev
	}
	if q.waitedPrev != nil {
		q.waitedPrev.waitedNext = q.waitedNext
	} else {
		s.waited = q.waitedNext
	}
	q.waitedNext, q.waitedPrev = nil, nil
}

// endWait is leave for a consumer that is served or gives up. The request of a list ends with its last waiter. Otherwise
// the next leader would hand an element over for nobody, and list commands would miss it until it is back.
func (s *protocol) endWait(q *queue, t *Ticket, fx *Effects) {
	if s.leave(q, t); q.imports == nil || q.waiters.len > 0 || s.view.Role == Unled {
		return
	}
	if s.isList(q) || t.how.Side != 0 || t.how.Move != nil {
		s.cancelRequest(q, fx)
	}
}

// serveWaiters delivers jobs of a queue to its waiting consumers, and then to other nodes that asked for some. After
// each change a queue has no job to deliver or no waiting consumer, unless the Effects say that it is still to be served, or it
// has a gate.
func (s *protocol) serveWaiters(now int64, q *queue, fx *Effects) {
	if fx.Postpone && !planted.Is(planted.EarlyServe) {
		if q.waiters.first != nil || len(s.demand) > 0 || s.view.Role == Follower {
			q.unserved, fx.Unserved = true, append(fx.Unserved, q.name)
		}
		return
	}
	q.unserved = false
	if q.gate != nil {
		defer s.armGate(now, q.gate)
	}
	for q.waiters.first != nil && s.deliverable(now, q) {
		t := q.waiters.first
		if t.how.Move != nil { // that needs a second shard
			q.unserved, fx.Movers = true, append(fx.Movers, t)
			return
		}
		s.endWait(q, t, fx)
		if t.waiter.Claim() || planted.Is(planted.DoubleHandOff) {
			s.deliver(now, q, t.how, t.waiter, fx)
		}
	}
	switch {
	case s.view.Role == Follower && s.hasStrays(q):
		s.passToLeader(now, q, fx)
	case len(s.demand) > 0 && q.live:
		s.serveDemand(now, q, fx)
	}
}

// serveUnserved serves the waiting consumers of up to n queues that are marked as unserved, and reports whether more may be left.
func (s *protocol) serveUnserved(now int64, n int, fx *Effects) (more bool) {
	var unserved []*queue
	for q := s.waited; q != nil; q = q.waitedNext {
		if q.unserved && q.hasJobToDeliver() && len(unserved) < n {
			unserved = append(unserved, q)
		}
	}
	for _, q := range unserved {
		s.serveWaiters(now, q, fx)
	}
	return len(unserved) == n
}

// hasJobToDeliver reports whether a live queue has a job for a consumer, apart from its limits.
func (q *queue) hasJobToDeliver() bool { return q.pause&PauseOut == 0 && q.jobs.Len() > 0 }

// deliverable reports whether a live queue has a job for a consumer now.
func (s *jobTable) deliverable(now int64, q *queue) bool {
	return q.hasJobToDeliver() && (q.gate == nil || s.isOpen(now, q.gate))
}

// deliver ends the wait of a consumer whose claim was taken. The queue must have a job.
func (s *protocol) deliver(now int64, q *queue, how Taking, w Waiter, fx *Effects) {
	for more, bytes := how.More, how.MoreBytes; ; more-- {
		j := s.pop(now, q, how, fx)
		w.Deliver(j)
		if bytes -= len(j.Body); more == 0 || bytes <= 0 || !s.deliverable(now, q) {
			break
		}
	}
	fx.Wakes = append(fx.Wakes, w)
}

// pop delivers the next job to a consumer. The queue must have one. The lease begins.
func (s *protocol) pop(now int64, q *queue, how Taking, fx *Effects) *Job {
	h := s.takeNext(now, q, how.Side, fx)
	j := s.slots.get(h)
	s.noteChange(q, j)
	if how.Tries && s.slots.attributes(h) == nil {
		s.addAttributes(h).tries = j.nacks // of the earlier failures, only these are known
	}
	s.reschedule(h, func() {
		j.state, j.qtime = Active, 0
		j.flags |= flagDelivered
		j.flags += 1 << seqShift
		if j.retry > 0 {
			j.qtime = planted.Clock(now) + int64(j.retry)*1000
		} else {
			j.flags |= flagEvictable
			s.evictable.Load(h)
		}
		if a := s.slots.attributes(h); a != nil {
			a.flags |= attrDelivered
		}
		if c := s.slots.copies(h); c != nil {
			c.setOwn(locationLeased)
			c.asked = askedNobody
			c.flags |= flagLeaseIntact
		}
	})
	q.atime = now
	s.countEvent(q, EventLeft)
	s.countEvent(q, EventDelivered)
	if q.jobs.Len() == 0 {
		s.requestJobs(now, q, true, fx)
	}
	if j.retry > 0 || !planted.Is(planted.UnloggedOnce) {
		s.logState(h, j.retry == 0, fx)
	}
	token := s.newToken(now, &j.id, how.Token, fx)
	switch {
	case j.retry > 0 && s.slots.copies(h) != nil && token != 0:
		s.sendLeased(now, h, s.others(h), false, fx)
	case how.Side == 0: // after a crash, a pop that is not acknowledged is undone
		s.announceSoon(now, h)
	}
	view := s.jobView(h)
	if view.Token = token; s.observer != nil {
		s.observer.Delivers(view, how)
	}
	return view
}

// cause is why a job enters its queue. It decides what is counted, and whether other nodes are told.
type cause uint8

const (
	byTimer    cause = iota // the end of a delay or lease
	byClient                // ENQUEUE
	byFreeNack              // a consumer gave the job back, and that is no failure
	byNack                  // a consumer failed to do the job
	byReturn                // the delivery did not reach its consumer; does not count as a delivery
	byMove                  // another node gave the job to this one; does not count as a delivery
	byTakeover              // no other holder has the job, and no consumer is known to have had it; does not count either
)

// enqueue puts an active job into its queue. It returns false if the job is queued already, or must not be delivered
// again.
func (s *protocol) enqueue(now int64, h uint32, j *slot, why cause, fx *Effects) bool {
	switch {
	case !j.returns():
		return false
	case isDead(s.generation(h)): // it died while another node had it
		s.markDead(now, h)
		s.logStateAndAttributes(h, true, fx)
		return true
	}
	again, c, a := j.flags&flagQueuedOnce != 0, s.slots.copies(h), s.slots.attributes(h)
	switch {
	case why == byNack:
		j.nacks = saturate(j.nacks)
		s.countJobEvent(j, EventNacked)
	case a.backingOff(): // counted when the delivery failed
	case why <= byClient && again:
		j.redeliveries = saturate(j.redeliveries)
		if why == byTimer {
			s.countJobEvent(j, EventRetried)
		}
	}
	if why != byTimer && why <= byNack {
		c.preferClient()
	}
	q := s.putInQueue(now, h, j)
	if why == byReturn {
		s.countEvent(q, EventReturned)
	}
	asked := c != nil && c.asked != askNever
	othersMayExpectIt := again || asked || why == byNack || why == byFreeNack
	// A leader that is gathering would claim an element that is said to be queued here, though a consumer may get it first.
	// So the others hear of that lease at once, and of the queue only if a client's command must reach them.
	inPassing := why <= byNack && s.follows(s.view.Leader) && s.isGathered(h)
	others := s.others(h)
	switch {
	case others.Empty(), inPassing && why == byTimer:
	case why <= byNack && othersMayExpectIt:
		s.sendQueued(h, others, why != byTimer, fx)
	case why == byTakeover, why == byMove && s.requeued(h):
		s.sendQueued(h, others, false, fx)
	case why != byTimer:
		s.announceSoon(now, h)
	}
	if a != nil && why <= byNack {
		s.logStateAndAttributes(h, true, fx)
	} else {
		s.logState(h, true, fx)
	}
	if why == byMove { // the caller goes on with endMove
		return true
	}
	if s.serveWaiters(now, q, fx); inPassing && j.state != Queued {
		s.announce(now, others, h, fx)
	}
	return true
}

// requeued reports whether a job was queued more than once. Only then may another node have it in its queue too.
func (s *jobTable) requeued(h uint32) bool {
	j := s.slots.get(h)
	return j.nacks > 0 || j.redeliveries > 0 || s.generation(h) > 0
}

// returns reports whether an active job may be delivered (again).
func (j *slot) returns() bool {
	return j.state == Active && (j.retry > 0 || j.flags&flagDelivered == 0)
}

// saturate returns n + 1, or n if that is the maximum.
func saturate(n uint16) uint16 {
	if n == ^uint16(0) {
		return n
	}
	return n + 1
}
