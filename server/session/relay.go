package session

import (
	"github.com/disqo/disqo/server/resp"
)

// A follower usually collects a whole reply of the leader before it passes it on, so that it can ask the next leader if this one
// fails. A large range is relayed instead: each piece goes to the client as it arrives, and a slow client makes the leader wait.

// mayRelay reports whether a forwarded request reads a range, and its reply goes to the client unchanged.
func (s *Session) mayRelay(r *request) bool {
	return r.readsRange && !r.silent && r.places == nil && s.Out.RangeLimit() > s.Out.ReplyLimit()
}

// collectsOn reports whether the session goes on collecting an incomplete reply.
func (s *Session) collectsOn() bool {
	l := &s.leader.link
	affordable := len(l.partial) <= receiveMax || s.ClientMemory.Ample()
	return l.needsWhole || affordable && len(l.partial) <= s.Out.ReplyLimit()
}

// beginRelay relays the next reply, which begins with b, if it may.
func (s *Session) beginRelay(b []byte) bool {
	l, q := &s.leader.link, &s.leader.requests
	if len(b) == 0 || l.late > 0 || q.sent == 0 || !s.mayRelay(q.line[0]) {
		return false
	}
	t := q.line[0].tx
	l.relay, l.partial = resp.NewScanner(t != nil && t.audited), nil
	s.Out.SetIncomplete(true)
	s.relay(b)
	return true
}

// relay passes on the next piece of the relayed reply, and returns what follows that reply. Its jobs become deliveries only with
// the last piece, because a client discards an incomplete reply.
func (s *Session) relay(b []byte) (rest []byte) {
	l := &s.leader.link
	n, complete := l.relay.Scan(b)
	if !complete {
		s.Out.Grow(n)
		s.Out.Append(b)
		l.offset += uint64(n)
		return nil
	}
	s.auditForwarded(s.leader.requests.line[0], l.relay.Outline())
	s.passOn(b[:n])
	s.Out.SetIncomplete(false)
	l.relay = nil
	l.answered++
	s.endRequest()
	return b[n:]
}

// streamBroke handles the end of a stream. If the client has a part of a reply, only closing the connection can tell it.
func (s *Session) streamBroke() {
	if s.leader.link.relay == nil {
		s.streamLost()
		return
	}
	s.Log.Warn("a client is closed, because the leader has stopped sending its large reply", "client", s.Client.Addr)
	s.leader.Cancel()
	s.closeStream(false)
	s.leader.requests, s.Closing = requests{}, true
}
