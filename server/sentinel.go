package server

import (
	"errors"
	"net"

	"github.com/disqo/disqo/server/command"
	"github.com/disqo/disqo/server/config"
)

var errSentinelAlone = errors.New("sentinel-port sends clients to port or tls-port: set one of them")

// listenSentinel opens the sockets of sentinel-port.
func (s *Server) listenSentinel(cfg *config.Config) (err error) {
	if cfg.SentinelPort == 0 {
		return nil
	}
	if s.sentinelCommands, err = command.NewSentinel(); err != nil {
		return err
	}
	s.sentinelListeners, s.Sentinel.Port, err = s.listenTCP(cfg.Bind, cfg.SentinelPort, "sentinel-port")
	return err
}

// serveSentinel accepts clients on sentinel-port. It does not wait until the AOF is loaded, because a client that waits
// here does not ask the next sentinel. The port uses TLS if the node has a port for TLS clients.
func (s *Server) serveSentinel() {
	for _, l := range s.sentinelListeners {
		if s.tls != nil {
			l = s.secure(l)
		}
		s.Go(func() { s.accept(l, s.admitTo(s.sentinelCommands)) })
		s.Go(func() { s.closeAtEnd(l) })
	}
	if s.Sentinel.Port != 0 {
		s.Go(s.Sentinel.Watch)
	}
}

func (s *Server) closeAtEnd(l net.Listener) {
	<-s.Ending().Done()
	_ = l.Close()
}
