package server

import (
	"sync"

	"github.com/disqo/disqo/replication/forward"
	"github.com/disqo/disqo/server/conn"
	"github.com/disqo/disqo/server/node/ask"
)

// forwardedSessions has the goroutines that run the commands of other nodes' clients.
type forwardedSessions struct {
	mu      sync.Mutex
	quit    chan struct{} // closed under mu
	running sync.WaitGroup
}

// acceptForwarded serves a stream that another node has opened. Its own maxclients limits their number.
func (s *Server) acceptForwarded(stream *forward.Stream) (wake func()) {
	s.forwardedSessions.mu.Lock()
	defer s.forwardedSessions.mu.Unlock()
	select {
	case <-s.forwardedSessions.quit:
		return nil
	default:
	}
	g := conn.NewForwarded(s.Broker, s.commands, stream)
	s.forwardedSessions.running.Go(func() { g.Serve(s.forwardedSessions.quit) })
	return g.Wake
}

// acceptQuestion answers the request of another node. The node limits their number.
func (s *Server) acceptQuestion(q *ask.Question) bool {
	s.forwardedSessions.mu.Lock()
	defer s.forwardedSessions.mu.Unlock()
	select {
	case <-s.forwardedSessions.quit:
		return false
	default:
	}
	s.forwardedSessions.running.Go(func() { conn.Answer(s.Broker, s.commands, q) })
	return true
}

// endForwardedSessions makes all forwarded sessions end, and refuses new ones. It may be called again.
func (s *Server) endForwardedSessions() {
	s.forwardedSessions.mu.Lock()
	select {
	case <-s.forwardedSessions.quit:
	default:
		close(s.forwardedSessions.quit)
	}
	s.forwardedSessions.mu.Unlock()
	s.Accepted.KillAll()
}
