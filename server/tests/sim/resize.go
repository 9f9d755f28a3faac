package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/disqo/disqo/cluster/quorum"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// An operator grows a cluster with the default settings beyond three nodes, shrinks it to one or two, and grows it again. On the way,
// nodes are replaced and restarted, and half of the changes meet a partition. These checks have their own cluster, and no exemptions.

const (
	followCheck   = "voters follow" // soon after each change, the running nodes are the voters, or there are none if they are one or two
	acceptedCheck = "no refusal"    // without a partition, a node that runs refuses no job, also while a vote is under way
	secondCheck   = "second copy"   // under the majority rule, a job with the default copies is confirmed only when two nodes have it
	secedeCheck   = "no secession"  // a minority confirms no job, whatever the operator does on its side

	followTime       = 5 * second
	manyNodesPercent = 20 // of the seeds grow to more than nodesMax nodes
)

// resizer has the cluster of these checks.
type resizer struct {
	*operator
	cut      *cut        // the partition that the present change meets, or nil
	calmFrom unit.Millis // no partition concerns the commands that are sent from then on
	jobsOnly bool        // lists need not be served

	searchEnd unit.Millis // after a restart of all nodes, they wait until then for a missing member before they elect a leader
}

func (s *sim) probeResize() {
	r := rand.New(rand.NewPCG(s.o.Seed, 141))
	t := &resizer{operator: &operator{side: newSide(s.o, r, drawFrom(r, []int{1, 1, 1, 2, 3})), counter: s, draws: r}}
	defer t.reportTo(s)
	t.setUp()
	most := nodesMin + r.IntN(nodesMax-nodesMin+1)
	if r.IntN(100) < manyNodesPercent {
		most = nodesMax + 1 + r.IntN(largeNodes-nodesMax)
	}
	for _, size := range []int{most, 1 + r.IntN(2), nodesMin + r.IntN(2)} {
		for len(t.members) != size {
			t.change(func() { t.approach(size) })
		}
		t.change(drawFrom(r, []func(){t.replaceInPlace, t.replaceElsewhere, t.interruptOne, t.restartTogether}))
	}
	t.quiesce()
	t.checkArrivals()
	t.secede()
}

// setUp starts the first nodes. Clients use them from their first moment.
func (t *resizer) setUp() {
	t.rule = quorum.FromThree
	t.joinsItself = t.draws.IntN(2) == 0
	t.net.hasRosters = true
	t.profile.logs = drawFrom(t.draws, []logging{syncedLogs, defaultLogs})
	t.note("%d nodes", t.o.Nodes)
	t.startNodes()
	t.spreadMembership()
	t.members = slices.Clone(t.procs)
	t.keepProducing()
	t.checkVoters(followTime)
}

// change runs one change when CLUSTER CANSTOP allows it, and waits until it is complete.
func (t *resizer) change(do func()) {
	if len(t.members) > 1 {
		t.awaitSafety()
	}
	if t.draws.IntN(2) == 0 {
		t.planCut()
	}
	do()
	t.checkVoters(followTime)
}

// checkVoters waits for the end of the partition. Then all members must soon work, and have the voters that they should have. dead are
// nodes that nobody has forgotten. One keeps its vote if its successor joins before its death is noticed.
func (t *resizer) checkVoters(within unit.Millis, dead ...*proc) {
	t.awaitHealing()
	within += max(0, t.searchEnd-t.now)
	var want []int
	if len(t.members) >= nodesMin {
		want = t.numbersOf(idsOfProcs(t.members))
	}
	isDead := func(id nodeset.ID) bool { return want != nil && slices.Contains(dead, t.procByID(id)) }
	t.eventually(followCheck, within, func() string {
		for _, p := range t.members {
			v := p.voters.named
			got := t.numbersOf(slices.DeleteFunc(slices.Clone(v.New), isDead))
			if settled := p.works() && !v.AreChanging() && p.node.Peers.Voters() == len(v.New); !settled || !slices.Equal(got, want) {
				return fmt.Sprintf("node %d has the voters %v, and should have %v; it works: %t", p.num, got, want, p.works())
			}
		}
		return ""
	})
}

func idsOfProcs(procs []*proc) (ids []nodeset.ID) {
	for _, p := range procs {
		ids = append(ids, p.id)
	}
	return ids
}

// approach adds or removes some of the nodes by which the cluster differs from a size.
func (t *resizer) approach(size int) {
	switch missing := size - len(t.members); {
	case missing > 0:
		for range 1 + t.draws.IntN(missing) {
			t.startNew(nil)
			t.advance(t.now + unit.Millis(t.draws.Int64N(drawFrom(t.draws, []int64{1, 3 * second}))))
		}
	case t.draws.IntN(3) == 0:
		p := t.drawMember()
		t.destroy(p)
		t.pause()
		t.forget(p)
	default:
		t.drainSome(1 + t.draws.IntN(-missing))
	}
}

