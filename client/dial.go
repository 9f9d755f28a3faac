package client

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
)

// dialer returns the function from which go-redis gets its connections to a node.
func (l *nodes) dialer(n *node) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return func(_ context.Context, network, _ string) (net.Conn, error) {
		round := n.round.Load()
		c := &lazyConn{ended: func() { n.connector.proven.Store(false) }, retired: func() bool { return n.round.Load() != round }}
		c.open, c.cancel = context.WithCancel(l.open)
		c.dial = func() (net.Conn, error) { return l.dialChecked(c.open, network, n) }
		return c, nil
	}
}

// dialChecked returns a connection that go-redis can check while it is idle.
func (l *nodes) dialChecked(ctx context.Context, network string, n *node) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, l.options.DialTimeout)
	defer cancel()
	conn, err := l.dial(ctx, network, n)
	if err != nil {
		return nil, err
	}
	_ = conn.SetWriteDeadline(time.Now().Add(l.answerTime)) // go-redis has set its own before there was a connection
	if secure, ok := conn.(*tls.Conn); ok {
		if socket, ok := secure.NetConn().(syscall.Conn); ok {
			conn = checkedTLS{secure, socket}
		}
	}
	return limitIdleTime(conn, l.options.ConnMaxIdleTime), nil
}

// dial connects to a node. At a discovered address, its certificate may be for a configured host or for the discovered one.
func (l *nodes) dial(ctx context.Context, network string, n *node) (net.Conn, error) {
	o := &l.options
	switch {
	case o.Dialer != nil:
		return o.Dialer(ctx, network, n.addr)
	case o.TLSConfig == nil:
		return redis.NewDialer(o)(ctx, network, n.addr)
	}
	dialAs := func(name string) (net.Conn, error) {
		d := tls.Dialer{Config: o.TLSConfig.Clone()}
		d.Config.ServerName = name
		return d.DialContext(ctx, network, n.addr)
	}
	if n.configured() || o.TLSConfig.ServerName != "" {
		return dialAs(o.TLSConfig.ServerName)
	}
	host, _, _ := net.SplitHostPort(n.addr) // parseHello has joined them
	names := append(slices.Clone(l.hosts), host)
	conn, err := dialAs(names[0])
	if mismatch, ok := errors.AsType[x509.HostnameError](err); ok {
		for _, name := range names[1:] {
			if mismatch.Certificate.VerifyHostname(name) == nil {
				return dialAs(name) // a second handshake leaves all verification to crypto/tls
			}
		}
	}
	return conn, err
}

// checkedTLS shows go-redis the socket of a TLS connection. Without it, go-redis does not notice that an idle connection was closed,
// and the next ADDJOB goes unanswered.
type checkedTLS struct {
	net.Conn
	socket syscall.Conn
}

// idleReadTime limits the check of an idle connection, which may have received only a record of TLS itself.
const idleReadTime = 100 * time.Millisecond

// SyscallConn is called at the start of each check. Commands set their own deadlines.
func (c checkedTLS) SyscallConn() (syscall.RawConn, error) {
	if err := c.SetReadDeadline(time.Now().Add(idleReadTime)); err != nil {
		return nil, err
	}
	return c.socket.SyscallConn()
}
