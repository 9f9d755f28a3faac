package ownership

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// This file stands in for package protocol: it describes the job, carries out the actions, and keeps the timers.

// The clock of the model stands still. When time passes, all stored times move back instead, so states that differ only in their age are equal.
const (
	now   = 1_000_000
	retry = 10_000

	tick        = 125  // the longest delay of a message, and of AnnounceSoon; a round trip just fits into AskAllBefore
	backupWait  = 1000 // of JoinBackupLine
	locateEvery = 1000
)

// Times that are far away do not move while messages go back and forth. So clocks that began within the same moments end together, which is
// the hardest case, and the model need not tell all their small differences apart.
const farAway = RejoinTime + AskOwnerBefore

// aged returns how much of a time is left when so many milliseconds have passed.
func aged(left, ms unit.Millis) unit.Millis {
	if left > farAway && ms <= farAway {
		return left
	}
	return max(0, left-ms)
}

// timer has the milliseconds until it fires, plus one. Zero is a timer that does not run.
type timer int16

func after(ms unit.Millis) timer { return timer(ms + 1) }

func (t timer) runs() bool { return t != 0 }

func (t timer) left() unit.Millis { return unit.Millis(t - 1) }

// node is one of the three holders.
type node struct {
	Knowledge
	due    unit.Millis
	logged logRecord
	counts wire.Counts

	notice  timer // AnnounceSoon
	backup  timer // JoinBackupLine
	silence timer // AwaitSilence
	locate  timer // KeepLocating
	rejoin  timer

	state     jobstate.State
	noticeOf  jobstate.State
	searching bool
	denied    uint8        // a bit for each node number
	peers     [3]peerState // by node number
	down      bool
	_         [2]byte
}

// logRecord is what the AOF has.
type logRecord struct {
	counts wire.Counts
	left   int16 // milliseconds until the job is due
	state  jobstate.State
	_      byte
}

// peerState is what a node thinks of another one.
type peerState uint8

const (
	linked peerState = iota
	distant
	gone
)

// views has the view for the states of peers 1 and 2.
var views = func() (all [3][3]model.View) {
	for first := range all {
		for second := range all[first] {
			v := &all[first][second]
			for i, st := range []peerState{peerState(first), peerState(second)} {
				peer := nodeset.Node(i + 1)
				v.Known = v.Known.With(peer)
				switch st {
				case linked:
					v.Connected = v.Connected.With(peer)
				case distant:
					v.Distant = v.Distant.With(peer)
				case gone:
					v.Gone = v.Gone.With(peer)
				}
			}
			v.Ready = v.Connected
			v.Reachable = v.Known.Minus(v.Gone)
		}
	}
	return all
}()

// luck has what chance decides for one node, during a whole exploration.
type luck struct {
	ids    [3]nodeset.ID // by node number; they decide ties, and who is the first successor
	jitter unit.Millis
}

func (l *luck) ID(n nodeset.Node) nodeset.ID { return l.ids[n] }

func (l *luck) Number(nodeset.ID) (nodeset.Node, bool) { panic("the rules need no numbers") }

func (l *luck) Jitter() unit.Millis { return l.jitter }

// Random makes each first question go to the owner alone.
func (l *luck) Random() uint64 { return 1 }

// actor is a node while it handles an event. Each node calls itself 0, the next one 1, and the one after that 2.
type actor struct {
	*node
	world *world
	luck  *luck
	index int
}

func (a actor) indexOf(n nodeset.Node) int { return (a.index + int(n)) % 3 }

func (a actor) numberOf(index int) nodeset.Node { return nodeset.Node((index - a.index + 3) % 3) }

var (
	jobID  jobid.ID
	others = nodeset.Of(1, 2)
)

func (a actor) decision() *Decision {
	d := &Decision{
		Node:   Node{Now: now, View: &views[a.peers[1]][a.peers[2]], IDs: a.luck, Chance: a.luck, Rejoining: a.rejoin.runs()},
		Job:    Job{ID: &jobID, Retry: retry, Others: others, Counts: a.counts, HasDelay: a.world.hasDelay, CanBackOff: true},
		Record: Record{Knowledge: a.Knowledge, State: a.state, Due: a.due},
	}
	d.Search = Search{Open: a.searching, Denied: nodeset.FromParts(uint64(a.denied), nil)}
	return d
}

// decide applies an event.
func (a actor) decide(event func(*Decision)) { a.decideOn(message{}, event) }

// decideOn applies the event that a message causes.
func (a actor) decideOn(m message, event func(*Decision)) {
	d := a.decision()
	event(d)
	denied, _ := d.Search.Denied.Parts()
	a.Knowledge = d.Knowledge
	a.state = d.State
	a.due = d.Due
	a.searching = d.Search.Open
	a.denied = uint8(denied)
	a.counts = wire.Counts{Nacks: max(a.counts.Nacks, m.counts.Nacks), Redeliveries: max(a.counts.Redeliveries, m.counts.Redeliveries)}
	for _, do := range d.Actions {
		a.act(do, m)
	}
}

