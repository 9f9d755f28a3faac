package cluster

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// target is the place of a node to contact. host may be a name that was not looked up yet.
type target struct {
	host      string
	port, bus int
}

func (t target) String() string {
	return Member{Host: t.host, Port: t.port, BusPort: t.bus}.Address()
}

// parseTarget reads host[:port[@busport]]. The default port is 7711.
func parseTarget(s string) (target, error) {
	t := target{host: s, port: defaultPort, bus: defaultPort + BusOffset}
	if _, err := netip.ParseAddr(s); err == nil {
		return t, nil
	}
	addr, bus, hasBus := strings.Cut(s, "@")
	host, portText, hasPort := strings.CutLast(addr, ":")
	if hasPort {
		t.host = strings.TrimSuffix(strings.TrimPrefix(host, "["), "]")
		port, err := strconv.ParseUint(portText, 10, 16)
		if err != nil {
			return target{}, fmt.Errorf("%.80q is not host[:port[@busport]]", s)
		}
		t.port = int(port)
		t.bus = int(port) + BusOffset
	}
	if hasBus {
		port, err := strconv.ParseUint(bus, 10, 16)
		if err != nil {
			return target{}, fmt.Errorf("%.80q is not host[:port[@busport]]", s)
		}
		t.bus = int(port)
	}
	return t, t.check()
}

// check returns an error if a target is not possible. The error is one printable line.
func (t target) check() error {
	_, err := netip.ParseAddr(t.host)
	named := t.host != "" && len(t.host) <= hostBytesMax && !strings.ContainsFunc(t.host, func(r rune) bool {
		digit := '0' <= r && r <= '9'
		lower := 'a' <= r && r <= 'z'
		upper := 'A' <= r && r <= 'Z'
		return !digit && !lower && !upper && !strings.ContainsRune("-._", r)
	})
	if err != nil && !named {
		return fmt.Errorf("%.80q is neither an address nor a host name", t.host)
	}
	if t.port < 1 || t.port > portMax || t.bus < 1 || t.bus > portMax {
		return fmt.Errorf("port %d with bus port %d is out of range", t.port, t.bus)
	}
	return nil
}
