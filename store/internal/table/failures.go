package table

import (
	"bytes"

	"github.com/disqo/disqo/store/internal/memory"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/wire"
)

// The attributes of a job have the beginning of the reason for its last failure. A wire.Failure beside them has the rest, the time, the
// worker, and the number of crashes. Other jobs take no memory for that. The AOF has it in a note, so version 0.3 reads the beginning.

// failureFixed is what Used counts for a failure besides its texts, in bytes.
const failureFixed = 96

func failureCost(f *wire.Failure) int64 {
	if f == nil {
		return 0
	}
	return failureFixed + memory.StringCost(len(f.Worker)) + memory.StringCost(len(f.Trace))
}

// FailureSize returns the size of the note of a failure, which may be nil.
func FailureSize(f *wire.Failure) int {
	if f == nil {
		return 0
	}
	return record.FailureHead + f.Size()
}

// Failure returns the last failure of a job, or nil.
func (s *Table) Failure(h uint32) *wire.Failure {
	if len(s.slots.failures) == 0 {
		return nil
	}
	return s.slots.failures[h]
}

// SetFailure keeps a copy of a failure.
func (s *Table) SetFailure(h uint32, f wire.Failure) {
	s.AddAttributes(h)
	old := s.Failure(h)
	f.Trace = bytes.Clone(f.Trace)
	s.charge(s.Slot(h), failureCost(&f)-failureCost(old))
	s.growRecord(h, int64(FailureSize(&f)-FailureSize(old)))
	if s.slots.failures == nil {
		s.slots.failures = map[uint32]*wire.Failure{}
	}
	s.slots.failures[h] = &f
}

// dropFailure frees the failure of a job that loses its attributes.
func (s *Table) dropFailure(h uint32) {
	if f := s.Failure(h); f != nil {
		s.charge(s.Slot(h), -failureCost(f))
		delete(s.slots.failures, h)
		if len(s.slots.failures) == 0 {
			s.slots.failures = nil // a map does not shrink
		}
	}
}

// Crashes returns how often a job has lost its worker since it was added or put back.
func (s *Table) Crashes(h uint32) uint16 { return model.CrashesIn(s.Failure(h), s.Generation(h)/2) }

// HasFailed reports whether a delivery of a job has failed since it was added or put back. If it is delayed, it waits for a retry.
func (s *Table) HasFailed(h uint32) bool {
	a := s.Attributes(h)
	return a != nil && (s.Slot(h).nacks > 0 || a.tries > 0 || s.Crashes(h) > 0)
}

// JournalFailure writes the note with the last failure of a job. It follows each put, and each change.
func (s *Table) JournalFailure(h uint32, fx *model.Effects) {
	if f := s.Failure(h); f != nil && s.segment != 0 && s.InAOF(s.recordedIn(h)) {
		fx.Journal.Buf = record.AppendFailure(fx.Journal.Buf, &s.Slot(h).id, f)
		fx.Journal.End()
	}
}
