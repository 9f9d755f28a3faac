package store

import (
	"fmt"
	"slices"

	"github.com/disqo/disqo/store/record"
)

// This file verifies the queues.

// verifyWaited checks that the list of queues with waiting consumers has all n of them.
func (s *Shard) verifyWaited(n int) error {
	listed := 0
	var prev *queue
	for q := s.waited; q != nil; prev, q = q, q.waitedNext {
		if listed++; listed > n || q.waiters.len == 0 || q.waitedPrev != prev || s.names[q.name] != q {
			return badQueue(q, "its place among the queues with waiters is wrong")
		}
	}
	if listed != n {
		return broken("%d queues have waiters, %d are listed", n, listed)
	}
	return nil
}

// verifyQueue checks one queue.
func (s *Shard) verifyQueue(num uint32, q *queue) error {
	w := &q.waiters
	switch {
	case q.num != num || s.names[q.name] != q:
		return badQueue(q, "it is at place %d, but its name belongs to another queue", num)
	case q.refs < 0 || !q.live && q.refs == 0:
		return badQueue(q, "it should be removed")
	case q.live != (q.jobs != nil) || q.live && q.jobs.Len() > int(q.refs):
		return badQueue(q, "it has no order, or more queued jobs than jobs")
	case !q.live && (q.pause != 0 || w.len != 0) || q.pause > PauseIn|PauseOut:
		return badQueue(q, "it is paused or has waiters, but is not visible")
	case q.retrying < 0 || int(q.retrying) > q.counts.Jobs[ClassDelayed]:
		return badQueue(q, "%d of its %d delayed jobs wait for a retry", q.retrying, q.counts.Jobs[ClassDelayed])
	case w.len < 0 || (w.first == nil) != (w.len == 0) || (w.last == nil) != (w.len == 0):
		return badQueue(q, "the ends of its list of waiters do not fit its length")
	case w.len == 0 && (q.waitedNext != nil || q.waitedPrev != nil || s.waited == q):
		return badQueue(q, "it has no waiters, but is listed with those that have")
	case !q.live || !s.hasJobToDeliver(q) || q.unserved || q.nextWaiter() == nil:
	case w.len > 0 && q.limiter != nil:
		return s.verifyAlarm(q)
	case w.len > 0:
		return badQueue(q, "it has jobs and waiters")
	}
	return nil
}

// verifyQueues checks the jobs and tickets of all queues.
func (s *Shard) verifyQueues(sum *recount) error {
	for num, q := range s.queues {
		if q == nil {
			continue
		}
		sum.used += QueueBytes(len(q.name)) + q.timesBytes() + q.setBytes()
		if s.inAOF(q.recordedIn) {
			sum.live[q.recordedIn] += int64(record.QueueFixed + len(q.name))
		}
		if s.inAOF(q.list.recordedIn) {
			sum.live[q.list.recordedIn] += int64(record.ListFixed + len(q.name))
		}
		if e := q.list.expiry; e != nil && s.inAOF(e.recordedIn) {
			sum.live[e.recordedIn] += int64(record.ExpiryFixed + len(q.name))
		}
		if int(q.list.served) != sum.served[num] || q.list.expiry != nil && q.refs == 0 {
			return badQueue(q, "it has %d jobs that the leader serves, or an expiry time without a job", sum.served[num])
		}
		if int(q.refs) != sum.refs[num] || q.bytes != int64(sum.bytes[num]) {
			return badQueue(q, "it has %d jobs with %d bytes", sum.refs[num], sum.bytes[num])
		}
		if leased, dead := sum.leased[num], sum.deadHere[num]; int(q.leased) != leased || int(q.deadHere) != dead || dead > sum.classes[num][ClassDead] {
			return badQueue(q, "%d of its jobs are at consumers, %d are counted; %d are dead and counted here, not %d", leased, q.leased, dead, q.deadHere)
		}
		if int(q.list.popped) != sum.popped[num] {
			return badQueue(q, "%d of its elements are at consumers, %d are counted", sum.popped[num], q.list.popped)
		}
		sum.inherited[num].Retrying = min(max(0, q.inherited.Retrying), q.inherited.Delayed) // a failure may arrive after the job was counted
		if q.inherited != sum.inherited[num] {
			return badQueue(q, "it has inherited %+v, but counts %+v", sum.inherited[num], q.inherited)
		}
		if err := q.verifyTickets(); err != nil {
			return err
		}
		if err := s.verifyOrders(q, sum.classes[num]); err != nil {
			return err
		}
	}
	return s.verifyDirectory()
}

