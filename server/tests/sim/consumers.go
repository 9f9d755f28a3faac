package sim

import (
	"slices"

	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/store"
)

func (c *clients) getJob(p *proc, queues [][]byte, count int, timeout int64) {
	var jobs []delivery
	var pos node.LogPos
	take := func(j *store.Job) bool {
		jobs = append(jobs, c.newDelivery(p, j))
		return true
	}
	from, side := queues, node.Side(mix(c.s.o.Seed, uint64(c.s.now))%3)
	if c.s.profile.lists == 0 {
		side = 0
	}
	if side > 0 {
		from = queues[:1]
	}
	token := mix(c.s.o.Seed, uint64(c.s.now), 1)%2 == 0
	tries := mix(c.s.o.Seed, uint64(c.s.now), 2)%4 == 0
	_, err := p.node.Fetch(from, node.Taking{Side: side, Token: token, Tries: tries}, count, &pos, take)
	switch {
	case len(jobs) > 0:
		c.reply(p, jobs, pos)
	case err == nil && !p.leaving && timeout > 100:
		w := &waiter{c: c, p: p, life: p.boot}
		ticket, err := p.node.Block(queues, node.Taking{Token: token, Tries: tries}, w)
		if err != nil {
			return
		}
		w.ticket = ticket
		p.waiters = append(slices.DeleteFunc(p.waiters, func(w *waiter) bool { return w.claimed }), w)
		p.in(timeout, func() {
			switch {
			case w.leave(), w.left:
			case !w.woken:
				c.s.fail("wake", nil, "node %d has chosen a job for a client, but does not wake it", p.num)
			}
		})
	}
}

// waiter is a client that is blocked in GETJOB.
type waiter struct {
	c          *clients
	p          *proc
	life       int
	ticket     *node.Ticket
	pos        node.LogPos
	deliveries []delivery
	claimed    bool
	woken      bool
	left       bool // it has stopped waiting
}

// Claim implements store.Waiter.
func (w *waiter) Claim() bool {
	won := !w.claimed
	w.claimed = true
	return won
}

// leave stops waiting. It reports false if a job has come first.
func (w *waiter) leave() bool {
	if !w.Claim() {
		return false
	}
	w.left = true
	w.p.node.Unblock(w.ticket)
	return true
}

// Deliver implements store.Waiter.
func (w *waiter) Deliver(j *store.Job) {
	if w.deliveries = append(w.deliveries, w.c.newDelivery(w.p, j)); len(w.deliveries) > 1 || w.left {
		w.c.s.failAfterEvent("hand-off", nil, "node %d delivers %v to a client that has stopped waiting", w.p.num, j.ID)
	}
}

// Await implements node.Waiter.
func (w *waiter) Await(m node.LogPos) { w.pos.Add(m) }

// Wake implements store.Waiter.
func (w *waiter) Wake() {
	w.woken = true
	w.c.s.in(0, func() {
		w.p.on(w.life, func() {
			w.p.node.Unblock(w.ticket)
			if len(w.deliveries) > 0 {
				w.c.reply(w.p, w.deliveries, w.pos)
			}
		})
	})
}

// reply sends jobs to a client when the log is synced. One client in 50 has disconnected, so its node takes the jobs
// back.
func (c *clients) reply(p *proc, jobs []delivery, pos node.LogPos) {
	s := c.s
	if mix(s.o.Seed, uint64(s.now), uint64(p.num))%50 == 0 {
		for i := range jobs {
			g := &jobs[i]
			finish := func(bool) {}
			if j := c.find(g.id); j != nil {
				c.writeHistory(j, "node %d takes it back, because the client has disconnected", p.num)
				finish = c.endLease(j, g)
			}
			all := c.deliveredAt[g.id]
			i := slices.Index(all, g.sentAt)
			c.deliveredAt[g.id] = slices.Delete(all, i, i+1)
			p.node.Return(&g.id, g.lease, g.turn)
			finish(true)
		}
		return
	}
	p.whenSynced(pos, func() {
		for i := range jobs {
			c.consume(p, c.checkDelivery(p, &jobs[i]), jobs[i])
		}
	})
}

// consume draws what a consumer does with a job.
func (c *clients) consume(p *proc, j *job, d delivery) {
	s, w := c.s, &c.s.profile
	draw := func(k uint64) uint64 { return mix(s.o.Seed, uint64(j.number), uint64(j.delivered), k) }
	if next := j.onNext; next != nil {
		j.onNext = nil
		next()
	}
	at := p
	if draw(40)%5 == 0 {
		at = s.procs[draw(41)%uint64(len(s.procs))]
	}
	soon := int64(draw(42) % uint64(max(1, j.retry/2)))
	later := func(ms int64, do func()) {
		s.in(ms, func() {
			if !at.stopping {
				at.on(at.boot, do)
			}
		})
	}
	if s.clients.loadOver || !(int(draw(43)%100) < w.lateAcks) {
		later(min(soon, 2*second), func() { c.ack(at, j, d) })
		return
	}
	switch draw(44) % 13 {
	case 7:
		at = p
		later(soon, func() { c.disconnect(p, j, d) })
	case 0: // the consumer crashes
	case 1, 2:
		later(soon, func() { c.command(at, opNack, j, d) })
	case 3:
		later(soon, func() {
			c.command(at, opWorking, j, d)
			later(j.retry*9/10, func() { c.ack(at, j, d) })
		})
	case 4:
		later(j.retry+soon, func() { c.ack(at, j, d) })
	case 5:
		later(soon, func() { c.command(at, opFastAck, j, d) })
	case 6:
		later(soon, func() { c.ack(at, j, d); c.ack(p, j, d) })
	case 8:
		later(soon, func() { c.command(at, opBury, j, d) })
	case 9, 10, 11: // the consumer is frozen until about when another one has the job
		wake := func() { c.ack(at, j, d) }
		if op := draw(45) % 4; op < 3 {
			wake = func() { c.command(at, []Op{opNack, opBury, opWorking}[op], j, d) }
		}
		if draw(46)%3 == 0 {
			later(j.retry+3*soon, wake)
		} else {
			j.onNext = func() { later(soon, wake) }
		}
	default:
		later(j.retry*2+soon, func() { c.ack(at, j, d) })
	}
}

// ack acknowledges a delivery, and repeats that until it succeeds.
func (c *clients) ack(p *proc, j *job, d delivery) {
	var pos node.LogPos
	checkStale, known, stale := c.expectRefusal(p, j, &d), p.hasLive(d.id), c.isStale(&d)
	ok, err := p.node.Ack(&d.id, d.token, &pos)
	if err != nil {
		p.in(second, func() { c.ack(p, j, d) })
		return
	}
	if checkStale("ACKJOB", ok); !known {
		j.holder(p)
		j.orphanAck = true
	}
	// A node that does not know the job passes the token on. If that is stale, watchCopy sees whether a holder accepts it.
	j.ackSent = j.ackSent || ok || !known && !stale
	if d.token != 0 && !ok {
		c.writeHistory(j, "node %d does not know the delivery that ACKJOB means, token %d", p.num, d.token)
		return
	}
	c.writeHistory(j, "node %d runs ACKJOB", p.num)
	p.whenSynced(pos, func() {
		if j.acked <= j.movedAt && j.isCurrent(d.id) { // otherwise the job was moved after its lease had ended, and lives on
			c.s.result.Acked++
			j.acked = c.s.now
			c.ackedJobs = append(c.ackedJobs, j)
			c.writeHistory(j, "node %d replies to ACKJOB", p.num)
		}
	})
}
