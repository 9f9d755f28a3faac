package session

import (
	"math"
	"math/bits"
	"slices"
	"sync"

	"github.com/disqo/disqo/server/broker"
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
	if have+n <= max(cap(b), smallReply) || have+n > largeReply || s.ClientMemory.Tight() {
		return
	}
	s.Reply.B = append(largeReplies.Get().(*[largeReply]byte)[:0], b...)
}

// AddBody replies with the body of a job.
func (s *Session) AddBody(body []byte) {
	s.growReplies(len(body) + 32)
	s.Reply.Bulk(body)
	if cap(s.Reply.B) > largeReply {
		s.Client.Memory.Set(broker.PartReplies, cap(s.Reply.B))
	}
}

// HTTPJobBytes is the size at which a reply to an HTTP client takes no more jobs to deliver. As JSON, they need several
// times as much memory.
const HTTPJobBytes = 8 << 20

// ReplyTakesMore is for GETJOB and scans, which may return less than they were asked for. Called after each element
// with its size, it reports whether another may follow: the replies are shorter than limit, and clients have the memory for more.
func (s *Session) ReplyTakesMore(limit, last int) bool {
	n := len(s.Reply.B)
	return n < limit && (n < largeReply || s.extendReplies(limit, last, 0))
}

// popTakesMore is ReplyTakesMore for pops with a count. Programs expect all elements, so it says no only to a very large reply.
func (s *Session) popTakesMore(limit, last int) bool {
	n := len(s.Reply.B)
	return n < limit && (n < largeReply || s.extendReplies(limit, last, math.MaxInt))
}

// elementHead is enough for what a reply has around the body of a job.
const elementHead = 2 << 10

// extendReplies doubles the buffer of the replies if it has no space for another element like the last one. For modest,
// see broker.Account.Admit.
func (s *Session) extendReplies(limit, last, modest int) bool {
	b := s.Reply.B
	need := len(b) + last + elementHead
	size := powerOfTwoAbove(need)
	if size > limit/2 {
		size = max(need, limit+limit/16) // the last element may end beyond the limit
	}
	if need <= cap(b) {
		s.Client.Memory.Set(broker.PartReplies, cap(b))
		return !s.Client.Memory.Evicted()
	}
	return s.resizeReplies(size, modest)
}

// ReserveReply is for commands that know the size of their reply before they write it. It makes space for n more bytes, or
// returns an error if clients do not have the memory.
func (s *Session) ReserveReply(n int) error {
	size := len(s.Reply.B) + n
	if size <= max(cap(s.Reply.B), largeReply) {
		s.growReplies(n)
		s.Reply.B = slices.Grow(s.Reply.B, n)
		return nil
	}
	if !s.resizeReplies(max(size, len(s.Reply.B)/4*5), math.MaxInt) { // EXEC may add many small replies to a large one
		return s.errClientMemory("this reply", "ask for less at once, or try again later")
	}
	return nil
}

func (s *Session) resizeReplies(size, modest int) bool {
	if !s.Client.Memory.Admit(broker.PartReplies, size, modest) {
		return false
	}
	b := append(make([]byte, 0, size), s.Reply.B...)
	s.freeReplies()
	s.Reply.B = b
	return true
}

// powerOfTwoAbove returns the lowest power of two that is greater than n.
func powerOfTwoAbove(n int) int { return 1 << bits.Len(uint(n)) }

// freeReplies frees the memory of the replies. They must have been sent.
func (s *Session) freeReplies() {
	if b := s.Reply.B; cap(b) == largeReply {
		largeReplies.Put((*[largeReply]byte)(b[:largeReply]))
	}
	s.Reply.B = nil
}
