package store

import (
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/wire"
)

// A job is tracked if its producer has asked for that, or a consumer with a name has had it. Then it has a wire.History, which travels with
// its attributes. The leader holds each tracked job in every state, so it can answer for all of them.

// historyCost is what Used counts for a history, in bytes.
const historyCost = wire.HistorySize

// history returns the history of a job, or nil if it is not tracked.
func (s *slots) history(h uint32) *wire.History {
	if s.annexes == 0 {
		return nil
	}
	if all := s.slabs[(h-1)/slabSlots].histories; all != nil && all[(h-1)%slabSlots].ChangedAt != 0 {
		return &all[(h-1)%slabSlots]
	}
	return nil
}

// setHistory keeps a copy of a history, which may be nil, unless the job has a later one. It reports whether it did.
func (s *jobTable) setHistory(h uint32, to *wire.History) bool {
	switch known := s.slots.history(h); {
	case to == nil, known != nil && known.ChangedAt >= to.ChangedAt, known != nil && planted.Is(planted.StaleHistory):
		return false
	case known == nil:
		s.addAttributes(h)
		s.slots.annexes++
		s.used += historyCost
		s.growRecord(h, int64(record.HistorySize))
	}
	sl := s.slots.slabs[(h-1)/slabSlots]
	if sl.histories == nil {
		sl.histories = new([slabSlots]wire.History)
	}
	sl.histories[(h-1)%slabSlots] = *to
	return true
}

// dropHistory is part of dropAttributes.
func (s *jobTable) dropHistory(h uint32) {
	if history := s.slots.history(h); history != nil {
		*history = wire.History{}
		s.slots.annexes--
		s.used -= historyCost
	}
}

// historyOf returns the history of a job. If it is not tracked, that has what the other counters know.
func (s *jobTable) historyOf(h uint32) wire.History {
	if history := s.slots.history(h); history != nil {
		return *history
	}
	j, generation, delay := s.slots.get(h), s.generation(h), uint32(0)
	if generation == 0 { // its death has ended the DELAY, which some clients would repeat when they give the job back
		delay = s.delayOf(j)
	}
	return wire.History{
		ChangedAt: max(1, j.ctime), Delay: delay, Deliveries: uint32(j.nacks) + uint32(j.redeliveries), Timeouts: uint32(j.redeliveries),
		Nacks: uint32(j.nacks), Deaths: (generation + 1) / 2, Kicks: generation / 2,
	}
}

// track gives a job a history, if it has none.
func (s *jobTable) track(h uint32) { s.setHistory(h, new(s.historyOf(h))) }

// addToHistory changes the history of a job, if it is tracked. Call it before the job gets its new state, so that the
// announcement and the agenda have the change.
func (s *jobTable) addToHistory(now int64, h uint32, fx *Effects, change func(*wire.History)) {
	if history := s.slots.history(h); history != nil {
		change(history)
		s.lastChange = max(s.lastChange+1, history.ChangedAt+1, s.toClusterTime(now)*1e6)
		history.ChangedAt = s.lastChange
		s.journalHistory(h, fx)
	}
}

func countTimeout(h *wire.History) { h.Timeouts++ }

func countKick(h *wire.History) { h.Kicks++ }

func uncountDelivery(h *wire.History) { h.Deliveries = max(h.Deliveries, 1) - 1 }

// historyRecordSize returns the bytes that the history of a job adds to its records.
func (s *jobTable) historyRecordSize(h uint32) int64 {
	if s.slots.history(h) == nil {
		return 0
	}
	return int64(record.HistorySize)
}

// journalHistory writes the note with the history of a job. It follows each put, and each change.
func (s *jobTable) journalHistory(h uint32, fx *Effects) {
	if history := s.slots.history(h); history != nil && s.segment != 0 && s.inAOF(s.slots.recordedIn(h)) {
		fx.Journal.Buf = record.AppendHistory(fx.Journal.Buf, &s.slots.get(h).id, history)
		fx.Journal.end()
	}
}
