package store

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
)

// These methods derive from the slot and the copies of a job what it is to this node. They change nothing.

// class returns the class of a job.
func (s *jobTable) class(h uint32) Class {
	switch j := s.slots.get(h); j.state {
	case WaitRepl:
		return ClassWaiting
	case Queued:
		return ClassQueued
	case Acked:
		return ClassAcked
	case Dead:
		return ClassDead
	default:
		if j.flags&flagQueuedOnce != 0 && !s.slots.attributes(h).backingOff() {
			return ClassActive
		}
		if c := s.slots.copies(h); c != nil && c.location != locationUnknown && c.node != nodeset.Self {
			return ClassActive // another node has queued it
		}
		return ClassDelayed
	}
}

// lives reports whether this node has a job that is not acknowledged.
func (s *jobTable) lives(id *jobid.ID) bool {
	h := s.index.Find(id)
	return h != 0 && s.slots.get(h).state != Acked
}

// is reports whether this node has a job, in this state.
func (s *jobTable) is(id *jobid.ID, state State) bool {
	h := s.index.Find(id)
	return h != 0 && s.slots.get(h).state == state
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

// handedOver reports whether this node has an at-most-once job only as a record that another node has it.
func (s *jobTable) handedOver(h uint32) bool {
	c := s.slots.copies(h)
	return c != nil && c.flags&flagMoved != 0
}

// wasDeleted reports whether an acknowledged job was deleted or moved. Every SETACK and DELJOB about such a job must say
// so, or the receiver reports the job as done.
func (s *jobTable) wasDeleted(h uint32) bool {
	c := s.slots.copies(h)
	return c != nil && c.flags&flagDeleted != 0
}

// delayedUntil returns the end of the DELAY of a copy that this node holds, if it has heard nothing about the job since
// it got the copy: addCopy set qtime to that end plus RETRY and a jitter. It returns 0 if the delay is over.
func (s *jobTable) delayedUntil(now int64, h uint32) int64 {
	j, c := s.slots.get(h), s.slots.copies(h)
	until := j.delayEnd()
	if j.flags&flagDelay == 0 || j.flags&flagDelivered != 0 || j.state != Active || c.location != locationUnknown || until <= now {
		return 0
	}
	if c.flags&flagUnlocated != 0 { // its delay was over before the restart, which has moved qtime
		return 0
	}
	if c.node == nodeset.Self && c.number != 0 { // it was in the queue here, which has moved qtime too
		return 0
	}
	return until
}

// delayEnd returns the time for delayedUntil. It is never too early.
func (j *slot) delayEnd() int64 { return j.qtime - int64(j.retry)*1000 + maxJitter }

// isStandby reports whether this node only holds a copy of a job that another one has, or had.
func (s *jobTable) isStandby(h uint32) bool {
	j, c := s.slots.get(h), s.slots.copies(h)
	return c != nil && j.state == Active && j.retry > 0 && j.flags&flagQueuedOnce != 0 && c.asked != askNever && !c.leasedAt(nodeset.Self)
}

// isSetAside reports whether this node has an active job that is with no consumer: DEQUEUE has taken it out of its queue, or it
// waits for the end of a pause.
func (c *copies) isSetAside() bool {
	return c.node == nodeset.Self && c.location == locationUnknown && c.flags&flagUnlocated == 0
}

// withConsumer reports whether a consumer of this node has a job.
func (s *jobTable) withConsumer(h uint32, j *slot) bool {
	c := s.slots.copies(h)
	if j.retry > 0 {
		return s.leased(h, j, c)
	}
	const delivered = flagDelivered | flagQueuedOnce
	return j.state == Active && j.flags&delivered == delivered && (c == nil || c.flags&flagMoved == 0)
}

// added returns when a job was added to its queue, in nanoseconds. The creation time of a job that was pushed in front
// of others is earlier. But it lives forever, so the end of its TTL says when it was added.
func (j *slot) added() int64 { return max(j.ctime, (j.etime-Forever*1000)*1e6) }

// isElement reports whether a job was pushed to a list. In AOFs of version 0.2, copies have a TTL that is a little shorter.
func (j *slot) isElement() bool { return livesForever(j.ctime, j.etime) }

func livesForever(created, expires int64) bool { return expires-created/1e6 > (Forever-86_400)*1000 }

// foreverFrom returns the end of the TTL of an element that was pushed at a time, in milliseconds.
func foreverFrom(pushed int64) int64 { return min(pushed+Forever*1000, maxTime-1) }

// isDequeued reports whether DEQUEUE or a pause keeps an active job of this node from its queue, and no consumer has it.
func (s *jobTable) isDequeued(h uint32) bool {
	j, c := s.slots.get(h), s.slots.copies(h)
	if c == nil {
		return j.flags&flagDelivered == 0
	}
	return j.retry > 0 && c.isSetAside()
}
