package cluster

import (
	"cmp"
	"net/netip"
	"slices"
	"time"
)

// FORGET leaves a tombstone in the peer table, which hides the node until a MEET. The node's jobs are outdated from then
// on, because nobody keeps acknowledgements for it. So tombstones are sent in two directions:
//
//   - to the forgotten node, which then stops working; see Removed
//   - to the members, so that a node that has never known the forgotten one does not let it in

const (
	tombstonesMax = 1024 // beyond that, the oldest ones are dropped
	noticesMax    = 8    // nodes to which tombstones are sent at the same time

	// noticePause is the time between two notices to a node. It also comes before the first one to a running node that was
	// forgotten. So nodes that forget each other, to split a cluster, work without a break.
	noticePause = 2 * time.Second
)

// forgottenNode is a tombstone: it says that a node was forgotten.
type forgottenNode struct {
	id    string
	at    int64 // when, Unix milliseconds
	epoch int64 // the node's epoch at that time, see meta
}

// Forget removes a node from the members until a MEET between that node and any member, and saves this. Neither gossip,
// restarts nor Options.Join add it again. Forget returns ErrUnknown or ErrSelf.
func (c *Cluster) Forget(id string) error {
	c.mu.Lock()
	p, self, meeting := c.peers[id], id == c.id, c.handshakes[id] != nil
	member := p != nil && p.shown()
	delete(c.handshakes, id)
	c.mu.Unlock()
	switch {
	case self:
		return ErrSelf
	case meeting:
		c.wake()
	case member:
		c.Exclude(id)
	default:
		return ErrUnknown
	}
	return nil
}

// Exclude is Forget for another node that need not be a member. If nodes.conf cannot be written, that is tried again later.
func (c *Cluster) Exclude(id string) {
	c.mu.Lock()
	c.peers.hide(id, false, 0, c.now())
	if p := c.peers[id]; p != nil && p.alive {
		p.nextNotice = c.now().Add(noticePause)
	}
	c.peers.trimTombstones()
	c.peers.repeatNotices()
	c.mu.Unlock()
	c.wake()
	if !c.trySave() {
		signal(c.saveNow)
	}
}

// Removed reports whether the cluster has forgotten this node. That lasts through restarts. A MEET or RESET ends it, and so
// does forgetting the peers in turn.
func (c *Cluster) Removed() bool { return c.removed.Load() }

// mostHaveForgotten reports whether the members that have forgotten this node outnumber the living ones that have not. So one
// node that forgets all others does not stop them.
func (t peerTable) mostHaveForgotten() bool {
	balance := 0
	for _, p := range t {
		switch {
		case !p.shown():
		case p.forgotEpoch != 0:
			balance++
		case p.alive:
			balance--
		}
	}
	return balance > 0
}

// tombstones returns the forgotten nodes, the latest one first.
func (t peerTable) tombstones() (list []forgottenNode) {
	for id, p := range t {
		if p.forgotten() {
			list = append(list, forgottenNode{id, p.hiddenAt.UnixMilli(), p.hiddenEpoch})
		}
	}
	slices.SortFunc(list, func(a, b forgottenNode) int { return cmp.Or(cmp.Compare(b.at, a.at), cmp.Compare(a.id, b.id)) })
	return list
}

func (t peerTable) trimTombstones() {
	list := t.tombstones()
	for _, f := range list[min(len(list), tombstonesMax):] {
		delete(t, f.id)
	}
}

// repeatNotices is called when there is a new tombstone for the members.
func (t peerTable) repeatNotices() {
	for _, p := range t {
		p.notified = false
	}
}

// noticeFor returns the tombstones that a peer must get now. Members get none of living nodes, which say themselves whether
// they are removed.
func (t peerTable) noticeFor(id string) []forgottenNode {
	p := t[id]
	unaware := p.alive && !p.meta.removed
	switch mustHear := unaware || p.calling; {
	case p.forgotten() && mustHear:
		return []forgottenNode{{id: id, epoch: p.hiddenEpoch}}
	case p.shown() && p.alive && !p.notified:
		p.notified = true
		return slices.DeleteFunc(t.tombstones(), func(f forgottenNode) bool { return t[f.id].alive })
	}
	return nil
}

// maintainRemovals decides whether this node is removed, and sends the notices that are due. It looks at a few random peers,
// so that the members of a large cluster do not all call a new node at once.
func (c *Cluster) maintainRemovals() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.removed.Store(c.peers.mostHaveForgotten())
	now, left := c.now(), noticesMax-c.notices.Load()
	for id, p := range c.peers {
		if runs := p.alive || p.calling; !runs || now.Before(p.nextNotice) || !p.bus().IsValid() {
			continue
		}
		if left--; left < 0 || c.closed {
			return
		}
		if list, to := c.peers.noticeFor(id), p.bus(); len(list) > 0 {
			p.calling, p.nextNotice = false, now.Add(noticePause)
			c.notices.Add(1)
			c.wg.Go(func() { c.sendNotice(p, to, list) })
		}
	}
}

func (c *Cluster) sendNotice(p *peer, to netip.AddrPort, list []forgottenNode) {
	defer c.notices.Add(-1)
	for part := range slices.Chunk(list, tombstonesPerMessage) {
		m := c.message(msgForgotten, uint64(len(part)))
		if m.tombstones = part; c.gossip.Load().send(to, m) != nil {
			c.mu.Lock()
			p.notified = false
			c.mu.Unlock()
			return
		}
	}
}

// handleForgotten handles the tombstones of another node. They never remove a member of this one.
func (c *Cluster) handleForgotten(m message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	sender := c.peers[m.id]
	if excluded := sender != nil && sender.forgotten(); excluded || c.isolated {
		return
	}
	for _, f := range m.tombstones {
		switch {
		case f.id != c.id && c.peers.isStranger(f.id):
			// It counts as forgotten when its epoch began. So old tombstones that go round do not displace new ones.
			c.peers.hide(f.id, false, f.epoch, time.UnixMilli(f.epoch))
			signal(c.saveNow)
		case f.id == c.id && sender != nil && f.epoch >= c.metEpoch && f.epoch != sender.forgotEpoch:
			sender.forgotEpoch = f.epoch
			signal(c.saveNow)
		}
	}
	c.peers.trimTombstones()
}

// isStranger reports whether a node is neither a member nor hidden.
func (t peerTable) isStranger(id string) bool {
	p := t[id]
	if p == nil {
		return true
	}
	return p.onlyFromLink && !p.hidden
}

// keepRemovedOut is called when gossip has reported a stranger. If either node is removed, the other one counts as having
// forgotten it. The caller holds c.mu.
func (c *Cluster) keepRemovedOut(id string) {
	switch p := c.peers[id]; {
	case p.meta.removed:
		c.peers.hide(id, false, 0, c.now())
		c.peers.trimTombstones()
		signal(c.saveNow)
	case c.removed.Load():
		p.forgotEpoch = c.epoch
	}
}
