package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/cluster/quorum"
	"github.com/disqo/disqo/store/unit"
)

// An operator replaces, adds, drains, restarts and forgets nodes, while clients work and faults happen. The operator sends each command
// to a random node, and takes the next node away as soon as CLUSTER CANSTOP allows it. The faults destroy no data, so only a wrong
// answer can lose a job. These checks have their own cluster, and no exemptions.

const (
	keptCheck     = "nothing lost"   // jobs in every state, lists, results and keys survive the operator's changes
	safeCheck     = "safe to stop"   // when CLUSTER CANSTOP passes, each job has a spare copy
	progressCheck = "change ends"    // each change of the members finishes
	workCheck     = "majority works" // a living majority accepts work during such a change
	replyCheck    = "gets a reply"   // each command is answered, even if its timeout is 0

	operations    = 5
	nodesMin      = 3
	nodesMax      = 5
	longestOutage = 2 * nodeTimeout
	changeTime    = longestOutage + 35*second // less than lostTime, so that no repair may wait for that
	lostAtOnce    = defaultCopies - 1
	pollTime      = 500
)

// operator has the cluster of these checks.
type operator struct {
	*side
	counter *sim // counts the checks
	draws   *rand.Rand
	members []*proc // the nodes that the operator runs
	checked int     // how many they were when CLUSTER CANSTOP last passed
	outage  *outage // the current fault, or nil
	data    operatorData
	log     []string // what the operator has done, and the faults
}

func (s *sim) operate() {
	r := rand.New(rand.NewPCG(s.o.Seed, 81))
	t := &operator{side: newSide(s.o, r, nodesMin+r.IntN(nodesMax-nodesMin+1)), counter: s, draws: r}
	defer t.reportTo(s)
	t.chooseRule(r.IntN(2) == 0)
	t.net.hasRosters = true
	t.note("%d nodes; majority rule: %s; AOF: %t", t.o.Nodes, ruleNames[t.rule], t.profile.logs != noLogs)
	t.startNodes()
	t.spreadMembership()
	t.members = slices.Clone(t.procs)
	t.advance(firstRound)
	t.fill()
	t.keepSending()
	for range operations {
		t.block()
		operation := t.drawOperation()
		t.awaitSafety()
		operation(t.drawMember())
		for len(t.members) < nodesMin {
			t.join(nil)
		}
	}
	t.quiesce()
	t.checkData()
}

func (t *operator) drawOperation() func(*proc) {
	choices := []func(*proc){t.replace, t.replace, t.replace, t.swap, t.restart, t.drain, t.forgetDead, t.forgetLiving, t.leaveInOutage}
	if len(t.members) < nodesMax {
		choices = append(choices, t.grow)
	}
	if t.rule != quorum.Never && len(t.members) <= 2*lostAtOnce {
		choices = append(choices, t.loseMajority)
	}
	return drawFrom(t.draws, choices)
}

// drawMember prefers the leader.
func (t *operator) drawMember() *proc {
	p := drawFrom(t.draws, t.members)
	if leader := t.leaderOf(p); t.draws.IntN(3) == 0 && slices.Contains(t.members, leader) {
		return leader
	}
	return p
}

// drawRunning draws a member that can answer. It may be cut off.
func (t *operator) drawRunning() *proc {
	return drawFrom(t.draws, slices.DeleteFunc(slices.Clone(t.members), func(p *proc) bool { return !p.runs() || p.stopping }))
}

// awaitSafety returns at the moment when a node says that the next one may be stopped.
func (t *operator) awaitSafety() {
	t.eventually(progressCheck, changeTime, func() string {
		return t.mismatch(t.drawRunning(), "CLUSTER CANSTOP", "OK")
	})
	t.note("CLUSTER CANSTOP passes")
	t.checked = len(t.members)
	t.checkSpareCopies()
}

