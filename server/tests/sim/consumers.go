package sim

import (
	"slices"
	"strconv"
	"strings"

	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// consumer is a connection that has sent GETJOB or a pop. It stays open for the commands about its jobs.
type consumer struct {
	*conn
	askedAt  unit.Millis
	held     bool
	got      []*delivery
	handlers []func(reply string) // of the commands without a reply
}

// consumerTime is how long a consumer stays connected after it has got jobs.
const consumerTime = 30 * second

func (w *consumer) connected() bool { return !w.eof && !w.ended() }

// ask sends a command, and calls then with its reply.
func (w *consumer) ask(then func(reply string), words ...string) {
	w.handlers = append(w.handlers, then)
	w.sendWords(words...)
}

// getJob connects a consumer to a node. It does not wait for jobs if timeout is short.
func (c *clients) getJob(p *proc, queues []string, count int, timeout unit.Millis) {
	s := c.s
	draw := func(k uint64) uint64 { return mix(s.o.Seed, uint64(s.now), uint64(p.num), k) }
	w := &consumer{conn: p.connect(), askedAt: s.now}
	w.onReply = func(reply string) {
		if s.violates("hand-off", nil, len(w.handlers) == 0) {
			s.failAfterEvent("hand-off", nil, "node %d sends %s to a client that has stopped waiting", p.num, reply)
		}
		if len(w.handlers) > 0 {
			then := w.handlers[0]
			w.handlers = w.handlers[1:]
			then(reply)
		}
	}
	words := []string{"GETJOB", "COUNT", strconv.Itoa(count), "NOHANG"}
	if timeout > 100 {
		words = append(words[:3], "TIMEOUT", strconv.FormatInt(int64(timeout), 10))
	}
	if draw(1)%2 == 0 {
		words = append(words, "WITHTOKEN")
		w.held = draw(3)%2 == 0
		if w.held {
			words = append(words, "HELD")
		}
	}
	if draw(2)%4 == 0 {
		words = append(words, "WITHTRIES")
	}
	if draw(6)%4 == 0 {
		words = append(words, "WITHKICKS")
	}
	words = append(append(words, "FROM"), queues...)
	if s.profile.lists > 0 && !c.loadOver && draw(4)%3 == 0 {
		words = []string{[]string{"LPOP", "RPOP"}[draw(5)%2], queues[0], strconv.Itoa(count)}
		w.held = false
	}
	w.ask(func(reply string) { c.receive(w, reply) }, words...)
	w.deaf = draw(6)%50 == 0
	if w.deaf { // the reply does not arrive, so the node must take the jobs back
		s.in(unit.Millis(draw(7)%uint64(timeout+50)), w.hangUp)
	}
	s.in(timeout+consumerTime, func() { c.disconnect(w) })
}

// receivedJob is a job in a reply. A pop has only its body.
type receivedJob struct {
	queue, id, body string
	token           int64
}

// jobsIn returns the jobs in the reply to GETJOB or to a pop with a count.
func jobsIn(reply string) (jobs []receivedJob) {
	if !strings.HasPrefix(reply, "[[") {
		for _, body := range wordsIn(reply) {
			jobs = append(jobs, receivedJob{body: body})
		}
		return jobs
	}
	for text := range strings.SplitSeq(reply, "] [") {
		words := wordsIn(text)
		got := receivedJob{queue: words[0], id: words[1], body: words[2]}
		if i := slices.Index(words, "token"); i > 0 {
			got.token, _ = strconv.ParseInt(words[i+1], 10, 64) // checkDelivery finds no delivery for a wrong one
		}
		jobs = append(jobs, got)
	}
	return jobs
}

// receive takes the reply to GETJOB or a pop.
func (c *clients) receive(w *consumer, reply string) {
	if isError(reply) || reply == "nil" {
		w.hangUp()
		return
	}
	for _, got := range jobsIn(reply) {
		if d := c.checkDelivery(w, got); d != nil {
			w.got = append(w.got, d)
		}
	}
	if len(w.got) == 0 || w.got[0].popped {
		c.s.in(2*receiptTime, w.hangUp)
		return
	}
	for rest := w.got; len(rest) > 0; {
		n := 1
		if first := rest[0].job; chance(25, c.s.o.Seed, uint64(first.number), uint64(first.delivered), 47) {
			n = min(len(rest), 4)
		}
		c.consume(w, rest[:n])
		rest = rest[n:]
	}
}

// consume draws what a consumer does with some jobs. Each command names them all, and goes to a random node half of the time.
func (c *clients) consume(w *consumer, all []*delivery) {
	s := c.s
	j := all[0].job
	turn := uint64(j.delivered)
	draw := func(k uint64) uint64 { return mix(s.o.Seed, uint64(j.number), turn, k) }
	at := w.p
	if draw(40)%2 == 0 {
		at = s.procs[draw(41)%uint64(len(s.procs))]
	}
	soon := unit.Millis(draw(42) % uint64(max(1, j.retry/2)))
	later := func(ms unit.Millis, op wire.Op) {
		named := all
		if op == wire.OpWorking {
			named = all[:1]
		}
		s.in(ms, func() { c.command(at, op, named...) })
	}
	if c.loadOver || int(draw(43)%100) >= s.profile.lateAcks {
		later(min(soon, 2*second), wire.OpAck)
		return
	}
	switch draw(44) % 16 {
	case 0: // the consumer hangs
	case 14: // it does so after a renewal
		later(soon, wire.OpWorking)
	case 15: // or after several, as between the steps of a task
		later(soon/2, wire.OpWorking)
		later(soon, wire.OpWorking)
	case 1, 2, 13:
		later(soon, wire.OpNack)
	case 3:
		later(soon, wire.OpWorking)
		later(soon+j.retry*9/10, wire.OpAck)
	case 4:
		later(j.retry+soon, wire.OpAck)
	case 5:
		later(soon, wire.OpFastAck)
	case 6:
		later(soon, wire.OpAck)
		s.in(soon, func() { c.command(w.p, wire.OpAck, all...) })
	case 7:
		s.in(soon, func() { c.disconnect(w) })
	case 8:
		later(soon, wire.OpBury)
	case 9, 10, 11: // the consumer is frozen until about when another one has the job
		op := []wire.Op{wire.OpNack, wire.OpBury, wire.OpWorking, wire.OpAck}[draw(45)%4]
		if draw(46)%3 == 0 {
			later(j.retry+3*soon, op)
		} else {
			j.onNext = func() { later(soon, op) }
		}
	default:
		later(j.retry*2+soon, wire.OpAck)
	}
}

// disconnect ends the connection of a consumer. The jobs that it has got with HELD must return at once.
func (c *clients) disconnect(w *consumer) {
	if !w.connected() {
		return
	}
	s := c.s
	began := c.s.now
	w.hangUp()
	for _, d := range w.got {
		j := d.job
		if !w.held || !c.mustReturn(j, d) {
			continue
		}
		c.writeHistory(j, "the connection of its consumer to node %d ends", w.p.num)
		s.in(heldTime, func() {
			keeps := !d.returned && c.hasLease(j, d) && d.by.alive && d.by.node.Shards.HasDelivery(&d.id, d.token)
			if s.violates("held", j, keeps, s.faultAmong([]*proc{w.p, d.by}, anyFault|restarting|lowMemory, d.sentAt), c.lostEntry(d.by, began)) {
				s.fail("held", j, "node %d does not take %v back when the connection of its consumer to node %d ends", d.by.num, j, w.p.num)
			}
		})
	}
}

// mustReturn reports whether the end of a HELD connection must give a delivery back. One whose job was acknowledged or deleted has ended, even if a
// separated node brings a copy later.
func (c *clients) mustReturn(j *job, d *delivery) bool {
	ended := j.over() && d.by.alive && !d.by.hasLive(d.id)
	return c.hasLease(j, d) && !j.atMostOnce && !ended
}

// heldTime is how long a node may take to notice that a connection has ended.
const heldTime = 2 * second
