package cluster

import (
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"github.com/disqo/disqo/store/unit"
)

// BusOffset is the default distance from the client port to the bus port.
const BusOffset = 10000

const (
	clientPortMax = 65535 - BusOffset
	portMax       = 65535
	hostBytesMax  = 255
	defaultPort   = 7711
)

// Member is a node of the cluster, as this node knows it.
type Member struct {
	ID      string
	Host    string // IP address where others reach it; "" while unknown
	Port    int    // for clients
	TLSPort int    // for TLS clients; 0 if there is none, or it is unknown
	BusPort int
	Version int // of the node protocol; 0 while unknown

	Zone string // "" if it has none

	SentinelPort int    // 0 if it has none, or it is unknown
	Hostname     string // its advertised address, if that is a name

	Self      bool
	Handshake bool // a MEET is in progress, and ID is temporary
	NoAddr    bool // its address is not known
	Failed    bool // gossip considers it dead, or it is Outdated or Replaced
	Replaced  bool // a new node has taken its place; only Peers lists it
	Outdated  bool // it ran version 0.6 or older when it was last heard of
	Leaving   bool
	Leader    bool // only for Format; this package never sets it
}

// asHostname returns an address if it is a host name that can be one word of a message, and otherwise "".
func asHostname(address string) string {
	_, err := netip.ParseAddr(address)
	if err == nil || len(address) > hostBytesMax || strings.ContainsFunc(address, func(r rune) bool { return r < '!' || r > '~' }) {
		return ""
	}
	return address
}

// Address returns host:port. If the bus port is not port + BusOffset, it returns host:port@busport. The host may be
// empty, and an IPv6 address has no brackets.
func (m Member) Address() string {
	text := m.Host + ":" + strconv.Itoa(m.Port)
	if m.BusPort != 0 && m.BusPort != m.Port+BusOffset {
		text += "@" + strconv.Itoa(m.BusPort)
	}
	return text
}

// bus returns the address of the member's bus. It is not valid if the address is unknown.
func (m Member) bus() netip.AddrPort {
	ip, err := netip.ParseAddr(m.Host)
	if err != nil || m.BusPort == 0 {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(ip.Unmap(), uint16(m.BusPort))
}

// Format returns the member's line of CLUSTER NODES, without its line feed:
//
//	<id> <ip>:<port>[@<busport>] <flags> <ping_sent> <pong_received> <connected|disconnected>
//
// The times are Unix milliseconds; 0 means never. suspect and connected describe the link to the member. For this
// node itself, all four are ignored.
func Format(m Member, pingSent, pongReceived unit.Millis, suspect, connected bool) string {
	if m.Self {
		pingSent = 0
		pongReceived = 0
		suspect = false
		connected = true
	}
	state := "disconnected"
	if connected {
		state = "connected"
	}
	return fmt.Sprintf("%s %s %s %d %d %s", m.ID, m.Address(), m.flags(suspect), pingSent, pongReceived, state)
}

func (m Member) flags(suspect bool) string {
	var list []string
	for _, f := range []struct {
		on   bool
		name string
	}{
		{m.Self, "myself"},
		{suspect && !m.Failed, "fail?"},
		{m.Failed, "fail"},
		{m.Handshake, "handshake"},
		{m.NoAddr, "noaddr"},
		{m.Leaving, "leaving"},
	} {
		if f.on {
			list = append(list, f.name)
		}
	}
	if list == nil {
		list = append(list, "noflags") // the leader has it too, because programs look for it to find healthy nodes
	}
	if m.Leader {
		list = append(list, "leader")
	}
	return strings.Join(list, ",")
}

var errNotNode = errors.New("is not a node")

// parseMember reads a line written by Format. It ignores what describes the link.
func parseMember(line string) (Member, error) {
	f := strings.Fields(line)
	if len(f) != 6 || !ValidID(f[0]) {
		return Member{}, errNotNode
	}
	m := Member{ID: f[0]}
	addr, bus, hasBus := strings.Cut(f[1], "@")
	host, portText, hasPort := strings.CutLast(addr, ":")
	if !hasPort {
		return Member{}, errNotNode
	}
	m.Host = host
	if _, err := netip.ParseAddr(m.Host); m.Host != "" && err != nil {
		return Member{}, errNotNode
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return Member{}, errNotNode
	}
	m.Port = int(port)
	if m.Port >= 1 && m.Port <= clientPortMax {
		m.BusPort = m.Port + BusOffset
	}
	if hasBus {
		port, err := strconv.ParseUint(bus, 10, 16)
		if err != nil {
			return Member{}, errNotNode
		}
		m.BusPort = int(port)
	}
	for flag := range strings.SplitSeq(f[2], ",") {
		switch flag {
		case "myself":
			m.Self = true
		case "fail":
			m.Failed = true
		case "handshake":
			m.Handshake = true
		case "leaving":
			m.Leaving = true
		}
	}
	m.NoAddr = m.Host == "" && !m.Self
	return m, nil
}
