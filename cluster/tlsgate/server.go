package tlsgate

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"runtime"
	"time"

	"github.com/disqo/disqo/cluster/socket"
)

// totalTimeMax limits a handshake together with its waits for turns.
const totalTimeMax = 30 * time.Second

// ErrLeft says that the client closed its connection before its handshake began. It wraps io.EOF.
var ErrLeft = fmt.Errorf("the client left before its handshake: %w", io.EOF)

// Server accepts TLS connections, whose handshakes share one allowance of processor time. Safe for concurrent use.
type Server struct {
	config *tls.Config // has the keys of session tickets, so that sessions outlive a change of the certificate
	turns  turns
}

// NewServer returns a server that calls current for the configuration of each handshake.
func NewServer(current func() *tls.Config) *Server {
	return &Server{
		turns: turns{procs: func() int { return runtime.GOMAXPROCS(0) }},
		// TLS calls this function when it has the client's whole hello, before any costly work.
		config: &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			if err := hello.Conn.(*conn).takeFirstTurn(); err != nil {
				return nil, err
			}
			return current(), nil
		}},
	}
}

// Accept returns a TLS connection over nc. The caller must call Run before it reads or writes.
func (s *Server) Accept(nc net.Conn) *tls.Conn {
	return tls.Server(&conn{Conn: nc, turns: &s.turns}, s.config)
}

// Run does the handshake of a connection from Accept. timeout is the client's time: waiting for a turn does not count.
// Afterwards, the connection has no deadline.
func Run(ctx context.Context, tc *tls.Conn, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, totalTimeMax)
	defer cancel()
	c := tc.NetConn().(*conn)
	c.ctx = ctx
	c.deadline = time.Now().Add(timeout)
	if err := c.SetDeadline(c.deadline); err != nil {
		return err
	}
	defer func() {
		c.endTurn()
		c.ctx = nil
		_ = c.SetDeadline(time.Time{}) // if the connection is closed, its next use fails
	}()
	return tc.HandshakeContext(ctx)
}

// conn is the connection under TLS. From the client's hello to the end of Run, it has a turn, except while it reads or writes.
// Only the goroutine of Run changes it.
type conn struct {
	net.Conn
	turns *turns

	ctx       context.Context // of Run
	deadline  time.Time       // for the client
	turnBegan time.Time       // zero without a turn
}

// NetConn returns the underlying connection.
func (c *conn) NetConn() net.Conn { return c.Conn }

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) { return c.withoutTurn(net.Conn.Read, b) }

// Write implements net.Conn.
func (c *conn) Write(b []byte) (int, error) { return c.withoutTurn(net.Conn.Write, b) }

// withoutTurn lets other handshakes compute while this one may have to wait for the network.
func (c *conn) withoutTurn(transfer func(net.Conn, []byte) (int, error), b []byte) (int, error) {
	hadTurn := c.endTurn()
	n, err := transfer(c.Conn, b)
	if !hadTurn || err != nil {
		return n, err
	}
	if err := c.takeTurn(c.turns.takeNext); err != nil {
		return 0, err
	}
	return n, nil
}

func (c *conn) takeFirstTurn() error {
	raw := socket.Raw(socket.Plain(c))
	hasLeft := func() bool { return socket.HungUp(raw) }
	return c.takeTurn(func(ctx context.Context) error { return c.turns.takeFirst(ctx, hasLeft) })
}

// takeTurn waits for a turn, and moves the client's deadline by as long as that took.
func (c *conn) takeTurn(take func(context.Context) error) error {
	asked := time.Now()
	if err := take(c.ctx); err != nil {
		return err
	}
	c.turnBegan = time.Now()
	c.deadline = c.deadline.Add(c.turnBegan.Sub(asked))
	return c.SetDeadline(c.deadline)
}

// endTurn ends the turn, and reports whether there was one.
func (c *conn) endTurn() bool {
	if c.turnBegan.IsZero() {
		return false
	}
	c.turns.end(c.turnBegan)
	c.turnBegan = time.Time{}
	return true
}