func (a actor) act(do Action, cause message) {
	switch do.Verb {
	case Ask:
		a.world.excused = a.world.excused || a.missesRunningPeer() && do.Purpose == ToTakeOver
		a.send(do.To, message{kind: willQueue, number: do.Number, purpose: do.Purpose})
	case Announce:
		a.announce(do.To)
	case AnnounceSoon:
		a.announceSoon()
	case Promise:
		a.send(do.To, a.announcement(nodeset.Self, jobstate.Queued, retry))
	case Relay:
		st := jobstate.Queued
		if a.location == OnLease {
			st = max(jobstate.Leased, a.state&^jobstate.AtOwner)
		}
		a.send(do.To, a.announcement(a.owner, st, a.Until()-now))
	case Remind:
		m := a.announcement(do.To.At(0), jobstate.Queued, do.Left)
		m.number = do.Number
		a.send(do.To, m)
	case Deny:
		a.send(do.To, message{kind: absent, number: a.number})
	case Forward:
		cause.byClient = true
		a.send(do.To, cause)
	case Log, LogAwaited, LogAttributes:
		a.log()
	case Queue:
		a.enqueue(ByTakeover)
	case FallDue:
		a.fallDue()
	case JoinLine:
		a.send(nodeset.Of(nodeset.Self), message{kind: turn})
	case JoinBackupLine:
		a.joinBackupLine()
	case AwaitSilence:
		a.silence = after(AskAllBefore)
	case KeepLocating:
		a.locate = after(locateEvery)
	}
}

// missesRunningPeer reports whether a node has started that this one has no link to yet.
func (a actor) missesRunningPeer() bool {
	for n := range others.Each {
		if a.peers[n] != linked && !a.world.nodes[a.indexOf(n)].down {
			return true
		}
	}
	return false
}

func (a actor) announcement(owner nodeset.Node, st jobstate.State, left unit.Millis) message {
	m := message{kind: queued, owner: uint8(a.indexOf(owner)), number: a.number, left: int16(left), counts: a.counts}
	switch st {
	case jobstate.Queued:
	case jobstate.BackingOff:
		m.kind = backingOff
	default:
		m.kind = leased
		m.counts = wire.Counts{}
	}
	return m
}

func (a actor) announce(to nodeset.Set) {
	switch {
	case a.state == jobstate.Queued:
		a.send(to, a.announcement(nodeset.Self, a.state, retry))
	case a.state.In(jobstate.AnyBusy) && a.due > now:
		a.send(to, a.announcement(nodeset.Self, a.state, a.due-now))
	case a.state == jobstate.Delayed:
		a.send(to, message{kind: delayed, adopted: a.IsAdopted(a.state)})
	}
}

func (a actor) announceSoon() {
	a.notice = after(tick)
	a.noticeOf = a.state
}

// log records the job. A record does not tell the states of a copy apart unless it is leased, and has an adopted lease as a copy.
func (a actor) log() {
	st := a.state
	switch {
	case st.In(jobstate.AnyBusy) && a.IsAdopted(st):
		st |= jobstate.AtOwner
	case st.In(jobstate.AnyStandby) && !st.In(jobstate.AnyLease):
		st = jobstate.CopyQueued
	}
	a.logged = logRecord{left: int16(a.due - now), counts: a.counts, state: st}
}

func (a actor) fallDue() {
	if a.IsUndelivered() {
		a.enqueue(ByTakeover)
	} else {
		a.enqueue(ByTimer)
	}
}

func (a actor) enqueue(why Cause) {
	switch {
	case why == ByNack:
		a.counts.Nacks++
	case why == ByTimer && a.state != jobstate.Delayed && a.state != jobstate.BackingOff:
		a.counts.Redeliveries++
	}
	urgency := a.BeforeQueued(Requeue{Cause: why, From: a.state, QueuedBefore: a.counts != wire.Counts{}})
	a.OnQueued()
	a.state = jobstate.Queued
	a.due = now + retry
	a.log()
	switch urgency {
	case AtOnce:
		m := a.announcement(nodeset.Self, a.state, retry)
		m.byClient = why.IsCommand()
		a.send(others, m)
	case Soon:
		a.announceSoon()
	}
}

func (a actor) joinBackupLine() {
	if !a.backup.runs() {
		a.backup = after(backupWait)
	}
}

// takeTurn is called when the job is the first in its line. A node that has just started takes nothing over.
func (a actor) takeTurn(first bool) {
	switch {
	case !a.IsInLine():
	case a.rejoin.runs():
		a.backup = a.rejoin
	case first && a.decision().OwnerMayBeBack():
		a.joinBackupLine()
	default:
		a.decide((*Decision).OnTurn)
	}
}

