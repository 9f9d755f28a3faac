package sim

import (
	"cmp"
	"slices"

	"github.com/disqo/disqo/cluster/quorum"
	"github.com/disqo/disqo/store/unit"
)

// This file chooses cluster-require-majority, and checks after each event what must hold while the majority rule is in force, whatever
// the faults are. voters.go checks that it stays in force, and majority_probe.go what clients see of a partition.

const (
	minorityTime = 2 * second // after it, a node that is cut off has stopped working
	upkeepTime   = 100        // until the jobs of a node know that it lacks a majority

	autoPercent = 75 // of the seeds do not set cluster-require-majority

	unaware excuse = "has not heard of the first voters"
	rivals  excuse = "first voters named on both sides"
)

// chooseRule is called before the first node starts. Most seeds keep the default. The others set yes or no.
func (s *sim) chooseRule(yes bool) {
	switch {
	case !s.o.ExplicitRule && chance(autoPercent, s.o.Seed, 140):
		s.rule = quorum.FromThree
	case yes:
		s.rule = quorum.Always
	default:
		s.rule = quorum.Never
	}
}

// ruleNames has the values of cluster-require-majority.
var ruleNames = map[quorum.Rule]string{quorum.Never: "no", quorum.FromThree: "auto", quorum.Always: "yes"}

// setRule changes cluster-require-majority at all nodes.
func (s *sim) setRule(rule quorum.Rule) {
	s.rule = rule
	for _, p := range s.procs {
		p.lacksSince = 0
		p.faults.end(noMajority, s.now)
		if p.alive {
			p.node.Peers.SetRule(rule)
			p.scheduleTimers()
		}
	}
}

// withoutRule runs a probe in which nodes must work although they are no majority.
func (s *sim) withoutRule(probe func()) {
	rule := s.rule
	if rule == quorum.Never {
		probe()
		return
	}
	s.setRule(quorum.Never)
	s.advance(s.now + second)
	probe()
	s.setRule(rule)
	s.advance(s.now + recoveryTime)
}

// needsMajority reports whether the majority rule is in force at a node.
func (p *proc) needsMajority() bool { return p.node.Peers.Voters() > 0 }

// killTime returns how long the other nodes may take to serve the jobs of a node that is killed now. Under the majority rule, they first
// wait until it must have stopped working.
func (p *proc) killTime() unit.Millis {
	if p.needsMajority() {
		return takeoverTime + minorityTime
	}
	return takeoverTime
}

// works reports whether a process runs, and believes that it has a majority or needs none.
func (p *proc) works() bool { return p.alive && !p.frozen && !p.node.Peers.LacksMajority() }

func (p *proc) servesAsLeader() bool {
	return p.works() && p.node.Leader.Leads() && p.node.Leader.VacantSince() == 0
}

// hasReached reports whether another node can have answered this one within minorityTime.
func (p *proc) hasReached(o *proc) bool {
	return p == o || p.s.net.unreachableSince(p, o) > p.s.now-minorityTime
}

// watchMajority is called after each event of a process, unless the nodes have cluster-require-majority no.
func (p *proc) watchMajority() {
	s := p.s
	p.checkRuleStays()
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
		if o != p && o.works() && (p.needsMajority() || o.needsMajority()) {
			s.checkOneSide(p, o)
		}
	}
}

// checkOneSide checks two nodes that both work, at least one of them under the rule. Their majorities must share a node, and only one of
// them may serve as the leader. That also holds for a node that has lifted the rule, until a leader names voters again.
func (s *sim) checkOneSide(a, b *proc) {
	why := cmp.Or(unaware.when(a.missesFounding() || b.missesFounding()), rivals.when(s.areRivals(a, b)))
	shared := func(p *proc) bool { return a.hasReached(p) && b.hasReached(p) }
	if !a.hasReached(b) && s.violates("one side", nil, !slices.ContainsFunc(s.procs, shared), why) {
		s.fail("one side", nil, "nodes %d and %d are separated, and work with majorities of %d and %d voters", a.num, b.num, a.node.Peers.Voters(), b.node.Peers.Voters())
	}
	if a.servesAsLeader() && s.violates("sole leader", nil, b.servesAsLeader(), why) {
		s.fail("sole leader", nil, "nodes %d and %d both serve as the leader: %s", a.num, b.num, s.describeLeaders())
	}
}

// checkMayWork is called when a node delivers a job, or adds one for a client. It checks that the node has a majority.
func (p *proc) checkMayWork(does string) {
	s := p.s
	knows := p.lacksSince != 0 && s.now > p.lacksSince+upkeepTime
	if p.needsMajority() && s.violates("minority", nil, knows && p.node.Peers.LacksMajority()) {
		s.failAfterEvent("minority", nil, "node %d %s a job, %d ms after it has lost its majority", p.num, does, s.now-p.lacksSince)
	}
}
