package ownership

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
)

// Question asks whether another holder has a job (WILLQUEUE). The owner answers with an announcement, and silence lets the sender go on.
type Question struct {
	From    nodeset.Node
	Number  uint32 // the highest that the sender knows
	Purpose Purpose
}

// Purpose is why a node asks.
type Purpose uint8

// The purposes.
const (
	ToRetry    Purpose = iota // its retry clock is about to end
	ToTakeOver                // it takes the job for ownerless
	ToLocate                  // it had the job queued before a restart or freeze; a holder without the job answers ABSENT
	ToAudit                   // it only checks that the job is still there; likewise
)

func (d *Decision) sendQuestion(p Purpose, to nodeset.Set) {
	d.Actions = append(d.Actions, Action{Verb: Ask, To: to, Number: d.number, Purpose: p})
}

// askAllEvery is how often all holders are asked instead of the owner alone. After a partition, they may know different owners.
const askAllEvery = 8

func (d *Decision) ownerOrSometimesAll() nodeset.Set {
	if d.Chance.Random()%askAllEvery == 0 {
		return d.Others
	}
	return nodeset.Of(d.owner)
}

// askNext sends the next question before the job is queued here. The first goes to the owner, because that is usually enough.
func (d *Decision) askNext() {
	if d.phase == Waiting && d.Others.Has(d.owner) {
		d.noteAsked(AskedOwner)
		d.ask(d.ownerOrSometimesAll())
		return
	}
	d.noteAsked(AskedAll)
	d.ask(d.Others)
}

// ask sends a question, and gives the nodes time to answer.
func (d *Decision) ask(to nodeset.Set) {
	d.prolong(d.Now + AskAllBefore)
	d.sendQuestion(ToRetry, to)
}

// OnQuestion is called when another holder asks about a job that is alive here.
//
// Invariant: if this node has the job queued or leased, it says so with a higher number than the question's, so it is believed.
func (d *Decision) OnQuestion(q Question) {
	if q.Purpose == ToTakeOver {
		d.meetRival(q)
	}
	asker := nodeset.Of(q.From)
	atThirdNode := d.isAtThirdNode(q.From)
	switch {
	case d.State == jobstate.Queued, d.State == jobstate.WaitRepl:
		d.observe(q.Number)
		d.claim(InQueue)
		d.send(Promise, d.Others)
	case d.isBusy():
		d.Reassert(q.Number, d.Others)
	case q.Purpose == ToLocate && !d.helpsLocating(q):
		d.answerLocate(q.From)
	case d.queuesSoon(q):
		d.observe(q.Number)
		d.number++
		d.send(Promise, asker)
	case q.Purpose == ToAudit && atThirdNode:
		d.send(Relay, asker)
	case q.Purpose == ToAudit:
		d.answerAudit(q.From)
	default:
		if atThirdNode { // the asker may doubt that owner and go on, so the tie is broken all the same
			d.send(Relay, asker)
		} else if d.askerHasOldNumber(q) {
			d.remind(q.From, d.Retry)
		}
		d.withdrawDenial(q)
		d.yieldTo(q.From)
		d.goBefore(q.From)
	}
}

// isAtThirdNode reports whether the job is known to be at a node other than this one and the sender of a message.
func (d *Decision) isAtThirdNode(from nodeset.Node) bool {
	abandoned := d.location == InQueue && d.isGone(d.owner)
	return d.IsElsewhere(d.Now) && d.owner != from && !abandoned
}

// isOvertaken reports whether the job has reached a third node since the sender of a message, which knew that number, last heard of it.
func (d *Decision) isOvertaken(from nodeset.Node, number uint32) bool {
	return d.isAtThirdNode(from) && model.Later(d.number, number)
}

// queuesSoon reports whether this node will queue the job by itself, so the asker must not.
func (d *Decision) queuesSoon(q Question) bool {
	suspectsLoss := q.Purpose == ToAudit || q.Purpose == ToTakeOver
	return d.delayEndsSoon() || suspectsLoss && d.returnsFromDequeue()
}

// delayEndsSoon reports whether this node may queue a delayed job before a holder that asks now has done so. WORKING may have
// prolonged the delay.
func (d *Decision) delayEndsSoon() bool {
	return d.State == jobstate.Delayed && d.Due <= d.Now+max(2*YieldMax, d.Retry) && !d.Paused
}

// returnsFromDequeue reports whether DEQUEUE has taken the job out of the queue here, and it has yet to return.
func (d *Decision) returnsFromDequeue() bool {
	dequeued := d.standsBy() && d.State == jobstate.SetAside && !d.hasHeardOfOwner()
	return dequeued && d.Now < d.Due && d.Due <= d.Now+d.Retry && !d.IsHeldByPause()
}

// hasHeardOfOwner reports whether the job is thought to wait at another node, or to have been lost there.
func (d *Decision) hasHeardOfOwner() bool { return d.IsUndelivered() || d.IsSuccessor() }

// MaxYields is how often a node lets other holders go first before it queues a job. They may stop, or have paused the queue.
const MaxYields = 6

// yieldTo lets another holder queue the job first, if both ask at the same time and the other one wins the tie. If that one does not, the
// nodes that have waited for it must not all queue the job at once. So each waits longer for each holder that beats it.
func (d *Decision) yieldTo(rival nodeset.Node) {
	if !d.isActive() || d.Retry == 0 || !d.competes() || !d.winsTie(rival, nodeset.Self) {
		return
	}
	wait := unit.Millis(3 * AskAllBefore) // the winner queues the job 2*AskAllBefore after its question
	for n := range d.Others.Without(rival).Each {
		if wait < YieldMax && d.winsTie(n, nodeset.Self) {
			wait += AskAllBefore
		}
	}
	if d.phase == InLine {
		d.Due = d.Now
	}
	d.yield()
	if d.Paused || d.AwaitsOwner() { // it could not queue the job anyway, and must still give way afterwards
		d.setYields(0)
	}
	d.prolong(d.Now + wait)
}

// competes reports whether this node has asked, or is about to. In that case the announcement of a rival may come too late.
func (d *Decision) competes() bool {
	switch {
	case d.WaitsForAnswer():
		return d.yields() < MaxYields
	case d.isIdle(), d.AwaitsAdoption():
		return d.askTime(d.Due) <= d.Now+AskAllBefore
	}
	return d.phase == InLine
}

// goBefore is the other side of yieldTo: the winner of the tie makes sure that the loser has heard its question.
//
// Invariant: a question counts as the last one only if the job is due before the loser's wait ends.
func (d *Decision) goBefore(rival nodeset.Node) {
	if !d.isActive() || !d.winsTie(nodeset.Self, rival) {
		return
	}
	switch {
	case d.rivalMayHaveMissedQuestion():
		d.sendQuestion(ToRetry, nodeset.Of(rival))
	case d.phase == AskedOwner && d.Due > d.Now+AskOwnerBefore:
		d.ask(d.Others)
	case d.phase == AskedOwner: // if it asked all only in its turn, one late message would let both queue the job
		d.askNext()
	}
}

// rivalMayHaveMissedQuestion reports whether this node has sent its last question, although the loser goes on asking. That one may have had
// no reason to yield then, because a takeover begins without warning, or it was down.
func (d *Decision) rivalMayHaveMissedQuestion() bool {
	return d.phase == AskedAll && !planted.Is(planted.IgnoredRival)
}
