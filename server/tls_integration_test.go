//go:build integration

package server_test

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// A client may read slowly, or send a pipeline before it reads, and still gets all replies. A client that reads nothing
// is closed.
func TestTLSOutput(t *testing.T) {
	t.Parallel()
	ca := servertest.NewAuthority(t)
	_, addr := startTLS(t, ca, "--client-write-timeout", "1")
	body := strings.Repeat("x", 1<<20)
	c := servertest.DialTLS(t, addr, ca.Client(""))
	id := c.Job("q", body)
	const n = 40
	c.Send(strings.Repeat(string(servertest.Command("SHOW", id)), n) + strings.Repeat(string(servertest.Command("PING")), 10_000))
	for range n {
		require.Contains(t, c.Raw(), body)
	}
	for range 10_000 {
		require.Equal(t, pong, c.Raw())
	}

	stuck := servertest.DialTLS(t, addr, ca.Client(""))
	stuck.Send(strings.Repeat(string(servertest.Command("SHOW", id)), n))
	began := time.Now()
	servertest.Until(t, "the client that reads nothing is closed", waitLimit, func() bool { return c.Info("clients", "connected_clients") == "2" })
	require.Less(t, time.Since(began), 6*time.Second, "closing must not wait for the last message of TLS")
}

// A client that does not complete the TLS handshake is closed after five seconds. It does not delay other clients.
func TestIncompleteTLSHandshake(t *testing.T) {
	t.Parallel()
	ca := servertest.NewAuthority(t)
	srv, addr := startTLS(t, ca)
	root := srv.Dial(t)
	for i := range 50 {
		nc, err := net.Dial("tcp", addr)
		require.NoError(t, err)
		t.Cleanup(func() { _ = nc.Close() })
		_, err = nc.Write([]byte("\x16\x03\x01\x02\x00\x01")[:i%7])
		require.NoError(t, err)
	}
	require.Equal(t, pong, servertest.DialTLS(t, addr, ca.Client("")).Do("PING"))
	servertest.Until(t, "the clients are gone", waitLimit, func() bool { return root.Info("clients", "connected_clients") == "3" })
}
