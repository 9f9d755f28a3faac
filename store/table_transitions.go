package store

import (
	"fmt"

	"github.com/disqo/disqo/store/nodeset"
)

// This file has the states of a job, and every way between them. No other file assigns slot.state or slot.qtime.
//
// The timer and the counts of a job depend on both. So call these functions within reschedule, or before the job is inserted.

// jobState is what a job is doing, and whether it does so at this node. Replies and the AOF have the coarser State.
type jobState uint8

// The states at the owner. Each comment ends with the meaning of slot.qtime.
const (
	stateWaitRepl   jobState = iota // it waits for its copies; the end of its DELAY, or 0
	stateDelayed                    // it has yet to enter its queue; when it does
	stateQueued                     // it waits for a consumer; RETRY after it was queued
	stateLeased                     // a consumer has it; the end of the lease
	stateBackingOff                 // it waits after a delivery; when it is queued again
	stateSetAside                   // DEQUEUE or a pause keeps it from its queue; when it returns, or 0 for never
	stateSpent                      // it is at-most-once, and may have been delivered; 0
	stateLocating                   // it was queued here before a start or freeze, and may have been taken over; the retry clock
	stateDead                       // alike at all holders; 0
	stateAcked                      // alike at all holders, and kept until they all know; 0
)

// atOwner marks the state of a copy. The rest of the value is the state at the owner, as far as this node knows.
const atOwner jobState = 1 << 4

// The states of a copy. Its qtime is the retry clock: when this node queues the job unless another holder claims it.
const (
	copyDelayed    = atOwner | stateDelayed
	copyQueued     = atOwner | stateQueued
	copyLeased     = atOwner | stateLeased
	copyBackingOff = atOwner | stateBackingOff

	// An at-most-once job has a copy only while it changes its owner. That has no retry clock.
	copyInTransit = atOwner | stateSetAside
	copySpent     = atOwner | stateSpent
)

// stateSet has a bit for each jobState.
type stateSet uint32

const (
	copyStates      stateSet = 1<<copyDelayed | 1<<copyQueued | 1<<copyLeased | 1<<copyBackingOff
	movedStates     stateSet = 1<<copyInTransit | 1<<copySpent
	spentStates     stateSet = 1<<stateSpent | movedStates         // this node must not deliver the job
	busyStates      stateSet = 1<<stateLeased | 1<<stateBackingOff // announced as LEASED
	standbyStates   stateSet = 1<<stateSetAside | 1<<stateLocating | copyStates
	returningStates stateSet = 1<<stateDelayed | busyStates | standbyStates // the job may enter its queue here
	activeStates    stateSet = returningStates | spentStates                // replies call them Active
)

// transitions has the name of each state, and the states from which a job can enter it. A job begins in stateDelayed, as a copy, or
// in the state that the AOF has. Builds with the tag invariants check each transition.
var transitions = map[jobState]struct {
	name string
	from stateSet
}{
	stateWaitRepl:   {"waiting for copies", 1 << stateDelayed},                                      // becomeWaitRepl
	stateDelayed:    {"delayed", 1<<stateWaitRepl | returningStates},                                // becomeDelayed, takeOverDelay
	stateQueued:     {"queued", 1<<stateWaitRepl | returningStates},                                 // becomeQueued
	stateLeased:     {"leased", 1<<stateQueued | returningStates},                                   // becomeDelivered, becomeLeased
	stateBackingOff: {"backing off", returningStates},                                               // becomeBackingOff
	stateSetAside:   {"set aside", 1<<stateWaitRepl | 1<<stateQueued | 1<<stateDead | activeStates}, // becomeSetAside, becomeUnspent, becomeIdle
	stateSpent:      {"spent", 1<<stateQueued | activeStates},                                       // becomeDelivered, becomeSpent
	stateLocating:   {"locating", 1 << stateSetAside},                                               // becomeLocating
	stateDead:       {"dead", 1<<stateDead | returningStates},                                       // becomeDead
	stateAcked:      {"acknowledged", 1<<stateWaitRepl | 1<<stateDead | activeStates},               // becomeAcked

	copyDelayed:    {"delayed at its owner", 1 << copyQueued},                         // becomeCopy, after a start
	copyQueued:     {"queued at its owner", 1<<stateDead | returningStates},           // becomeCopy, becomeUnplaced, becomeIdle
	copyLeased:     {"leased at its owner", returningStates},                          // becomeCopy
	copyBackingOff: {"backing off at its owner", returningStates},                     // becomeCopy
	copyInTransit:  {"in transit", 1<<stateSetAside | 1<<copyDelayed | 1<<copyQueued}, // becomeMoved
	copySpent:      {"spent at its owner", 1<<copyLeased | 1<<copyBackingOff},         // becomeMoved
}

