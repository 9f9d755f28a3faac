package ownership

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
)

// The AOF has the state of a job, but neither its owner nor its number, and any holder may have taken the job over meanwhile. So a node
// that starts does not deliver the jobs that were in its queue. It locates them:
//
//	A, restarted                                       B and C
//	OnRestart: Locating, number 0                      OnNodesLost: the job is ownerless, and joins a line
//	OnLocateRound: WILLQUEUE with Locate  --------->   a holder that has the job announces it, and A follows
//	                                     <---------    otherwise they answer ABSENT with their numbers (answerLocate)
//	OnAbsent: all deny, so it queues the job
//	QUEUED with a higher number than theirs  ------>   they follow A, and leave the line
//
// A holder that is about to queue the job does not answer, and A hears its announcement instead. If an answer never comes, the job is taken
// over or waits for its retry clock.
//
// A lease that is still running goes on at A, and the caller announces it over each new link, with number 0. B and C were about to adopt it,
// and wait for its end instead (waitForOlder). One that has adopted it already gives it back (returnAdoptedLease).

// The times after a start or freeze, in milliseconds.
const (
	RejoinTime = 3000 // how long a node waits for the others to link to it, before it queues what they may have
	LocateWait = 2000 // how long a holder that knows no location puts off its own search, after it has answered ABSENT
)

// Search is the state of the question ToLocate. Few jobs have one, so it is no part of Knowledge.
type Search struct {
	Open   bool
	Denied nodeset.Set // the holders that do not have the job
}

// OnReplay is called for each record of the job in the AOF. leased says that a consumer of this node had it.
func (k *Knowledge) OnReplay(leased bool) {
	k.location = Unknown
	k.marks &^= allMarks
	if leased {
		k.location = OnLease
		k.owner = nodeset.Self
	}
}

// Recorded is what the AOF says about a job, besides its state.
type Recorded struct {
	Queued       bool // it was in the queue here; its state is SetAside now
	MayBeDelayed bool // it has a DELAY, and this node has never delivered it
}

// OnRestart is called for a living at-least-once job with other holders, when the AOF has been read.
func (d *Decision) OnRestart(r Recorded) {
	if !d.isBusy() {
		d.doubtOwner(r)
	}
	d.askAnew()
	if d.Due == 0 {
		d.Due = d.Now + d.Retry
	}
	if d.Due < d.Now+RejoinTime {
		d.prolong(d.Now + RejoinTime + d.Chance.Jitter()) // no lease ends early
	}
}

// doubtOwner notes that any holder may have the job by now.
func (d *Decision) doubtOwner(r Recorded) {
	d.location = Unknown
	switch {
	case r.Queued:
		d.beginLocating()
	case d.State == jobstate.CopyQueued && r.MayBeDelayed && DelayEnd(d.Due, d.Retry) > d.Now:
		d.State = jobstate.CopyDelayed
		d.marks |= undelivered
	case d.State == jobstate.BackingOff, d.State == jobstate.CopyQueued:
		d.State = jobstate.CopyQueued
		d.marks |= recovering | undelivered
	case d.mayBeLeased():
		d.State |= jobstate.AtOwner
		d.marks |= recovering
	}
}

func (d *Decision) beginLocating() {
	d.State = jobstate.Locating
	d.location = Unknown
	d.until = pack(0)
	d.marks |= recovering | undelivered
}

// OnThaw is called when the process has stood still for so long that the others may have taken the job over. It has kept its numbers, but
// goes on as after a restart. grace is the time that it needs to read what has arrived meanwhile.
func (d *Decision) OnThaw(grace unit.Millis) {
	if d.State == jobstate.Queued {
		d.beginLocating()
	}
	if d.IsClockStopped() {
		return
	}
	if !d.AwaitsAdoption() {
		d.askAnew()
	}
	if d.State != jobstate.Leased { // a lease gets back the time that it has lost
		d.prolong(d.Now + grace + AskOwnerBefore)
	}
}

// NeedsLocateRound reports whether OnLocateRound may have something to do.
func (k *Knowledge) NeedsLocateRound(st jobstate.State) bool {
	return st == jobstate.Locating || k.hasSilentOwner(st)
}

// hasSilentOwner reports whether this is a copy whose owner has not spoken since this node started.
func (k *Knowledge) hasSilentOwner(st jobstate.State) bool {
	return st.In(jobstate.AnyCopy) && k.owner == nodeset.Self && k.isIdle()
}

// OnLocateRound is called again and again after a start or freeze. Only the node that had the job in its queue locates it. Otherwise a
// consumer may have the job, of a node that has given its copy away and is gone.
func (d *Decision) OnLocateRound() {
	if d.State != jobstate.Locating {
		d.seekOwner()
		return
	}
	d.do(KeepLocating)
	if d.Paused || d.IsGathered || d.hasDeniedLately() {
		return
	}
	if !d.Rejoining && d.isIdle() && d.hasMuteHolder() {
		d.OnOwnerless()
		return
	}
	d.askWhere(d.Others, nodeset.Of(nodeset.Self))
}

// hasDeniedLately reports whether another node locates the job too, and has this node's answer. It goes first.
func (d *Decision) hasDeniedLately() bool { return d.location == Unknown && d.Until() > d.Now }

// hasMuteHolder reports whether a holder may never answer, while all others can. It is replaced or forgotten, and a peer has named it after
// OnNodesLost. Or it has no copy, and keeps silent because its AOF is incomplete.
func (d *Decision) hasMuteHolder() bool {
	present := d.Others.And(d.View.Members())
	answering := present.Minus(d.Pending)
	return !d.Others.In(answering) && !answering.Empty() && present.In(d.View.Available())
}

