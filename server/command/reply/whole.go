package reply

import (
	"fmt"
	"slices"

	"github.com/disqo/disqo/server/fault"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
)

// builtAtOnce is the size up to which replyWhole builds a reply without measuring it first.
const builtAtOnce = 256 << 10

// TooLarge returns the refusal of a reply that would exceed the limit of the client. advice says what to do.
func TooLarge(s *session.Session, advice string) error {
	return fault.Limit(fmt.Sprintf("ERR the reply would exceed %d bytes; %s (client-output-buffer-limit, 64mb at most)",
		s.ReplyLimit(), advice))
}

// Whole writes all elements of a reply that must not end early, and returns their number. walk writes them from the
// first one on. It calls more after each element, and stops if the result is false.
//
// If the elements are many, Whole first only measures them, and then calls walk again. So a refusal takes no memory.
// After an error, nothing is written.
func Whole(s *session.Session, advice string, walk func(more func() bool)) (n int, err error) {
	from, limit, dropped := len(s.Reply.B), s.ReplyLimit(), 0
	size := func() int { return dropped + len(s.Reply.B) - from }
	walk(func() bool {
		if n++; len(s.Reply.B)-from > builtAtOnce {
			dropped, s.Reply.B = size(), s.Reply.B[:from]
		}
		return size() < limit
	})
	if measured := size(); dropped > 0 && measured < limit {
		n, dropped, s.Reply.B = 0, 0, s.Reply.B[:from]
		if err = s.ReserveReply(measured + measured/64); err != nil { // with space for the head, and for what came meanwhile
			return 0, err
		}
		walk(func() bool {
			n++
			return size() < limit
		})
	}
	if size() >= limit {
		s.Reply.B = s.Reply.B[:from]
		return 0, TooLarge(s, advice)
	}
	return n, nil
}

// InsertHead inserts what write writes before the elements that begin at from.
func InsertHead(s *session.Session, from int, write func(head *resp.Reply)) {
	head := resp.Reply{Proto: s.Reply.Proto}
	write(&head)
	s.Reply.B = slices.Insert(s.Reply.B, from, head.B...)
}
