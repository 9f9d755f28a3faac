package admission

import (
	"net"
	"net/netip"
	"slices"
	"sync"
)

// ConnLimit limits connections from hosts that have not identified themselves. It never refuses a new connection.
// Instead it closes an old one: if the host has reached its limit, the host's oldest connection; if the total is
// reached, the oldest connection of the host that has the most. So a host that identifies itself quickly gets
// through, whatever other hosts do. Safe for concurrent use.
type ConnLimit struct {
	perHost, total int

	mu    sync.Mutex
	hosts map[netip.Addr][]net.Conn // in order of arrival
	count int
}

// NewConnLimit returns a limit of total connections, and of perHost connections from one host.
func NewConnLimit(perHost, total int) *ConnLimit {
	return &ConnLimit{perHost: perHost, total: total, hosts: map[netip.Addr][]net.Conn{}}
}

// Add counts a connection. If a limit is reached, it closes an older connection.
func (l *ConnLimit) Add(nc net.Conn) {
	if evicted := l.add(nc); evicted != nil {
		_ = evicted.Close()
	}
}

func (l *ConnLimit) add(nc net.Conn) (evicted net.Conn) {
	host := Host(nc.RemoteAddr())
	l.mu.Lock()
	defer l.mu.Unlock()
	switch fullest := host; {
	case len(l.hosts[host]) >= l.perHost:
		evicted = l.hosts[host][0]
	case l.count >= l.total:
		for h, conns := range l.hosts {
			if len(conns) > len(l.hosts[fullest]) {
				fullest = h
			}
		}
		evicted = l.hosts[fullest][0]
	}
	if evicted != nil {
		l.remove(evicted)
	}
	l.hosts[host] = append(l.hosts[host], nc)
	l.count++
	return evicted
}

// Remove ends the counting of a connection. It returns false if Add has closed the connection to admit another one.
func (l *ConnLimit) Remove(nc net.Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.remove(nc)
}

// remove frees the place of a connection, and reports whether it had one. The caller holds mu.
func (l *ConnLimit) remove(nc net.Conn) bool {
	host := Host(nc.RemoteAddr())
	conns := l.hosts[host]
	i := slices.Index(conns, nc)
	if i < 0 {
		return false
	}
	l.count--
	conns = slices.Delete(conns, i, i+1)
	if len(conns) == 0 {
		delete(l.hosts, host)
	} else {
		l.hosts[host] = conns
	}
	return true
}

// Count returns the number of connections.
func (l *ConnLimit) Count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.count
}

// Host returns the IP address of one end of a connection. It is not valid if there is none.
func Host(a net.Addr) netip.Addr {
	if tcp, ok := a.(*net.TCPAddr); ok {
		return tcp.AddrPort().Addr().Unmap()
	}
	return netip.Addr{}
}
