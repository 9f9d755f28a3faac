package node

import (
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// A link loses nothing while it lasts. So the store sends each copy once, and again only after a link was replaced
// (store/protocol_sending.go). This file tells it when that has happened, and how busy a link is.

// sessions identifies the two links between this node and a peer. Copies use one, and their confirmations the other.
type sessions struct{ out, in uint64 }

// noteOpen is called when a peer has begun to use a new link to this node. Its hello is too early: until the peer has our
// answer to that, it drops what it would send.
func (n *Node) noteOpen(id store.NodeID, session uint64) {
	p := &n.peers
	p.mu.Lock()
	defer p.mu.Unlock()
	if m := p.members[id]; m != nil {
		m.inSession = session
		p.resumeNeeded.Store(true)
	}
}

// linkWait is how long two nodes may take to make both links after one has learned of the other, in milliseconds.
const linkWait = 2000

// linking returns the peers that cannot answer yet, but probably will in a moment: they or this node have just started, or have
// lost a link. A peer runs a command that it gets before it has its own link to this node, but drops the answer.
func (n *Node) linking(now int64) store.Set {
	p := &n.peers
	p.mu.Lock()
	defer p.mu.Unlock()
	v := p.view.Load()
	linking := v.Unheard.And(working(v))
	for id, m := range p.members {
		if now >= max(m.timeoutFrom, m.heardAt)+linkWait {
			continue
		}
		if peer, _ := p.senders.Load().Get(id); !working(v).Has(m.number) || !m.hasOpened(peer.session.Load()) {
			linking = linking.With(m.number)
		}
	}
	return linking.Minus(v.Gone).Minus(v.Outdated)
}

// hasOpened reports whether a peer has begun to use its latest link to this node. session is 0 if none is known.
func (m *member) hasOpened(session uint64) bool {
	if m.heardAt == 0 { // a link that is older than the member is known only from its messages
		return session != 0
	}
	return session == m.inSession
}

// resendCopies lets the shards repeat the copies that may have been lost with a link, or whose confirmation may.
func (n *Node) resendCopies() {
	p := &n.peers
	var replaced store.Set
	p.mu.Lock()
	for _, m := range p.members {
		if current := (sessions{m.session, m.inSession}); current.out != 0 && current != m.copiedOver {
			m.copiedOver, replaced = current, replaced.With(m.number)
		}
	}
	p.mu.Unlock()
	if replaced.Empty() {
		return
	}
	p.catchUp.keys.served = p.catchUp.keys.served.Minus(replaced)
	for i := range n.shards {
		for pos := int64(0); pos >= 0; {
			n.applyUnlogged(&n.shards[i], func(s *store.Shard, now int64, _ *store.Effects) {
				pos = s.ResendCopies(now, pos, resumeBatch, replaced)
			})
		}
	}
}

// linkLoad implements store.Links. It takes no lock of a shard.
type linkLoad struct{ node *Node }

// Room implements store.Links.
func (l linkLoad) Room(peer uint16) int {
	p := &l.node.peers
	return p.links.Room(p.index.ID(peer))
}

// Lag implements store.Links.
func (l linkLoad) Lag(peer uint16) (ms int64, up bool) {
	p := &l.node.peers
	link := p.links.State(p.index.ID(peer))
	if ms = link.RTT.Milliseconds(); link.PingSent != 0 {
		ms = max(ms, l.node.clock.Now()-link.PingSent)
	}
	return ms, link.Up
}

// TakesBodiless implements store.Links.
func (l linkLoad) TakesBodiless(peer uint16) bool {
	p := &l.node.peers
	return knows(p.links.State(p.index.ID(peer)), wire.KindSurvey)
}

// haveRoom reports whether bulk may follow to all of some peers. It waits for none that does not answer.
func (n *Node) haveRoom(peers store.Set) bool {
	for peer := range peers.And(n.peers.view.Load().Linked).Each {
		if (linkLoad{n}).Room(peer) <= 0 {
			return false
		}
	}
	return true
}

// linksAreFull reports whether there are peers that take copies, but no link to one of them has room for more.
func (n *Node) linksAreFull() bool {
	v := n.peers.view.Load()
	takers := v.Linked.Minus(v.Full)
	for peer := range takers.Each {
		if (linkLoad{n}).Room(peer) > 0 {
			return false
		}
	}
	return !takers.Empty()
}
