package cluster

import (
	"math/rand/v2"
	"time"
)

const (
	maintainPause  = 100 * time.Millisecond
	saveRetryPause = time.Second            // after nodes.conf could not be written
	joinSyncTime   = 2 * time.Second        // after a node joined: gossip may have missed some nodes
	joinSyncPause  = 250 * time.Millisecond // between exchanges during that time
	joinSyncNodes  = 32                     // for each node that joined, about this many members exchange
	rejoinPause    = 20 * time.Millisecond  // for a node to refute what others say about it
)

// maintain runs until Close. It handles messages, retries lost nodes, reports changes, and applies changes of
// cluster-node-timeout.
func (c *Cluster) maintain() {
	t := time.NewTicker(maintainPause)
	defer t.Stop()
	seen := map[string]Member{}
	var addressChecked, synced time.Time
	for {
		select {
		case <-c.ctx.Done():
			return
		case m := <-c.inbox:
			c.handleMessage(m)
		case <-c.maintainNow:
		case <-t.C:
		}
		c.applyTimeout()
		c.sendNotices()
		c.announce()
		now := c.now()
		if now.Sub(addressChecked) >= addressPause {
			addressChecked = now
			c.checkOwnAddress()
		}
		if now.Sub(synced) >= joinSyncPause {
			synced = now
			c.checkReplacements()
			c.syncDuringJoins()
		}
		c.retryLost()
		seen = c.reportChanges(seen)
	}
}

// applyTimeout restarts gossip if cluster-node-timeout has changed, because memberlist's times are fixed. The sockets
// and the peer table stay. It also retries a restart that has failed.
func (c *Cluster) applyTimeout() {
	if g := c.gossip.Load(); g.timeout == c.o.NodeTimeout() && !g.stopped.Load() {
		return
	}
	c.restartMu.Lock()
	defer c.restartMu.Unlock()
	if c.ctx.Err() != nil {
		return
	}
	if err := c.restartGossip(); err != nil {
		c.warn("", "cluster: starting gossip failed; it is tried again; make sure that the bus port is free for TCP and UDP", "error", err)
	}
}

// retryLost contacts lost members, for as long as they are lost. So a partition heals, even if both sides consider
// each other dead.
func (c *Cluster) retryLost() {
	c.mu.Lock()
	now := c.now()
	c.peers.expire(now, c.o.NodeTimeout()*3/2)
	ids := c.peers.dueForRetry(now, jitter)
	c.mu.Unlock()
	for _, id := range ids {
		c.run(func() { c.rejoin(id) })
	}
}

// rejoin exchanges all known members with a node, twice. If one node considers the other dead, the other learns this
// in the first exchange and refutes it in the second.
func (c *Cluster) rejoin(id string) {
	g := c.gossip.Load()
	for range 2 {
		if g.rejoin(id) != nil {
			break
		}
		c.sleep(rejoinPause)
		if c.isAlive(id) {
			break
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.peers[id]; p != nil {
		p.contacting = false
		if !p.alive {
			c.invite(p)
		}
	}
}

// syncDuringJoins exchanges all known members with a random living member while nodes join. Gossip alone is not
// enough: it goes only to the members that are known when it is sent, and only for a short time.
//
// Each exchange carries all members, so in a large cluster only some nodes take part. The others learn of the new
// nodes by gossip.
func (c *Cluster) syncDuringJoins() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || c.now().Sub(c.lastJoin) > joinSyncTime {
		return
	}
	if nodes := 1 + len(c.peers) - len(c.peers.tombstones()); rand.N(nodes) > joinSyncNodes*c.joinCount {
		return
	}
	for id, p := range c.peers { // in random order
		if p.living() && !p.contacting {
			p.contacting = true
			c.wg.Go(func() { c.rejoin(id) })
			return
		}
	}
}

// countJoin notes that a node has joined, or that this one has changed in a way that all must learn soon. The caller holds c.mu.
func (c *Cluster) countJoin() {
	now := c.now()
	if now.Sub(c.lastJoin) > joinSyncTime {
		c.joinCount = 0
	}
	c.joinCount++
	c.lastJoin = now
}
