package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// This file has what clients do with jobs that fail, and three rules for dead jobs. A job dies when its tries are used,
// neither earlier nor later. Without a fault, all holders agree that it is dead, and no buried job is delivered.

// drawAttributes draws the attributes of a job.
func drawAttributes(arg uint64, once bool) (words []string) {
	if chance(50, arg, 71) {
		words = append(words, "PRIORITY", fmt.Sprint(mix(arg, 70)%2000))
	}
	if !once && chance(70, arg, 72) {
		words = append(words, "MAXTRIES", fmt.Sprint(1+mix(arg, 73)%4))
	}
	if !once && chance(50, arg, 74) {
		first := 1 + mix(arg, 75)%5
		words = append(words, "BACKOFF", fmt.Sprint(first), fmt.Sprint(first+mix(arg, 76)%25))
	}
	return words
}

// drawRefusal draws the options of a NACK.
func drawRefusal(seed uint64, j *job) (words []string) {
	draw := func(k uint64) uint64 { return mix(seed, uint64(j.number), uint64(j.delivered), k) }
	if draw(80)%2 == 0 {
		words = append(words, "DELAY", fmt.Sprint(draw(81)%20))
	}
	if draw(83)%2 == 0 {
		words = append(words, "REASON", fmt.Sprint("delivery ", j.delivered, strings.Repeat("\n at", int(draw(85)%2)*wire.MaxReason)))
	}
	if draw(82)%5 == 0 {
		words = append(words, "FREE")
	}
	if draw(84)%4 == 0 {
		words = append(words, "YIELD")
	}
	return words
}

// kick sends KICK for a queue. It first checks the jobs that are dead at the node.
func (c *clients) kick(p *proc, queue string, options ...string) {
	for _, j := range c.deadAt(p) {
		c.checkMayBeDead(p, j)
	}
	c.kickSentAt = c.s.now
	p.ask(nil, append([]string{"KICK", queue}, options...)...)
}

// deadAt returns the jobs of the producers that are dead at a node.
func (c *clients) deadAt(p *proc) (dead []*job) {
	p.node.Shards.ScanJobs(0, -1, nil, func(v *model.Job) bool {
		if j := c.byID[v.ID]; v.State == model.Dead && j != nil {
			dead = append(dead, j)
		}
		return true
	})
	return dead
}

// randomDeadJob draws a job that is dead at a random node. It may return nil.
func (c *clients) randomDeadJob(arg uint64) *job {
	p := c.s.procs[arg%uint64(len(c.s.procs))]
	if !p.alive {
		return nil
	}
	dead := c.deadAt(p)
	if len(dead) == 0 {
		return nil
	}
	j := dead[mix(arg)%uint64(len(dead))]
	c.checkMayBeDead(p, j)
	return j
}

// checkTriesLeft checks that a job is not delivered when MAXTRIES deliveries have failed since it was added or kicked. A delivery
// has certainly failed if its consumer has received it, and it has ended by a NACK without FREE or with its lease.
func (c *clients) checkTriesLeft(j *job, d *delivery) {
	if j.maxTries == 0 || j.movedAt > 0 {
		return
	}
	s := c.s
	failed := 0
	first := unit.Millis(0)
	for i, before := range slices.Backward(j.deliveries) {
		if before.sentAt < j.kickedAt || failed == j.maxTries {
			break
		}
		end := s.now
		if i+1 < len(j.deliveries) {
			end = j.deliveries[i+1].sentAt
		}
		if before.to != nil && !before.returned && !before.popped && !j.wasForgiven(before.sentAt, end) {
			failed++
			first = before.sentAt
		}
	}
	if failed > 0 && s.violates("tries", j, failed == j.maxTries, s.faultAtHolder(j, anyFault, first), disagreement.when(s.faultAtHolder(j, anyFault, j.agreedAt) != "")) {
		s.failAfterEvent("tries", j, "node %d delivers %v, although %d deliveries have failed, which is its MAXTRIES", d.by.num, j, failed)
	}
}

// wasForgiven reports whether a command has queued a job between two times without counting a try.
func (j *job) wasForgiven(from, to unit.Millis) bool {
	return slices.ContainsFunc(j.forgiven, func(at unit.Millis) bool { return at >= from && at <= to })
}

// checkMayBeDead checks that a job is dead at a node only if it was buried, has expired or has used its tries.
func (c *clients) checkMayBeDead(p *proc, j *job) {
	isDead := false
	expired := false
	tries := 0
	p.get(j, func(v *model.Job) {
		isDead = v.State == model.Dead
		expired = diedOfExpiry(v)
		if isDead {
			tries = int(v.Attributes.Tries)
		}
	})
	if !isDead || j.buries > 0 {
		return
	}
	if expired {
		if c.s.violates("died", j, !c.s.mayDieOfExpiry(j, c.s.now)) {
			c.s.fail("died", j, "%v has died of expiry at node %d; its TTL ends in %d ms", j, p.num, j.expires-c.s.now)
		}
		return
	}
	if c.s.violates("died", j, j.maxTries == 0 || tries < j.maxTries || c.failed(j) < j.maxTries) {
		c.s.fail("died", j, "%v is dead at node %d after %d tries and %d deliveries, of which %d may have failed, but MAXTRIES is %d",
			j, p.num, tries, len(j.deliveries), c.failed(j), j.maxTries)
	}
}

// failed returns how many deliveries of a job may have failed by now: those whose lease has ended, and those before the
// last NACK. A late NACK without a token also ends a delivery that another node makes before it hears of it.
func (c *clients) failed(j *job) (n int) {
	for _, d := range j.deliveries {
		ended := j.leaseEnd(d) <= c.s.now+second || d.sentAt <= j.nacked || j.faults.since(lateNack, d.sentAt) != ""
		if ended && (!d.returned || c.s.faultAtHolder(j, anyFault|restarting, d.sentAt) != "") {
			n++
		}
	}
	return n
}

// leaseEnd returns when the lease of a delivery ends by the clocks of the job's holders.
func (j *job) leaseEnd(d *delivery) unit.Millis {
	end := d.sentAt + j.retry
	for _, h := range j.holders {
		end -= h.p.gainedSince(d.sentAt)
	}
	return end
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
		var id jobid.ID
		dead := false
		p.get(j, func(v *model.Job) {
			id = v.ID
			dead = v.State == model.Dead
			holders = p.node.Peers.Names(v.Holders)
		})
		for _, o := range c.s.procs {
			if dead && o.alive && slices.Contains(holders, o.node.Self.ID()) {
				lives := false
				stranger := false
				o.getUnfinished(&id, func(v *model.Job) {
					lives = v.State != model.Dead
					stranger = !slices.Contains(o.node.Peers.Names(v.Holders), p.node.Self.ID())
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
				if st, _ := p.node.Shards.QueueStat(name); st.Counts.Jobs[model.ClassDead] > 0 {
					c.kick(p, string(name), "CLUSTER")
				}
			}
		})
	}
}
