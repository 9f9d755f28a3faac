package store

import (
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// A node that leaves the cluster hands all its jobs over (Drain). A node that stops does the same if it keeps no AOF
// (Retire). With an AOF, its jobs come back with it, so it gives away only what others could deliver meanwhile.
// protocol_stopping.go has what it does in case it does not come back.

// drainWait is how long a node has to take a copy, in milliseconds.
const drainWait = 2000

// handOverMax is up to how many queued jobs a shard hands over when its node stops with an AOF. A longer backlog is left to the
// takeover, which sends no bodies, and ends if the node returns.
const handOverMax = 10_000

// drainJob asks another node to take over this node's copy of a job. The job stays here until that node confirms.
func (s *protocol) drainJob(now int64, h uint32, fx *Effects) {
	j := s.slots.get(h)
	switch {
	case j.state == stateAcked, j.state == stateWaitRepl, s.awaited(h) && !s.view.Ending:
		return
	case s.handedOver(h): // the answer may say that the job is this node's
		return
	case j.isSpent():
		s.noteKeyEnded(j)
		s.drop(now, h, fx)
		return
	}
	c := s.addCopies(h)
	delayed := s.class(h) == ClassDelayed
	staysWithConsumer := j.isBusy(now) && !delayed && !s.view.Ending
	if staysWithConsumer || s.staysForHolders(h) || c.flags&flagDraining != 0 || len(fx.Outbox.Buf) >= maxOutbox {
		return
	}
	to := s.pickNodes(now, 1, s.holders(h))
	switch {
	case c.flags&flagSpreading != 0 && !to.Empty() && !s.view.Ending:
		return // the job must get all its copies first
	case to.Empty():
		to = s.others(h).And(s.view.Linked).Minus(s.refusing(now))
		if !to.Empty() {
			to = nodeset.Of(s.anyOf(to))
		}
	}
	if s.withRoom(to, fx).Empty() {
		return
	}
	s.reschedule(h, func() {
		c.flags = c.flags&^flagSpreading | flagDraining
		c.actAt = now + drainWait
	})
	held := s.probableHolders(h)
	s.addHolders(h, to, fx)
	s.setPending(h, s.pending(h).Or(to)) // a late GOTJOB of another holder must not end the wait for this copy
	c.noteGiven(to.At(0))
	to = to.Minus(s.sent(h))
	// Another holder that leaves at the same time needs to know the new one.
	s.send(s.others(h).Minus(to), &wire.Holders{ID: j.id, Holders: s.holders(h)}, fx)
	s.offerCopy(now, h, to, held, fx)
}

// staysForHolders reports whether the majority rule makes a leaving node keep its copy for now. A holder that it cannot reach would not hear of
// the new copy, so that would outlast an acknowledgement on the other side.
func (s *protocol) staysForHolders(h uint32) bool {
	v := s.view
	if !v.ByMajority || v.Ending {
		return false
	}
	unreached := s.others(h).And(v.Known).Minus(v.responsive())
	if !v.Minority {
		unreached = unreached.And(v.Distant)
	}
	return !unreached.Empty()
}

// completeDrain is called when another node has confirmed that it holds a job. That node queues the job if it was
// queued here, and this one forgets it.
func (s *protocol) completeDrain(now int64, h uint32, to uint16, fx *Effects) {
	j, c := s.slots.get(h), s.slots.copies(h)
	s.setHolders(h, s.holders(h).With(to))
	if !s.pending(h).And(s.view.Linked).Empty() {
		return // a copy is on its way: if the job is done before it arrives, only this node can tell the receiver
	}
	c.flags &^= flagDraining
	delayed := s.class(h) == ClassDelayed
	leased := j.isBusy(now) && !delayed
	switch {
	case s.follows(to) && s.movesToLeader(h):
	case !s.view.Leaving, leased && !s.view.Ending, s.staysForHolders(h):
		return
	case j.isSpent(): // it was delivered meanwhile
		s.sendAfterAOF(s.others(h), &wire.DelJob{ID: j.id, Deleted: true}, fx)
		s.noteKeyEnded(j)
		s.drop(now, h, fx)
		return
	}
	deadAndAlone := j.state == stateDead && j.retry == 0 // that node marks it as dead when it queues it
	queued := j.state == stateQueued || deadAndAlone
	if j.state == stateQueued {
		s.takeFromQueue(now, h, j)
	}
	switch {
	case leased:
		s.sendLeased(now, h, s.others(h), false, fx)
	case queued || delayed:
		left := int64(0)
		if delayed {
			left = max(0, j.qtime-now)
		}
		s.sendAfterAOF(nodeset.Of(to), s.enqueueMessage(h, left), fx)
	}
	s.sendAfterAOF(s.others(h), &wire.Dropped{ID: j.id, Holders: s.others(h)}, fx)
	s.drainedAt = now
	s.handOverKey(now, &j.id)
	s.drop(now, h, fx)
}

// retireJob prepares a job for the end of the process; see Retire. It reports whether the job is still to be handed
// over, or to be taken.
func (s *protocol) retireJob(now int64, h uint32, keeps, first bool, fx *Effects) bool {
	j, c := s.slots.get(h), s.slots.copies(h)
	switch {
	case j.state == stateWaitRepl:
		return s.canHandOut(h) // otherwise its producer has been told
	case s.handedOver(h):
		return true
	case j.state == stateAcked:
		return s.retireAcked(now, h, first, fx)
	case keeps:
		uninformed := s.retireUpdate(now, h, first, fx)
		return s.retireKept(now, h, j, c, first, fx) || uninformed
	case first && s.view.Linked.Empty() && c != nil && j.isBusy(now): // no node takes the job over, but one that leaves may hold it
		s.sendLeased(now, h, s.others(h), false, fx)
	}
	s.drainJob(now, h, fx)
	return s.slots.has(h)
}

// retireAcked tells the holders of an acknowledged job that can be reached. If some cannot, another node keeps the
// acknowledgement for them.
func (s *protocol) retireAcked(now int64, h uint32, first bool, fx *Effects) bool {
	if first {
		s.collect(now, h, fx)
		if !s.slots.has(h) {
			return false
		}
		s.entrustAcked(now, h, fx)
	}
	return !s.pending(h).And(s.view.Linked).Empty()
}

// entrustAcked asks another node to keep the acknowledgement of a job, if a holder that does not know it cannot be reached.
func (s *protocol) entrustAcked(now int64, h uint32, fx *Effects) {
	if id := &s.slots.get(h).id; !s.pending(h).In(s.view.Linked) {
		s.entrustAck(id, ack{deleted: s.wasDeleted(h), end: s.endOf(now, id)}, fx)
	}
}

// retireUpdate tells the holders that can be reached that a job died or came back, if they do not know. It reports
// whether some have not confirmed that.
func (s *protocol) retireUpdate(now int64, h uint32, first bool, fx *Effects) bool {
	_, informing := s.informed[h]
	untold := informing && (first || s.slots.attributes(h).informed == 0) // 0: a holder is new
	if untold {
		s.informNext(now, h, s.slots.attributes(h), fx)
	}
	know, informing := s.informed[h]
	return informing && !s.others(h).Minus(know).And(s.view.Linked).Empty()
}

// retireKept is retireJob for a job that stays in the AOF.
func (s *protocol) retireKept(now int64, h uint32, j *slot, c *copies, first bool, fx *Effects) bool {
	switch {
	case j.state == stateQueued && s.queues[j.queue].pause == 0:
		if j.retry == 0 { // a YOURJOB to a node that stops too would get no answer, and then no node may deliver the job
			s.drainJob(now, h, fx)
			return !s.view.Linked.Empty()
		}
		if s.counts.Jobs[ClassQueued] > handOverMax && !s.confirmed(h).And(s.view.Linked).Empty() {
			return false
		}
		return s.handOverToAny(now, h, fx)
	case !j.isActive() || c == nil:
		return false
	case c.flags&flagHandingOver != 0 && c.location == locationQueued && c.node != nodeset.Self:
		wait := int64(drainWait)
		if s.view.Linked.Has(c.node) { // its disk may be slow; if another node got the job too, both would deliver it
			wait *= 5
		}
		if now-(c.until-j.retryMillis()) > wait { // since handOver, within its jitter
			s.noteRefusal(now, c.node)
			s.cancelHandover(now, h, 0, fx) // the next round gives it to another node
		}
		return true
	case !first:
		return false
	case j.isBusy(now):
		s.sendLeased(now, h, s.others(h), false, fx)
	case c.handovers > 0 && c.location != locationUnknown && c.node != nodeset.Self && c.until > now:
		s.forwardLocation(now, h, c, s.others(h).Without(c.node), fx)
	}
	return false
}

// handOverToAny gives a queued job to another node: to a holder if one can be reached. It returns false if no node can be.
func (s *protocol) handOverToAny(now int64, h uint32, fx *Effects) bool {
	to := s.view.Linked
	if to.Empty() {
		return false
	}
	if to = to.Minus(s.refusing(now)); to.Empty() || len(fx.Outbox.Buf) >= maxOutbox {
		return true
	}
	if holders := to.And(s.others(h)); !holders.Empty() {
		to = holders
	} else {
		to = nodeset.Of(s.chooseByID(&s.slots.get(h).id, to))
	}
	if to = s.withRoom(to, fx); !to.Empty() {
		s.handOver(now, h, s.anyOf(to), fx)
	}
	return true
}

// refusing returns the nodes that take no jobs of this one now. A node that is about to stop has little time, so it asks them
// again only if no other node is left.
func (s *protocol) refusing(now int64) nodeset.Set {
	hasChoice := s.view.Ending && !s.view.Linked.Minus(s.view.Full).In(s.refusers)
	if now >= s.refusedUntil && !hasChoice {
		s.refusers = nodeset.Set{}
	}
	return s.refusers
}

// noteRefusal notes that a node takes no jobs of this one for a while.
func (s *protocol) noteRefusal(now int64, from uint16) {
	s.refusers, s.refusedUntil = s.refusers.With(from), now+refusedPause
}
