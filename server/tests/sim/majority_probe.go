package sim

import (
	"fmt"
	"slices"

	"github.com/disqo/disqo/cluster/quorum"
	"github.com/disqo/disqo/store/unit"
)

// This file splits a cluster under the majority rule while it grows or shrinks, and while clients use all of its nodes. The only
// exemption is the one in the promise.

const (
	splitQueue = "split"
	newNodes   = 2 // that join at a time, at most

	firstSeconds excuse = "under way, or in the first 2 s of a partition"
)

// split is the state of the probe.
type split struct {
	s            *sim
	small, large []*proc
	at, healedAt unit.Millis // never: not yet
	copies       int         // default-replicate
	limited      *limitedQueue

	producing, consuming bool
	jobs                 int
	open                 map[string]bool        // the bodies that are confirmed, and not delivered
	deliveredAt          map[string]unit.Millis // by body
}

// probeMajority is the last probe, because it leaves the cluster in pieces.
func (s *sim) probeMajority(rule quorum.Rule) {
	if len(s.procs) < 3 {
		return
	}
	s.profile.loss = 0
	s.profile.misdelivered = 0
	s.setRule(rule)
	s.advance(s.now + recoveryTime)
	t := &split{s: s, at: never, healedAt: never, producing: true, consuming: true, open: map[string]bool{}, deliveredAt: map[string]unit.Millis{}}
	t.copies = (len(s.procs)+newNodes)/2 + 1
	for _, p := range s.procs {
		p.node.Queues.SetDefaults(t.copies, 2)
	}
	t.limited = s.watchLimits("divided", mix(s.o.Seed, 111))
	s.setLimits(t.limited)
	dismiss := t.limited.hire(4)
	t.produce()
	s.in(2*second, t.consume) // so jobs wait at all nodes
	s.advance(s.now + 3*second)
	t.resize()
	t.divide()
	s.advance(s.now + recoveryTime)
	t.producing = false
	if s.violates("lost", nil, !s.waitUntil(minute, func() bool { return len(t.open) == 0 })) {
		s.fail("lost", nil, "after a partition, no consumer gets the jobs %v", t.open)
	}
	t.consuming = false
	dismiss()
	t.limited.finish()
	t.secede()
}

// resize begins to add nodes or to remove one. The partition may come at any step of that.
func (t *split) resize() {
	s := t.s
	switch s.rng.IntN(3) {
	case 0:
		for range 1 + s.rng.IntN(newNodes) {
			s.addNode().node.Queues.SetDefaults(t.copies, 2)
		}
	case 1:
		s.faults.setLeaving(s.drawNode(), true)
	}
	s.advance(s.now + unit.Millis(s.rng.Int64N(4*second)>>(4*s.rng.IntN(2))))
}

// drawSides draws two sides. The leader is often on the smaller one.
func (t *split) drawSides() {
	s := t.s
	procs := slices.Clone(s.procs)
	s.rng.Shuffle(len(procs), func(i, k int) { procs[i], procs[k] = procs[k], procs[i] })
	if leader := s.leaderOf(s.procs[0]); s.rng.IntN(2) == 0 {
		procs = append([]*proc{leader}, without(procs, leader)...)
	}
	few := 1 + s.rng.IntN(len(procs)/2)
	t.small = procs[:few:few]
	t.large = procs[few:]
}

// divide causes the partition, and ends it.
func (t *split) divide() {
	s := t.s
	t.drawSides()
	s.writeAll("a partition begins")
	t.at = s.now
	t.limited.splitAt = s.now
	s.net.separate(t.small, t.large)
	s.advance(s.now + second + unit.Millis(s.rng.Int64N(3*nodeTimeout)))
	isClear := len(t.large) > len(t.small)+newNodes // whatever has become of the resizing
	if isClear && s.now > t.at+nodeTimeout {
		s.checkOneLeader(t.large, 0)
	}
	s.writeAll("the partition ends")
	s.faults.heal()
	t.healedAt = s.now
}

// mayRepeat returns an exemption for what has happened at a time, if a partition began at another.
func mayRepeat(at, splitAt unit.Millis) excuse {
	return firstSeconds.when(at > splitAt-newsTime && at <= splitAt+minorityTime)
}

func (t *split) produce() {
	s := t.s
	if !t.producing {
		return
	}
	t.jobs++
	p := s.drawNode()
	body := fmt.Sprint("job", t.jobs)
	sentAt := s.now
	p.ask(func(reply string) {
		if isError(reply) {
			return
		}
		t.checkServed(p, sentAt, "confirms "+body)
		if t.deliveredAt[body] == 0 {
			t.open[body] = true
		}
	}, "ADDJOB", splitQueue, body, "0", "RETRY", fmt.Sprint(2+t.jobs%5))
	if t.jobs%5 == 0 {
		c := s.drawNode().call()
		t.limited.add(c, 2, s.rng.Uint64(), c.hangUp)
	}
	s.in(100, t.produce)
}

// consume fetches jobs at random nodes. Its check "repeated" says that under the majority rule, a partition does not cause a second
// delivery, except of jobs that were delivered around its beginning.
func (t *split) consume() {
	s := t.s
	if !t.consuming {
		return
	}
	p := s.drawNode()
	sentAt := s.now
	p.ask(func(reply string) {
		if isError(reply) || reply == "nil" {
			return
		}
		got := jobsIn(reply)[0]
		t.checkServed(p, sentAt, "delivers "+got.body)
		before, again := t.deliveredAt[got.body]
		if s.violates("repeated", nil, again, mayRepeat(before, t.at)) {
			s.failAfterEvent("repeated", nil, "%s (%s) is delivered %d ms after a partition began, and by node %d after %d ms", got.body, got.id, before-t.at, p.num, s.now-t.at)
		}
		t.deliveredAt[got.body] = s.now
		delete(t.open, got.body)
		s.in(unit.Millis(s.rng.Int64N(200)), func() { p.ask(nil, "ACKJOB", got.id) })
	}, "GETJOB", "TIMEOUT", "3000", "FROM", splitQueue)
	s.in(100, t.consume)
}

// checkServed is called when a command has succeeded. After the first seconds of the partition, no node of the other side may work then.
func (t *split) checkServed(p *proc, sentAt unit.Millis, does string) {
	s := t.s
	others := t.large
	if slices.Contains(others, p) {
		others = t.small
	}
	if sentAt > t.at+minorityTime && s.now < t.healedAt && s.violates("minority", nil, slices.ContainsFunc(others, (*proc).works)) {
		s.failAfterEvent("minority", nil, "node %d %s %d ms after a partition began, although the other side works", p.num, does, s.now-t.at)
	}
}

// secede splits the cluster again. The smaller side gets new nodes and forgets the others, which must not make it a second majority.
func (t *split) secede() {
	s := t.s
	t.drawSides()
	s.net.separate(t.small, t.large)
	s.advance(s.now + unit.Millis(s.rng.Int64N(minorityTime)))
	for range newNodes {
		t.small = append(t.small, s.addNode())
		s.net.separate(t.small, t.large)
	}
	s.advance(s.now + 2*nodeTimeout)
	for _, p := range t.small {
		p.strangers = t.large
	}
	s.advance(s.now + nodeTimeout)
}
