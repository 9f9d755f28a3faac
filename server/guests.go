package server

import (
	"sync"

	"github.com/disqo/disqo/server/conn"
	"github.com/disqo/disqo/server/forward"
	"github.com/disqo/disqo/server/node/ask"
)

// guests has the goroutines that run the commands of other nodes' clients.
type guests struct {
	mu      sync.Mutex
	quit    chan struct{} // closed under mu
	running sync.WaitGroup
}

// acceptGuest serves a stream that another node has opened. Its own maxclients limits their number.
func (s *Server) acceptGuest(stream *forward.Stream) (wake func()) {
	s.guests.mu.Lock()
	defer s.guests.mu.Unlock()
	select {
	case <-s.guests.quit:
		return nil
	default:
	}
	g := conn.NewGuest(s.Broker, s.commands, stream)
	s.guests.running.Go(func() { g.Serve(s.guests.quit) })
	return g.Wake
}

// acceptQuestion answers the request of another node. The node limits their number.
func (s *Server) acceptQuestion(q *ask.Question) bool {
	s.guests.mu.Lock()
	defer s.guests.mu.Unlock()
	select {
	case <-s.guests.quit:
		return false
	default:
	}
	s.guests.running.Go(func() { conn.Answer(s.Broker, s.commands, q) })
	return true
}

// endGuests makes all guests end, and refuses new ones. It may be called again.
func (s *Server) endGuests() {
	s.guests.mu.Lock()
	select {
	case <-s.guests.quit:
	default:
		close(s.guests.quit)
	}
	s.guests.mu.Unlock()
	s.Guests.KillAll()
}
