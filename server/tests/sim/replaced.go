package sim

import (
	"slices"

	"github.com/disqo/disqo/store"
)

// This file loses all nodes for good, one after the other, and adds a new one for each. The nodes have time to replace
// the copies. So no job may be lost that should have more than one.

const (
	lostTime   = 60 * second // after it a dead node counts as lost
	repairTime = 60 * second // then its copies are replaced within this time
)

// replaceAll replaces all nodes in some of the simulations.
func (s *sim) replaceAll() {
	if s.profile.misdelivered > 0 || mix(s.o.Seed, 90)%3 != 0 {
		return
	}
	for _, old := range slices.Clone(s.procs) {
		s.waitForCopies()
		s.clients.checkNotLast(old)
		s.net.resetLinks(old)
		old.end(old.disk.Kill())
		s.addNode()
		s.advance(s.now + lostTime + settleTime)
		s.waitForCopies()
		s.procs = slices.DeleteFunc(s.procs, func(p *proc) bool { return p == old }) // CLUSTER FORGET
		s.net.changed = true
		s.advance(s.now + 2*second)
	}
}

// waitForCopies waits until all jobs have their copies.
func (s *sim) waitForCopies() {
	c := &s.clients
	for until := s.now + repairTime; ; s.advance(s.now + second) {
		var lacking *job
		c.eachOpenJob(func(j *job) {
			if j.answered && !j.flushed && !j.ackSent && !j.mayBeLost() && j.expires > s.now && c.copiesElsewhere(j, nil) < min(j.repl, s.alive()) {
				lacking = j
			}
		})
		if lacking == nil {
			return
		}
		if s.now > until {
			s.fail("repair", lacking, "%v has too few copies, %d ms after its nodes could make them: %s", lacking, repairTime, s.describeCopies(lacking))
		}
	}
}

// alive returns how many nodes run.
func (s *sim) alive() (n int) {
	for _, p := range s.procs {
		if p.alive {
			n++
		}
	}
	return n
}

// checkNotLast notes which jobs are lost with a node, because they should have one copy only, or lost others in a
// FLUSHALL.
func (c *clients) checkNotLast(p *proc) {
	for _, j := range c.heldBy(p) {
		if c.copiesElsewhere(j, p) > 0 {
			continue
		}
		once := false
		p.get(j, func(v *store.Job) { once = v.Repl < 2 || v.Retry == 0 })
		if once || j.flushed || j.deleted {
			j.deleted = true
			c.writeHistory(j, "node %d is lost with the only copy", p.num)
		}
	}
}