func (st jobState) String() string { return transitions[st].name }

func (st jobState) in(set stateSet) bool { return set>>(st&31)&1 != 0 }

// begin gives a job the state with which it enters the table, or which a record has.
func (j *slot) begin(st jobState, at int64) { j.state, j.qtime = st, at }

// enter is the last step of each transition.
func (j *slot) enter(st jobState, at int64) {
	if checksTransitions && !j.state.in(transitions[st].from) {
		panic(fmt.Sprintf("job %s is %v, and cannot become %v", j.id, j.state, st))
	}
	j.state, j.qtime = st, at
}

// retime gives a job another time in the same state.
func (j *slot) retime(at int64) { j.qtime = at }

// prolong makes a job stay in its state until a time at least.
func (j *slot) prolong(until int64) { j.qtime = max(j.qtime, until) }

// backdate notes that a queued job has waited since a time, if that is earlier than this node thought.
func (j *slot) backdate(queuedAt int64) {
	if j.retry > 0 {
		j.qtime = min(j.qtime, queuedAt+j.retryMillis())
	}
}

// becomeWaitRepl keeps a new job from consumers until it has its copies. Its DELAY runs meanwhile.
func (j *slot) becomeWaitRepl() { j.enter(stateWaitRepl, j.qtime) }

// becomeDelayed lets a job that has its copies wait for the rest of its DELAY.
func (j *slot) becomeDelayed() { j.enter(stateDelayed, j.qtime) }

// takeOverDelay makes this node the owner of a delayed job that another one has left to it.
func (s *jobTable) takeOverDelay(h uint32, until int64) {
	s.slots.get(h).enter(stateDelayed, until)
	if c := s.slots.copies(h); c != nil {
		c.forgetLocation()
		c.node, c.asked, c.flags = nodeset.Self, askNever, c.flags&^flagUnlocated
	}
}

// becomeQueued makes this node the owner of a job that waits for a consumer. The caller adds it to the order of its queue.
func (s *jobTable) becomeQueued(now int64, h uint32, j *slot) {
	if a := s.slots.attributes(h); a != nil {
		a.flags &^= attrDelivered
	}
	at := int64(0)
	if j.retry > 0 {
		at = now + j.retryMillis()
	}
	j.enter(stateQueued, at)
	s.slots.copies(h).setOwn(locationQueued)
}

// becomeDelivered gives a queued job to a consumer.
func (s *jobTable) becomeDelivered(now int64, h uint32, j *slot) {
	j.flags |= flagDelivered
	j.flags += 1 << seqShift
	if j.retry > 0 {
		j.enter(stateLeased, now+j.retryMillis())
	} else {
		s.becomeSpent(h, j)
	}
	if c := s.slots.copies(h); c != nil {
		c.ownLease()
		c.flags |= flagLeaseIntact
	}
}

// becomeLeased makes this node the owner of a lease, whichever node has delivered the job.
func (s *jobTable) becomeLeased(h uint32, until int64) {
	j := s.slots.get(h)
	j.flags |= flagDelivered
	j.enter(stateLeased, until)
	s.slots.copies(h).ownLease()
}

