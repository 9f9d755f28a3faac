package server

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"

	"github.com/disqo/disqo/cluster/tlsgate"
	"github.com/disqo/disqo/server/broker/certs"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/conn"
)

// clientAuth maps the values of tls-auth-clients.
var clientAuth = map[string]tls.ClientAuthType{
	"no": tls.NoClientCert, "optional": tls.VerifyClientCertIfGiven, "yes": tls.RequireAndVerifyClientCert,
}

// clientTLS reads the certificates for TLS clients.
func clientTLS(cfg *config.Config, log *slog.Logger) (*certs.Store, error) {
	if cfg.TLSCertFile == "" || cfg.TLSKeyFile == "" {
		return nil, errors.New("tls-port needs tls-cert-file and tls-key-file")
	}
	ca := ""
	if cfg.TLSAuthClients != "no" {
		ca = cfg.Path(cfg.TLSCACertFile)
		if ca == "" {
			return nil, fmt.Errorf("tls-auth-clients %s needs tls-ca-cert-file", cfg.TLSAuthClients)
		}
	}
	files := certs.Files{Cert: cfg.Path(cfg.TLSCertFile), Key: cfg.Path(cfg.TLSKeyFile), CA: ca}
	store, err := certs.Open(files, clientAuth[cfg.TLSAuthClients], log)
	if err != nil {
		return nil, fmt.Errorf("tls-port: %w", err)
	}
	return store, nil
}

// listenTLS opens the sockets for TLS clients. If port and tls-port are the same, it changes the sockets that are
// already open to TLS.
func (s *Server) listenTLS(cfg *config.Config) error {
	store, err := clientTLS(cfg, s.Log)
	if err != nil {
		return err
	}
	s.tls = tlsgate.NewServer(store.Current)
	if cfg.OnlyTLS() {
		s.TLSPort = s.Port
		for i, l := range s.listeners {
			s.listeners[i] = s.secure(l)
		}
		return nil
	}
	all, port, err := s.listenTCP(cfg.Bind, cfg.TLSPort, "tls-port")
	for _, l := range all {
		s.listeners = append(s.listeners, s.secure(l))
	}
	s.TLSPort = port
	if s.Port == 0 {
		s.Port = port
	}
	return err
}

// tlsListener accepts TLS connections.
type tlsListener struct {
	net.Listener
	server *tlsgate.Server
}

// secure returns a listener for TLS clients. Those that wait for their handshake count for maxclients, because they have a socket.
func (s *Server) secure(l net.Listener) net.Listener {
	room := func() int { return s.Config.Get().MaxClients - s.Clients.Len() }
	return tlsListener{s.tls.Listen(l, room), s.tls}
}

// Accept implements net.Listener. The handshake comes later, so that a slow client does not delay others.
func (l tlsListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return conn.TLS(nc, l.server), nil
}
