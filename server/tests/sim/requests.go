package sim

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// This file sends the commands that change jobs, and checks their replies. They go to any node, which must find the owners.
// observer.go notes where and when they take effect.

// request is the part of a command that is about one job.
type request struct {
	op      wire.Op
	j       *job
	d       *delivery // that the client means; for an administrator it has only the id
	token   int64     // that the client names; 0: none
	at      *proc     // of the client
	sentAt  unit.Millis
	options []string

	due       bool        // the consumer had the lease, and no other command for the job was under way
	until     unit.Millis // the end of that lease
	repliedAt unit.Millis // 0: not yet
	effects   int         // how often it has changed the job
	kicks     int         // of the job, when it last did
}

var commandNames = map[wire.Op]string{
	wire.OpAck: "ACKJOB", wire.OpFastAck: "FASTACK", wire.OpNack: "NACK", wire.OpBury: "BURY", wire.OpWorking: "WORKING", wire.OpKick: "KICKJOB",
	wire.OpEnqueue: "ENQUEUE", wire.OpDequeue: "DEQUEUE", wire.OpPromote: "PROMOTE", wire.OpDiscard: "DELJOB",
}

// ask sends a command over a new connection, and closes that after the reply. then may be nil. It is not called if no reply comes.
func (p *proc) ask(then func(reply string), words ...string) *conn {
	return p.connect().askOnce(then, words...)
}

// askOnce sends a command, and hangs up after its reply or after clientTimeout.
func (c *conn) askOnce(then func(reply string), words ...string) *conn {
	c.onReply = func(reply string) {
		c.hangUp()
		if then != nil {
			then(reply)
		}
	}
	c.sendWords(words...)
	c.p.s.in(clientTimeout, c.hangUp)
	return c
}

// askNow runs a command at once, for a check that looks at the node just before and after it. It returns the reply, which is not
// sent yet, or "" if the command has to wait.
func (p *proc) askNow(then func(reply string), words ...string) (reply string) {
	cn := p.ask(then, words...)
	cn.input = nil
	cn.execute(words)
	if b := cn.s.Reply.B; resp.ReplySize(b) > 0 {
		reply, _ = replyText(b)
	}
	return reply
}

// askAndWait sends a pipeline for a probe, and lets time pass until it has the replies. None may be an error.
func (p *proc) askAndWait(commands ...string) (replies []string) {
	s := p.s
	cn := p.connect()
	cn.send(commands...)
	if !s.waitUntil(clientTimeout, func() bool { return len(cn.replies) == len(commands) }) || slices.ContainsFunc(cn.replies, isError) {
		s.fail("answered", nil, "node %d answers %q with %q", p.num, commands, cn.replies)
	}
	cn.hangUp()
	return cn.replies
}

// ack acknowledges jobs of a probe.
func (p *proc) ack(ids ...jobid.ID) {
	words := []string{"ACKJOB"}
	for _, id := range ids {
		words = append(words, id.String())
	}
	if len(ids) > 0 {
		p.s.clients.acking = append(p.s.clients.acking, p.ask(nil, words...))
	}
}

// awaitAcks waits until each ack has its reply, and the holders have heard of it. Before that, a crash may undo it.
func (s *sim) awaitAcks() {
	c := &s.clients
	s.waitUntil(clientTimeout, func() bool {
		c.acking = slices.DeleteFunc(c.acking, (*conn).ended)
		return len(c.acking) == 0
	})
	s.advance(s.now + newsTime)
}

// accepts reports whether a client can connect to a process. One that is frozen answers later.
func (p *proc) accepts() bool { return p.alive && !p.stopping }

