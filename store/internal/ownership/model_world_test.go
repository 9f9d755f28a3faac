package ownership

import (
	"fmt"
	"unsafe"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// This file has the state of three nodes and their clients, and lists what can happen next.

// world is one state of the model. It has neither pointers nor padding, so its bytes can be copied and hashed.
type world struct {
	nodes    [3]node
	network  [16]message // ordered by sender and receiver, and then by age; each arrives within a tick
	inFlight uint8

	commands uint8 // how many more the clients may give
	fault    fault // the kind that may still happen, or has happened
	outage   outage
	hasDelay bool

	excused   bool  // the fault has kept a holder from hearing of the job, so it may be delivered twice
	lateTicks uint8 // how many more ticks may pass while messages are on their way
	verdicts  timer // by when the others notice that a node was killed
	consumer  timer // the lease that a consumer believes to have
	ownerless int16 // milliseconds for which no node has had the job, although the nodes could know
	patience  int16 // how much longer than usual that may last
	_         [6]byte
}

// unlimited is a bound that is never used up.
const unlimited = 255

// step is something that can happen. Its text is that of the scripts in explore_test.go.
type step struct {
	kind       stepKind
	node, peer uint8
}

type stepKind uint8

const (
	receives stepKind = iota
	refuses
	fires
	timePasses

	delivers
	handsOver
	nacks
	postpones
	renews
	audits

	losesLink
	isKilled
	isCutOff
	noticesOutage
	outageEnds
)

func (s step) isCommand() bool { return delivers <= s.kind && s.kind <= audits }

func (s step) String() string {
	return fmt.Sprintf([...]string{
		"%[1]c receives from %[2]c", "%[1]c refuses %[2]c", "%[1]c runs a timer", "time passes%.0[1]s",
		"%[1]c delivers", "%[1]c hands over to %[2]c", "%[1]c runs NACK", "%[1]c runs NACK DELAY", "%[1]c runs WORKING", "%[1]c audits",
		"%[1]c loses its link to %[2]c", "%[1]c is killed", "%[1]c is cut off from %[2]c", "%[1]c notices the outage", "the outage ends%.0[1]s",
	}[s.kind], nodeName(s.node), nodeName(s.peer))
}

// nodeName prints the index of a node as a letter.
type nodeName uint8

func (n nodeName) Format(f fmt.State, verb rune) {
	if verb == 'c' {
		fmt.Fprintf(f, "%c", 'A'+rune(n))
	}
}

// steps appends all that can happen next.
func (w *world) steps(all []step) []step {
	add := func(possible bool, kind stepKind, node, peer int) {
		if possible {
			all = append(all, step{kind, uint8(node), uint8(peer)})
		}
	}
	next := w.nextDeadline()
	overdue := w.nextMessage() == after(0) // it arrives before the timers of that moment, so a message takes less than a tick
	mayFail := !w.outage.happened
	for i := range w.nodes {
		n := &w.nodes[i]
		if n.down {
			continue
		}
		hasJob := w.commands > 0 && n.state == jobstate.Queued
		consumerCalls := w.commands > 0 && w.consumer.runs() && w.runsCommand(i)
		add(!overdue && n.nextTimer() == after(0), fires, i, i)
		add(hasJob, delivers, i, i)
		add(consumerCalls && n.state != jobstate.Queued, nacks, i, i)
		add(consumerCalls && n.state != jobstate.Queued, postpones, i, i)
		add(consumerCalls, renews, i, i)
		add(w.commands > 0 && n.phase == Resting && n.state != jobstate.Queued, audits, i, i)
		add(mayFail && w.fault == restart, isKilled, i, i)
		add(w.mayNotice(i), noticesOutage, i, i)
		for j := range w.nodes {
			head := w.head(j, i)
			add(head >= 0, receives, i, j)
			add(head >= 0 && w.network[head].kind == yourJob, refuses, i, j)
			add(hasJob && j != i && n.peers[(j-i+3)%3] == linked, handsOver, i, j)
			add(mayFail && w.fault == loss && j != i, losesLink, i, j)
			add(mayFail && w.fault == cut && j >= i, isCutOff, i, j)
		}
	}
	add(w.outage.lasts, outageEnds, 0, 0)
	add(next.runs() && next.left() > 0 && (w.inFlight == 0 || w.lateTicks > 0), timePasses, 0, 0)
	return all
}

// runsCommand reports whether a consumer's command can run at a node: it is the owner, or it reaches none and knows most.
func (w *world) runsCommand(i int) bool {
	if RunsCommands(w.nodes[i].state, false, false) {
		return true
	}
	if !w.outage.lasts || w.nextMessage().runs() {
		return false
	}
	for j := range w.nodes {
		if other := &w.nodes[j]; !w.outage.separates(i, j) && (other.state.IsOwn() || other.number > w.nodes[i].number) {
			return false
		}
	}
	return true
}

func (w *world) nextDeadline() timer {
	return earliest(w.nextMessage(), w.verdicts, w.nodes[0].nextTimer(), w.nodes[1].nextTimer(), w.nodes[2].nextTimer())
}

// apply makes a step happen.
func (w *world) apply(s step, lucks *[3]luck) {
	at := func(i uint8) actor { return actor{&w.nodes[i], w, &lucks[i], int(i)} }
	a := at(s.node)
	peer := a.numberOf(int(s.peer))
	switch s.kind {
	case receives, refuses:
		a.receive(peer, w.remove(w.head(int(s.peer), a.index)), s.kind == refuses)
	case fires:
		a.fire()
	case timePasses:
		w.age(w.nextDeadline().left())
	case losesLink:
		w.outage.happened = true
		w.lose(a.index, int(s.peer))
		w.push(int(s.node), int(s.peer), message{kind: hello})
		w.push(int(s.peer), int(s.node), message{kind: hello})
	case isKilled, isCutOff:
		w.beginOutage(s)
	case noticesOutage:
		for i := range w.nodes {
			if w.mayNotice(i) && (i == a.index || w.fault == cut) {
				at(uint8(i)).noticeOutage()
			}
		}
		if !w.isBlind() {
			w.verdicts = 0
		}
	case outageEnds:
		w.endOutage(at(w.outage.node))
	default:
		w.commands--
		a.run(s.kind, peer)
	}
}

// backOffTime is the DELAY of a NACK.
const backOffTime = retry / 2

// run does what a client asks for.
func (a actor) run(command stepKind, peer nodeset.Node) {
	switch command {
	case delivers:
		a.lease(jobstate.Leased, retry)
		a.announceSoon()
		a.world.consumer = after(retry)
	case handsOver:
		a.decide(func(d *Decision) { d.HandOver(peer) })
		a.log()
		a.send(nodeset.Of(peer), message{kind: yourJob, number: a.number, handover: a.handovers, counts: a.counts})
	case nacks:
		a.enqueue(ByNack)
		a.world.consumer = 0
	case postpones:
		a.counts.Nacks++
		a.leaseByClient(jobstate.BackingOff, backOffTime)
		a.world.consumer = 0
	case renews:
		a.leaseByClient(jobstate.Leased, max(retry, a.due-now))
		a.world.consumer = after(retry)
	case audits:
		a.decide(func(d *Decision) { d.OnAudit() })
	}
}

func (a actor) lease(st jobstate.State, ms unit.Millis) {
	a.OnLeased()
	a.state = st
	a.due = now + ms
	a.log()
}

func (a actor) leaseByClient(st jobstate.State, ms unit.Millis) {
	a.OnCommand()
	a.lease(st, ms)
	m := a.announcement(nodeset.Self, st, ms)
	m.byClient = true
	a.send(others, m)
}

func (w *world) age(ms unit.Millis) {
	if w.owners() > 0 || w.isBlind() {
		w.ownerless = 0
	} else {
		w.ownerless += int16(min(ms, retry))
	}
	for i := range w.nodes {
		w.nodes[i].age(ms)
	}
	if w.inFlight > 0 && w.lateTicks != unlimited {
		w.lateTicks--
	}
	for i := range w.inFlight {
		w.network[i].isDue = true
	}
	w.verdicts.age(ms)
	w.consumer.age(ms)
	if w.consumer == after(0) {
		w.consumer = 0
	}
}

// owners returns how many running nodes have the job in their queue, or will queue it.
func (w *world) owners() (n int) {
	for i := range w.nodes {
		if !w.nodes[i].down && w.nodes[i].state.IsOwn() {
			n++
		}
	}
	return n
}

// forgetHistory clears what cannot matter any more, so that more states are equal.
func (w *world) forgetHistory() {
	mayRestart := w.fault == restart && !w.outage.happened
	for i := range w.nodes {
		n := &w.nodes[i]
		if !mayRestart && !n.down {
			n.logged = logRecord{}
		}
		if !n.WaitsForAnswer() {
			n.setYields(0)
		}
		if n.state.IsOwn() {
			n.until = pack(0)
		}
		if n.state == jobstate.Queued {
			n.due = now + retry
		}
	}
	if !mayRestart && !w.hasDownNode() {
		w.lowerNumbers()
	}
}

func (w *world) hash() (sum uint64) {
	for _, word := range unsafe.Slice((*uint64)(unsafe.Pointer(w)), unsafe.Sizeof(*w)/8) {
		sum = model.Mix(sum + word + 1)
	}
	return sum
}
