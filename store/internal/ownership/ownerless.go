package ownership

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
)

// These events and rules say when a job is ownerless: its owner is gone, has been absent for the job's RETRY, has restarted, or denies
// having it. takeover.go says what follows.

// OnNodesLost is called when nodes are gone or have restarted. Call it before any message from a restarted node is handled.
func (d *Decision) OnNodesLost(restarted nodeset.Set) {
	leaderClaims := d.IsGathered && !d.mayBeLeased()
	leadsTakeover := d.phase == InLine && d.IsSuccessor()
	if leaderClaims || leadsTakeover || planted.Is(planted.NoTakeover) {
		return
	}
	present := d.View.Known.Minus(d.View.Gone).Minus(restarted)
	ownerLost := d.owner != nodeset.Self && !present.Has(d.owner)
	anyHolderLost := !d.KnowsOwner() && !d.Others.In(present) // that one may have had the job
	nobodyToAsk := d.State == jobstate.Locating && d.Others.Empty()
	if ownerLost || anyHolderLost || nobodyToAsk || d.isOverdue() || d.AwaitsAdoption() {
		d.OnOwnerless()
	}
}

// CheckOwner is called when a message has said where the job is. That node may have died since.
func (d *Decision) CheckOwner() {
	if (d.View.Gone.Has(d.owner) || d.isOverdue()) && !planted.Is(planted.NoTakeover) {
		d.OnOwnerless()
	}
}

// OnDenial is called when a node says that it does not have the job.
func (d *Decision) OnDenial(from nodeset.Node) {
	if d.owner == from {
		d.OnOwnerless()
	}
}

// Drop says that a node holds no copy of the job (DROPPED).
type Drop struct {
	From    nodeset.Node
	Answers bool // this node has asked for it, or has sent a copy to repair the job
	Recall  bool // the sender has given up adding the job, but this copy stays
}

// OnDrop is called when a node holds no copy of the job.
func (d *Decision) OnDrop(m Drop) {
	// The sender may have returned an adopted lease to a holder that is gone by now, without this node hearing of it.
	leaseMayBeLost := d.mayBeLeased() && !d.Others.And(d.View.Gone).Empty()
	switch {
	case m.Recall:
		d.OnOwnerless()
	case m.Answers || leaseMayBeLost:
		d.OnDenial(m.From)
	default:
		d.suspectSilentHolder(m.From)
	}
	d.noteDenied(m.From)
	d.endSearch()
}

// suspectSilentHolder replaces a node that was taken for the owner only because it sent the copy here, and has now dropped its own.
// Otherwise it could get a copy back, and each node would leave the job to the other.
func (d *Decision) suspectSilentHolder(dropper nodeset.Node) {
	if !d.standsBy() || d.owner != dropper || d.location != Unknown {
		return
	}
	silent := d.confirmed().And(d.View.Known).Without(dropper).Minus(d.View.Responsive()).Minus(d.View.Lost)
	if !silent.Empty() {
		d.owner = silent.At(0)
		d.CheckOwner()
	}
}

// KnowsOwner reports whether this node takes the job to be at one of its confirmed holders.
func (d *Decision) KnowsOwner() bool { return d.confirmed().Has(d.owner) }

// answers reports whether the link to a node works.
func (d *Decision) answers(node nodeset.Node) bool { return d.View.Answering().Has(node) }

// isGone reports whether another node cannot deliver jobs any more.
func (d *Decision) isGone(node nodeset.Node) bool {
	return node != nodeset.Self && (d.View.Gone.Has(node) || !d.View.Known.Has(node))
}

// isAbandoned reports whether the owner has lost the job to the other holders.
func (d *Decision) isAbandoned() bool { return d.isGone(d.owner) || d.isOverdue() }

// isOverdue reports whether the owner has been absent for the job's RETRY, or is absent and keeps the job from the leader.
func (d *Decision) isOverdue() bool {
	silence, absent := d.View.Absent[d.owner]
	return absent && (d.Retry <= silence || d.leaderNeedsTakeover())
}

// leaderNeedsTakeover reports whether the leader serves the job, and gets it only by a takeover. The owner must know that too, so that it
// locates the job when it thaws.
func (d *Decision) leaderNeedsTakeover() bool {
	if d.IsElement {
		return !d.IsGathered
	}
	return d.LeaderQueueAt.Has(d.owner)
}

// AwaitsOwner reports whether silence proves nothing, because another node may have the job but cannot say so, or has a later body.
func (d *Decision) AwaitsOwner() bool {
	switch v := d.View; {
	case d.Retry == 0:
		return false
	case d.LacksBody:
		return true
	case v.Minority:
		return !d.Others.Empty()
	case v.Distant.Empty() || !d.standsBy():
		return false
	case v.ByMajority && d.State != jobstate.SetAside: // it may have moved to any holder
		return !d.Others.And(v.Distant).Empty()
	}
	return d.View.Distant.Has(d.owner)
}
