package forward

import (
	"encoding/binary"
	"errors"
)

// A frame has, little-endian:
//
//	op 1 | id 8 | offset 8 | consumed 8 | data
//
// offset is how many bytes of data the sender has sent before, and consumed how many its owner has taken of the other
// direction. The data of all frames with opData is a series of messages, each after its length of 4 bytes.
const (
	opData   = 1 + iota
	opClose  // the sender has closed the stream; data is its last word
	opReset  // the sender does not know the stream, or has missed a frame of it
	opSignal // data overtakes the messages

	fromAcceptor = 1 << 7 // flag in op: the sender has not opened the stream

	headSize   = 1 + 3*8
	lengthSize = 4
)

type frame struct {
	op                   byte
	fromAcceptor         bool
	id, offset, consumed uint64
	data                 []byte
}

var errFrame = errors.New("forward: a frame is cut short, or of an unknown kind")

func (f *frame) appendHead(dst []byte) []byte {
	op := f.op
	if f.fromAcceptor {
		op |= fromAcceptor
	}
	dst = binary.LittleEndian.AppendUint64(append(dst, op), f.id)
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, f.offset), f.consumed)
}

func parseFrame(b []byte) (frame, error) {
	if len(b) < headSize || b[0]&^fromAcceptor < opData || b[0]&^fromAcceptor > opSignal {
		return frame{}, errFrame
	}
	le := binary.LittleEndian
	return frame{
		op: b[0] &^ fromAcceptor, fromAcceptor: b[0]&fromAcceptor != 0,
		id: le.Uint64(b[1:]), offset: le.Uint64(b[9:]), consumed: le.Uint64(b[17:]), data: b[headSize:],
	}, nil
}
