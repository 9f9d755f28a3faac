package session

import (
	"slices"
	"sync"
)

// BusyBytes is the amount of memory that a busy connection keeps for its replies.
const BusyBytes = 64 << 10

// largeReply is the size of the buffers for large replies. All sessions share them, and a session holds one only during
// a batch. A new buffer for each batch would cost a page fault for each page. Even larger replies get their own memory,
// which the garbage collector frees.
const largeReply = 256 << 10

// smallReply is the size up to which a session grows its own buffer.
const smallReply = 16 << 10

var largeReplies = sync.Pool{New: func() any { return new([largeReply]byte) }}

// growReplies makes space for n more bytes of replies if they need a large buffer.
func (s *Session) growReplies(n int) {
	have, b := len(s.Reply.B), s.Reply.B
	if have+n <= max(cap(b), smallReply) || have+n > largeReply {
		return
	}
	s.Reply.B = append(largeReplies.Get().(*[largeReply]byte)[:0], b...)
}

// GrowReplies makes space for n more bytes of replies.
func (s *Session) GrowReplies(n int) {
	s.growReplies(n)
	s.Reply.B = slices.Grow(s.Reply.B, n)
}

// AddBody replies with the body of a job.
func (s *Session) AddBody(body []byte) {
	s.growReplies(len(body) + 32)
	s.Reply.Bulk(body)
}

// freeReplies frees the memory of the replies. They must have been sent.
func (s *Session) freeReplies() {
	if b := s.Reply.B; cap(b) == largeReply {
		largeReplies.Put((*[largeReply]byte)(b[:largeReply]))
	}
	s.Reply.B = nil
}
