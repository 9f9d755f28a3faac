package session

import (
	"encoding/binary"

	"github.com/disqo/disqo/server/node"
)

// The messages of a stream between a client's node and the leader. Each begins with its kind. Numbers are varints, and a
// text comes after its length.
const (
	// To the leader. settled is for how many deliveries the client's node has taken responsibility.
	msgSetup   = 'S' // term | RESP version | database | the user's rules for queues | the client's node, address, name, id and start
	msgCommand = 'C' // settled | milliseconds since the client sent it | nonce | retried | command in RESP
	msgExec    = 'X' // settled | watched lists, each with its version | number of commands | commands in RESP

	// From the leader. Each command gets one reply.
	msgReplies = 'R' // more follows at once | deliveries, each with id, lease, turn, popped, start and end | replies in RESP
	msgBlocked = 'B' // the first command without a reply waits for an element
	msgBounce  = 'E' // the node has resigned, and has not run the commands without a reply
)

// A signal ends a wait: a broker.Unblock | the number of the command in the stream, from 1.
// The last word of a stream is: settled | the client has gone.

// fields reads a message. After an error it returns zeros.
type fields struct {
	rest []byte
	bad  bool
}

func (f *fields) number() uint64 {
	n, size := binary.Uvarint(f.rest)
	if size <= 0 {
		f.rest, f.bad = nil, true
		return 0
	}
	f.rest = f.rest[size:]
	return n
}

func (f *fields) flag() bool { return f.number() != 0 }

func (f *fields) text() (b []byte) {
	n := f.number()
	if n > uint64(len(f.rest)) {
		f.rest, f.bad = nil, true
		return nil
	}
	b, f.rest = f.rest[:n], f.rest[n:]
	return b
}

func appendNumbers(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

func appendText(b, text []byte) []byte { return append(appendNumbers(b, uint64(len(text))), text...) }

func numberOf(flag bool) uint64 {
	if flag {
		return 1
	}
	return 0
}

func (d *Delivery) append(b []byte) []byte {
	return appendNumbers(appendText(b, d.id[:]), uint64(d.lease), uint64(d.turn), numberOf(d.popped), d.start, d.end, uint64(d.heldToken))
}

func (f *fields) delivery() (d Delivery) {
	copy(d.id[:], f.text())
	d.lease, d.turn, d.popped, d.start, d.end = int64(f.number()), uint8(f.number()), f.flag(), f.number(), f.number()
	d.heldToken, d.forwarded = int64(f.number()), true
	return d
}

func appendWatches(b []byte, watched []watch) []byte {
	b = appendNumbers(b, uint64(len(watched)))
	for i := range watched {
		v := &watched[i].version
		b = appendNumbers(appendText(b, watched[i].list), v.Source, v.Change, v.Digest)
	}
	return b
}

func (f *fields) watches() (watched []watch) {
	for n := f.number(); n > 0 && !f.bad; n-- {
		w := watch{list: append([]byte{}, f.text()...), version: node.Version{Source: f.number()}}
		w.version.Change, w.version.Digest = f.number(), f.number()
		watched = append(watched, w)
	}
	return watched
}
