package protocol

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/unit"
)

// A node remembers the elements that it has dropped lately, so that a repeated push does not add them again (list_repeats.go).
// A new leader may never have held them, so it gathers them from its followers.

// A generation of pastElements ends when it has so many ids, or after so many milliseconds.
const (
	pastElementsMax  = 1 << 13
	pastElementsLast = 30_000
)

const (
	gatheredPastMax = 8 * pastElementsMax // most followers name the same elements
	pastElementSize = 9                   // bytes in a message: rank 8 | taken 1
)

// pastElements remembers the elements of forwarded pushes that the shard has dropped lately.
type pastElements struct {
	recent, older map[uint64]bool // by ID.Rank: whether a client has taken the element
	turnedAt      unit.Millis     // when recent began, in milliseconds
	since         unit.Millis     // when older began; no element that was dropped later is missing

	gathered   map[uint64]bool // the same from followers
	gatheredAt unit.Millis
}

func (p *pastElements) expire(now unit.Millis) {
	if len(p.recent) >= pastElementsMax || now-p.turnedAt >= pastElementsLast {
		p.older = p.recent
		p.recent = nil
		p.since = p.turnedAt
		p.turnedAt = now
	}
	if p.gatheredAt < p.since { // such old attempts are in doubt anyway
		p.gathered = nil
	}
}

// find reports whether a client has taken an element, and whether it is known at all.
func (p *pastElements) find(rank uint64) (taken, found bool) {
	for _, elements := range [...]map[uint64]bool{p.recent, p.older, p.gathered} {
		wasTaken, has := elements[rank]
		taken = taken || wasTaken
		found = found || has
	}
	return taken, found
}

// PastElements encodes the elements that have ended here lately. Call it after Offer, which adds those that are not dropped yet.
func (s *Shard) PastElements() (b []byte) {
	for _, generation := range [...]map[uint64]bool{s.pastElements.recent, s.pastElements.older} {
		for _, rank := range slices.Sorted(maps.Keys(generation)) {
			var taken byte
			if generation[rank] {
				taken = 1
			}
			b = append(binary.LittleEndian.AppendUint64(b, rank), taken)
		}
	}
	return b
}

// MergePastElements takes over the PastElements of a follower.
func (s *Shard) MergePastElements(now unit.Millis, b []byte) {
	p := &s.pastElements
	p.gatheredAt = now
	if p.gathered == nil || len(p.gathered) >= gatheredPastMax {
		p.gathered = map[uint64]bool{}
	}
	for ; len(b) >= pastElementSize; b = b[pastElementSize:] {
		rank := binary.LittleEndian.Uint64(b)
		p.gathered[rank] = p.gathered[rank] || b[pastElementSize-1] != 0
	}
}

// notePastElement is called before a node of a cluster drops a job, or tells the leader that it has ended.
func (s *Shard) notePastElement(now unit.Millis, id *jobid.ID) {
	if !id.MayBeSeeded() {
		return
	}
	p := &s.pastElements
	p.expire(now)
	if p.recent == nil {
		p.recent = map[uint64]bool{}
	}
	p.recent[id.Rank()] = s.wasTaken(s.Table.Handle(id))
}

// wasTaken reports whether an element was acknowledged or moved. One that was deleted may belong to a push that was refused.
func (s *Shard) wasTaken(h jobid.Handle) bool {
	j := s.Table.Slot(h)
	if j.State() == jobstate.Acked && !s.Table.WasDeleted(h) {
		return true
	}
	_, moved := s.Table.Successor(j.ID())
	return moved
}
