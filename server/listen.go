package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/disqo/disqo/aof/errno"
	"github.com/disqo/disqo/cluster/bind"
	"github.com/disqo/disqo/cluster/socket"
	"github.com/disqo/disqo/cluster/tlsgate"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/conn"
	"github.com/disqo/disqo/server/session"
)

// If accept fails, for example because the process cannot open more files, the server tries again after a pause. The
// pause doubles each time, from acceptPauseMin to acceptPauseMax.
const (
	acceptPauseMin = 5 * time.Millisecond
	acceptPauseMax = time.Second
)

// refusalTimeout limits the time for sending the reason of a refusal. refusalsMax is how many TLS clients can be
// refused with a reason at the same time.
const (
	refusalTimeout = time.Second
	refusalsMax    = 16
)

// listen opens the sockets for clients.
func (s *Server) listen(cfg *config.Config) (err error) {
	if cfg.Port != 0 {
		s.listeners, s.Port, err = s.listenTCP(cfg.Bind, cfg.Port, "port")
	}
	if err == nil && cfg.ServesTLS() {
		err = s.listenTLS(cfg)
	}
	if err != nil || cfg.UnixSocket == "" {
		return err
	}
	return s.listenUnix(cfg.Path(cfg.UnixSocket), fs.FileMode(cfg.UnixSocketPerm))
}

// listenTCP listens on a port of each host that the words of bind name. If want is AnyPort, the first
// host gets a free port, and the other hosts get the same one. listenTCP returns that port. The caller must close the
// listeners, even after an error.
func (s *Server) listenTCP(words []string, want int, directive string) (all []net.Listener, port int, err error) {
	hosts, err := bind.Hosts(words)
	if err != nil {
		return nil, 0, err
	}
	if len(hosts) == 0 {
		hosts = []string{""}
	}
	port = want
	if want == config.AnyPort {
		port = 0
	}
	for _, host := range hosts {
		l, err := s.Network.Listen(host, port)
		if err != nil {
			return all, port, listenError(err, directive)
		}
		all = append(all, l)
		port = l.Addr().(*net.TCPAddr).Port
	}
	return all, port, nil
}

func listenError(err error, directive string) error {
	if errno.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("%w: stop the program that has it, or choose another with --%s", err, directive)
	}
	return err
}

// listenUnix opens a unix socket. It replaces an old socket file if no server uses it.
func (s *Server) listenUnix(path string, perm fs.FileMode) error {
	if c, err := net.DialTimeout("unix", path, refusalTimeout); err == nil {
		_ = c.Close()
		return fmt.Errorf("unix socket %s is in use by another server", path)
	}
	if info, err := os.Lstat(path); err == nil && info.Mode()&fs.ModeSocket != 0 {
		if err := os.Remove(path); err != nil {
			return err
		}
	}
	l, err := net.Listen("unix", path)
	if err != nil {
		return err
	}
	s.listeners = append(s.listeners, l)
	if perm != 0 {
		return os.Chmod(path, perm)
	}
	return nil
}

// accept serves a listener until it is closed.
func (s *Server) accept(l net.Listener, admit func(net.Conn)) {
	pause := acceptPauseMin
	for {
		nc, err := l.Accept()
		switch {
		case err == nil:
			pause = acceptPauseMin
			admit(nc)
		case errors.Is(err, net.ErrClosed):
			return
		default:
			s.Log.Warn("accept failed; trying again; if there are too many open files, raise the limit (ulimit -n, LimitNOFILE)",
				"error", err, "in", pause)
			select {
			case <-s.Ending().Done():
				return
			case <-time.After(pause):
			}
			pause = min(2*pause, acceptPauseMax)
		}
	}
}

const errProtected = "-DENIED Disqo is running in protected mode: there is no password, so it talks only to clients " +
	"on its own machine. Set one there (CONFIG SET requirepass ..., or requirepass in the configuration file), or, if the " +
	"network is trusted, protected-mode no (CONFIG SET protected-mode no, in the configuration file, or as --protected-mode no " +
	"at the start); or connect from that machine"

// admitTo returns a function that starts a connection of RESP, or refuses it and gives the reason.
func (s *Server) admitTo(commands *session.Commands) func(net.Conn) {
	return func(nc net.Conn) {
		if isProtectedFrom(s.Config.Get(), nc) {
			s.refuse(nc, errProtected)
		} else if c := s.addClient(nc, commands, broker.Login{Sentinel: commands == s.sentinelCommands}); c == nil {
			s.refuse(nc, "-ERR max number of clients reached")
		} else {
			s.conns.Go(c.Serve)
		}
	}
}

func isProtectedFrom(cfg *config.Config, nc net.Conn) bool {
	return cfg.ProtectedMode && cfg.Open() && !isLocal(nc)
}

// addClient returns a connection that the caller must serve, or nil if the node has as many clients as maxclients allows.
func (s *Server) addClient(nc net.Conn, commands *session.Commands, login broker.Login) *conn.Conn {
	cfg := s.Config.Get()
	if s.Clients.Len() >= cfg.MaxClients {
		return nil
	}
	c := conn.New(s.Broker, commands, nc)
	c.Client.Login.Store(&login)
	if !s.Clients.Add(cfg.MaxClients, &c.Client) {
		c.Discard()
		return nil
	}
	s.Stats.Connections.Add(1)
	if tcp, ok := socket.Plain(nc).(*net.TCPConn); ok {
		keepalive(tcp, cfg.TCPKeepalive)
	}
	s.Log.Debug("client connected", "client", c.Client.Addr)
	return c
}

func keepalive(c *net.TCPConn, seconds int) {
	_ = c.SetKeepAliveConfig(net.KeepAliveConfig{
		Enable: seconds > 0, Idle: time.Duration(seconds) * time.Second, Interval: time.Duration(max(1, seconds/3)) * time.Second, Count: 3,
	})
}

// refuse tells a client why it is not served. This must not delay the next accept. The buffer of a new connection has
// space for one line, so writing to a plain socket does not block. TLS needs a handshake first, so another goroutine
// does that, if not too many do already.
func (s *Server) refuse(nc net.Conn, text string) {
	s.Stats.Rejected.Add(1)
	send := func() {
		_ = nc.SetDeadline(time.Now().Add(refusalTimeout))
		_, _ = nc.Write([]byte(text + "\r\n"))
		_ = nc.Close()
	}
	tc, secured := nc.(*tls.Conn)
	if !secured {
		send()
		return
	}
	select {
	case s.refusing <- struct{}{}:
		s.conns.Go(func() {
			defer func() { <-s.refusing }()
			ctx, cancel := context.WithTimeout(s.Ending(), refusalTimeout)
			defer cancel()
			if tlsgate.Run(ctx, tc, refusalTimeout) == nil {
				send()
			} else {
				_ = nc.Close()
			}
		})
	default:
		_ = socket.Plain(nc).Close()
	}
}

// isLocal reports whether the client is on this machine.
func isLocal(nc net.Conn) bool {
	addr, ok := nc.RemoteAddr().(*net.TCPAddr)
	return !ok || addr.IP.IsLoopback()
}
