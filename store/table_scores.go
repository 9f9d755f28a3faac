package store

import (
	"github.com/disqo/disqo/store/internal/memory"
	"github.com/disqo/disqo/store/record"
)

// A member of a sorted set is an element whose attributes have a score; see queue_sorted_sets.go.

// scoreCost is what Used counts for the score of a member and its two places in the set, in bytes.
const scoreCost = 8 + 2*24

// scores has those of a slab.
type scores struct {
	of  [slabSlots]float64
	has [slabSlots]bool
}

// score returns the score of a job. ok is false if it is no member.
func (s *slots) score(h uint32) (score float64, ok bool) {
	if all := s.slabs[(h-1)/slabSlots].scores; all != nil {
		return all.of[(h-1)%slabSlots], all.has[(h-1)%slabSlots]
	}
	return 0, false
}

func (s *slots) isMember(h uint32) bool {
	_, is := s.score(h)
	return is
}

// expectMember says that a member will be needed soon.
func (s *slots) expectMember(h uint32) {
	sl, i := s.slabs[(h-1)/slabSlots], (h-1)%slabSlots
	if attributes, scores := sl.attributes, sl.scores; attributes != nil && scores != nil {
		memory.Prefetch(s.get(h))
		memory.PrefetchEnd(s.get(h))
		memory.Prefetch(&attributes[i])
		memory.PrefetchEnd(&attributes[i])
		memory.Prefetch(&scores.of[i])
		memory.Prefetch(&scores.has[i])
	}
}

// setScore makes a job a member, unless it is one. It must not be in the order of its queue.
func (s *jobTable) setScore(h uint32, score float64) {
	if s.slots.isMember(h) {
		return
	}
	s.addAttributes(h)
	sl := s.slots.slabs[(h-1)/slabSlots]
	if sl.scores == nil {
		sl.scores = new(scores)
	}
	sl.scores.of[(h-1)%slabSlots], sl.scores.has[(h-1)%slabSlots] = score, true
	s.slots.annexes++
	s.used += scoreCost
	s.growRecord(h, int64(record.ScoreSize))
}

// dropScore is part of dropAttributes.
func (s *jobTable) dropScore(h uint32) {
	if s.slots.isMember(h) {
		all := s.slots.slabs[(h-1)/slabSlots].scores
		all.of[(h-1)%slabSlots], all.has[(h-1)%slabSlots] = 0, false
		s.slots.annexes--
		s.used -= scoreCost
	}
}

// scoreRecordSize returns the bytes that the score of a job adds to its records.
func (s *jobTable) scoreRecordSize(h uint32) int64 {
	if !s.slots.isMember(h) {
		return 0
	}
	return int64(record.ScoreSize)
}

// journalScore writes the note with the score of a member. It follows each put.
func (s *jobTable) journalScore(h uint32, fx *Effects) {
	if score, ok := s.slots.score(h); ok {
		fx.Journal.Buf = record.AppendScore(fx.Journal.Buf, &s.slots.get(h).id, score)
		fx.Journal.end()
	}
}

// What a member needs besides what an element does, in bytes.
const (
	MemberCost = attributesSize + scoreCost
	MemberSize = attributesRecord + record.ScoreSize // in the AOF
)
