package cluster

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"time"
)

const (
	handshakesMax = 256
	meetTimeMin   = time.Second            // a MEET is tried for cluster-node-timeout, but at least this long
	meetPause     = 200 * time.Millisecond // between tries
	reasonBytes   = 200                    // of an error that is shown
)

var (
	errHandshakes = errors.New("too many handshakes in progress")
	errNoAnswer   = errors.New("no answer")
)

// handshake is an attempt to form one cluster with the node at an address, or with the nodes at several addresses.
// Only answeredBy changes.
//
//	A: MEET(nonce)  ──▶ B   B accepts gossip again after a RESET
//	B: reply(nonce) ──▶ A   A knows which node is there, and unhides it
//	A: join ◀─────────▶ B   both learn the members that the other knows
//	A: MET ───────────▶ B   only if they knew each other before: both begin an epoch, so that all others unhide them
type handshake struct {
	Member            // shown in CLUSTER NODES
	unlisted   bool   // it is for Options.Join: not shown in CLUSTER NODES, and undoes no FORGET
	nonce      uint64 // identifies the reply
	began      time.Time
	until      time.Time // when to give up
	answeredBy []string  // ids of the nodes that replied; guarded by Cluster.mu
}

// Meet forms one cluster with the node at a host and client port. If busPort is 0, it is port + 10000. If a host name
// has several addresses, Meet contacts the nodes at all of them.
//
// nil means only that the attempt has begun. It lasts for cluster-node-timeout, but at least a second, and a failure is
// logged. An error is one printable line.
func (c *Cluster) Meet(host string, port, busPort int) error {
	if len(c.bus.endpoints) == 0 {
		return ErrNoBus
	}
	t := target{host: host, port: port, bus: busPort}
	if busPort == 0 {
		t.bus = port + BusOffset
	}
	if err := t.check(); err != nil {
		return err
	}
	h, err := c.addHandshake(t, false)
	if err != nil {
		return err
	}
	c.endIsolation()
	if !c.run(func() { c.runHandshake(h, t) }) {
		return ErrClosed
	}
	c.wake()
	return nil
}

// addHandshake registers a handshake with a target.
func (c *Cluster) addHandshake(t target, unlisted bool) (*handshake, error) {
	now := c.now()
	h := &handshake{ID: newID(), Host: t.host, Port: t.port, BusPort: t.bus, Handshake: true, unlisted: unlisted,
		nonce: newNonce(), began: now, until: now.Add(max(meetTimeMin, c.o.NodeTimeout()))}
	if ip, err := netip.ParseAddr(t.host); err == nil {
		if err := c.checkAddress(ip); err != nil {
			return nil, err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.handshakes) >= handshakesMax {
		return nil, errHandshakes
	}
	c.handshakes[h.ID] = h
	return h, nil
}

func newNonce() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // crypto/rand.Read never returns an error
	return binary.BigEndian.Uint64(b[:])
}

// runHandshake repeats a handshake until it succeeds, or its time is over.
func (c *Cluster) runHandshake(h *handshake, t target) {
	defer c.wake()
	var reason string
	for c.ctx.Err() == nil {
		ips, err := c.lookup(t.host)
		if err == nil {
			err = c.contactAll(h, ips, t.bus)
		}
		reason = shortReason(cmp.Or(err, errNoAnswer))
		for range 10 {
			c.sleep(meetPause / 10)
			if c.finishHandshake(h, len(ips)) {
				return
			}
		}
		if c.now().After(h.until) {
			break
		}
	}
	c.dropHandshake(h)
	if c.ctx.Err() == nil {
		c.log.Warn("cluster: MEET failed; check the address and the bus port, then repeat CLUSTER MEET", "address", t, "error", reason)
	}
}

// contactAll contacts the nodes at all addresses. If some fail, it returns the first error.
func (c *Cluster) contactAll(h *handshake, ips []netip.Addr, busPort int) error {
	errs := make([]error, len(ips))
	var wg sync.WaitGroup
	for i, ip := range ips {
		wg.Go(func() { errs[i] = c.contact(h, netip.AddrPortFrom(ip, uint16(busPort))) })
	}
	wg.Wait()
	return cmp.Or(errs...)
}

// contact sends a MEET to the node at an address, and exchanges all known members with it.
func (c *Cluster) contact(h *handshake, to netip.AddrPort) error {
	if err := c.checkAddress(to.Addr()); err != nil {
		return err
	}
	g := c.gossip.Load()
	if g == nil {
		return ErrClosed
	}
	c.findOwnAddress(to)
	if err := g.send(to, c.message(msgMeet, h.nonce)); err != nil {
		return err
	}
	return g.join(to)
}

// finishHandshake reports whether a handshake is over, and removes it if so. A handshake is over when a node that
// replied is a living member, or when this node itself replied and there is no other address. RESET ends all
// handshakes.
func (c *Cluster) finishHandshake(h *handshake, addresses int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	over := c.handshakes[h.ID] != h
	for _, id := range h.answeredBy {
		p := c.peers[id]
		joined := p != nil && p.alive && p.shown()
		onlySelf := id == c.id && addresses == 1
		over = over || joined || onlySelf
	}
	if over {
		delete(c.handshakes, h.ID)
	}
	return over
}

func (c *Cluster) dropHandshake(h *handshake) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.handshakes, h.ID)
}

// endIsolation makes this node accept gossip again after a RESET.
func (c *Cluster) endIsolation() {
	c.mu.Lock()
	old := c.isolated
	if old {
		c.isolated = false
		c.beginEpoch(true)
		c.bus.ignoreGossip.Store(false)
	}
	c.mu.Unlock()
	if old {
		c.announce()
	}
}

// isAlive reports whether a node is a living member.
func (c *Cluster) isAlive(id string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.peers[id]
	return p != nil && p.alive && p.shown()
}

// shortReason turns an error of memberlist into one short line. If the cause is known, the line says what a user can
// do.
func shortReason(err error) string {
	text := strings.Join(strings.Fields(err.Error()), " ")
	text = strings.TrimPrefix(text, "1 error occurred: * ")
	switch {
	case strings.Contains(text, "crypt"):
		return "the other node has another cluster-secret, or none"
	case strings.HasSuffix(text, "EOF"), strings.HasSuffix(text, "reset by peer"):
		return "the other node closed the connection; has it another cluster-name? (" + text[:min(len(text), reasonBytes)] + ")"
	}
	return fmt.Sprintf("%.*s", reasonBytes, text)
}
