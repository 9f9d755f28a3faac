package ownership

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// An owner can go on without the latest number, because a holder that is unsure believes it all the same (isNewer). But that holder
// compares later messages with its own number. So it reminds the owner, with a QUEUED that names the receiver.

// ownerLostNumbers reports whether the owner announces the job with a number that is far too low. The next owners would count on from there,
// and seem to be overruled by an old command.
func (d *Decision) ownerLostNumbers(a *Announcement) bool {
	return a.isFirstHand() && a.Owner == d.owner && followsCommand(d.number, a.Number)
}

// askerHasOldNumber reports whether a node is about to queue the job with a number that this one has passed. It has restarted, or has missed
// announcements. This node would believe it, but keep the higher number, and so take a later handover for overtaken: the job would have no owner.
func (d *Decision) askerHasOldNumber(q Question) bool { return model.Later(d.number, q.Number) }

// remind tells the owner, or a node that is about to become it, from which number to count on.
func (d *Decision) remind(node nodeset.Node, left unit.Millis) {
	d.Actions = append(d.Actions, Action{Verb: Remind, To: nodeset.Of(node), Number: d.number, Left: left})
}

// OnReminder is called instead of OnAnnouncement when this node itself is said to have the job.
func (d *Decision) OnReminder(a Announcement) {
	gotLeaseBack := d.gotOwnLeaseBack(&a)
	if d.owner == nodeset.Self || d.WaitsForAnswer() || d.phase == AskedToAdopt { // otherwise the job has moved on
		d.observe(a.Number)
	}
	if !gotLeaseBack {
		return
	}
	d.do(CopyDelivery)
	if a.BackingOff && d.State == jobstate.CopyBackingOff {
		d.become(jobstate.BackingOff, min(d.Now+a.Left, model.MaxTime-1))
		d.OnLeased()
		d.do(LogAttributes)
		d.do(AnnounceSoon) // or the holder that is about to adopt the job would do so
	}
}

// gotOwnLeaseBack reports whether this node has lost the job, and knows only the copy that the sender has just returned. Then a delivery
// has yet to count here too, and a back-off goes on. The other holders expect that, so they would not answer a question.
func (d *Decision) gotOwnLeaseBack(a *Announcement) bool {
	return d.standsBy() && d.CanBackOff && d.location == Unknown && d.owner == a.From && d.number == a.Number
}