// receive handles a message. refuses is the answer to a handover.
func (a actor) receive(from nodeset.Node, m message, refuses bool) {
	switch m.kind {
	case queued, leased, backingOff:
		a.hear(from, m)
	case delayed:
		a.decide(func(d *Decision) { d.OnDelayed(from, m.adopted) })
	case willQueue:
		a.decide(func(d *Decision) { d.OnQuestion(Question{From: from, Number: m.number, Purpose: m.purpose}) })
	case absent:
		a.decide(func(d *Decision) { d.OnAbsent(from, m.number, false) })
	case yourJob:
		a.takeOrRefuse(from, m, refuses)
	case refused:
		var queue bool
		a.decide(func(d *Decision) { queue = d.OnRefusal(Refusal{From: from, Handover: m.handover, Number: m.number}) })
		if queue {
			a.enqueue(ByHandover)
		}
	case hello, helloAfterRestart:
		a.link(from, m.kind == helloAfterRestart)
	case turn:
		a.takeTurn(true)
	}
}

func (a actor) hear(from nodeset.Node, m message) {
	heard := Announcement{
		From: from, Owner: a.numberOf(int(m.owner)), Location: OnLease, Number: m.number, Left: unit.Millis(m.left), Counts: m.counts,
		ByClient: m.byClient, BackingOff: m.kind == backingOff,
	}
	if m.kind == queued {
		heard.Location = InQueue
	}
	if heard.Owner == nodeset.Self {
		a.decide(func(d *Decision) { d.OnReminder(heard) })
	} else {
		a.decideOn(m, func(d *Decision) { d.OnAnnouncement(heard) })
	}
}

func (a actor) takeOrRefuse(giver nodeset.Node, m message, refuses bool) {
	if refuses {
		a.send(nodeset.Of(giver), message{kind: refused, number: m.number, handover: m.handover})
		a.decideOn(m, func(d *Decision) { d.OnAnnouncement(BackAtGiver(giver, m.number, retry, m.counts)) })
		return
	}
	queue := false
	a.decideOn(m, func(d *Decision) { queue = d.OnHandover(giver, m.number) })
	if queue {
		a.enqueue(ByHandover)
	}
}

// link is called when the link to a peer is new.
func (a actor) link(peer nodeset.Node, restarted bool) {
	a.peers[peer] = linked
	if restarted {
		a.decide(func(d *Decision) { d.OnNodesLost(nodeset.Of(peer)) })
	}
	a.announce(nodeset.Of(peer))
	a.decide(func(d *Decision) { d.OnNewLink(nodeset.Of(peer)) })
	if a.locate.runs() {
		a.locate = after(0)
	}
}

// start reads the AOF.
func (a actor) start() {
	r := a.logged
	*a.node = node{state: r.state, due: now + unit.Millis(r.left), counts: r.counts, logged: r, rejoin: after(RejoinTime), locate: after(locateEvery)}
	a.peers = [3]peerState{1: distant, 2: distant}
	a.Knowledge = OfOwnJob(r.state)
	a.OnReplay(r.state.In(jobstate.AnyBusy))
	if r.state == jobstate.Queued {
		a.state = jobstate.SetAside
	}
	a.decide(func(d *Decision) {
		d.OnRestart(Recorded{Queued: r.state == jobstate.Queued, MayBeDelayed: a.world.hasDelay})
	})
}

// clock returns the timer of the job itself.
func (n *node) clock() timer {
	at := n.WakeTime(n.due)
	if n.state == jobstate.CopyDelayed {
		at = DelayEnd(n.due, retry)
	}
	if n.down || n.state == jobstate.Queued || at == model.MaxTime {
		return 0
	}
	return after(max(0, at-now))
}

// nextTimer returns the earliest timer of a node.
func (n *node) nextTimer() timer {
	return earliest(n.clock(), n.notice, n.backup, n.silence, n.locate, n.rejoin)
}

func earliest(timers ...timer) (first timer) {
	for _, t := range timers {
		if t.runs() && (!first.runs() || t < first) {
			first = t
		}
	}
	return first
}

// fire handles the first timer that is due.
func (a actor) fire() {
	switch after(0) {
	case a.rejoin:
		a.rejoin = 0
	case a.notice:
		a.notice = 0
		if a.state == a.noticeOf {
			a.announce(others)
		}
		a.noticeOf = 0
	case a.locate:
		a.locate = 0
		a.decide((*Decision).OnLocateRound)
	case a.silence:
		a.silence = 0
		a.decide(func(d *Decision) { d.OnSilence(now - AskAllBefore + AskOwnerBefore) })
	case a.backup:
		a.backup = 0
		a.takeTurn(false)
	default:
		a.decide((*Decision).OnTimer)
	}
}

// age lets time pass. All times in the past are alike.
func (n *node) age(ms unit.Millis) {
	if n.state == jobstate.CopyDelayed {
		left := DelayEnd(n.due, retry) - now
		n.due -= left - aged(left, ms)
	} else {
		n.due = now + aged(n.due-now, ms)
	}
	n.logged.left = int16(aged(unit.Millis(n.logged.left), ms))
	if left := aged(n.Until()-now, ms); left > 0 {
		n.until = pack(now + left)
	} else {
		n.until = pack(0)
	}
	if !n.IsInLine() {
		n.backup = 0
	}
	for _, t := range []*timer{&n.notice, &n.backup, &n.silence, &n.locate, &n.rejoin} {
		t.age(ms)
	}
}

func (t *timer) age(ms unit.Millis) {
	if t.runs() {
		*t = after(aged(t.left(), ms))
	}
}
