package store

import (
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/record"
)

// The slot of a job says whether the leader serves it. Only such jobs need a byte for their kind, which is beside the slot.

// leaderServes reports whether a job gives its queue to the leader.
func (j *slot) leaderServes() bool { return j.flags&flagLeaderServes != 0 }

// kind returns the kind of a job.
func (s *slots) kind(h uint32, j *slot) jobkind.Kind {
	if !j.leaderServes() {
		return jobkind.Plain
	}
	return s.slabs[(h-1)/slabSlots].kinds[(h-1)%slabSlots]
}

// setKind is for a job that its queue does not count yet.
func (s *slots) setKind(h uint32, j *slot, k jobkind.Kind) {
	if k == jobkind.Plain {
		j.flags &^= flagLeaderServes
		return
	}
	sl := s.slabs[(h-1)/slabSlots]
	if sl.kinds == nil {
		sl.kinds = new([slabSlots]jobkind.Kind)
	}
	sl.kinds[(h-1)%slabSlots] = k
	j.flags |= flagLeaderServes
}

// kindNoteSize returns the size of the note that follows each put of a job. It is 0 if the put and the score imply the kind.
func kindNoteSize(k jobkind.Kind, endless bool) int {
	if k == jobkind.Plain || k == (jobkind.Signs{Endless: endless, Scored: k == jobkind.Member}).Implied() {
		return 0
	}
	return record.JobKindSize
}

// kindRecordSize is kindNoteSize for a job in the table.
func (s *jobTable) kindRecordSize(h uint32, j *slot) int64 {
	return int64(kindNoteSize(s.slots.kind(h, j), j.isEndless()))
}

// journalKind writes the note with the kind of a job, if it needs one.
func (s *jobTable) journalKind(h uint32, j *slot, fx *Effects) {
	if s.kindRecordSize(h, j) != 0 {
		fx.Journal.Buf = record.AppendJobKind(fx.Journal.Buf, &j.id, s.slots.kind(h, j))
		fx.Journal.end()
	}
}