// replace starts an empty node at the address of a lost one, and sends no command.
func (t *operator) replace(p *proc) {
	t.lose(p)
	t.disturbAround(1, func() { t.join(p) })
}

// swap replaces a node, and lets the old one return at another address. Then the operator removes it.
func (t *operator) swap(p *proc) {
	t.replace(p)
	t.awaitSafety()
	t.note("node %d returns at another address", p.num)
	p.learn(p, isBack)
	t.startAgain(p)
	t.eventually(progressCheck, changeTime, func() string { return t.mismatch(p, "CLUSTER CANSTOP", "OK") })
	t.checked = len(t.members)
	t.drain(p)
}

// restart starts a node again with its ID, and sometimes without its AOF.
func (t *operator) restart(p *proc) {
	t.lose(p)
	if t.draws.IntN(2) == 0 {
		p.disk = memfs.New()
	}
	t.disturbAround(1, func() { t.startAgain(p) })
}

func (t *operator) grow(*proc) {
	t.disturbAround(0, func() { t.join(nil) })
}

// drain removes a node as the manual says.
func (t *operator) drain(p *proc) {
	t.disturbAround(1, func() { t.setLeaving(p, true) })
	t.pause()
	t.endOutage()
	t.finishLeases()
	t.eventually(progressCheck, changeTime, func() string {
		if q := t.await(t.send(p, "INFO jobs", nil)); !strings.Contains(q.answer, "registered_jobs:0") {
			return q.String() + p.describeJobs("")
		}
		return ""
	})
	t.shutDown(p)
	t.forget(p)
	t.takeLeases()
}

func (t *operator) forgetDead(p *proc) {
	t.lose(p)
	t.disturbAround(1, func() { t.forget(p) })
}

// forgetLiving forgets a node first, and ends it later. Not all nodes can tell it of its removal.
func (t *operator) forgetLiving(p *proc) {
	t.members = without(t.members, p)
	cutOff := t.draws.IntN(len(t.members) + 1)
	t.note("node %d is cut off from the first %d members", p.num, cutOff)
	t.net.separate([]*proc{p}, t.members[:cutOff])
	t.forget(p)
	t.disturbAround(1, t.pause, t.members[:cutOff]...)
	t.crash(p)
}

// leaveInOutage begins to drain a node while another one is down, and cancels that. The living nodes must keep their majority.
func (t *operator) leaveInOutage(p *proc) {
	down := drawFrom(t.draws, without(t.members, p))
	t.lose(down)
	t.pause()
	t.setLeaving(p, true)
	t.endOutage()
	t.checkWork(without(t.members, p))
	t.setLeaving(p, false)
	t.checkWork(t.members)
	t.startAgain(down)
}

// loseMajority loses at least half of the nodes for good, but not all copies of a job. Then it sends CLUSTER RECOVER.
func (t *operator) loseMajority(*proc) {
	t.quiesce()
	for range lostAtOnce {
		t.crash(t.drawMember())
	}
	t.eventually(progressCheck, workTime, func() string {
		p := t.drawRunning()
		lost, err := p.node.Peers.RecoverMajority()
		if err != nil {
			return fmt.Sprintf("node %d refuses CLUSTER RECOVER: %v", p.num, err)
		}
		t.note("CLUSTER RECOVER at node %d", p.num)
		p.forget(lost...)
		return ""
	})
	t.data.paused = false
	t.sendAny()
	t.checkList()
	t.checkWork(t.members)
}

// lose ends a node in any way, while commands are under way.
func (t *operator) lose(p *proc) {
	t.endOutageOf(p)
	for range 4 {
		t.sendAny()
	}
	t.advance(t.now + unit.Millis(t.draws.Int64N(5)))
	drawFrom(t.draws, []func(*proc){t.shutDown, t.crash, t.crash, t.crash})(p)
}

