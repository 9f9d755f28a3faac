package store

import (
	"github.com/disqo/disqo/store/jobid"
)

// These methods answer questions about the state of a job. table_transitions.go changes it.

// shown returns the word for a state in replies about this node, and in the AOF.
func (st jobState) shown() State {
	switch st {
	case stateWaitRepl:
		return WaitRepl
	case stateQueued:
		return Queued
	case stateAcked:
		return Acked
	case stateDead:
		return Dead
	}
	return Active
}

// inCluster returns the word for a state in replies about the whole cluster. Active means that a consumer has the job.
func (st jobState) inCluster() State {
	switch st {
	case stateDelayed, stateBackingOff, stateSetAside, copyDelayed, copyBackingOff:
		return Delayed
	case stateLocating, copyQueued, copyInTransit, copySpent:
		return Queued
	}
	return st.shown()
}

// class returns the class in which this node counts a job.
func (st jobState) class() Class {
	switch st {
	case stateWaitRepl:
		return ClassWaiting
	case stateDelayed, stateBackingOff:
		return ClassDelayed
	case stateQueued:
		return ClassQueued
	case stateAcked:
		return ClassAcked
	case stateDead:
		return ClassDead
	}
	return ClassActive
}

func (s *jobTable) class(h uint32) Class { return s.slots.get(h).state.class() }

// isOwn reports whether this node has a job, and not only a copy.
func (j *slot) isOwn() bool { return j.state&atOwner == 0 && j.state != stateLocating }

// isActive reports whether a job is accepted and alive, but not queued here.
func (j *slot) isActive() bool { return j.state.in(activeStates) }

// isSpent reports whether a job is at-most-once, and this node must not deliver it any more. Such jobs are in jobTable.evictable.
func (j *slot) isSpent() bool { return j.state.in(spentStates) }

// backsOff reports whether a job waits after a delivery, at any node.
func (j *slot) backsOff() bool { return j.state&^atOwner == stateBackingOff }

// mayBeLeased reports whether a consumer has a job as far as this node knows, or the job backs off.
func (j *slot) mayBeLeased() bool { return (j.state &^ atOwner).in(busyStates | 1<<stateSpent) }

// isBusy reports whether this node may announce that a consumer or a back-off of its own has a job.
func (j *slot) isBusy(now int64) bool { return j.state.in(busyStates) && j.qtime > now }

// lives reports whether this node has a job that is not acknowledged.
func (s *jobTable) lives(id *jobid.ID) bool {
	h := s.index.Find(id)
	return h != 0 && s.slots.get(h).state != stateAcked
}

// is reports whether this node has a job, in this state.
func (s *jobTable) is(id *jobid.ID, state jobState) bool {
	h := s.index.Find(id)
	return h != 0 && s.slots.get(h).state == state
}

// requeued reports whether a job was queued more than once. Only then may another node have it in its queue too.
func (s *jobTable) requeued(h uint32) bool {
	j := s.slots.get(h)
	return j.nacks > 0 || j.redeliveries > 0 || s.generation(h) > 0
}

// returns reports whether a job that is not queued may enter its queue here.
func (j *slot) returns() bool { return j.state.in(returningStates) }

// handedOver reports whether this node has an at-most-once job only as a record that another node has it.
func (s *jobTable) handedOver(h uint32) bool { return s.slots.get(h).state.in(movedStates) }

// wasDeleted reports whether an acknowledged job was deleted or moved. Every SETACK and DELJOB about such a job must say
// so, or the receiver reports the job as done.
func (s *jobTable) wasDeleted(h uint32) bool {
	c := s.slots.copies(h)
	return c != nil && c.flags&flagDeleted != 0
}

// delayEnd returns when the DELAY ends for a job in copyDelayed, whose retry clock ends a RETRY later. It is never too early.
func (j *slot) delayEnd() int64 { return j.qtime - j.retryMillis() + maxJitter }

// isStandby reports whether a job waits for its retry clock, so that this node asks the other holders before it queues it.
func (s *jobTable) isStandby(h uint32) bool {
	j, c := s.slots.get(h), s.slots.copies(h)
	return j.state.in(standbyStates) && c != nil && j.retry > 0 && c.asked != askNever
}

// withConsumer reports whether a consumer of this node has a job.
func (j *slot) withConsumer() bool { return j.state.in(1<<stateLeased | 1<<stateSpent) }

// added returns when a job was added to its queue, in nanoseconds. The creation time of a job that was pushed in front
// of others is earlier. If it never expires, the end of its TTL says when it was added.
func (j *slot) added() int64 { return max(j.ctime, (j.etime-Forever*1000)*1e6) }

// isEndless reports whether a job never expires. That says nothing about its kind.
func (j *slot) isEndless() bool { return j.flags&flagEndless != 0 }

// setCreated gives a new job a later creation time, which also counts as the time when it was added.
func (j *slot) setCreated(ctime int64) {
	j.ctime = ctime
	if j.isEndless() {
		j.etime = foreverFrom(ctime / 1e6)
	}
}

// foreverFrom returns the end of the TTL of an endless job that was added at a time, in milliseconds.
func foreverFrom(pushed int64) int64 { return min(pushed+Forever*1000, maxTime-1) }
