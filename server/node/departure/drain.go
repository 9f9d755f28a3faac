package departure

import (
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// A node that leaves the cluster gives its jobs to other nodes. The upkeep does this in small steps.

const (
	newsTime     = 500  // milliseconds in which nodes that begin to leave together hear of each other
	drainDelay   = 3000 // milliseconds in which consumers can go to another node before the jobs follow
	drainBatch   = 64   // jobs that are visited before the shard's lock is released for a moment
	drainPerTurn = 4096 // jobs that one upkeep visits
)

// SetLeaving starts or stops the leaving of the cluster.
func (d *Departure) SetLeaving(on bool) {
	d.peers.Self.SetLeaving(on)
	d.since.Store(0)
	if on {
		d.since.Store(int64(d.clock.Now()))
	}
	d.node.UpdateView()
}

// MustStayToVote reports whether this node leaves, but may still be needed for a majority of the others.
func (d *Departure) MustStayToVote() bool {
	since := unit.Millis(d.since.Load())
	if since == 0 || d.peers.Voters() == 0 {
		return false
	}
	return d.clock.Now()-since < newsTime || d.peers.IsNeededToVote()
}

// DrainStep gives some jobs to other nodes if this one leaves.
func (d *Departure) DrainStep() {
	if since := unit.Millis(d.since.Load()); since == 0 || d.clock.Now()-since < drainDelay || d.peers.View().NeedsLeavers {
		return
	}
	for visited := 0; visited < drainPerTurn && !d.peers.View().Available().Empty(); visited += drainBatch {
		sh := d.shards.All()[d.shard]
		err := d.shards.Apply(sh, shards.ForJobs(drainBatch), &shards.AOFPos{}, func(s *store.Shard, now unit.Millis, fx *model.Effects) {
			s.Leaving.Drain(now, d.cursor.For(drainBatch), fx)
		})
		if err != nil {
			return
		}
		d.node.UpdateView() // so that a peer gets no more jobs if its outbox is half full
		if d.cursor.Done() {
			d.cursor = model.Cursor{}
			d.shard = (d.shard + 1) % len(d.shards.All())
			if d.shard == 0 {
				return
			}
		}
	}
}
