package sim

import (
	"fmt"
	"strings"

	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/store"
)

func (c *clients) addJob(p *proc, step *Step) {
	s, w, a := c.s, &c.s.profile, step.Arg
	queue := c.queueName(mix(a, 20))
	spec := &store.Spec{
		Queue: []byte(queue), TTL: uint32(1800 + mix(a, 21)%1800), Retry: uint32(1 + mix(a, 22)%uint64(w.retry)),
		Repl: uint16(mix(a, 23) % uint64(w.copies+1)),
	}
	if chance(w.atMostOnce, a, 24) {
		spec.Retry, spec.Repl, spec.TTL = 0, uint16(mix(a, 23)%2), uint32(30+mix(a, 25)%60)
	}
	if chance(w.delays, a, 26) {
		spec.Delay = uint32(1 + mix(a, 27)%10)
	}
	if chance(w.ttls, a, 28) && spec.Retry > 0 {
		spec.TTL = spec.Delay + uint32(1+mix(a, 29)%60)
	}
	if spec.Repl > 1 && chance(50, a, 30) {
		spec.Sync = uint16(1 + mix(a, 31)%uint64(spec.Repl))
	}
	if chance(w.lists, a, 36) && spec.Retry > 0 && p.servesLists() {
		spec.Side, spec.TTL, spec.Delay = store.Side(1+mix(a, 37)%2), store.Forever, 0
	}
	if chance(5, a, 32) {
		spec.MaxLen = 50
	}
	j := c.add(&job{spec: spec, queue: queue, atMostOnce: spec.Retry == 0, retry: int64(spec.Retry) * second})
	if chance(w.attributes, a, 35) {
		spec.Attributes = drawAttributes(a, j.atMostOnce)
		j.maxTries = int(spec.Attributes.MaxTries)
	}
	if chance(w.uniques, a, 39) && spec.Side == 0 {
		c.drawKey(j, spec, a)
		j.keyWait = step.For // until its ADDJOB gets a reply
	}
	j.deleted = s.now <= c.purgedUntil[queue]
	j.body = fmt.Sprintf("%d-%s", j.number, strings.Repeat("x", int(mix(a, 33)%uint64(w.body))))
	j.notBefore, j.expires = s.now+int64(spec.Delay)*second, s.now+int64(spec.TTL)*second
	spec.Body = []byte(j.body)
	add := &pendingAdd{c: c, p: p, j: j, life: p.boot}
	spec.Adder = add
	j.holder(p)
	c.newcomer = j
	id, waits, err := addOrPush(p.node, spec, chance(w.asyncs, a, 34), &add.pos)
	c.newcomer = nil
	spec.Adder = nil // it would keep the node in memory after its process has ended
	if err != nil {
		j.refused = true
		s.result.Refused++
		c.checkTaken(j, err)
		c.writeHistory(j, "node %d refuses it: %v", p.num, err)
		return
	}
	j.id, j.repl, j.sync = id, int(spec.Repl), int(spec.Sync)
	c.byID[id] = j
	c.writeHistory(j, "node %d adds it to %s as %v: DELAY %d TTL %d RETRY %d REPLICATE %d SYNC %d, external %t",
		p.num, queue, id, spec.Delay, spec.TTL, spec.Retry, spec.Repl, spec.Sync, spec.External)
	if !waits {
		add.Added(nil)
		return
	}
	p.in(step.For, add.giveUp)
}

// addOrPush is ADDJOB, or LPUSH or RPUSH if the job has a side.
func addOrPush(n *node.Node, spec *store.Spec, async bool, pos *node.LogPos) (id store.ID, waits bool, err error) {
	if spec.Side == 0 {
		return n.Add(spec, async, pos)
	}
	push := &node.Push{Spec: *spec, Bodies: [][]byte{spec.Body}}
	_, waiting, err := n.Push(push, pos)
	*spec = push.Spec
	return spec.ID, waiting > 0, err
}

// pendingAdd is an ADDJOB without a reply yet.
type pendingAdd struct {
	c        *clients
	p        *proc
	j        *job
	life     int
	pos      node.LogPos
	answered bool
}

// Added implements store.Adder.
func (a *pendingAdd) Added(err error) {
	if a.answered {
		return
	}
	a.answered = true
	if err != nil {
		a.j.deleted = true
		a.c.s.result.Unknown++
		a.c.checkTaken(a.j, err)
		a.c.writeHistory(a.j, "ADDJOB fails: %v", err)
		return
	}
	if a.j.key != "" { // its record may be newer than its ADDJOB
		a.pos.Add(a.p.node.Logged())
	}
	a.c.s.in(0, func() { a.p.on(a.life, a.answer) })
}

// answer sends the reply when the log is synced.
func (a *pendingAdd) answer() {
	a.p.whenSynced(a.pos, func() {
		j := a.j
		j.answered = true
		a.c.checkOnlyOne(j)
		a.c.s.result.Added++
		a.c.writeHistory(j, "node %d replies to ADDJOB", a.p.num)
		a.c.checkCopies(j)
		a.c.s.faults.jobAnswered()
	})
}

// checkCopies checks that enough nodes have a job when its ADDJOB gets a reply.
func (c *clients) checkCopies(j *job) {
	s := c.s
	if j.settled() || j.ackSent || j.atMostOnce || s.now >= j.expires {
		return
	}
	n := 0
	for _, h := range j.holders {
		if !h.p.alive || h.p.holds(j) { // the disk of a node that is down may have a copy
			n++
		}
	}
	if s.violates("copies", j, n < j.sync, copyLost.when(j.lostAt > 0)) {
		s.fail("copies", j, "ADDJOB of %v has a reply, but only %d nodes have the job", j, n)
	}
	c.checkZonesAtAnswer(j)
}

const copyLost excuse = "copy lost"

func (a *pendingAdd) giveUp() {
	if a.answered {
		return
	}
	_, _, ok, err := a.p.node.GiveUp(&a.j.id, &a.pos)
	switch {
	case err != nil:
		a.p.in(second, a.giveUp)
	case ok:
		a.answered = true
		a.j.deleted = true
		a.c.s.result.Unknown++
		a.c.writeHistory(a.j, "ADDJOB times out at node %d", a.p.num)
	}
}
