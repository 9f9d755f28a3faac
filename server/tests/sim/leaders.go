package sim

import "slices"

// leaderOf returns the process to which a node forwards list commands. That is its own if it knows no other.
func (s *sim) leaderOf(p *proc) *proc {
	if !p.alive {
		return p
	}
	id, _ := p.node.Leader()
	if at := slices.IndexFunc(s.procs, func(o *proc) bool { return o.node.ID() == id }); at >= 0 {
		return s.procs[at]
	}
	return p
}

// servesLists reports whether the node runs list commands itself.
func (p *proc) servesLists() bool {
	if !p.node.Enter() {
		return p.node.Unled()
	}
	p.node.Leave()
	return true
}