// becomeBackingOff makes this node the owner of a job that waits after a delivery. The job must have attributes.
func (s *jobTable) becomeBackingOff(h uint32, until int64, restsGroup bool) {
	s.slots.get(h).enter(stateBackingOff, until)
	s.slots.attributes(h).setRestsGroup(restsGroup)
	s.slots.copies(h).ownLease()
}

// becomeSetAside keeps a job out of its queue until a time. Each job that leaves its queue without a delivery passes through this state.
func (j *slot) becomeSetAside(until int64) { j.enter(stateSetAside, until) }

// becomeSpent makes sure that an at-most-once job is never queued again.
func (s *jobTable) becomeSpent(h uint32, j *slot) {
	j.flags |= flagDelivered
	j.enter(stateSpent, 0)
	s.evictable.Load(h)
}

// becomeMoved notes that another node has an at-most-once job now, so this one must not deliver it.
func (s *jobTable) becomeMoved(now int64, h uint32) {
	j, c, st := s.slots.get(h), s.slots.copies(h), copyInTransit
	if j.mayBeLeased() {
		st = copySpent
	}
	j.flags |= flagDelivered
	j.enter(st, 0)
	s.evictable.Load(h)
	c.flags &^= flagDraining | flagSpreading
	c.actAt = now + movedLasts
}

// becomeUnspent undoes becomeSpent or becomeMoved, when it is certain that no consumer has got the job.
func (s *jobTable) becomeUnspent(h uint32, j *slot) {
	if j.state.in(movedStates) {
		s.slots.copies(h).actAt = 0
	}
	s.evictable.Delete(h)
	j.flags &^= flagDelivered
	j.becomeSetAside(0)
}

// becomeLocating keeps a job out of its queue until the other holders have said that they do not have it.
func (s *jobTable) becomeLocating(h uint32) {
	j, c := s.slots.get(h), s.slots.copies(h)
	j.enter(stateLocating, j.qtime)
	c.location, c.until = locationUnknown, 0
	c.flags |= flagUnlocated | flagUnclaimed
}

// becomeCopy notes the state of a job at another node, and sets the retry clock.
func (j *slot) becomeCopy(st jobState, retryAt int64) { j.enter(st, retryAt) }

// becomeUnplaced is for a job that was put back after its death, at whichever holder.
func (s *jobTable) becomeUnplaced(now int64, h uint32) {
	j := s.slots.get(h)
	if j.retry == 0 {
		j.becomeSetAside(0)
		return
	}
	at := min(now+j.retryMillis()+s.jitter()+askOneBefore, maxTime-1)
	if c := s.slots.copies(h); c != nil {
		j.becomeCopy(copyQueued, at)
		c.forgetLocation()
	} else {
		j.becomeSetAside(at)
	}
}

// becomeIdle ends the lease or back-off of a job that cannot be queued now. The job keeps its owner and its time.
func (s *jobTable) becomeIdle(h uint32) {
	j := s.slots.get(h)
	switch {
	case j.state.in(busyStates):
		j.becomeSetAside(j.qtime)
	case j.state.in(copyStates):
		j.becomeCopy(copyQueued, j.qtime)
	}
	if c := s.slots.copies(h); c != nil {
		c.forgetLocation()
	} else if j.retry > 0 {
		j.flags &^= flagDelivered // or its record would be that of a leased job
	}
}

// becomeDead stops the deliveries of a job. Its generation must say that it is dead.
func (s *jobTable) becomeDead(h uint32) {
	s.slots.get(h).enter(stateDead, 0)
	s.slots.attributes(h).flags &^= attrDelivered
	if c := s.slots.copies(h); c != nil {
		c.forgetLocation()
	}
}

// becomeAcked ends a job.
func (j *slot) becomeAcked() { j.enter(stateAcked, 0) }
