package replication

import (
	"time"

	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// LinkState describes the outbound link to a peer.
type LinkState struct {
	Up       bool          // there is an established link, and the peer is not silent for lack of its own
	PingSent unit.Millis   // ms: oldest ping or dial that is still unanswered, 0 if there is none
	Pong     unit.Millis   // ms: last answer of the peer (see link_oneway.go), 0 if there was none
	HeardAt  unit.Millis   // ms: when the peer's own link last brought something, 0 without a link
	RTT      time.Duration // of the last answer
	Outbox   int           // bytes that wait to be sent
	Delayed  bool          // the peer is behind with reading bulk, although the window may have room
	Session  uint64        // identifies the link; the peer's Receive gets the same number. 0 without a link
	Boot     uint64        // identifies the peer's process, see Hello; 0 without a link
	Kinds    uint8         // from the hello of the latest link, which may have ended; 0 if there was none

	// Refused says that the peer's process seems to be gone: a dial was refused, a proxy hung up, or another node answered. It stays
	// true until a link works in either direction.
	Refused bool
	// ClosedAt is when the peer's machine has closed a link in order, as it does when the process ends. A firewall only drops or resets
	// connections. It is 0 again once a dial reaches a process of the peer, or does not reach its machine.
	ClosedAt unit.Millis
	// Unfit says that the peer runs, but cannot work with this node: it declines links, or they work in only one direction.
	Unfit bool

	MemoryUsed, MemoryMax int64 // bytes, from the peer's last ping; MemoryMax is 0 if there is no limit or the peer has not reported it
}

// State returns the state of the link to a peer. If the node is not a peer, it returns the zero value.
func (l *Links) State(id nodeset.ID) LinkState {
	p := l.peer(id)
	if p == nil {
		return LinkState{}
	}
	p.mu.Lock()
	s := LinkState{PingSent: p.unansweredSince, Pong: p.lastPong, RTT: p.rtt, MemoryUsed: p.memoryUsed, MemoryMax: p.memoryMax}
	s.Unfit = p.declined.Load() || p.isOneWay()
	oneWay := p.silent && p.uncounted.Load()
	p.mu.Unlock()
	if k := p.link.Load(); k != nil && !oneWay {
		s.Up = true
		s.HeardAt = min(unit.Millis(p.inboundAt.Load()), l.o.Now())
		s.Session = k.session
		s.Outbox = int(k.out.size())
		s.Boot = k.boot
		s.Delayed = k.out.isDelayed()
	} else {
		s.Refused = p.refused.Load()
		s.ClosedAt = unit.Millis(p.closedAt.Load())
	}
	s.Kinds = uint8(p.kinds.Load())
	return s
}

// Post copies frames into the outbox of a peer. frames must be whole frames, made by AppendFrame.
//
// If wait is nil, the frames may be sent at once. Otherwise they are sent after wait.Wait has returned. Frames with a
// Waiter keep their order, and so do frames without one. A frame with a Waiter never overtakes a frame that was
// posted before it.
//
// Post returns false if it has kept nothing. Then there is no established link, or the outbox was full, which closes
// the link. Even if Post returns true, the frames may get lost: when a link fails, its outbox is dropped.
//
// Post takes only the outbox's own lock, which is never held for long. So it may be called while a shard's lock is
// held.
func (l *Links) Post(to nodeset.ID, frames []byte, wait LogWait) bool {
	k := l.link(to)
	return k != nil && k.out.post(frames, wait)
}

// PostBatched queues frames that no client waits for, and reports whether the link has taken them. On a busy link they may wait
// for batchTime, so that many share a write.
func (l *Links) PostBatched(to nodeset.ID, frames []byte, wait LogWait) bool {
	k := l.link(to)
	return k != nil && k.out.postBatched(frames, wait)
}

// HasCapacity reports whether the outbox of a peer is less than half full. Without a link, it returns false.
func (l *Links) HasCapacity(to nodeset.ID) bool {
	k := l.link(to)
	return k != nil && k.out.hasCapacity()
}

// Room returns how many bytes of bulk may be posted to a peer now; see outbox_window.go. It is 0 or less if the link is busy, or
// if there is none. Like Post, it may be called while a shard's lock is held.
func (l *Links) Room(to nodeset.ID) int {
	k := l.link(to)
	if k == nil {
		return 0
	}
	return int(k.out.room())
}

// link returns the established link to a peer, or nil.
func (l *Links) link(to nodeset.ID) *link {
	if p := l.peer(to); p != nil {
		return p.link.Load()
	}
	return nil
}
