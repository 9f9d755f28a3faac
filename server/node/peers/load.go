package peers

import (
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// BulkBacklog is how many bytes may wait in an outbox before work that is not urgent pauses.
const BulkBacklog = 2 << 20

// Backlogged reports whether so much waits for the link to a peer that further bulk must wait. It takes no lock of a shard.
func (p *Peers) Backlogged(peer nodeset.Node) bool {
	id := p.Index.ID(peer)
	link := p.Links.State(id)
	congested := link.Up && !p.Links.HasCapacity(id)
	return link.Outbox > BulkBacklog || congested
}

// Outboxes returns the most bytes that wait for a peer, and whether all outboxes are less than half full.
func (p *Peers) Outboxes() (backlog int, capacity bool) {
	capacity = true
	for id := range p.senders.Load().All {
		if st := p.Links.State(id); st.Up {
			backlog = max(backlog, st.Outbox)
			capacity = capacity && p.Links.HasCapacity(id)
		}
	}
	return backlog, capacity
}

// largeOverdraft is by how many bytes bulk that clients wait for may exceed the room of a link. So a burst on an idle link need not wait.
const largeOverdraft = 1 << 20

// TakesLarge reports whether a large message that a client waits for may follow on the link to a peer.
func (p *Peers) TakesLarge(peer nodeset.Node) bool { return Load{p}.Room(peer) > -largeOverdraft }

// Load has the part of model.Links that the links answer. It takes no lock of a shard.
type Load struct{ Peers *Peers }

// Room implements model.Links.
func (l Load) Room(peer nodeset.Node) int {
	return l.Peers.Links.Room(l.Peers.Index.ID(peer))
}

// Lag implements model.Links.
func (l Load) Lag(peer nodeset.Node) (ms unit.Millis, up bool) {
	link := l.Peers.Link(peer)
	ms = unit.Millis(link.RTT.Milliseconds())
	if link.PingSent != 0 {
		ms = max(ms, l.Peers.clock.Now()-link.PingSent)
	}
	return ms, link.Up
}

// Silence implements model.Links.
func (l Load) Silence(peer nodeset.Node) unit.Millis {
	return max(0, l.Peers.clock.Now()-l.Peers.Link(peer).HeardAt)
}

// HaveRoom reports whether bulk may follow to all of some peers. It waits for none that does not answer.
func (p *Peers) HaveRoom(peers nodeset.Set) bool {
	for peer := range peers.And(p.view.Load().Available()).Each {
		if (Load{p}).Room(peer) <= 0 {
			return false
		}
	}
	return true
}

// AreDelayed reports whether more bulk would hold up commands and replies on the link to one of some peers.
func (p *Peers) AreDelayed(peers nodeset.Set) bool {
	for peer := range peers.Each {
		if !p.HaveRoom(nodeset.Of(peer)) || p.Link(peer).Delayed {
			return true
		}
	}
	return false
}

// LinksAreFull reports whether there are peers that take copies, but no link to one of them has room for more.
func (p *Peers) LinksAreFull() bool {
	v := p.view.Load()
	takers := v.Available().Minus(v.Full)
	for peer := range takers.Each {
		if (Load{p}).Room(peer) > 0 {
			return false
		}
	}
	return !takers.Empty()
}

// WithoutLeavers is a value of the argument withLeavers.
const WithoutLeavers = false

// Capacity reports whether there is a linked peer that may take jobs, and whether the outboxes of all such peers
// have space. withLeavers includes the peers that leave: they take no jobs, but deliver their copies, so they must hear of leases.
func (p *Peers) Capacity(withLeavers bool) (anyPeer, capacity bool) {
	if p.Links == nil {
		return false, false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	capacity = true
	for id, m := range p.members {
		leftOut := m.Leaving && !withLeavers
		if m.Failed || leftOut || m.suspect || !p.Links.State(id).Up {
			continue
		}
		anyPeer = true
		capacity = capacity && p.Links.HasCapacity(id)
	}
	return anyPeer, capacity
}

// Memory levels, in per cent of the limit. Above LowPercent (level 1) a node holds no new jobs. Above fullPercent (level 2) it also
// evicts jobs that can never be delivered again.
const (
	LowPercent  = 75
	fullPercent = 95
)

// MemoryLevel returns the level of a node that uses so many bytes. A node and its peers must agree on it.
func MemoryLevel(bytes, limit int64) int {
	switch used := float64(bytes) * 100; {
	case limit <= 0:
	case used > fullPercent*float64(limit):
		return 2
	case used > LowPercent*float64(limit):
		return 1
	}
	return 0
}
