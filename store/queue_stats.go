package store

import "github.com/disqo/disqo/store/nodeset"

// The nodes of a cluster add up their statistics. Several nodes hold a job, but only one of them must count it:
//
//	queued, delayed   the node that has the job in its queue, or will queue it after the delay
//	leased            the node whose consumer has the job
//	dead              all holders keep a dead job the same way, so countsDead chooses one of them
//
// If that node is gone, the job's first successor counts it until a node has it again; see protocol_takeover.go.

// Inherited has the numbers of ownerless jobs that a node counts for the cluster, by what they were at the node that is gone.
type Inherited struct {
	Queued, Delayed, Leased int
	Retrying                int // those of the delayed jobs that have failed before
}

// countStandby adds n to the counts that depend on the copies of an active job.
func (s *queueTable) countStandby(h uint32, j *slot, c *copies, n int) {
	if c.asked == resting {
		s.resting += n
	}
	if c.flags&flagInherited != 0 {
		in := &s.queues[j.queue].inherited
		in.add(j, n)
		in.Retrying += int(s.slots.markRetrying(h, n > 0 && j.backsOff() && s.hasFailed(h)))
	}
}

func (in *Inherited) add(j *slot, n int) {
	switch inheritedClass(j) {
	case ClassQueued:
		in.Queued += n
	case ClassDelayed:
		in.Delayed += n
	default:
		in.Leased += n
	}
}

// inheritedClass returns the class that an ownerless job had at the node that is gone.
func inheritedClass(j *slot) Class {
	switch j.state {
	case copyLeased:
		return ClassActive
	case copyDelayed, copyBackingOff:
		return ClassDelayed
	}
	return ClassQueued
}

// countsDead reports whether this node counts a dead job for the cluster. Of the holders that take part, all choose the
// same one, and a different one for each job. A holder that has denied having a copy takes no part.
func (s *queueTable) countsDead(h uint32) bool {
	first, rivals := true, s.others(h)
	if c := s.slots.copies(h); c != nil && c.flags&flagSpreading == 0 {
		rivals = rivals.Minus(s.pending(h))
	}
	rivals.And(s.counting).Each(func(n uint16) bool {
		first = !greaterFor(s.limits.Nodes.ID(n), s.limits.Nodes.ID(nodeset.Self), &s.slots.get(h).id)
		return first
	})
	return first
}

// countDead brings queue.deadHere up to date. dead says whether the job is dead. It may be called again for the same
// job.
func (s *queueTable) countDead(h uint32, dead bool) {
	a := s.slots.attributes(h)
	if a == nil {
		return
	}
	here := dead && s.countsDead(h)
	if here == (a.flags&attrCounted != 0) {
		return
	}
	a.flags ^= attrCounted
	q := s.queues[s.slots.get(h).queue]
	if s.touched.touch(q.num); here {
		q.deadHere++
	} else {
		q.deadHere--
	}
}

// CountDeadWith says which other nodes count dead jobs for the cluster. It visits up to n jobs from position pos on (0
// at first), and returns the position to continue from, -1 at the end.
func (s *queueTable) CountDeadWith(others nodeset.Set, pos int64, n int) int64 {
	s.counting = others
	if s.counts.Jobs[ClassDead] == 0 {
		return -1
	}
	return s.walk(pos, n, s.recountDead)
}

// recountDead is called when another holder may have to count a job.
func (s *queueTable) recountDead(h uint32) {
	if s.slots.get(h).state == stateDead {
		s.countDead(h, true)
	}
}

// ClusterShare is Inventory with those leased, delayed and dead jobs that this node adds to the cluster's numbers. The leader counts all
// of a queue that it serves. Each node counts its own of any other queue, so that statistics move no jobs.
func (s *queueTable) ClusterShare(now int64, name []byte, leads bool) Inventory {
	in, q := s.Inventory(now, name), s.lookup(name)
	switch {
	case q == nil, s.view.Role == Standalone:
	case q.limiter == nil && !s.IsList(now, name):
		in.Leased, in.Dead = int(q.leased)+q.inherited.Leased, int(q.deadHere)
		in.Delayed = q.countsOf().Jobs[ClassDelayed] + q.inherited.Delayed
	case !leads:
		in.Leased, in.Delayed, in.Dead = 0, 0, 0
	}
	return in
}
