package memnet

import (
	"context"
	"net"
	"net/netip"
	"syscall"
	"time"

	"github.com/disqo/disqo/cluster/network"
)

// Host is the network as one process sees it. It has one address.
type Host struct {
	net     *Network
	ip      netip.Addr
	sockets map[socket]bool // the open ones
	killed  bool
}

var _ network.Network = (*Host)(nil)

// socket is a listener, a connection or a UDP socket.
type socket interface {
	// close may be called again. The caller holds Network.mu.
	close()
}

// Host returns the network for a new process at an address.
func (n *Network) Host(ip netip.Addr) *Host {
	return &Host{net: n, ip: ip, sockets: map[socket]bool{}}
}

// IP returns the host's address.
func (h *Host) IP() netip.Addr { return h.ip }

// Kill closes all sockets, as the kernel does when a process ends. The host cannot open new ones.
func (h *Host) Kill() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.killed = true
	for s := range h.sockets {
		s.close()
	}
}

// bind returns the address for a new socket. The caller holds Network.mu.
func (h *Host) bind(host string, port int) (netip.AddrPort, error) {
	switch {
	case h.killed:
		return netip.AddrPort{}, net.ErrClosed
	case host != "" && host != h.ip.String():
		return netip.AddrPort{}, syscall.EADDRNOTAVAIL
	case port == 0:
		return h.net.freePort(h.ip), nil
	}
	return netip.AddrPortFrom(h.ip, uint16(port)), nil
}

// Dial implements network.Network. It takes a round trip, and waits while the link is blocked.
func (h *Host) Dial(ctx context.Context, _ netip.Addr, to netip.AddrPort) (net.Conn, error) {
	h.net.mu.Lock()
	roundTrip := 2 * h.net.delay
	h.net.mu.Unlock()
	select {
	case <-time.After(roundTrip):
	case <-ctx.Done():
	}
	for ctx.Err() == nil {
		c, healed, err := h.connect(to)
		switch {
		case err != nil:
			return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(to), Err: err}
		case c != nil:
			return c, nil
		}
		select {
		case <-healed:
		case <-ctx.Done():
		}
	}
	return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(to), Err: ctx.Err()}
}

// connect makes a connection. If the link is blocked, it returns a channel that says when to try again.
func (h *Host) connect(to netip.AddrPort) (c *Conn, healed <-chan struct{}, err error) {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	inner := n.route(to)
	l := n.listeners[inner]
	switch {
	case h.killed:
		return nil, nil, net.ErrClosed
	case n.blocked[link{h.ip, inner.Addr()}]:
		return nil, n.healed, nil
	case l == nil || len(l.backlog) >= backlogMax:
		return nil, nil, syscall.ECONNREFUSED
	}
	c, accepted := newConnection(h, l, to)
	l.backlog = append(l.backlog, accepted)
	l.changed.Broadcast()
	return c, nil, nil
}

// Lookup implements network.Network. It knows the names of Network.Name.
func (h *Host) Lookup(_ context.Context, host string) ([]netip.Addr, error) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	ip, ok := h.net.names[host]
	if !ok {
		return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	return []netip.Addr{ip}, nil
}

// SourceFor implements network.Network.
func (h *Host) SourceFor(netip.AddrPort) netip.Addr { return h.ip }

// Addresses implements network.Network.
func (h *Host) Addresses() []netip.Addr { return []netip.Addr{h.ip} }
