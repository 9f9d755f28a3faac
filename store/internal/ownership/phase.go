package ownership

import (
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// Phase says how far this node is with asking the other holders, before it queues or adopts a job. The methods in this file are the
// only way between the phases. There are three ways to become the owner by silence:
//
//	the retry clock ends      Waiting -> AskedOwner    -> AskedAll     -> queued here
//	ownerless and due         Waiting -> InLine        -> AskedAll     -> queued here
//	ownerless, but not due    Waiting -> InLineToAdopt -> AskedToAdopt -> owned here, in the same state
//
// The loser of a tie goes to Yielding, and from there to AskedAll. An announcement that this node believes leads back to Waiting from any
// phase. An owner that has got the job by asking stays in that phase until a lease begins, so WaitsForAnswer can be true at an owner.
type Phase uint8

// The phases.
const (
	Waiting       Phase = iota // the retry clock runs, and nobody was asked
	Resting                    // the clock has ended, but the job only waits in the owner's queue; the audit asks instead
	InLineToAdopt              // the job is ownerless but not due, and waits for its turn
	AskedToAdopt               // its holders have time to object
	InLine                     // the job is ownerless and due, and waits for its turn
	AskedOwner                 // the last known owner was asked; all holders are next
	Yielding                   // another holder has asked too, and goes first; then all are asked again
	AskedAll                   // the job is queued here unless a holder objects
	NeedNotAsk                 // the job has been here since it was added or given, and no other holder expects to queue it yet
)

// The times of asking, in milliseconds.
const (
	AskOwnerBefore = 500              // so long before a job is due, its last known owner is asked
	AskAllBefore   = 250              // and then all holders; an answer must arrive within this time
	YieldMax       = 8 * AskAllBefore // how long a node lets other holders go first, each time
	MaxJitter      = 250              // by how much the retry clocks of two copies differ from RETRY
)

// Phase returns how far this node is with asking.
func (k *Knowledge) Phase() Phase { return k.phase }

// WaitsForAnswer reports whether this node is about to queue the job, and has asked other holders.
func (k *Knowledge) WaitsForAnswer() bool {
	return k.phase == AskedOwner || k.phase == Yielding || k.phase == AskedAll
}

// AwaitsAdoption reports whether the job is ownerless but not due. Its retry clock runs on.
func (k *Knowledge) AwaitsAdoption() bool { return k.phase == InLineToAdopt || k.phase == AskedToAdopt }

// IsClockStopped reports whether the job waits for the audit or for its turn, and not for its retry clock.
func (k *Knowledge) IsClockStopped() bool { return k.phase == Resting || k.phase == InLine }

// isIdle reports whether this node has no doubt that the job has an owner.
func (k *Knowledge) isIdle() bool { return k.phase == Waiting || k.phase == Resting }

// hasYetToAskAll reports whether a question must come before the job is queued.
func (k *Knowledge) hasYetToAskAll() bool { return k.phase != AskedAll && k.phase != NeedNotAsk }

// WakeTime returns when Decision.OnTimer must be called for a job that is due at a time.
func (k *Knowledge) WakeTime(due unit.Millis) unit.Millis {
	if k.IsClockStopped() {
		return model.MaxTime
	}
	return k.askTime(due)
}

// askTime returns when the next question is sent for a job that is due at a time, or that time if no question is left.
func (k *Knowledge) askTime(due unit.Millis) unit.Millis {
	switch k.phase {
	case AskedAll, NeedNotAsk:
		return due
	case AskedOwner, Yielding:
		return due - AskAllBefore
	}
	return due - AskOwnerBefore
}

// startWaiting ends any takeover and all questions.
func (k *Knowledge) startWaiting() {
	k.marks &^= successor | adopted
	k.phase = Waiting
}

// resumeClock ends a rest, or a takeover that has not asked to queue the job yet. Open questions stay open.
func (k *Knowledge) resumeClock() {
	k.marks &^= successor | adopted
	if k.IsClockStopped() || k.AwaitsAdoption() {
		k.phase = Waiting
	}
}

// askAnew makes this node ask from the beginning when the job is due.
func (k *Knowledge) askAnew() { k.phase = Waiting }

func (k *Knowledge) rest() { k.phase = Resting }

func (k *Knowledge) needNotAsk() { k.phase = NeedNotAsk }

func (k *Knowledge) lineUpToAdopt() { k.phase = InLineToAdopt }

func (k *Knowledge) lineUp() {
	k.phase = InLine
	k.marks |= undelivered
}

// noteAsked enters AskedOwner, AskedAll or AskedToAdopt. It clears the count of yields, unless this node is asking already.
func (k *Knowledge) noteAsked(next Phase) {
	k.setYields(k.yields())
	k.phase = next
}

func (k *Knowledge) yield() {
	k.setYields(k.yields() + 1)
	k.phase = Yielding
}

// yields returns how often this node has let another one go first, since it began to ask.
func (k *Knowledge) yields() uint8 {
	if !k.WaitsForAnswer() {
		return 0
	}
	return uint8(k.marks >> yieldShift)
}

func (k *Knowledge) setYields(n uint8) { k.marks = k.marks&allMarks | marks(n)<<yieldShift }
