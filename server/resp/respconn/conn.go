// Package respconn is a client's connection to a server that speaks RESP. The command-line tools, the benchmarks and the
// tests share it. It never retries or reconnects, so its caller sees exactly what the server did.
package respconn

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"time"

	"github.com/disqo/disqo/server/resp"
)

// Conn sends commands and reads their replies. Only one goroutine at a time may use it, except for the methods of the
// socket. After an error other than a resp.ErrorReply, it must be closed.
type Conn struct {
	net.Conn
	In      *bufio.Reader    // buffers the socket's input
	Limits  resp.ReplyLimits // of one reply
	Timeout time.Duration    // from Flush until the last reply; must be positive for Flush, Do and DoText

	out []byte // commands that Flush will send
}

// New returns a connection over an open socket, with limits that accept every reply of a broker.
func New(nc net.Conn, timeout time.Duration) *Conn {
	return &Conn{Conn: nc, In: bufio.NewReader(nc), Limits: resp.DefaultReplyLimits(), Timeout: timeout}
}

// Dial connects to host:port or to the absolute path of a unix socket. timeout limits the attempt, unless it is 0, and
// becomes the connection's Timeout.
func Dial(ctx context.Context, addr string, timeout time.Duration) (*Conn, error) {
	network := "tcp"
	if filepath.IsAbs(addr) {
		network = "unix"
	}
	nc, err := (&net.Dialer{Timeout: timeout}).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return New(nc, timeout), nil
}

// Do sends a command and reads its reply with Reply.
func (c *Conn) Do(words ...string) (any, error) {
	c.Append(words...)
	if err := c.Flush(); err != nil {
		return nil, err
	}
	return c.Reply()
}

// DoText sends a command whose reply must be a string or an integer, and returns the reply as text.
func (c *Conn) DoText(words ...string) (string, error) { return asText(c.Do(words...)) }

// Append adds a command to the pipeline that the next Flush sends.
func (c *Conn) Append(words ...string) { c.out = resp.AppendCommand(c.out, words...) }

// Flush sends the pipeline. Its replies must arrive within Timeout.
func (c *Conn) Flush() error {
	err := c.Send(c.out, time.Now().Add(c.Timeout))
	c.out = c.out[:0]
	return err
}

// Send sends encoded commands. The deadline is for sending them and for reading all replies.
func (c *Conn) Send(commands []byte, deadline time.Time) error {
	if err := c.SetDeadline(deadline); err != nil {
		return err
	}
	_, err := c.Write(commands)
	return err
}

// Value reads the next reply, with the types of resp.ReadReply. An error reply is a value, not an error.
func (c *Conn) Value() (any, error) { return resp.ReadReply(c.In, c.Limits) }

// Reply reads the next reply, simplified by resp.Plain. An error reply becomes the error, unless it is inside an array.
// If the connection ends in the middle of an array, Reply returns the complete elements with the error.
func (c *Conn) Reply() (any, error) {
	v, err := c.Value()
	if refused, ok := v.(resp.ErrorReply); ok {
		return nil, refused
	}
	return resp.Plain(v), err
}

// Text reads a reply that must be a string or an integer, and returns it as text.
func (c *Conn) Text() (string, error) { return asText(c.Reply()) }

func asText(reply any, err error) (string, error) {
	if err != nil {
		return "", err
	}
	switch reply.(type) {
	case string, int64:
		return fmt.Sprint(reply), nil
	}
	return "", fmt.Errorf("expected a string or an integer, got %.64q", fmt.Sprint(reply))
}

// IsErrorReply reports whether err is a reply of the server, and not a failure of the connection.
func IsErrorReply(err error) bool {
	var refused resp.ErrorReply
	return errors.As(err, &refused)
}

// Raw reads the next reply and returns its bytes. With an error, it returns the bytes that came before.
func (c *Conn) Raw() (string, error) {
	r := recorder{in: c.In}
	_, err := resp.ReadReply(&r, c.Limits)
	return string(r.read), err
}

// recorder keeps the bytes that are read through it.
type recorder struct {
	in   *bufio.Reader
	read []byte
}

func (r *recorder) Read(p []byte) (int, error) {
	n, err := r.in.Read(p)
	r.read = append(r.read, p[:n]...)
	return n, err
}

func (r *recorder) ReadByte() (byte, error) {
	c, err := r.in.ReadByte()
	if err == nil {
		r.read = append(r.read, c)
	}
	return c, err
}
