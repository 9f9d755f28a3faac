package ownership

import (
	"fmt"
	"slices"
	"unsafe"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// This file has the network, the clients and the faults around three nodes, and lists what can happen next.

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
	_         [6]byte
	patience  int16 // how much longer than usual that may last
}

const unlimited = 255

type message struct {
	number   uint32
	counts   wire.Counts
	left     int16
	link     uint8 // 3 * sender + receiver
	isDue    bool  // it was sent a tick ago
	kind     messageKind
	owner    uint8 // the index of a node
	purpose  Purpose
	handover uint8
	byClient bool
	adopted  bool
	_        [2]byte
}

type messageKind uint8

const (
	queued messageKind = iota
	leased
	backingOff
	delayed
	willQueue
	absent
	yourJob
	refused
	hello // begins a new link
	helloAfterRestart
	turn // from a node to itself: the next upkeep
)

func (m message) hasNumber() bool { return m.kind < hello && m.kind != delayed }

func (m message) String() string {
	owner := string(rune('A' + m.owner))
	name := [...]string{
		"QUEUED at " + owner, "LEASED at " + owner, "back-off at " + owner, "delay",
		"WILLQUEUE to " + [...]string{"retry", "take over", "locate", "audit"}[m.purpose],
		"ABSENT", "YOURJOB", "REFUSED", "hello", "hello after restart", "its turn",
	}[m.kind]
	if m.byClient {
		name += " by a client"
	}
	return fmt.Sprintf("%s #%d", name, m.number)
}

func (w *world) push(from, to int, m message) {
	m.link = uint8(3*from + to)
	m.isDue = false
	at := w.inFlight
	for ; at > 0 && w.network[at-1].link > m.link; at-- {
		w.network[at] = w.network[at-1]
	}
	w.network[at] = m
	w.inFlight++
}

// head returns the position of the next message on a link, or -1.
func (w *world) head(from, to int) int {
	return slices.IndexFunc(w.network[:w.inFlight], func(m message) bool { return int(m.link) == 3*from+to })
}

func (w *world) remove(at int) message {
	m := w.network[at]
	copy(w.network[at:], w.network[at+1:])
	w.inFlight--
	w.network[w.inFlight] = message{}
	return m
}

func (a actor) send(to nodeset.Set, m message) {
	for n := range to.Each {
		if peer := a.indexOf(n); a.peers[n] == linked && !a.world.outage.separates(a.index, peer) {
			a.world.push(a.index, peer, m)
		}
	}
}

// fault is the one thing that goes wrong.
type fault uint8

const (
	noFault fault = iota
	loss          // a link breaks, loses what it has, and is made anew
	restart       // a node is killed, and starts again from its AOF
	cut           // a link fails for a while, or a node is cut off from both others
)

// verdictWithin is how long the others may take to notice that a node was killed. That is longer than backupWait.
const verdictWithin = 1500

// outage is a restart or a cut that has begun.
type outage struct {
	happened   bool
	node, peer uint8 // if they are the same, the node reaches nobody
	lasts      bool
}

func (o *outage) separates(a, b int) bool {
	if !o.lasts || a == b {
		return false
	}
	isPair := func(a, b int) bool { return a == int(o.node) && (b == int(o.peer) || o.node == o.peer) }
	return isPair(a, b) || isPair(b, a)
}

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

// verdict returns what a node will think of a peer that it cannot reach. The third node vouches for a peer that it still reaches.
func (w *world) verdict() peerState {
	if w.outage.node == w.outage.peer {
		return gone
	}
	return distant
}

func (w *world) mayNotice(i int) bool {
	for j := range w.nodes {
		if w.outage.separates(i, j) && !w.nodes[i].down && w.nodes[i].peers[(j-i+3)%3] != w.verdict() {
			return true
		}
	}
	return false
}

func (a actor) noticeOutage() {
	verdict := a.world.verdict()
	for n := range others.Each {
		if a.world.outage.separates(a.index, a.indexOf(n)) {
			a.peers[n] = verdict
		}
	}
	if verdict == gone {
		a.decide(func(d *Decision) { d.OnNodesLost(nodeset.Set{}) })
	}
}

// nextMessage returns when the next message must arrive.
func (w *world) nextMessage() timer {
	switch {
	case w.inFlight == 0:
		return 0
	case slices.ContainsFunc(w.network[:w.inFlight], func(m message) bool { return m.isDue }):
		return after(0)
	}
	return after(tick)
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

// lose empties a link. A lost handover or refusal excuses no duplicate, because no node has the job then.
func (w *world) lose(from, to int) {
	for w.head(from, to) >= 0 {
		kind := w.remove(w.head(from, to)).kind
		w.excused = w.excused || !w.nodes[to].down && kind != yourJob && kind != refused
	}
}

func (w *world) beginOutage(s step) {
	w.outage = outage{happened: true, node: s.node, peer: s.peer, lasts: true}
	if n := &w.nodes[s.node]; s.kind == isKilled {
		w.excused = n.notice.runs() && n.state == jobstate.Leased
		w.verdicts = after(verdictWithin)
		*n = node{down: true, logged: n.logged}
		w.lose(int(s.node), int(s.node))
	} else {
		w.excused = true
	}
	for i := range w.nodes {
		for j := range w.nodes {
			if w.outage.separates(i, j) {
				w.lose(i, j)
			}
			if w.nodes[j].down && i != j {
				w.nodes[i].peers[(j-i+3)%3] = distant // it sees the connection end
			}
		}
	}
}

func (w *world) endOutage(failed actor) {
	restarts := failed.down
	if restarts {
		failed.start()
	}
	for i := range w.nodes {
		for j := range w.nodes {
			switch {
			case !w.outage.separates(i, j):
			case restarts && i == failed.index:
				w.push(i, j, message{kind: helloAfterRestart})
			default:
				w.push(i, j, message{kind: hello})
			}
		}
	}
	w.outage = outage{happened: true}
	w.verdicts = 0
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

// isBlind reports whether a node may have the job for all that another one can know.
func (w *world) isBlind() bool {
	return w.outage.lasts && (w.fault == cut || w.mayNotice(0) || w.mayNotice(1) || w.mayNotice(2))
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

func (w *world) hasDownNode() bool { return w.outage.lasts && w.nodes[w.outage.node].down }

// lowerNumbers lets the lowest number be 1. Only their distances matter, unless a node begins again at 0.
func (w *world) lowerNumbers() {
	lowest := min(w.nodes[0].number, w.nodes[1].number, w.nodes[2].number)
	for _, m := range w.network[:w.inFlight] {
		if m.hasNumber() {
			lowest = min(lowest, m.number)
		}
	}
	for i := range w.nodes {
		w.nodes[i].number -= lowest - 1
	}
	for i, m := range w.network[:w.inFlight] {
		if m.hasNumber() {
			w.network[i].number -= lowest - 1
		}
	}
}

func (w *world) hash() (sum uint64) {
	for _, word := range unsafe.Slice((*uint64)(unsafe.Pointer(w)), unsafe.Sizeof(*w)/8) {
		sum = model.Mix(sum + word + 1)
	}
	return sum
}
