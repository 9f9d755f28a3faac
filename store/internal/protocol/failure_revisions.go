package protocol

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// The node that runs WORKING BODY, or NACK BODY or TTL, sends the new revision of the job to the other holders, before it announces the
// lease or the return. A holder that has missed it is stale. It finds that out from the next message about the job, or over its next link, and asks
// until it has the revision. Meanwhile it does not take the job over, unless the node that it asks stops answering.
//
// Invariant: the revision of a copy never falls, and changes only together with its body.

const (
	stalePause = 1000 // between two rounds of requests for revisions, in milliseconds
	staleBatch = 1024 // requests in a round
)

// staleCopies has the jobs of which another node has a later revision.
type staleCopies struct {
	latest map[jobid.ID]laterRevision
	line   []jobid.ID  // the keys of latest; the next request is for the first one
	next   unit.Millis // the time of the next round
}

// laterRevision is a revision, and the node that has it.
type laterRevision struct {
	revision uint64
	node     nodeset.Node
}

// longestLife is the most that NACK TTL makes of a job's life, in milliseconds. A longer one would make it endless.
const longestLife = (model.Forever - 2*86_400) * 1000

// revise gives a job another body or a longer TTL.
func (s *Shard) revise(now unit.Millis, h jobid.Handle, how *Refusal, fx *model.Effects) {
	j := s.Table.Slot(h)
	revision := s.Table.Revision(h) + 1
	switch longer := s.prolong(h, now+unit.Millis(how.TTL)*1000); {
	case how.Body != nil:
		revision = s.Table.NextBodyRevision(now, how.SentAt, h, s.stale.latest[*j.ID()].revision)
		s.bodyReserve.take(*j.ID(), s.excessGrowth(h, how.Body))
		s.Queues.SetBody(h, how.Body)
	case !longer:
		return
	}
	s.Table.SetRevision(h, revision)
	s.Table.JournalJob(h, fx)
	s.sendRevised(now, h, s.Table.Others(h).Minus(s.Table.View().Congested), fx) // those ask for it when they get the announcement
}

// leaveTimeToRun is called before a job is delayed for some milliseconds. The clients of a tube cannot choose a TTL, so that of its
// jobs begins anew after each delay, as it does after that of put.
func (s *Shard) leaveTimeToRun(now unit.Millis, h jobid.Handle, wait unit.Millis, fx *model.Effects) {
	j := s.Table.Slot(h)
	if s.Table.KindOf(h, j) != jobkind.Tube || j.IsEndless() {
		return
	}
	ttl := j.TTLAfterKick() // if the tube has lost its setting
	if r := s.Queues.JobQueue(j).Rules(); r != nil && r.Defaults.TTL != 0 {
		ttl = unit.Millis(r.Defaults.TTL) * 1000
	}
	s.revise(now, h, &Refusal{TTL: uint32(min((wait+ttl+999)/1000, model.Forever))}, fx)
}

// prolong lets a job live at least until a time, and reports whether that is later than before.
func (s *Shard) prolong(h jobid.Handle, until unit.Millis) bool {
	j := s.Table.Slot(h)
	until = min(until, j.Created().Millis()+longestLife, model.MaxTime-1)
	if until <= j.Expires() {
		return false
	}
	s.moveExpiry(h, until)
	return true
}

// checkBody returns an error if this node has no memory to replace the body of a job.
func (s *Shard) checkBody(h jobid.Handle, body []byte) error {
	switch {
	case !s.Table.HasRoomForBody():
		return model.ErrFull
	case !s.bodyReserveHas(s.excessGrowth(h, body)):
		return model.ErrBodyGrows
	}
	return nil
}

// sendRevised sends the body and the TTL of a job.
func (s *Shard) sendRevised(now unit.Millis, h jobid.Handle, to nodeset.Set, fx *model.Effects) {
	to = to.Without(nodeset.Self)
	if !to.Empty() {
		s.send(to, &wire.Revised{ID: *s.Table.Slot(h).ID(), Revision: s.Table.Revision(h), Job: s.toWire(now, h), Told: to}, fx)
	}
}

// offerRevision tells holders the revision of a job, if it has one.
func (s *Shard) offerRevision(h jobid.Handle, to nodeset.Set, fx *model.Effects) {
	if revision := s.Table.Revision(h); revision != 0 {
		s.send(to, &wire.HasRevision{ID: *s.Table.Slot(h).ID(), Revision: revision}, fx)
	}
}

// onRevised takes a later revision of a job.
//
// Invariant: holders that this node knows and the sender has left out hear of the revision. A copy may be on its way to them.
func (s *Shard) onRevised(now unit.Millis, from nodeset.Node, m *wire.Revised, fx *model.Effects) {
	h := s.Table.Handle(&m.ID)
	switch {
	case !s.lacksRevision(&m.ID, m.Revision):
	case !s.Table.HasRoomForBody() || s.excessGrowth(h, m.Job.Body) > 0:
		s.noteStale(now, from, &m.ID, m.Revision)
	default:
		s.adoptRevision(now, h, m.Revision, &m.Job, fx)
		s.offerRevision(h, s.Table.Others(h).Minus(m.Told).Without(from), fx)
	}
}

