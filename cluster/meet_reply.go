package cluster

import (
	"net/netip"
	"slices"
	"time"
)

const repliesMax = 32 // replies sent at the same time

// message returns a message from this node.
func (c *Cluster) message(kind byte, nonce uint64) message {
	c.mu.Lock()
	defer c.mu.Unlock()
	return message{kind: kind, nonce: nonce, id: c.id, meta: c.meta()}
}

// handleMessage handles a message from another node.
func (c *Cluster) handleMessage(m message) {
	switch m.kind {
	case msgMeet:
		c.handleMeet(m)
	case msgMeetReply:
		c.handleMeetReply(m)
	case msgRoster:
		c.handleRoster(m)
	case msgInvite:
		c.handleInvite(m)
	case msgMet:
		c.mu.Lock()
		c.beginEpoch(true)
		if m.nonce == metAfterSplit {
			c.endSplit(m.id)
		}
		c.mu.Unlock()
	}
}

// handleMeetReply handles a reply to a MEET from this node. If the nodes knew each other before, the MEET must undo a
// FORGET, and other nodes may have forgotten one of the two as well. So both begin a new epoch. The first MEET of a new
// node does not: a FORGET that follows at once could be taken for older than the epoch, and would have no effect.
func (c *Cluster) handleMeetReply(m message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, h := range c.handshakes {
		if h.nonce != m.nonce || slices.Contains(h.answeredBy, m.id) || len(h.answeredBy) >= addressesMax {
			continue
		}
		p := c.peers[m.id]
		h.answeredBy = append(h.answeredBy, m.id)
		known := p != nil && p.knownBefore(h.began)
		if undoes := known || m.meta.forgotYou || m.meta.removed || c.removed.Load(); undoes && !h.unlisted {
			c.beginEpoch(true)
			var nonce uint64
			if p != nil && p.forgotten() && m.meta.forgotYou {
				nonce = metAfterSplit
				c.endSplit(m.id)
			}
			c.wg.Go(func() { c.sendMet(m.id, nonce, h.until) })
		} else {
			c.greet(m.id, m.meta.member(m.id).bus())
		}
		c.peers.unhide(m.id, m.meta.epoch, !h.unlisted)
	}
}

// endSplit is called after a MEET of two nodes that had forgotten each other. All members begin an epoch too, or the tombstones
// of the other side would now remove them. The caller holds c.mu.
func (c *Cluster) endSplit(met string) {
	until := c.now().Add(max(meetTimeMin, c.o.NodeTimeout()))
	for id, p := range c.peers {
		if p.living() && id != met {
			c.wg.Go(func() { c.sendMet(id, 0, until) })
		}
	}
}

// sendMet tells a node that it was met. It tries until it succeeds, or until the time of the MEET is over.
func (c *Cluster) sendMet(id string, nonce uint64, until time.Time) {
	for c.gossip.Load().send(c.addressOf(id), c.message(msgMet, nonce)) != nil && c.now().Before(until) && c.ctx.Err() == nil {
		c.sleep(meetPause)
	}
}

// handleMeet handles a MEET. It may come from Options.Join, so it undoes no FORGET: the sender does that, with a new epoch.
func (c *Cluster) handleMeet(m message) {
	c.mu.Lock()
	self := m.id == c.id
	c.peers.unhide(m.id, m.meta.epoch, false)
	c.mu.Unlock()
	if self {
		c.handleMeetReply(m)
		return
	}
	to := m.meta.member(m.id).bus()
	if !to.IsValid() || c.checkAddress(to.Addr()) != nil {
		c.warnAbout(m.id, "cluster: a node that wants to be met has no address to answer to; set advertise-addr and advertise-bus-port on that node",
			"node", m.id, "address", to)
		return
	}
	c.endIsolation()
	if c.replies.Add(1) > repliesMax {
		c.replies.Add(-1)
		return // the other node will repeat its MEET
	}
	if !c.run(func() { c.sendMeetReply(m, to) }) {
		c.replies.Add(-1)
	}
}

func (c *Cluster) sendMeetReply(m message, to netip.AddrPort) {
	defer c.replies.Add(-1)
	g := c.gossip.Load()
	if g == nil {
		return
	}
	reply := c.message(msgMeetReply, m.nonce)
	c.mu.Lock()
	reply.meta.forgotYou = c.peers[m.id] != nil && c.peers[m.id].forgotten()
	if !reply.meta.forgotYou && !m.meta.removed {
		c.greet(m.id, to)
	}
	c.mu.Unlock()
	err := g.send(to, reply)
	if err == nil && !c.isAlive(m.id) {
		err = g.join(to)
	}
	if err != nil && c.ctx.Err() == nil {
		c.warnAbout(m.id, "cluster: a node that wants to be met cannot be reached; "+
			"open the bus port both ways, or set advertise-addr and advertise-bus-port on that node",
			"node", m.id, "address", to, "error", shortReason(err))
	}
}
