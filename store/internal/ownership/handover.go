package ownership

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A handover moves a queued job to another node: for its consumers, for the leader, or because this node stops. The giver stops being the
// owner before the receiver begins, so the job is never at both:
//
//	A                                             B
//	HandOver: follows B      YOURJOB 6  ------>   OnHandover: queues the job, and announces it with number 7
//	                                              or, if no consumer needs it any more:
//	OnRefusal: queues it     <------  REFUSED 6   follows A (BackAtGiver)
//
// The caller sends both messages, and decides whether to refuse, because that depends on the queue.
//
// No message confirms that an at-least-once job has arrived. If YOURJOB or REFUSED is lost, the link has ended, and the giver takes the job
// over when there is a new one (OnNewLink). An at-most-once job cannot be taken over, so only REFUSED brings it back.

// HandOver is called when this node has taken the job out of its queue, to send it to another node.
func (d *Decision) HandOver(to nodeset.Node) {
	d.handovers = d.handovers%255 + 1 // 0 means never
	if d.Retry == 0 {
		return
	}
	d.become(jobstate.CopyQueued, d.Now+d.Retry+d.Chance.Jitter())
	d.claim(InQueue) // YOURJOB counts as an announcement that the receiver has the job, so it takes a number
	d.follow(to, InQueue, d.Due)
}

// OnHandover is called when a node hands over a job that is alive here, and that this node wants. It reports whether the caller must queue
// the job, with the cause ByHandover. It does not if this node has the job already, or knows a later owner.
func (d *Decision) OnHandover(from nodeset.Node, number uint32) (queue bool) {
	if d.Retry == 0 {
		return d.State.In(jobstate.AnyMoved)
	}
	d.observe(number)
	switch {
	case !d.isActive():
		return false
	case d.keepsLease(number):
		d.Reassert(number, nodeset.Of(from))
		return false
	case d.isOvertaken(from, number):
		d.send(Relay, nodeset.Of(from))
		return false
	}
	return true
}

// keepsLease reports whether a lease or back-off here goes on although a node, which knew that number, gives this one the job to queue.
// Only an adopted lease ends, if the giver knows as much as this node.
func (d *Decision) keepsLease(number uint32) bool {
	return d.isBusy() && (!d.hasAdopted() || model.Later(d.number, number))
}

// BackAtGiver returns the announcement that a node gives itself when it refuses an at-least-once job. It must follow the giver from then on:
// while the job was on its way, the giver has ignored or denied questions about it, so this node might otherwise queue it too.
func BackAtGiver(giver nodeset.Node, number uint32, retry unit.Millis, counts wire.Counts) Announcement {
	return Announcement{From: giver, Owner: giver, Location: InQueue, Number: number, Left: retry, Counts: counts, IsRefusal: true}
}

// Refusal says that a node has not taken the job of a handover.
type Refusal struct {
	From     nodeset.Node
	Handover uint8  // Handovers at the giver
	Number   uint32 // of the handover
}

// OnRefusal is called when a node has refused the job. It reports whether the caller must queue the job again, with the cause ByHandover.
// Only the refusal of the latest handover counts.
//
// Invariant: an at-most-once job is never at two nodes.
func (d *Decision) OnRefusal(r Refusal) (queue bool) {
	if d.handovers != r.Handover || !d.isActive() {
		return false
	}
	if d.Retry > 0 && d.mayHaveJobAnyway(r) {
		d.OnOwnerless()
		return false
	}
	return d.State.In(jobstate.AnyMoved) || d.QueuedAt(r.From)
}

// mayHaveJobAnyway reports whether the refusing node was announced as the owner with a higher number than the handover's. Another holder may
// have given it the job since. Or it had the job before, and has left it to this node by its refusal. Only a question can tell.
func (d *Decision) mayHaveJobAnyway(r Refusal) bool {
	return d.QueuedAt(r.From) && model.Later(d.number, r.Number)
}

// awaitsReceiver reports whether this node has handed the job over, and has not heard from the receiver since.
func (d *Decision) awaitsReceiver() bool { return d.HandedOverTo(d.owner) && !d.IsUndelivered() }

// OnNewLink is called when the link to some holders is new. A handover to one of them, or its refusal, may have been lost with the last link.
func (d *Decision) OnNewLink(to nodeset.Set) {
	if to.Has(d.owner) && d.awaitsReceiver() {
		d.OnOwnerless()
	}
}

// OnEnqueue is called when a node that keeps no copy leaves the job to this one (ENQUEUE). It reports whether this node takes the job.
// Unlike a handover, that message has no answer.
//
// Invariant: it never takes an at-most-once job that this node has delivered, or a job that a consumer here or a later owner has.
func (d *Decision) OnEnqueue(from nodeset.Node, number uint32) (takes bool) {
	isOvertaken := d.Retry > 0 && d.isOvertaken(from, number)
	if !d.isActive() || d.State == jobstate.Spent || d.keepsLease(number) || isOvertaken {
		return false
	}
	d.observe(number)
	return true
}

// LeaveToLeader is called when a follower offers an element to a new leader, which queues its own copy or fetches one.
func (d *Decision) LeaveToLeader() {
	d.become(jobstate.CopyQueued, d.Now+d.Retry)
	d.follow(d.View.Leader, InQueue, d.Due)
	d.marks = d.marks&^recovering | undelivered
}
