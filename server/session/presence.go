package session

import "github.com/disqo/disqo/store/planted"

// A job that was sent to another node keeps its lease, because a consumer may have it. So the leader sends a job to a consumer
// that has waited only if its node answers. The consumers of a silent node leave their lines, and get their places back when it
// answers again.

// settleGuestWaiter is settleWaiter at the leader, for a client of another node.
func (s *Session) settleGuestWaiter() bool {
	w, stream := s.waiter, s.guest.stream
	switch silent, done := stream.Silent(), w.done.Load(); {
	case planted.Is(planted.SilentConsumer):
		return s.endWaitIfOver(done)
	case !done && silent && w.takeClaim():
	case !done || len(w.jobs) == 0:
		return s.endWaitIfOver(done)
	case silent:
		for i := range w.jobs {
			w.jobs[i].Return(s.Node)
		}
		w.forget()
	case stream.Present():
		return s.endWaitIfOver(done)
	default:
		w.until = 0 // the stream wakes the session
		return false
	}
	s.restartWait(w)
	return true
}

// awaitsClientsNode reports whether a request is the wait of a consumer whose node is silent, or has ended the stream.
func (s *Session) awaitsClientsNode(r *request) bool {
	if s.guest == nil || !r.noted {
		return false
	}
	return s.guest.stream.Silent() || s.guest.stream.Ended()
}
