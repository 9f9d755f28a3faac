package cluster

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"

	"github.com/disqo/disqo/cluster/socket"
)

// A twin is another process with the id of this node, usually from a copy of its directory. This package knows where
// to look for one. Its caller asks there, and decides which of the two must withdraw.

// twinWitnesses is how many peers a node asks for its twin.
const twinWitnesses = 4

var errWithdrawn = errors.New("this node has the id of a running node")

// TwinSources returns where a node that has not started yet can ask for a twin: at some of its peers, and at its own
// address in nodes.conf if it has another one now. A node without peers needs no unique id.
func (c *Cluster) TwinSources() (list []netip.AddrPort) {
	peers := c.o.Identity.Peers()
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	for _, m := range peers {
		if to := m.bus(); to.IsValid() && !m.Failed && len(list) < twinWitnesses {
			list = append(list, to)
		}
	}
	if len(peers) > 0 && c.savedAddress.IsValid() {
		list = append(list, c.savedAddress)
	}
	return list
}

// TwinHints returns a channel with addresses at which gossip has reported this node's id. That may be old news of this
// node itself.
func (c *Cluster) TwinHints() <-chan netip.AddrPort { return c.twinHints }

// hintAtTwin is called with what gossip says about this node's id. The caller holds c.mu.
func (c *Cluster) hintAtTwin(m meta) {
	if at := m.member(c.id).bus(); at.IsValid() && at != c.self().bus() {
		select {
		case c.twinHints <- at:
		default: // gossip repeats itself
		}
	}
}

// DialAddress opens a link to the node at an address, whichever that is. It returns ErrSelf for this node's own address.
// It may be called before Start.
func (c *Cluster) DialAddress(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	if c.isOwnAddress(to) {
		return nil, ErrSelf
	}
	return c.dialLink(ctx, to)
}

// dialLink opens a link to an address.
func (c *Cluster) dialLink(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	nc, err := c.bus.dial(ctx, to)
	if err != nil {
		return nil, err
	}
	return c.encryptDialled(ctx, socket.Wrap(nc))
}

// Withdraw leaves an id to the twin at an address. From now on the bus sends and accepts nothing, and nodes.conf stays
// as it is. Only Reset undoes this. Withdraw may be called before Start.
// It does nothing if a Reset has changed the id since the twin was asked.
func (c *Cluster) Withdraw(id string, twin netip.AddrPort) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if id == c.id {
		c.bus.twin.Store(&twin)
		c.joinStopped = true
	}
}

// Twin returns the address that Withdraw was called with. ok is false if this node has not withdrawn.
func (c *Cluster) Twin() (at netip.AddrPort, ok bool) {
	if twin := c.bus.twin.Load(); twin != nil {
		return *twin, true
	}
	return at, false
}

// withdrawn reports whether the bus must stay silent; see Withdraw.
func (b *bus) withdrawn() bool { return b.twin.Load() != nil }
