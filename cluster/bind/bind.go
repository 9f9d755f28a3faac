// Package bind turns the words of the directive bind into hosts to listen on, for all ports of a node.
package bind

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
)

const allIPv4, allIPv6 = "0.0.0.0", "::"

// Hosts returns the addresses and host names to listen on. An empty result means all addresses of both families.
//
// As in Redis, * and ::* are all addresses of one family, and a host with a leading - is left out if this machine does not have
// it. A host that another one covers is left out too, because two sockets could not share its port.
func Hosts(words []string) ([]string, error) {
	if len(words) == 0 || slices.Equal(words, []string{allIPv6}) { // released versions serve IPv4 with that
		return nil, nil
	}
	var hosts []string
	for _, word := range words {
		host, optional := strings.CutPrefix(word, "-")
		switch host {
		case "*":
			host = allIPv4
		case "::*":
			host = allIPv6
		}
		optional = optional || host == allIPv6
		if !optional || Check(host) == nil { // some kernels have no IPv6
			hosts = append(hosts, host)
		}
	}
	if len(hosts) == 0 {
		return nil, fmt.Errorf("bind %s: this machine has none of these addresses", strings.Join(words, " "))
	}
	return withoutCovered(hosts), nil
}

func withoutCovered(hosts []string) (kept []string) {
	seen := map[string]bool{}
	for _, host := range hosts {
		if addr, err := net.ResolveIPAddr("ip", host); err == nil { // otherwise, listening reports the error
			all := allIPv6
			if addr.IP.To4() != nil {
				all = allIPv4
			}
			covered := host != all && slices.Contains(hosts, all)
			if covered || seen[addr.String()] {
				continue
			}
			seen[addr.String()] = true
		}
		kept = append(kept, host)
	}
	return kept
}

// Network returns "tcp" or "udp" with the family of an address. Without it, Go opens both families for 0.0.0.0 and for ::.
func Network(protocol, host string) string {
	switch ip, err := netip.ParseAddr(host); {
	case err != nil:
		return protocol
	case ip.Unmap().Is4():
		return protocol + "4"
	}
	return protocol + "6"
}

// Check returns an error if this machine cannot listen on a host.
func Check(host string) error {
	socket, err := net.ListenPacket(Network("udp", host), net.JoinHostPort(host, "0"))
	if err != nil {
		return fmt.Errorf("bind %s: %w; name an address of this machine, or write -%[1]s if it is optional", host, errors.Unwrap(err))
	}
	return socket.Close()
}
