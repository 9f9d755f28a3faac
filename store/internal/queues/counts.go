package queues

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
)

// count adds n to the count of a job's class. Queued and dead jobs are counted for the shard only, since their
// queue knows their number. Active jobs are not counted: they are the rest.
func (s *Registry) count(h uint32, j *table.Slot, n int) {
	if n < 0 { // each change of a job begins so; insert touches for new jobs
		s.touched.touch(j.Queue())
	}
	switch j.State() {
	case table.StateQueued:
		s.counts.Jobs[model.ClassQueued] += n
	case table.StateDead:
		s.counts.Jobs[model.ClassDead] += n
		s.countDead(h, n > 0)
	case table.StateLeased, table.StateSpent:
		q := s.queues[j.Queue()]
		q.leased += int32(n)
		if s.KindOf(h, j).IsPopped() {
			q.list.popped += int32(n)
		}
	case table.StateDelayed, table.StateBackingOff:
		s.queues[j.Queue()].retrying += s.MarkRetrying(h, n > 0 && s.HasFailed(h))
		fallthrough
	case table.StateWaitRepl, table.StateAcked:
		k := j.State().Class()
		s.counts.Jobs[k] += n
		s.queues[j.Queue()].counts.Jobs[k] += n
	default:
		if c := s.Copies(h); c != nil {
			s.countStandby(h, j, c, n)
		}
	}
}

// countsOf returns all counts of a queue.
func (q *Queue) countsOf() Counts {
	c := q.counts
	if q.live {
		c.Jobs[model.ClassQueued] = q.jobs.Len()
	}
	if q.dead != nil {
		c.Jobs[model.ClassDead] = q.dead.Len()
	}
	c.fillActive(int(q.refs))
	return c
}

// fillActive counts as active those of all jobs that are in no other class.
func (c *Counts) fillActive(all int) {
	c.Jobs[model.ClassActive] = all
	for k, n := range c.Jobs {
		if model.Class(k) != model.ClassActive {
			c.Jobs[model.ClassActive] -= n
		}
	}
}

// Event is something that Counts counts.
type Event uint8

// The events of Counts.
const (
	EventDelivered Event = iota // a consumer got a job
	EventReturned               // a delivery did not reach its consumer: the job is queued again
	EventAcked                  // a job was acknowledged here
	EventNacked                 // a consumer gave a job back here
	EventExpired                // the TTL of a job ended before it was acknowledged
	EventRetried                // a job was queued again because a lease ended
	EventDied                   // a job died or was buried here
	EventKicked                 // a dead job was put back here
	EventPurged                 // QPURGE deleted a job here
	EventQueued                 // a job entered its queue, for whatever reason
	EventLeft                   // a job left its queue, for whatever reason
	EventDone                   // a consumer has finished a job here, with success
	EventFailed                 // a delivery has failed here, in whatever way
	numEvents
)

// Counts has the statistics of a queue, or of all queues of a shard or node. The number of an event never falls.
type Counts struct {
	Jobs   [model.NumJobClasses]int // by Class
	Events [numEvents]uint64        // since the queue became live, or the node started
}

// Add adds other counts.
func (c *Counts) Add(o *Counts) {
	for k, n := range o.Jobs {
		c.Jobs[k] += n
	}
	for k, n := range o.Events {
		c.Events[k] += n
	}
}

// Counts returns the counts of all queues of the shard.
func (s *Registry) Counts() Counts {
	c := s.counts
	c.fillActive(s.SlotsInUse())
	return c
}

// CountEvent counts an event for a queue and for the shard.
func (s *Registry) CountEvent(q *Queue, e Event) {
	q.counts.Events[e]++
	s.counts.Events[e]++
}

// CountJobEvent counts an event for the queue of a job and for the shard.
func (s *Registry) CountJobEvent(j *table.Slot, e Event) { s.CountEvent(s.queues[j.Queue()], e) }

// Resting returns the number of resting copies.
func (s *Registry) Resting() int { return s.resting }

// MayHave reports whether a queue may have jobs of some classes.
func (q *Queue) MayHave(which model.Classes) bool {
	left := q.inherited.Queued + q.inherited.Delayed
	for k, n := range q.countsOf().Jobs {
		if which>>k&1 != 0 {
			left += n
		}
	}
	return left > 0
}

// JobsIn returns the number of the shard's jobs in a class other than ClassActive.
func (s *Registry) JobsIn(k model.Class) int { return s.counts.Jobs[k] }
