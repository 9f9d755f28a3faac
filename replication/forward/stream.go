package forward

import (
	"encoding/binary"
	"slices"
	"sync/atomic"

	"github.com/disqo/disqo/store/nodeset"
)

const (
	// Window is how many bytes of a stream may be on their way, or wait for its reader, in each direction.
	Window = 256 << 10

	keptBytes = 16 << 10 // an empty buffer keeps no more memory
)

// State says whether a stream has ended, and how.
type State uint8

const (
	Open   State = iota
	Closed       // by the other side
	Broken       // messages may be lost
)

// Stream is the conversation between a client's node and the leader. Only one goroutine may use it.
type Stream struct {
	mux  *Mux
	key  key
	wake func()

	ended atomic.Bool // state is not Open

	// Of the owner.
	draft   []byte // messages that are not flushed
	taken   []byte // received bytes; those before next are handled
	next    int
	written uint64 // bytes of all messages

	// Under the lock of the Mux.
	out             []byte // flushed; the bytes before from are sent
	from            int
	later           [][]byte // what follows out, which has a full window meanwhile; never written to
	in              []byte   // received, and not taken
	sent, allowed   uint64   // bytes sent, and how many of them the other side has consumed
	received        uint64
	consumed, told  uint64 // bytes taken, and how many the other side knows of
	state           State
	muted, starved  bool
	asks            bool // it is in origin.waiting
	answered        bool // it was, and Present has not reported the answer yet
	signal, closing []byte
}

// Peer returns the node at the other side.
func (s *Stream) Peer() nodeset.Node { return s.key.peer }

// Begin begins a message. The caller appends its bytes to the result, and passes that to End.
func (s *Stream) Begin() []byte { return append(s.draft, make([]byte, lengthSize)...) }

// End completes a message. Flush sends it.
func (s *Stream) End(b []byte) {
	binary.LittleEndian.PutUint32(b[len(s.draft):], uint32(len(b)-len(s.draft)-lengthSize))
	s.written += uint64(len(b) - len(s.draft))
	s.draft = b
}

// EndWithParts completes a message that goes on with parts, and flushes it. The parts are copied only as they are sent, so they must not
// change until the other side has them, or the stream has ended. Memory does not count them.
func (s *Stream) EndWithParts(b []byte, parts [][]byte) {
	size := len(b) - len(s.draft)
	for _, part := range parts {
		size += len(part)
	}
	binary.LittleEndian.PutUint32(b[len(s.draft):], uint32(size-lengthSize))
	s.written += uint64(size)
	s.draft = nil
	s.mux.mu.Lock()
	defer s.mux.mu.Unlock()
	if s.state == Open {
		s.later = append(append(s.later, b), parts...)
		s.refill()
		s.pump()
	}
}

// Written returns the size of all messages so far.
func (s *Stream) Written() uint64 { return s.written }

// Sent returns how much of that has left this node.
func (s *Stream) Sent() uint64 {
	s.mux.mu.Lock()
	defer s.mux.mu.Unlock()
	return s.sent
}

// Flush sends the messages, as far as the window allows. The rest follows by itself.
func (s *Stream) Flush() {
	if len(s.draft) == 0 {
		return
	}
	s.mux.mu.Lock()
	defer s.mux.mu.Unlock()
	if s.state != Open {
		s.draft = nil
	} else if len(s.later) > 0 {
		s.later = append(s.later, s.draft)
		s.draft = nil
	} else if len(s.out) == 0 {
		s.out, s.draft = s.draft, s.out
	} else {
		s.out = append(s.out[:copy(s.out, s.out[s.from:])], s.draft...)
		s.from = 0
		s.draft = emptied(s.draft)
	}
	s.pump()
}

// Backlog returns how many flushed bytes are not sent yet. The owner is woken when there are none any more.
func (s *Stream) Backlog() int {
	s.mux.mu.Lock()
	defer s.mux.mu.Unlock()
	bytes := len(s.out) - s.from
	for _, part := range s.later {
		bytes += len(part)
	}
	return bytes
}

// Memory returns about how many bytes the buffers take.
func (s *Stream) Memory() int {
	own := cap(s.draft) + cap(s.taken)
	s.mux.mu.Lock()
	defer s.mux.mu.Unlock()
	return own + cap(s.out) + cap(s.in)
}

// Next returns the next message, which is valid until the next call. One that is larger than Window stays valid. If there is none,
// it returns nil and the state.
func (s *Stream) Next() ([]byte, State) {
	if msg := s.cut(); msg != nil {
		return msg, Open
	}
	state := s.take()
	if msg := s.cut(); msg != nil {
		return msg, Open
	}
	return nil, state
}

// Peek calls yield with the messages that Next has received already but not returned, until yield returns false.
func (s *Stream) Peek(yield func(msg []byte) bool) {
	next := s.next
	for msg := s.cut(); msg != nil && yield(msg); msg = s.cut() {
	}
	s.next = next
}

// cut returns the next message that is complete, or nil.
func (s *Stream) cut() []byte {
	rest := s.taken[s.next:]
	if len(rest) < lengthSize || uint64(len(rest)-lengthSize) < uint64(binary.LittleEndian.Uint32(rest)) {
		return nil
	}
	end := lengthSize + int(binary.LittleEndian.Uint32(rest))
	s.next += end
	return rest[lengthSize:end:end]
}