// verifyDirectory checks that the directory has all queues, and counts those with queued jobs.
func (s *Shard) verifyDirectory() error {
	d, uncounted := &s.directory, 0
	if d.byName.Len()+len(d.unsorted) != len(s.names) || d.byPosition.Len() != d.byName.Len() {
		return broken("%d queues, %d by name, %d by position, %d unsorted", len(s.names), d.byName.Len(), d.byPosition.Len(), len(d.unsorted))
	}
	for _, q := range s.names {
		if q.live && q.jobs.Len() > 0 {
			uncounted++
		}
	}
	if s.CountLists(func(_, lists int) { uncounted -= lists }); uncounted != 0 {
		return broken("the directory counts %d lists too few", uncounted)
	}
	return nil
}

// verifyOrders checks the order of the queued and of the dead jobs of a queue.
func (s *Shard) verifyOrders(q *queue, classes [numJobClasses]int) error {
	listed, gone := 0, 0
	if q.live {
		if err := s.verifyOrder(q.jobs.scanLines, s.beforeByPriority, func(j *slot) bool { return j.state == stateQueued && j.queue == q.num }); err != nil {
			return err
		}
		if err := s.verifySet(q); err != nil {
			return err
		}
		listed = q.jobs.Len()
	}
	if q.dead != nil {
		if err := s.verifyOrder(q.dead.Scan, s.before, func(j *slot) bool { return j.state == stateDead && j.queue == q.num }); err != nil {
			return err
		}
		gone = q.dead.Len()
	}
	if queued := classes[ClassQueued]; listed > queued || listed < queued && !s.loading {
		return badQueue(q, "%d of its jobs are queued, %d are in its order", queued, listed)
	}
	if dead := classes[ClassDead]; gone > dead || gone < dead && !s.loading {
		return badQueue(q, "%d of its jobs are dead, %d are listed", dead, gone)
	}
	if counted := q.countsOf().Jobs; counted != classes && !s.loading {
		return badQueue(q, "its jobs are counted as %v, but are %v", counted, classes)
	}
	return nil
}

// verifyOrder checks that a tree has only jobs that belong there, in order.
func (s *Shard) verifyOrder(scan func(func(uint32) bool), before func(a, b uint32) bool, belongs func(*slot) bool) (err error) {
	last := uint32(0)
	scan(func(h uint32) bool {
		switch {
		case !s.slots.known(h):
			err = broken("the queue has job %d, which is gone", h)
		case !belongs(s.slots.get(h)):
			err = s.badJob(h, "it is in an order where it does not belong")
		case last != 0 && !before(last, h):
			err = s.badJob(h, "it is out of order")
		}
		last = h
		return err == nil
	})
	return err
}

// verifyTickets checks the line of waiting consumers of a queue.
func (q *queue) verifyTickets() error {
	n := 0
	var prev *Ticket
	for t := q.waiters.first; t != nil; prev, t = t, t.next {
		if n++; n > q.waiters.len || t.queue != q || t.prev != prev || t.waiter == nil {
			return badQueue(q, "waiter %d of its list has a wrong link", n)
		}
	}
	if n != q.waiters.len || q.waiters.last != prev {
		return badQueue(q, "its list has %d waiters", n)
	}
	return nil
}

// badQueue returns an error about a queue, with its state.
func badQueue(q *queue, format string, a ...any) error {
	length := 0
	if q.jobs != nil {
		length = q.jobs.Len()
	}
	return broken("queue %q: %s; number %d, live %t, refs %d, length %d, waiters %d, pause %d", q.name, fmt.Sprintf(format, a...),
		q.num, q.live, q.refs, length, q.waiters.len, q.pause)
}

// verifySet checks that each queued member is in both indexes of its set, or is about to be deleted.
func (s *Shard) verifySet(q *queue) error {
	set, members, indexed := q.jobs.set, 0, 0
	if set == nil {
		return nil
	}
	for h := range q.jobs.Scan {
		if !s.slots.isMember(h) {
			continue
		}
		members++
		if set.byScore.Get(set.scoreEntry(h)).Job == h && set.has(h) {
			indexed++
		} else if !slices.Contains(s.superseded, h) {
			return s.badJob(h, "it is missing in its sorted set")
		}
	}
	if members != set.queued || indexed != q.jobs.members || indexed != set.byScore.Len() || indexed != set.byMember.Len() {
		return badQueue(q, "its sorted set does not fit its %d queued members", members)
	}
	return nil
}
