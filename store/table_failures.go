package store

import (
	"bytes"

	"github.com/disqo/disqo/store/internal/memory"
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

// failure returns the last failure of a job, or nil.
func (s *jobTable) failure(h uint32) *wire.Failure {
	if len(s.slots.failures) == 0 {
		return nil
	}
	return s.slots.failures[h]
}

// setFailure keeps a copy of a failure.
func (s *jobTable) setFailure(h uint32, f wire.Failure) {
	s.addAttributes(h)
	old := s.failure(h)
	f.Trace = bytes.Clone(f.Trace)
	s.used += failureCost(&f) - failureCost(old)
	s.growRecord(h, int64(FailureSize(&f)-FailureSize(old)))
	if s.slots.failures == nil {
		s.slots.failures = map[uint32]*wire.Failure{}
	}
	s.slots.failures[h] = &f
}

// dropFailure is part of dropAttributes.
func (s *jobTable) dropFailure(h uint32) {
	if f := s.failure(h); f != nil {
		s.used -= failureCost(f)
		if delete(s.slots.failures, h); len(s.slots.failures) == 0 {
			s.slots.failures = nil // a map does not shrink
		}
	}
}

// crashes returns how often a job has lost its worker since it was added or put back.
func (s *jobTable) crashes(h uint32) uint16 { return crashesIn(s.failure(h), s.generation(h)/2) }

func crashesIn(f *wire.Failure, kicks uint32) uint16 {
	if f == nil || f.Kicks != kicks {
		return 0
	}
	return f.Crashes
}

// hasFailed reports whether a delivery of a job has failed since it was added or put back. If it is delayed, it waits for a retry.
func (s *jobTable) hasFailed(h uint32) bool {
	a := s.slots.attributes(h)
	return a != nil && (s.slots.get(h).nacks > 0 || a.tries > 0 || s.crashes(h) > 0)
}

// journalFailure writes the note with the last failure of a job. It follows each put, and each change.
func (s *jobTable) journalFailure(h uint32, fx *Effects) {
	if f := s.failure(h); f != nil && s.segment != 0 && s.inAOF(s.slots.recordedIn(h)) {
		fx.Journal.Buf = record.AppendFailure(fx.Journal.Buf, &s.slots.get(h).id, f)
		fx.Journal.end()
	}
}

// Crashes returns how often the job has lost its worker since it was added or put back.
func (j *Job) Crashes() uint16 { return crashesIn(j.Failure, j.Kicks()) }

// WholeReason is Reason with its trace. A node of version 0.3 may have given the job a later reason, which has none.
func (j *Job) WholeReason() []byte {
	reason := j.Reason()
	if f := j.Failure; f != nil && len(f.Trace) > 0 && bytes.Equal(wire.CutText(f.Trace, wire.MaxReason), reason) {
		return f.Trace
	}
	return reason
}
