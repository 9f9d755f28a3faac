package client

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"time"
)

// lazyConn connects at its first write. See [pool] for the reason. Only Close may run beside its other methods.
type lazyConn struct {
	dial    func() (net.Conn, error)
	ended   func()             // is called when a real connection is closed
	retired func() bool        // reports whether an idle connection must not be used again
	open    context.Context    // ends with Close, which also ends dial
	cancel  context.CancelFunc // of open
	conn    atomic.Pointer[net.Conn]
}

// current returns the real connection, or one that is never ready.
func (c *lazyConn) current() net.Conn {
	if conn := c.conn.Load(); conn != nil {
		return *conn
	}
	return unconnected{}
}

func (c *lazyConn) Write(b []byte) (int, error) {
	if c.conn.Load() == nil {
		conn, err := c.dial()
		if err != nil {
			return 0, err
		}
		c.conn.Store(&conn)
		if c.open.Err() != nil {
			_ = conn.Close() // the write reports it
		}
	}
	return c.current().Write(b)
}

func (c *lazyConn) Close() error {
	c.cancel()
	if c.conn.Load() != nil {
		c.ended()
	}
	return c.current().Close()
}

func (c *lazyConn) Read(b []byte) (int, error)         { return c.current().Read(b) }
func (c *lazyConn) LocalAddr() net.Addr                { return c.current().LocalAddr() }
func (c *lazyConn) RemoteAddr() net.Addr               { return c.current().RemoteAddr() }
func (c *lazyConn) SetDeadline(t time.Time) error      { return c.current().SetDeadline(t) }
func (c *lazyConn) SetReadDeadline(t time.Time) error  { return c.current().SetReadDeadline(t) }
func (c *lazyConn) SetWriteDeadline(t time.Time) error { return c.current().SetWriteDeadline(t) }

// SyscallConn is called when go-redis checks an idle connection. After an error, it uses another one.
func (c *lazyConn) SyscallConn() (syscall.RawConn, error) {
	if c.retired() {
		return nil, net.ErrClosed
	}
	if socket, ok := c.current().(syscall.Conn); ok {
		return socket.SyscallConn()
	}
	return noSocket{}, nil
}

// unconnected is a lazyConn before its first write.
type unconnected struct{}

func (unconnected) Read([]byte) (int, error)              { return 0, errNoConnection }
func (unconnected) Write([]byte) (int, error)             { return 0, errNoConnection }
func (unconnected) SyscallConn() (syscall.RawConn, error) { return nil, errNoConnection }
func (unconnected) Close() error                          { return nil }
func (unconnected) LocalAddr() net.Addr                   { return &net.TCPAddr{} }
func (unconnected) RemoteAddr() net.Addr                  { return &net.TCPAddr{} }
func (unconnected) SetDeadline(time.Time) error           { return nil }
func (unconnected) SetReadDeadline(time.Time) error       { return nil }
func (unconnected) SetWriteDeadline(time.Time) error      { return nil }

// noSocket passes each check. It stands for a connection of the user's Dialer that does not show its socket.
type noSocket struct{}

func (noSocket) Control(func(uintptr)) error    { return nil }
func (noSocket) Read(func(uintptr) bool) error  { return nil }
func (noSocket) Write(func(uintptr) bool) error { return nil }
