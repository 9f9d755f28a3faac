package store

import "github.com/disqo/disqo/store/jobid"

// A node remembers the elements that it has dropped lately, so that a repeated push does not add them again (shard_list_repeats.go).

// A generation of pastElements ends when it has so many ids, or after so many milliseconds.
const (
	pastElementsMax  = 1 << 13
	pastElementsLast = 30_000
)

// pastElements remembers the elements of forwarded pushes that the shard has dropped lately.
type pastElements struct {
	recent, older map[uint64]bool // by ID.Rank: whether a client has taken the element
	turnedAt      int64           // when recent began, in milliseconds
	since         int64           // when older began; no element that was dropped later is missing
}

func (p *pastElements) expire(now int64) {
	if len(p.recent) >= pastElementsMax || now-p.turnedAt >= pastElementsLast {
		*p = pastElements{older: p.recent, turnedAt: now, since: p.turnedAt}
	}
}

// notePastElement is called before a node of a cluster drops a job.
func (s *protocol) notePastElement(now int64, id *jobid.ID) {
	if !id.MayBeSeeded() {
		return
	}
	p := &s.pastElements
	if p.expire(now); p.recent == nil {
		p.recent = map[uint64]bool{}
	}
	p.recent[id.Rank()] = s.wasTaken(s.index.Find(id))
}

// wasTaken reports whether an element was acknowledged or moved. One that was deleted may belong to a push that was refused.
func (s *protocol) wasTaken(h uint32) bool {
	j := s.slots.get(h)
	if j.state == Acked && !s.wasDeleted(h) {
		return true
	}
	_, moved := s.Successor(&j.id)
	return moved
}