// startNew starts a node at the address of an old one, or at a new address if that is nil. Clients use it at once.
func (t *resizer) startNew(old *proc) {
	p := t.startAt(old)
	t.members = append(t.members, p)
	if t.cut != nil {
		t.cut.add(p, t.draws.IntN(2))
	}
}

// destroy ends a node for good, as soon as it has no only copy.
func (t *resizer) destroy(p *proc) {
	t.members = without(t.members, p)
	t.eventually(progressCheck, lostTime+repairTime, func() string {
		for _, id := range t.data.open {
			if !slices.ContainsFunc(t.members, func(o *proc) bool { return o.hasLive(id) }) {
				return fmt.Sprintf("only node %d has %v", p.num, id)
			}
		}
		return ""
	})
	t.crash(p)
}

// drainSome removes several nodes at once, as the manual says. Without a partition, the operator may stop them before they are empty.
func (t *resizer) drainSome(count int) {
	var leavers []*proc
	for len(leavers) < count {
		if p := t.drawMember(); !p.leaving {
			leavers = append(leavers, p)
			t.setLeaving(p, true)
		}
	}
	staying := without(t.members, leavers...)
	if t.cut != nil || t.draws.IntN(2) == 0 {
		t.eventually(progressCheck, changeTime, func() string { return t.whyNeeded(leavers, staying) })
	}
	for _, p := range leavers {
		t.note("node %d is stopped", p.num)
		t.faults.stop(p, 0, func() {})
	}
	t.members = staying
	for _, p := range leavers {
		t.require(progressCheck, t.waitUntil(2*stopTimeout, func() bool { return !p.alive }), "node %d does not stop", p.num)
	}
	for _, p := range leavers {
		t.forget(p)
	}
}

// whyNeeded returns a complaint until the leaving nodes are empty, and the others are a majority. Stopping a majority during a partition
// would be a double fault.
func (t *resizer) whyNeeded(leavers, staying []*proc) string {
	for _, p := range leavers {
		if q := t.await(t.send(p, "INFO jobs", nil)); !strings.Contains(q.answer, "registered_jobs:0") {
			return q.String() + p.describeJobs("")
		}
	}
	for _, p := range staying {
		if v := p.voters.named; v.Exist() && !v.IsMajority(idsOfProcs(staying)) {
			return fmt.Sprintf("node %d still has the voters %v", p.num, t.numbersOf(v.New))
		}
	}
	return ""
}

// replaceInPlace starts an empty node at the address of a lost one, and sends no command.
func (t *resizer) replaceInPlace() {
	if len(t.members) == 1 {
		return
	}
	p := t.drawMember()
	t.destroy(p)
	t.pause()
	t.startNew(p)
	t.checkVoters(workTime)
}

// replaceElsewhere replaces up to three nodes in turn at new addresses, and forgets the old ones only at the end.
func (t *resizer) replaceElsewhere() {
	if len(t.members) == 1 {
		return
	}
	old := slices.Clone(t.members)
	t.draws.Shuffle(len(old), func(i, k int) { old[i], old[k] = old[k], old[i] })
	old = old[:1+t.draws.IntN(min(len(old), nodesMin))]
	for i, p := range old {
		t.destroy(p)
		t.pause()
		t.startNew(nil)
		t.checkVoters(workTime, old[:i+1]...)
	}
	for _, p := range old {
		t.forget(p)
	}
}

// interruptOne freezes, kills or stops a node for a while. It gets a command in the moment of its return.
func (t *resizer) interruptOne() {
	p := t.drawMember()
	op := drawFrom(t.draws, []Op{opFreeze, opKill, opStop})
	t.note("fault: %s, node %d", opNames[op], p.num)
	t.faults.do(&Step{Op: op, For: unit.Millis(1 + t.draws.Int64N(longestOutage))}, p)
	t.require(progressCheck, t.waitUntil(longestOutage+stopTimeout, func() bool { return p.runs() && !p.stopping }), "node %d is not back", p.num)
	t.note("node %d is back", p.num)
	t.produceAt(p)
}

// restartTogether kills all nodes, and starts them again. Of two nodes, one must accept jobs before the other is back.
func (t *resizer) restartTogether() {
	t.note("all nodes are killed")
	for _, p := range t.members {
		t.faults.kill(p, never)
	}
	for i, p := range t.members {
		t.note("node %d starts again", p.num)
		t.faults.restart(p)
		if i == 0 && len(t.members) == 2 {
			t.jobsOnly = true
			t.advance(t.now + workTime)
			t.jobsOnly = false
		}
	}
	t.searchEnd = t.now + nodeTimeout
	t.produceAt(t.drawMember())
}
