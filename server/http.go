package server

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/conn"
	"github.com/disqo/disqo/server/httpapi"
	"github.com/disqo/disqo/server/httpapi/backend"
)

// Limits for HTTP clients, so that none can use a connection forever.
const (
	httpHeaderTime  = 5 * time.Second
	httpReadTime    = 30 * time.Second
	httpWriteTime   = 60 * time.Second
	httpIdleTime    = 2 * time.Minute
	httpHeaderBytes = 32 << 10    // holds a reason of 8 KiB in a query, even if each byte is escaped
	httpStopTime    = time.Second // for requests in progress when the server stops
)

// listenHTTP opens the sockets for HTTP, if the configuration has an http-port.
func (s *Server) listenHTTP(cfg *config.Config) error {
	if !cfg.ServesHTTP() {
		return nil
	}
	var err error
	if s.httpListeners, s.HTTPPort, err = s.listenTCP(cfg.Bind, cfg.HTTPPort, "http-port"); err != nil {
		return err
	}
	for i, l := range s.httpListeners {
		s.httpListeners[i] = httpListener{l, s}
	}
	b, err := backend.New(backend.Options{
		Broker: s.Broker, Commands: s.commands, Unready: s.unready, BeginRequest: s.beginRequest, EndRequest: s.conns.Done,
	}, cfg.Path(cfg.ClusterConfigFile)+".restmq")
	if err != nil {
		return err
	}
	s.httpAPI = httpapi.New(b, s.Hourly)
	s.http = &http.Server{
		Handler: s.httpAPI, ReadHeaderTimeout: httpHeaderTime, ReadTimeout: httpReadTime, WriteTimeout: httpWriteTime,
		IdleTimeout: httpIdleTime, MaxHeaderBytes: httpHeaderBytes, ErrorLog: slog.NewLogLogger(s.Log.Handler(), slog.LevelDebug),
	}
	s.httpConns = backend.NewConns(fileLimit(), reservedFiles)
	s.httpConns.Attach(s.http)
	s.commands.Timed = true
	return nil
}

// httpListener accepts HTTP connections.
type httpListener struct {
	net.Listener
	s *Server
}

// Accept implements net.Listener.
func (l httpListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if tcp, ok := nc.(*net.TCPConn); ok {
		keepalive(tcp, l.s.Config.Get().TCPKeepalive)
	}
	return conn.NewHTTP(l.s.Broker, nc, &l.s.httpTasks), nil
}

// serveHTTP serves until closeHTTP.
func (s *Server) serveHTTP() {
	if s.http != nil {
		s.httpTasks.Go(s.httpAPI.Run)
	}
	for _, l := range s.httpListeners {
		s.httpTasks.Go(func() { _ = s.http.Serve(l) })
	}
}

// closeHTTP closes the HTTP side. It may be called more than once.
func (s *Server) closeHTTP() {
	if s.http != nil {
		s.httpAPI.Close()
		ctx, cancel := context.WithTimeout(context.Background(), httpStopTime)
		_ = s.http.Shutdown(ctx)
		cancel()
		_ = s.http.Close()
		s.httpConns.CloseHijacked()
	}
	for _, l := range s.httpListeners {
		_ = l.Close()
	}
	s.httpTasks.Wait()
}
