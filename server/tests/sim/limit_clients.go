package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/disqo/disqo/server/config/rules"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// This file has the producers and workers of queues with limits. They use real sessions, at any node. One such queue is in the
// configuration of all nodes, and is used while faults happen.

const (
	limitGroups = 4
	finishTime  = 5 * minute // until workers have done all jobs that the faults have left
)

// planLimits is called before the first node starts.
func (c *clients) planLimits() {
	if s := c.s; slices.ContainsFunc(s.plan, func(step Step) bool { return step.Op == opLimited }) {
		q := s.watchLimits(faultyQueue, mix(s.o.Seed, 98))
		q.misdelivered = s.profile.misdelivered > 0
		c.directives = []rules.Setting{{Pattern: q.name, Options: q.options}}
	}
}

// declareLimits gives a process that starts the settings of its configuration.
func (p *proc) declareLimits() {
	if p.node.Rules.Declare(p.s.clients.directives) != nil {
		p.logFailed = true // a real node does not start either
	}
}

// caller is a connection whose commands have handlers for their replies.
type caller struct {
	*conn
	handlers []func(reply string)
}

// call connects to a node.
func (p *proc) call() *caller {
	c := &caller{conn: p.connect()}
	c.onReply = func(reply string) {
		handle := c.handlers[0]
		c.handlers = c.handlers[1:]
		handle(reply)
	}
	return c
}

// ask sends a command. If no reply comes in time, it closes the connection, and handle gets an error.
func (c *caller) ask(command string, handle func(reply string)) {
	done := false
	once := func(reply string) {
		if !done {
			done = true
			handle(reply)
		}
	}
	c.handlers = append(c.handlers, once)
	c.send(command)
	var look func()
	until := c.p.s.now + clientTimeout
	look = func() {
		switch {
		case done:
		case c.ended() || c.p.s.now >= until:
			c.hangUp()
			once("-no reply")
		default:
			c.p.s.in(second, look)
		}
	}
	c.p.s.in(second, look)
}

// use connects a program that adds some jobs, and does some.
func (q *limitedQueue) use(p *proc, arg uint64) {
	c := p.call()
	q.add(c, int(mix(arg, 1)%4), mix(arg, 2), func() { q.work(c, int(mix(arg, 3)%6), mix(arg, 4), c.hangUp) })
}

// add adds some jobs, one after the other, and then calls next.
func (q *limitedQueue) add(c *caller, count int, arg uint64, next func()) {
	if count == 0 || c.ended() {
		next()
		return
	}
	q.addTo(c, fmt.Sprint("g", arg%limitGroups), func() { q.add(c, count-1, mix(arg), next) })
}

func (q *limitedQueue) addTo(c *caller, group string, next func()) {
	s := q.s
	j := &limitedJob{pushedAt: s.now, body: fmt.Sprint(q.name, "-", len(q.jobs)), group: group}
	q.jobs = append(q.jobs, j)
	s.clients.byBody[j.body] = &j.element
	before := s.leaderOf(c.p).tenure()
	c.ask(fmt.Sprintf("ADDJOB %s %s 0 RETRY %d GROUP %s", q.name, j.body, limitRetry/second, group), func(reply string) {
		if !isError(reply) {
			j.answeredAt = s.now
			j.holders = s.holdersOf(j.body)
			if s.leaderOf(c.p).tenure() == before {
				j.addedBy = before
			}
		}
		next()
	})
}

// work takes up to count jobs, one after the other, and then calls next. It stops at an error.
func (q *limitedQueue) work(c *caller, count int, arg uint64, next func()) {
	if count == 0 || c.ended() {
		next()
		return
	}
	again := func() { q.work(c, count-1, mix(arg), next) }
	c.ask("GETJOB TIMEOUT 1000 FROM "+q.name, func(reply string) {
		switch words := wordsIn(reply); {
		case isError(reply):
			next()
		case reply == "nil":
			again()
		default:
			d := q.receive(q.jobOf(words[2]))
			q.s.in(unit.Millis(mix(arg, 5)%600), func() { q.end(c, d.job, q.drawEnd(words[1], mix(arg, 6)), again) })
		}
	})
}

// drawEnd draws the command with which a worker ends its delivery; "" if it sends none.
func (q *limitedQueue) drawEnd(id string, arg uint64) string {
	switch n := arg % 100; {
	case q.settled || n < 62:
		return "ACKJOB " + id
	case n < 68:
		return "ACKJOB " + id + " FAILED why"
	case n < 73:
		return fmt.Sprint("NACK ", id, " FREE DELAY ", n%3, " YIELD")
	case n < 78:
		return "NACK " + id
	case n < 86:
		return "NACK " + id + " DELAY 2"
	case n < 90 && q.options.Groups.Fair:
		return "NACK " + id + " FREE DELAY 1 GROUP"
	case n < 93:
		return "BURY " + id
	}
	return ""
}

