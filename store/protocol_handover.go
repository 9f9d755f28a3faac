package store

import (
	"errors"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// A handover moves a queued job to another node (YOURJOB): for its consumers, after a KICKJOB of its client, or because this node stops.

// handOver gives a queued job to a node. This node keeps an at-least-once job as a copy. It never queues an at-most-once
// job again, unless the other node answers that it did not take it.
func (s *protocol) handOver(now int64, h uint32, to uint16, fx *Effects) {
	s.transfer(now, h, to, s.view.Ending, fx)
}

// HandOverKicked gives a job to the holder whose client has just kicked it here, so that this client finds it. All nodes choose the same
// holder for the kick itself, so two clients cannot both revive the job.
func (s *protocol) HandOverKicked(now int64, id *jobid.ID, to uint16, fx *Effects) {
	h := s.index.Find(id)
	if h == 0 || !s.view.Linked.Minus(s.view.Full).Has(to) {
		return
	}
	if j := s.slots.get(h); j.state == stateQueued && j.retry > 0 && !s.isList(s.queues[j.queue]) {
		s.addCopies(h).noteGiven(to) // it has the body
		s.transfer(now, h, to, true, fx)
	}
}

// transfer makes another node the owner of a queued job. With unasked, that takes the job even if none of its consumers needs one.
func (s *protocol) transfer(now int64, h uint32, to uint16, unasked bool, fx *Effects) {
	j, holdsCopy, queuedAt := s.slots.get(h), s.probableHolders(h).Has(to), s.queuedAt(now, h)
	s.takeFromQueue(now, h, j)
	var c *copies
	s.reschedule(h, func() {
		c = s.addCopies(h)
		s.setHolders(h, s.holders(h).With(to))
		c.noteGiven(to)
		if c.handovers++; c.flags&flagSpreading == 0 {
			s.confirm(h, to)
		}
		if j.retry == 0 {
			s.becomeMoved(now, h)
		} else {
			j.becomeCopy(copyQueued, now+j.retryMillis()+s.jitter())
			c.setOwn(locationQueued)
			c.node, c.until, c.asked = to, j.qtime, askedNobody
		}
	})
	s.journalStateAndHolders(h, j.retry == 0, fx)
	s.sendHandover(now, h, to, holdsCopy, unasked, queuedAt, fx)
	if s.view.Ending && j.retry > 0 {
		c.flags |= flagHandingOver
		s.forwardLocation(now, h, c, s.others(h).Without(to), fx) // they would ask this node, which is about to stop
	}
}

// sendHandover sends the YOURJOB of the latest handover of a job.
func (s *protocol) sendHandover(now int64, h uint32, to uint16, holdsCopy, unasked bool, queuedAt int64, fx *Effects) {
	j := s.slots.get(h)
	m := &wire.YourJob{Copy: s.copyOf(now, h), Handover: s.slots.copies(h).handovers, Unasked: unasked, QueuedAt: queuedAt}
	if q := s.queues[j.queue]; s.follows(to) && s.isList(q) {
		m.ForLeader, q.list.passedAt = true, now
	}
	if holdsCopy && !m.ForLeader && !s.bodiless(h, nodeset.Of(to)).Empty() { // the leader needs the job before the next message
		m.Job.Body, m.WithoutBody = nil, true
	}
	s.post(nodeset.Of(to), m, j.retry == 0, fx)
	s.sendMovedAfter(h, nodeset.Of(to), fx)
	s.sendExpiryAfter(now, h, nodeset.Of(to), fx)
	if !m.WithoutBody {
		s.sendFailure(h, nodeset.Of(to), j.retry == 0, fx)
	}
}

// takeBack makes an at-most-once job deliverable again that has reached neither a consumer nor another node.
func (s *protocol) takeBack(h uint32) {
	s.reschedule(h, func() { s.becomeUnspent(h, s.slots.get(h)) })
}

// onRefused takes a job back that another node did not take.
//
// Invariant: only the refusal of the latest handover counts, so an at-most-once job is never at two nodes.
func (s *protocol) onRefused(now int64, from uint16, m *wire.Refused, fx *Effects) {
	h := s.index.Find(&m.ID)
	if h == 0 {
		return
	}
	j, c := s.slots.get(h), s.slots.copies(h)
	if c == nil || j.state == stateAcked {
		return
	}
	moved, stillThere := s.handedOver(h), c.queuedAt(from)
	if latest := c.handovers == m.Handover && j.isActive() && (moved || stillThere); !latest {
		if j.retry > 0 && !m.HoldsCopy { // handOver has counted it as a copy; a later one may be on its way
			s.hasNone(now, h, from, true, fx)
		}
		return
	}
	if s.view.Ending {
		s.noteRefusal(now, from)
	}
	if s.follows(from) && s.isList(s.queues[j.queue]) {
		s.passAt = now + refusedPause
	}
	if moved {
		s.takeBack(h)
	}
	if !m.HoldsCopy {
		s.hasNone(now, h, from, false, fx)
	}
	s.cancelHandover(now, h, m.QueuedAt, fx)
}

var errNotNeeded = errors.New("store: no consumer needs the job")

// onYourJob queues a job that another node hands over.
//
// Invariant: REFUSED is sent only if this node has not queued the job, because the sender queues it again then.
func (s *protocol) onYourJob(now int64, from uint16, m *wire.YourJob, fx *Effects) error {
	s.endRequestTo(m.Job.Queue, from)
	if !s.mergeReport(now, from, &report{id: m.ID, attributes: m.Attributes, counts: &m.Counts, copy: &m.Copy}, fx) {
		return nil
	}
	if err := s.takeJob(now, from, m, fx); err != nil {
		s.refuseHandover(now, from, m, fx)
		s.leaveTo(now, from, &m.Copy, fx)
		return err
	}
	s.endMove(now, &m.ID, m.QueuedAt, fx)
	return nil
}

// refuseHandover answers a YOURJOB whose job this node does not take.
func (s *protocol) refuseHandover(now int64, from uint16, m *wire.YourJob, fx *Effects) {
	s.endRequestTo(m.Job.Queue, from)
	s.refuseImport(now, m.Job.Queue)
	s.send(nodeset.Of(from), &wire.Refused{ID: m.ID, Handover: m.Handover, HoldsCopy: s.index.Find(&m.ID) != 0, QueuedAt: m.QueuedAt}, fx)
}

// introduceAfter is how long a node that has become a holder by a handover waits before it tells the other holders, in
// milliseconds. A job that is done by then costs no message.
const introduceAfter = 100

// The entries of protocol.earlyAcks.
const (
	ackSeen = iota
	handoverRefused
)

// refusesAfterAck reports whether the acknowledgement of a job has overtaken its handover. It does so only once: a sender that
// gives the job again has not heard of that acknowledgement, and the job must not block its queue.
func (s *protocol) refusesAfterAck(id *jobid.ID) bool {
	if !s.earlyAcks.Has(id, ackSeen) || s.earlyAcks.Has(id, handoverRefused) {
		return false
	}
	s.earlyAcks.Add(id, handoverRefused)
	return true
}

// takeJob queues the job of a YOURJOB, or returns why it does not.
func (s *protocol) takeJob(now int64, from uint16, m *wire.YourJob, fx *Effects) error {
	q := s.lookup([]byte(m.Job.Queue))
	listed := m.ForLeader || s.IsList(now, []byte(m.Job.Queue)) // the giver may not know of the mark yet
	switch {
	case listed && s.view.Role.leads():
	case q != nil && s.refusesImports(q):
		return ErrPaused
	case !m.Unasked && !s.needs(now, q):
		return errNotNeeded // its consumers have left: otherwise the job would wander from node to node
	}
	if isDead(generationOf(m.Attributes)) {
		return nil // no node gives dead jobs away
	}
	once := m.Job.Retry == 0
	h := s.index.Find(&m.ID)
	if h != 0 && s.slots.get(h).state == stateWaitRepl && s.isExternal(h) {
		return errNotNeeded
	}
	if h == 0 {
		if acked, err := s.ackedBefore(now, from, &m.Copy, fx); acked {
			return err
		}
		if s.refusesAfterAck(&m.ID) {
			return errNotNeeded
		}
		holders := nodeset.Of(nodeset.Self)
		if !once {
			holders = m.Holders.With(from).With(nodeset.Self)
		}
		var err error
		if h, err = s.addCopy(now, &m.Copy, holders, from, fx); err != nil {
			return err
		}
		if holders.Len() < int(m.Job.Repl) { // it may be this node that must make the others now
			s.repair.checkSoon()
		}
		if holders.Len() > 2 { // only the giver knows of this copy
			s.reschedule(h, func() { s.slots.copies(h).actAt = now + introduceAfter })
		}
		s.putInQueue(now, h, s.slots.get(h))
		s.journalJob(h, fx)
		s.announceSoon(now, h)
		s.countImport(now, s.slots.get(h), from)
	} else if !s.takeKnownJob(now, h, from, &m.Copy, fx) {
		if once || s.slots.get(h).state == stateAcked { // SETACK is the answer for an acknowledged job
			return nil
		}
	}
	if once || m.Unasked {
		s.sendAfterAOF(nodeset.Of(from), &wire.GotJob{ID: m.ID, Handover: m.Handover}, fx)
	}
	return nil
}

// leaveTo is called when this node has refused a job that another one gave. The job goes back there. If this node holds
// a copy, it may have asked where the job is, and would get no answer, because the other node gave it away.
func (s *protocol) leaveTo(now int64, from uint16, m *wire.Copy, fx *Effects) {
	if m.Job.Retry > 0 {
		there := &wire.Location{ID: m.ID, Node: from, Number: m.Number, Left: int64(m.Job.Retry) * 1000, Counts: m.Counts}
		s.receiveLocation(now, &announcement{Location: there, from: from, kind: locationQueued, holders: m.Holders}, fx)
	}
}

// takeKnownJob is takeJob for a job that this node knows already. It returns false if the job is not queued here.
func (s *protocol) takeKnownJob(now int64, h uint32, from uint16, m *wire.Copy, fx *Effects) bool {
	j := s.slots.get(h)
	if j.state == stateAcked {
		s.answerAcked(now, h, m.Holders.With(from), from, fx)
		return false
	}
	if j.retry > 0 {
		s.learnHolders(h, from, m.Holders.With(nodeset.Self), fx)
		s.slots.copies(h).observe(m.Number)
		j.raiseCounts(m.Counts)
	}
	c := s.slots.copies(h)
	switch {
	case !j.isActive():
		return false
	case j.retry == 0:
		if !s.handedOver(h) {
			return false
		}
		s.takeBack(h)
		s.setHolders(h, nodeset.Of(nodeset.Self))
	case j.isBusy(now):
		s.reannounceLease(now, h, m.Number, nodeset.Of(from), fx)
		return false
	case s.overtaken(now, c, from, m.Number):
		s.forwardLocation(now, h, c, nodeset.Of(from), fx)
		return false
	}
	s.countImport(now, j, from)
	return s.enqueue(now, h, j, byMove, fx)
}

// cancelHandover queues a job again that was given to a node that has refused it, or has not answered.
func (s *protocol) cancelHandover(now int64, h uint32, queuedAt int64, fx *Effects) {
	s.slots.copies(h).flags &^= flagHandingOver
	j := s.slots.get(h)
	s.queues[j.queue].countArrival(j)
	s.enqueue(now, h, j, byMove, fx)
	s.endMove(now, &j.id, queuedAt, fx)
}
