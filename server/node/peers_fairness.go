package node

import (
	"github.com/disqo/disqo/store"
)

// These limits are for one upkeep.
const (
	// earlierMessages is how many NEEDEARLIER the node sends. If it has more busy queues and peers, each queue asks less often.
	earlierMessages = 1000
	// earlierBatches is how often a shard hands over up to store.MostGiven jobs.
	earlierBatches = 200
	// earlierOutbox is how many bytes may wait for a peer that gets more jobs. Copies of new jobs wait behind them.
	earlierOutbox = 2 << 20
)

// keepOrder asks the peers for jobs that come before those that consumers get here, and serves their requests.
func (n *Node) keepOrder() {
	var busy []*shard
	for i := range n.shards {
		n.shards[i].read(func(s *store.Shard) {
			if s.HasFairnessWork() {
				busy = append(busy, &n.shards[i])
			}
		})
	}
	if len(busy) == 0 {
		return
	}
	peers := n.peers.view.Load().Linked
	for _, sh := range busy {
		n.applyUnlogged(sh, func(s *store.Shard, now int64, fx *store.Effects) {
			s.RequestEarlier(now, peers, max(1, earlierMessages/len(busy)), fx)
		})
		for batch, more := 0, true; more && batch < earlierBatches; batch++ {
			err := n.apply(sh, forJobs(store.MostGiven), &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
				more = s.GiveEarlier(now, n.hasRoomForJobs, fx)
			})
			if err != nil {
				return // the log is full; the peers ask again
			}
		}
	}
}

// hasRoomForJobs reports whether few enough bytes wait for a peer.
func (n *Node) hasRoomForJobs(number uint16) bool {
	p := &n.peers
	id := p.index.ID(number)
	return p.links.HasCapacity(id) && p.links.State(id).Outbox < earlierOutbox
}
