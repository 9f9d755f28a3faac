package table

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// NACK can give a job another body and a longer TTL, and WORKING another body. The revision of the job says which of two holders has the later ones. It is 0
// until then, and takes no memory. A revised job always has attributes, and messages carry the revision with them.
//
// The AOF gets the whole job again, followed by a note with the revision. So version 0.3 reads the latest body too.

// revisionCost is what Used counts for a revision, in bytes.
const revisionCost = 32

// RevisionShift is the number of bits that a revision has below the cluster's time of its body, in milliseconds. They count later changes.
// So the later body wins after a partition, and a longer TTL does not make an old body the latest one.
const RevisionShift = 16

// bodyStep is the least that a new body adds to a revision. A longer TTL adds 1.
const bodyStep = 1 << 8

// NextBodyRevision returns the revision for a new body of a job. known is the latest one that this node has heard of.
//
// A command that runs late must not undo what its consumer has saved at another holder meanwhile. So a body has the time at which the
// client's node has sent it. If that is this node, and it was away since the delivery, the command may be as old as the delivery.
func (s *Table) NextBodyRevision(now, sentAt unit.Millis, h jobid.Handle, known uint64) uint64 {
	token := s.tokens[s.Slot(h).id]
	if sentAt == 0 && !(token.isOwn && s.IsRejoining(now)) {
		sentAt = s.ToClusterTime(now)
	}
	return max(max(known, s.Revision(h))+bodyStep, uint64(max(sentAt, unit.Millis(token.value)))<<RevisionShift)
}

// Revision returns the revision of a job.
func (s *Table) Revision(h jobid.Handle) uint64 {
	if len(s.slots.revisions) == 0 {
		return 0
	}
	return s.slots.revisions[h]
}

// RevisionOf returns the revision of a job with these attributes, which may be nil.
func RevisionOf(a *wire.Attributes) uint64 {
	if a == nil {
		return 0
	}
	return a.Revision
}

// SetRevision notes the revision of the body that a job has here. It ignores 0.
func (s *Table) SetRevision(h jobid.Handle, revision uint64) {
	if revision == 0 {
		return
	}
	if s.Revision(h) == 0 {
		s.AddAttributes(h)
		s.chargeExtra(s.Slot(h), revisionCost)
		s.growRecord(h, int64(record.RevisionSize))
	}
	if s.slots.revisions == nil {
		s.slots.revisions = map[jobid.Handle]uint64{}
	}
	s.slots.revisions[h] = revision
}

// dropRevision frees the revision of a job that loses its attributes.
func (s *Table) dropRevision(h jobid.Handle) {
	if s.Revision(h) == 0 {
		return
	}
	s.chargeExtra(s.Slot(h), -revisionCost)
	delete(s.slots.revisions, h)
	if len(s.slots.revisions) == 0 {
		s.slots.revisions = nil // a map does not shrink
	}
}

// revisionRecordSize returns the bytes that the revision of a job adds to its records.
func (s *Table) revisionRecordSize(h jobid.Handle) int64 {
	if s.Revision(h) == 0 {
		return 0
	}
	return int64(record.RevisionSize)
}

// journalRevision writes the note that follows each put of a revised job.
func (s *Table) journalRevision(h jobid.Handle, fx *model.Effects) {
	if revision := s.Revision(h); revision != 0 {
		fx.Journal.Buf = record.AppendRevision(fx.Journal.Buf, &s.Slot(h).id, revision)
		fx.Journal.End()
	}
}

// replayRevision reads that note.
func (s *Table) replayRevision(r *record.Record) {
	if s.Lives(&r.ID) {
		s.SetRevision(s.index.Find(&r.ID), r.Revision)
	}
}
