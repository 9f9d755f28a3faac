package memnet

import (
	"net"
	"net/netip"
	"sync"
	"syscall"
)

// backlogMax is how many connections may wait for Accept, and how many packets for a reader.
const backlogMax = 1024

type listener struct {
	host    *Host
	at      netip.AddrPort
	backlog []*Conn
	closed  bool
	changed sync.Cond
}

// Listen implements network.Network.
func (h *Host) Listen(host string, port int) (net.Listener, error) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	at, err := h.bind(host, port)
	if err == nil && h.net.listeners[at] != nil {
		err = syscall.EADDRINUSE
	}
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: err}
	}
	l := &listener{host: h, at: at}
	l.changed.L = &h.net.mu
	h.net.listeners[at] = l
	h.sockets[l] = true
	return l, nil
}

func (l *listener) Accept() (net.Conn, error) {
	l.host.net.mu.Lock()
	defer l.host.net.mu.Unlock()
	for !l.closed && len(l.backlog) == 0 {
		l.changed.Wait()
	}
	if l.closed {
		return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: l.Addr(), Err: net.ErrClosed}
	}
	c := l.backlog[0]
	l.backlog = l.backlog[1:]
	return c, nil
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.at) }

func (l *listener) Close() error {
	l.host.net.mu.Lock()
	defer l.host.net.mu.Unlock()
	l.close()
	return nil
}

func (l *listener) close() {
	if l.closed {
		return
	}
	l.closed = true
	delete(l.host.net.listeners, l.at)
	delete(l.host.sockets, l)
	for _, c := range l.backlog {
		c.closeWith(syscall.ECONNRESET)
	}
	l.changed.Broadcast()
}
