package queues

import (
	"fmt"
	"slices"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/record"
)

// This file verifies the queues.

// verifyWaited checks that the list of queues with waiting consumers has all n of them.
func (s *Registry) verifyWaited(n int) error {
	listed := 0
	var prev *Queue
	for q := s.waited; q != nil; prev, q = q, q.waitedNext {
		listed++
		if listed > n || q.waiters.len == 0 || q.waitedPrev != prev || s.names[q.name] != q {
			return badQueue(q, "its place among the queues with waiters is wrong")
		}
	}
	if listed != n {
		return table.Broken("%d queues have waiters, %d are listed", n, listed)
	}
	return nil
}

// verifyQueue checks one queue.
func (s *Registry) verifyQueue(num uint32, q *Queue) error {
	w := &q.waiters
	switch {
	case q.num != num || s.names[q.name] != q:
		return badQueue(q, "it is at place %d, but its name belongs to another queue", num)
	case q.refs < 0 || !q.live && q.refs == 0:
		return badQueue(q, "it should be removed")
	case q.live != (q.jobs != nil) || q.live && q.jobs.Len() > int(q.refs):
		return badQueue(q, "it has no order, or more queued jobs than jobs")
	case !q.live && (q.pause != 0 || w.len != 0) || q.pause > model.PauseIn|model.PauseOut:
		return badQueue(q, "it is paused or has waiters, but is not visible")
	case q.retrying < 0 || int(q.retrying) > q.counts.Jobs[model.ClassDelayed]:
		return badQueue(q, "%d of its %d delayed jobs wait for a retry", q.retrying, q.counts.Jobs[model.ClassDelayed])
	case w.len < 0 || (w.first == nil) != (w.len == 0) || (w.last == nil) != (w.len == 0):
		return badQueue(q, "the ends of its list of waiters do not fit its length")
	case w.len == 0 && (q.waitedNext != nil || q.waitedPrev != nil || s.waited == q):
		return badQueue(q, "it has no waiters, but is listed with those that have")
	case !q.live || !s.HasJobToDeliver(q) || q.unserved || q.NextWaiter() == nil:
	case w.len > 0 && q.limiter != nil:
		return s.verifyAlarm(q)
	case w.len > 0:
		return badQueue(q, "it has jobs and waiters")
	}
	return nil
}

