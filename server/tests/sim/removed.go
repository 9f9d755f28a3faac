package sim

import (
	"fmt"
	"slices"
)

// This file removes a failed node for good, and lets it return with its log and its old peers. In the worst case, which is the one
// here, it never learns that it is removed. The check runs when the cluster has recovered, and has no exemptions.

const (
	removedQueue = "removed"
	removedList  = "removed-list"
	removedJobs  = 6
)

// checkRemoval checks that a forgotten node which returns with its old log does not bring a finished job back.
func (s *sim) checkRemoval() {
	victims := slices.DeleteFunc(slices.Clone(s.procs), func(p *proc) bool { return !p.logged })
	if len(s.procs) < 3 || len(victims) == 0 {
		return
	}
	victim := victims[mix(s.o.Seed, 197)%uint64(len(victims))]
	add := fmt.Sprintf("ADDJOB %s removed 0 TTL 600 RETRY 10 REPLICATE 3", removedQueue)
	ids := victim.addJobs(slices.Repeat([]string{add}, removedJobs)...)
	victim.askAndWait("RPUSH " + removedList + " a b c")
	s.advance(s.now + recoveryTime)
	s.loseForGood(victim)
	s.advance(s.now + settleTime)

	p := s.procs[slices.IndexFunc(s.procs, func(p *proc) bool { return p != victim })]
	p.on(p.boot, func() { p.ack(ids...) })
	p.askAndWait("LPOP " + removedList + " 3")
	s.advance(s.now + recoveryTime)
	s.forgetForGood(victim)
	s.addNode()
	s.advance(s.now + settleTime)

	victim.start()
	w := p.waitForJob(removedQueue)
	s.advance(s.now + 2*settleTime)
	revived := slices.Contains(ids, w.id)
	length := p.askAndWait("LLEN " + removedList)[0]
	if s.violates("removed node", nil, revived || length != "0") {
		s.fail("removed node", nil, "node %d was forgotten and is back: a finished job is delivered: %t; LLEN of an emptied list: %q", victim.num, revived, length)
	}
	w.hangUp()
	s.loseForGood(victim)
}
