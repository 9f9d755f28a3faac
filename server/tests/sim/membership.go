package sim

import (
	"slices"

	"github.com/disqo/disqo/server/node/peers"
)

// This file models how package cluster spreads the membership. One node learns of a change first, and the others hear of it later,
// along the paths that work. Only the operator's nodes use it. In other clusters, all nodes know the same members.

const spreadPeriod = 200 // between two rounds of gossip

// standing is what a node believes about an ID.
type standing uint8

const (
	isUnknown standing = iota
	isMember
	isReplaced // another ID answers at its address
	isBack     // it was replaced, and has returned at another address
	isRemoved  // by CLUSTER FORGET
)

// roster is the membership in the nodes.conf of one node. Of two standings, the greater one is the newer.
type roster map[*proc]standing

// standingOf returns what a node believes about another one.
func (p *proc) standingOf(o *proc) standing {
	switch {
	case p.roster != nil:
		return p.roster[o]
	case p.s.net.forgotten[o.num] || slices.Contains(p.strangers, o):
		return isRemoved
	}
	return isMember
}

// learn tells a node the standing of an ID, unless it knows a newer one.
func (p *proc) learn(o *proc, news standing) {
	if news > p.roster[o] {
		p.roster[o] = news
		p.s.net.changed = true
	}
	// A node that hears of its removal becomes unhealthy, so its peers see it as unreachable.
	if news == isRemoved && p.s.net.silentSince(p, o) > p.s.now {
		p.s.faults.freeze(o, never)
	}
}

// forget removes IDs from the roster of a node. Like the commands, it tells the node at once.
func (p *proc) forget(ids ...string) {
	for _, id := range ids {
		p.learn(p.s.procByID(peers.ParseID(id)), isRemoved)
	}
	p.on(p.boot, func() { p.node.SetPeers(p.s.net.peersOf(p)) })
}

// joinTime is how long one round of the directive join takes, in milliseconds.
const joinTime = 50

// lookForSeeds models the directive join, which names all nodes. It tells a node that has found no peer if the cluster may be one of at
// most two nodes.
func (p *proc) lookForSeeds() {
	others := without(p.s.procs, p)
	switch hasMet := slices.ContainsFunc(p.links.order, func(l *link) bool { return l.session != 0 }); {
	case !p.node.Peers.Bus.Joins, hasMet, len(others) > 1:
	case len(others) == 0 || p.s.net.refuses(p, others[0]):
		p.node.Peers.NoteAlone(len(others) == 0)
	default:
		p.in(second, p.lookForSeeds)
	}
}

// runs reports whether a process can answer.
func (p *proc) runs() bool { return p.alive && !p.frozen }

// spreadMembership lets each node send its roster to about half of the nodes that it reaches, again and again.
func (s *sim) spreadMembership() {
	for _, from := range s.procs {
		for _, to := range s.procs {
			if from != to && from.runs() && s.net.silentSince(from, to) > s.now && s.rng.IntN(2) == 0 {
				to.hearRoster(from)
			}
		}
	}
	s.in(spreadPeriod, s.spreadMembership)
}

func (p *proc) hearRoster(from *proc) {
	if p.roster[from] == isRemoved {
		return
	}
	for _, o := range p.s.procs {
		p.learn(o, from.roster[o])
	}
	if old := from.predecessor; old != nil && p.roster[old] == isMember && p.s.net.hasFailed(p, old) {
		p.learn(old, isReplaced)
	}
}
