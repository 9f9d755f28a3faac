package sim

import (
	"cmp"
	"slices"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/unit"
)

// QPURGE deletes the jobs of a queue that the node has. With bcast each node deletes its own, also one that is away at that
// moment. Jobs that are added afterwards stay, as far as the clocks agree.

// purgeTime is how long a node may take for the purge of another one.
const purgeTime = newsTime + 500

// purgedCopy is a copy of a job that a purge must delete.
type purgedCopy struct {
	j      *job
	id     jobid.ID
	at     *proc
	copyAt unit.Millis // see holder
}

// clockSkew returns how far the clocks of two nodes can differ.
func (s *sim) clockSkew() unit.Millis {
	return 2*s.profile.clockJump + unit.Millis(2*s.profile.drift*20*minute/1_000_000)
}

// purge runs QPURGE for a queue, on one node or on all.
func (c *clients) purge(p *proc, step *Step) {
	queue := c.queueName(step.Arg)
	if p.node.Leader.IsList([]byte(queue)) { // the command would go there, and the checks need the moment at which it runs
		p = c.s.leaderOf(p)
	}
	p.on(p.boot, func() { c.purgeAt(p, step, queue, chance(50, step.Arg, 62)) })
}

func (c *clients) purgeAt(p *proc, step *Step, queue string, bcast bool) {
	s := c.s
	waitsForLeader := p.node.Leader.IsList([]byte(queue)) && !p.servesList(queue)
	if waitsForLeader || p.node.Peers.AwaitsMajority() || !p.accepts() {
		return
	}
	c.identifyRuns()
	if chance(70, step.Arg, 63) {
		c.purgeState(p, queue, purgedStates[mix(step.Arg, 64)%uint64(len(purgedStates))], bcast)
		return
	}
	var doomed []purgedCopy
	for _, j := range c.openJobs {
		if j.queue != queue && !slices.Contains(j.formerly, queue) || !bcast && !p.holds(j) {
			continue
		}
		c.checkExists(j)
		j.deleted = true
		c.writeHistory(j, "node %d runs QPURGE, bcast %t", p.num, bcast)
		if j.queue == queue && j.answered {
			doomed = append(doomed, c.copiesToPurge(j, p, bcast)...)
		}
	}
	if bcast {
		c.purgedUntil[queue] = s.now + s.clockSkew()
	}
	began := s.now
	c.sendPurge(p, queue, "", bcast, func(reply string) {
		if !isError(reply) {
			s.in(purgeTime, func() { c.checkPurged(p, began, doomed) })
		}
	})
}

// sendPurge runs QPURGE, with a STATE unless that is "". It reports whether the node has done it.
func (c *clients) sendPurge(p *proc, queue, state string, bcast bool, then func(reply string)) bool {
	words := []string{"QPURGE", queue}
	if state != "" {
		words = append(words, "STATE", state)
	}
	if bcast {
		words = append(words, "bcast")
	} else if !c.s.profile.disque { // the checks need the moment at which it runs
		words = append(words, "LOCAL")
	}
	reply := p.askNow(then, words...)
	if reply == "" {
		c.s.fail("purged", nil, "node %d does not run %q at once", p.num, words)
	}
	return !isError(reply)
}

// copiesToPurge returns the copies of a job that a purge at a node must delete.
func (c *clients) copiesToPurge(j *job, by *proc, bcast bool) (list []purgedCopy) {
	surelyOlder := max(j.added+j.keyWait, j.movedAt) < c.s.now-c.s.clockSkew()
	for _, h := range j.holders {
		if concerned := h.p == by || bcast && surelyOlder; concerned && (!h.p.alive || h.p.hasLive(j.id)) {
			list = append(list, purgedCopy{j, j.id, h.p, h.copyAt})
		}
	}
	return list
}

// checkPurged checks that copies are gone. It looks again later at those whose node cannot know of the purge yet.
func (c *clients) checkPurged(by *proc, began unit.Millis, doomed []purgedCopy) {
	s := c.s
	doomed = slices.DeleteFunc(doomed, func(d purgedCopy) bool {
		both := []*proc{by, d.at}
		if !d.at.alive || s.faultAmong(both, delaying|restarting|fullDisk, s.now) != "" {
			return false
		}
		stays := d.at.hasLive(d.id) && d.j.holder(d.at).copyAt == d.copyAt
		lost := cmp.Or(s.faultAmong(both, dataLoss|unsyncedLoss|forgotten, began), c.lostEntry(d.at, began),
			stoppedWithoutLog.when(by.emptiedAt >= began && s.faultAmong(both, delaying|fullDisk, began) != ""))
		if s.violates("purged", d.j, stays, lost) {
			s.fail("purged", d.j, "node %d still has %v, %d ms after QPURGE at node %d", d.at.num, d.j, s.now-began, by.num)
		}
		return true
	})
	if len(doomed) > 0 {
		s.in(second, func() { c.checkPurged(by, began, doomed) })
	}
}

// A node without a log forgets its purges when it stops, also those that a fault has kept it from passing on.
const stoppedWithoutLog excuse = "stopped without a log"

// lostEntry returns an exemption if the network has lost or reordered a message without a job on its way to a node, since a time.
func (c *clients) lostEntry(to *proc, since unit.Millis) excuse {
	return faultNames[misdelivery.index()].when(c.misdeliveredTo[to] >= since)
}
