package node

import (
	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/server/stats"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// ClusterStats returns what the node knows about the queues of its cluster.
func (n *Node) ClusterStats() *stats.Cluster { return n.stats }

// shareStats is the upkeep of the statistics.
func (n *Node) shareStats() {
	if n.hasUpkeep() {
		n.stats.Share()
	} else { // there may be no further call
		n.stats.Reset()
	}
}

// statsNode implements stats.Node, which documents the methods.
type statsNode struct{ *Node }

func (n statsNode) Members() (self stats.Member, peers []stats.Member) {
	self, p := stats.Member{ID: nodeID(n.ID()), Leaving: n.Leaving()}, &n.peers
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, m := range p.members {
		if st := p.links.State(id); st.Up && !m.suspect {
			peers = append(peers, stats.Member{ID: id, Session: st.Session, Leaving: m.Leaving})
		}
	}
	return self, peers
}

func (n statsNode) SetCountingPeers(peers []stats.Member) {
	var others store.Set
	for _, m := range peers {
		if number, ok := n.peers.index.Find(m.ID); ok {
			others = others.With(number)
		}
	}
	for i := range n.shards {
		for pos := int64(0); pos >= 0; {
			n.applyUnlogged(&n.shards[i], func(s *store.Shard, _ int64, _ *store.Effects) {
				pos = s.CountDeadWith(others, pos, forgetBatch)
			})
		}
	}
}

func (n statsNode) NumQueues() int64 { return n.queues.taken.Load() }

func (n statsNode) EachQueue(yield func(store.QueueStat)) {
	n.ScanQueues(0, -1, true, func(st store.QueueStat) bool {
		yield(st)
		return true
	})
}

func (n statsNode) OneQueue(name []byte) (st store.QueueStat, ok bool) {
	n.byQueue(name).read(func(s *store.Shard) { st, ok = s.Stat(n.clock.Now(), name, true) })
	return st, ok
}

func (n statsNode) Send(to store.NodeID, payload []byte) {
	frame := replication.AppendFrame(make([]byte, 0, replication.FrameOverhead+len(payload)), byte(wire.KindStats), func(dst []byte) []byte {
		return append(dst, payload...)
	})
	n.peers.links.Post(to, frame, nil)
}
