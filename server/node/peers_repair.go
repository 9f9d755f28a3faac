package node

import (
	"math"
	"time"

	"github.com/disqo/disqo/store"
)

// If a peer is lost, the nodes that hold copies of its jobs make new ones on other nodes. Package store decides which;
// this file says when, and how fast.

const (
	repairBatch   = 256         // positions that are visited before the shard's lock is released for a moment
	repairPerTurn = 16          // batches of one upkeep
	lostAfter     = time.Minute // see SetRepair
	repairRate    = 20 << 20
)

// SetRepair sets after which time a failed peer is lost, and how many bytes of new copies the node sends per second. If
// after is 0, no peer is ever lost.
func (n *Node) SetRepair(after time.Duration, bytesPerSecond int64) {
	n.peers.lostAfter.Store(after.Milliseconds())
	n.peers.repairRate.Store(bytesPerSecond)
}

// checkCopies lets each shard check the copies of its jobs, because peers were lost or have come.
func (n *Node) checkCopies() {
	p := &n.peers
	p.mu.Lock()
	back, returned := store.SetOf(p.back...), store.SetOf(p.returned...)
	p.back, p.returned = nil, nil
	p.mu.Unlock()
	n.onEachShard(func(s *store.Shard, now int64, _ *store.Effects) { s.CheckCopies(now, back, returned) })
}

// repairCopies goes on with the check. Jobs with the fewest copies come first. A large job may need more bytes than one
// upkeep has: then the next ones wait.
func (n *Node) repairCopies() {
	share := max(1, n.peers.repairRate.Load()*upkeepEvery.Milliseconds()/1000)
	left := min(share, n.peers.repairLeft+share)
	defer func() { n.peers.repairLeft = left }()
	for turns := repairPerTurn; turns > 0 && left > 0; turns-- {
		lowest, at := math.MaxInt, -1
		for i := range n.shards {
			n.shards[i].read(func(s *store.Shard) {
				if level, ok := s.RepairLevel(n.clock.Now()); ok && level < lowest {
					lowest, at = level, i
				}
			})
		}
		if at < 0 || lowest > 0 && n.linksAreFull() {
			return
		}
		err := n.apply(&n.shards[at], forJobs(repairBatch), &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
			left -= s.Repair(now, repairBatch, left, fx)
		})
		if err != nil {
			return // the log has no space: try again at the next upkeep
		}
	}
}

// Copies returns how many jobs have too few copies that this node must copy, and how many have got theirs back.
func (n *Node) Copies() (sum store.Copies) {
	for i := range n.shards {
		n.shards[i].read(func(s *store.Shard) {
			c := s.Copies()
			sum.TooFew, sum.Repaired = sum.TooFew+c.TooFew, sum.Repaired+c.Repaired
		})
	}
	return sum
}
