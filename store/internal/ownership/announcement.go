package ownership

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Announcement says which node has a job: QUEUED, LEASED or WORKING. A holder may relay what it has heard about a third node.
type Announcement struct {
	From, Owner nodeset.Node
	Location    Location
	Number      uint32
	Left        unit.Millis // how long it is valid
	Counts      wire.Counts
	ByClient    bool // a command has just caused it
	BackingOff  bool // it is OnLease, but no consumer has the job
	IsRefusal   bool // this node has made it up; see BackAtGiver
	NewHolder   bool // this node did not know Owner as a holder
}

func (a *Announcement) isFirstHand() bool { return a.From == a.Owner }

// isFresh reports whether the announcement was true when it was sent. What a holder relays later may be long past.
func (a *Announcement) isFresh() bool { return a.isFirstHand() || a.ByClient }

// takesBack reports whether the job is said to be with no consumer.
func (a *Announcement) takesBack() bool { return a.Location == InQueue || a.BackingOff }

// OnAnnouncement is called when another node is said to have a job that is alive here. The caller must raise the job's counts to those
// of the announcement before it carries out the actions.
//
//   - If the job is queued here, it gives way to an announcement that is fresh and newer, and answers an older one (resolveConflict).
//   - If it is leased here, the lease goes on unless a client has ended it at the other node (endsOwnLease).
//   - Otherwise this node follows the new owner, and sets its retry clock (believe).
//
// Invariant: of two nodes that have the job queued and hear each other, exactly one gives way.
func (d *Decision) OnAnnouncement(a Announcement) {
	if d.ownerLostNumbers(&a) {
		d.remind(a.Owner, a.Left)
	}
	d.returnAdoptedLease(&a)
	if d.isBusy() {
		a.ByClient = d.endsOwnLease(&a)
	}
	wasOwner := d.owner == nodeset.Self
	hadLease := d.State == jobstate.Leased
	if a.Location == InQueue {
		d.hearQueued(&a)
	} else {
		d.hearLeased(&a)
	}
	if a.takesBack() && hadLease && d.State != jobstate.Leased {
		d.do(NoteLapse)
	}
	if !d.isActive() {
		return
	}
	if wasOwner && d.owner != nodeset.Self {
		d.do(EndDelivery)
	}
	if d.isCurrent(&a) {
		d.do(CopyDelivery)
	}
	if d.missedNewHolder(&a) {
		d.ask(nodeset.Of(a.Owner))
	}
}

// endsOwnLease reports whether a client has ended or taken over the lease of this node at the other one.
func (d *Decision) endsOwnLease(a *Announcement) bool {
	switch {
	case !d.bringsNews(a):
		return false // the lease here began after that command
	case d.countsDeliveries(): // the command may concern a delivery on the other side of a partition, so the leader frees no slot on a guess
		return a.ByClient && !d.endsEarlierDelivery(a)
	}
	return a.ByClient || d.missedCommand(a)
}

// bringsNews reports whether an announcement follows from a command that this node has not counted yet. WORKING and NACK FREE count
// nothing, so only their number shows that they are new. A back-off is also said to be ByClient if a lease has only run out at the sender.
func (d *Decision) bringsNews(a *Announcement) bool {
	enqueued := !a.BackingOff && a.Counts.Redeliveries > d.Counts.Redeliveries
	return enqueued || a.Counts.Nacks > d.Counts.Nacks || model.Later(a.Number, d.number)
}

// endsEarlierDelivery reports whether a node has taken the job back without knowing of its latest delivery, for example in a partition.
func (d *Decision) endsEarlierDelivery(a *Announcement) bool {
	return a.takesBack() && a.Counts.Redeliveries < d.Counts.Redeliveries
}

// missedCommand reports whether this node was away when a client gave the job to the sender. Only the distance of the numbers shows that.
func (d *Decision) missedCommand(a *Announcement) bool {
	return a.isFirstHand() && followsCommand(a.Number, d.number)
}

// countsDeliveries reports whether this node leads and the queue has limits. Then its copy takes the job's slot, wherever the job is.
func (d *Decision) countsDeliveries() bool { return d.View.Role.Leads() && d.Limited }

// isCurrent reports whether an announcement describes the job at the owner that this node follows now.
func (d *Decision) isCurrent(a *Announcement) bool {
	return a.Owner == d.owner && (a.isFirstHand() || a.Number == d.number)
}

// missedNewHolder reports whether an answer that seemed outdated names a holder that this node has not asked. It may have the job.
func (d *Decision) missedNewHolder(a *Announcement) bool {
	return a.NewHolder && !a.isFirstHand() && d.WaitsForAnswer()
}

func (d *Decision) hearLeased(a *Announcement) {
	if d.backOffOutranks(a) {
		return
	}
	if d.bothHaveLeases(a) {
		d.outlastLease(a)
		return
	}
	if d.leaseHoldsSlot(a) {
		return
	}
	if d.State == jobstate.Queued {
		d.resolveConflict(a)
		return
	}
	if a.ByClient && d.formerOwnerMayMiss(a) && d.isNewer(a) {
		d.send(Forward, nodeset.Of(d.owner))
	}
	endsLease := d.isBusy() && a.isFirstHand()
	d.weigh(a, endsLease)
}

