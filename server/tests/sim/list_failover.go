package sim

import (
	"slices"
	"strings"

	"github.com/disqo/disqo/store/unit"
)

// This file checks what becomes of lists when a node or the network fails. That is the only fault, so there are no exemptions.

const (
	doubtList = "doubt"    // has the pushes that race with a fault
	newsOfGap = 2 * second // until the leader knows that a node takes no copies, or takes them again
)

// failOver causes the faults that the seed draws.
func (l *listProbe) failOver() {
	l.loseFollower()
	switch l.rng.IntN(4) {
	case 0:
		l.s.withoutRule(l.partition)
	case 1:
		l.restartAll()
	default:
		l.loseLeader()
	}
}

// fill pushes to each list, and waits until all holders know.
func (l *listProbe) fill() {
	for i := range l.lists {
		l.expect(l.drawPush(&l.lists[i], 2))
	}
	l.s.advance(l.s.now + newsTime)
}

// loseFollower kills a node that has got an element for a client, and has not passed it on.
func (l *listProbe) loseFollower() {
	s := l.s
	list := l.drawList()
	leader := s.checkOneLeader(s.procs, 0)
	l.check = "popped" // a popped element that never reached its client returns to the list
	l.avoid = leader
	l.fill()
	c := l.drawNode().connect()
	c.deaf = true
	c.send(l.drawSide()[:1] + "POP " + list.name)
	s.waitUntil(replyTime, func() bool { return c.sent > 0 })
	s.faults.kill(c.p, takeoverTime)
	s.advance(s.now + returnTime)
	l.expectAt(leader, list.read())
	s.waitForLinks()
	s.checkLeaderStays(leader, "has lost a follower")
	s.waitUntil(repairTime, l.haveCopies)
}

// haveCopies reports whether at least two nodes have each element.
func (l *listProbe) haveCopies() bool {
	for _, elements := range [][]string{l.lists[0].elements, l.lists[1].elements, l.lists[2].elements, l.ranked()} {
		if slices.ContainsFunc(elements, func(e string) bool { return len(l.s.holdersOf(e)) < 2 }) {
			l.s.advance(l.s.now + second) // the search is slow
			return false
		}
	}
	return true
}

// scatter pushes elements while one follower after the other has no memory. So none has all.
func (l *listProbe) scatter(leader *proc) {
	s := l.s
	for _, p := range s.procs {
		if p != leader && len(s.procs) > 2 {
			p.maxMemory = 1
			p.node.Shards.SetMaxMemory(1)
			s.advance(s.now + newsOfGap)
			l.expectAt(leader, l.drawPush(l.drawList(), 2))
			s.faults.endLowMemory(p)
		}
	}
	s.advance(s.now + newsOfGap)
}

// loseLeader kills the leader, switches it off or freezes it, while pushes are on their way.
func (l *listProbe) loseLeader() {
	s := l.s
	leader := s.checkOneLeader(s.procs, 0)
	l.check = "failover"
	l.avoid = leader
	l.workAndClear(5)
	l.scatter(leader)
	pusher := l.pushUntilCopied(leader)
	limit := unit.Millis(nodeTimeout + takeoverTime)
	began := s.now
	switch fault := l.rng.IntN(4); {
	case fault < 2:
		s.faults.kill(leader, awayTime)
		limit = leader.killTime()
	case fault == 2 && (leader.alwaysSyncs() || !leader.logged): // otherwise finished elements may come back
		s.faults.powerLoss(leader, awayTime)
	default:
		s.faults.freeze(leader, awayTime)
	}
	s.advance(s.now + unit.Millis(l.rng.Int64N(50)))
	l.expect(l.readAll()...)
	if took := s.now - began; s.violates("failover", nil, took > limit) {
		s.fail("failover", nil, "lists are served again %d ms after the end of node %d", took, leader.num)
	}
	confirmed := l.confirmed(pusher)
	l.checkPushed(l.drawNode(), confirmed)
	for range 5 {
		l.expect(l.drawPipeline()...)
	}
	successor := s.leaderOf(l.drawNode())
	s.advance(began + awayTime)
	l.expectAt(leader, l.readAll()...)
	s.waitForLinks()
	s.checkLeaderStays(successor, "has got an earlier leader back")
	l.expect(l.readAll()...)
	l.checkPushed(leader, confirmed)
	l.ask(leader, "DEL "+doubtList)
}

