// Package pastelements remembers the list elements that a shard has dropped lately, so that a repeated push does not add them again.
package pastelements

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/disqo/disqo/store/unit"
)

// A generation ends when it has so many ids, or after so many milliseconds.
const (
	generationMax   = 1 << 13
	GenerationLasts = 30_000
)

const (
	gatheredMax = 8 * generationMax // most followers name the same elements
	encodedSize = 9                 // bytes in a message: rank 8 | taken 1
)

// Set remembers the elements of forwarded pushes that the shard has dropped lately.
type Set struct {
	recent, older map[uint64]bool // by ID.Rank: whether a client has taken the element
	turnedAt      unit.Millis     // when recent began, in milliseconds
	since         unit.Millis     // when older began; no element that was dropped later is missing

	gathered   map[uint64]bool // the same from followers
	gatheredAt unit.Millis
}

// New returns an empty set that begins now.
func New(now unit.Millis) Set { return Set{turnedAt: now, since: now} }

// Covers reports whether the set has all elements that were dropped from a time on.
func (p *Set) Covers(from unit.Millis) bool { return from > p.since }

// Expire begins a new generation if that is due, and forgets the oldest.
func (p *Set) Expire(now unit.Millis) {
	if len(p.recent) >= generationMax || now-p.turnedAt >= GenerationLasts {
		p.older = p.recent
		p.recent = nil
		p.since = p.turnedAt
		p.turnedAt = now
	}
	if p.gatheredAt < p.since { // such old attempts are in doubt anyway
		p.gathered = nil
	}
}

// Find reports whether a client has taken an element, and whether it is known at all.
func (p *Set) Find(rank uint64) (taken, found bool) {
	for _, elements := range [...]map[uint64]bool{p.recent, p.older, p.gathered} {
		wasTaken, has := elements[rank]
		taken = taken || wasTaken
		found = found || has
	}
	return taken, found
}

// Add notes an element, and whether a client has taken it.
func (p *Set) Add(now unit.Millis, rank uint64, taken bool) {
	p.Expire(now)
	if p.recent == nil {
		p.recent = map[uint64]bool{}
	}
	p.recent[rank] = taken
}

// Encode returns the elements that have ended at this node.
func (p *Set) Encode() (b []byte) {
	for _, generation := range [...]map[uint64]bool{p.recent, p.older} {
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

// Merge takes over what Encode has returned at another node.
func (p *Set) Merge(now unit.Millis, b []byte) {
	p.gatheredAt = now
	if p.gathered == nil || len(p.gathered) >= gatheredMax {
		p.gathered = map[uint64]bool{}
	}
	for ; len(b) >= encodedSize; b = b[encodedSize:] {
		rank := binary.LittleEndian.Uint64(b)
		p.gathered[rank] = p.gathered[rank] || b[encodedSize-1] != 0
	}
}
