package queueing

import (
	"github.com/disqo/disqo/server/node/shards"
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

// KeepOrder asks the peers for jobs that come before those that consumers get here, and serves their requests.
func (qs *Queues) KeepOrder() {
	var busy []*shards.Shard
	for _, sh := range qs.shards.All() {
		sh.Read(func(s *store.Shard) {
			if s.HasFairnessWork() {
				busy = append(busy, sh)
			}
		})
	}
	if len(busy) == 0 {
		return
	}
	nodes := qs.peers.View().Linked
	for _, sh := range busy {
		qs.shards.ApplyUnlogged(sh, func(s *store.Shard, now int64, fx *store.Effects) {
			s.RequestEarlier(now, nodes, max(1, earlierMessages/len(busy)), fx)
		})
		for batch, more := 0, true; more && batch < earlierBatches; batch++ {
			err := qs.shards.Apply(sh, shards.ForJobs(store.MostGiven), &shards.AOFPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
				more = s.GiveEarlier(now, qs.hasRoomForJobs, fx)
			})
			if err != nil {
				return // the AOF is full; the peers ask again
			}
		}
	}
}

// hasRoomForJobs reports whether few enough bytes wait for a peer.
func (qs *Queues) hasRoomForJobs(number uint16) bool {
	id := qs.peers.Index.ID(number)
	return qs.peers.Links.HasCapacity(id) && qs.peers.Links.State(id).Outbox < earlierOutbox
}

// RequestJobs asks the peers for jobs that consumers of this node wait for.
func (qs *Queues) RequestJobs() {
	for _, sh := range qs.shards.All() {
		waited := false
		sh.Read(func(s *store.Shard) { waited = s.HasWaiters() })
		if waited {
			qs.shards.ApplyUnlogged(sh,
				func(s *store.Shard, now int64, fx *store.Effects) { s.RequestForWaiters(now, fx) })
		}
	}
}
