package protocol

import (
	"errors"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/internal/tombstone"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A handover moves a queued job to another node (YOURJOB): for its consumers, after a KICKJOB of its client, or because this node stops.
// ownership/handover.go has the rules.

// handOver gives a queued job to a node. This node keeps an at-least-once job as a copy. It never queues an at-most-once
// job again, unless the other node answers that it did not take it.
func (s *Shard) handOver(now unit.Millis, h jobid.Handle, to nodeset.Node, fx *model.Effects) {
	s.transfer(now, h, to, s.Table.View().IsStopping(), fx)
}

// HandOverKicked gives a job to the holder whose client has just kicked it here, so that this client finds it. All nodes choose the same
// holder for the kick itself, so two clients cannot both revive the job.
func (s *Shard) HandOverKicked(now unit.Millis, id *jobid.ID, to nodeset.Node, fx *model.Effects) {
	h := s.Table.Handle(id)
	if h == 0 || !s.Table.View().Available().Minus(s.Table.View().Full).Has(to) {
		return
	}
	if j := s.Table.Slot(h); j.State() == jobstate.Queued && j.Retry() > 0 && !s.Queues.UsedAsList(s.Queues.JobQueue(j)) {
		s.Table.AddCopies(h).NoteGiven(to) // it has the body
		s.transfer(now, h, to, evenUnasked, fx)
	}
}

// evenUnasked is a value of the argument unasked.
const evenUnasked = true

// transfer makes another node the owner of a queued job. With unasked, that takes the job even if none of its consumers needs one.
func (s *Shard) transfer(now unit.Millis, h jobid.Handle, to nodeset.Node, unasked bool, fx *model.Effects) {
	j := s.Table.Slot(h)
	holdsCopy := s.Table.ProbableHolders(h).Has(to)
	queuedAt := s.queuedAt(now, h)
	s.Queues.TakeFromQueue(now, h, j)
	var c *table.Copies
	s.Queues.Reschedule(h, func() {
		c = s.Table.AddCopies(h)
		s.Queues.SetHolders(h, s.Table.Holders(h).With(to))
		c.NoteGiven(to)
		if !c.Is(table.FlagSpreading) {
			s.Queues.Confirm(h, to)
		}
		if j.Retry() == 0 {
			s.Table.BecomeMoved(now, h)
		}
	})
	d := s.decision(now, h)
	d.HandOver(to)
	s.carryOut(h, &d, fx)
	s.Table.JournalStateAndHolders(h, j.Retry() == 0, fx)
	s.sendHandover(now, h, to, holdsCopy, unasked, queuedAt, fx)
	if s.Table.View().IsStopping() && j.Retry() > 0 {
		c.Mark(table.FlagHandingOver)
		s.relayLocation(now, h, s.Table.Others(h).Without(to), fx) // they would ask this node, which is about to stop
	}
}

// receiverLacksCopy is a value of the argument holdsCopy.
const receiverLacksCopy = false

// sendHandover sends the YOURJOB of the latest handover of a job.
func (s *Shard) sendHandover(now unit.Millis, h jobid.Handle, to nodeset.Node, holdsCopy, unasked bool, queuedAt unit.Millis, fx *model.Effects) {
	j := s.Table.Slot(h)
	m := &wire.YourJob{Copy: s.copyOf(now, h), Handover: s.Table.Copies(h).Handovers(), Unasked: unasked, QueuedAt: queuedAt}
	if q := s.Queues.JobQueue(j); s.Queues.Follows(to) && s.Queues.UsedAsList(q) {
		m.ForLeader = true
		q.NotePassed(now)
	}
	if holdsCopy && !m.ForLeader && !s.bodiless(h, nodeset.Of(to)).Empty() { // the leader needs the job before the next message
		m.Job.Body = nil
		m.WithoutBody = true
	}
	s.post(nodeset.Of(to), m, j.Retry() == 0, fx)
	s.Table.SendMovedAfter(h, nodeset.Of(to), fx)
	s.sendExpiryAfter(now, h, nodeset.Of(to), fx)
	if !m.WithoutBody {
		s.sendFailure(h, nodeset.Of(to), j.Retry() == 0, fx)
	}
}

// takeBack makes an at-most-once job deliverable again that has reached neither a consumer nor another node.
func (s *Shard) takeBack(h jobid.Handle) {
	s.Queues.Reschedule(h, func() { s.Table.BecomeUnspent(h, s.Table.Slot(h)) })
}

// onRefused takes a job back that another node did not take.
//
// Invariant: only the refusal of the latest handover counts, so an at-most-once job is never at two nodes.
func (s *Shard) onRefused(now unit.Millis, from nodeset.Node, m *wire.Refused, fx *model.Effects) {
	h := s.Table.Handle(&m.ID)
	if h == 0 {
		return
	}
	j := s.Table.Slot(h)
	if s.Table.Copies(h) == nil || j.State() == jobstate.Acked {
		return
	}
	d := s.decision(now, h)
	queue := d.OnRefusal(ownership.Refusal{From: from, Handover: m.Handover, Number: m.Number})
	s.carryOut(h, &d, fx)
	if !queue {
		if j.Retry() > 0 && !m.HoldsCopy { // handOver has counted it as a copy; a later one may be on its way
			s.hasNone(now, h, from, copyMayFollow, fx)
		}
		return
	}
	if s.Table.View().IsStopping() {
		s.noteRefusal(now, from)
	}
	if s.Queues.Follows(from) && s.Queues.UsedAsList(s.Queues.JobQueue(j)) {
		s.Passing.noteRefusal(now)
	}
	if s.Table.HandedOver(h) {
		s.takeBack(h)
	}
	if !m.HoldsCopy {
		s.hasNone(now, h, from, noCopyFollows, fx)
	}
	s.cancelHandover(now, h, m.QueuedAt, fx)
}

var errNotNeeded = errors.New("store: no consumer needs the job")

// onYourJob queues a job that another node hands over.
//
// Invariant: REFUSED is sent only if this node has not queued the job, because the sender queues it again then.
func (s *Shard) onYourJob(now unit.Millis, from nodeset.Node, m *wire.YourJob, fx *model.Effects) error {
	s.Queues.EndRequestTo(m.Job.Queue, from)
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
func (s *Shard) refuseHandover(now unit.Millis, from nodeset.Node, m *wire.YourJob, fx *model.Effects) {
	s.Queues.EndRequestTo(m.Job.Queue, from)
	s.Queues.RefuseSupplied(now, m.Job.Queue, from)
	s.send(nodeset.Of(from), &wire.Refused{ID: m.ID, Handover: m.Handover, HoldsCopy: s.Table.Handle(&m.ID) != 0, QueuedAt: m.QueuedAt, Number: m.Number}, fx)
}

// introduceAfter is how long a node that has become a holder by a handover waits before it tells the other holders, in
// milliseconds. A job that is done by then costs no message.
const introduceAfter = 100

// refusesAfterAck reports whether the acknowledgement of a job has overtaken its handover. It does so only once: a sender that
// gives the job again has not heard of that acknowledgement, and the job must not block its queue.
func (s *Shard) refusesAfterAck(id *jobid.ID) bool {
	refused := tombstone.Of(id, tombstone.AckedEarly, tombstone.HandoverRefused)
	if !s.tombstones.Has(tombstone.Of(id, tombstone.AckedEarly, tombstone.AckSeen)) || s.tombstones.Has(refused) {
		return false
	}
	s.tombstones.Add(refused)
	return true
}

// takeJob queues the job of a YOURJOB, or returns why it does not.
func (s *Shard) takeJob(now unit.Millis, from nodeset.Node, m *wire.YourJob, fx *model.Effects) error {
	q := s.Queues.Lookup([]byte(m.Job.Queue))
	listed := m.ForLeader || s.Queues.IsList(now, []byte(m.Job.Queue)) // the giver may not know of the mark yet
	switch {
	case listed && s.Table.View().Role.Leads():
	case q != nil && s.refusesSupply(q):
		return model.ErrPaused
	case !m.Unasked && !s.Queues.NeedsJobs(now, q, from):
		return errNotNeeded // its consumers have left: otherwise the job would wander from node to node
	}
	if table.IsDead(generationOf(m.Attributes)) {
		return nil // no node gives dead jobs away
	}
	once := m.Job.Retry == 0
	h := s.Table.Handle(&m.ID)
	if h != 0 && s.Table.Slot(h).State() == jobstate.WaitRepl && s.Table.IsExternal(h) {
		return errNotNeeded
	}
	if h != 0 {
		s.makeFirm(h)
	}
	if h == 0 {
		if acked, err := s.ackedBefore(now, from, &m.Copy, fx); acked {
			return err
		}
		overtaken := !listed && s.tombstones.Has(tombstone.Of(&m.ID, tombstone.TakenOver, uint8(m.Number))) // the leader would get the job from the other holder too
		if overtaken || s.refusesAfterAck(&m.ID) {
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
			s.Repair.checkSoon()
		}
		if holders.Len() > 2 { // only the giver knows of this copy
			s.Queues.Reschedule(h, func() { s.Table.Copies(h).Schedule(now + introduceAfter) })
		}
		s.Queues.PutInQueue(now, h, s.Table.Slot(h))
		s.Table.JournalJob(h, fx)
		s.announceSoon(now, h)
		s.Queues.CountSupplied(now, s.Table.Slot(h), from)
	} else if !s.takeKnownJob(now, h, from, &m.Copy, fx) {
		if once || s.Table.Slot(h).State() == jobstate.Acked { // SETACK is the answer for an acknowledged job
			return nil
		}
	}
	if once || m.Unasked {
		s.sendAfterAOF(nodeset.Of(from), &wire.GotJob{ID: m.ID, Handover: m.Handover}, fx)
	}
	return nil
}

// leaveTo is called when this node has refused a job, which goes back to its giver.
func (s *Shard) leaveTo(now unit.Millis, giver nodeset.Node, m *wire.Copy, fx *model.Effects) {
	if m.Job.Retry > 0 {
		back := ownership.BackAtGiver(giver, m.Number, unit.Millis(m.Job.Retry)*1000, m.Counts)
		s.receiveLocation(now, &announcement{Announcement: back, message: &wire.Location{ID: m.ID}, holders: m.Holders}, fx)
	}
}

// takeKnownJob accepts the handover of a job that this node knows already. It returns false if the job is not queued here.
func (s *Shard) takeKnownJob(now unit.Millis, h jobid.Handle, from nodeset.Node, m *wire.Copy, fx *model.Effects) bool {
	j := s.Table.Slot(h)
	if j.State() == jobstate.Acked {
		s.answerAcked(now, h, m.Holders.With(from), from, fx)
		return false
	}
	if j.Retry() > 0 {
		s.learnHolders(h, from, m.Holders.With(nodeset.Self), fx)
		j.RaiseCounts(m.Counts)
	}
	d := s.decision(now, h)
	queue := d.OnHandover(from, m.Number)
	s.carryOut(h, &d, fx)
	if !queue {
		return false
	}
	if j.Retry() == 0 {
		s.takeBack(h)
		s.Queues.SetHolders(h, nodeset.Of(nodeset.Self))
	}
	s.Queues.CountSupplied(now, j, from)
	return s.enqueue(now, h, j, ownership.ByHandover, fx)
}

// cancelHandover queues a job again that was given to a node that has refused it, or has not answered.
func (s *Shard) cancelHandover(now unit.Millis, h jobid.Handle, queuedAt unit.Millis, fx *model.Effects) {
	s.Table.Copies(h).Unmark(table.FlagHandingOver)
	j := s.Table.Slot(h)
	s.Queues.JobQueue(j).CountArrival(j)
	s.enqueue(now, h, j, ownership.ByHandover, fx)
	s.endMove(now, j.ID(), queuedAt, fx)
}
