package sim

import (
	"fmt"
	"slices"

	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/store"
)

// This file has what clients do with jobs that fail, and three rules for dead jobs. A job does not die before its tries
// are used. Without a fault, all holders agree that it is dead, and no buried job is delivered.

// drawAttributes draws the attributes of a job.
func drawAttributes(arg uint64, once bool) *store.Attributes {
	t := &store.Attributes{Priority: uint32(mix(arg, 70) % 2000)}
	if chance(50, arg, 71) {
		t.Priority = store.DefaultPriority
	}
	if !once && chance(70, arg, 72) {
		t.MaxTries = uint16(1 + mix(arg, 73)%4)
	}
	if !once && chance(50, arg, 74) {
		t.BackoffFirst = uint32(1 + mix(arg, 75)%5)
		t.BackoffMax = t.BackoffFirst + uint32(mix(arg, 76)%25)
	}
	return t
}

// drawRefusal draws the options of a NACK.
func drawRefusal(seed uint64, j *job) *store.Refusal {
	draw := func(k uint64) uint64 { return mix(seed, uint64(j.number), uint64(j.delivered), k) }
	how := &store.Refusal{Delay: -1}
	switch draw(80) % 4 {
	case 0:
		return nil
	case 1:
		how.Delay = int64(draw(81) % 20)
	case 2:
		how.Reason = []byte(fmt.Sprint("delivery ", j.delivered))
	default:
		how.Delay, how.Reason = int64(draw(81)%20), []byte("both")
	}
	how.Free = draw(82)%4 == 0
	return how
}

// kick runs KICK for a queue.
func (c *clients) kick(p *proc, queue string, limit int) {
	c.noteKick(p, queue)
	var pos node.LogPos
	_, _ = p.node.Kick([]byte(queue), limit, &pos) // a full log returns an error
	p.whenSynced(pos, func() {})
}

// noteKick notes that a node is about to put back the dead jobs of a queue, or some of them.
func (c *clients) noteKick(p *proc, queue string) {
	var dead []*job
	p.node.ScanJobs(0, -1, nil, func(v *store.Job) bool {
		if v.State == store.Dead && v.Queue == queue {
			dead = append(dead, c.find(v.ID))
		}
		return true
	})
	for _, j := range dead {
		c.writeHistory(j, "node %d runs KICK", p.num)
		c.checkMayBeDead(p, j)
		if j.buried > j.movedAt {
			c.s.violates("dead", j, false) // it has stayed dead until now
		}
		j.kicks, j.buried = j.kicks+1, 0
		j.kickedTTL = c.s.now + max(1, int64(j.id.TTLMinutes()))*minute
		j.faults.note(kicked, c.s.now+newsTime)
	}
}

// checkMayBeDead checks that a job is dead at a node only if it was buried or has used its tries.
func (c *clients) checkMayBeDead(p *proc, j *job) {
	isDead, tries := false, 0
	p.get(j, func(v *store.Job) {
		if isDead = v.State == store.Dead; isDead {
			tries = int(v.Attributes.Tries)
		}
	})
	if !isDead || j.buries > 0 {
		return
	}
	if c.s.violates("died", j, j.maxTries == 0 || tries < j.maxTries || c.failed(j) < j.maxTries) {
		c.s.fail("died", j, "%v is dead at node %d after %d tries and %d deliveries, of which %d may have failed, but MAXTRIES is %d",
			j, p.num, tries, len(c.deliveredAt[j.id]), c.failed(j), j.maxTries)
	}
}

// failed returns how many deliveries of a job may have failed by now: those whose lease has ended, and those before the
// last NACK. A late NACK without a token also ends a delivery that another node makes before it hears of it.
func (c *clients) failed(j *job) (n int) {
	for _, id := range j.ids() {
		for _, at := range c.deliveredAt[id] {
			if at+j.retry <= c.s.now+second || at <= j.nacked || j.faults.since(lateNack, at) != "" {
				n++
			}
		}
	}
	return n
}

// checkDead reports whether a job is dead, and checks that all its holders agree. A node that has forgotten the others
// is not a holder for them, nor is one that got its copy from such a node.
func (c *clients) checkDead(j *job) (isDead bool) {
	for _, p := range c.s.procs {
		if !p.alive {
			continue
		}
		c.checkMayBeDead(p, j)
		var holders []string
		var id store.ID
		dead := false
		p.get(j, func(v *store.Job) { id, dead, holders = v.ID, v.State == store.Dead, p.node.Names(v.Holders) })
		for _, o := range c.s.procs {
			if dead && o.alive && slices.Contains(holders, o.node.ID()) {
				lives, stranger := false, false
				o.node.Get(&id, func(v *store.Job) {
					lives, stranger = v.State != store.Dead, !slices.Contains(o.node.Names(v.Holders), p.node.ID())
				})
				if c.s.violates("disagree", j, lives, c.s.faultAtHolder(j, forgotten, j.added).when(stranger)) {
					c.s.fail("disagree", j, "%v is dead at node %d, but not at node %d: %s", j, p.num, o.num, c.s.describeCopies(j))
				}
			}
		}
		isDead = isDead || dead
	}
	return isDead
}

// kickAll makes all nodes queue their dead jobs again.
func (c *clients) kickAll() {
	for _, p := range c.s.procs {
		p.on(p.boot, func() {
			for _, name := range c.queues() {
				c.kick(p, string(name), 1<<20)
			}
		})
	}
}