// backOffOutranks reports whether a client has since ended the lease that is announced. The job backs off here because of that.
func (d *Decision) backOffOutranks(a *Announcement) bool {
	return !a.ByClient && d.isBusy() && d.State == jobstate.BackingOff && followsCommand(d.number, a.Number)
}

// bothHaveLeases reports whether the lease here counts beside that of the other node. Neither consumer can be stopped, so it does until
// this node has asked all holders.
func (d *Decision) bothHaveLeases(a *Announcement) bool {
	return !a.ByClient && d.isBusy() && d.hasYetToAskAll()
}

// leaseHoldsSlot reports whether an old back-off would free the slot of a lease in a queue with limits.
func (d *Decision) leaseHoldsSlot(a *Announcement) bool {
	return !a.ByClient && a.BackingOff && d.Limited && d.State == jobstate.Leased
}

// outlastLease makes the lease here as long as the later of the two, because the other node may have stopped when this one asks.
func (d *Decision) outlastLease(a *Announcement) {
	if !a.isFirstHand() {
		return
	}
	until := min(d.Now+min(a.Left, d.Retry), model.MaxTime-1)
	if !a.BackingOff && until > d.Due+AskAllBefore { // a smaller difference may be the message's delay
		d.prolong(until)
		d.do(Log)
	}
	// If the sender has only adopted the lease, this makes it give way. The number stays lower, so it gets no answer of this kind.
	if model.Later(a.Number, d.number) {
		d.send(Announce, nodeset.Of(a.From))
	}
}

func (d *Decision) hearQueued(a *Announcement) {
	forced := a.ByClient || d.wasGivenBack(a)
	if !forced && d.isBusy() {
		if a.isFirstHand() {
			d.Reassert(a.Number, nodeset.Of(a.From))
		}
		return
	}
	if d.State == jobstate.Queued {
		d.resolveConflict(a)
		return
	}
	if d.movedOnSinceCommand(a) {
		return
	}
	if !forced && d.namesDoubtedOwner(a) {
		d.observe(a.Number) // so that the sender believes the new owner
		return
	}
	hadLease := d.State.In(jobstate.AnyBusy)
	switch {
	case d.owner == nodeset.Self:
		d.location = Unknown
		if hadLease {
			d.State = jobstate.SetAside
		}
	case forced && d.formerOwnerMayMiss(a): // this does not go in circles, because this node follows the new owner from now on
		d.send(Forward, nodeset.Of(d.owner))
	}
	d.weigh(a, forced)
	if hadLease {
		d.do(Log) // or the lease would be back after a restart
	}
}

// wasGivenBack reports whether this node is an earlier leader that has missed the end of a pop. It must not take the element out of its
// list again.
func (d *Decision) wasGivenBack(a *Announcement) bool {
	return a.isFirstHand() && model.Later(a.Number, d.number) && d.isBusy() && !d.View.Role.Leads() && d.IsGathered
}

// movedOnSinceCommand reports whether a command is so old that this node has had the job since. Following it would make this node forget
// that it has dequeued the job, or to whom it has handed it over. Otherwise the sender itself is believed, because it may have lost its numbers.
func (d *Decision) movedOnSinceCommand(a *Announcement) bool {
	isOld := a.ByClient && !d.isBusy() && model.Later(d.number, a.Number)
	return isOld && (!a.isFirstHand() || d.awaitsReceiver()) && !planted.Is(planted.OutlivedCommand)
}

// namesDoubtedOwner reports whether a third node says that an ownerless job is still at its last owner, which could say so itself.
// That must not end the takeover: the sender may have missed the owner's restart.
func (d *Decision) namesDoubtedOwner(a *Announcement) bool {
	takesOver := d.IsUndelivered() && (d.phase == InLine || d.WaitsForAnswer())
	return takesOver && !a.isFirstHand() && a.Owner == d.owner && d.answers(a.Owner)
}

// formerOwnerMayMiss reports whether the job was last known at a node that the sender may not know, as after a takeover. That node must
// hear of a client's command too.
func (d *Decision) formerOwnerMayMiss(a *Announcement) bool {
	isThirdNode := d.owner != nodeset.Self && d.owner != a.From && d.owner != a.Owner
	return isThirdNode && (d.Until() > d.Now || d.IsUndelivered())
}

// resolveConflict is called when another node is said to have a job that is queued here. The one with the older number gives way.
func (d *Decision) resolveConflict(a *Announcement) {
	if d.leaderKeeps(a) {
		d.observe(a.Number) // or the same announcement, arriving by another way, would end the next lease
		return
	}
	if !a.isFresh() {
		return
	}
	if !d.isNewer(a) {
		d.send(Announce, nodeset.Of(a.Owner))
		return
	}
	d.State = jobstate.SetAside
	d.believe(a)
	d.do(LogAwaited)
}

// leaderKeeps reports whether the other node will leave the job to this one, which leads. A mark on the queue does not prove that, because
// a node that was away has missed it.
func (d *Decision) leaderKeeps(a *Announcement) bool {
	return a.Location == InQueue && d.View.Role.Leads() && (d.IsElement || d.Limited)
}

