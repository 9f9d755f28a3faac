package sim

import (
	"time"

	"github.com/disqo/disqo/store/unit"
)

// This file has what happens to a cluster while answers.go checks its exports and counts.

const (
	absenceTime = 3 * nodeTimeout // long enough for some answers after a takeover
	slowRepair  = 400             // bytes per second; it stands for a large backlog
	sendingTime = 10              // a kill drops what is on a simulated wire, whereas a real kernel sends it
)

// episode is the course of one cluster, which begins with one of some numbers of nodes.
type episode struct {
	nodes []int
	run   func(answers)
}

var episodes = []episode{
	{[]int{2, 3, 3, 5}, answers.partition},
	{[]int{3, 5}, answers.loseOne},
	{[]int{1, 1, 2, 3}, answers.growAndLose},
	{[]int{3, 4}, answers.loseSurvivor},
	{[]int{3, 5}, answers.restartInTurn},
}

// partition cuts a node off, at once or link by link. It may die there.
func (t answers) partition() {
	p := t.drawMember()
	others := without(t.members, p)
	if t.draws.IntN(3) == 0 {
		t.note("node %d is cut off from node %d", p.num, others[0].num)
		t.net.separate([]*proc{p}, others[:1])
		t.addScarce(p)
		t.pause()
	}
	t.note("node %d is cut off", p.num)
	heal := t.net.separate([]*proc{p}, others)
	t.addScarce(p)
	t.observe(absenceTime)
	if t.draws.IntN(2) == 0 {
		t.kill(p)
	}
	t.note("the partition heals")
	heal()
	t.observe(nodeTimeout)
}

// addScarce sometimes adds a job that needs no copy.
func (t answers) addScarce(p *proc) {
	if t.draws.IntN(2) == 0 {
		t.add(p, scarceQueue, drawFrom(t.draws, []string{"REPLICATE 1", "SYNC 1", "ASYNC"}))
	}
}

// loseOne kills or freezes a node of a healthy cluster, and lets it return.
func (t answers) loseOne() {
	p := t.drawMember()
	t.addScarce(p)
	t.advance(t.now + sendingTime)
	if t.draws.IntN(2) == 0 {
		t.kill(p)
	} else {
		t.note("node %d freezes", p.num)
		t.faults.freeze(p, never)
	}
	t.observe(absenceTime)
	isHarmless := !p.alive || p.needsMajority()
	if isHarmless && len(t.confirmed[scarceQueue]) == 0 {
		t.demandAnswers(without(t.members, p), second)
	}
	if p.alive {
		t.note("node %d thaws", p.num)
		t.faults.unfreeze(p)
	} else {
		t.startAgain(p)
	}
	t.observe(nodeTimeout)
}

// growAndLose kills a founder while the new nodes get their copies.
func (t answers) growAndLose() {
	founder := t.drawMember()
	t.addBacklog(founder, "")
	t.join(nil)
	t.join(nil)
	t.advance(t.now + 2*second)
	t.observe(unit.Millis(t.draws.Int64N(absenceTime)))
	t.kill(founder)
	t.observe(absenceTime)
}

// loseSurvivor replaces a node, and kills another one before or after that. The backlog has two copies.
func (t answers) loseSurvivor() {
	survivor := t.drawMember()
	t.addBacklog(survivor, "REPLICATE 2")
	old := drawFrom(t.draws, without(t.members, survivor))
	t.kill(old)
	steps := []func(){func() { t.join(old) }, func() { t.kill(survivor) }}
	for _, i := range t.draws.Perm(len(steps)) {
		steps[i]()
		t.advance(t.now + 2*second)
		t.observe(unit.Millis(t.draws.Int64N(absenceTime)))
	}
	t.observe(nodeTimeout)
}

// restartInTurn is a part of a rolling restart.
func (t answers) restartInTurn() {
	for range 2 {
		t.awaitSafety()
		p := t.drawMember()
		others := without(t.members, p)
		t.note("node %d is stopped", p.num)
		t.faults.stop(p, unit.Millis(t.draws.Int64N(nodeTimeout)), func() {
			t.note("node %d starts again", p.num)
			p.start()
		})
		t.demandAnswers(others, 2*nodeTimeout)
	}
}

func (t answers) addBacklog(p *proc, options string) {
	p.node.Recovery.SetRepair(time.Minute, slowRepair)
	for range 20 {
		t.add(p, usualQueue, options)
	}
	t.advance(t.now + second)
}

// kill ends a process, and leaves its disk as it is.
func (t answers) kill(p *proc) {
	t.advance(t.now + sendingTime)
	t.note("node %d is killed", p.num)
	t.loseForGood(p)
	t.members = without(t.members, p)
}
