package conn

import (
	"crypto/tls"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/disqo/disqo/cluster/tlsgate"
	"github.com/disqo/disqo/server/session"
)

// handshakeTimeout is the time that a client has for its part of a TLS handshake.
const handshakeTimeout = 5 * time.Second

// TLS returns a TLS connection over a socket. Serve does the handshake.
func TLS(nc net.Conn, server *tlsgate.Server) net.Conn { return server.Accept(&wholeWrites{Conn: nc}) }

// wholeWrites is the socket under TLS. TLS cannot continue after a deadline has interrupted a write. So Write returns
// only when everything is written, or when sendBuffer.writeSome gives up.
type wholeWrites struct {
	net.Conn
	writeSome atomic.Pointer[func(nc net.Conn, b []byte) (int, error)] // if nil, writes end at the deadline of SetWriteDeadline
	deadline  atomic.Bool                                              // SetWriteDeadline has set a deadline
}

// wholeWritesUnder returns the wholeWrites of a connection from TLS, and nil for other connections.
func wholeWritesUnder(nc net.Conn) *wholeWrites {
	switch c := nc.(type) {
	case *wholeWrites:
		return c
	case interface{ NetConn() net.Conn }:
		return wholeWritesUnder(c.NetConn())
	}
	return nil
}

// NetConn returns the socket.
func (c *wholeWrites) NetConn() net.Conn { return c.Conn }

// SetDeadline implements net.Conn.
func (c *wholeWrites) SetDeadline(t time.Time) error {
	c.deadline.Store(!t.IsZero())
	return c.Conn.SetDeadline(t)
}

// SetWriteDeadline implements net.Conn. TLS calls it before its last message.
func (c *wholeWrites) SetWriteDeadline(t time.Time) error {
	c.deadline.Store(!t.IsZero())
	return c.Conn.SetWriteDeadline(t)
}

// Write implements net.Conn.
func (c *wholeWrites) Write(b []byte) (n int, err error) {
	part := c.writeSome.Load()
	if part == nil || c.deadline.Load() {
		return c.Conn.Write(b)
	}
	for n < len(b) && err == nil {
		var k int
		k, err = (*part)(c.Conn, b[n:min(len(b), n+writeMax)])
		n += k
	}
	return n, err
}

// handshake does the handshake of a TLS connection. It fails if the broker stops.
func (c *Conn) handshake() error {
	tc, ok := c.nc.(*tls.Conn)
	if !ok {
		return nil
	}
	err := tlsgate.Run(c.b.Ending(), tc, handshakeTimeout)
	if record := (tls.RecordHeaderError{}); errors.As(err, &record) && beginsProxyHeader(record.RecordHeader[:]) {
		session.WarnOfProxy(c.b, c.Client.Addr, "TLS")
	}
	c.lastRead = time.Now() // auth-timeout and timeout start now
	c.lastReadNanos.Store(c.lastRead.UnixNano())
	return err
}
