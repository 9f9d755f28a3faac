package cluster

import (
	"encoding/binary"
	"encoding/hex"
	"slices"
)

// Types of messages that nodes send to each other through memberlist.
const (
	msgMeet      = 1 // form one cluster with the sender; answered by msgMeetReply
	msgMeetReply = 2 // has the nonce of the MEET
	msgReset     = 3 // the sender forgets all nodes; forget the sender
	msgMet       = 4 // a MEET joined two nodes that knew each other: begin a new epoch
	msgForgotten = 5 // the sender has forgotten these nodes
)

// message is one such message: kind u8 | nonce u64 | id 20 bytes | meta. msgForgotten ends with its tombstones, each
// id 20 bytes | epoch u64, and has their number in the place of the nonce.
type message struct {
	kind  byte
	nonce uint64
	id    string
	meta  meta

	tombstones []forgottenNode
}

const (
	messageHead          = 1 + 8 + IDLen/2
	tombstoneBytes       = IDLen/2 + 8
	tombstonesPerMessage = 120 // they fit into userBytesMax
)

func (m message) encode() []byte {
	b := binary.BigEndian.AppendUint64([]byte{m.kind}, m.nonce)
	b = m.meta.append(append(b, rawID(m.id)...))
	for _, f := range m.tombstones {
		b = binary.BigEndian.AppendUint64(append(b, rawID(f.id)...), uint64(f.epoch))
	}
	return b
}

func decodeMessage(b []byte) (m message, err error) {
	if len(b) < messageHead {
		return m, errMeta
	}
	m.kind, m.nonce = b[0], binary.BigEndian.Uint64(b[1:])
	m.id = hex.EncodeToString(b[9:messageHead])
	if b = b[messageHead:]; m.kind == msgForgotten {
		if m.nonce > uint64(len(b)/tombstoneBytes) {
			return m, errMeta
		}
		end := len(b) - int(m.nonce)*tombstoneBytes
		for f := range slices.Chunk(b[end:], tombstoneBytes) {
			m.tombstones = append(m.tombstones, forgottenNode{id: hex.EncodeToString(f[:IDLen/2]), epoch: int64(binary.BigEndian.Uint64(f[IDLen/2:]))})
		}
		b = b[:end]
	}
	m.meta, err = decodeMeta(b)
	return m, err
}
