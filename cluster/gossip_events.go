package cluster

import (
	"errors"
	"fmt"

	"github.com/hashicorp/memberlist"
)

var (
	_ memberlist.Delegate      = (*gossip)(nil)
	_ memberlist.EventDelegate = (*gossip)(nil)
	_ memberlist.AliveDelegate = (*gossip)(nil)
	_ memberlist.MergeDelegate = (*gossip)(nil)
)

var (
	errReplaced = errors.New("another memberlist has taken over")
	errIsolated = errors.New("this node was RESET and waits for a MEET")
	errFormer   = errors.New("this node had that id before a RESET")
	errTooMany  = fmt.Errorf("more than %d nodes", membersMax)
)

// NodeMeta implements memberlist.Delegate. memberlist holds its lock during most delegate calls, so no delegate may
// call memberlist.
func (g *gossip) NodeMeta(int) []byte {
	g.c.mu.Lock()
	defer g.c.mu.Unlock()
	return g.c.meta().append(nil)
}

// NotifyMsg implements memberlist.Delegate: another node sent a message to this node. If too many wait, the message
// is dropped; the sender of a MEET repeats it.
func (g *gossip) NotifyMsg(b []byte) {
	m, err := decodeMessage(b)
	if err != nil {
		g.c.warnAbout(m.id, "cluster: a node cannot be understood; compare the versions of both nodes, and report a bug if they are the same",
			"node", m.id, "error", err)
		return
	}
	if g.stopped.Load() {
		return
	}
	if m.kind == msgReset { // handled at once: the gossip that follows looks like a death
		g.c.mu.Lock()
		defer g.c.mu.Unlock()
		g.c.peers.hide(m.id, true, m.meta.epoch, g.c.now())
		g.c.wake()
		return
	}
	select {
	case g.c.inbox <- m:
	default:
	}
}

// GetBroadcasts implements memberlist.Delegate.
func (g *gossip) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState implements memberlist.Delegate.
func (g *gossip) LocalState(bool) []byte { return nil }

// MergeRemoteState implements memberlist.Delegate.
func (g *gossip) MergeRemoteState([]byte, bool) {}

// NotifyAlive implements memberlist.AliveDelegate. It returns an error if a node must not become known.
func (g *gossip) NotifyAlive(n *memberlist.Node) error {
	c := g.c
	if g.stopped.Load() {
		return errReplaced
	}
	m, err := decodeMeta(n.Meta)
	if err == nil && !ValidID(n.Name) {
		err = errNotNode
	}
	if err == nil && m.ip.IsValid() && n.Name != g.id { // memberlist cannot work without its own node
		err = c.checkAddress(m.ip)
	}
	if err != nil {
		c.warnAbout(n.Name, "cluster: a node is refused; check the error, and report a bug if both nodes run the same version",
			"node", fmt.Sprintf("%.*s", IDLen, n.Name), "error", err)
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case n.Name == g.id:
		c.hintAtTwin(m)
		if m.epoch > c.epoch {
			c.warn("", "cluster: another node has this node's id; was nodes.conf copied? Stop the node whose INFO says health:clone, and empty its dir",
				"node", g.id, "address", m.member(g.id).Address())
		}
	case c.isolated:
		return errIsolated
	case c.isFormerSelf(n.Name, m):
		return errFormer
	case !c.peers.hasCapacity(n.Name):
		return errTooMany
	}
	return nil
}

// NotifyMerge implements memberlist.MergeDelegate. It returns an error if this node must not learn the members that
// another node knows.
func (g *gossip) NotifyMerge([]*memberlist.Node) error {
	g.c.mu.Lock()
	defer g.c.mu.Unlock()
	if g.c.isolated {
		return errIsolated
	}
	return nil
}

// NotifyJoin implements memberlist.EventDelegate: a node is new, or is back.
func (g *gossip) NotifyJoin(n *memberlist.Node) { g.update(n) }

// NotifyUpdate implements memberlist.EventDelegate: a node has changed what it says about itself.
func (g *gossip) NotifyUpdate(n *memberlist.Node) { g.update(n) }

func (g *gossip) update(n *memberlist.Node) {
	m, err := decodeMeta(n.Meta)
	if err != nil {
		return
	}
	g.c.mu.Lock()
	defer g.c.mu.Unlock()
	if n.Name == g.id {
		g.published = m
		return
	}
	if g.stopped.Load() {
		return
	}
	if p := g.c.peers[n.Name]; p == nil || !p.alive {
		g.c.countJoin()
	}
	stranger := g.c.peers.isStranger(n.Name)
	g.c.peers.setAlive(n.Name, m, g.c.now())
	g.c.keepRemovedOut(n.Name, stranger)
	g.c.wake()
}

// NotifyLeave implements memberlist.EventDelegate: a node died or left.
func (g *gossip) NotifyLeave(n *memberlist.Node) {
	g.c.mu.Lock()
	defer g.c.mu.Unlock()
	if n.Name == g.id || g.stopped.Load() {
		return
	}
	g.c.peers.setDead(n.Name, g.c.now())
	g.c.wake()
}
