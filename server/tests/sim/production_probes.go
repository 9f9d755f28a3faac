package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/disqo/disqo/store/unit"
)

// A comparison cannot show that the job defaults apply, or what a silent node causes. These probes know the
// replies themselves.

const (
	jobDefaultsCheck = "job defaults" // a failed job backs off, and an expired one dies
	silentNodeCheck  = "silent node"  // replies name a frozen or killed node, and GETJOB goes on without it

	reportTime = 200 // until the other nodes know that one has the only copy of a job
)

// probeJobDefaults lets a job without options fail twice, and then outlive its TTL.
func (m production) probeJobDefaults() {
	const ttl = 8 * second
	expect := func(command, want string) {
		got := m.compareAtOnce(drawFrom(m.rng, m.clients), strings.Fields(command))
		m.requireProbe(jobDefaultsCheck, strings.Contains(got.String(), want), "the reply to %s lacks %q: %v", command, want, got)
	}
	expires := m.cluster.now + ttl
	expect(fmt.Sprint("ADDJOB a:defaults bare 0 RETRY 5 TTL ", ttl/second), "#bare")
	for _, backoff := range []unit.Millis{second, 2 * second} {
		expect("GETJOB NOHANG FROM a:defaults", "#bare")
		expect("NACK #bare", "1")
		failed := m.cluster.now
		m.advance(failed + backoff*8/10)
		expect("QSTAT a:defaults FULL", "retrying 1")
		expect("GETJOB NOHANG FROM a:defaults", "nil")
		m.advance(failed + backoff*12/10)
		expect("QLEN a:defaults", "1")
	}
	m.advance(expires + 2*second)
	expect("QSTAT a:defaults FULL", "[dead 1]")
	expect("SHOW #bare FULL", "expired")
	expect("KICK a:defaults", "1")
	expect("GETJOB NOHANG FROM a:defaults", "#bare")
}

// needAllNodes are the commands that must name a silent node. That node has the only copy of #hidden.
var needAllNodes = []string{
	"QLEN silent", "QPEEK silent 10", "QSTAT silent", "QSTAT silent FULL", "SHOW #hidden", "QSCAN 0 BUSYLOOP", "JSCAN 0 BUSYLOOP QUEUE silent",
	"DELJOB #hidden", "KICK silent", "QPURGE silent STATE DEAD",
}

// probeSilentNode freezes or kills a node. It sends the commands before or after the other nodes have noticed that.
func (m production) probeSilentNode() {
	s := m.cluster
	silent := drawFrom(m.rng, s.procs)
	others := slices.DeleteFunc(slices.Clone(s.procs), func(p *proc) bool { return p == silent })
	s.nameOf(silent.askAndWait("ADDJOB silent hidden 0 REPLICATE 1")[0], "hidden")
	reachable := drawFrom(m.rng, others).askAndWait("ADDJOB silent reachable 0 REPLICATE 1")[0]
	s.advance(s.now + reportTime)

	step := Step{At: s.now, Op: drawFrom(m.rng, []Op{opFreeze, opKill}), Node: silent.num, For: minute}
	m.log = []string{step.String()}
	s.faults.do(&step, silent)
	s.advance(s.now + drawFrom(m.rng, []unit.Millis{0, unit.Millis(m.rng.Int64N(2 * nodeTimeout))}))

	var checks []func()
	expect := func(command, want string) {
		c := drawFrom(m.rng, others).connect()
		c.sendWords(s.spell(strings.Fields(command))...)
		checks = append(checks, func() {
			holds := s.waitUntil(clientTimeout, func() bool { return len(c.replies) > 0 }) && strings.Contains(c.replies[0], want)
			m.requireProbe(silentNodeCheck, holds, "the reply of node %d of %d to %s lacks %q: %q", c.p.num, len(s.procs), command, want, c.replies)
		})
	}
	for _, command := range needAllNodes {
		expect(command, fmt.Sprintf("no answer from %x", silent.id[:]))
	}
	expect("GETJOB NOHANG FROM silent", reachable)
	expect("GETJOB NOHANG FROM empty", "nil")
	expect("QPEEK empty 1 LOCAL", "[]")
	for _, check := range checks {
		check()
	}
}

func (m production) requireProbe(check string, holds bool, format string, a ...any) {
	if m.s.violates(check, nil, !holds) {
		m.s.fail(check, nil, "%s, after:\n%s", fmt.Sprintf(format, a...), strings.Join(m.log, "\n"))
	}
}