// isNewer reports whether an announcement replaces what this node knows. As a rule, the higher number wins.
func (d *Decision) isNewer(a *Announcement) bool {
	asking := d.owner != nodeset.Self && d.WaitsForAnswer()
	unsure := d.location == Unknown || asking
	switch {
	case d.State == jobstate.Locating && a.Location == InQueue && !asking && !a.IsRefusal:
		return model.Later(a.Number, d.number) // otherwise that node may give way to what this one said before its freeze
	case d.handedOverSince(a):
		return false
	case a.isFirstHand() && unsure:
		return true // whatever the number, because the owner may have lost its numbers in a restart
	case a.Number != d.number:
		return model.Later(a.Number, d.number)
	case d.location == Unknown:
		return true
	case a.Owner == d.owner:
		return a.isFirstHand() // the owner itself may say that there is more time
	}
	return d.winsTie(a.Owner, d.owner)
}

// handedOverSince reports whether a third node says that it has the job queued, with a lower number than the handover of this one. It may be
// about to give way to what this node has said before. If this node followed it, it would ignore the refusal, and no node would have the job.
func (d *Decision) handedOverSince(a *Announcement) bool {
	return d.HandedOverTo(d.owner) && a.Owner != d.owner && a.Location == InQueue && model.Later(d.number, a.Number)
}

// weigh decides what an announcement changes for a job that is not queued here. An older one must not change the owner, or two nodes would
// ask each other again and again.
func (d *Decision) weigh(a *Announcement, forced bool) {
	switch {
	case forced || d.isNewer(a):
		d.believe(a)
	case d.mayStillHaveJob(a):
		d.waitForOlder(a)
	}
}

// believe follows the owner that an announcement names. The retry clock ends when the announcement does.
func (d *Decision) believe(a *Announcement) {
	until := d.endOf(a)
	if d.Retry == 0 || until <= d.Now {
		return
	}
	// After a restart, this node must know whether a consumer has the job and whose it is, and that it is not delayed any more.
	mustLog := a.Location == OnLease || d.mayBeLeased() || d.State == jobstate.Delayed
	repeatsOwner := d.isIdle() && d.IsUndelivered() && a.Owner == d.owner
	stillYields := d.phase == Yielding && !a.isFirstHand() // the winner may be about to queue the job, whatever it knew before
	retryAt := until + d.Chance.Jitter()
	if stillYields {
		retryAt = max(retryAt, d.Due)
	}
	if a.Location == OnLease {
		retryAt += leaseMargin
	}

	d.observe(a.Number)
	d.marks &^= recovering
	d.follow(a.Owner, a.Location, until)
	if a.Location == InQueue && (a.isFirstHand() || repeatsOwner) {
		d.marks |= undelivered
	}
	d.becomeCopyOf(a, retryAt)
	if mustLog {
		d.do(LogAttributes)
	}
	if !stillYields {
		d.CheckOwner()
	}
}

// leaseMargin is how much longer than a lease the other holders wait. So the owner goes first if only its consumer has died.
const leaseMargin = 2 * AskOwnerBefore

// mayStillHaveJob reports whether the sender of an older announcement has the job all the same, because it has lost its numbers in a restart.
func (d *Decision) mayStillHaveJob(a *Announcement) bool {
	hasJob := a.isFirstHand() && (a.Location == OnLease || a.Owner == d.owner)
	return hasJob && d.Retry > 0 && d.owner != nodeset.Self && !d.isOverruled(a)
}

// isOverruled reports whether a client has moved the job to another node since an announcement, and that node answers. The sender will
// give way to it, and tell nobody.
func (d *Decision) isOverruled(a *Announcement) bool {
	return d.location != Unknown && d.owner != a.Owner && followsCommand(d.number, a.Number) && d.answers(d.owner)
}

// waitForOlder keeps the owner, but waits as long as an older announcement says. If its sender stops now, it cannot answer a question.
func (d *Decision) waitForOlder(a *Announcement) {
	d.prolong(d.endOf(a) + leaseMargin + d.Chance.Jitter())
	d.resumeClock()
	if a.Location == OnLease {
		d.marks &^= undelivered
		d.becomeCopyOf(a, d.Due)
		d.do(LogAttributes)
	}
	d.CheckOwner()
}

// endOf returns until when an announcement is valid. Only a back-off can last longer than RETRY.
func (d *Decision) endOf(a *Announcement) unit.Millis {
	left := min(a.Left, d.Retry)
	if a.BackingOff {
		left = a.Left
	}
	return min(d.Now+left, model.MaxTime-2*leaseMargin)
}

// becomeCopyOf gives the copy the state that an announcement names.
func (d *Decision) becomeCopyOf(a *Announcement, retryAt unit.Millis) {
	switch {
	case a.Location == InQueue:
		d.become(jobstate.CopyQueued, retryAt)
	case a.BackingOff && d.CanBackOff:
		d.become(jobstate.CopyBackingOff, retryAt)
		d.do(CopyBackOff)
	default:
		d.become(jobstate.CopyLeased, retryAt)
	}
}
