package protocol

import (
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// A node that leaves the cluster hands all its jobs over (Drain). A node that stops does the same if it keeps no AOF
// (Retire). With an AOF, its jobs come back with it, so it gives away only what others could deliver meanwhile.
// stopping.go has what it does in case it does not come back.

// drainWait is how long a node has to take a copy, in milliseconds.
const drainWait = 2000

// handOverMax is up to how many queued jobs a shard hands over when its node stops with an AOF. A longer backlog is left to the
// takeover, which sends no bodies, and ends if the node returns.
const handOverMax = 10_000

// drainJob asks another node to take over this node's copy of a job. The job stays here until that node confirms.
func (s *Shard) drainJob(now int64, h uint32, fx *model.Effects) {
	j := s.Slot(h)
	switch {
	case j.State() == table.StateAcked:
		s.drainAcked(now, h, fx)
		return
	case j.State() == table.StateWaitRepl, s.IsDetached(h), s.awaited(h) && !s.View().Ending:
		return
	case s.HandedOver(h): // the answer may say that the job is this node's
		return
	case j.IsSpent():
		s.NoteKeyEnded(h)
		s.drop(now, h, fx)
		return
	}
	c := s.AddCopies(h)
	delayed := s.Class(h) == model.ClassDelayed
	staysWithConsumer := j.IsBusy(now) && !delayed && !s.View().Ending
	if staysWithConsumer || s.staysForHolders(h) || c.Is(table.FlagDraining) || len(fx.Outbox.Buf) >= model.MaxOutbox {
		return
	}
	to := s.pickNodes(now, 1, s.Holders(h))
	switch {
	case c.Is(table.FlagSpreading) && !to.Empty() && !s.View().Ending:
		return // the job must get all its copies first
	case to.Empty():
		to = s.Others(h).And(s.View().Available()).Minus(s.refusing(now))
		if !to.Empty() {
			to = nodeset.Of(s.AnyOf(to))
		}
	}
	if s.withRoom(to, fx).Empty() {
		return
	}
	s.Reschedule(h, func() {
		c.Unmark(table.FlagSpreading)
		c.StartDrain(now + drainWait)
	})
	held := s.ProbableHolders(h)
	s.AddHolders(h, to, fx)
	s.SetPending(h, s.Pending(h).Or(to)) // a late GOTJOB of another holder must not end the wait for this copy
	c.NoteGiven(to.At(0))
	to = to.Minus(s.Sent(h))
	// Another holder that leaves at the same time needs to know the new one.
	s.send(s.Others(h).Minus(to), &wire.Holders{ID: *j.ID(), Holders: s.Holders(h)}, fx)
	s.offerCopy(now, h, to, held, fx)
}

// drainAcked leaves an acknowledgement to another node if only replaced holders have not confirmed it. They may never return, and
// the drain must end.
func (s *Shard) drainAcked(now int64, h uint32, fx *model.Effects) {
	pending := s.Pending(h)
	onlyReplaced := !pending.Empty() && pending.In(s.View().Replaced)
	if onlyReplaced && !s.View().Available().Empty() && !s.IsWithheld(s.Slot(h).ID()) && len(fx.Outbox.Buf) < model.MaxOutbox {
		s.entrustAcked(now, h, fx)
		s.drop(now, h, fx)
	}
}

// staysForHolders reports whether the majority rule makes a leaving node keep its copy for now. A holder that it cannot reach would not hear of
// the new copy, so that would outlast an acknowledgement on the other side.
func (s *Shard) staysForHolders(h uint32) bool {
	v := s.View()
	if !v.ByMajority || v.Ending {
		return false
	}
	unreached := s.Others(h).And(v.Known).Minus(v.Responsive())
	if !v.Minority {
		unreached = unreached.And(v.Distant)
	}
	return !unreached.Empty()
}

// completeDrain is called when another node has confirmed that it holds a job. That node queues the job if it was
// queued here, and this one forgets it.
func (s *Shard) completeDrain(now int64, h uint32, to uint16, fx *model.Effects) {
	j, c := s.Slot(h), s.Copies(h)
	s.SetHolders(h, s.Holders(h).With(to))
	if !s.Pending(h).And(s.View().Available()).Empty() {
		return // a copy is on its way: if the job is done before it arrives, only this node can tell the receiver
	}
	c.Unmark(table.FlagDraining)
	delayed := s.Class(h) == model.ClassDelayed
	leased := j.IsBusy(now) && !delayed
	switch {
	case s.Follows(to) && s.movesToLeader(h):
	case !s.View().Leaving, leased && !s.View().Ending, s.staysForHolders(h):
		return
	case j.IsSpent(): // it was delivered meanwhile
		s.sendAfterAOF(s.Others(h), &wire.DelJob{ID: *j.ID(), Deleted: true, Cutoff: s.CutoffOf(h)}, fx)
		s.NoteKeyEnded(h)
		s.drop(now, h, fx)
		return
	}
	deadAndAlone := j.State() == table.StateDead && j.Retry() == 0 // that node marks it as dead when it queues it
	queued := j.State() == table.StateQueued || deadAndAlone
	if j.State() == table.StateQueued {
		s.TakeFromQueue(now, h, j)
	}
	switch {
	case leased:
		s.sendLeased(now, h, s.Others(h), false, fx)
	case queued || delayed:
		left := int64(0)
		if delayed {
			left = max(0, j.Due()-now)
		}
		s.sendAfterAOF(nodeset.Of(to), s.enqueueMessage(h, left), fx)
	}
	s.sendAfterAOF(s.Others(h), &wire.Dropped{ID: *j.ID(), Holders: s.Others(h)}, fx)
	s.drainedAt = now
	s.HandOverKey(now, j.ID())
	s.drop(now, h, fx)
}

// retireJob prepares a job for the end of the process; see Retire. It reports whether the job is still to be handed
// over, or to be taken.
func (s *Shard) retireJob(now int64, h uint32, keeps, first bool, fx *model.Effects) bool {
	j, c := s.Slot(h), s.Copies(h)
	switch {
	case j.State() == table.StateWaitRepl:
		return s.canHandOut(h) // otherwise its producer has been told
	case s.HandedOver(h), s.IsDetached(h):
		return true
	case j.State() == table.StateAcked:
		return s.retireAcked(now, h, first, fx)
	case keeps:
		uninformed := s.retireUpdate(now, h, first, fx)
		return s.retireKept(now, h, j, c, first, fx) || uninformed
	case first && s.View().Available().Empty() && c != nil && j.IsBusy(now): // no node takes the job over, but one that leaves may hold it
		s.sendLeased(now, h, s.Others(h), false, fx)
	}
	s.drainJob(now, h, fx)
	return s.InUse(h)
}

// retireAcked tells the holders of an acknowledged job that can be reached. If some cannot, another node keeps the
// acknowledgement for them.
func (s *Shard) retireAcked(now int64, h uint32, first bool, fx *model.Effects) bool {
	if first {
		s.collect(now, h, fx)
		if !s.InUse(h) {
			return false
		}
		s.entrustAcked(now, h, fx)
	}
	return !s.Pending(h).And(s.View().Available()).Empty()
}

// entrustAcked asks another node to keep the acknowledgement of a job, if a holder that does not know it cannot be reached.
func (s *Shard) entrustAcked(now int64, h uint32, fx *model.Effects) {
	if id := s.Slot(h).ID(); !s.Pending(h).In(s.View().Available()) {
		s.entrustAck(id, ack{deleted: s.WasDeleted(h), end: s.endOf(now, id), cutoff: s.CutoffOf(h)}, fx)
	}
}

// retireUpdate tells the holders that can be reached that a job died or came back, if they do not know. It reports
// whether some have not confirmed that.
func (s *Shard) retireUpdate(now int64, h uint32, first bool, fx *model.Effects) bool {
	informing := s.IsInforming(h)
	untold := informing && (first || s.Attributes(h).InformTries() == 0) // 0: a holder is new
	if untold {
		s.informNext(now, h, s.Attributes(h), fx)
	}
	know, informing := s.Informed(h), s.IsInforming(h)
	return informing && !s.Others(h).Minus(know).And(s.View().Available()).Empty()
}

// retireKept offers other nodes a job that stays in the AOF, so that it need not wait for this node's restart.
func (s *Shard) retireKept(now int64, h uint32, j *table.Slot, c *table.Copies, first bool, fx *model.Effects) bool {
	switch {
	case j.State() == table.StateQueued && s.JobQueue(j).Pause() == 0:
		if j.Retry() == 0 { // a YOURJOB to a node that stops too would get no answer, and then no node may deliver the job
			s.drainJob(now, h, fx)
			return !s.View().Available().Empty()
		}
		if s.JobsIn(model.ClassQueued) > handOverMax && !s.Confirmed(h).And(s.View().Available()).Empty() {
			return false
		}
		return s.handOverToAny(now, h, fx)
	case !j.IsActive() || c == nil:
		return false
	case c.Is(table.FlagHandingOver) && c.Location() == table.LocationQueued && c.Node() != nodeset.Self:
		wait := int64(drainWait)
		if s.View().Available().Has(c.Node()) { // its disk may be slow; if another node got the job too, both would deliver it
			wait *= 5
		}
		if now-(c.Until()-j.RetryMillis()) > wait { // since handOver, within its jitter
			s.noteRefusal(now, c.Node())
			s.cancelHandover(now, h, 0, fx) // the next round gives it to another node
		}
		return true
	case !first:
		return false
	case j.IsBusy(now):
		s.sendLeased(now, h, s.Others(h), false, fx)
	case c.Handovers() > 0 && c.Location() != table.LocationUnknown && c.Node() != nodeset.Self && c.Until() > now:
		s.forwardLocation(now, h, c, s.Others(h).Without(c.Node()), fx)
	}
	return false
}

// handOverToAny gives a queued job to another node: to a holder if one can be reached. It returns false if no node can be.
func (s *Shard) handOverToAny(now int64, h uint32, fx *model.Effects) bool {
	to := s.View().Available()
	if to.Empty() {
		return false
	}
	to = to.Minus(s.refusing(now))
	if to.Empty() || len(fx.Outbox.Buf) >= model.MaxOutbox {
		return true
	}
	if holders := to.And(s.Others(h)); !holders.Empty() {
		to = holders
	} else {
		to = nodeset.Of(s.chooseByID(s.Slot(h).ID(), to))
	}
	to = s.withRoom(to, fx)
	if !to.Empty() {
		s.handOver(now, h, s.AnyOf(to), fx)
	}
	return true
}

// refusing returns the nodes that take no jobs of this one now. A node that is about to stop has little time, so it asks them
// again only if no other node is left.
func (s *Shard) refusing(now int64) nodeset.Set {
	hasChoice := s.View().Ending && !s.View().Available().Minus(s.View().Full).In(s.refusers)
	if now >= s.refusedUntil && !hasChoice {
		s.refusers = nodeset.Set{}
	}
	return s.refusers
}

// noteRefusal notes that a node takes no jobs of this one for a while.
func (s *Shard) noteRefusal(now int64, from uint16) {
	s.refusers, s.refusedUntil = s.refusers.With(from), now+queues.RefusedPause
}

// Forget takes a node that has left the cluster out of the holders of all jobs.
func (s *Shard) Forget(now int64, node uint16, pos int64, n int, fx *model.Effects) int64 {
	if pos == 0 {
		s.dropDemandOf(node)
	}
	return s.Walk(pos, n, func(h uint32) {
		if !s.Holders(h).Has(node) {
			return
		}
		s.removeHolder(now, h, node, fx)
		if s.InUse(h) && s.Slot(h).State() != table.StateAcked {
			s.askAll(h, s.Others(h), fx)
		}
	})
}

// Drain asks other nodes to take over the copies of this one, which leaves the cluster. A copy stays here until another
// node has confirmed it (GOTJOB). A job that a consumer has stays until it is acknowledged or comes back. A job that
// can never be delivered again is dropped.
func (s *Shard) Drain(now, pos int64, n int, fx *model.Effects) (next int64) {
	if pos == 0 {
		s.drainOrphanAcks(fx)
	}
	return s.Walk(pos, n, func(h uint32) { s.drainJob(now, h, fx) })
}

// Retire lets other nodes go on with the jobs of this one, which is about to stop (View.Ending). The caller repeats it
// in rounds over all jobs; first says that this is the first round. left is how many of the visited jobs are still to
// be handed over or taken.
//
// keeps says that the AOF keeps the jobs. Then the node gives away only what is in its queues, if possible to holders.
// In the first round it also tells the other holders which jobs its consumers have and until when, where jobs are that
// it gave away before, and which jobs died or came back. Without an AOF, other nodes take over all jobs, as in Drain,
// even those that a consumer has.
//
// If a holder of an acknowledged job cannot be reached, another node keeps the acknowledgement.
func (s *Shard) Retire(now, pos int64, n int, keeps, first bool, fx *model.Effects) (next int64, left int) {
	if first && pos == 0 {
		s.entrustOrphanAcks(fx)
	}
	next = s.Walk(pos, n, func(h uint32) {
		if s.retireJob(now, h, keeps, first, fx) && !(keeps && s.ackedSinceRetiring(h, first)) {
			left++
		}
	})
	return next, left
}

// ackedSinceRetiring reports whether a job was acknowledged after the first round of Retire, and so at another node. That node
// tells the holders. If this one waited too, it would not stop while consumers elsewhere work through a backlog.
func (s *Shard) ackedSinceRetiring(h uint32, first bool) bool {
	if s.Slot(h).State() != table.StateAcked {
		return false
	}
	c := s.Copies(h)
	if first {
		c.BeginWait(table.WaitsInStop)
	}
	return !c.Waits(table.WaitsInStop)
}

// TakeBack ends Retire. Jobs that were given to nodes that have not answered are put back into their queues. If no node
// has them because all stop at the same time, this one finds them in its AOF after its start, and locates them.
//
// A confirmation that comes later must not make this node drop a copy: it could not tell the receiver to queue the job.
func (s *Shard) TakeBack(now, pos int64, n int, fx *model.Effects) (next int64) {
	return s.Walk(pos, n, func(h uint32) {
		c := s.Copies(h)
		if c == nil {
			return
		}
		c.Unmark(table.FlagDraining)
		if c.Is(table.FlagHandingOver) {
			s.cancelHandover(now, h, 0, fx)
		}
	})
}
