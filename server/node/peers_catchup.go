package node

import "github.com/disqo/disqo/store"

// A peer with a new link is told all settings and schedules (store/protocol_catchup.go). This file says how fast, so that
// the outbox of the link does not overflow: that would end the link, and the next one would begin with the same.

const (
	catchUpBacklog = 2 << 20 // bytes in an outbox, beyond which an upkeep takes no further step
	catchUpSteps   = 256     // of one upkeep

	// The pause before peers are asked to repeat what this node had no space for, in milliseconds. It doubles while that
	// goes on, but stays below the time after which a peer that is short of memory forgets a setting.
	askAgainFirst = 500
	askAgainMax   = 8000
)

// catchUp belongs to the upkeep.
type catchUp struct {
	pending bool // some shards have more to tell
	shard   int  // the one that takes the next step

	askAt, askPause int64 // see askAgain; askAt is 0 while nothing is missed
	askedAt         int64

	keys keyRefill // has a lock of its own for what messages change
}

// catchUpPeers goes on with telling peers with a new link. The shards take turns. If other messages keep the outboxes
// busy, it still takes one step.
func (n *Node) catchUpPeers() {
	n.refillKeys()
	c := &n.peers.catchUp
	for steps, idle := 0, 0; c.pending && steps < catchUpSteps; {
		if backlog, capacity := n.outboxes(); !capacity || steps > 0 && backlog > catchUpBacklog {
			return
		}
		more, sent := false, false
		n.applyUnlogged(&n.shards[c.shard], func(s *store.Shard, now int64, fx *store.Effects) {
			more, sent = s.CatchUp(now, fx), len(fx.Outbox.Mail) > 0
		})
		if more || sent {
			steps++
		}
		if idle++; more {
			idle = 0
		}
		c.shard, c.pending = (c.shard+1)%len(n.shards), idle < len(n.shards)
	}
}

// outboxes returns the most bytes that wait for a peer, and whether all outboxes are less than half full.
func (n *Node) outboxes() (backlog int, capacity bool) {
	p, capacity := &n.peers, true
	for id := range p.senders.Load().All {
		if st := p.links.State(id); st.Up {
			backlog, capacity = max(backlog, st.Outbox), capacity && p.links.HasCapacity(id)
		}
	}
	return backlog, capacity
}

// askAgain asks peers to repeat everything, if this node had no space for a message that they send only once.
func (n *Node) askAgain() {
	c, now := &n.peers.catchUp, n.clock.Now()
	if c.askAt == 0 && n.sum(func(s *store.Shard) int { return s.Missed().Len() }) > 0 {
		if now-c.askedAt > askAgainMax {
			c.askPause = 0
		}
		c.askPause = min(max(askAgainFirst, 2*c.askPause), askAgainMax)
		c.askAt = now + c.askPause
	}
	if c.askAt == 0 || now < c.askAt {
		return
	}
	c.askAt, c.askedAt = 0, now
	var asked store.Set
	n.onEachShard(func(s *store.Shard, now int64, fx *store.Effects) {
		missed := s.Missed()
		s.AskAgain(asked, fx)
		asked = asked.Or(missed)
	})
}

// repeatFor is called when a peer asks this node to repeat everything.
func (n *Node) repeatFor(number uint16) {
	p := &n.peers
	p.mu.Lock()
	defer p.mu.Unlock()
	p.relinked = append(p.relinked, number)
	if m := p.members[p.index.ID(number)]; m != nil {
		m.lead.gathered, n.lead.gather.again = false, true
	}
	p.resumeNeeded.Store(true)
}
