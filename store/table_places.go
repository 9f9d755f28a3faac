package store

import (
	"bytes"

	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/wire"
)

// The place of a job orders it among those of its priority. It is the creation time, until NACK YIELD moves it; see queue_yield.go. The
// creation time stays, because purges and the age of a job depend on it.

// yieldCost is what Used counts for a job that has yielded, in bytes.
const yieldCost = 8

// yield returns how far a job has moved. Only a job with attributes can have.
func (s *slots) yield(h uint32) wire.Yield {
	if all := s.slabs[(h-1)/slabSlots].yields; all != nil {
		return all[(h-1)%slabSlots]
	}
	return 0
}

// place returns the place of a job, in nanoseconds.
func (s *slots) place(h uint32) int64 { return s.get(h).ctime + s.yield(h).Distance() }

// ahead orders jobs by place, then by id.
func (s *jobTable) ahead(a, b uint32) bool {
	if x, y := s.slots.place(a), s.slots.place(b); x != y {
		return x < y
	}
	return bytes.Compare(s.slots.get(a).id[:], s.slots.get(b).id[:]) < 0
}

// setYield notes how far a job has moved, and ignores 0. If that changes its place, it must not be in a line.
func (s *jobTable) setYield(h uint32, y wire.Yield) {
	if y == 0 {
		return
	}
	if s.slots.yield(h) == 0 {
		s.addAttributes(h)
		s.used += yieldCost
		s.growRecord(h, int64(record.YieldSize))
	}
	sl := s.slots.slabs[(h-1)/slabSlots]
	if sl.yields == nil {
		sl.yields = new([slabSlots]wire.Yield)
	}
	sl.yields[(h-1)%slabSlots] = y
}

// dropYield is part of dropAttributes.
func (s *jobTable) dropYield(h uint32) {
	if s.slots.yield(h) != 0 {
		s.slots.slabs[(h-1)/slabSlots].yields[(h-1)%slabSlots] = 0
		s.used -= yieldCost
	}
}

// yieldRecordSize returns the bytes that the place of a job adds to its records.
func (s *jobTable) yieldRecordSize(h uint32) int64 {
	if s.slots.yield(h) == 0 {
		return 0
	}
	return int64(record.YieldSize)
}

// journalYield writes the note with the place of a job, if that has moved. It follows each put, and each change.
func (s *jobTable) journalYield(h uint32, fx *Effects) {
	if y := s.slots.yield(h); y != 0 && s.segment != 0 && s.inAOF(s.slots.recordedIn(h)) {
		fx.Journal.Buf = record.AppendYield(fx.Journal.Buf, &s.slots.get(h).id, y)
		fx.Journal.end()
	}
}