// seekOwner takes over a copy that hasSilentOwner, as soon as all its holders can object. If the AOF is a backup, there may be no owner.
func (d *Decision) seekOwner() {
	if !d.hasSilentOwner(d.State) || d.waitsWithoutOwner() {
		return
	}
	if d.Rejoining || !d.Others.And(d.View.Known).In(d.View.Available()) {
		d.do(KeepLocating)
		return
	}
	d.OnOwnerless()
}

// waitsWithoutOwner reports whether a queued copy is left to the leader or to its retry clock. A holder that has lost its data cannot object
// for its consumer (OnDataLost), so only a job that would hold up a queue with limits is taken over then.
func (d *Decision) waitsWithoutOwner() bool {
	mayBeDelivered := !d.IsUndelivered() && !d.Limited
	return d.State == jobstate.CopyQueued && (d.IsGathered || mayBeDelivered)
}

// askWhere asks nodes whether they have the job, if all of them can answer. A search that has begun stays open meanwhile: holders that have
// answered wait for this node, and do not answer one that loses the tie against it.
func (d *Decision) askWhere(to, denied nodeset.Set) {
	canAsk := to.In(d.View.Available())
	if canAsk || d.Search.Open {
		d.Search = Search{Open: true, Denied: denied}
	}
	if canAsk {
		d.sendQuestion(ToLocate, to)
	}
}

// helpsLocating reports whether this node knows an owner that the asker would follow. A queued job may never have arrived at a holder that
// has not confirmed, and the asker would ignore an old location and wait for an answer for ever.
func (d *Decision) helpsLocating(q Question) bool {
	isDoubtful := d.location == InQueue && (d.Pending.Has(d.owner) || !model.Later(d.number, q.Number))
	return d.isAtThirdNode(q.From) && !isDoubtful
}

// answerLocate denies having the job. If this node knows no location, it takes the asker for the next owner. Silence
// keeps the asker from queueing it early.
func (d *Decision) answerLocate(asker nodeset.Node) {
	willQueue := !d.isPlainCopy() || d.phase == AskedAll
	consumerGoesOn := d.LeasedAt(asker) && d.Until() > d.Now // although that node has lost the lease in its restart
	if willQueue || consumerGoesOn || d.anotherLocatesFirst(asker) {
		return
	}
	d.Search = Search{}
	if d.location == Unknown {
		d.owner = asker
		d.until = pack(d.Now + LocateWait)
		if d.State == jobstate.SetAside && d.Retry > 0 {
			d.State = jobstate.CopyQueued
		}
	}
	d.send(Deny, nodeset.Of(asker))
}

// anotherLocatesFirst reports whether this node or a third one locates the job too, and wins the tie against the asker.
func (d *Decision) anotherLocatesFirst(asker nodeset.Node) bool {
	thirdNodeWins := d.hasDeniedLately() && d.owner != asker && d.winsTie(d.owner, asker)
	return thirdNodeWins || d.Search.Open && d.winsTie(nodeset.Self, asker)
}

// IsSearching reports whether this node waits for answers to its question ToLocate.
func (d *Decision) IsSearching() bool {
	return d.Search.Open && d.IsRecovering() && d.isActive() && d.location == Unknown
}

// OnAbsent is called when a holder denies having a job that this node locates or audits. namesMore says that the answer has named holders
// that this node did not know.
//
// Invariant: the job is queued early only if all holders have denied, including those that the answers name.
func (d *Decision) OnAbsent(from nodeset.Node, number uint32, namesMore bool) {
	if !d.Search.Open {
		d.OnDenial(from)
		return
	}
	if !d.IsSearching() {
		d.Search = Search{}
		return
	}
	d.noteDenied(from)
	if !planted.Is(planted.LowNumbers) {
		d.observe(number)
	}
	if namesMore {
		d.askWhere(d.Others.Minus(d.Search.Denied), d.Search.Denied)
		return
	}
	d.endSearch()
}

func (d *Decision) noteDenied(from nodeset.Node) {
	if d.Search.Open {
		d.Search.Denied = d.Search.Denied.With(from)
	}
}

// withdrawDenial is called for a question. A holder that has denied having the job may since have begun to take it over, and must deny again.
func (d *Decision) withdrawDenial(q Question) {
	if q.Purpose != ToLocate {
		d.Search.Denied = d.Search.Denied.Without(q.From)
	}
}

// endSearch queues the job if no other holder has it.
func (d *Decision) endSearch() {
	if !d.IsSearching() || !d.Others.In(d.Search.Denied) {
		return
	}
	d.Search = Search{}
	if d.LacksBody { // the later body is on its way
		d.OnOwnerless()
		return
	}
	d.do(Queue)
}

// OnDataLost is called when a holder has no copy, and may have lost it with its AOF. Its consumer may still have the job, so a job that is
// recovering waits for its retry clock. thawed says that this node was frozen, and has not restarted.
func (d *Decision) OnDataLost(holder nodeset.Node, thawed bool) {
	if !d.IsRecovering() || thawed && d.wouldKnowOfDeliveryAt(holder) {
		return
	}
	d.marks &^= recovering
	if d.State == jobstate.Locating {
		d.State = jobstate.CopyQueued
	}
	d.endRest()
}

// wouldKnowOfDeliveryAt reports whether locating can go on without a holder: it was not known to have a copy, or a third holder would have
// heard of a delivery there.
func (d *Decision) wouldKnowOfDeliveryAt(holder nodeset.Node) bool {
	witnesses := d.confirmed().And(d.View.Available()).Without(holder)
	return d.State == jobstate.Locating && (d.Pending.Has(holder) || !witnesses.Empty())
}
