package node

import (
	"cmp"
	"encoding/hex"
	"net"
	"time"

	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// slowPing is how long a peer may take to answer a ping before the node prefers other peers, in milliseconds.
const slowPing = 1000

// updateView finds out which peers can be reached. The shards use the result from their next change on.
func (n *Node) updateView() {
	if n.peers.links != nil {
		n.readLinks()
		n.renewLookups()
	}
}

// readLinks makes a new view from the state of the links, and from what the peers have said about the leader.
func (n *Node) readLinks() {
	p := &n.peers
	p.mu.Lock()
	now, old := n.clock.Now(), p.view.Load()
	v := n.viewOfLinks(now, old)
	changed := n.elect(now, old, v)
	p.takeover.noteView(old, v)
	p.view.Store(v)
	n.tellPeers(now)
	p.mu.Unlock()
	if changed {
		n.workSoon()
		n.lead.onChange()
	}
}

// viewOfLinks returns a view without the result of the election. The caller holds peers.mu.
func (n *Node) viewOfLinks(now int64, old *store.View) *store.View {
	p := &n.peers
	timeout := p.bus.Timeout().Milliseconds()
	v := &store.View{Complete: n.complete.Load(), Leaving: n.Leaving(), Ending: n.ending.Load()}
	if now-p.viewTime > timeout/2 {
		// This process did not run for a while, so it could not hear its peers. Start their timeouts again.
		for _, m := range p.members {
			m.timeoutFrom = now
			if m.failedAt != 0 {
				m.failedAt = now
			}
		}
	}
	p.viewTime = now
	var known, reachable, linked, leavers, congested, full, lost []uint16
	var asked lookupPeers
	for id, m := range p.members {
		st := p.links.State(id)
		m.link = st
		m.suspect = now-max(st.Pong, m.timeoutFrom) > timeout
		known = append(known, m.number)
		if (st.Refused || m.suspect) && now-m.heardAt > relinkTime {
			v.Gone = v.Gone.With(m.number)
		}
		if st.Session != m.session {
			m.session, m.away, m.lead.relinked = st.Session, true, true
			p.relinked = append(p.relinked, m.number)
			p.resumeNeeded.Store(true)
		}
		if p.noteFailure(m, now, &st); m.lost {
			lost = append(lost, m.number)
		}
		if st.Up {
			if !knows(st, wire.KindCommand) {
				v.Outdated = v.Outdated.With(m.number)
			}
			if m.startID != 0 && st.Boot != m.startID {
				p.restarted = append(p.restarted, m.number)
				p.resumeNeeded.Store(true)
			}
			m.startID, m.heardID = st.Boot, cmp.Or(m.heardID, st.Boot)
			if m.heardID != m.startID {
				v.Unheard = v.Unheard.With(m.number)
			}
		}
		pongs := st.Up && (st.PingSent == 0 || now-st.PingSent < slowPing)
		answers := pongs && p.links.HasCapacity(id)
		if pongs && !answers && !m.Failed {
			congested = append(congested, m.number)
		}
		asked.add(m.number, answers)
		if m.Failed || m.Leaving || m.suspect {
			if m.away = true; answers && !m.Failed && !m.suspect {
				leavers = append(leavers, m.number)
			}
			continue
		}
		reachable = append(reachable, m.number)
		if memoryLevel(st.MemoryUsed, st.MemoryMax) > 0 {
			full = append(full, m.number)
		}
		if answers {
			linked = append(linked, m.number)
			if m.away {
				m.away = false
				p.back = append(p.back, m.number)
				p.checkNeeded.Store(true)
			}
		}
	}
	v.Known, v.Reachable, v.Linked = store.SetOf(known...), store.SetOf(reachable...), store.SetOf(linked...)
	v.Leavers, v.Congested = store.SetOf(leavers...), store.SetOf(congested...)
	v.Full, v.Lost = store.SetOf(full...), store.SetOf(lost...)
	if !v.Linked.Minus(v.Full).In(old.Linked.Minus(old.Full)) {
		p.resumeNeeded.Store(true)
	}
	if v.Zones = p.zones(); !sameZones(v.Zones, old.Zones) {
		p.checkNeeded.Store(true)
	}
	n.lookups.setPeers(asked)
	return v
}

// noteFailure notes whether a peer is lost.
func (p *peers) noteFailure(m *member, now int64, st *replication.LinkState) {
	after := p.lostAfter.Load()
	switch {
	case st.Up && !m.Failed:
		if m.lost {
			p.returned = append(p.returned, m.number)
		}
		m.failedAt, m.lost = 0, false
	case m.failedAt == 0 && (m.Failed || m.suspect):
		m.failedAt = now
	case m.failedAt != 0 && !m.lost && after > 0 && now-m.failedAt >= after:
		m.lost = true
		p.checkNeeded.Store(true)
	}
}

// Reachable returns how many peers could hold a copy of a job.
func (n *Node) Reachable() int { return n.peers.view.Load().Reachable.Len() }

// Size returns how many nodes the cluster has. It counts this node and dead ones, too.
func (n *Node) Size() int { return int(n.peers.size.Load()) }

// Names returns the ids of the nodes in a set.
func (n *Node) Names(set store.Set) []string {
	names := make([]string, 0, set.Len())
	set.Each(func(number uint16) bool {
		id := n.peers.index.ID(number)
		names = append(names, hex.EncodeToString(id[:]))
		return true
	})
	return names
}

// PeerState is what a node knows about the link to a peer. Times are milliseconds of the node's clock.
type PeerState struct {
	Linked   bool
	Suspect  bool  // the peer has been silent for longer than the timeout
	PingSent int64 // when the oldest ping without an answer was sent, 0 if there is none
	Pong     int64 // when the last answer came, 0 if there was none
	RTT      time.Duration
	Outbox   int // bytes that wait to be sent

	MemoryUsed, MemoryMax int64 // bytes, as the peer said last; MemoryMax is 0 if it has no limit or did not say
}

// PeerState returns what is known about the link to a peer.
func (n *Node) PeerState(id string) (st PeerState) {
	p := &n.peers
	if p.links == nil {
		return st
	}
	l := p.links.State(nodeID(id))
	st = PeerState{
		Linked: l.Up, PingSent: l.PingSent, Pong: l.Pong, RTT: l.RTT, Outbox: l.Outbox,
		MemoryUsed: l.MemoryUsed, MemoryMax: l.MemoryMax,
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if m := p.members[nodeID(id)]; m != nil {
		st.Suspect = m.suspect
	}
	return st
}

// LinkStats returns how many messages and bytes the links have sent and received.
func (n *Node) LinkStats() (sent, received, bytesSent, bytesReceived int64) {
	if n.peers.links == nil {
		return 0, 0, 0, 0
	}
	return n.peers.links.Stats()
}

// maxLinkWait limits how long SettleLinks waits until all messages are sent.
const maxLinkWait = 500 * time.Millisecond

// SettleLinks waits until all messages to peers are sent and read, but at most one and a half seconds.
func (n *Node) SettleLinks() {
	p := &n.peers
	if p.links == nil {
		return
	}
	for end := time.Now().Add(maxLinkWait); time.Now().Before(end); time.Sleep(time.Millisecond) {
		waiting := 0
		for id := range p.senders.Load().All {
			waiting += p.links.State(id).Outbox
		}
		if waiting == 0 {
			break
		}
	}
	n.RenewLinks(func(net.Conn) bool { return true }) // connections end when everything is read
}

// knows reports whether the peer of a link understands messages of a kind. Every peer knows those up to wire.CommonKinds.
func knows(peer replication.LinkState, kind wire.Kind) bool { return peer.Kinds >= uint8(kind) }

// knowing returns those of some peers that understand a kind of message.
func (n *Node) knowing(peers store.Set, kind wire.Kind) (know store.Set) {
	p := &n.peers
	peers.Each(func(number uint16) bool {
		if knows(p.links.State(p.index.ID(number)), kind) {
			know = know.With(number)
		}
		return true
	})
	return know
}
