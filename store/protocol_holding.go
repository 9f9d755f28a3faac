package store

import (
	"errors"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// A node that is asked to hold a copy (REPLJOB) takes it and confirms (GOTJOB), or refuses it (DROPPED). protocol_copies.go has
// the side of the node that asks.

// onReplJob takes a copy of a job for another node.
//
// Invariant: GOTJOB leaves only when the AOF has the copy. A job that this node knows to be acknowledged stays so.
func (s *protocol) onReplJob(now int64, from uint16, m *wire.ReplJob, fx *Effects) error {
	s.noteLateCopy(from, &m.ID)
	s.mergeReport(now, from, &report{id: m.ID, attributes: m.Attributes, counts: &m.Counts, copy: &m.Copy}, fx)
	err := ErrPaused
	if q := s.lookup([]byte(m.Job.Queue)); q == nil || q.pause&PauseIn == 0 || s.knows(&m.ID) || m.ForLeader {
		err = s.takeCopy(now, from, &m.Copy, fx)
	}
	if err != nil {
		s.refuseCopy(now, from, &m.Copy, fx)
	}
	return err
}

// knows reports whether this node has a job in any state, or its acknowledgement.
func (s *protocol) knows(id *jobid.ID) bool { return s.index.Find(id) != 0 || s.orphanAcks[*id] != nil }

// refuseCopy answers a REPLJOB that this node has no space for.
func (s *protocol) refuseCopy(now int64, from uint16, m *wire.Copy, fx *Effects) {
	if revision := revisionOf(m.Attributes); s.lacksRevision(&m.ID, revision) { // the sender must not leave the job to this copy yet
		s.compareRevision(now, from, s.index.Find(&m.ID), revision, fx)
		s.send(nodeset.Of(from), &wire.Dropped{ID: m.ID, Asked: true}, fx)
		return
	}
	if s.index.Find(&m.ID) != 0 {
		_ = s.takeCopy(now, from, m, fx) // the copy is here already
		return
	}
	if planted.Is(planted.FalseCopy) {
		s.send(nodeset.Of(from), &wire.GotJob{ID: m.ID}, fx)
		return
	}
	s.send(nodeset.Of(from), &wire.Dropped{ID: m.ID}, fx)
}

// takeCopy is onReplJob for a queue that may be paused.
func (s *protocol) takeCopy(now int64, from uint16, m *wire.Copy, fx *Effects) error {
	holders := m.Holders.With(from).With(nodeset.Self)
	h := s.index.Find(&m.ID)
	if h == 0 {
		if acked, err := s.ackedBefore(now, from, m, fx); acked {
			return err
		}
		var err error
		if h, err = s.addCopy(now, m, holders, from, fx); err != nil {
			return err
		}
		if j := s.slots.get(h); m.Job.Retry == 0 && j.isActive() { // the sender may let this node queue it (ENQUEUE)
			s.reschedule(h, func() { s.becomeMoved(now, h) })
		}
		s.journalJob(h, fx)
		s.markIfOwnerGone(now, h)
	} else {
		if s.slots.get(h).state == stateAcked {
			s.answerAcked(now, h, holders, from, fx)
			return nil
		}
		s.learnHolders(h, from, holders, fx)
		if s.isExternal(h) { // it will forget the job, but must hear about it until then
			s.send(nodeset.Of(from), &wire.Dropped{ID: m.ID, Asked: true}, fx)
			return nil
		}
		if j := s.slots.get(h); j.state == stateQueued && j.retry > 0 { // the sender may not know, and have it in its queue too
			s.sendQueued(h, nodeset.Of(from), false, fx)
		}
	}
	s.sendAfterAOF(nodeset.Of(from), s.reused.GotJob(wire.GotJob{ID: m.ID}), fx)
	return nil
}

var errNoBody = errors.New("store: a copy without its body")

// addCopy adds the job of a message. It is active and not queued. If this node wants to queue it later, it asks the
// sender first.
func (s *protocol) addCopy(now int64, m *wire.Copy, holders nodeset.Set, from uint16, fx *Effects) (uint32, error) {
	job := &m.Job
	if m.WithoutBody { // the job was dropped after lacksBody
		return 0, errNoBody
	}
	if s.full() {
		return 0, ErrFull
	}
	q, err := s.intern([]byte(job.Queue))
	if err != nil {
		return 0, err
	}
	expires := min(now+job.TTLLeft, maxTime-1)
	if job.Pushed != 0 {
		expires = foreverFrom(job.Pushed)
	}
	h, j := s.slots.alloc()
	*j = slot{
		id: m.ID, ctime: job.Created, etime: expires, queue: q.num, bodyLen: uint32(len(job.Body)),
		retry: job.Retry, nacks: m.Counts.Nacks, redeliveries: m.Counts.Redeliveries, repl: job.Repl,
	}
	s.slots.setKind(h, j, job.Kind)
	if job.Endless() {
		j.flags |= flagEndless
	}
	if job.Delay > 0 {
		j.flags |= flagDelay
	}
	retryAt := int64(0)
	if j.retry > 0 {
		retryAt = min(now+job.DelayLeft+j.retryMillis()+s.jitter(), maxTime-1)
	}
	j.begin(stateOfCopy(m), retryAt)
	if s.slots.setDefaultRepl(h, job.DefaultRepl); s.followDefault(h) { // the sender did not know yet that the cluster has grown
		s.repair.checkSoon()
	}
	s.newest = max(s.newest, j.added())
	s.keepBody(j, job.Delay, job.Body)
	s.setHolders(h, holders)
	if c := s.slots.copies(h); c != nil {
		c.node, c.number, c.asked = from, m.Number, askedNobody
		if !m.Leased && j.retry > 0 {
			c.flags |= flagUnclaimed
		}
	}
	if m.Attributes != nil {
		s.setAttributes(h, m.Attributes)
		s.setRevision(h, m.Attributes.Revision)
		s.setYield(h, m.Attributes.Yield)
		s.setHistory(h, m.Attributes.History)
		s.newest = max(s.newest, s.slots.place(h))
		a := s.slots.attributes(h)
		if a.generation > 0 && j.retry > 0 {
			s.informLater(now, h, a, from)
		}
	}
	s.insert(h, j, q)
	s.learnList(q, from, job, fx)
	s.noteArrival(&m.ID, fx)
	if isDead(generationOf(m.Attributes)) && j.retry > 0 {
		s.markDead(now, h)
	}
	return h, nil
}

// stateOfCopy returns the state in which a new copy begins.
func stateOfCopy(m *wire.Copy) jobState {
	switch {
	case m.Leased && backsOff(m.Attributes):
		return copyBackingOff
	case m.Leased:
		return copyLeased
	case m.Job.Delay > 0 && m.Job.DelayLeft > 0:
		return copyDelayed
	}
	return copyQueued
}

// backsOff reports whether the attributes of a message or record, which may be nil, are those of a job that backs off.
func backsOff(a *wire.Attributes) bool { return a != nil && (a.BackingOff || a.WaitsElsewhere) }
