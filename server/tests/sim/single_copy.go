package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/disqo/disqo/cluster/quorum"
	"github.com/disqo/disqo/store/model"
)

// With the policy auto, a job that is confirmed with a single copy is on a disk. Each case here gets such a reply in another way. In
// the same millisecond all nodes lose their power, and all that they have not synced. The check has no exemptions.

const (
	singleCopyCheck = "single copy" // a job that was confirmed with one copy survives a power loss

	soleBody   = "sole"
	addSole    = "ADDJOB q " + soleBody + " 0"
	addOnlyOne = addSole + " REPLICATE 1"
	pushSole   = "RPUSH q " + soleBody

	loweredSync = "lowered SYNC"

	syncedTime = 3 * second // until the logs have synced all earlier changes
)

// singleCopyCase is one way to such a reply. Its run ends with the power loss.
type singleCopyCase struct {
	name  string
	nodes int
	run   func(*blackout)
}

var singleCopyCases = []singleCopyCase{
	{"single node", 1, confirming(addSole)},
	{"push", 1, confirming(pushSole)},
	{"member", 1, confirming("ZADD q 1 " + soleBody)},
	{"transaction", 1, confirming("MULTI", pushSole, "EXEC")},
	{"edit of a list", 1, func(b *blackout) {
		b.prepare("RPUSH q old")
		b.confirm(b.here, "LSET q 0 "+soleBody)
	}},
	{"run of a schedule", 1, func(b *blackout) {
		b.prepare("SCHEDULE s @yearly q " + soleBody + " 0")
		b.confirm(b.here, "RUNSCHEDULE s")
	}},
	{"import", 1, func(b *blackout) { b.confirmWords(b.here, b.importOf(addSole)) }},
	{"REPLICATE 1", 3, confirming(addOnlyOne)},
	{"SYNC 1", 3, confirming(addSole + " REPLICATE 3 SYNC 1")},
	{"ASYNC", 3, confirming(addSole + " ASYNC")},
	{"key", 3, confirming(addOnlyOne + " UNIQUE k")},
	{"replacing job", 3, confirming(addOnlyOne + " UNIQUE k REPLACE")},
	{"import with REPLICATE 1", 3, func(b *blackout) { b.confirmWords(b.here, b.importOf(addOnlyOne)) }},
	{loweredSync, 3, func(b *blackout) {
		b.isolate(b.here)
		b.confirm(b.here, addSole)
	}},
	{loweredSync + " with a key", 3, func(b *blackout) {
		b.isolate(b.here)
		b.confirm(b.here, addSole+" UNIQUE k")
	}},
	{loweredSync + " of a push", 3, func(b *blackout) {
		b.isolate(b.leader)
		b.confirm(b.leader, pushSole)
	}},
	{"refused copies", 3, func(b *blackout) {
		b.fill(without(b.procs, b.leader), 100)
		b.confirm(b.leader, pushSole)
	}},
	{"refused copies of an import", 3, func(b *blackout) {
		command := b.importOf(pushSole)
		b.fillBeforeCopies(without(b.procs, b.leader))
		b.confirmWords(b.leader, command)
	}},
	{"repeated key at a single node", 1, func(b *blackout) { b.repeat(b.here, addSole) }},
	{"repeated key", 3, func(b *blackout) { b.repeat(b.here, addOnlyOne) }},
	{"repeated key that asks for more copies", 3, func(b *blackout) { b.repeat(b.here, addSole) }},
	{"repeated key at another node", 3, func(b *blackout) { b.repeat(b.leader, addOnlyOne) }},
	{"forwarded job", 3, func(b *blackout) {
		b.prepare("QSET q ACTIVE 1")
		b.confirm(b.here, addOnlyOne)
	}},
	{"forwarded push", 3, func(b *blackout) {
		b.leader.node.Queues.SetDefaults(1, 1)
		b.confirm(b.here, pushSole)
	}},
	{"job of a full node", 3, func(b *blackout) {
		b.fill([]*proc{b.here}, 80)
		b.confirm(b.here, addOnlyOne)
	}},
	{"job of a leaving node", 3, func(b *blackout) {
		b.faults.setLeaving(b.here, true)
		b.confirm(b.here, addOnlyOne)
	}},
	{"import at a leaving node", 3, func(b *blackout) {
		command := b.importOf(addOnlyOne)
		b.faults.setLeaving(b.here, true)
		b.confirmWords(b.here, command)
	}},
	{"earlier job of a leaving node", 3, func(b *blackout) {
		b.prepare(addOnlyOne)
		b.logsRest = true
		b.faults.setLeaving(b.here, true)
		b.require(b.waitUntil(clientTimeout, func() bool { return !b.here.hasSoleJob() }), "the node keeps its job")
		b.faults.wipe(b.here, second)
		b.cutPower()
	}},
}

// confirming returns the case of a pipeline that needs no preparation.
func confirming(commands ...string) func(*blackout) {
	return func(b *blackout) { b.confirm(b.here, commands...) }
}

// blackout has the cluster of one case.
type blackout struct {
	*side
	name   string
	leader *proc
	here   *proc // a follower, if there is one
}

// probeSingleCopy runs the case that the seed draws. It has its own nodes.
func (s *sim) probeSingleCopy() {
	s.runBlackout(singleCopyCases[mix(s.o.Seed, 132)%uint64(len(singleCopyCases))])
}

