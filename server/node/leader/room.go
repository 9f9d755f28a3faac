package leader

import (
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// A node without room must do no more harm than a dead one. So a leader that is short of memory or disk space resigns if a peer has
// room for its queues, and a follower that can store nothing more lets the leader serve its producers and workers.

// Times in milliseconds.
const (
	shortageWait  = 1500   // until a leader acts on a shortage of memory; by then the peers have said whether they have filled up with it
	shortageLasts = 30_000 // a node stays a poor candidate, or nodes that hover around their limits would pass the lead back and forth
	standInLasts  = 5000   // a full node often has room for a moment, until its next copies arrive
	measureEvery  = 1000   // between two walks over the queues
)

// shortage is what a node knows about its own lack of room. It is under Leader.mu.
type shortage struct {
	since, lastAt unit.Millis // when the present one began (0: there is none), and when one was last seen
	queueBytes    int64       // the memory of the queues that the leader serves
	measuredAt    unit.Millis // 0: queueBytes is not known
}

// note records whether the node is short now.
func (s *shortage) note(now unit.Millis, short bool) {
	if !short {
		*s = shortage{lastAt: s.lastAt}
		return
	}
	if s.since == 0 {
		s.since = now
	}
	s.lastAt = now
}

func (s *shortage) isRecent(now unit.Millis) bool {
	return s.lastAt != 0 && now < s.lastAt+shortageLasts
}

// roomierPeers returns the peers to which a leader without room can leave its queues. The caller holds Leader.mu.
func (l *Leader) roomierPeers() nodeset.Set {
	switch {
	case l.shards.DiskIsFull(): // a peer with little memory left still does better
		return l.peers.View().Reachable
	case l.shortage.measuredAt == 0:
		return nodeset.Set{}
	}
	return l.gate.PeersWithRoom(l.shortage.queueBytes)
}

// measureQueues is the upkeep of a leader whose shortage lasts.
func (l *Leader) measureQueues(now unit.Millis) {
	l.mu.Lock()
	s := l.shortage
	l.mu.Unlock()
	lasts := s.since != 0 && now >= s.since+shortageWait
	if !lasts || !l.Leads() || now < s.measuredAt+measureEvery {
		return
	}
	var bytes int64
	l.shards.Scan(0, -1, 0, len(l.shards.All()), func(sh *store.Shard, pos int64, k int, _ *bool) (int64, int) {
		return sh.Queues.ScanQueueMemory(pos, k, func(q model.QueueMemory) {
			if name := []byte(q.Name); sh.Queues.IsList(now, name) || l.rules.Book().For(name).Limited() {
				bytes += q.Jobs
			}
		})
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.shortage.since == s.since {
		l.shortage.queueBytes = bytes
		l.shortage.measuredAt = now
	}
}

// StandsIn reports whether the leader runs all ADDJOBs and GETJOBs of this node, because only the leader has room for their jobs.
// It takes no lock.
func (l *Leader) StandsIn() bool { return l.standsIn.Load() }

// IsPausedHere reports whether this node has paused a queue in any direction.
func (l *Leader) IsPausedHere(queue []byte) bool { return l.shards.PauseState(queue) != 0 }

// reviewStandIn sets the result of StandsIn. The caller holds Leader.mu.
func (l *Leader) reviewStandIn(now unit.Millis, v *model.View) {
	if l.shards.DiskIsFull() || l.shards.MemoryLevel() >= 2 {
		l.standInUntil = now + standInLasts
	}
	l.standsIn.Store(now < l.standInUntil && forwards(v) && !v.Full.Has(v.Leader))
}
