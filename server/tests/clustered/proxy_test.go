//go:build integration

package clustered

import (
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// proxy stands between a node and the others, which know only the address of the proxy. It can delay or block what they
// send. Each node has its own IP address, so the proxy knows the sender.
type proxy struct {
	target netip.AddrPort // the bus of the node
	tcp    net.Listener
	udp    *net.UDPConn

	mu              sync.Mutex
	unblocked       *sync.Cond
	blocked         map[netip.Addr]bool // blocked senders; the zero address means all
	delay           time.Duration
	ended           bool
	conns           []net.Conn
	recordings      map[netip.Addr][]*recording // the connections of each node
	recordedPackets [][]byte                    // the first packets that came by UDP

	bytes atomic.Int64
	reads atomic.Int64
}

// lastHost is the number of the last address that newHost returned.
var lastHost atomic.Uint32

// newHost returns a loopback address that no other test uses at the moment.
func newHost() netip.Addr {
	n := lastHost.Add(1) + uint32(os.Getpid())<<8
	return netip.AddrFrom4([4]byte{127, 16 + byte(n>>16)%200, byte(n >> 8), 1 + byte(n)%250})
}

// newFront returns an address for a proxy. The node behind it listens on another port, as behind a port mapping.
func newFront() netip.AddrPort {
	host := newHost()
	return netip.AddrPortFrom(host, uint16(10000+lastHost.Load()%10000))
}

// proxiedCluster starts a cluster whose nodes are each behind a proxy.
func proxiedCluster(t *testing.T, n int, directives ...string) (*testCluster, []*proxy) {
	t.Helper()
	var proxies []*proxy
	var nodes []*servertest.Server
	for range n {
		own, front := newHost(), newFront()
		s := servertest.Start(t, append([]string{"--bind", own.String(), "--advertise-addr", front.Addr().String(), "--advertise-bus-port", strconv.Itoa(int(front.Port()))}, directives...)...)
		bus := infoNumber(t, s.Dial(t), "cluster_bus_port")
		proxies = append(proxies, newProxy(t, front, netip.AddrPortFrom(own, uint16(bus))))
		nodes = append(nodes, s)
	}
	servertest.Join(t, nodes...)
	return connect(t, nodes), proxies
}

func newProxy(t *testing.T, at, behind netip.AddrPort) *proxy {
	t.Helper()
	p := &proxy{target: behind, blocked: map[netip.Addr]bool{}, recordings: map[netip.Addr][]*recording{}}
	p.unblocked = sync.NewCond(&p.mu)
	var err error
	p.tcp, err = net.Listen("tcp", at.String())
	require.NoError(t, err)
	p.udp, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(at))
	require.NoError(t, err)
	var all sync.WaitGroup
	all.Go(func() {
		for {
			nc, err := p.tcp.Accept()
			if err != nil {
				return
			}
			all.Go(func() { p.serve(nc, &all) })
		}
	})
	all.Go(p.forwardPackets)
	t.Cleanup(func() {
		_ = p.tcp.Close()
		_ = p.udp.Close()
		p.mu.Lock()
		p.ended = true
		for _, nc := range p.conns {
			_ = nc.Close()
		}
		p.unblocked.Broadcast()
		p.mu.Unlock()
		all.Wait()
	})
	return p
}

// block blocks or unblocks these nodes, or all if none is given.
func (p *proxy) block(shut bool, from ...netip.Addr) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(from) == 0 {
		from = []netip.Addr{{}}
	}
	for _, a := range from {
		p.blocked[a] = shut
	}
	p.unblocked.Broadcast()
}

// slow delays everything by d.
func (p *proxy) slow(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.delay = d
}

// wait waits while a node is blocked. It reports false if the test has ended.
func (p *proxy) wait(from netip.Addr) (delay time.Duration, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for !p.ended && (p.blocked[from] || p.blocked[netip.Addr{}]) {
		p.unblocked.Wait()
	}
	return p.delay, !p.ended
}

// track remembers a connection, which is closed at the end of the test.
func (p *proxy) track(nc net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.conns = append(p.conns, nc)
	return !p.ended
}