// verifyQueues checks the jobs and tickets of all queues.
func (s *Registry) verifyQueues(sum *recount) error {
	for num, q := range s.queues {
		if q == nil {
			continue
		}
		sum.AddUsage(model.Usage{Queues: QueueBytes(len(q.name)) + q.timesBytes() + q.setBytes()})
		if s.table.InAOF(q.recordedIn) {
			sum.AddRecord(q.recordedIn, int64(record.QueueFixed+len(q.name)))
		}
		if s.table.InAOF(q.list.recordedIn) {
			sum.AddRecord(q.list.recordedIn, int64(record.ListFixed+len(q.name)))
		}
		if e := q.list.expiry; e != nil && s.table.InAOF(e.recordedIn) {
			sum.AddRecord(e.recordedIn, int64(record.ExpiryFixed+len(q.name)))
		}
		if int(q.list.served) != sum.served[num] || q.list.expiry != nil && q.refs == 0 {
			return badQueue(q, "it has %d jobs that the leader serves, or an expiry time without a job", sum.served[num])
		}
		if int(q.refs) != sum.refs[num] || q.bytes != int64(sum.bytes[num]) {
			return badQueue(q, "it has %d jobs with %d bytes", sum.refs[num], sum.bytes[num])
		}
		leased := sum.leased[num]
		dead := sum.deadHere[num]
		if int(q.leased) != leased || int(q.deadHere) != dead || dead > sum.classes[num][model.ClassDead] {
			return badQueue(q, "%d of its jobs are at consumers, %d are counted; %d are dead and counted here, not %d", leased, q.leased, dead, q.deadHere)
		}
		if int(q.list.popped) != sum.popped[num] {
			return badQueue(q, "%d of its elements are at consumers, %d are counted", sum.popped[num], q.list.popped)
		}
		if s.heldBack[q.num] != sum.heldBack[num] {
			return badQueue(q, "a pause holds back %d of its jobs, %d are counted", sum.heldBack[num], s.heldBack[q.num])
		}
		sum.inherited[num].Retrying = min(max(0, q.inherited.Retrying), q.inherited.Delayed) // a failure may arrive after the job was counted
		if q.locating != sum.locating[num] {
			return badQueue(q, "it locates %d jobs, but counts %d", sum.locating[num], q.locating)
		}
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
func (s *Registry) verifyDirectory() error {
	d := &s.directory
	uncounted := 0
	if d.byName.Len()+len(d.unsorted) != len(s.names) || d.byPosition.Len() != d.byName.Len() {
		return table.Broken("%d queues, %d by name, %d by position, %d unsorted", len(s.names), d.byName.Len(), d.byPosition.Len(), len(d.unsorted))
	}
	for _, q := range s.names {
		if q.live && q.jobs.Len() > 0 {
			uncounted++
		}
	}
	s.CountLists(func(_, lists int) { uncounted -= lists })
	if uncounted != 0 {
		return table.Broken("the directory counts %d lists too few", uncounted)
	}
	return nil
}

// verifyOrders checks the order of the queued and of the dead jobs of a queue.
func (s *Registry) verifyOrders(q *Queue, classes [model.NumJobClasses]int) error {
	listed := 0
	gone := 0
	if q.live {
		isQueuedHere := func(j *table.Slot) bool { return j.State() == jobstate.Queued && j.Queue() == q.num }
		if err := s.table.VerifyOrder(q.jobs.scanLines, s.beforeByPriority, isQueuedHere); err != nil {
			return err
		}
		if err := s.verifySet(q); err != nil {
			return err
		}
		listed = q.jobs.Len()
	}
	if q.dead != nil {
		if err := s.table.VerifyOrder(q.dead.Scan, s.table.Before, func(j *table.Slot) bool { return j.State() == jobstate.Dead && j.Queue() == q.num }); err != nil {
			return err
		}
		gone = q.dead.Len()
	}
	if queued := classes[model.ClassQueued]; listed > queued || listed < queued && !s.table.IsLoading() {
		return badQueue(q, "%d of its jobs are queued, %d are in its order", queued, listed)
	}
	if dead := classes[model.ClassDead]; gone > dead || gone < dead && !s.table.IsLoading() {
		return badQueue(q, "%d of its jobs are dead, %d are listed", dead, gone)
	}
	if counted := q.countsOf().Jobs; counted != classes && !s.table.IsLoading() {
		return badQueue(q, "its jobs are counted as %v, but are %v", counted, classes)
	}
	return nil
}

// verifyTickets checks the line of waiting consumers of a queue.
func (q *Queue) verifyTickets() error {
	n := 0
	var prev *Ticket
	for t := q.waiters.first; t != nil; prev, t = t, t.next {
		n++
		if n > q.waiters.len || t.queue != q || t.prev != prev || t.waiter == nil {
			return badQueue(q, "waiter %d of its list has a wrong link", n)
		}
	}
	if n != q.waiters.len || q.waiters.last != prev {
		return badQueue(q, "its list has %d waiters", n)
	}
	return nil
}

// badQueue returns an error about a queue, with its state.
func badQueue(q *Queue, format string, a ...any) error {
	length := 0
	if q.jobs != nil {
		length = q.jobs.Len()
	}
	return table.Broken("queue %q: %s; number %d, live %t, refs %d, length %d, waiters %d, pause %d", q.name, fmt.Sprintf(format, a...),
		q.num, q.live, q.refs, length, q.waiters.len, q.pause)
}

// verifySet checks that each queued member is in both indexes of its set, or is about to be deleted.
func (s *Registry) verifySet(q *Queue) error {
	set := q.jobs.set
	members := 0
	indexed := 0
	if set == nil {
		return nil
	}
	for h := range q.jobs.Scan {
		if !s.table.IsMember(h) {
			continue
		}
		members++
		if set.byScore.Get(set.scoreEntry(h)).Job == h && set.has(h) {
			indexed++
		} else if !slices.Contains(s.superseded, h) {
			return s.table.BadJob(h, "it is missing in its sorted set")
		}
	}
	if members != set.queued || indexed != q.jobs.members || indexed != set.byScore.Len() || indexed != set.byMember.Len() {
		return badQueue(q, "its sorted set does not fit its %d queued members", members)
	}
	return nil
}
