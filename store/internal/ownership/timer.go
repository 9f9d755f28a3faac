package ownership

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
)

// The retry clock is the last resort: whatever was lost, a holder asks when its clock ends, and queues the job if nobody objects.
//
// A long backlog would keep the cluster busy with such questions. So a copy rests if its job only waits in the queue of another node.
// If that node fails, the job is taken over. A slow audit of the resting copies finds the jobs that are lost in any other way.

// OnTimer is called for an active job at its WakeTime, or at the DelayEnd of a delayed copy.
func (d *Decision) OnTimer() {
	switch {
	case d.State == jobstate.CopyDelayed:
		d.endDelayOfCopy()
	case d.mayRest():
		d.rest()
	case d.mustAsk():
		d.askNext()
	case d.IsHeldByPause():
		d.do(FallDueInPause)
	default:
		d.fallDue()
	}
}

// DelayEnd returns when the DELAY ends for a delayed copy, whose retry clock ends a RETRY later. It is never too early.
func DelayEnd(due, retry unit.Millis) unit.Millis { return due - retry + MaxJitter }

// endDelayOfCopy notes that the owner queues the job now, unless there is none.
func (d *Decision) endDelayOfCopy() {
	d.State = jobstate.CopyQueued
	if d.AwaitsAdoption() {
		d.OnOwnerless()
	} else {
		d.seekOwner()
	}
}

// mayRest reports whether a copy can do without asking at the end of its retry clock.
func (d *Decision) mayRest() bool {
	if d.phase != Waiting || !d.IsUndelivered() || !d.standsBy() || planted.Is(planted.ForgetWillQueue) {
		return false
	}
	if d.owner == nodeset.Self { // after a start, the owner says that it has the job
		return d.IsRecovering() && !d.Others.And(d.View.Known).Empty()
	}
	return d.KnowsOwner()
}

func (d *Decision) mustAsk() bool {
	return d.hasYetToAskAll() && d.askTime(d.Due) <= d.Now && !d.AsksInVain() && !planted.Is(planted.ForgetWillQueue)
}

// AsksInVain reports whether a pause keeps this node from queueing the job, and it has no location to confirm. Other holders would use
// up their yields on its questions, and then not yield when it matters.
func (d *Decision) AsksInVain() bool {
	return d.location == Unknown && !d.hasHeardOfOwner() && !d.mayBeLeased() && d.IsHeldByPause()
}

// IsHeldByPause reports whether the job must not enter its queue. A job that was queued at a node that is gone only changes its node.
func (d *Decision) IsHeldByPause() bool {
	if d.Retry == 0 || !d.Paused {
		return false
	}
	wasQueued := d.IsUndelivered() && (d.location == InQueue || !d.HasDelay)
	return !wasQueued || !d.isAbandoned()
}

// OwnerRecheck is how long a job that is due waits for an owner that cannot answer, in milliseconds.
const OwnerRecheck = 1000

// fallDue is called when the job is due, and no holder has objected. That proves nothing if the owner could not hear the question.
func (d *Decision) fallDue() (queues bool) {
	if distant := d.Others.And(d.View.Distant); d.hasAdopted() && !distant.Empty() { // the former owner may be back
		d.resign(distant.At(0))
	}
	if !d.AwaitsOwner() {
		d.do(FallDue)
		return true
	}
	d.Due = d.Now + AskOwnerBefore + OwnerRecheck
	if d.phase != NeedNotAsk {
		d.noteAsked(AskedOwner) // it asks all holders next, and does not rest
	}
	return false
}

// OnAudit is called for a resting copy. Only the answer "no" makes the job ownerless, so a slow owner keeps its jobs. It reports false if
// the audit must wait, because the owner neither answers nor is gone.
func (d *Decision) OnAudit() (checked bool) {
	switch {
	case !d.KnowsOwner():
		d.endRest()
	case d.isAbandoned():
		d.OnOwnerless()
	case !d.answers(d.owner):
		return false
	default:
		d.send(CheckCopy, nodeset.Of(d.owner))
		d.sendQuestion(ToAudit, d.ownerOrSometimesAll())
		d.startWaiting()
		d.marks |= undelivered
		d.Due = d.Now + d.Retry + d.Chance.Jitter()
	}
	return true
}

// endRest makes a copy ask at the end of its retry clock, or now if that has ended.
func (d *Decision) endRest() {
	d.marks &^= undelivered
	if d.phase == Resting {
		d.Due = d.Now + AskOwnerBefore
		d.askAnew()
	}
}

// answerAudit denies having the job, unless this node is about to queue it.
func (d *Decision) answerAudit(asker nodeset.Node) {
	if d.isPlainCopy() && !d.WaitsForAnswer() {
		d.send(Deny, nodeset.Of(asker))
	}
}

// isPlainCopy reports whether the job is alive, and neither in the queue of this node nor waiting to enter it after a delay or back-off.
func (d *Decision) isPlainCopy() bool {
	return d.isActive() && d.State != jobstate.Delayed && d.State != jobstate.BackingOff
}