// take takes what has been received, which lets the other side send more.
func (s *Stream) take() State {
	if s.next == len(s.taken) {
		s.taken = emptied(s.taken)
	} else if s.next > Window {
		s.taken = slices.Clone(s.taken[s.next:])
	} else if s.next > 0 {
		s.taken = s.taken[:copy(s.taken, s.taken[s.next:])]
	}
	s.next = 0
	s.mux.mu.Lock()
	in := s.in
	state := s.state
	s.in = nil
	if len(s.taken) == 0 {
		s.in = s.taken
		s.taken = in
		in = nil
	}
	s.consumed = s.received
	if s.consumed-s.told >= Window/2 && state == Open {
		s.post(opData, nil)
	}
	s.mux.mu.Unlock()
	s.growFor(len(in))
	s.taken = append(s.taken, in...)
	return state
}

// largeGrowth is the factor by which the buffer grows towards the announced size of a large message.
const largeGrowth = 8

// growFor makes room for more bytes of a large message. Appending alone would copy it five times.
func (s *Stream) growFor(more int) {
	need := len(s.taken) + more
	if len(s.taken) <= Window || need <= cap(s.taken) {
		return
	}
	size := uint64(binary.LittleEndian.Uint32(s.taken)) + lengthSize + Window // the next messages may arrive with its end
	for size/largeGrowth >= uint64(need) {
		size /= largeGrowth
	}
	s.taken = append(make([]byte, 0, max(need, int(size))), s.taken...)
}

func emptied(b []byte) []byte {
	if cap(b) > keptBytes {
		return nil
	}
	return b[:0]
}

// Signal sends a few bytes that overtake the messages which the other side has not read.
func (s *Stream) Signal(b []byte) {
	s.mux.mu.Lock()
	defer s.mux.mu.Unlock()
	s.post(opSignal, b)
}

// Poll returns the state, and the latest signal if it is new. After Closed, last is the last word of the other side.
// Messages may still wait for Next.
func (s *Stream) Poll() (state State, signal, last []byte) {
	s.mux.mu.Lock()
	defer s.mux.mu.Unlock()
	signal = s.signal
	s.signal = nil
	return s.state, signal, s.closing
}

// Ended reports whether the stream is closed or broken. Any goroutine may call it, and it takes no lock.
func (s *Stream) Ended() bool { return s.ended.Load() }

// Close ends the stream with a last word of a few bytes. Messages that are not sent yet are dropped.
func (s *Stream) Close(last []byte) {
	s.mux.mu.Lock()
	defer s.mux.mu.Unlock()
	peerKnowsIt := s.sent > 0 || s.key.accepted
	if s.state == Open && peerKnowsIt {
		s.post(opClose, last)
	}
	s.remove(Closed)
}

// The remaining methods need the lock of the Mux.

func (s *Stream) receive(f *frame) {
	tooMuch := s.received+uint64(len(f.data))-s.consumed > Window && f.op == opData
	switch {
	case f.op == opReset:
		s.end(Broken)
	case f.offset != s.received || f.consumed > s.sent || tooMuch:
		s.post(opReset, nil)
		s.end(Broken)
	case f.op == opClose:
		s.closing = slices.Clone(f.data)
		s.end(Closed)
	case f.op == opSignal:
		s.signal = slices.Clone(f.data)
		s.wake()
	default:
		s.in = append(s.in, f.data...)
		s.received += uint64(len(f.data))
		s.allowed = f.consumed
		s.pumpAndWake()
		if len(f.data) > 0 {
			s.wake()
		}
	}
}

func (s *Stream) pumpAndWake() {
	if len(s.out) > 0 {
		s.pump()
		if len(s.out) == 0 {
			s.wake()
		}
	}
}

// pump sends as much as the window and the link allow.
func (s *Stream) pump() {
	n := min(len(s.out)-s.from, Window-int(s.sent-s.allowed))
	switch {
	case n == 0 || s.state != Open || s.muted || s.starved:
	case !s.mux.o.HasRoom(s.key.peer, n):
		s.starved = true
		s.mux.starved = append(s.mux.starved, s)
	case !s.post(opData, s.out[s.from:s.from+n]):
		s.end(Broken)
	default:
		s.sent += uint64(n)
		s.from += n
		if s.from == len(s.out) {
			s.out = emptied(s.out)
			s.from = 0
		}
		s.refill()
	}
}

// refill copies from later to out, until that has a full window.
func (s *Stream) refill() {
	if len(s.later) == 0 {
		return
	}
	s.out = s.out[:copy(s.out, s.out[s.from:])]
	s.from = 0
	for len(s.later) > 0 && len(s.out) < Window {
		part := s.later[0]
		n := min(len(part), Window-len(s.out))
		s.out = append(s.out, part[:n]...)
		s.later[0] = part[n:]
		if n == len(part) {
			s.later = slices.Delete(s.later, 0, 1)
		}
	}
}

func (s *Stream) post(op byte, data []byte) bool {
	m := s.mux
	f := frame{op: op, fromAcceptor: s.key.accepted, id: s.key.id, offset: s.sent, consumed: s.consumed}
	m.head = f.appendHead(m.head[:0])
	if op == opData {
		s.told = s.consumed
	}
	return m.o.Post(s.key.peer, m.head, data)
}

// end closes the stream and wakes its owner, which does not know the reason yet.
func (s *Stream) end(why State) {
	s.remove(why)
	s.wake()
}

func (s *Stream) remove(why State) {
	if s.state != Open {
		return
	}
	s.state = why
	s.out = nil
	s.later = nil
	s.from = 0
	s.ended.Store(true)
	delete(s.mux.streams, s.key)
	if s.key.accepted {
		s.mux.removeAccepted(s.key.peer)
	}
}
