package sim

import (
	"slices"

	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// dial connects after some time, and tries again until it succeeds. It replaces an earlier attempt.
func (l *link) dial(after unit.Millis) {
	l.dials++
	dial := l.dials
	l.from.in(after, func() {
		s := l.from.s
		if l.up || l.removed || l.dials != dial {
			return
		}
		took := l.latency() + l.latency()
		if s.net.unreachableSince(l.from, l.to) <= s.now {
			if !l.refused && l.isRefused() {
				l.refused = true
				l.links.options.Changed()
			}
			if s.net.isCut(l.from, l.to) {
				l.closedAt = 0
			}
			l.failedDials++
			l.dial(took + min(second, unit.Millis(50)<<min(l.failedDials, 5)) + unit.Millis(s.rng.Int64N(50)))
			return
		}
		l.from.in(took, func() {
			if l.up || l.removed || l.dials != dial {
				return
			}
			if s.net.unreachableSince(l.from, l.to) <= s.now {
				l.dial(0)
				return
			}
			l.up = true
			l.failedDials = 0
			l.refused = false
			l.closedAt = 0
			s.net.sessions++
			l.session = s.net.sessions
			l.toBoot = l.to.boot
			l.noteRelink()
			l.inFlight = 0
			l.lastArrival = s.now
			l.pong = l.from.clock()
			l.links.options.Changed()
			hello := l.links.options.Self()
			hello.Session = l.session
			l.to.on(l.to.boot, func() {
				l.to.links.options.Heard(hello, nil)
				l.dialBack()
			})
		})
	})
}

// dialBack makes the peer connect at once in the other direction too, if it was waiting before its next attempt.
func (l *link) dialBack() {
	if b := l.to.links.to(l.from.id); b != nil && !b.up && b.failedDials > 0 {
		b.failedDials = 0
		b.dial(25)
	}
}

// dial connects a process that has just started to its peers.
func (ls *links) dial() {
	for _, l := range ls.order {
		l.dial(0)
	}
}

// drop closes a connection. Messages on their way are lost.
func (l *link) drop() {
	if !l.up {
		return
	}
	s := l.from.s
	l.pong = l.lastAnswer()
	l.up = false
	l.unsynced = nil
	l.logWaiter = nil
	l.wire = nil
	l.inFlight = 0
	l.stalled = false
	l.stalledUntil = 0
	l.busyUntil = 0
	s.hash.add(uint64(s.now), uint64(l.from.num), uint64(l.to.num), 2)
	if l.from.alive && l.from.links == l.links && !l.removed { // not the link of a process that lost power before
		l.from.in(0, func() { l.links.options.Changed() })
		l.dial(unit.Millis(25 + s.rng.Int64N(25)))
	}
}

// reset closes a connection because of a fault.
func (l *link) reset() {
	s := l.from.s
	s.net.faultsOfLink(l.from.num, l.to.num).note(resetLink, s.now+recoveryTime)
	l.drop()
}

// latency draws how long a message takes, in milliseconds.
func (l *link) latency() unit.Millis {
	s := l.from.s
	w := &s.profile
	ms := unit.Millis(1 + s.rng.Int64N(w.latency))
	if w.loss > 0 && s.rng.IntN(1000) < w.loss {
		ms += 200 // TCP sends it again
	}
	if lag := s.net.extraLatency[[2]int{l.from.num, l.to.num}]; lag > 0 {
		ms += unit.Millis(lag/2 + s.rng.Int64N(lag))
		s.net.faultsOfLink(l.from.num, l.to.num).note(slowLink, s.now+ms+recoveryTime)
	}
	return ms
}

// send sends a frame.
func (l *link) send(data []byte) {
	s := l.from.s
	w := &s.profile
	at := max(s.now+l.transmit(len(data))+l.latency(), l.lastArrival)
	l.lastArrival = at
	if w.loss > 0 && at-s.now >= 150 {
		s.clients.noteLate(l, data, at)
	}
	if w.misdelivered > 0 && s.rng.IntN(1000) < w.misdelivered && mayMisdeliver(data) {
		s.clients.noteMisdelivery(l, data)
		s.net.traffic.misdelivered[messagesIn(data)[0].ID] = true
		l.misdeliver(s.net.copyFrame(data))
		if twice := s.rng.IntN(2) == 0; !twice {
			l.inFlight -= int64(len(data))
			return
		}
	}
	l.wire = append(l.wire, frame{data, at})
	s.events.add(at, l.onArrival)
}

// mayMisdeliver reports whether a frame may be repeated or out of order. TCP does not do that, but the protocol
// tolerates it. At-most-once jobs are an exception: only the order of messages ensures that one node has them. Nor does
// it tolerate it for what nodes tell each other once about their queues.
func mayMisdeliver(data []byte) bool {
	m, err := decodeFrame(data)
	return err == nil && m.ID != jobid.ID{} && !m.ID.AtMostOnce()
}

// frameType returns the type of a frame: the kind of its message, and whether that has tagged fields.
func frameType(data []byte) wire.Kind { return wire.Kind(data[replication.FrameOverhead-1]) }

// frameKind returns the kind of the message in a frame.
func frameKind(data []byte) wire.Kind { return frameType(data).Bare() }

// messagesIn returns the messages in a frame that package wire can read: several if it is a bundle.
func messagesIn(data []byte) []wire.Envelope {
	if frameKind(data) == wire.KindBundle {
		messages, _ := wire.DecodeBundle(data[replication.FrameOverhead:], anyNodes{})
		return messages
	}
	if m, err := decodeFrame(data); err == nil {
		return []wire.Envelope{m}
	}
	return nil
}

// decodeFrame returns the message in a frame. The numbers of nodes in it have no meaning.
func decodeFrame(data []byte) (wire.Envelope, error) {
	return wire.Decode(frameType(data), data[replication.FrameOverhead:], anyNodes{})
}

// anyNodes is a nodeset.Index that need not remember the nodes, because their numbers are not used.
type anyNodes struct{}

func (anyNodes) Number(id nodeset.ID) (nodeset.Node, bool) { return 1 + nodeset.Node(id[0]%63), true }
func (anyNodes) ID(nodeset.Node) nodeset.ID                { return nodeset.ID{} }

const longestMisdelivery = 2 * second

// misdeliver makes a frame arrive at a random time, out of order. Like any other, it is lost only with its connection.
func (l *link) misdeliver(data []byte) {
	s := l.from.s
	session := l.session
	s.in(unit.Millis(1+s.rng.Int64N(longestMisdelivery)), func() {
		if l.up && l.session == session {
			l.wire = slices.Insert(l.wire, 0, frame{data, s.now})
			l.inFlight += int64(len(data))
			l.arrive()
		}
	})
}

// arrive delivers the frames whose time has come.
func (l *link) arrive() {
	s := l.from.s
	for l.up && s.now >= l.stalledUntil && len(l.wire) > 0 && l.wire[0].at <= s.now {
		if _, cut := s.net.cuts[[2]int{l.from.num, l.to.num}]; cut {
			l.stall()
			return
		}
		kind := frameKind(l.wire[0].data)
		b := l.takeBatch()
		if !l.replaced() {
			l.to.on(l.toBoot, b.onReceive)
		}
		if s.net.afterArrival != nil {
			s.net.afterArrival(kind)
		}
	}
}

// takeFrame removes the first frame from the wire.
func (l *link) takeFrame() []byte {
	data := l.wire[0].data
	l.inFlight -= int64(len(data))
	if len(l.wire) == 1 {
		l.wire = l.wire[:0] // keeps the memory for the next frame
	} else {
		l.wire = l.wire[1:]
	}
	return data
}

// continuesRun reports whether the node gets the next frame in one call with some earlier ones. They must be about different jobs,
// because the checks look at a job before and after each of its messages.
func (l *link) continuesRun(run [][]byte) bool {
	s := l.from.s
	kind := frameType(run[0])
	arrived := len(l.wire) > 0 && l.wire[0].at <= s.now
	if !arrived || len(run) == replication.MaxRun || !wire.IsRoutine(kind) || frameType(l.wire[0].data) != kind {
		return false
	}
	jobOf := func(data []byte) *job {
		m, _ := decodeFrame(data) // the node complains about a bad frame
		return s.clients.find(m.ID)
	}
	next := jobOf(l.wire[0].data)
	return next == nil || !slices.ContainsFunc(run, func(data []byte) bool { return jobOf(data) == next })
}

// stall closes the connection if nothing arrives for stallTimeout.
func (l *link) stall() {
	if l.stalled {
		return
	}
	l.stalled = true
	session := l.session
	l.from.s.in(stallTimeout, func() {
		if l.up && l.session == session && l.stalled {
			l.drop()
		}
	})
}

// endStall continues after a cut, when TCP sends the next time.
func (l *link) endStall() {
	s := l.from.s
	if !l.stalled {
		return
	}
	l.stalled = false
	l.stalledUntil = s.now + unit.Millis(s.rng.Int64N(second))
	s.events.add(l.stalledUntil, l.onArrival)
}

// watchCopies calls receive once, inside of clients.watchCopy for each frame.
func (l *link) watchCopies(run [][]byte, receive func()) {
	if len(run) == 0 {
		receive()
		return
	}
	last := len(run) - 1
	l.from.s.clients.watchCopy(l.to, run[last], func() { l.watchCopies(run[:last], receive) })
}

// replaced reports whether the sender has restarted and connected again. A real node closes the old connection then,
// before it reads from the new one.
func (l *link) replaced() bool {
	if l.from.links == nil || l.from.links == l.links {
		return false
	}
	next := l.from.links.to(l.to.id)
	return next != nil && next.session > 0
}
