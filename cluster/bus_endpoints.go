package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/disqo/disqo/aof/errno"
	"github.com/disqo/disqo/cluster/network"
)

const (
	portTries      = 50 // a free port must be free for TCP and for UDP
	bindLookupTime = 5 * time.Second
)

// endpoint is one address of the bus, with the same port for TCP and UDP.
type endpoint struct {
	ip  netip.Addr // invalid = all addresses
	tcp net.Listener
	udp network.PacketConn
}

func (d endpoint) close() {
	_ = d.tcp.Close()
	_ = d.udp.Close()
}

// openEndpoints listens on all addresses with one port. Port 0 picks a port that is free on all of them.
func openEndpoints(n network.Network, addrs []netip.Addr, port int) ([]endpoint, int, error) {
	tries := 1
	if port == 0 {
		tries = portTries
	}
	var err error
	for range tries {
		endpoints, p, e := tryOpenEndpoints(n, addrs, port)
		if e == nil {
			return endpoints, p, nil
		}
		err = e
		if !errno.Is(e, syscall.EADDRINUSE) {
			break
		}
	}
	return nil, 0, fmt.Errorf("cluster bus: %w", err)
}

func tryOpenEndpoints(n network.Network, addrs []netip.Addr, port int) (endpoints []endpoint, _ int, err error) {
	defer func() {
		if err != nil {
			for _, d := range endpoints {
				d.close()
			}
		}
	}()
	for _, ip := range addrs {
		host := ""
		if ip.IsValid() {
			host = ip.String()
		}
		tcp, err := n.Listen(host, port)
		if err != nil {
			if len(endpoints) > 0 && isOptional(ip, err) {
				continue
			}
			return endpoints, 0, err
		}
		port = tcp.Addr().(*net.TCPAddr).Port
		udp, err := n.ListenPacket(host, port)
		if err != nil {
			_ = tcp.Close()
			return endpoints, 0, err
		}
		endpoints = append(endpoints, endpoint{ip, tcp, udp})
	}
	return endpoints, port, nil
}

// isOptional reports whether the bus works without this address. Systems without IPv6 have no ::1.
func isOptional(ip netip.Addr, err error) bool {
	return ip == netip.IPv6Loopback() && !errno.Is(err, syscall.EADDRINUSE)
}

// bindAddrs returns the addresses to listen on. An invalid address stands for all addresses.
func bindAddrs(n network.Network, hosts []string, loopbackOnly bool, log *slog.Logger) ([]netip.Addr, error) {
	var addrs []netip.Addr
	for _, host := range hosts {
		if ip, err := netip.ParseAddr(host); err == nil {
			addrs = append(addrs, ip.Unmap())
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), bindLookupTime)
		ips, err := n.Lookup(ctx, host)
		cancel()
		if err != nil {
			return nil, fmt.Errorf("cluster bus: bind %s: %w", host, err)
		}
		for _, ip := range ips {
			addrs = append(addrs, ip.Unmap())
		}
	}
	seen := map[netip.Addr]bool{}
	addrs = slices.DeleteFunc(addrs, func(ip netip.Addr) bool {
		repeated := seen[ip]
		seen[ip] = true
		covered := ip.Is6() && !ip.IsUnspecified() && slices.Contains(hosts, "::") // a name may have addresses of both families
		return repeated || covered
	})
	if !loopbackOnly {
		if len(addrs) == 0 {
			addrs = []netip.Addr{{}}
		}
		return addrs, nil
	}
	local := slices.DeleteFunc(slices.Clone(addrs), func(ip netip.Addr) bool { return !ip.IsLoopback() })
	if len(local) == 0 {
		local = []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1})}
		if len(addrs) == 0 || slices.ContainsFunc(addrs, netip.Addr.Is6) {
			local = append(local, netip.IPv6Loopback())
		}
	}
	log.Info("cluster: no cluster-secret is set, so the bus talks to loopback addresses only; "+
		"set cluster-secret, or cluster-protected-mode no in a network that you trust", "bus", local)
	return local, nil
}

// reaches reports whether packets from this endpoint can reach ip.
func (d endpoint) reaches(ip netip.Addr) bool {
	inScope := d.ip.IsUnspecified() || d.ip.IsLoopback() == ip.IsLoopback()
	sameKind := d.ip.Is4() == ip.Is4() && inScope
	return !d.ip.IsValid() || sameKind
}

// boundAddressFor returns the local address from which to reach ip. It is invalid if any address will do.
func boundAddressFor(endpoints []endpoint, ip netip.Addr) netip.Addr {
	for _, d := range endpoints {
		if d.reaches(ip) && d.ip.IsValid() && !d.ip.IsUnspecified() {
			return d.ip
		}
	}
	return netip.Addr{}
}
