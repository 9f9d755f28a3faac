package session

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/fault"
)

// pushes has what was pushed to the client and is not in its replies yet: lines of MONITOR, messages of channels, and invalidations.
type pushes struct {
	some    atomic.Bool // b is not empty
	overrun atomic.Bool // see Overrun

	mu     sync.Mutex
	closed bool // the connection has ended
	b      []byte
	memory *broker.Account // counts b; nil before the first push
}

// PushFrame gives the client something that it gets without a command for it. If too much waits already, the client gets
// nothing more, and its connection must be closed. PushFrame does not block and is safe for concurrent use.
func (s *Session) PushFrame(b []byte) {
	p, limit := &s.pushes, s.OutputLimit().Hard
	p.mu.Lock()
	first := len(p.b) == 0
	switch {
	case p.closed, p.overrun.Load():
		first = false
	case limit > 0 && int64(len(p.b)+len(b)) > limit:
		p.b, first = nil, true
		p.some.Store(false)
		p.overrun.Store(true)
	case !p.grow(s.Client.Memory, len(b)):
		first = false
	default:
		p.b = append(p.b, b...)
		p.some.Store(true)
	}
	p.mu.Unlock()
	if first {
		s.wake()
	}
}

// grow makes space for n more bytes. It counts the memory before it allocates it, because one message can go to thousands
// of subscribers. It returns false if the client is evicted. The caller holds the lock.
func (p *pushes) grow(memory *broker.Account, n int) bool {
	size := len(p.b) + n
	if size > cap(p.b) {
		size, p.memory = max(size, cap(p.b)/2*3), memory
		memory.Set(broker.PartPushes, size)
	}
	if memory.Evicted() {
		p.b = nil
		return false
	}
	if size > cap(p.b) {
		p.b = append(make([]byte, 0, size), p.b...)
	}
	return true
}

// close makes PushFrame do nothing. Another client may still redirect its invalidations here.
func (p *pushes) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
}

// take returns what was pushed since the last call.
func (p *pushes) take() []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	b := p.b
	p.b = nil
	p.some.Store(false)
	p.memory.Set(broker.PartPushes, 0)
	return b
}

// Overrun reports whether the client has missed something because it reads too slowly.
func (s *Session) Overrun() bool { return s.pushes.overrun.Load() }

// OutputLimit returns the limit for unread replies to this client. It is safe for concurrent use.
func (s *Session) OutputLimit() *config.OutputLimit {
	limits := &s.Config.Get().ClientOutputBufferLimit
	if s.Client.Subscribed() {
		return &limits.PubSub
	}
	return &limits.OutputLimit
}

// HasPushes reports whether AddPushes has something to add.
func (s *Session) HasPushes() bool {
	return s.pushes.some.Load() && (s.InExec || len(s.pendingAdds) == 0 || !s.pendingAdds[0].isInExec())
}

// AddPushes adds what was pushed to the replies. It comes after the replies of earlier commands, but does not wait for
// ADDJOBs that need copies. It must not be inside another reply, so it comes before the reply of an EXEC that is being
// executed, and waits for the end of an EXEC whose ADDJOBs wait.
func (s *Session) AddPushes() {
	if !s.HasPushes() {
		return
	}
	at := len(s.Reply.B)
	switch {
	case s.InExec:
		at = s.replyStart
	case len(s.pendingAdds) > 0:
		at = s.pendingAdds[0].at
	}
	b := s.pushes.take()
	if len(s.Reply.B) == 0 && len(b) > cap(s.Reply.B) {
		s.Reply.B = b
	} else {
		s.Reply.B = slices.Insert(s.Reply.B, at, b...)
	}
	s.Client.Memory.Set(broker.PartReplies, cap(s.Reply.B))
	if s.keepUntil = at + len(b); s.InExec {
		s.replyStart, s.execStart = s.keepUntil, s.execStart+len(b)
	}
	for _, a := range s.pendingAdds {
		a.at, a.heldFrom = a.at+len(b), a.heldFrom+len(b) // none is before at
	}
	for i := range s.sent {
		if d := &s.sent[i]; d.start >= s.sentBytes+uint64(at) {
			d.start += uint64(len(b))
			d.end += uint64(len(b))
		}
	}
}

// StartMonitor starts MONITOR. It returns false if the client already uses MONITOR, or has lost the right to it.
func (s *Session) StartMonitor() bool {
	if s.Client.Monitor.Load() {
		return false
	}
	s.Monitors.Add(s.Client, s.PushFrame)
	return s.mayGetPushes(len(s.Reply.B))
}

// mayGetPushes must be called after a client has started to get pushes. If the client has lost rights since the current
// command was admitted, it ends all pushes, and the reply of the command, which begins at from, is an error.
func (s *Session) mayGetPushes(from int) bool {
	if !s.RightsLost() {
		return true
	}
	s.stopPushes()
	s.pushes.take()
	s.Reply.B, s.keepUntil = s.Reply.B[:from], 0
	s.Fail(fault.ErrRightsLost)
	return false
}

// stopPushes ends MONITOR and all subscriptions. Afterwards, they push nothing.
func (s *Session) stopPushes() {
	if s.Client.Monitor.Load() {
		s.Monitors.Remove(s.Client)
	}
	if sub := s.Client.Subscriber.Load(); sub != nil {
		s.PubSub.Leave(sub)
	}
}

// GetsPushes reports whether the client uses MONITOR or has subscriptions.
func (s *Session) GetsPushes() bool { return s.Client.Monitor.Load() || s.Client.Subscribed() }
