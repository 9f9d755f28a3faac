// Package network is the part of a machine's network that a broker uses. System is the real one, and package memnet has one for
// tests in virtual time.
package network

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strconv"
	"syscall"

	"github.com/disqo/disqo/aof/errno"
	"github.com/disqo/disqo/cluster/bind"
)

// Network opens sockets and looks up names. Errors wrap those of packages net and syscall. All methods are safe for concurrent use.
type Network interface {
	// Listen accepts TCP connections. The host "" means all addresses, and the port 0 a free one. The listener's address is a
	// *net.TCPAddr.
	Listen(host string, port int) (net.Listener, error)
	// ListenPacket is like Listen, for UDP.
	ListenPacket(host string, port int) (PacketConn, error)
	// Dial opens a TCP connection. If from is invalid, any local address will do.
	Dial(ctx context.Context, from netip.Addr, to netip.AddrPort) (net.Conn, error)
	// Lookup returns the addresses of a host name.
	Lookup(ctx context.Context, host string) ([]netip.Addr, error)
	// SourceFor returns the local address for packets to another host, without sending one. It is invalid if there is no route.
	SourceFor(to netip.AddrPort) netip.Addr
	// Addresses returns the addresses of this host, or none if they cannot be read.
	Addresses() []netip.Addr
}

// PacketConn is the part of *net.UDPConn that gossip uses.
type PacketConn interface {
	ReadFromUDPAddrPort(b []byte) (int, netip.AddrPort, error)
	WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error)
	Close() error
}

// IsUnreachable reports whether an error says that the other machine has not answered a dial. A node may then run behind a broken network.
func IsUnreachable(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial" && !errno.Is(err, syscall.ECONNREFUSED, syscall.ECONNRESET)
}

// System is the network of the operating system.
type System struct{}

// OrSystem returns n, or System if n is nil.
func OrSystem(n Network) Network {
	if n == nil {
		return System{}
	}
	return n
}

// Listen implements Network.
func (System) Listen(host string, port int) (net.Listener, error) {
	return net.Listen(bind.Network("tcp", host), net.JoinHostPort(host, strconv.Itoa(port)))
}

// udpBufferBytes is requested from the kernel, for bursts of gossip.
const udpBufferBytes = 2 << 20

// ListenPacket implements Network.
func (System) ListenPacket(host string, port int) (PacketConn, error) {
	socket, err := net.ListenPacket(bind.Network("udp", host), net.JoinHostPort(host, strconv.Itoa(port)))
	if err != nil {
		return nil, err
	}
	udp := socket.(*net.UDPConn)
	_ = udp.SetReadBuffer(udpBufferBytes) // a smaller buffer works, too
	return udp, nil
}

// Dial implements Network.
func (System) Dial(ctx context.Context, from netip.Addr, to netip.AddrPort) (net.Conn, error) {
	var d net.Dialer
	if from.IsValid() {
		d.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0))
	}
	return d.DialContext(ctx, "tcp", to.String())
}

// Lookup implements Network.
func (System) Lookup(ctx context.Context, host string) ([]netip.Addr, error) {
	return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
}

// SourceFor implements Network.
func (System) SourceFor(to netip.AddrPort) netip.Addr {
	nc, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to))
	if err != nil {
		return netip.Addr{}
	}
	defer func() { _ = nc.Close() }()
	return nc.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
}

// Addresses implements Network.
func (System) Addresses() (ips []netip.Addr) {
	addrs, _ := net.InterfaceAddrs() // after an error, no address counts as this host's
	for _, a := range addrs {
		if n, ok := a.(*net.IPNet); ok {
			if ip, ok := netip.AddrFromSlice(n.IP); ok {
				ips = append(ips, ip.Unmap())
			}
		}
	}
	return ips
}
