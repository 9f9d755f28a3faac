package sim

import (
	"fmt"
	"slices"

	"github.com/disqo/disqo/cluster/quorum"
	"github.com/disqo/disqo/cluster/verdict"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/unit"
)

// This file checks that nothing is taken from a node that gossip or another node reaches. Resets and a single broken link are no exemption.

const (
	livingQueue = "living"

	// silencing faults keep a node from answering, or from hearing what others say about a third one.
	silencing = nodeDown | frozen | restarting | forgotten

	unreached excuse = "no way to the node"
)

// mayMiss returns why a node may have taken another one to be absent since a time.
func (s *sim) mayMiss(p, other *proc, since unit.Millis) excuse {
	both := []*proc{p, other}
	if why := s.faultAmong(both, silencing, since); why != "" {
		return why
	}
	isLinked := func(a, b *proc) bool {
		return s.faultAmong([]*proc{a, b}, silencing|cutLink|resetLink|slowLink, since) == ""
	}
	if s.rule == quorum.Always || p.voters.named.Version > 0 { // the majority decides, by its links
		return unreached.when(!isLinked(p, other))
	}
	isWitness := func(w *proc) bool { return isLinked(p, w) && isLinked(w, other) }
	return unreached.when(s.faultAmong(both, cutLink, since) != "" && !slices.ContainsFunc(s.procs, isWitness))
}

// watchVerdicts checks every second what the ends of each faulty link believe about each other.
func (s *sim) watchVerdicts() {
	for _, p := range s.procs {
		for _, o := range s.procs {
			if !p.alive || p == o || s.net.faultOfLink(p, o, anyFault, s.now) == "" {
				continue
			}
			v := p.node.Peers.State(o.node.Self.ID()).Verdict
			if s.violates("verdict", nil, v >= verdict.Absent, s.mayMiss(p, o, s.now)) {
				s.fail("verdict", nil, "for node %d, node %d is %v, although gossip or a peer reaches it", p.num, o.num, v)
			}
		}
	}
	s.in(second, s.watchVerdicts)
}

// probeLivingNode breaks one link of the leader or resets its connections, for longer than the node timeout. That is the only fault. The
// node must keep its jobs, whatever their RETRY, and the lead.
func (s *sim) probeLivingNode() {
	if len(s.procs) < 3 {
		return
	}
	const lasts = 2*nodeTimeout + takeoverTime
	owner := s.checkOneLeader(s.procs, takeoverTime)
	others := without(s.procs, owner)
	var adds []string
	for _, retry := range []int{1, 3, 60} {
		for _, copies := range []int{2, 2, len(s.procs)} {
			adds = append(adds, fmt.Sprintf("ADDJOB %s waits 0 TTL 120 RETRY %d REPLICATE %d", livingQueue, retry, copies))
		}
	}
	ids := owner.addJobs(adds...)
	s.advance(s.now + newsTime + unit.Millis(s.rng.Int64N(second)))
	// Under the majority rule, a node without links stops working, and the others replace it.
	if fault := mix(s.o.Seed, 110) % 4; fault < 2 && !owner.needsMajority() {
		s.faults.resetConnections(owner, fault == 0, lasts)
	} else {
		s.in(lasts, s.net.separate([]*proc{owner}, []*proc{others[s.rng.IntN(len(others))]}))
	}
	for until := s.now + lasts + recoveryTime; s.now < until; s.advance(s.now + newsTime) {
		for _, p := range others {
			s.checkNothingTaken(p, owner, ids)
		}
	}
	s.checkLeaderStays(owner, "has had faulty links")
	owner.on(owner.boot, func() { owner.ack(ids...) })
	s.advance(s.now + second)
	s.probeBrokenLink()
}

// checkNothingTaken checks that p has taken neither the jobs nor the lead from an owner that is alive.
func (s *sim) checkNothingTaken(p, owner *proc, ids []jobid.ID) {
	queued := p.node.Shards.QueueLen([]byte(livingQueue))
	if s.violates("living node", nil, queued > 0 || p.node.Leader.Leads()) {
		s.fail("living node", nil, "node %d is alive, and node %d has queued %d of its %d jobs; %s", owner.num, p.num, queued, len(ids), s.describeLeaders())
	}
}

// without returns a new list that lacks some nodes.
func without(procs []*proc, these ...*proc) []*proc {
	return slices.DeleteFunc(slices.Clone(procs), func(p *proc) bool { return slices.Contains(these, p) })
}