func (s *sim) runBlackout(c singleCopyCase) {
	b := &blackout{side: newSide(s.o, rand.New(rand.NewPCG(s.o.Seed, 133)), c.nodes), name: c.name}
	defer b.reportTo(s)
	if strings.HasPrefix(c.name, loweredSync) { // the majority rule does not allow that
		b.rule = quorum.Never
	}
	b.profile.logs = defaultLogs
	b.profile.segment = 8 << 20 // a small one has a small buffer, which a simulated node syncs to make room
	b.startNodes()
	b.advance(firstRound)
	b.leader = b.checkOneLeader(b.procs, 0)
	b.here = b.procs[(b.leader.num+1)%c.nodes]
	c.run(b)
	b.waitForLinks()
	if s.violates(singleCopyCheck, nil, !slices.ContainsFunc(b.procs, (*proc).hasSoleJob)) {
		b.fail(singleCopyCheck, nil, "%s: a power loss has lost a confirmed job", c.name)
	}
}

// hasSoleJob reports whether a node has the job of the case.
func (p *proc) hasSoleJob() (has bool) {
	p.node.Shards.ScanJobs(0, -1, nil, func(j *model.Job) bool {
		has = string(j.Body) == soleBody && j.State != model.Acked
		return !has
	})
	return has
}

// require fails if a case does not come about.
func (b *blackout) require(holds bool, complaint string) {
	if !holds {
		b.fail("answered", nil, "%s: %s", b.name, complaint)
	}
}

// prepare runs a command whose effect must be on the disks before the case begins.
func (b *blackout) prepare(command string) {
	b.here.askAndWait(command)
	b.advance(b.now + syncedTime)
}

func (b *blackout) isolate(p *proc) { b.net.separate([]*proc{p}, without(b.procs, p)) }

// fill lets nodes use so many per cent of their memory. Their peers do not know that yet.
func (b *blackout) fill(procs []*proc, percent int64) {
	addBallast(procs)
	limitMemory(procs, percent)
}

// fillBeforeCopies makes nodes full while the leader's copies are on their way to them. An import takes so long that the leader could
// otherwise hear of it first, and refuse the job.
func (b *blackout) fillBeforeCopies(procs []*proc) {
	addBallast(procs)
	var watch func()
	watch = func() {
		if b.leader.hasSoleJob() {
			limitMemory(procs, 100)
		} else {
			b.in(1, watch)
		}
	}
	watch()
}

func addBallast(procs []*proc) {
	for _, p := range procs {
		p.askAndWait("ADDJOB ballast " + strings.Repeat("x", 20<<10) + " 0 REPLICATE 1")
	}
}

func limitMemory(procs []*proc, percent int64) {
	for _, p := range procs {
		setMaxMemory([]*proc{p}, p.node.Shards.Used()*100/percent)
	}
}

// importOf adds a job, exports it and deletes it. It returns the command that imports it.
func (b *blackout) importOf(add string) argv {
	b.prepare(add)
	var lines string
	for cursor := ""; cursor != "0"; {
		page := strings.SplitN(strings.Trim(b.here.askAndWait("EXPORT JOBS " + cmp.Or(cursor, "0"))[0], "[]"), " ", 3)
		cursor = page[0]
		lines += page[2]
	}
	b.prepare("QPURGE q")
	return argv{"IMPORT", "RECORDS", lines}
}

// repeat adds a job with a key and one copy, whose session stalls before it waits for the log. Then it repeats that command at a node.
func (b *blackout) repeat(at *proc, add string) {
	const key = " UNIQUE k"
	b.logsRest = true
	stalled := b.here.connect()
	stalled.running = true
	b.here.on(b.here.boot, func() { stalled.execute(strings.Fields(addOnlyOne + key)) })
	b.require(b.waitUntil(answerTime, b.here.hasSoleJob), "the first command adds no job")
	b.confirm(at, add+key)
}

// confirm sends a pipeline, and cuts the power when its last reply arrives.
func (b *blackout) confirm(p *proc, commands ...string) {
	var pipeline []argv
	for _, command := range commands {
		pipeline = append(pipeline, strings.Fields(command))
	}
	b.confirmWords(p, pipeline...)
}

func (b *blackout) confirmWords(p *proc, pipeline ...argv) {
	b.logsRest = true
	c := p.connect()
	for _, words := range pipeline {
		c.sendWords(words...)
	}
	b.waitUntil(clientTimeout, func() bool { return len(c.replies) == len(pipeline) })
	confirmed := len(c.replies) == len(pipeline) && !slices.ContainsFunc(c.replies, isError)
	b.require(confirmed && slices.ContainsFunc(b.procs, (*proc).hasSoleJob), fmt.Sprintf("the replies are %q", c.replies))
	b.cutPower()
}

// cutPower switches all nodes off, and on again without their faults. Only what they have synced remains.
func (b *blackout) cutPower() {
	for _, p := range b.procs {
		if p.alive {
			b.faults.endAndRestart(p, p.disk.CrashNone(), nil, second)
			b.net.dropSilentLinks(p)
		}
		p.maxMemory = 0
	}
	b.logsRest = false
	b.advance(b.now + syncedTime)
	b.faults.heal()
}