// end sends the command that ends a delivery, and then calls next.
func (q *limitedQueue) end(c *caller, j *limitedJob, command string, next func()) {
	if command == "" || c.ended() {
		next()
		return
	}
	j.commands++
	j.ended = j.ended || command[0] != 'N'
	sentAt := q.s.now
	before := q.s.leaderOf(c.p).tenure()
	yields := strings.HasSuffix(command, "YIELD")
	j.yields = j.yields || yields
	c.ask(command, func(reply string) {
		j.commands--
		if isError(reply) {
			j.changedAt = max(j.changedAt, q.s.now+newsTime)
		}
		if yields && reply == "1" {
			j.yieldedAt = sentAt
			j.yieldedBy = before
			if q.s.leaderOf(c.p).tenure() != before || j.yieldRanAt != before.p {
				j.yieldedBy = tenure{p: j.yieldRanAt}
			}
		}
		j.changedAt = max(j.changedAt, q.s.now)
		next()
	})
}

// hire keeps so many workers busy, at changing nodes, until the returned function is called. That waits until they have stopped.
func (q *limitedQueue) hire(workers int) (dismiss func()) {
	s := q.s
	hired := true
	var shift func()
	shift = func() {
		open := slices.DeleteFunc(slices.Clone(s.procs), func(p *proc) bool { return !p.alive || p.frozen || p.stopping })
		switch {
		case !hired:
			workers--
		case len(open) == 0:
			s.in(100, shift)
		default:
			c := open[s.rng.IntN(len(open))].call()
			q.work(c, 3, s.rng.Uint64(), func() {
				c.hangUp()
				s.in(10, shift)
			})
		}
	}
	for range workers {
		shift()
	}
	return func() {
		hired = false
		s.waitUntil(2*clientTimeout, func() bool { return workers == 0 })
	}
}

// eachJob calls do with each job of the queue at each node, unless it is acknowledged there.
func (q *limitedQueue) eachJob(do func(p *proc, v *model.Job)) {
	for _, p := range q.s.procs {
		p.node.Shards.ScanJobs(0, -1, nil, func(v *model.Job) bool {
			if v.Queue == q.name && v.State != model.Acked {
				do(p, v)
			}
			return true
		})
	}
}

// isDone reports whether no node has a job that is still to be done.
func (q *limitedQueue) isDone() (done bool) {
	done = true
	q.eachJob(func(_ *proc, v *model.Job) { done = done && v.State == model.Dead })
	return done
}

// finish lets workers do all jobs. None may be lost or stuck behind a slot that has leaked, and then all slots must be free.
func (q *limitedQueue) finish() {
	s := q.s
	q.settled = true
	q.doAll()
	for _, j := range q.jobs {
		if len(j.holders) > 0 && s.violates("limited job lost", nil, !j.ended, s.mayLose(&j.element).when(!j.ended && q.name == faultyQueue)) {
			s.fail("limited job lost", nil, "%v: %s was added after %d ms. No worker has ended it, and no node has it", q, j.body, j.pushedAt)
		}
	}
	q.checkSlots()
	q.doAll()
	for _, p := range s.procs {
		var dead []jobid.ID
		q.eachJob(func(at *proc, v *model.Job) {
			if at == p {
				dead = append(dead, v.ID)
			}
		})
		p.on(p.boot, func() {
			p.ack(dead...)
		})
	}
	s.advance(s.now + newsTime)
	s.clients.limited = nil
}

// doAll checks that workers get all remaining jobs, so that none is stuck behind a slot that has leaked.
func (q *limitedQueue) doAll() {
	s := q.s
	dismiss := q.hire(3)
	for until := s.now + finishTime; !q.isDone() && s.now < until; {
		s.advance(s.now + second)
	}
	if s.violates("slots", nil, !q.isDone()) {
		s.fail("slots", nil, "%v: workers do not get all jobs: %s", q, q.describe(nil))
	}
	dismiss()
}

// checkSlots checks that an empty queue lets workers have as many jobs as ACTIVE allows.
func (q *limitedQueue) checkSlots() {
	s := q.s
	limit := int(q.options.Active)
	got := 0
	if limit == 0 {
		return
	}
	s.advance(s.now + 2*second) // the breaker may rest
	c := s.drawNode().call()
	for i := range limit + 1 {
		q.addTo(c, fmt.Sprint("g", i), func() {})
	}
	q.work(c, 1, 0, func() { // a success opens the queue
		for range limit {
			c.ask("GETJOB TIMEOUT 1000 FROM "+q.name, func(reply string) { got += len(wordsIn(reply)) / 3 })
		}
	})
	if s.violates("slots", nil, !s.waitUntil(replyTime, func() bool { return got == limit })) {
		s.fail("slots", nil, "%v: no other job is with a worker, but one gets only %d: %s", q, got, q.describe(nil))
	}
	c.hangUp()
}