func (t *operator) crash(p *proc) {
	if t.draws.IntN(3) == 0 {
		t.note("node %d loses power", p.num)
		p.end(p.disk.CrashRandom(t.rng))
		t.net.dropSilentLinks(p)
	} else {
		t.note("node %d is killed", p.num)
		t.loseForGood(p)
	}
	t.members = without(t.members, p)
}

// shutDown sends SIGTERM, and waits for the end of the process.
func (t *operator) shutDown(p *proc) {
	t.note("node %d is stopped", p.num)
	t.faults.stop(p, 0, func() {})
	t.require(progressCheck, t.waitUntil(2*stopTimeout, func() bool { return !p.alive }), "node %d does not stop", p.num)
	t.members = without(t.members, p)
}

func (t *operator) startAgain(p *proc) {
	t.note("node %d starts again", p.num)
	t.faults.restart(p)
	t.admit(p)
}

// join is startAt, and admits the node.
func (t *operator) join(old *proc) { t.admit(t.startAt(old)) }

// startAt starts a new node at the address of an old one, or at a new address if that is nil.
func (t *operator) startAt(old *proc) *proc {
	p := t.addNode()
	p.predecessor = old
	if old == nil {
		t.note("node %d joins", p.num)
	} else {
		t.note("node %d starts at the address of node %d", p.num, old.num)
		t.net.resetLinks(old)
	}
	return p
}

// admit waits until a node that has started is linked to a peer, because /readyz keeps clients away until then.
func (t *operator) admit(p *proc) {
	if o := t.outage; o != nil && o.op == opPartition {
		o.ends = append(o.ends, t.net.separate([]*proc{o.node}, []*proc{p}))
	}
	isLinked := func(o *proc) bool {
		return p.node.Peers.State(o.node.Self.ID()).Linked && o.node.Peers.State(p.node.Self.ID()).Linked
	}
	t.require(progressCheck, t.waitUntil(settleTime, func() bool { return slices.ContainsFunc(t.members, isLinked) }), "node %d finds no peer", p.num)
	t.members = append(t.members, p)
}

func (t *operator) setLeaving(p *proc, on bool) {
	t.note("CLUSTER LEAVING at node %d: %t", p.num, on)
	t.faults.setLeaving(p, on)
	p.wakeSessions()
}

// forget sends CLUSTER FORGET until one node accepts it.
func (t *operator) forget(old *proc) {
	t.eventually(progressCheck, changeTime, func() string {
		p := t.drawRunning()
		if err := p.node.Peers.CheckRemoval(old.node.Self.ID()); err != nil {
			return fmt.Sprintf("node %d refuses to forget node %d: %v", p.num, old.num, err)
		}
		t.note("node %d forgets node %d", p.num, old.num)
		p.forget(old.node.Self.ID())
		return ""
	})
}

// pause lets a moment or some seconds pass.
func (t *operator) pause() {
	t.advance(t.now + unit.Millis(t.draws.Int64N(drawFrom(t.draws, []int64{20, second, nodeTimeout}))))
}

// eventually repeats an attempt until it returns no complaint.
func (t *operator) eventually(check string, within unit.Millis, attempt func() (complaint string)) {
	until := t.now + within
	complaint := attempt()
	for complaint != "" && t.now < until {
		t.advance(t.now + pollTime)
		complaint = attempt()
	}
	t.require(check, complaint == "", "after %d ms, %s", within, complaint)
}

func (t *operator) require(check string, holds bool, format string, a ...any) {
	if t.counter.violates(check, nil, !holds) {
		t.fail(check, nil, "%s; %safter these steps of the operator:\n%s", fmt.Sprintf(format, a...), t.describeLeaders(), strings.Join(t.log, "\n"))
	}
}

func (t *operator) note(format string, a ...any) {
	t.writeAll("operator: "+format, a...)
	t.log = append(t.log, fmt.Sprintf("%9.3f s  %s", float64(t.now)/second, fmt.Sprintf(format, a...)))
}
