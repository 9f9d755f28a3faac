package sim

import (
	"slices"

	"github.com/disqo/disqo/cluster/quorum"
	"github.com/disqo/disqo/store/unit"
)

// This file causes the faults during the operator's changes, one at a time, and checks that the other nodes keep working.

// workTime is how long a living majority may take to work again after a failure or a change.
const workTime = 2*nodeTimeout + takeoverTime

// outage is a fault of one node, or of its links.
type outage struct {
	op    Op
	node  *proc
	other *proc // at the other end of a broken link
	ends  []func()
}

// disturbAround runs a step of a change, mostly with a fault that begins before or after it. absent is how many nodes the change takes
// away. Sometimes the fault lasts until the other nodes have shown that they work. Otherwise the operator goes on at once.
// cutOff are the nodes that have a broken link already.
func (t *operator) disturbAround(absent int, step func(), cutOff ...*proc) {
	t.endOutage()
	for _, do := range drawFrom(t.draws, [][]func(){{step}, {step, t.beginOutage}, {t.beginOutage, step}}) {
		t.pause()
		do()
	}
	o := t.outage
	healthy := slices.DeleteFunc(without(t.members, cutOff...), func(p *proc) bool { return p.leaving })
	if o != nil {
		absent++
		healthy = without(healthy, o.node, o.other)
	}
	mustWork := t.rule == quorum.Never || 2*absent < t.checked
	if mustWork && t.draws.IntN(2) == 0 {
		t.checkWork(healthy)
		t.endOutage()
		return
	}
	t.in(unit.Millis(t.draws.Int64N(longestOutage)), func() {
		if t.outage == o {
			t.endOutage()
		}
	})
}

func (t *operator) beginOutage() {
	p := t.drawMember()
	ops := []Op{opFreeze, opPartition, opBrokenLink}
	if p.logged {
		ops = append(ops, opKill)
	}
	o := &outage{op: drawFrom(t.draws, ops), node: p}
	t.note("fault: %s, node %d", opNames[o.op], p.num)
	var end func()
	switch o.op {
	case opFreeze:
		t.faults.freeze(p, never)
		end = func() { t.faults.unfreeze(p) }
	case opPartition:
		end = t.net.separate([]*proc{p}, without(t.procs, p))
	case opBrokenLink:
		o.other = drawFrom(t.draws, without(t.members, p))
		t.note("the other end is node %d", o.other.num)
		end = t.net.separate([]*proc{p}, []*proc{o.other})
	default:
		t.faults.kill(p, never)
		end = t.faults.restarter(p)
	}
	o.ends = []func(){end}
	t.outage = o
}

func (t *operator) endOutage() {
	if t.outage == nil {
		return
	}
	t.note("the fault ends")
	for _, end := range t.outage.ends {
		end()
	}
	t.outage = nil
}

// endOutageOf is called before the operator ends a node, which the end of its fault must not start again.
func (t *operator) endOutageOf(p *proc) {
	if t.outage != nil && t.outage.node == p {
		t.endOutage()
	}
}

// checkWork checks that some nodes accept jobs and list elements, and answer the commands that were under way.
// It first waits until they must have noticed the loss of a majority.
func (t *operator) checkWork(nodes []*proc) {
	until := t.now + workTime
	earlier := slices.DeleteFunc(slices.Clone(t.data.pending), func(q *question) bool { return !slices.Contains(nodes, q.p) })
	t.advance(t.now + 2*minorityTime)
	for _, p := range nodes {
		for _, send := range []func(*proc) *question{t.addPlain, t.push} {
			t.eventually(workCheck, until-t.now, func() string { return t.await(send(p)).complaint() })
		}
	}
	for _, q := range earlier {
		t.require(replyCheck, t.waitUntil(workTime, q.isOver), "%v", q)
	}
}
