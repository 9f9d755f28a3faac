package node

import (
	"sync/atomic"
	"time"

	"github.com/disqo/disqo/store"
)

// If a peer is gone, the other holders take over the jobs that waited there. Package store decides which; this file says
// when, and how fast. It also sets the pace of the patrol, which finds jobs that no node has.

const (
	strandedBatch = 4096 // positions that are visited before the shard's lock is released for a moment
	takeoverBatch = 256  // jobs that one change asks about or queues
	takeoverMost  = 5000 // jobs that one upkeep asks about

	patrolLeast = 10        // questions of one upkeep, if there are so many resting copies
	patrolRound = time.Hour // there are more questions if it would take longer to ask about all

	// After a peer has opened a link to this node, it is not gone for so many milliseconds. This node's own link to it follows.
	relinkTime = 1000
	// minFreeze is the shortest time without a change after which a shard is thawed, in milliseconds.
	minFreeze = 1000
)

// takeover says how far the node is with the jobs of peers that are gone.
type takeover struct {
	needed      atomic.Bool // upkeep must look for stranded jobs
	looking     atomic.Bool // it does
	shard       int         // the next one to ask about its stranded jobs
	patrolShard int
}

// noteView is called with each new view.
func (t *takeover) noteView(old, v *store.View) {
	if !v.Gone.In(old.Gone) || !old.Known.In(v.Known) {
		t.needed.Store(true)
	}
}

// mayBeTakenOver reports whether peers may have taken over the jobs of a node that was silent for so many milliseconds. They
// count from its last answer to a ping.
func (n *Node) mayBeTakenOver(silence int64) bool {
	return silence > minFreeze && n.Size() > 1 && n.peers.links != nil && silence > n.peers.bus.Timeout().Milliseconds()*3/4
}

// thawIfFrozen is called before each change of a shard, under its lock. The upkeep changes each shard ten times a second. So
// after a long time without a change, the process has stood still, and the peers may have taken over its jobs.
func (n *Node) thawIfFrozen(sh *shard, now int64) {
	last := sh.changedAt
	if sh.changedAt = now; now-last > minFreeze && last != 0 && n.mayBeTakenOver(now-last) {
		sh.store.Thaw(now)
		n.lead.thawed.Store(true)
		n.peers.takeover.needed.Store(true)
	}
}

// findStranded lets each shard find the jobs of peers that are gone or have restarted.
func (n *Node) findStranded(restarted store.Set) {
	for i := range n.shards {
		for pos := int64(0); pos >= 0; {
			n.applyUnlogged(&n.shards[i], func(s *store.Shard, now int64, _ *store.Effects) {
				pos = s.FindStranded(now, pos, strandedBatch, restarted)
			})
		}
	}
}

// takeOver is the upkeep of stranded jobs and resting copies.
func (n *Node) takeOver() {
	if t := &n.peers.takeover; t.needed.Load() {
		t.looking.Store(true)
		t.needed.Store(false)
		n.findStranded(store.Set{})
		t.looking.Store(false)
	}
	var stranded, resting []*shard
	for i := range n.shards {
		n.shards[i].read(func(s *store.Shard) {
			if s.HasStranded() {
				stranded = append(stranded, &n.shards[i])
			}
			if s.Resting() > 0 {
				resting = append(resting, &n.shards[i])
			}
		})
	}
	for _, sh := range stranded {
		n.queueStranded(sh)
	}
	n.askStranded(stranded)
	n.patrol(resting)
}

// queueStranded queues the jobs of a shard that no other holder has claimed in time.
func (n *Node) queueStranded(sh *shard) {
	for more := true; more; {
		err := n.apply(sh, forJobs(takeoverBatch), &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
			more = s.QueueStranded(now, takeoverBatch, fx)
		})
		if err != nil {
			return // the log has no space: try again at the next upkeep
		}
	}
}

// askStranded asks about the next stranded jobs. The shards take turns. If other messages keep the outboxes busy, it still
// takes one step.
func (n *Node) askStranded(shards []*shard) {
	t := &n.peers.takeover
	for left, idle := takeoverMost, 0; left > 0 && idle < len(shards); t.shard++ {
		if backlog, _ := n.outboxes(); left < takeoverMost && backlog > catchUpBacklog {
			return
		}
		n.applyUnlogged(shards[t.shard%len(shards)], func(s *store.Shard, now int64, fx *store.Effects) {
			asked, more := s.AskStranded(now, takeoverBatch, fx)
			if left, idle = left-asked, idle+1; more {
				idle = 0
			}
			if more && asked == 0 { // it has only passed over jobs, which takes time too
				left -= takeoverBatch
			}
		})
	}
}

// patrol lets the next of these shards ask about some of its resting copies.
func (n *Node) patrol(shards []*shard) {
	if len(shards) == 0 {
		return
	}
	t := &n.peers.takeover
	t.patrolShard++
	n.applyUnlogged(shards[t.patrolShard%len(shards)], func(s *store.Shard, now int64, fx *store.Effects) {
		s.Patrol(now, max(patrolLeast, s.Resting()*len(shards)/int(patrolRound/upkeepEvery)), fx)
	})
}
