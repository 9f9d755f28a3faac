package servertest

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/resp/respconn"
)

// Timeout is the most time that a test waits for anything. It ends tests that hang, and is no check of speed.
const Timeout = 30 * time.Second

// Client is a connection that sends and receives raw RESP. After an error, its methods fail the test, so call them only
// in the test's goroutine. Any goroutine may use Conn.
type Client struct {
	t    testing.TB
	Conn net.Conn
	resp *respconn.Conn
}

// Dial connects to a TCP address or to the path of a unix socket. The connection is closed when the test ends.
func Dial(t testing.TB, addr string) *Client {
	t.Helper()
	nc, err := Connect(context.Background(), t, addr) // the test's context has ended during its clean-up
	require.NoError(t, err)
	return newClient(t, respconn.New(nc, Timeout))
}

func newClient(t testing.TB, c *respconn.Conn) *Client {
	t.Cleanup(func() { _ = c.Close() })
	c.In = bufio.NewReaderSize(c.Conn, 64<<10) // many tests read long pipelines
	return &Client{t: t, Conn: c.Conn, resp: c}
}

// Command encodes a command.
func Command(args ...string) []byte { return resp.AppendCommand(nil, args...) }

// Send sends these bytes.
func (c *Client) Send(raw string) {
	c.t.Helper()
	require.NoError(c.t, c.Conn.SetWriteDeadline(time.Now().Add(Timeout)))
	_, err := io.WriteString(c.Conn, raw)
	require.NoError(c.t, err)
}

// Raw reads one reply and returns its bytes.
func (c *Client) Raw() string {
	c.t.Helper()
	reply, err := c.read()
	require.NoError(c.t, err)
	return reply
}

// Do sends a command and returns the bytes of its reply.
func (c *Client) Do(args ...string) string {
	c.t.Helper()
	c.Send(string(Command(args...)))
	return c.Raw()
}

// inFlight is how many commands Each sends before it reads their replies.
const inFlight = 200

// Each sends one command for each item and returns the replies. It uses pipelines, so it is much faster than calling Do
// for each item.
func Each[T any](c *Client, items []T, command func(T) []string) (replies []string) {
	c.t.Helper()
	for some := range slices.Chunk(items, inFlight) {
		var b strings.Builder
		for _, item := range some {
			b.Write(Command(command(item)...))
		}
		c.Send(b.String())
		for range some {
			replies = append(replies, c.Raw())
		}
	}
	return replies
}

// Closed waits until the broker closes the connection. It fails the test if another reply comes first.
func (c *Client) Closed() {
	c.t.Helper()
	reply, err := c.read()
	require.Error(c.t, err, "unexpected reply %q", reply)
	require.NotErrorIs(c.t, err, errTimeout, "the connection is still open")
}

// ClosedOrRefused is like Closed, but also accepts an error reply that begins with prefix.
func (c *Client) ClosedOrRefused(prefix string) {
	c.t.Helper()
	reply, err := c.read()
	require.NotErrorIs(c.t, err, errTimeout, "the connection is still open")
	require.True(c.t, err != nil || strings.HasPrefix(reply, prefix), "unexpected reply %q", reply)
}

// Silent checks that no data arrives for this time. A longer time makes the check stricter.
func (c *Client) Silent(d time.Duration) {
	c.t.Helper()
	require.NoError(c.t, c.Conn.SetReadDeadline(time.Now().Add(d)))
	_, err := c.resp.In.Peek(1)
	var ne net.Error
	require.True(c.t, errors.As(err, &ne) && ne.Timeout(), "expected silence, got %v", err)
}

// Replied compares a reply with the expected one. If want ends with "...", the reply may have more text from there on.
func Replied(t testing.TB, want, got string, about ...any) {
	t.Helper()
	if begin, ok := strings.CutSuffix(want, "..."); ok && strings.HasPrefix(got, begin) {
		return
	}
	require.Equal(t, want, got, about...)
}

// The time between two checks of Until grows from pollEvery to pollSlowest.
const (
	pollEvery   = 3 * time.Millisecond
	pollSlowest = 12 * time.Millisecond
)

// Until waits until holds returns true. It fails the test after the given time. Unlike require.Eventually, it calls
// holds in the test's goroutine, so holds can use a Client.
func Until(t testing.TB, what string, within time.Duration, holds func() bool) {
	t.Helper()
	require.True(t, Within(within, holds), "still not so after %s: %s", within, what)
}

// Within reports whether a condition comes to hold in time.
func Within(limit time.Duration, holds func() bool) bool {
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for began := time.Now(); !holds(); <-tick.C {
		waited := time.Since(began)
		if waited > limit {
			return false
		}
		tick.Reset(min(pollEvery+waited/16, pollSlowest))
	}
	return true
}

var errTimeout = errors.New("no reply in time")

// read returns the bytes of one reply.
func (c *Client) read() (string, error) {
	if err := c.Conn.SetReadDeadline(time.Now().Add(Timeout)); err != nil {
		return "", err
	}
	reply, err := c.resp.Raw()
	var ne net.Error
	if errors.As(err, &ne) && ne.Timeout() {
		err = errTimeout
	}
	return reply, err
}

// DialTLS is like Dial, but uses TLS.
func DialTLS(t testing.TB, addr string, config *tls.Config) *Client {
	t.Helper()
	nc, err := tls.DialWithDialer(&net.Dialer{Timeout: Timeout}, "tcp", addr, config)
	require.NoError(t, err)
	return newClient(t, respconn.New(nc, Timeout))
}
