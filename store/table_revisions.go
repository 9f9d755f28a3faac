package store

import (
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/wire"
)

// NACK can give a job another body and a longer TTL. The revision of the job says which of two holders has the later ones. It is 0
// until then, and takes no memory. A revised job always has attributes, and messages carry the revision with them.
//
// The AOF gets the whole job again, followed by a note with the revision. So version 0.3 reads the latest body too.

// revisionCost is what Used counts for a revision, in bytes.
const revisionCost = 32

// revisionShift is the number of bits that a revision has below the cluster's time of its body, in milliseconds. They count later changes.
// So the later body wins after a partition, and a longer TTL does not make an old body the latest one.
const revisionShift = 16

// revision returns the revision of a job.
func (s *jobTable) revision(h uint32) uint64 {
	if len(s.slots.revisions) == 0 {
		return 0
	}
	return s.slots.revisions[h]
}

// revisionOf returns the revision of a job with these attributes, which may be nil.
func revisionOf(a *wire.Attributes) uint64 {
	if a == nil {
		return 0
	}
	return a.Revision
}

// setRevision notes the revision of the body that a job has here. It ignores 0.
func (s *jobTable) setRevision(h uint32, revision uint64) {
	if revision == 0 {
		return
	}
	if s.revision(h) == 0 {
		s.addAttributes(h)
		s.used += revisionCost
		s.growRecord(h, int64(record.RevisionSize))
	}
	if s.slots.revisions == nil {
		s.slots.revisions = map[uint32]uint64{}
	}
	s.slots.revisions[h] = revision
}

// dropRevision is part of dropAttributes.
func (s *jobTable) dropRevision(h uint32) {
	if s.revision(h) == 0 {
		return
	}
	s.used -= revisionCost
	if delete(s.slots.revisions, h); len(s.slots.revisions) == 0 {
		s.slots.revisions = nil // a map does not shrink
	}
}

// revisionRecordSize returns the bytes that the revision of a job adds to its records.
func (s *jobTable) revisionRecordSize(h uint32) int64 {
	if s.revision(h) == 0 {
		return 0
	}
	return int64(record.RevisionSize)
}

// journalRevision writes the note that follows each put of a revised job.
func (s *jobTable) journalRevision(h uint32, fx *Effects) {
	if revision := s.revision(h); revision != 0 {
		fx.Journal.Buf = record.AppendRevision(fx.Journal.Buf, &s.slots.get(h).id, revision)
		fx.Journal.end()
	}
}

// replayRevision reads that note.
func (s *jobTable) replayRevision(r *record.Record) {
	if s.lives(&r.ID) {
		s.setRevision(s.index.Find(&r.ID), r.Revision)
	}
}
