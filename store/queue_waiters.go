package store

import "github.com/disqo/disqo/store/nodeset"

// Consumers wait in a line at each queue that they have named. protocol_delivery.go serves them.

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
func (s *queueTable) wait(q *queue, w Waiter, how Taking) *Ticket {
	t := &Ticket{waiter: w, how: how, queue: q}
	if q.waiters.first == nil {
		s.linkWaited(q)
	}
	q.waiters.push(t)
	s.touched.touch(q.num)
	return t
}

// leave takes a ticket out of the line of its queue.
func (s *queueTable) leave(q *queue, t *Ticket) {
	q.waiters.remove(t)
	s.touched.touch(q.num)
	if q.waiters.first == nil {
		s.unlinkWaited(q)
	}
}

// askingView is the part of a View that decides which nodes are asked for jobs.
type askingView struct {
	linked  nodeset.Set
	role    Role
	round   uint64
	leaving bool
}

// covers reports whether a later view calls for no further requests.
func (a *askingView) covers(v *View) bool {
	return v.Linked.In(a.linked) && v.Role == a.role && v.FirstRound == a.round && v.Leaving == a.leaving
}

// askAgain makes the next RequestForWaiters visit a queue, if consumers wait for it.
func (s *queueTable) askAgain(q *queue) {
	if q.hasAsked && q.waiters.first != nil {
		s.unlinkWaited(q)
		s.linkWaited(q)
	}
}

// linkWaited makes a queue the first of those with waiting consumers.
func (s *queueTable) linkWaited(q *queue) {
	if q.waitedNext = s.waited; s.waited != nil {
		s.waited.waitedPrev = q
	}
	s.waited, q.hasAsked = q, false
}

func (s *queueTable) unlinkWaited(q *queue) {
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

// offers reports whether the jobs of a queue are of the kind that a consumer takes. There must be some.
func (q *queue) offers(side Side) bool {
	if side.OfSet() {
		return q.jobs.set.Len() > 0
	}
	return !q.isSet()
}

// nextWaiter returns the first ticket that a live queue offers its jobs to, or nil. As in Redis, the others go on waiting.
func (q *queue) nextWaiter() *Ticket {
	t := q.waiters.first
	for t != nil && !q.offers(t.how.Side) {
		t = t.next
	}
	return t
}

// hasJobToDeliver reports whether a live queue has a job for a consumer, apart from its limits. A node without a majority has none.
func (s *queueTable) hasJobToDeliver(q *queue) bool {
	return q.jobs.Len() > 0 && q.pause&PauseOut == 0 && !s.view.Minority
}

// resumeDeliveries makes the next ticks serve all waiting consumers.
func (s *queueTable) resumeDeliveries() {
	for q := s.waited; q != nil; q = q.waitedNext {
		q.unserved = true
		s.beginRebuild(nil)
	}
}

// deliverable reports whether a live queue has a job for a consumer now.
func (s *queueTable) deliverable(now int64, q *queue) bool {
	return s.hasJobToDeliver(q) && (q.limiter == nil || s.isOpen(now, q.limiter))
}
