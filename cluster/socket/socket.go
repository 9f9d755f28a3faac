package socket

import (
	"net"
	"sync"
	"syscall"
)

// Wrap returns a connection that uses ReadOnce and WriteOnce. If nc is not TCP, or the system does not have these
// functions, it returns nc.
func Wrap(nc net.Conn) net.Conn {
	tcp, ok := nc.(*net.TCPConn)
	raw := Raw(nc)
	if !ok || raw == nil {
		return nc
	}
	c := &conn{TCPConn: tcp, raw: raw}
	c.in.step = c.in.read
	c.out.step = c.out.write
	return c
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

type conn struct {
	*net.TCPConn
	raw     syscall.RawConn
	in, out transfer
}

// NetConn returns the underlying connection.
func (c *conn) NetConn() net.Conn { return c.TCPConn }

func (c *conn) Read(b []byte) (int, error) { return c.in.run(c.raw.Read, b) }

func (c *conn) Write(b []byte) (int, error) { return c.out.run(c.raw.Write, b) }

// transfer is a call of Read or Write.
type transfer struct {
	mu   sync.Mutex
	step func(fd uintptr) (done bool) // stored to avoid an allocation for each call
	b    []byte
	n    int
	err  error
}

// run lets poll call step whenever the socket is ready, until it is done or the deadline has passed.
func (t *transfer) run(poll func(func(uintptr) bool) error, b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.b = b
	t.n = 0
	t.err = nil
	if err := poll(t.step); err != nil {
		t.err = err
	}
	t.b = nil
	return t.n, t.err
}

func (t *transfer) read(fd uintptr) (done bool) {
	t.n, t.err = ReadOnce(fd, t.b)
	return t.n > 0 || t.err != nil
}

func (t *transfer) write(fd uintptr) (done bool) {
	for t.n < len(t.b) {
		n, err := WriteOnce(fd, t.b[t.n:])
		t.n += n
		t.err = err
		if n == 0 {
			return err != nil
		}
	}
	return true
}
