package sim

import (
	"slices"

	"github.com/disqo/disqo/store/unit"
)

// This file has the partitions of the cluster in resize.go.

// cut is a partition. New nodes may start on either side.
type cut struct {
	net    *network
	sides  [2][]*proc
	active bool
	ends   []func()
}

// add puts a node on a side.
func (c *cut) add(p *proc, side int) {
	c.sides[side] = append(c.sides[side], p)
	if c.active {
		c.separate()
	}
}

func (c *cut) separate() {
	c.active = true
	c.ends = append(c.ends, c.net.separate(c.sides[0], c.sides[1]))
}

// planCut lets a partition begin at any step of the next change, and end some time later.
func (t *resizer) planCut() {
	c := &cut{net: &t.net}
	for _, p := range t.members {
		c.add(p, t.draws.IntN(2))
	}
	t.cut = c
	after := unit.Millis(t.draws.Int64N(drawFrom(t.draws, []int64{100, 3 * second, longestOutage})))
	t.in(after, func() {
		t.note("a partition begins between %v and %v", t.numbersOf(idsOfProcs(c.sides[0])), t.numbersOf(idsOfProcs(c.sides[1])))
		t.calmFrom = never
		c.separate()
	})
	t.in(after+1+unit.Millis(t.draws.Int64N(longestOutage)), func() {
		t.note("the partition ends")
		for _, end := range c.ends {
			end()
		}
		t.cut = nil
		t.calmFrom = t.now + recoveryTime
	})
}

// awaitHealing waits until no partition is planned or under way.
func (t *resizer) awaitHealing() {
	t.waitUntil(2*longestOutage, func() bool { return t.cut == nil })
	if t.calmFrom > t.now {
		t.advance(t.calmFrom)
	}
}

// secede cuts a minority off for good. The operator then tries all that could make it a cluster of its own.
func (t *resizer) secede() {
	t.data.paused = true
	small := []*proc{t.drawMember()}
	if len(t.members) > nodesMin {
		small = append(small, drawFrom(t.draws, without(t.members, small...)))
	}
	large := without(t.members, small...)
	c := &cut{net: &t.net, sides: [2][]*proc{small, large}}
	t.note("the nodes %v are cut off", t.numbersOf(idsOfProcs(small)))
	c.separate()
	t.advance(t.now + minorityTime)
	drawSmall := func() *proc { return drawFrom(t.draws, c.sides[0]) }
	attempts := []func(){
		func() { t.setLeaving(drawSmall(), true) },
		func() { t.restartAtOnce(drawSmall()) },
		func() { c.add(t.startAt(nil), 0) },
		func() { c.add(t.startAt(nil), 0) },
		func() {
			p := drawSmall()
			t.note("node %d forgets the other side", p.num)
			for _, o := range large {
				p.forget(o.node.Self.ID())
			}
		},
	}
	for _, i := range t.draws.Perm(len(attempts)) {
		attempts[i]()
		t.checkRefused(c.sides[0])
	}
	stranger := t.startAt(nil)
	t.net.separate([]*proc{stranger}, without(t.procs, stranger))
	t.checkRefused(append(slices.Clip(c.sides[0]), stranger))
	t.restartAtOnce(stranger)
	t.checkRefused([]*proc{stranger})
	t.cutOffNewcomers(large[0])
}

// cutOffNewcomers starts some nodes that hear of the members through one of them, and then reach only each other.
func (t *resizer) cutOffNewcomers(contact *proc) {
	var newcomers []*proc
	for range 2 + t.draws.IntN(2) {
		p := t.startAt(nil)
		p.hearRoster(contact)
		newcomers = append(newcomers, p)
	}
	t.net.separate(newcomers, without(t.procs, newcomers...))
	t.advance(t.now + workTime)
	t.checkRefused(newcomers)
}

func (t *resizer) restartAtOnce(p *proc) {
	t.note("node %d restarts", p.num)
	t.faults.kill(p, never)
	t.faults.restart(p)
}

// checkRefused checks that some nodes confirm no job, now and after some time.
func (t *resizer) checkRefused(nodes []*proc) {
	for range 2 {
		for _, p := range nodes {
			t.send(p, "ADDJOB seceded job 0 REPLICATE 1", func(string) { t.require(secedeCheck, false, "node %d confirms a job", p.num) })
		}
		t.advance(t.now + unit.Millis(t.draws.Int64N(nodeTimeout)))
	}
	for _, p := range nodes {
		t.require(secedeCheck, !p.works(), "node %d works", p.num)
	}
}