// command sends a command for the jobs of some deliveries to a node. A consumer uses its own connection if that leads there.
func (c *clients) command(p *proc, op wire.Op, deliveries ...*delivery) {
	p.on(p.boot, func() {
		if !p.accepts() {
			return
		}
		words := []string{commandNames[op]}
		var requests []*request
		for _, d := range deliveries {
			r := c.newRequest(p, op, d)
			word := d.id.String()
			if r.token != 0 {
				word += ":" + strconv.FormatInt(r.token, 10)
			}
			words = append(words, word)
			requests = append(requests, r)
		}
		options := c.drawOptions(op, requests[0].j)
		if op == wire.OpNack && len(requests) == 1 {
			options = append(options, c.drawRevision(requests[0].j)...)
		}
		if op == wire.OpWorking && requests[0].token != 0 {
			options = c.drawSave(requests[0].j)
		}
		if j := requests[0].j; op == wire.OpAck && len(requests) == 1 && chance(20, c.s.o.Seed, uint64(j.number), 85) {
			options = []string{"FAILED", "for good"}
		}
		for _, r := range requests {
			r.options = options
		}
		words = append(words, options...)
		then := func(reply string) { c.checkReply(requests, reply) }
		if w := deliveries[0].to; w != nil && w.p == p && w.connected() {
			w.ask(then, words...)
		} else {
			p.ask(then, words...)
		}
	})
}

// newRequest records a command that is about to be sent.
func (c *clients) newRequest(p *proc, op wire.Op, d *delivery) *request {
	j := d.job
	r := &request{op: op, j: j, d: d, at: p, sentAt: c.s.now, until: j.lease.until}
	if op != wire.OpFastAck {
		r.token = d.shownToken()
	}
	r.due = c.hasLease(j, d) && !j.atMostOnce && !j.over() && !slices.ContainsFunc(j.requests, func(o *request) bool {
		return o.repliedAt == 0 || o.repliedAt >= d.sentAt && o.op != wire.OpWorking
	})
	j.requests = append(j.requests, r)
	if op == wire.OpDiscard && p.holds(j) { // it may delete only this copy, which the observer does not see
		c.noteDeletion(j)
	}
	c.writeHistory(j, "a client sends %s to node %d, token %d", commandNames[op], p.num, r.token)
	return r
}

// drawOptions draws the words that follow the ids in a command.
func (c *clients) drawOptions(op wire.Op, j *job) []string {
	switch op {
	case wire.OpNack:
		return drawRefusal(c.s.o.Seed, j)
	case wire.OpBury:
		return []string{"REASON", "at " + strconv.FormatInt(int64(c.s.now), 10)}
	case wire.OpPromote:
		return []string{"PRIORITY", strconv.FormatUint(mix(c.s.o.Seed, uint64(j.number), 61)%2000, 10)}
	}
	return nil
}

// checkReply notes what a reply promises, and checks it against what the nodes have done.
func (c *clients) checkReply(requests []*request, reply string) {
	s := c.s
	changed := 0
	var why excuse
	for _, r := range requests {
		c.writeHistory(r.j, "node %d replies to %s: %s", r.at.num, commandNames[r.op], reply)
		r.repliedAt = s.now
		changed += min(1, r.effects)
		why = cmp.Or(why, s.mayFail(r), concurrent.when(r.hasRival()))
		if !strings.HasPrefix(reply, "-TOOLATE") {
			c.checkObeyed(r, reply)
		}
		c.noteReply(r, reply)
	}
	r := requests[0]
	if r.op == wire.OpWorking || r.op == wire.OpDiscard || isError(reply) {
		return
	}
	if s.violates("count", r.j, reply != strconv.Itoa(changed), why) {
		s.failAfterEvent("count", r.j, "node %d replies %s to %s for %v, but it has changed %d jobs", r.at.num, reply, commandNames[r.op], r.j, changed)
	}
}

// The observer cannot tell two commands apart that are alike and under way at the same time.
const concurrent excuse = "same command twice"

// hasRival reports whether a command like this one was sent at about the same time.
func (r *request) hasRival() bool {
	if r.op == wire.OpKick && r.at.s.clients.kickSentAt > r.sentAt-second { // KICK CLUSTER consists of such commands
		return true
	}
	return slices.ContainsFunc(r.j.requests, func(o *request) bool {
		return o != r && o.op == r.op && o.token == r.token && (o.repliedAt == 0 || o.sentAt > r.sentAt-second)
	})
}

