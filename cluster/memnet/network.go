package memnet

import (
	"net/netip"
	"sync"
	"time"
)

// Network connects hosts. It is safe for concurrent use.
type Network struct {
	mu        sync.Mutex // also for all hosts and sockets; nobody waits while holding it
	delay     time.Duration
	listeners map[netip.AddrPort]*listener
	packets   map[netip.AddrPort]*packetConn
	forwards  map[netip.AddrPort]netip.AddrPort
	names     map[string]netip.Addr
	blocked   map[link]bool
	healed    chan struct{}  // closed and replaced by Unblock
	heldUp    map[*pipe]bool // their data waits for Unblock
	lastPort  uint16
	streams   int
	watch     func(Sent)
}

// link is the way from the host that opens a connection or sends a packet.
type link struct{ from, to netip.Addr }

// Sent is a packet, or one write to a connection.
type Sent struct {
	From, To netip.AddrPort
	Stream   int    // numbers the connections from 1; 0 for a packet
	Data     []byte // must not be changed
}

// firstFreePort is where the ports begin that nobody has asked for.
const firstFreePort = 32768

// New returns a network in which everything takes delay to arrive.
func New(delay time.Duration) *Network {
	return &Network{
		delay:     delay,
		listeners: map[netip.AddrPort]*listener{},
		packets:   map[netip.AddrPort]*packetConn{},
		forwards:  map[netip.AddrPort]netip.AddrPort{},
		names:     map[string]netip.Addr{},
		blocked:   map[link]bool{},
		healed:    make(chan struct{}),
		heldUp:    map[*pipe]bool{},
	}
}

// Block stops the packets of one host to another, and both directions of the connections that it opens to it. This is what a
// firewall does. To cut a link, block it both ways.
func (n *Network) Block(from, to netip.Addr) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.blocked[link{from, to}] = true
}

// Unblock undoes Block. What the connections have sent meanwhile arrives now.
func (n *Network) Unblock(from, to netip.Addr) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.blocked, link{from, to})
	close(n.healed)
	n.healed = make(chan struct{})
	for p := range n.heldUp {
		p.deliver()
	}
}

// SetDelay sets the time that everything takes to arrive from now on.
func (n *Network) SetDelay(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delay = d
}

// Forward maps a port: connections and packets for outer go to inner.
func (n *Network) Forward(outer, inner netip.AddrPort) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.forwards[outer] = inner
}

// Name gives an address a host name.
func (n *Network) Name(name string, ip netip.Addr) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.names[name] = ip
}

// Watch calls see for everything that is sent from now on, one call at a time. see must not use the network.
func (n *Network) Watch(see func(Sent)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.watch = see
}

// The caller of the methods below holds mu.

func (n *Network) report(s Sent) {
	if n.watch != nil {
		n.watch(s)
	}
}

// route returns the socket that gets what is sent to an address.
func (n *Network) route(to netip.AddrPort) netip.AddrPort {
	if inner, ok := n.forwards[to]; ok {
		return inner
	}
	return to
}

// freePort returns a port at which nobody listens.
func (n *Network) freePort(ip netip.Addr) netip.AddrPort {
	for {
		n.lastPort = max(n.lastPort+1, firstFreePort)
		at := netip.AddrPortFrom(ip, n.lastPort)
		if n.listeners[at] == nil && n.packets[at] == nil {
			return at
		}
	}
}

// after calls arrive after the network's delay, with mu held.
func (n *Network) after(arrive func()) {
	time.AfterFunc(n.delay, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		arrive()
	})
}
