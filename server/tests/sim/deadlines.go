package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/disqo/disqo/store/unit"
)

// These probes freeze one node of a cluster that has recovered, and check how long the clients of the others wait. They have no
// exemptions, so the network must lose no packets.

const (
	timeoutSlack = second     // a command ends at most so long after its timeout
	pushTime     = 5 * second // a push succeeds within this time
	handBackTime = 2 * second // until a job that no consumer has got goes to another one
	briefFreeze  = 1900       // longer than the timeouts of the probes, and too short for an election
	slotQueue    = "slot"
	timedList    = "timed"
)

func (s *sim) probeDeadlines() {
	if len(s.procs) == 1 {
		return
	}
	s.drawNode().askAndWait("QSET " + slotQueue + " ACTIVE 1")
	s.advance(s.now + newsOfGap)
	s.probeSilentConsumers()
	s.probeTimeouts()
	s.probePushes()
	s.drawNode().askAndWait("DEL " + timedList)
	s.removeElements(slotQueue)
}

// drawRoles returns the leader and one of its followers.
func (s *sim) drawRoles() (leader, follower *proc) {
	s.waitForLinks()
	leader = s.checkOneLeader(s.procs, recoveryTime)
	others := slices.DeleteFunc(slices.Clone(s.procs), func(p *proc) bool { return p == leader })
	return leader, others[s.rng.IntN(len(others))]
}

// begin sends a pipeline on a new connection.
func (p *proc) begin(commands ...string) *conn {
	c := p.connect()
	c.send(commands...)
	return c
}

// takeSlot checks that a consumer gets a job of slotQueue soon, and acknowledges the job.
func (s *sim) takeSlot(check string, c *conn, when string) {
	got := s.waitUntil(handBackTime, func() bool { return len(c.replies) > 0 && strings.HasPrefix(c.replies[0], "[") })
	if s.violates(check, nil, !got) {
		s.fail(check, nil, "%s, a consumer at node %d gets no job within %d ms: %q", when, c.p.num, handBackTime, c.replies)
	}
	c.hangUp()
	if got {
		c.p.askAndWait("ACKJOB " + wordsIn(c.replies[0])[1])
	}
}

// probeSilentConsumers checks that a waiting consumer takes no slot while its node is frozen, and is served afterwards.
func (s *sim) probeSilentConsumers() {
	const add, get = "ADDJOB " + slotQueue + " job 0 TTL 60 RETRY 30 REPLICATE 1", "GETJOB FROM " + slotQueue
	leader, follower := s.drawRoles()
	idle := follower.begin(get)
	s.advance(s.now + second)
	lasts := unit.Millis(3*second + s.rng.Int64N(2*nodeTimeout))
	thaws := s.now + lasts
	s.faults.freeze(follower, lasts)
	s.advance(s.now + 100 + unit.Millis(s.rng.Int64N(second)))
	leader.askAndWait(add)
	s.takeSlot("silent consumer", leader.begin(get), fmt.Sprintf("while node %d is frozen", follower.num))
	s.advance(max(s.now, thaws) + takeoverTime)
	leader, _ = s.drawRoles()
	leader.askAndWait(add)
	s.takeSlot("silent consumer", idle, "after a freeze of its node")
}

// probeTimeouts checks that commands time out while the leader is frozen, and that nothing is lost to their late replies.
func (s *sim) probeTimeouts() {
	const timeout, add = 500, "ADDJOB " + slotQueue + " job 500 TTL 60 RETRY 30 REPLICATE 1"
	const move = "BLMOVE " + timedList + " " + timedList + "-working LEFT LEFT 0.5"
	leader, follower := s.drawRoles()
	leader.askAndWait(add, "RPUSH "+timedList+" one two")
	s.advance(s.now + newsTime)
	s.faults.freeze(leader, briefFreeze)
	commands := []string{move, "BRPOP " + timedList + " 0.5", "GETJOB TIMEOUT 500 FROM " + slotQueue, add}
	var conns []*conn
	for _, command := range commands {
		conns = append(conns, follower.begin(command))
	}
	s.advance(s.now + timeout + timeoutSlack)
	for i, c := range conns {
		if s.violates("timeout", nil, len(c.replies) == 0) {
			s.fail("timeout", nil, "node %d is frozen, and node %d has not answered %s in time", leader.num, follower.num, commands[i])
		}
	}
	s.advance(s.now + takeoverTime)
	s.takeSlot("late reply", follower.begin("GETJOB FROM "+slotQueue), "after a GETJOB has timed out")
	mover := conns[0]
	want := []string{"nil", "one", "two", "one"}
	mover.send(move, "LPOP "+timedList, "LPOP "+timedList+"-working")
	if s.violates("late reply", nil, !s.waitUntil(replyTime, func() bool { return slices.Equal(mover.replies, want) })) {
		s.fail("late reply", nil, "after a pop and a move have timed out, node %d replies %q, and not %q", follower.num, mover.replies, want)
	}
	for _, c := range conns {
		c.hangUp()
	}
}

// probePushes freezes the leader while pushes are on their way. They must succeed in time, and count once.
func (s *sim) probePushes() {
	const push = "RPUSH " + timedList
	leader, follower := s.drawRoles()
	follower.askAndWait(push + " a")
	s.advance(s.now + newsTime)
	c := follower.begin(push+" b c", "MULTI", push+" d", push+" e", "EXEC")
	began := s.now
	s.advance(s.now + unit.Millis(s.rng.Int64N(2*s.profile.latency)))
	s.faults.freeze(leader, awayTime)
	s.advance(s.now + 5*second/2)
	trimmer := follower.begin("LTRIM " + timedList + " 0 -1") // it cannot be repeated, so it must wait for the next leader
	answered := s.waitUntil(began+pushTime-s.now, func() bool { return len(c.replies) == 5 })
	if s.violates("push in time", nil, !answered || strings.Contains(fmt.Sprint(c.replies), "-")) {
		s.fail("push in time", nil, "node %d is frozen, and node %d answers pushes with %q; %s", leader.num, follower.num, c.replies, s.describeLeaders())
	}
	if s.violates("failover", nil, !s.waitUntil(pushTime, func() bool { return slices.Contains(trimmer.replies, "OK") })) {
		s.fail("failover", nil, "node %d is known to be silent, and node %d answers LTRIM with %q", leader.num, follower.num, trimmer.replies)
	}
	trimmer.hangUp()
	c.hangUp()
	got := follower.askAndWait("LPOP " + timedList + " 3")
	s.advance(began + awayTime + takeoverTime)
	s.waitForLinks()
	got = append(got, leader.askAndWait("LRANGE "+timedList+" 0 -1")...)
	if s.violates("pushed once", nil, arrayText(got) != "[[a b c] [d e]]") {
		s.fail("pushed once", nil, "a to e were pushed while node %d froze, but clients get %v", leader.num, got)
	}
}