// serve forwards a connection.
func (p *proxy) serve(nc net.Conn, all *sync.WaitGroup) {
	defer func() { _ = nc.Close() }()
	from := nc.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().Unmap()
	if _, ok := p.wait(from); !ok || !p.track(nc) {
		return
	}
	to, err := net.Dial("tcp", p.target.String())
	if err != nil {
		return
	}
	defer func() { _ = to.Close() }()
	if !p.track(to) {
		return
	}
	all.Go(func() {
		p.forward(nc, to, from)
		_ = nc.Close()
	})
	p.forward(to, p.record(nc, from), from)
}

// recording is a connection whose first bytes are recorded.
type recording struct {
	net.Conn
	mu   sync.Mutex
	data []byte
}

const (
	maxRecorded = 1 << 20
	maxPackets  = 1000
)

func (p *proxy) record(nc net.Conn, from netip.Addr) net.Conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	tp := &recording{Conn: nc}
	p.recordings[from] = append(p.recordings[from], tp)
	return tp
}

func (tp *recording) Read(b []byte) (int, error) {
	n, err := tp.Conn.Read(b)
	tp.mu.Lock()
	defer tp.mu.Unlock()
	tp.data = append(tp.data, b[:min(n, maxRecorded-len(tp.data))]...)
	return n, err
}

// plainLinks returns what a node sent over its unencrypted links.
func (p *proxy) plainLinks(from netip.Addr) (list [][]byte) { return p.recordedLinks(from, 'D') }

// tlsByte is the first byte of an encrypted link.
const tlsByte = 0x16

// recordedLinks returns what a node sent over the links that started with this byte.
func (p *proxy) recordedLinks(from netip.Addr, first byte) (list [][]byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, tp := range p.recordings[from] {
		tp.mu.Lock()
		if len(tp.data) > 0 && tp.data[0] == first {
			list = append(list, slices.Clone(tp.data))
		}
		tp.mu.Unlock()
	}
	return list
}

// delayed is data, and the time at which it is forwarded.
type delayed struct {
	b  []byte
	at time.Time
}

// forward copies data from one connection to the other. Delays do not add up.
func (p *proxy) forward(to, from net.Conn, who netip.Addr) {
	line := make(chan delayed, 4096)
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() { _ = to.Close() }()
		for l := range line {
			if d := time.Until(l.at); d > 0 {
				<-time.After(d)
			}
			if _, ok := p.wait(who); !ok {
				return
			}
			if _, err := to.Write(l.b); err != nil {
				return
			}
		}
	}()
	b := make([]byte, 64<<10)
	for {
		n, err := from.Read(b)
		if n > 0 {
			p.bytes.Add(int64(n))
			p.reads.Add(1)
			p.mu.Lock()
			delay := p.delay
			p.mu.Unlock()
			select {
			case line <- delayed{slices.Clone(b[:n]), time.Now().Add(delay)}:
			case <-done:
				return
			}
		}
		if err != nil {
			close(line)
			<-done
			return
		}
	}
}

// forwardPackets forwards UDP packets. It drops those of blocked nodes.
func (p *proxy) forwardPackets() {
	out, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(p.target))
	if err != nil {
		return
	}
	defer func() { _ = out.Close() }()
	b := make([]byte, 64<<10)
	for {
		n, from, err := p.udp.ReadFromUDPAddrPort(b)
		if err != nil {
			return
		}
		p.mu.Lock()
		shut := p.blocked[from.Addr().Unmap()] || p.blocked[netip.Addr{}]
		if len(p.recordedPackets) < maxPackets {
			p.recordedPackets = append(p.recordedPackets, slices.Clone(b[:n]))
		}
		p.mu.Unlock()
		if !shut {
			_, _ = out.Write(b[:n])
		}
	}
}

// nodeAddr returns the address from which the node sends.
func (p *proxy) nodeAddr() netip.Addr { return p.target.Addr() }

// isolate blocks all messages from and to a node, or unblocks them.
func isolate(proxies []*proxy, node int, shut bool) {
	for i, p := range proxies {
		if i == node {
			p.block(shut)
		} else {
			p.block(shut, proxies[node].nodeAddr())
		}
	}
}