// noteReply notes what a client may rely on after a reply.
func (c *clients) noteReply(r *request, reply string) {
	s := c.s
	j := r.j
	switch {
	case (r.op == wire.OpNack || r.op == wire.OpWorking) && !isError(reply):
		j.confirmBody(r.options)
	case r.op == wire.OpAck && isError(reply):
		s.in(second, func() { c.command(r.at, wire.OpAck, r.d) })
	case r.op == wire.OpDiscard && reply == "1":
		c.noteDeletion(j)
	case isError(reply) || !j.isCurrent(r.d.id): // a job that was moved after its lease had ended lives on
	case r.op == wire.OpAck && j.acked <= j.movedAt && (r.token == 0 || r.effects > 0):
		s.result.Acked++
		j.acked = s.now
		j.ackedFrom = r.sentAt
		c.ackedJobs = append(c.ackedJobs, j)
	case r.op == wire.OpBury && r.effects > 0 && r.kicks == j.kicks && reply != "0":
		j.buried = s.now
		j.buriedFrom = r.sentAt
	}
}

// checkObeyed checks that the command of a consumer has changed its job, if the consumer has had the lease all the time.
func (c *clients) checkObeyed(r *request, reply string) {
	s := c.s
	j := r.j
	alone := j.requests[len(j.requests)-1] == r && !j.deleted && j.isCurrent(r.d.id)
	if !r.due || !alone || s.now+leaseSlack >= min(r.until, j.expires-second) || r.d.returned {
		return
	}
	check := "obeyed"
	if r.op == wire.OpNack {
		check = "nack" // a NACK at any node returns the job
	}
	if s.violates(check, j, r.effects == 0, s.mayFail(r), s.faultAtHolder(j, anyFault|requeuing, min(j.agreedAt, r.d.sentAt))) {
		s.failAfterEvent(check, j, "node %d replies %s to %s for %v, whose consumer has it from node %d: %s",
			r.at.num, reply, commandNames[r.op], j, r.d.by.num, s.describeCopies(j))
	}
}

// mayFail returns why a command may not have reached the owner of its job in time, or could not run there.
func (s *sim) mayFail(r *request) excuse {
	nodes := append(nodesOf(r.j), r.at)
	why := cmp.Or(
		s.faultAmong(nodes, anyFault|lowMemory, r.sentAt),
		r.j.faults.since(anyFault, r.sentAt),
		s.faultAtHolder(r.j, restarting, r.sentAt).when(s.mayBeSingle(r.j)), // a node with a log takes its single copies along
	)
	for _, p := range nodes {
		why = cmp.Or(why, s.clients.lostEntry(p, r.sentAt))
	}
	return why
}

// mayBeSingle reports whether a job has one copy because it wants no more, or because the other nodes are leaving and take none.
func (s *sim) mayBeSingle(j *job) bool {
	takesCopy := func(p *proc) bool { return p.alive && p.faults.since(leaving, s.now) == "" }
	return j.repl == 1 || !slices.ContainsFunc(s.procs, takesCopy)
}

// requestFor returns the command that a node is about to run for a job, or nil if no client has sent one.
func (j *job) requestFor(c wire.Command, id jobid.ID, token int64) (found *request) {
	for _, r := range j.requests {
		if !r.mayBe(c) || r.token != token || r.d.id != id {
			continue
		}
		found = r
		if r.repliedAt == 0 && r.effects == 0 && r.at.s.now < r.sentAt+clientTimeout {
			break
		}
	}
	return found
}

// mayBe reports whether a command may be that of this request. A node returns held jobs as crashed, or by a free NACK with a
// delay, which a client has sent only if its options are the same.
func (r *request) mayBe(c wire.Command) bool {
	if c.Op == wire.OpNack && c.Free && c.Delay >= 0 && len(c.Text) == 0 && c.Body == nil && c.TTL == 0 && !c.Yield {
		return slices.Equal(r.options, []string{"DELAY", strconv.FormatInt(c.Delay, 10), "FREE"})
	}
	return r.op == c.Op && !c.Crashed
}

func (c *clients) noteDeletion(j *job) {
	j.deleted = true
	j.faults.note(deletion, c.s.now+newsTime)
}
