package sim

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/disqo/disqo/store/unit"
)

// This file checks that all nodes answer list commands as one Redis would, also while the leader stops and starts again. It
// runs when the cluster has recovered, and has no exemptions. list_failover.go goes on with faults.

const (
	replyTime  = nodeTimeout + takeoverTime // no command of these probes takes longer
	returnTime = second                     // until an element that no client has got is in its list again
	mixedList  = "mixed"
	briefList  = "brief"
)

// listProbe has the lists of the probes.
type listProbe struct {
	*listModel
	s     *sim
	check string // that fails if a reply is wrong
	avoid *proc  // clients do not connect to this node
	conns map[*proc]*conn
	mixed []string // the bodies in mixedList
}

// probeLists runs the probes of lists. Its check "one list" says that sessions at all nodes answer like one Redis.
func (s *sim) probeLists() {
	l := &listProbe{listModel: newListModel(s.o.Seed), s: s, check: "one list", conns: map[*proc]*conn{}}
	loss := s.profile.loss
	s.profile.loss = 0 // the probes have limits for times
	l.readBacklog()
	l.workAndClear(20)
	l.expireAfter(func() {})
	l.expireAfter(l.restartLeader)
	l.expireAfter(l.failOver)
	l.check = "one list"
	l.avoid = nil
	l.expect(l.lists[0].delete(), l.lists[1].delete(), l.lists[2].delete(), l.deleteSet())
	l.tryToLose()
	l.probeSets()
	l.probeSteps()
	for _, p := range s.procs {
		if c := l.conns[p]; c != nil {
			c.hangUp()
		}
	}
	s.probeDeadlines()
	s.profile.loss = loss
}

// expireAfter gives a list an expiry time and calls disturb. The list must end at that time, whichever node leads then.
func (l *listProbe) expireAfter(disturb func()) {
	s := l.s
	lasts := unit.Millis(1 + l.rng.Int64N(minute))
	l.expect(exchange{"RPUSH " + briefList + " " + l.newElement(), "1"}, exchange{fmt.Sprint("PEXPIRE ", briefList, " ", lasts), "1"})
	ends := s.now + lasts
	slack := 2*second + 2*s.profile.clockJump // a node may start with another clock
	disturb()
	if s.now < ends-slack {
		s.advance(ends - slack)
		l.expect(exchange{"LLEN " + briefList, "1"})
	}
	s.advance(ends + slack)
	l.expect(exchange{"LLEN " + briefList, "0"})
}

// drawNode draws a node that accepts clients.
func (l *listProbe) drawNode() *proc {
	open := slices.DeleteFunc(slices.Clone(l.s.procs), func(p *proc) bool { return p == l.avoid || !p.alive || p.frozen || p.stopping })
	return open[l.rng.IntN(len(open))]
}

// at returns the connection to a node.
func (l *listProbe) at(p *proc) *conn {
	if c := l.conns[p]; c == nil || c.ended() {
		l.conns[p] = p.connect()
	}
	return l.conns[p]
}

// await waits for so many replies, and takes them.
func (l *listProbe) await(c *conn, count int) (replies []string) {
	if !l.s.waitUntil(replyTime, func() bool { return len(c.replies) >= count }) {
		l.s.fail(l.check, nil, "node %d has sent only %d of %d replies after %d ms: %q; %s", c.p.num, len(c.replies), count, replyTime, c.replies, l.s.describeLeaders())
	}
	replies = c.replies[:count]
	c.replies = c.replies[count:]
	return replies
}

// ask sends a command to a node, and returns the reply.
func (l *listProbe) ask(p *proc, command string) string {
	c := l.at(p)
	c.send(command)
	return l.await(c, 1)[0]
}

// expect sends a pipeline to some node, and checks the replies.
func (l *listProbe) expect(pipeline ...exchange) { l.expectAt(l.drawNode(), pipeline...) }

func (l *listProbe) expectAt(p *proc, pipeline ...exchange) {
	c := l.at(p)
	for _, x := range pipeline {
		c.send(x.command)
	}
	l.compare(c, pipeline...)
}

// compare checks the replies to commands that were sent.
func (l *listProbe) compare(c *conn, pipeline ...exchange) {
	for i, reply := range l.await(c, len(pipeline)) {
		if x := pipeline[i]; l.s.violates(l.check, nil, reply != x.reply) {
			l.s.fail(l.check, nil, "node %d answers %s with %s, and not with %s; before: %v; %s", c.p.num, x.command, reply, x.reply, pipeline[:i], l.s.describeLeaders())
		}
	}
}

// work does so many things that programs do with lists.
func (l *listProbe) work(rounds int) {
	for range rounds {
		list := l.drawList()
		kind := l.rng.IntN(12)
		switch {
		case kind < 2:
			l.waitForElement(list)
		case kind == 2 && !list.expires:
			l.leaveEarly(list)
		case kind < 5:
			l.mixWithJobs()
		default:
			l.expect(l.drawPipeline()...)
		}
	}
}

