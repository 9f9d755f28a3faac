package session

import "github.com/disqo/disqo/server/node/shards"

// replyMode is the mode that the client has set with CLIENT REPLY.
type replyMode uint8

const (
	repliesOn replyMode = iota
	skipNext            // do not reply to the next command
	skipping            // do not reply to this command
	repliesOff
)

// Ready returns the replies that may be sent after WaitLogged has returned.
func (s *Session) Ready() []byte {
	if len(s.pendingAdds) > 0 {
		return s.Reply.B[:s.pendingAdds[0].heldFrom]
	}
	return s.Reply.B
}

// WaitLogged waits until everything that the replies confirm is safe in the AOF. After an error, no reply may be sent.
func (s *Session) WaitLogged() error {
	if s.Logged == (shards.AOFPos{}) {
		return nil
	}
	s.Client.AwaitsLog.Store(true)
	err := s.Logged.Wait()
	s.Client.AwaitsLog.Store(false)
	return err
}

// Sent records that the first n bytes of the replies were sent. If no replies are left and the buffer is larger than
// keep, the buffer is freed.
func (s *Session) Sent(n, keep int) {
	s.sentBytes += uint64(n)
	if n < len(s.Reply.B) {
		s.Reply.B = s.Reply.B[:copy(s.Reply.B, s.Reply.B[n:])]
		for _, a := range s.pendingAdds {
			a.at, a.heldFrom = a.at-n, a.heldFrom-n
		}
		return
	}
	s.Reply.B = s.Reply.B[:0]
	if cap(s.Reply.B) > keep {
		s.freeReplies()
	}
}

// beginReply and endReply must be called before and after each reply, so that CLIENT REPLY can suppress it. from is
// where the reply begins.
func (s *Session) beginReply() (from int) {
	if s.replyMode == skipNext {
		s.replyMode = skipping
	}
	s.replyStart, s.keepUntil = len(s.Reply.B), 0
	return s.replyStart
}

func (s *Session) endReply(from int) {
	if s.replyMode >= skipping {
		s.removeReply(max(from, s.keepUntil))
	}
}

// removeReply removes the replies from the given position on.
func (s *Session) removeReply(from int) {
	if s.dropReply(from); s.replyMode == skipping {
		s.replyMode = repliesOn
	}
}

// dropReply is removeReply for a command that is not the current one.
func (s *Session) dropReply(from int) {
	s.Reply.B = s.Reply.B[:from]
	s.forgetPendingAdds(from)
	for k := len(s.sent); k > 0 && s.sent[k-1].start >= s.sentBytes+uint64(from); k-- {
		s.endPops(s.sent[k-1:]) // the client does not want to see the element
		s.sent = s.sent[:k-1]
	}
}

// SetReplies is CLIENT REPLY ON, OFF and SKIP. OFF and SKIP must not be used in EXEC.
func (s *Session) SetReplies(on, skip bool) {
	switch {
	case on:
		s.replyMode = repliesOn
	case !skip:
		s.replyMode = repliesOff
	case s.replyMode != repliesOff:
		s.replyMode = skipNext
	}
}
