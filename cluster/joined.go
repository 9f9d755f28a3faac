package cluster

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"time"
)

// Knowing a peer does not prove that a node has found its cluster: two nodes with the same wrong secret find each other. A node has
// joined once more of the configured addresses are its peers' than reject it. Addresses where nothing listens do not count, because
// they may be retired. nodes.conf keeps the fact until a RESET.

// seedWait is how long after its start a new, empty node expects a host name to get the addresses of further nodes.
const seedWait = 15 * time.Second

// Unreached returns the configured nodes that may be a cluster which this node has yet to join. It may block to look up names.
// jobs is the number of jobs at this node.
func (c *Cluster) Unreached(jobs int) []string {
	if c.hasAlwaysBeenAlone() && !c.joinsOnlyItself(jobs) {
		return slices.Clone(c.o.Join)
	}
	return c.RejectedBy()
}

// RejectedBy returns the configured bus addresses that reject this node, unless it has joined.
func (c *Cluster) RejectedBy() (list []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.joined || c.joinStopped {
		return nil
	}
	for addr := range c.rejectedBy {
		if c.peers.findAt(addr) == "" {
			list = append(list, addr.String())
		}
	}
	slices.Sort(list)
	return list
}

// noteContact stores whether a configured address has accepted the connection, but not this node. The caller holds c.mu.
func (c *Cluster) noteContact(addr netip.AddrPort, err error) {
	op, ok := errors.AsType[*net.OpError](err)
	nobodyListens := ok && op.Op == "dial"
	if err == nil || nobodyListens {
		delete(c.rejectedBy, addr)
	} else {
		c.rejectedBy[addr] = true
	}
}

// updateJoined is called after each round of joinLoop, with the configured addresses other than this node's.
func (c *Cluster) updateJoined(others []netip.AddrPort, known map[netip.AddrPort]string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	members := 0
	rejectedBy := map[netip.AddrPort]bool{}
	for _, addr := range others {
		if c.isPeerAt(addr, known[addr]) {
			members++
		} else if c.rejectedBy[addr] {
			rejectedBy[addr] = true
		}
	}
	c.rejectedBy = rejectedBy
	if !c.joined && members > len(rejectedBy) {
		c.joined = true
		signal(c.saveNow)
	}
}

// hasAlwaysBeenAlone reports whether this node has neither a member nor a former one. The tombstone of a stranger has no author.
func (c *Cluster) hasAlwaysBeenAlone() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	hasForgotten := slices.ContainsFunc(c.peers.tombstones(), func(e entry) bool { return e.author != "" })
	return !c.joined && !hasForgotten && len(c.peers.members()) == 0
}

// joinsOnlyItself reports whether all configured nodes are this node.
func (c *Cluster) joinsOnlyItself(jobs int) bool {
	isNew := jobs == 0 && c.o.Identity.created && c.now().Sub(c.started) < seedWait
	for _, s := range c.o.Join {
		t, _ := parseTarget(s) // New has checked it
		ips, err := c.lookup(t.host)
		if err != nil || len(ips) == 0 {
			return false
		}
		if _, err := netip.ParseAddr(t.host); err != nil && t.host != "localhost" && isNew {
			return false
		}
		for _, ip := range ips {
			if !c.isOwnAddress(netip.AddrPortFrom(ip, uint16(t.bus))) {
				return false
			}
		}
	}
	return true
}

// reportAlone calls OnAlone unless the configured addresses are those of several other nodes. A node may have one of each IP version.
func (c *Cluster) reportAlone(others []netip.AddrPort, known map[netip.AddrPort]string) {
	id := c.o.Identity.ID()
	byVersion := map[bool]int{}
	for _, addr := range others {
		if known[addr] != id {
			byVersion[addr.Addr().Is4()]++
		}
	}
	if c.o.OnAlone != nil && max(byVersion[true], byVersion[false]) <= 1 {
		c.o.OnAlone(c.joinsOnlyItself(0))
	}
}
