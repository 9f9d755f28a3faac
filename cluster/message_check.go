package cluster

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
)

// memberlist allocates as much memory as a message announces, up to 4 GiB, before the message arrives. It also
// unpacks compressed messages, up to 40 MiB. Without a cluster-secret, anybody can send such messages. So the bus
// drops messages that no node sends before memberlist reads them.

// Message types of memberlist.
const (
	typeState       = 6 // all members that a node knows; a header comes first
	typeCompound    = 7 // several messages; only in packets
	typeUser        = 8 // a message of this package; a header comes first
	typeCompressed  = 9
	typeEncrypted   = 10 // only in streams
	typeChecksummed = 12 // a checksum, then the message; only in packets
)

const (
	userBytesMax = 4 << 10 // of a message of this package
	headBytesMax = 512     // of a label and the header after it; they have at most 330
	dataBytesMax = 4 << 10 // of a text or other data in a message; memberlist's meta has at most 512
)

var (
	errCompressed = errors.New("it is compressed, which no node does")
	errNested     = errors.New("it has messages within messages, which no node sends")
	errBadHead    = errors.New("what it announces cannot be read")
)

// checkStreamHead checks what a stream announces. It consumes nothing, so memberlist can read the stream. It returns
// the offset where the message's MessagePack begins, or -1 if other data follows the header.
func checkStreamHead(r *bufio.Reader) (dataStart int, err error) {
	h := &header{r: r}
	typ := h.next(1)[0]
	if typ == byteLabelled {
		h.next(int(h.next(1)[0]))
		typ = h.next(1)[0]
	}
	dataStart = h.at
	switch typ {
	case typeCompressed:
		return 0, errCompressed
	case typeEncrypted: // memberlist limits the rest itself
		dataStart = -1
	case typeState:
		h.checkMap(map[string]uint64{"Nodes": membersMax + 1, "UserStateLen": 0, "Join": 1})
	case typeUser:
		h.checkMap(map[string]uint64{"UserMsgLen": userBytesMax})
		dataStart = -1
	}
	return dataStart, h.err
}

// header reads the beginning of a stream without consuming it.
type header struct {
	r   *bufio.Reader
	at  int // bytes read so far
	err error
}

// next returns the next n bytes. After an error, it returns zeros.
func (h *header) next(n int) []byte {
	if h.err == nil {
		var b []byte
		if b, h.err = h.r.Peek(h.at + n); h.err == nil {
			h.at += n
			return b[h.at-n:]
		}
	}
	return make([]byte, n)
}

// checkMap reads a MessagePack map from names to numbers or booleans. Each name must be in limits, and its value must
// not exceed the limit.
func (h *header) checkMap(limits map[string]uint64) {
	fields := h.next(1)[0]
	if fields&0xf0 != 0x80 {
		h.fail(errBadHead)
	}
	for range fields & 0x0f {
		key := h.next(1)[0]
		if key&0xe0 != 0xa0 {
			h.fail(errBadHead)
		}
		name := string(h.next(int(key & 0x1f)))
		value := h.number()
		if limit, ok := limits[name]; !ok {
			h.fail(errBadHead)
		} else if value > limit {
			h.fail(fmt.Errorf("it announces %s %d", name, value))
		}
	}
}

// number reads a MessagePack number or boolean. memberlist itself refuses negative numbers.
func (h *header) number() uint64 {
	switch b := h.next(1)[0]; {
	case b < 0x80:
		return uint64(b)
	case b == 0xc2, b == 0xc3:
		return uint64(b - 0xc2)
	case b >= 0xcc && b <= 0xcf, b >= 0xd0 && b <= 0xd3: // 1, 2, 4 or 8 bytes
		var whole [8]byte
		size := 1 << (b & 3)
		copy(whole[8-size:], h.next(size))
		return binary.BigEndian.Uint64(whole[:])
	}
	h.fail(errBadHead)
	return 0
}

func (h *header) fail(err error) {
	if h.err == nil {
		h.err = err
	}
}

// checkPacket returns an error if memberlist must not read a packet.
func checkPacket(b []byte) error {
	if len(b) > 1 && b[0] == byteLabelled {
		b = b[min(len(b), 2+int(b[1])):]
	}
	if len(b) > 5 && b[0] == typeChecksummed {
		b = b[5:]
	}
	if len(b) < 2 || b[0] != typeCompound {
		return checkMessage(b)
	}
	lengths := b[2:]
	parts := lengths[min(len(lengths), 2*int(b[1])):]
	for i := 0; i < int(b[1]) && len(parts) > 0; i++ {
		n := min(len(parts), int(binary.BigEndian.Uint16(lengths[2*i:])))
		if err := checkMessage(parts[:n]); err != nil {
			return err
		}
		parts = parts[n:]
	}
	return nil
}

// checkMessage does the same for one message of a packet.
func checkMessage(b []byte) error {
	switch {
	case len(b) == 0 || b[0] == typeUser:
		return nil
	case b[0] == typeCompressed:
		return errCompressed
	case b[0] == typeCompound:
		return errNested
	}
	return new(lengthCheck).check(b[1:])
}
