package protocol

import (
	"errors"

	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// A node that is asked to hold a copy (REPLJOB) takes it and confirms (GOTJOB), or refuses it (DROPPED). copies.go has
// the side of the node that asks.

// onReplJob takes a copy of a job for another node.
//
// Invariant: GOTJOB leaves only when the AOF has the copy. A job that this node knows to be acknowledged stays so.
func (s *Shard) onReplJob(now int64, from uint16, m *wire.ReplJob, fx *model.Effects) error {
	s.noteLateCopy(from, &m.ID)
	s.mergeReport(now, from, &report{id: m.ID, attributes: m.Attributes, counts: &m.Counts, copy: &m.Copy}, fx)
	err := model.ErrPaused
	if q := s.Lookup([]byte(m.Job.Queue)); q == nil || !s.refusesCopies(q) || s.knows(&m.ID) || m.ForLeader {
		err = s.takeCopy(now, from, &m.Copy, fx)
	}
	if err != nil {
		s.refuseCopy(now, from, &m.Copy, fx)
	}
	return err
}

// refusesCopies reports whether the pause of a queue keeps copies out. A pause at all nodes does not: producers are refused anyway, and
// lost copies could be replaced nowhere.
func (s *Shard) refusesCopies(q *queues.Queue) bool {
	return q.Pause()&model.PauseIn != 0 && model.Pause(s.Settings().QueueOf(q.Name()).Pause)&model.PauseIn == 0
}

// knows reports whether this node has a job in any state, or its acknowledgement.
func (s *Shard) knows(id *jobid.ID) bool { return s.Handle(id) != 0 || s.orphanAcks[*id] != nil }

// refuseCopy answers a REPLJOB that this node has no space for.
func (s *Shard) refuseCopy(now int64, from uint16, m *wire.Copy, fx *model.Effects) {
	if revision := table.RevisionOf(m.Attributes); s.lacksRevision(&m.ID, revision) { // the sender must not leave the job to this copy yet
		s.compareRevision(now, from, s.Handle(&m.ID), revision, fx)
		s.send(nodeset.Of(from), &wire.Dropped{ID: m.ID, Asked: true}, fx)
		return
	}
	if s.Handle(&m.ID) != 0 {
		_ = s.takeCopy(now, from, m, fx) // the copy is here already
		return
	}
	if planted.Is(planted.FalseCopy) {
		s.send(nodeset.Of(from), &wire.GotJob{ID: m.ID}, fx)
		return
	}
	s.send(nodeset.Of(from), &wire.Dropped{ID: m.ID}, fx)
}

// takeCopy stores a copy from another node, even if its queue is paused. It never revives an acknowledged job.
func (s *Shard) takeCopy(now int64, from uint16, m *wire.Copy, fx *model.Effects) error {
	holders := m.Holders.With(from).With(nodeset.Self)
	h := s.Handle(&m.ID)
	if h == 0 {
		if acked, err := s.ackedBefore(now, from, m, fx); acked {
			return err
		}
		var err error
		if h, err = s.addCopy(now, m, holders, from, fx); err != nil {
			return err
		}
		if j := s.Slot(h); m.Job.Retry == 0 && j.IsActive() { // the sender may let this node queue it (ENQUEUE)
			s.Reschedule(h, func() { s.BecomeMoved(now, h) })
		}
		if m.Provisional {
			s.Copies(h).BecomeProvisional()
		}
		s.JournalJob(h, fx)
		s.markIfOwnerGone(now, h)
	} else {
		if s.Slot(h).State() == table.StateAcked {
			s.answerAcked(now, h, holders, from, fx)
			return nil
		}
		s.learnHolders(h, from, holders, fx)
		if s.IsExternal(h) { // it will forget the job, but must hear about it until then
			s.send(nodeset.Of(from), &wire.Dropped{ID: m.ID, Asked: true}, fx)
			return nil
		}
		if !m.Provisional || m.Job.Imported { // another import may use the same id
			s.makeFirm(h)
		}
		if j := s.Slot(h); j.State() == table.StateQueued && j.Retry() > 0 { // the sender may not know, and have it in its queue too
			s.sendQueued(h, nodeset.Of(from), false, fx)
		}
	}
	s.sendAfterAOF(nodeset.Of(from), s.reused.GotJob(wire.GotJob{ID: m.ID}), fx)
	return nil
}

var errNoBody = errors.New("store: a copy without its body")

// addCopy adds the job of a message. It is active and not queued. If this node wants to queue it later, it asks the
// sender first.
func (s *Shard) addCopy(now int64, m *wire.Copy, holders nodeset.Set, from uint16, fx *model.Effects) (uint32, error) {
	job := &m.Job
	if m.WithoutBody { // the job was dropped after lacksBody
		return 0, errNoBody
	}
	if s.Full() {
		return 0, model.ErrFull
	}
	q, err := s.Intern([]byte(job.Queue))
	if err != nil {
		return 0, err
	}
	h, j := s.NewCopy(now, q.Num(), m, stateOfCopy(m))
	s.SetDefaultRepl(h, job.DefaultRepl)
	if s.FollowDefault(h) { // the sender did not know yet that the cluster has grown
		s.repair.checkSoon()
	}
	s.SetHolders(h, holders)
	if c := s.Copies(h); c != nil {
		c.RestartNumbers(from, m.Number)
		c.SetAsked(table.AskedNobody)
		if !m.Leased && j.Retry() > 0 {
			c.Mark(table.FlagUnclaimed)
		}
	}
	if m.Attributes != nil {
		s.SetAttributes(h, m.Attributes)
		s.SetRevision(h, m.Attributes.Revision)
		s.SetYield(h, m.Attributes.Yield)
		s.SetHistory(h, m.Attributes.History)
		if m.Failure != nil {
			s.SetFailure(h, *m.Failure)
		}
		s.NoteForeign(s.PlaceOf(h))
		a := s.Attributes(h)
		if a.Generation() > 0 && j.Retry() > 0 {
			s.informLater(now, h, a, from)
		}
	}
	s.InsertJob(h, j, q)
	s.LearnList(q, from, job, fx)
	s.noteArrival(&m.ID, fx)
	if table.IsDead(generationOf(m.Attributes)) && j.Retry() > 0 {
		s.MarkDead(now, h)
	}
	return h, nil
}

// stateOfCopy returns the state in which a new copy begins.
func stateOfCopy(m *wire.Copy) table.JobState {
	switch {
	case m.Leased && table.BacksOff(m.Attributes):
		return table.CopyBackingOff
	case m.Leased:
		return table.CopyLeased
	case m.Job.Delay > 0 && m.Job.DelayLeft > 0:
		return table.CopyDelayed
	}
	return table.CopyQueued
}
