package protocol

import (
	"errors"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A node that is asked to hold a copy (REPLJOB) takes it and confirms (GOTJOB), or refuses it (DROPPED). copies.go has
// the side of the node that asks.

// onReplJob takes a copy of a job for another node.
//
// Invariant: GOTJOB leaves only when the AOF has the copy. A job that this node knows to be acknowledged stays so.
func (s *Shard) onReplJob(now unit.Millis, from nodeset.Node, m *wire.ReplJob, fx *model.Effects) error {
	s.noteLateCopy(from, &m.ID)
	s.mergeReport(now, from, &report{id: m.ID, attributes: m.Attributes, counts: &m.Counts, copy: &m.Copy}, fx)
	err := model.ErrPaused
	lastChance := s.Table.View().Stopping.Has(from) // it may have the only copy
	if q := s.Queues.Lookup([]byte(m.Job.Queue)); q == nil || !s.refusesCopies(q) || s.knows(&m.ID) || m.ForLeader || lastChance {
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
	return q.Pause()&model.PauseIn != 0 && model.Pause(s.Table.Settings().QueueOf(q.Name()).Pause)&model.PauseIn == 0
}

// knows reports whether this node has a job in any state, or its acknowledgement.
func (s *Shard) knows(id *jobid.ID) bool { return s.Table.Handle(id) != 0 || s.orphanAcks[*id] != nil }

// refuseCopy answers a REPLJOB that this node has no space for.
func (s *Shard) refuseCopy(now unit.Millis, from nodeset.Node, m *wire.Copy, fx *model.Effects) {
	if revision := table.RevisionOf(m.Attributes); s.lacksRevision(&m.ID, revision) { // the sender must not leave the job to this copy yet
		s.compareRevision(from, s.Table.Handle(&m.ID), revision, fx)
		s.send(nodeset.Of(from), &wire.Dropped{ID: m.ID, Asked: true}, fx)
		return
	}
	if s.Table.Handle(&m.ID) != 0 {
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
func (s *Shard) takeCopy(now unit.Millis, from nodeset.Node, m *wire.Copy, fx *model.Effects) error {
	holders := m.Holders.With(from).With(nodeset.Self)
	h := s.Table.Handle(&m.ID)
	if h == 0 {
		if acked, err := s.ackedBefore(now, from, m, fx); acked {
			return err
		}
		var err error
		if h, err = s.addCopy(now, m, holders, from, fx); err != nil {
			return err
		}
		if j := s.Table.Slot(h); m.Job.Retry == 0 && j.IsActive() { // the sender may let this node queue it (ENQUEUE)
			s.Queues.Reschedule(h, func() { s.Table.BecomeMoved(now, h) })
		}
		if m.Provisional {
			s.Table.Copies(h).BecomeProvisional()
		}
		s.Table.JournalJob(h, fx)
		s.checkOwner(now, h)
	} else {
		if s.Table.Slot(h).State() == jobstate.Acked {
			s.answerAcked(now, h, holders, from, fx)
			return nil
		}
		s.learnHolders(h, from, holders, fx)
		if s.Table.IsExternal(h) { // it will forget the job, but must hear about it until then
			s.send(nodeset.Of(from), &wire.Dropped{ID: m.ID, Asked: true}, fx)
			return nil
		}
		if !m.Provisional || m.Job.Imported { // another import may use the same id
			s.makeFirm(h)
		}
		if j := s.Table.Slot(h); j.State() == jobstate.Queued && j.Retry() > 0 { // the sender may not know, and have it in its queue too
			s.sendQueued(h, nodeset.Of(from), causedByNode, fx)
		}
	}
	if !m.Holders.Has(from) || m.Job.Repl == 1 { // the sender keeps no copy, or is about to drop it
		s.confirmSole(fx)
	}
	s.sendAfterAOF(nodeset.Of(from), s.reused.GotJob(wire.GotJob{ID: m.ID}), fx)
	return nil
}

// confirmSole is called when a producer or a peer is about to rely on a copy here that may be the only one.
func (s *Shard) confirmSole(fx *model.Effects) {
	if s.Table.IsRecording() {
		fx.Journal.Sole = true
	}
}

// confirmIfSole calls confirmSole if this node knows of no second copy of a job.
func (s *Shard) confirmIfSole(h jobid.Handle, fx *model.Effects) {
	c := s.Table.Copies(h)
	if c == nil || s.Table.NumConfirmed(h, c) < 2 {
		s.confirmSole(fx)
	}
}

var errNoBody = errors.New("store: a copy without its body")

// addCopy adds the job of a message. It is active and not queued. If this node wants to queue it later, it asks the
// sender first.
func (s *Shard) addCopy(now unit.Millis, m *wire.Copy, holders nodeset.Set, from nodeset.Node, fx *model.Effects) (jobid.Handle, error) {
	job := &m.Job
	if m.WithoutBody { // the job was dropped after lacksBody
		return 0, errNoBody
	}
	if s.Table.Full() {
		return 0, model.ErrFull
	}
	q, err := s.Queues.Intern([]byte(job.Queue))
	if err != nil {
		return 0, err
	}
	h, j := s.Table.NewCopy(now, q.Num(), m, stateOfCopy(m))
	s.Table.SetDefaultRepl(h, job.DefaultRepl)
	if wanted := s.Table.WantedRepl(h); wanted > j.Repl() { // the sender did not know yet that the cluster has grown
		s.Table.SetRepl(h, wanted)
		s.Repair.checkSoon()
	}
	s.Queues.SetHolders(h, holders)
	if c := s.Table.Copies(h); c != nil {
		c.OnCopy(from, m.Number, !m.Leased && j.Retry() > 0)
	}
	if m.Attributes != nil {
		s.Queues.SetAttributes(h, m.Attributes)
		s.Table.SetRevision(h, m.Attributes.Revision)
		s.Table.SetYield(h, m.Attributes.Yield)
		s.Table.SetHistory(h, m.Attributes.History)
		if m.Failure != nil {
			s.Table.SetFailure(h, *m.Failure)
		}
		s.Table.NoteForeign(s.Table.PlaceOf(h))
		if s.Table.Generation(h) > 0 && j.Retry() > 0 {
			s.informLater(now, h, from)
		}
	}
	s.Queues.InsertJob(h, j, q)
	s.Queues.LearnList(q, from, job, fx)
	s.noteArrival(&m.ID, fx)
	if table.IsDead(generationOf(m.Attributes)) && j.Retry() > 0 {
		s.Queues.MarkDead(now, h)
	}
	return h, nil
}

// stateOfCopy returns the state in which a new copy begins.
func stateOfCopy(m *wire.Copy) jobstate.State {
	switch {
	case m.Leased && table.BacksOff(m.Attributes):
		return jobstate.CopyBackingOff
	case m.Leased:
		return jobstate.CopyLeased
	case m.Job.Delay > 0 && m.Job.DelayLeft > 0:
		return jobstate.CopyDelayed
	}
	return jobstate.CopyQueued
}
