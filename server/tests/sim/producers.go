package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// addJob sends ADDJOB, or a push.
func (c *clients) addJob(p *proc, step *Step) {
	w := &c.s.profile
	a := step.Arg
	j := c.add(&job{queue: c.queueName(mix(a, 20))})
	j.body = fmt.Sprintf("%d-%s", j.number, strings.Repeat("x", int(mix(a, 33)%uint64(w.body))))
	j.atMostOnce = chance(w.atMostOnce, a, 24)
	j.keyWait = clientTimeout // until its ADDJOB gets a reply
	words := []string{[]string{"LPUSH", "RPUSH"}[mix(a, 37)%2], j.queue, j.body}
	if j.atMostOnce || !chance(w.lists, a, 36) {
		words = append([]string{"ADDJOB", j.queue, j.body, fmt.Sprint(step.For)}, c.drawAddOptions(j, a)...)
	}
	c.writeHistory(j, "a client sends %.80q to node %d", words, p.num)
	c.connectProducer(p).askOnce(func(reply string) { c.checkAdded(p, j, reply) }, words...)
}

// drawAddOptions draws the options of ADDJOB.
func (c *clients) drawAddOptions(j *job, a uint64) (words []string) {
	w := &c.s.profile
	option := func(name string, value uint64) {
		if value > 0 || name == "RETRY" {
			words = append(words, name, fmt.Sprint(value))
		}
	}
	ttl := 1800 + mix(a, 21)%1800
	retry := 1 + mix(a, 22)%uint64(w.retry)
	repl := mix(a, 23) % uint64(w.copies+1)
	delay := uint64(0)
	if chance(w.delays, a, 26) {
		delay = 1 + mix(a, 27)%10
	}
	if j.atMostOnce {
		retry = 0
		repl = 1
		ttl = 30 + mix(a, 25)%60
	} else if chance(w.ttls, a, 28) {
		ttl = delay + 1 + mix(a, 29)%60
	}
	option("TTL", ttl)
	option("RETRY", retry)
	option("REPLICATE", repl)
	option("DELAY", delay)
	if chance(w.asyncs, a, 34) {
		words = append(words, "ASYNC")
	} else if repl > 1 && chance(50, a, 30) {
		option("SYNC", 1+mix(a, 31)%repl)
	}
	if chance(5, a, 32) {
		option("MAXLEN", 50)
	}
	if chance(w.attributes, a, 35) {
		words = append(words, drawAttributes(a, j.atMostOnce)...)
	}
	if chance(w.uniques, a, 39) {
		key := drawKey(a)
		c.forgetGone(j.queue, key[1])
		words = append(words, key...)
	}
	return words
}

// noteAdd is called when a node is about to add the job of a producer. It checks that no command adds its job twice.
func (c *clients) noteAdd(p *proc, j *job, spec *model.Spec) {
	s := c.s
	if sameID := spec.ID == j.id || slices.Contains(j.formerIDs, spec.ID); sameID && spec.Side != 0 {
		// A repeated push makes another copy of the same job. The checks of deliveries find it if that revives the job.
		j.sync = min(j.sync, int(spec.Sync))
		j.repl = min(j.repl, int(spec.Repl))
		j.deleted = j.deleted || s.now <= c.purgedUntil[j.queue]
		j.holder(p)
		c.writeHistory(j, "node %d adds it too: SYNC %d", p.num, spec.Sync)
		return
	}
	if s.violates("added once", j, j.spec != nil) {
		s.failAfterEvent("added once", j, "node %d adds %v again, as %v", p.num, j, spec.ID)
	}
	j.spec = &model.Spec{Delay: spec.Delay, Side: spec.Side, External: spec.External}
	j.id = spec.ID
	j.repl = int(spec.Repl)
	j.sync = int(spec.Sync)
	j.retry = unit.Millis(spec.Retry) * second
	j.notBefore = s.now + unit.Millis(spec.Delay)*second
	j.expires = s.now + unit.Millis(spec.TTL)*second
	j.added = s.now
	j.deleted = j.deleted || s.now <= c.purgedUntil[j.queue]
	if spec.Attributes != nil {
		j.maxTries = int(spec.Attributes.MaxTries)
	}
	if len(spec.Unique) > 0 {
		c.noteKey(j, spec)
	} else {
		j.keyWait = 0
	}
	j.holder(p)
	c.openJobs = append(c.openJobs, j)
	c.byID[j.id] = j
	c.writeHistory(j, "node %d adds it as %v: RETRY %d REPLICATE %d SYNC %d, external %t", p.num, j.id, spec.Retry, spec.Repl, spec.Sync, spec.External)
}

// checkAdded takes the reply to ADDJOB or a push.
func (c *clients) checkAdded(p *proc, j *job, reply string) {
	s := c.s
	c.writeHistory(j, "node %d replies %s", p.num, reply)
	id, isID, _ := jobid.Parse([]byte(reply))
	switch {
	case isID && c.byID[id] != j:
		j.refused = true
		s.result.Refused++
		c.checkTaken(j, id)
	case strings.HasPrefix(reply, "-MAXLEN"), strings.HasPrefix(reply, "-PAUSED"), strings.HasPrefix(reply, "-OOM"):
		j.refused = true
		s.result.Refused++
	case isError(reply):
		j.deleted = true
		s.result.Unknown++
	case j.spec == nil:
		s.fail("lost", j, "node %d replies %s for %v, which no node has added", p.num, reply, j)
	default:
		if j.spec.Side != 0 && (j.droppedAt >= j.added || !s.hasPeerForCopy(j.holders[0].p, j.added)) { // the push succeeds if no node takes a copy
			j.sync = 1
		}
		c.noteAnswered(j)
	}
}

// noteAnswered is called when a producer has heard that its job is added.
func (c *clients) noteAnswered(j *job) {
	j.answered = true
	if j.onAnswer != nil {
		j.onAnswer()
	}
	c.checkOnlyOne(j)
	c.s.result.Added++
	c.checkCopies(j)
	c.s.faults.jobAnswered()
}

// failIfAdded reports a broken promise that depends on the success of a job's ADDJOB, so it may have to wait for the reply. An
// ADDJOB that fails deletes its copies before the producer hears of it.
func (c *clients) failIfAdded(kind string, j *job, format string, a ...any) {
	text := fmt.Sprintf(format, a...)
	j.onAnswer = func() { c.s.fail(kind, j, "%s", text) }
	if j.answered {
		j.onAnswer()
	}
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

// hasPeerForCopy reports whether a node has a peer with memory for a copy, and no fault has stood between them since a time.
func (s *sim) hasPeerForCopy(p *proc, since unit.Millis) bool {
	return slices.ContainsFunc(s.procs, func(o *proc) bool {
		full := o.alive && peers.MemoryLevel(o.node.Shards.Used(), o.maxMemory) > 0
		return o != p && !full && s.faultAmong([]*proc{p, o}, anyFault|leaving|restarting, since) == ""
	})
}

// cutOff reports whether faults of some kinds have stood between a node and each other one since a time.
func (s *sim) cutOff(p *proc, kinds fault, since unit.Millis) bool {
	return !slices.ContainsFunc(s.procs, func(o *proc) bool {
		return o != p && s.faultAmong([]*proc{p, o}, kinds, since) == ""
	})
}