// mergeCopy takes the revision of a copy or handover, if this node holds an earlier one.
func (s *Shard) mergeCopy(now unit.Millis, m *wire.Copy, fx *model.Effects) {
	if revision := m.Attributes.Revision; s.lacksRevision(&m.ID, revision) && !m.WithoutBody && s.Table.HasRoomForBody() {
		s.adoptRevision(now, s.Table.Handle(&m.ID), revision, &m.Job, fx)
	}
}

func (s *Shard) adoptRevision(now unit.Millis, h jobid.Handle, revision uint64, job *wire.Job, fx *model.Effects) {
	if !planted.Is(planted.StaleBody) {
		s.Queues.SetBody(h, job.Body)
	}
	s.prolong(h, now+job.TTLLeft)
	s.Table.SetRevision(h, revision)
	s.Table.JournalJob(h, fx)
}

// lacksRevision reports whether this node holds a job with an earlier revision than this.
func (s *Shard) lacksRevision(id *jobid.ID, revision uint64) bool {
	return revision != 0 && s.Table.Lives(id) && s.Table.Revision(s.Table.Handle(id)) < revision
}

// HasBody reports whether this node can take a copy without storing its body.
func (s *Shard) HasBody(m *wire.Copy) bool {
	return s.Table.Handle(&m.ID) != 0 && !s.lacksRevision(&m.ID, table.RevisionOf(m.Attributes))
}

// onHasRevision compares revisions, and answers a request. It writes nothing to the AOF.
//
// Invariant: a request goes unanswered only if the link has no room for the body, and no copy waits for a revision that its source lacks.
func (s *Shard) onHasRevision(now unit.Millis, from nodeset.Node, m *wire.HasRevision, fx *model.Effects) {
	if l, ok := s.stale.latest[m.ID]; ok && l.node == from {
		s.stale.latest[m.ID] = laterRevision{m.Revision, from}
	}
	h := s.Table.Handle(&m.ID)
	to := nodeset.Of(from)
	switch own := s.Table.Revision(h); {
	case m.Asks && own > m.Revision:
		s.sendRevised(now, h, s.withRoom(to, fx), fx)
	case m.Asks:
		s.send(to, &wire.HasRevision{ID: m.ID, Revision: own}, fx)
	case s.Table.Lives(&m.ID):
		s.compareRevision(now, from, h, m.Revision, fx)
	}
}

// compareRevision is called with the revision that another holder has. The node with the earlier one asks for the later one.
func (s *Shard) compareRevision(now unit.Millis, from nodeset.Node, h jobid.Handle, its uint64, fx *model.Effects) {
	switch own := s.Table.Revision(h); {
	case its < own:
		s.offerRevision(h, nodeset.Of(from), fx)
	case its > own && s.noteStale(now, from, s.Table.Slot(h).ID(), its):
		s.requestRevision(h, from, fx)
	}
}

// noteStale notes that a node has a later revision of a job. It returns false if this one waits for that revision already.
func (s *Shard) noteStale(now unit.Millis, from nodeset.Node, id *jobid.ID, revision uint64) (isNew bool) {
	t := &s.stale
	known, listed := t.latest[*id]
	if hasSource := known.node == from || s.answers(known.node); hasSource && known.revision >= revision {
		return false
	}
	if t.latest == nil {
		t.latest = map[jobid.ID]laterRevision{}
		t.next = now + stalePause
	}
	t.latest[*id] = (laterRevision{revision, from})
	if !listed {
		t.line = append(t.line, *id)
	}
	return true
}

// requestRevision asks a node for its revision of a job, unless this one may have no memory for it.
func (s *Shard) requestRevision(h jobid.Handle, from nodeset.Node, fx *model.Effects) {
	m := &wire.HasRevision{ID: *s.Table.Slot(h).ID(), Revision: s.Table.Revision(h), Asks: true}
	if s.Table.Pressure() == model.MemoryExceeded {
		m.Revision = s.stale.latest[m.ID].revision // this only checks that the node still has it
	}
	s.send(nodeset.Of(from), m, fx)
}

// tickStale repeats some requests. If a node that is gone comes back, it offers its revisions again.
func (s *Shard) tickStale(now unit.Millis, fx *model.Effects) {
	t := &s.stale
	if t.latest == nil || now < t.next {
		return
	}
	sources := s.Table.View().Known.Minus(s.Table.View().Gone)
	asked := 0
	for left := len(t.line); left > 0 && asked < staleBatch; left-- {
		id := t.line[0]
		t.line = t.line[1:]
		if l := t.latest[id]; s.lacksRevision(&id, l.revision) && sources.Has(l.node) {
			s.requestRevision(s.Table.Handle(&id), l.node, fx)
			t.line = append(t.line, id)
			asked++
		} else {
			delete(t.latest, id)
		}
	}
	t.next = now + stalePause
	if len(t.line) == 0 {
		*t = staleCopies{}
	}
}

// isStale reports whether a node that answers has a later revision of a job.
func (s *Shard) isStale(h jobid.Handle) bool {
	if s.stale.latest == nil {
		return false
	}
	l := s.stale.latest[*s.Table.Slot(h).ID()]
	return l.revision > s.Table.Revision(h) && s.answers(l.node)
}
