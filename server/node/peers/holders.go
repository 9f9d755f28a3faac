package peers

import (
	"slices"

	"github.com/disqo/disqo/cluster/verdict"
	"github.com/disqo/disqo/store/nodeset"
)

// Holders says how far the copies at the peers can be trusted.
type Holders struct {
	Members   nodeset.Set // all peers that were not replaced
	Alive     nodeset.Set // those that somebody reaches
	Restarted nodeset.Set // those that may have restarted since this node first reached them
	Unchecked nodeset.Set // those that were away, and that TakeBack has not reported yet
	CheckDue  bool        // package recovery has yet to take a change that concerns copies
}

// Holders returns the state as of the latest view.
func (p *Peers) Holders() Holders {
	p.mu.Lock()
	defer p.mu.Unlock()
	h := Holders{CheckDue: p.checkNeeded.Load() || len(p.removed) > 0}
	for _, m := range p.ordered {
		if m.Replaced {
			continue
		}
		h.Members = h.Members.With(m.number)
		if m.verdict == verdict.Alive && !m.lost {
			h.Alive = h.Alive.With(m.number)
		}
		if m.mayHaveRestarted {
			h.Restarted = h.Restarted.With(m.number)
		}
		awaitsCheck := m.away && !m.Leaving // a node that leaves is never checked
		if awaitsCheck || slices.Contains(p.back, m.number) {
			h.Unchecked = h.Unchecked.With(m.number)
		}
	}
	return h
}
