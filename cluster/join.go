package cluster

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/disqo/disqo/cluster/network"
)

const (
	joinPauseMin   = 200 * time.Millisecond // before the second try
	joinPauseMax   = 5 * time.Second        // between tries while nodes are missing
	joinPauseIdle  = 30 * time.Second       // between checks while all nodes are members
	joinAnswerTime = 100 * time.Millisecond // for a node to answer before the next step
	contactsMax    = 16                     // nodes contacted at the same time
)

// joinLoop looks up the configured nodes again and again, and meets those that are not members. It runs until Close
// or RESET.
func (c *Cluster) joinLoop() {
	var targets []target
	for _, s := range c.o.Join {
		t, _ := parseTarget(s) // New has checked it
		targets = append(targets, t)
	}
	known := map[netip.AddrPort]string{} // which node answered at an address
	pause := joinPauseMin
	for c.ctx.Err() == nil && !c.isJoinStopped() {
		others := c.otherAddresses(targets, known)
		missing := slices.DeleteFunc(slices.Clone(others), func(addr netip.AddrPort) bool { return c.isMemberAt(addr, known[addr]) })
		silent := false
		if len(missing) > 0 {
			c.contactMissing(missing, known, func(addr netip.AddrPort, err error) {
				c.noteContact(addr, err)
				silent = silent || network.IsUnreachable(err)
			})
		}
		c.updateJoined(others, known)
		if !silent && c.knowsNobody(targets) {
			c.reportAlone(others, known)
		}
		wait := joinPauseIdle
		if len(missing) > 0 || c.knowsNobody(targets) {
			wait = pause
			pause = min(2*pause, joinPauseMax)
		} else {
			pause = joinPauseMin
		}
		t := time.NewTimer(wait/2 + jitter(wait))
		select {
		case <-t.C:
		case <-c.joinNow:
			pause = joinPauseMin
		case <-c.ctx.Done():
		}
		t.Stop()
	}
}

// jitter returns a random time from 0 to d. It spreads the tries of nodes that lost each other at the same moment.
func jitter(d time.Duration) time.Duration { return rand.N(d + 1) }

func (c *Cluster) isJoinStopped() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.joinStopped
}

// otherAddresses returns the addresses of the targets, except this node's own. It drops outdated addresses from known.
func (c *Cluster) otherAddresses(targets []target, known map[netip.AddrPort]string) (list []netip.AddrPort) {
	seen := map[netip.AddrPort]bool{}
	for _, t := range targets {
		ips, err := c.lookup(t.host)
		if err != nil && c.ctx.Err() == nil {
			c.warn(t.String(), "cluster: looking up a node to join failed; it is tried again; if this persists, check the name in the join directive",
				"join", t, "error", err)
		}
		for _, ip := range ips {
			addr := netip.AddrPortFrom(ip, uint16(t.bus))
			if err := c.checkAddress(ip); err != nil {
				c.warn(addr.String(), "cluster: a node to join is refused; check the address in the join directive", "join", t, "error", err)
				continue
			}
			if !seen[addr] && !c.isOwnAddress(addr) {
				list = append(list, addr)
			}
			seen[addr] = true
		}
	}
	for addr := range known {
		if !seen[addr] {
			delete(known, addr) // the name has a new address
		}
	}
	return list
}

// isMemberAt reports whether a living member is at an address. known is the node that answered there before; it also
// counts if it is alive.
func (c *Cluster) isMemberAt(addr netip.AddrPort, known string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return known == c.id || c.isPeerAt(addr, known)
}

// isPeerAt is like isMemberAt, but this node does not count. The caller holds c.mu.
func (c *Cluster) isPeerAt(addr netip.AddrPort, known string) bool {
	if c.peers.findAt(addr) != "" {
		return true
	}
	p := c.peers[known]
	return p != nil && p.living()
}

// knowsNobody reports whether there are nodes to join, but no other node is known. Their names may have no address
// yet.
func (c *Cluster) knowsNobody(targets []target) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.peers {
		if p.alive {
			return false
		}
	}
	return len(targets) > 0
}

// contactMissing meets the nodes at the addresses, and stores in known which node answered. It passes each result to report, under c.mu.
func (c *Cluster) contactMissing(list []netip.AddrPort, known map[netip.AddrPort]string, report func(netip.AddrPort, error)) {
	var wg sync.WaitGroup
	var mu sync.Mutex
	slots := make(chan struct{}, contactsMax)
	for _, addr := range list {
		wg.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			h, err := c.addHandshake(target{host: addr.Addr().String(), port: int(addr.Port()), bus: int(addr.Port())}, true)
			if err != nil {
				return // too many handshakes; the next round tries again
			}
			defer c.dropHandshake(h)
			if err = c.contact(h, addr); err == nil {
				c.sleep(joinAnswerTime)
			} else if c.ctx.Err() == nil {
				c.warn(addr.String(), "cluster: a node to join is not there; it is tried again; "+
					"if this persists, check the join directive and that node's bus port", "address", addr, "error", shortReason(err))
			}
			c.mu.Lock()
			defer c.mu.Unlock()
			report(addr, err)
			mu.Lock()
			defer mu.Unlock()
			for _, id := range h.answeredBy {
				known[addr] = id
			}
		})
	}
	wg.Wait()
}
