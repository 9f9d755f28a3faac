//go:build integration

package httpapi_test

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// A broker that stops does not wait for clients that read events. It closes their streams.
func TestEventsEnd(t *testing.T) {
	t.Parallel()
	broker := servertest.Start(t, "--http-port", "any", "--shutdown-timeout", "60")
	s := &site{t, broker.Dial(t), ""}
	e := s.events()
	_, _, ok := e.next()
	require.True(t, ok)
	begun := time.Now()
	broker.Stop(t)
	require.Less(t, time.Since(begun), servertest.Timeout)
	for ok {
		_, _, ok = e.next()
	}
}

// Slow requests and requests without end are closed.
func TestHTTPLimits(t *testing.T) {
	t.Parallel()
	s := start(t)
	addr := strings.TrimPrefix(s.baseURL(), "http://")
	nc, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	defer func() { _ = nc.Close() }()
	require.NoError(t, nc.SetDeadline(time.Now().Add(servertest.Timeout)))
	_, err = nc.Write([]byte("GET /healthz HTTP/1.1\r\nHost: 127.0.0.1\r\nX: " + strings.Repeat("x", 64<<10)))
	require.NoError(t, err)
	reply, _ := io.ReadAll(nc)
	require.True(t, bytes.HasPrefix(reply, []byte("HTTP/1.1 431")) || len(reply) == 0, "%q", reply)

	slow, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	defer func() { _ = slow.Close() }()
	require.NoError(t, slow.SetDeadline(time.Now().Add(servertest.Timeout)))
	_, err = slow.Write([]byte("GET /healthz HTTP/1.1\r\n"))
	require.NoError(t, err)
	_, err = io.ReadAll(slow)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "the server closes the connection")
}

// A scrape has at most 500 queues and does not take longer if there are more. The test alternates between the two
// brokers, so that a slow or busy machine affects both.
func TestScrapeOfManyQueues(t *testing.T) {
	t.Parallel()
	const few, many = 500, 10_000
	scrape := func(queues int) func() time.Duration {
		s := start(t)
		var b strings.Builder
		for i := range queues {
			b.Write(servertest.Command("ADDJOB", fmt.Sprint("q", i), "b", "0"))
		}
		s.c.Send(b.String())
		for range queues {
			require.Regexp(t, `^\+D-`, s.c.Raw())
		}
		return func() time.Duration {
			begun := time.Now()
			code, body := s.get("/metrics")
			took := time.Since(begun)
			require.Equal(t, 200, code)
			require.Contains(t, body, fmt.Sprintf("disqo_queues %d\n", queues))
			require.Contains(t, body, fmt.Sprintf("disqo_queues_not_listed %d\n", queues-few))
			require.Less(t, len(body), 4<<20)
			return took
		}
	}
	ofFew := scrape(few)
	ofMany := scrape(many)
	least := [2]time.Duration{time.Hour, time.Hour}
	for range 5 {
		least[0] = min(least[0], ofFew())
		least[1] = min(least[1], ofMany())
	}
	t.Log("scrapes take", least)
	require.Less(t, least[1], 3*least[0])
}

// A broker that stops closes WebSockets, also those whose clients do not react.
func TestStopClosesSockets(t *testing.T) {
	t.Parallel()
	server := servertest.Start(t, "--http-port", "any")
	s := &site{t, server.Dial(t), ""}
	s.setPolicy("all", "broadcast")
	var sockets []*websocket.Conn
	for _, queue := range []string{"one", "all", "all", "all"} {
		c, _, err := s.dial(queue)
		require.NoError(t, err)
		sockets = append(sockets, c)
	}
	s.waitForBlocked(2)
	begun := time.Now()
	server.Stop(t)
	require.Less(t, time.Since(begun), 4*time.Second)
	for _, c := range sockets {
		_, err := read(c)
		require.Error(t, err)
	}
}
