package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
)

// The versions of the node protocol that this program speaks. Two nodes can work together if their ranges overlap.
// Each release raises versionHigh, and sets versionLow to the versionHigh of the release before it.
const (
	versionLow  = 1 // all releases up to 0.7; see outdated.go
	versionHigh = 2 // 0.8
)

const (
	flagLeaving  = 1 << iota
	flagIsolated // after RESET, until a MEET: the node is not a member of any cluster
	_            // versions up to 0.4 set and read this bit
	flagRemoved
	flagForgotYou
	flagMetEpoch // the met epoch is present
	flagHostname // the host name is present
	flagSince05  // always set, because 0.7 refuses a node without it
)

// meta is what a node tells all others about itself, by gossip. Its encoding is big-endian:
//
//	low u8 | high u8 | flags u8 | client port u16 | bus port u16 | epoch u64 | address length u8 (0, 4, 16) | address |
//	TLS port u16 | zone length u8 | zone | sentinel port u16 | met epoch u64, with flagMetEpoch |
//	host name length u8 | host name, with flagHostname
//
// The address is empty if the node does not know it. Version 0.1 ends with the address, and version 0.2 with the TLS port.
// These are read too, so that CheckVersions counts such nodes. Later versions may add bytes at the end, which are ignored.
type meta struct {
	low, high         int // lowest and highest version spoken
	leaving, isolated bool
	removed           bool // see Cluster.Removed
	forgotYou         bool // only in the reply to a MEET: the sender has forgotten the receiver
	port, bus, tls    int
	sentinel          int
	epoch             int64 // Unix milliseconds; grows at each start and RESET, and at a MEET that undoes a RESET or FORGET
	metEpoch          int64 // the latest epoch that began with a MEET; it undoes the FORGETs of all earlier ones
	ip                netip.Addr
	zone, hostname    string
}

const metaBytesMin = 16

var errMeta = errors.New("what it says of itself cannot be read")

// append appends the encoding, at most 364 bytes.
func (m meta) append(b []byte) []byte {
	flags := byte(flagSince05)
	if m.leaving {
		flags |= flagLeaving
	}
	if m.isolated {
		flags |= flagIsolated
	}
	if m.metEpoch != 0 {
		flags |= flagMetEpoch
	}
	if m.hostname != "" {
		flags |= flagHostname
	}
	if m.removed {
		flags |= flagRemoved
	}
	if m.forgotYou {
		flags |= flagForgotYou
	}
	b = append(b, byte(m.low), byte(m.high), flags)
	b = binary.BigEndian.AppendUint16(b, uint16(m.port))
	b = binary.BigEndian.AppendUint16(b, uint16(m.bus))
	b = binary.BigEndian.AppendUint64(b, uint64(m.epoch))
	ip := m.ip.AsSlice()
	b = binary.BigEndian.AppendUint16(append(append(b, byte(len(ip))), ip...), uint16(m.tls))
	b = append(append(b, byte(len(m.zone))), m.zone...)
	b = binary.BigEndian.AppendUint16(b, uint16(m.sentinel))
	if m.metEpoch != 0 {
		b = binary.BigEndian.AppendUint64(b, uint64(m.metEpoch))
	}
	if m.hostname != "" {
		b = append(append(b, byte(len(m.hostname))), m.hostname...)
	}
	return b
}

// decodeMeta reads the encoding. It checks the version first, because only the first two bytes are the same in all
// versions.
func decodeMeta(b []byte) (meta, error) {
	if len(b) < 2 {
		return meta{}, errMeta
	}
	m := meta{low: int(b[0]), high: int(b[1])}
	if m.low > versionHigh || m.high < versionLow {
		return meta{}, fmt.Errorf("it speaks versions %d..%d of the cluster protocol, this node %d..%d; upgrade all nodes one release at a time",
			m.low, m.high, versionLow, versionHigh)
	}
	if len(b) < metaBytesMin {
		return meta{}, errMeta
	}
	m.leaving = b[2]&flagLeaving != 0
	m.isolated = b[2]&flagIsolated != 0
	m.removed = b[2]&flagRemoved != 0
	m.forgotYou = b[2]&flagForgotYou != 0
	m.port = int(binary.BigEndian.Uint16(b[3:]))
	m.bus = int(binary.BigEndian.Uint16(b[5:]))
	m.epoch = int64(binary.BigEndian.Uint64(b[7:]))
	size := int(b[15])
	if size > len(b)-metaBytesMin {
		return meta{}, errMeta
	}
	if size != 0 {
		ip, ok := netip.AddrFromSlice(b[metaBytesMin : metaBytesMin+size])
		if !ok {
			return meta{}, errMeta
		}
		m.ip = ip.Unmap()
	}
	switch rest := b[metaBytesMin+size:]; len(rest) {
	case 0:
	case 1:
		return meta{}, errMeta
	case 2:
		m.tls = int(binary.BigEndian.Uint16(rest))
	default:
		zone := rest[3:]
		size = int(rest[2])
		if size > len(zone) || !validZone(string(zone[:size])) {
			return meta{}, errMeta
		}
		m.tls = int(binary.BigEndian.Uint16(rest))
		m.zone = string(zone[:size])
		rest = zone[size:]
		if len(rest) >= 2 {
			m.sentinel = int(binary.BigEndian.Uint16(rest))
			rest = rest[2:]
		}
		if b[2]&flagMetEpoch != 0 && len(rest) >= 8 {
			m.metEpoch = int64(binary.BigEndian.Uint64(rest))
			rest = rest[8:]
		}
		if b[2]&flagHostname != 0 && len(rest) > 0 && int(rest[0]) < len(rest) {
			m.hostname = asHostname(string(rest[1:][:rest[0]]))
		}
	}
	return m, nil
}

// member returns the node as a Member.
func (m meta) member(id string) Member {
	out := Member{ID: id, Port: m.port, TLSPort: m.tls, BusPort: m.bus, Version: min(m.high, versionHigh), Leaving: m.leaving}
	out.Zone = m.zone
	out.SentinelPort = m.sentinel
	out.Hostname = m.hostname
	if m.ip.IsValid() {
		out.Host = m.ip.String()
	}
	return out
}
