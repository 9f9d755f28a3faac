package conn

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/disqo/disqo/server/session"
)

// handshakeTimeout limits the time for a TLS handshake.
const handshakeTimeout = 5 * time.Second

// TLS returns a TLS connection over a socket. Serve does the handshake.
func TLS(nc net.Conn, config *tls.Config) net.Conn { return tls.Server(&wholeWrites{Conn: nc}, config) }

// wholeWrites is the socket under TLS. TLS cannot continue after a deadline has interrupted a write. So Write returns
// only when everything is written, or when sendBuffer.writeSome gives up.
type wholeWrites struct {
	net.Conn
	writeSome atomic.Pointer[func(nc net.Conn, b []byte) (int, error)] // if nil, writes end at the deadline of SetWriteDeadline
	deadline  atomic.Bool                                              // SetWriteDeadline has set a deadline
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

// Plain returns the socket under a connection. For a plain socket, this is the connection itself.
func Plain(nc net.Conn) net.Conn {
	for {
		c, ok := nc.(interface{ NetConn() net.Conn })
		if !ok {
			return nc
		}
		nc = c.NetConn()
	}
}

// handshake does the handshake of a TLS connection. It fails if the broker stops.
func (c *Conn) handshake() error {
	tc, ok := c.nc.(*tls.Conn)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.b.Ending(), handshakeTimeout)
	defer cancel()
	err := tc.HandshakeContext(ctx)
	if record := (tls.RecordHeaderError{}); errors.As(err, &record) && beginsProxyHeader(record.RecordHeader[:]) {
		session.WarnOfProxy(c.b, c.Client.Addr, "TLS")
	}
	c.lastRead = time.Now() // auth-timeout and timeout start now
	c.lastReadNanos.Store(c.lastRead.UnixNano())
	return err
}
