package sim

import (
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

// A node that says GOTJOB has promised to hold a copy. If its log is synced for each reply, it has that copy after
// every crash. A copy that is lost would soon be replaced, so the simulator checks each promise by itself.

// notePromise is called when a message arrives. DROPPED ends a promise, and so does giving an at-most-once job away.
func (c *clients) notePromise(from *proc, data []byte) {
	kind := frameKind(data)
	if kind != wire.KindGotJob && kind != wire.KindDropped && kind != wire.KindYourJob || !from.alwaysSyncs() {
		return
	}
	m, err := decodeFrame(data)
	if err != nil || c.byID[m.ID] == nil || kind == wire.KindYourJob && !m.ID.AtMostOnce() {
		return
	}
	if from.promised == nil {
		from.promised = map[*job]bool{}
	}
	from.promised[c.byID[m.ID]] = kind == wire.KindGotJob
}

// rememberPromises is called before a process crashes.
func (c *clients) rememberPromises(p *proc) {
	p.kept = nil
	if p.diskFaulty || !p.alwaysSyncs() {
		return
	}
	for _, j := range c.heldBy(p) {
		acked := false // then another node may have moved the job meanwhile, which this one need not know
		p.get(j, func(v *model.Job) { acked = v.State == model.Acked })
		if p.promised[j] && !acked {
			p.kept = append(p.kept, j)
		}
	}
}

// checkPromises is called when the process has read its log. It checks that each copy which the node has confirmed as
// durable has survived the crash.
func (c *clients) checkPromises(p *proc) {
	s := c.s
	for _, j := range p.kept {
		if s.now+2*s.profile.clockJump+minute < j.expires && s.violates("promise", j, !p.holds(j)) {
			s.fail("promise", j, "node %d has confirmed its copy of %v, and has lost it in a crash", p.num, j)
		}
	}
	p.kept = nil
}
