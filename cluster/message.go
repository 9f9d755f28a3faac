package cluster

import (
	"encoding/binary"
	"encoding/hex"
)

// Types of messages that nodes send to each other through memberlist.
const (
	msgMeet      = 1 // form one cluster with the sender; answered by msgMeetReply
	msgMeetReply = 2 // has the nonce of the MEET
	msgReset     = 3 // the sender forgets all nodes; forget the sender
	msgMet       = 4 // a MEET joined two nodes that knew each other: begin a new epoch
)

// message is one such message: kind u8 | nonce u64 | id 20 bytes | meta.
type message struct {
	kind  byte
	nonce uint64
	id    string
	meta  meta
}

const messageHead = 1 + 8 + IDLen/2

func (m message) encode() []byte {
	b := binary.BigEndian.AppendUint64([]byte{m.kind}, m.nonce)
	return m.meta.append(append(b, rawID(m.id)...))
}

func decodeMessage(b []byte) (m message, err error) {
	if len(b) < messageHead {
		return m, errMeta
	}
	m.kind, m.nonce = b[0], binary.BigEndian.Uint64(b[1:])
	m.id = hex.EncodeToString(b[9:messageHead])
	m.meta, err = decodeMeta(b[messageHead:])
	return m, err
}
