package cluster

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// transport connects one memberlist to the bus. memberlist refuses a living node that returns with another address.
// So memberlist never sees real addresses: each node has a fake address that never changes, and its real address is
// in its meta. The transport looks it up by the node's name, which is the node's id.
//
// If a packet or connection is for a node whose id is known, it begins with that id. So another node that has the
// same address now ignores it.
type transport struct {
	bus     *bus
	id      []byte
	address func(id string) netip.AddrPort // not valid if unknown

	packets chan *memberlist.Packet
	streams chan net.Conn
	done    chan struct{}
	once    sync.Once
}

var _ memberlist.NodeAwareTransport = (*transport)(nil)

func newTransport(b *bus, id string, address func(id string) netip.AddrPort) *transport {
	return &transport{bus: b, id: rawID(id), address: address,
		packets: make(chan *memberlist.Packet), streams: make(chan net.Conn), done: make(chan struct{})}
}

// fakePort is the port of fake addresses. It is not 0, because memberlist replaces 0.
const fakePort = 1

// fakeAddress returns the fake address of a node: a unique local IPv6 address made of its id.
func fakeAddress(id string) netip.AddrPort {
	ip := [16]byte{0xfd}
	copy(ip[1:], rawID(id))
	return netip.AddrPortFrom(netip.AddrFrom16(ip), fakePort)
}

// isFor reports whether an id is this node's.
func (t *transport) isFor(id []byte) bool { return bytes.Equal(id, t.id) }

// addressedHead returns the header of data that is for one node only.
func addressedHead(id string) []byte {
	return append(append(make([]byte, 0, addressedBytes), byteAddressed), rawID(id)...)
}

// takeStream hands a connection to memberlist, which closes it later.
func (t *transport) takeStream(nc net.Conn) {
	select {
	case t.streams <- nc:
	case <-t.done:
		_ = nc.Close()
	}
}

func (t *transport) takePacket(p *memberlist.Packet) {
	select {
	case t.packets <- p:
	case <-t.done:
	}
}

// FinalAdvertiseAddr implements memberlist.Transport.
func (t *transport) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	return net.ParseIP(ip), port, nil
}

var errNoAddress = errors.New("its address is not known")

// resolve returns the address of a node's bus. If the node has no name, a.Addr is a real address: this is a MEET.
func (t *transport) resolve(a memberlist.Address, network, op string) (netip.AddrPort, error) {
	addr, err := netip.ParseAddrPort(a.Addr)
	if a.Name != "" {
		addr = t.address(a.Name)
		if !addr.IsValid() {
			err = errNoAddress
		}
	}
	if err != nil { // memberlist takes a net.OpError as a failure of the node
		return netip.AddrPort{}, &net.OpError{Op: op, Net: network, Err: err}
	}
	return addr, nil
}

// WriteToAddress implements memberlist.NodeAwareTransport.
func (t *transport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	to, err := t.resolve(a, "udp", "write")
	if err == nil {
		err = t.bus.send(append(addressedHead(a.Name), b...), to)
	}
	return time.Now(), err
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (t *transport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	to, err := t.resolve(a, "tcp", "dial")
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(t.bus.ctx, min(timeout, dialTimeMax))
	defer cancel()
	nc, err := t.bus.dial(ctx, to)
	if err != nil {
		return nil, err
	}
	select {
	case <-t.done:
		_ = nc.Close()
		return nil, errClosed
	default:
	}
	t.bus.sent.Add(1)
	if a.Name != "" {
		if _, err := nc.Write(addressedHead(a.Name)); err != nil {
			_ = nc.Close()
			return nil, err
		}
	}
	s, err := t.bus.newStream(nc, nil, false)
	if err != nil {
		return nil, err
	}
	return s, nil
}

// WriteTo implements memberlist.Transport.
func (t *transport) WriteTo(b []byte, addr string) (time.Time, error) {
	return t.WriteToAddress(b, memberlist.Address{Addr: addr})
}

// DialTimeout implements memberlist.Transport.
func (t *transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return t.DialAddressTimeout(memberlist.Address{Addr: addr}, timeout)
}

// PacketCh implements memberlist.Transport.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// StreamCh implements memberlist.Transport.
func (t *transport) StreamCh() <-chan net.Conn { return t.streams }

// Shutdown implements memberlist.Transport. The sockets stay open.
func (t *transport) Shutdown() error {
	t.once.Do(func() { close(t.done) })
	return nil
}
