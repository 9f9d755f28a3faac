package ownership

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
)

// An ownerless job that is delayed, leased or backing off is taken over like any other, but not queued. Its successor adopts it: it becomes
// the owner in the same state, until the same time.
//
// The former owner may return, and may know more. So the adopter resigns, for as long as nothing has happened to the job here. The AOF
// records an adopted lease as a copy, so it is adopted anew after a restart.

// isWorthAdopting reports whether a copy waits so long that no holder is about to queue it. Otherwise it is left to its retry clock.
func (d *Decision) isWorthAdopting() bool {
	if d.State == jobstate.CopyDelayed {
		return DelayEnd(d.Due, d.Retry) > d.Now+YieldMax
	}
	return d.mayBeLeased() && d.Due > d.Now+YieldMax
}

// adopt makes this node the owner of a job that no holder has claimed.
//
// Invariant: the job is due no earlier than at its former owner, and the holders are asked before it is queued.
func (d *Decision) adopt() {
	switch {
	case !d.isWorthAdopting():
		return
	case d.Rejoining, d.View.IsLeaving(), d.AwaitsOwner():
		d.adoptLater()
		return
	case d.State == jobstate.CopyDelayed:
		d.become(jobstate.Delayed, DelayEnd(d.Due, d.Retry))
		d.OnDelayGiven()
		d.askAnew()
		d.marks |= adopted
	default:
		d.takeLease()
		if !d.Others.Empty() {
			d.marks |= adopted
		}
	}
	d.do(LogAttributes)
	unlinked := d.View.Gone.Minus(d.View.Connected) // they are told over their next link; a frozen owner may go on with its old one
	d.send(Announce, d.Others.Minus(unlinked))
}

// adoptLater lets other holders go first.
func (d *Decision) adoptLater() {
	d.lineUpToAdopt()
	d.do(JoinBackupLine)
}

// takeLease makes this node the owner of a lease or back-off, which keeps its time.
func (d *Decision) takeLease() {
	st := jobstate.Leased
	if d.State&^jobstate.AtOwner == jobstate.BackingOff && !planted.Is(planted.UncountedBackoff) {
		st = jobstate.BackingOff
	}
	d.become(st, d.endOfLease())
	d.OnLeased()
	d.do(DisownLease)
}

// endOfLease returns when a lease or back-off ends, without the margin of the retry clock, so that adopted jobs keep their order. If that
// clock has been prolonged since the announcement, it counts.
func (d *Decision) endOfLease() unit.Millis {
	isAnnounced := !d.State.IsOwn() && d.location == OnLease
	if !isAnnounced || d.Until() < d.Due-leaseMargin-MaxJitter {
		return d.Due
	}
	return min(d.Until(), d.Due)
}

// OnLastHolder is called when the job has no other holder any more. A lease or back-off is this node's for good, because no node is left to
// object or to return.
func (d *Decision) OnLastHolder() {
	if d.mayBeLeased() && (d.standsBy() || d.hasAdopted()) {
		d.takeLease()
		d.do(LogAttributes)
	}
}

// resign leaves a delay, lease or back-off to another node. The copy keeps its time.
func (d *Decision) resign(to nodeset.Node) {
	d.forgetLocation()
	d.owner = to
	if d.State != jobstate.Delayed {
		d.State |= jobstate.AtOwner
		return
	}
	d.marks |= undelivered
	if d.Due > d.Now {
		d.become(jobstate.CopyDelayed, min(d.Due+d.Retry-MaxJitter, model.MaxTime-1))
	} else {
		d.State = jobstate.CopyQueued
	}
}

// returnAdoptedLease resigns if an announcement shows that the job has another owner.
//
// Invariant: if both nodes resign, the question makes the job ownerless again. Otherwise its answer tells all holders who has stayed.
func (d *Decision) returnAdoptedLease(a *Announcement) {
	if !d.hasAdopted() || !d.mayBeLeased() {
		return
	}
	newer := model.Later(a.Number, d.number)
	claims := a.isFirstHand() && (a.ByClient || a.Location == OnLease || a.Number == d.number)
	if !newer && !claims {
		return
	}
	d.resign(a.Owner)
	if !newer || !a.ByClient {
		d.sendQuestion(ToAudit, nodeset.Of(a.Owner))
	}
}

// OnDelayed is called when a node says that it will queue an at-least-once job at the end of its delay.
//
// Invariant: only the owner changes, and the delay here stays as it is. Of two owners, one gives way.
func (d *Decision) OnDelayed(from nodeset.Node, hasAdopted bool) {
	switch {
	case d.State == jobstate.CopyDelayed:
		d.resumeClock()
		d.owner = from
		d.marks |= undelivered
		d.CheckOwner()
	case d.State == jobstate.Delayed && d.losesDelay(from, hasAdopted):
		d.resign(from)
		d.do(Log)
		d.CheckOwner()
	case d.State == jobstate.Delayed, hasAdopted:
		d.send(Announce, d.Others.Minus(d.View.Gone))
	}
}

// losesDelay reports whether this node gives way to another owner of a delayed job. If only one of them has adopted it, that one does.
func (d *Decision) losesDelay(rival nodeset.Node, rivalHasAdopted bool) bool {
	if d.hasAdopted() != rivalHasAdopted {
		return d.hasAdopted()
	}
	return d.winsTie(rival, nodeset.Self)
}
