package client

import (
	"errors"
	"net"
	"sync/atomic"
	"syscall"
	"time"
)

var errIdle = errors.New("disqo: the connection has been idle for too long")

// agingConn applies ConnMaxIdleTime by the monotonic clock. When go-redis takes a connection from its pool, it looks only at the wall
// clock. That clock counts the time in which a machine was suspended, but it can be set back.
type agingConn struct {
	net.Conn
	socket syscall.Conn
	limit  time.Duration
	opened time.Time
	heard  atomic.Int64 // the time of the last read, in nanoseconds since opened
}

// limitIdleTime leaves a connection without a socket as it is, because go-redis does not check such a connection.
func limitIdleTime(conn net.Conn, limit time.Duration) net.Conn {
	socket, ok := conn.(syscall.Conn)
	if !ok || limit <= 0 {
		return conn
	}
	return &agingConn{Conn: conn, socket: socket, limit: limit, opened: time.Now()}
}

func (c *agingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.heard.Store(int64(time.Since(c.opened)))
	return n, err
}

// SyscallConn is called when go-redis checks an idle connection. After an error, it uses another one.
func (c *agingConn) SyscallConn() (syscall.RawConn, error) {
	if time.Since(c.opened)-time.Duration(c.heard.Load()) > c.limit {
		return nil, errIdle
	}
	return c.socket.SyscallConn()
}
