package memnet

import (
	"bytes"
	"net"
	"net/netip"
	"sync"
	"syscall"

	"github.com/disqo/disqo/cluster/network"
)

type packetConn struct {
	host     *Host
	at       netip.AddrPort
	received []Sent
	closed   bool
	changed  sync.Cond
}

// ListenPacket implements network.Network.
func (h *Host) ListenPacket(host string, port int) (network.PacketConn, error) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	at, err := h.bind(host, port)
	if err == nil && h.net.packets[at] != nil {
		err = syscall.EADDRINUSE
	}
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "udp", Err: err}
	}
	c := &packetConn{host: h, at: at}
	c.changed.L = &h.net.mu
	h.net.packets[at] = c
	h.sockets[c] = true
	return c, nil
}

func (c *packetConn) ReadFromUDPAddrPort(b []byte) (int, netip.AddrPort, error) {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	for !c.closed && len(c.received) == 0 {
		c.changed.Wait()
	}
	if c.closed {
		return 0, netip.AddrPort{}, &net.OpError{Op: "read", Net: "udp", Err: net.ErrClosed}
	}
	p := c.received[0]
	c.received = c.received[1:]
	return copy(b, p.Data), p.From, nil
}

func (c *packetConn) WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error) {
	n := c.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if c.closed {
		return 0, &net.OpError{Op: "write", Net: "udp", Err: net.ErrClosed}
	}
	p := Sent{From: c.at, To: n.route(to), Data: bytes.Clone(b)}
	n.report(p)
	n.after(func() {
		target := n.packets[p.To]
		if target != nil && len(target.received) < backlogMax && !n.blocked[link{p.From.Addr(), p.To.Addr()}] {
			target.received = append(target.received, p)
			target.changed.Broadcast()
		}
	})
	return len(b), nil
}

func (c *packetConn) Close() error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	c.close()
	return nil
}

func (c *packetConn) close() {
	if c.closed {
		return
	}
	c.closed = true
	delete(c.host.net.packets, c.at)
	delete(c.host.sockets, c)
	c.changed.Broadcast()
}
