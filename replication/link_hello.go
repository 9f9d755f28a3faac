package replication

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/disqo/disqo/cluster/admission"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// Hello is how nodes introduce themselves when a link begins.
type Hello struct {
	ID       nodeset.ID
	Cluster  string // name of the cluster; both sides must have the same
	Host     string // where others reach the node; "" if the node does not know it
	Port     uint16 // for clients
	BusPort  uint16 // for nodes
	Versions [2]uint8
	Session  uint64     // identifies the connection; the dialling node chooses it, and the other repeats it
	Leaving  bool       // the node is leaving the cluster
	Boot     uint64     // identifies the process; changes at each start
	Kinds    uint8      // the highest frame type that the node knows; versions up to 0.6 know too few, and are refused
	To       nodeset.ID // the node that was dialled; zeros in an answer
}

// maxHello limits the length of frames from a node that is not known yet, and of frames that come back on an outbound
// link.
const maxHello = 4 << 10

// helloLeaving is the only flag of a hello. Released versions also set the next bit, so it must get no other meaning.
const helloLeaving = 1

// Size of the fixed part of a hello: id, session, versions, flags, ports.
const helloFixedBytes = 20 + 8 + 2 + 1 + 2 + 2

var errHello = errors.New("a hello that is cut short")

// appendHello appends the payload of a hello: the fixed part, then the cluster's name and the host, each after its
// length, then Boot, Kinds and To. Later versions may append more.
func appendHello(dst []byte, h *Hello) []byte {
	var flags byte
	if h.Leaving {
		flags |= helloLeaving
	}
	dst = append(dst, h.ID[:]...)
	dst = binary.LittleEndian.AppendUint64(dst, h.Session)
	dst = append(dst, h.Versions[0], h.Versions[1], flags)
	dst = binary.LittleEndian.AppendUint16(dst, h.Port)
	dst = binary.LittleEndian.AppendUint16(dst, h.BusPort)
	for _, s := range [...]string{h.Cluster, h.Host} {
		dst = binary.AppendUvarint(dst, uint64(len(s)))
		dst = append(dst, s...)
	}
	dst = append(binary.LittleEndian.AppendUint64(dst, h.Boot), h.Kinds)
	return append(dst, h.To[:]...)
}

// parseHello reads the payload of a hello. It ignores unknown flags and bytes at the end. The hello of version 0.1 ends
// with Boot. It is read too, so that the refusal can name the node.
func parseHello(b []byte) (h Hello, err error) {
	if len(b) < helloFixedBytes {
		return h, errHello
	}
	b = b[copy(h.ID[:], b):]
	h.Session = binary.LittleEndian.Uint64(b)
	h.Versions = [2]uint8{b[8], b[9]}
	h.Leaving = b[10]&helloLeaving != 0
	h.Port = binary.LittleEndian.Uint16(b[11:])
	h.BusPort = binary.LittleEndian.Uint16(b[13:])
	b = b[15:]
	for _, s := range [...]*string{&h.Cluster, &h.Host} {
		size, n := binary.Uvarint(b)
		if n <= 0 || size > uint64(len(b)-n) {
			return h, errHello
		}
		*s = string(b[n : n+int(size)])
		b = b[n+int(size):]
	}
	if len(b) < 8 {
		return h, errHello
	}
	h.Boot = binary.LittleEndian.Uint64(b)
	b = b[8:]
	if len(b) >= 1+len(h.To) {
		h.Kinds = b[0]
		h.To = nodeset.ID(b[1:])
	}
	return h, nil
}

// appendHelloFrame appends a hello as a whole frame.
func appendHelloFrame(dst []byte, h *Hello) []byte {
	return AppendFrame(dst, typeHello, func(dst []byte) []byte { return appendHello(dst, h) })
}

// appendCloseFrame appends a typeClose frame. It shortens the reason, so that the frame fits into maxHello.
func appendCloseFrame(dst []byte, reason string) []byte {
	reason = reason[:min(len(reason), maxHello/2)]
	return AppendFrame(dst, typeClose, func(dst []byte) []byte { return append(dst, reason...) })
}

// address returns where clients reach the node.
func (h *Hello) address() string { return net.JoinHostPort(h.Host, strconv.Itoa(int(h.Port))) }

// addressSeenAt is like address, but takes the host from a connection if the node does not know it.
func (h *Hello) addressSeenAt(remote net.Addr) string {
	host, _, _ := net.SplitHostPort(remote.String())
	return net.JoinHostPort(cmp.Or(h.Host, host), strconv.Itoa(int(h.Port)))
}

// checkPeer returns an error if this node cannot talk to a node with the hello other.
func (h *Hello) checkPeer(other *Hello) error {
	switch {
	case other.ID == nodeset.ID{}:
		return errors.New("a hello without an id")
	case other.ID == h.ID:
		return errors.New("this node met itself")
	case other.To != nodeset.ID{} && other.To != h.ID: // another node had this address before
		return fmt.Errorf("it looks for node %x", other.To)
	case other.Cluster != h.Cluster:
		return fmt.Errorf("node %x is of the cluster %q, not %q", other.ID, other.Cluster, h.Cluster)
	case other.Kinds < uint8(wire.CommonKinds):
		return admission.Outdated(hexID(other.ID), other.address())
	case max(h.Versions[0], other.Versions[0]) > min(h.Versions[1], other.Versions[1]):
		return fmt.Errorf("node %x speaks the versions %d to %d, not %d to %d",
			other.ID, other.Versions[0], other.Versions[1], h.Versions[0], h.Versions[1])
	}
	return nil
}

// checkHello is checkPeer, and reports the other node's version to Options.Greeted.
func (l *Links) checkHello(self, other *Hello) error {
	err := self.checkPeer(other)
	outdated := errors.Is(err, admission.ErrOutdated)
	showsVersion := err == nil || outdated
	if showsVersion && l.o.Greeted != nil {
		l.o.Greeted(other.ID, outdated)
	}
	return err
}
