package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os/signal"
	"syscall"
	"time"

	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/resp/respconn"
)

// replyLimits are far above what a broker answers, and low enough that a faulty server cannot fill this machine's
// memory.
var replyLimits = resp.ReplyLimits{
	Line:  64 << 10,
	Bulk:  16 << 20, // INFO and CLUSTER NODES of a thousand nodes are 300 KB
	Array: 1 << 16,  // a page of QSCAN has some thousand names
	Depth: 4,        // QSTAT has a list inside its list
}

// Conn is a connection of a command-line tool. It adds login, TLS, cancellation and stricter checks of replies. Only one
// goroutine may use it.
type Conn struct {
	Limits resp.ReplyLimits // of a reply; a command that reads bodies may raise them

	conn    *respconn.Conn
	secure  bool
	replied bool // a reply has arrived
}

// Dial connects to a broker and, if there is a password, sends AUTH. ctx must have a deadline. If the broker rejects
// the password, the error is a resp.ErrorReply.
func Dial(ctx context.Context, o *Options) (*Conn, error) {
	conn, err := connectFirst(ctx, o)
	if err != nil {
		return nil, err
	}
	c := &Conn{Limits: replyLimits, conn: conn, secure: o.TLS}
	if o.Password != "" || o.URL.User != "" {
		auth := []string{"AUTH", o.User, o.Password}
		if o.User == "" {
			auth = []string{"AUTH", o.Password}
		}
		if _, err := c.Ask(ctx, auth); err != nil {
			c.Close()
			return nil, err
		}
	}
	return c, nil
}

// connectFirst tries the nodes in order. Each gets a share of the time, so that a silent one does not hide the others.
func connectFirst(ctx context.Context, o *Options) (*respconn.Conn, error) {
	addr := o.Addr
	deadline, _ := ctx.Deadline()
	for rest := o.URL.Addrs; len(rest) > 1; rest = rest[1:] {
		share, cancel := context.WithTimeout(ctx, time.Until(deadline)/time.Duration(len(rest)))
		conn, err := connect(share, o, rest[0])
		cancel()
		if err == nil {
			return conn, nil
		}
		addr = rest[1]
	}
	return connect(ctx, o, addr)
}

func connect(ctx context.Context, o *Options, addr string) (*respconn.Conn, error) {
	if !o.TLS {
		return respconn.Dial(ctx, addr, 0)
	}
	config, err := o.TLSConfig()
	if err != nil {
		return nil, err
	}
	nc, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", addr)
	if untrusted := (*tls.CertificateVerificationError)(nil); errors.As(err, &untrusted) {
		return nil, fmt.Errorf("%w (--cacert says which CA to trust, --sni for which name the certificate is)", untrusted)
	}
	if err != nil {
		return nil, err
	}
	return respconn.New(nc, 0), nil
}

// Close ends the connection.
func (c *Conn) Close() { _ = c.conn.Close() }

// Ask sends commands as one pipeline and returns their replies. The first error reply becomes the error of Ask. ctx must have
// a deadline. After any other error, the connection can no longer be used.
func (c *Conn) Ask(ctx context.Context, commands ...[]string) ([]any, error) {
	deadline, _ := ctx.Deadline()
	var out []byte
	for _, words := range commands {
		out = resp.AppendCommand(out, words...)
	}
	defer context.AfterFunc(ctx, func() { _ = c.conn.SetDeadline(time.Unix(1, 0)) })()
	if err := c.Send(out, deadline); err != nil {
		return nil, err
	}
	replies := make([]any, len(commands))
	var refused error
	for i := range replies {
		var err error
		replies[i], err = c.Reply()
		refused = cmp.Or(refused, err)
		if err != nil && !errors.As(err, new(resp.ErrorReply)) {
			break // an earlier refusal may say why the connection has ended
		}
	}
	if refused != nil {
		return nil, refused
	}
	return replies, nil
}

// Send sends commands, encoded by resp.AppendCommand. The deadline is for sending them and for reading all replies.
func (c *Conn) Send(commands []byte, deadline time.Time) error {
	return c.conn.Send(commands, deadline)
}

// Reply reads the next reply and returns a string, int64, nil or []any. If the broker answered an error, Reply returns
// it as a resp.ErrorReply. After any other error, the connection can no longer be used.
func (c *Conn) Reply() (any, error) {
	v, err := c.Value()
	if err == io.EOF && !c.replied && !c.secure {
		err = fmt.Errorf("%w; does the port speak TLS?", err)
	}
	c.replied = true
	if err == nil {
		err = errorIn(v)
	}
	if err != nil {
		return nil, err
	}
	return resp.Plain(v), nil
}

// Result is like Reply, but returns an error reply as a value, also inside an array. After an error, the connection can no longer be used.
func (c *Conn) Result() (any, error) {
	v, err := c.Value()
	return resp.Plain(v), err
}

// SetDeadline replaces the deadline of the last Send.
func (c *Conn) SetDeadline(deadline time.Time) error { return c.conn.SetDeadline(deadline) }

// Value reads the next reply within Limits, with the types of resp.ReadReply.
func (c *Conn) Value() (any, error) {
	c.conn.Limits = c.Limits
	return c.conn.Value()
}

// errorIn returns the first error reply in v, which can be an array.
func errorIn(v any) error {
	switch v := v.(type) {
	case resp.ErrorReply:
		return v
	case []any:
		for _, element := range v {
			if err := errorIn(element); err != nil {
				return err
			}
		}
	}
	return nil
}

// UntilSignal returns a context that the first signal ends. A second one kills the process.
func UntilSignal() (context.Context, context.CancelFunc) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	context.AfterFunc(ctx, stop)
	return ctx, stop
}
