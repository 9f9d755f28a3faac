package ownership

import (
	"fmt"
	"slices"

	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// The messages of the model have only what the rules read.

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
