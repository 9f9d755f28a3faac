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
// lease or the return. A holder that has missed it finds that out from the next message about the job, or over its next link; see
// repair_outdated.go.
//
// Invariant: the revision of a copy never falls, and changes only together with its body.

// longestLife is the most that NACK TTL makes of a job's life, in milliseconds. A longer one would make it endless.
const longestLife = (model.Forever - 2*86_400) * 1000

// revise gives a job another body or a longer TTL.
func (s *Shard) revise(now unit.Millis, h jobid.Handle, how *Refusal, fx *model.Effects) {
	j := s.Table.Slot(h)
	revision := s.Table.Revision(h) + 1
	switch longer := s.prolong(h, now+unit.Millis(how.TTL)*1000); {
	case how.Body != nil:
		revision = s.Table.NextBodyRevision(now, how.SentAt, h, s.outdated.here[*j.ID()].revision)
		s.bodyReserve.take(*j.ID(), s.excessGrowth(h, how.Body))
		s.Queues.SetBody(h, how.Body)
	case !longer:
		return
	}
	s.Table.SetRevision(h, revision)
	s.Table.JournalJob(h, fx)
	congested := s.Table.Others(h).And(s.Table.View().Congested)
	s.sendRevised(now, h, s.Table.Others(h).Minus(congested), fx)
	if !congested.Empty() {
		s.noteOutdated(h, congested, hasRoom)
	}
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
		s.refuseRevised(from, m, fx)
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
	s.noteRenewed(now, h)
}

// lacksRevision reports whether this node holds a job with an earlier revision than this.
func (s *Shard) lacksRevision(id *jobid.ID, revision uint64) bool {
	return revision != 0 && s.Table.Lives(id) && s.Table.Revision(s.Table.Handle(id)) < revision
}

// HasBody reports whether this node can take a copy without storing its body.
func (s *Shard) HasBody(m *wire.Copy) bool {
	return s.Table.Handle(&m.ID) != 0 && !s.lacksRevision(&m.ID, table.RevisionOf(m.Attributes))
}
