package ownership

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// These events are what this node and its clients do to a job. Each job passes through them, and they depend on no other node. So they
// are methods of Knowledge, and the caller changes the job's state itself.

// RunsCommands reports whether this node decides what a client's command does to a job, without a takeover.
//
// The owner does. A dead job has no owner, because it is alike at all holders, but each node that knows of an acknowledgement may say so.
// The last holder of an at-least-once job has nobody to ask.
func RunsCommands(st jobstate.State, atMostOnce, alone bool) bool {
	if atMostOnce {
		return st.IsOwn()
	}
	return st.IsOwn() && st != jobstate.Dead || alone
}

// OnCommand is called before a client's command changes the job. It makes the next announcement win; see ClientWeight.
func (k *Knowledge) OnCommand() { k.number += ClientWeight }

// OnCopy is called when a node has sent a copy of a job that was unknown here. Until an announcement comes, the sender is taken for the
// owner. waits says that the job is at-least-once, and that no consumer has it.
func (k *Knowledge) OnCopy(from nodeset.Node, number uint32, waits bool) {
	k.owner = from
	k.number = number
	k.askAnew()
	if waits {
		k.marks |= undelivered
	}
}

// OnQueued is called when the job has entered the queue here.
func (k *Knowledge) OnQueued() { k.claim(InQueue) }

// OnLeased is called when a lease or back-off begins here. Another holder may have the job by its end, so this node asks then.
func (k *Knowledge) OnLeased() {
	k.claim(OnLease)
	k.askAnew()
}

// OnDelayGiven is called when another node has left a delayed job to this one, and keeps no copy.
func (k *Knowledge) OnDelayGiven() {
	k.forgetLocation()
	k.owner = nodeset.Self
	k.marks &^= recovering
	k.needNotAsk()
}

// OnInherited is called when the only other holder of an at-most-once job has left it to this node, outside its queue.
func (k *Knowledge) OnInherited(l Location) { k.claim(l) }

// OnSetAside is called when the job is in no queue and has no lease: it was dequeued, has died, or waits for a pause.
func (k *Knowledge) OnSetAside() { k.forgetLocation() }

// OnRevived is called when a node reports that a dead job was put back. That node knows better where the job is. The numbers begin
// again, because it may have missed the last ones before the death.
func (k *Knowledge) OnRevived(from nodeset.Node) {
	k.owner = from
	k.number = 0
}

// OnEnd is called when the job is acknowledged, deleted or moved to another queue.
func (k *Knowledge) OnEnd(now unit.Millis) {
	k.location = Unknown
	k.until = pack(now)
	k.marks = 0
}

// Cause is why a job enters its queue. It decides what is counted, and when the other holders are told.
type Cause uint8

// The causes.
const (
	ByTimer    Cause = iota // the end of a delay or lease
	ByEnqueue               // the command ENQUEUE
	ByFreeNack              // a consumer gave the job back or ended its delay, and that is no failure
	ByNack                  // a consumer failed to do the job
	ByReturn                // the delivery did not reach its consumer
	ByHandover              // another node gave the job to this one, or refused it
	ByTakeover              // no other holder has the job, and no consumer is known to have had it
)

// IsCommand reports whether a client has asked for it.
func (c Cause) IsCommand() bool { return c == ByEnqueue || c == ByFreeNack || c == ByNack }

// Requeue describes a job that is about to enter its queue here.
type Requeue struct {
	Cause        Cause
	From         jobstate.State
	QueuedBefore bool // it was given back, retried or kicked, so another node may have it in its queue too
	ForLeader    bool // it only passes through this queue, on its way to the leader
}

// Urgency says when the other holders must hear that a job is queued.
type Urgency uint8

// The urgencies.
const (
	NoNeed Urgency = iota // they expect it
	Soon                  // like AnnounceSoon; a job that is done by then costs no message
	AtOnce
)

// BeforeQueued is called before OnQueued, unless the job is new. It returns when to announce the job.
func (k *Knowledge) BeforeQueued(r Requeue) Urgency {
	if r.Cause.IsCommand() {
		k.OnCommand()
	}
	switch {
	case r.Cause == ByTimer && r.ForLeader: // a leader that is gathering would claim it, although a consumer here may get it first
		return NoNeed
	case k.othersMayQueueToo(r):
		return AtOnce
	case r.Cause == ByTimer:
		return NoNeed
	}
	return Soon
}

// othersMayQueueToo reports whether another holder may have the job, or is about to queue it. It must hear from this node before its
// consumer gets the job too.
func (k *Knowledge) othersMayQueueToo(r Requeue) bool {
	switch r.Cause {
	case ByTimer, ByEnqueue:
		return r.From != jobstate.Delayed || k.phase != NeedNotAsk
	case ByHandover: // if this node has begun to ask, the retry clocks of the others are about to end too
		return r.QueuedBefore || k.WaitsForAnswer()
	case ByReturn:
		return false
	}
	return true
}

// Reassert tells nodes that a consumer of this node still has the job. The new number beats one that they have used.
func (d *Decision) Reassert(number uint32, to nodeset.Set) {
	d.observe(number)
	d.number++
	d.send(Announce, to)
}
