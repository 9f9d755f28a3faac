package sim

import (
	"slices"

	"github.com/disqo/disqo/cluster/quorum"
)

// Some seeds run their plan with cluster-require-majority. This file has what must hold then after each event, whatever the faults are.
// majority_probe.go checks what clients see of a partition.

const (
	minorityTime = 2 * second // after it, a node that is cut off has stopped working
	upkeepTime   = 100        // until the jobs of a node know that it lacks a majority
)

// requireMajority switches the rule on or off at all nodes.
func (s *sim) requireMajority(on bool) {
	s.byMajority = on
	for _, p := range s.procs {
		p.lacksSince = 0
		p.faults.end(noMajority, s.now)
		if p.alive {
			p.node.Peers.SetRule(s.rule())
			p.scheduleTimers()
		}
	}
}

// rule returns the value of cluster-require-majority.
func (s *sim) rule() quorum.Rule {
	if s.byMajority {
		return quorum.Always
	}
	return quorum.Never
}

// works reports whether a process runs, and believes that it has a majority.
func (p *proc) works() bool { return p.alive && !p.frozen && !p.node.Peers.LacksMajority() }

func (p *proc) servesAsLeader() bool {
	return p.works() && p.node.Leader.Leads() && p.node.Leader.VacantSince() == 0
}

// hasReached reports whether another node can have answered this one within minorityTime.
func (p *proc) hasReached(o *proc) bool {
	return p == o || p.s.net.unreachableSince(p, o) > p.s.now-minorityTime
}

// watchMajority is called after each event of a process, while the rule is on.
func (p *proc) watchMajority() {
	s := p.s
	if !p.works() {
		if p.lacksSince == 0 {
			s.clients.writeEvent("node %d lacks a majority", p.num)
			p.lacksSince = max(1, s.now)
			p.faults.begin(noMajority)
		}
		return
	}
	if p.lacksSince != 0 {
		s.clients.writeEvent("node %d has a majority of %d", p.num, p.node.Peers.Voters())
		p.lacksSince = 0
		p.faults.end(noMajority, s.now)
	}
	for _, o := range s.procs {
		if o != p && o.works() {
			s.checkOneSide(p, o)
		}
	}
}

// checkOneSide checks two nodes that both work. Their majorities must share a node, and only one of them may serve as the leader.
func (s *sim) checkOneSide(a, b *proc) {
	shared := func(p *proc) bool { return a.hasReached(p) && b.hasReached(p) }
	if !a.hasReached(b) && s.violates("one side", nil, !slices.ContainsFunc(s.procs, shared)) {
		s.fail("one side", nil, "nodes %d and %d are separated, and work with majorities of %d and %d voters", a.num, b.num, a.node.Peers.Voters(), b.node.Peers.Voters())
	}
	if a.servesAsLeader() && s.violates("sole leader", nil, b.servesAsLeader()) {
		s.fail("sole leader", nil, "nodes %d and %d both serve as the leader: %s", a.num, b.num, s.describeLeaders())
	}
}

// checkMayWork is called when a node delivers a job, or adds one for a client. It checks that the node has a majority.
func (p *proc) checkMayWork(does string) {
	s := p.s
	knows := p.lacksSince != 0 && s.now > p.lacksSince+upkeepTime
	if s.byMajority && s.violates("minority", nil, knows && p.node.Peers.LacksMajority()) {
		s.failAfterEvent("minority", nil, "node %d %s a job, %d ms after it has lost its majority", p.num, does, s.now-p.lacksSince)
	}
}
