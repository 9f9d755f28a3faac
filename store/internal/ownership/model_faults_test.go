package ownership

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/nodeset"
)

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

// lose empties a link. A lost handover or refusal excuses no duplicate, because no node has the job then.
func (w *world) lose(from, to int) {
	for w.head(from, to) >= 0 {
		kind := w.remove(w.head(from, to)).kind
		w.excused = w.excused || !w.nodes[to].down && kind != yourJob && kind != refused
	}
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

// isBlind reports whether a node may have the job for all that another one can know.
func (w *world) isBlind() bool {
	return w.outage.lasts && (w.fault == cut || w.mayNotice(0) || w.mayNotice(1) || w.mayNotice(2))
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
