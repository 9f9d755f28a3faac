package store

// count adds n to the count of a job's class. Queued and dead jobs are counted for the shard only, since their
// queue knows their number. Active jobs are not counted: they are the rest.
func (s *queueTable) count(h uint32, n int) {
	j := s.slots.get(h)
	if n < 0 { // each change of a job begins so; insert touches for new jobs
		s.touched.touch(j.queue)
	}
	switch j.state {
	case stateQueued:
		s.counts.Jobs[ClassQueued] += n
	case stateDead:
		s.counts.Jobs[ClassDead] += n
		s.countDead(h, n > 0)
	case stateLeased, stateSpent:
		q := s.queues[j.queue]
		q.leased += int32(n)
		if s.slots.kind(h, j).IsPopped() {
			q.list.popped += int32(n)
		}
	case stateDelayed, stateBackingOff:
		s.queues[j.queue].retrying += s.slots.markRetrying(h, n > 0 && s.hasFailed(h))
		fallthrough
	case stateWaitRepl, stateAcked:
		k := j.state.class()
		s.counts.Jobs[k] += n
		s.queues[j.queue].counts.Jobs[k] += n
	default:
		if c := s.slots.copies(h); c != nil {
			s.countStandby(h, j, c, n)
		}
	}
}

// countsOf returns all counts of a queue.
func (q *queue) countsOf() Counts {
	c := q.counts
	if q.live {
		c.Jobs[ClassQueued] = q.jobs.Len()
	}
	if q.dead != nil {
		c.Jobs[ClassDead] = q.dead.Len()
	}
	c.fillActive(int(q.refs))
	return c
}

// fillActive counts as active those of all jobs that are in no other class.
func (c *Counts) fillActive(all int) {
	c.Jobs[ClassActive] = all
	for k, n := range c.Jobs {
		if Class(k) != ClassActive {
			c.Jobs[ClassActive] -= n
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
	Jobs   [numJobClasses]int // by Class
	Events [numEvents]uint64  // since the queue became live, or the node started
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
func (s *queueTable) Counts() Counts {
	c := s.counts
	c.fillActive(s.slots.live)
	return c
}

// countEvent counts an event for a queue and for the shard.
func (s *queueTable) countEvent(q *queue, e Event) {
	q.counts.Events[e]++
	s.counts.Events[e]++
}

// countJobEvent counts an event for the queue of a job and for the shard.
func (s *queueTable) countJobEvent(j *slot, e Event) { s.countEvent(s.queues[j.queue], e) }