// pushes is a pipeline of pushes to doubtList.
type pushes struct {
	c        *conn
	elements []string
}

func (l *listProbe) beginPushes(p *proc) pushes {
	sent := pushes{c: p.connect()}
	for range 4 {
		element := l.newElement()
		sent.elements = append(sent.elements, element)
		sent.c.send("RPUSH " + doubtList + " " + element)
	}
	return sent
}

// pushUntilCopied sends pushes through a follower, and returns when the leader has copied the first one to another node.
func (l *listProbe) pushUntilCopied(leader *proc) pushes {
	sent := l.beginPushes(l.drawNode())
	l.s.waitUntil(replyTime, func() bool {
		return slices.ContainsFunc(l.s.holdersOf(sent.elements[0]), func(p *proc) bool { return p != leader })
	})
	return sent
}

// confirmed waits for the replies to pushes, and returns the elements that have not got an error.
func (l *listProbe) confirmed(sent pushes) (elements []string) {
	for i, reply := range l.await(sent.c, len(sent.elements)) {
		if !isError(reply) {
			elements = append(elements, sent.elements[i])
		}
	}
	sent.c.hangUp()
	return elements
}

// checkPushed checks that doubtList has the confirmed elements, and no element twice.
func (l *listProbe) checkPushed(p *proc, confirmed []string) {
	reply := l.ask(p, "LRANGE "+doubtList+" 0 -1")
	l.s.checkPushedOnce(reply)
	has := wordsIn(reply)
	if l.s.violates(l.check, nil, slices.ContainsFunc(confirmed, func(e string) bool { return !slices.Contains(has, e) })) {
		l.s.fail(l.check, nil, "%v were pushed, but node %d shows %s", confirmed, p.num, reply)
	}
}

// split cuts the cluster in two, and waits until each side can have a leader.
func (l *listProbe) split() (small, large []*proc, heal func()) {
	s := l.s
	procs := slices.Clone(s.procs)
	l.rng.Shuffle(len(procs), func(i, k int) { procs[i], procs[k] = procs[k], procs[i] })
	few := 1 + l.rng.IntN(len(procs)/2)
	small = procs[:few]
	large = procs[few:]
	heal = s.net.separate(small, large)
	s.advance(s.now + nodeTimeout + takeoverTime)
	return small, large, heal
}

// partition splits the cluster in two. Each side must get a leader, and afterwards the one with more followers must have all.
func (l *listProbe) partition() {
	s := l.s
	l.check = "merge"
	l.avoid = nil
	l.fill()
	small, large, heal := l.split()
	s.checkOneLeader(small, 0)
	stays := s.checkOneLeader(large, 0)
	confirmed := slices.Concat(l.confirmed(l.beginPushes(small[0])), l.confirmed(l.beginPushes(large[0])))
	if s.violates("merge", nil, len(confirmed) < 8) {
		s.fail("merge", nil, "in a partition, only the pushes of %s are confirmed", strings.Join(confirmed, ", "))
	}
	heal()
	s.waitForLinks()
	s.checkOneLeader(s.procs, recoveryTime)
	if len(large) > len(small) {
		s.checkLeaderStays(stays, "has met a leader with fewer followers")
	}
	l.expect(l.readAll()...)
	l.checkPushed(l.drawNode(), confirmed)
	l.ask(stays, "DEL "+doubtList)
}

// restartAll ends all nodes at the same time. The first one that is back must not answer with a part of a list.
func (l *listProbe) restartAll() {
	s := l.s
	if slices.ContainsFunc(s.procs, func(p *proc) bool { return !p.logged }) {
		l.loseLeader()
		return
	}
	l.check = "failover"
	l.avoid = nil
	l.fill()
	s.advance(s.now + second) // the logs are written
	for _, p := range s.procs {
		s.faults.kill(p, unit.Millis(1+l.rng.Int64N(takeoverTime)))
	}
	s.waitUntil(replyTime, func() bool { return s.alive() > 0 })
	l.expect(l.readAll()...)
	s.waitForLinks()
	l.workAndClear(5)
}