// workAndClear runs some rounds, and then empties the mixed queue before a pause. A queue without elements would not stay a list
// for that long.
func (l *listProbe) workAndClear(rounds int) {
	for l.work(rounds); len(l.mixed) > 0; {
		l.takeMixed()
	}
}

// waitForElement lets a client wait for an element that another one pushes.
func (l *listProbe) waitForElement(list *modelList) {
	l.expect(list.delete())
	push := l.drawPush(list, 1)
	take := l.drawBlocking(list)
	c := l.drawNode().connect()
	c.send(take.command)
	l.s.advance(l.s.now + unit.Millis(l.rng.Int64N(200)))
	l.expect(push)
	l.compare(c, take)
	c.hangUp()
}

// leaveEarly lets a client close its connection before it has the reply to a pop. That takes no element.
func (l *listProbe) leaveEarly(list *modelList) {
	c := l.drawNode().connect()
	c.deaf = true
	c.send("B" + l.drawSide()[:1] + "POP " + list.name + " 0")
	l.s.advance(l.s.now + unit.Millis(l.rng.Int64N(40)))
	c.hangUp()
	l.s.waitUntil(replyTime, c.ended)
	l.s.advance(l.s.now + returnTime)
	l.expect(list.read())
}

// mixWithJobs uses one queue with the commands for lists and with those for jobs. Clocks decide its order.
func (l *listProbe) mixWithJobs() {
	p := l.drawNode()
	body := l.newElement()
	options := " 0"
	switch {
	case !p.hasJoined(): // by default, a node without links answers at once, when no other node can know of the job
		options += " SYNC 2"
	case len(l.s.procs) == 2: // the only other node may be stopping, and refuse a copy
		options += " REPLICATE 1"
	}
	// The leader may not have heard by gossip yet that its only peer is back. Then it has no node for the second copy.
	mayLackCopy := !p.hasJoined() && len(l.s.procs) == 2
	if l.rng.IntN(2) == 0 {
		l.expect(exchange{"LPUSH " + mixedList + " " + body, strconv.Itoa(len(l.mixed) + 1)})
	} else if reply := l.ask(p, "ADDJOB "+mixedList+" "+body+options); mayLackCopy && strings.HasPrefix(reply, "-NOREPL Not enough reachable") {
		return
	} else if l.s.violates(l.check, nil, isError(reply)) {
		l.s.fail(l.check, nil, "ADDJOB to a list gets %s", reply)
	}
	l.mixed = append(l.mixed, body)
	if l.rng.IntN(3) > 0 {
		l.takeMixed()
	}
}

// hasJoined reports whether a process has run for long enough to have its links, and to know the lists.
func (p *proc) hasJoined() bool { return p.s.now > p.since+catchUpTime }

func (l *listProbe) takeMixed() {
	p := l.drawNode()
	command := "RPOP " + mixedList
	l.expect(exchange{"LLEN " + mixedList, strconv.Itoa(len(l.mixed))})
	if p.hasJoined() && l.rng.IntN(2) == 0 { // NOHANG does not wait for a leader
		l.expect(exchange{"LREM " + mixedList + " 1 none", "0"}) // only after a write all nodes know the queue as a list
		command = "GETJOB NOHANG FROM " + mixedList
	}
	reply := l.ask(p, command)
	words := wordsIn(reply)
	at := slices.Index(l.mixed, words[len(words)-1])
	if l.s.violates(l.check, nil, at < 0) {
		l.s.fail(l.check, nil, "node %d answers %s with %s, but the list has %v; %s", p.num, command, reply, l.mixed, l.s.describeLeaders())
	}
	at = max(at, 0) // this check may be switched off
	l.mixed = slices.Delete(l.mixed, at, at+1)
	if len(words) == 3 {
		l.ask(p, "ACKJOB "+words[1])
	}
}

// restartLeader stops the leader in good order and starts it again, while clients of other nodes go on.
func (l *listProbe) restartLeader() {
	s := l.s
	leader := s.checkOneLeader(s.procs, 0)
	idle := exchange{"BLPOP idle 0", "[idle awake]"}
	l.check = "handover" // the nodes answer like one Redis while the leader stops and starts
	l.avoid = leader
	waiting := l.drawNode().connect()
	waiting.send(idle.command)
	boot := leader.boot
	s.in(unit.Millis(l.rng.Int64N(100)), func() { s.faults.stop(leader, unit.Millis(l.rng.Int64N(second)), leader.start) })
	for leader.boot == boot {
		l.work(1)
	}
	successor := s.leaderOf(l.drawNode())
	l.avoid = nil
	l.workAndClear(10)
	l.expect(append(l.readAll(), exchange{"RPUSH idle awake", "1"})...)
	l.compare(waiting, idle)
	waiting.hangUp()
	s.waitForLinks()
	s.checkLeaderStays(successor, "has started again")
}
