package client

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"time"

	"github.com/disqo/disqo/server/resp"
)

// replyLimits are far above what a broker answers, and low enough that a faulty server cannot fill this machine's
// memory.
var replyLimits = resp.ReplyLimits{
	Line:  64 << 10,
	Bulk:  16 << 20, // INFO and CLUSTER NODES of a thousand nodes are 300 KB
	Array: 1 << 16,  // a page of QSCAN has some thousand names
	Depth: 4,        // QSTAT has a list inside its list
}

// Conn is a connection to a broker. Only one goroutine may use it.
type Conn struct {
	Limits resp.ReplyLimits // of a reply; a command that reads bodies may raise them

	nc      net.Conn
	r       *bufio.Reader
	secure  bool
	replied bool // a reply has arrived
}

// Dial connects to a broker and, if there is a password, sends AUTH. ctx must have a deadline. If the broker rejects
// the password, the error is a resp.ErrorReply.
func Dial(ctx context.Context, o *Options) (*Conn, error) {
	nc, err := connect(ctx, o)
	if err != nil {
		return nil, err
	}
	c := &Conn{Limits: replyLimits, nc: nc, r: bufio.NewReader(nc), secure: o.TLS}
	if o.Password != "" {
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

func connect(ctx context.Context, o *Options) (net.Conn, error) {
	if !o.TLS {
		network := "tcp"
		if filepath.IsAbs(o.Addr) {
			network = "unix"
		}
		return new(net.Dialer).DialContext(ctx, network, o.Addr)
	}
	config, err := o.tlsConfig()
	if err != nil {
		return nil, err
	}
	nc, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", o.Addr)
	if untrusted := (*tls.CertificateVerificationError)(nil); errors.As(err, &untrusted) {
		return nil, fmt.Errorf("%w (--cacert says which CA to trust, --sni for which name the certificate is)", untrusted)
	}
	return nc, err
}

// Close ends the connection.
func (c *Conn) Close() { _ = c.nc.Close() }

// Ask sends commands as one pipeline and returns their replies. An error reply becomes the error of Ask. ctx must have
// a deadline. After any error, the connection can no longer be used.
func (c *Conn) Ask(ctx context.Context, commands ...[]string) ([]any, error) {
	deadline, _ := ctx.Deadline()
	var out []byte
	for _, words := range commands {
		out = resp.AppendCommand(out, words...)
	}
	defer context.AfterFunc(ctx, func() { _ = c.nc.SetDeadline(time.Unix(1, 0)) })()
	if err := c.Send(out, deadline); err != nil {
		return nil, err
	}
	replies := make([]any, len(commands))
	for i := range replies {
		var err error
		if replies[i], err = c.Reply(); err != nil {
			return nil, err
		}
	}
	return replies, nil
}

// Send sends commands, encoded by resp.AppendCommand. The deadline is for sending them and for reading all replies.
func (c *Conn) Send(commands []byte, deadline time.Time) error {
	if err := c.nc.SetDeadline(deadline); err != nil {
		return err
	}
	_, err := c.nc.Write(commands)
	return err
}

// Reply reads the next reply and returns a string, int64, nil or []any. If the broker answered an error, Reply returns
// it as a resp.ErrorReply. After any other error, the connection can no longer be used.
func (c *Conn) Reply() (any, error) {
	v, err := resp.ReadReply(c.r, c.Limits)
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

// Transaction reads the replies to MULTI, n commands and EXEC. It returns the result of each command as resp.ReadReply does, so some
// may be a resp.ErrorReply. After an error, the connection can no longer be used.
func (c *Conn) Transaction(n int) ([]any, error) {
	for range 1 + n {
		if _, err := c.Reply(); err != nil {
			return nil, err
		}
	}
	v, err := resp.ReadReply(c.r, c.Limits)
	if results, _ := v.([]any); err == nil && len(results) == n {
		return results, nil
	}
	return nil, cmp.Or(err, errorIn(v), fmt.Errorf("EXEC has not answered with %d results", n))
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
