package server_test

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// firstDelivery is the end of a reply to GETJOB WITHCOUNTERS if the job was never delivered before.
const firstDelivery = "$5\r\nnacks\r\n:0\r\n$21\r\nadditional-deliveries\r\n:0\r\n"

// longPoll is an HTTP request that waits for a job, like GETJOB.
const longPoll = "POST /v1/queues/q/jobs:get?wait=20s HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 0\r\n\r\n"

// A waiting client closes its connection, and a job is added right after that. The next consumer must get the job, and
// this counts as its first delivery. This also holds for at-most-once jobs.
func TestJobAfterDisconnectGoesToNextConsumer(t *testing.T) {
	// Not parallel: a process that another test forks would keep the closed socket open until it runs its program.
	srv := servertest.Start(t, "--http-port", "any")
	root := srv.Dial(t)
	web := "127.0.0.1:" + root.Info("server", "http_port")
	for i := range 50 {
		for _, w := range []struct{ name, addr, request, retry string }{
			{"RESP", srv.Addr, "GETJOB FROM q\r\n", "300"}, {"RESP, at most once", srv.Addr, "GETJOB FROM q\r\n", "0"},
			{"HTTP", web, longPoll, "300"}, {"HTTP, at most once", web, longPoll, "0"},
		} {
			nc, err := net.Dial("tcp", w.addr)
			require.NoError(t, err)
			_, err = io.WriteString(nc, w.request)
			require.NoError(t, err)
			eventually(t, "the client waits", func() bool { return root.Info("clients", "blocked_clients") == "1" })
			if i%2 == 1 {
				require.NoError(t, nc.(*net.TCPConn).SetLinger(0)) // close with a reset, as some proxies do
			}
			require.NoError(t, nc.Close())
			id := root.Job("q", "x", "RETRY", w.retry)
			got := root.Do("GETJOB", "TIMEOUT", "20000", "WITHCOUNTERS", "FROM", "q")
			require.True(t, strings.HasSuffix(got, firstDelivery), "%s: %q", w.name, got)
			root.Do("ACKJOB", id)
		}
	}
}

// A job that has arrived at its client is not delivered again, however the connection ends later.
func TestReceivedJobIsNotDeliveredAgain(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t, "--http-port", "any")
	root := srv.Dial(t)
	web := "127.0.0.1:" + root.Info("server", "http_port")
	get := string(servertest.Command("GETJOB", "NOHANG", "FROM", "q"))
	resp := func(end func(c *servertest.Client)) func() {
		return func() {
			c := srv.Dial(t)
			for range 20 { // after this, the client's kernel delays its acknowledgements
				require.Equal(t, pong, c.Do("PING"))
			}
			end(c)
		}
	}
	request := func(version, header string) func() {
		return func() {
			nc, err := net.Dial("tcp", web)
			require.NoError(t, err)
			defer func() { _ = nc.Close() }()
			_, err = io.WriteString(nc, "POST /v1/queues/q/jobs:get HTTP/"+version+"\r\nHost: 127.0.0.1\r\nContent-Length: 0\r\n"+header+"\r\n")
			require.NoError(t, err)
			res, err := http.ReadResponse(bufio.NewReader(nc), nil)
			require.NoError(t, err)
			body, err := io.ReadAll(res.Body)
			require.NoError(t, err)
			require.Contains(t, string(body), `"body":"x"`)
		}
	}
	for name, take := range map[string]func(){
		"closes": resp(func(c *servertest.Client) {
			c.Send(get)
			require.Contains(t, c.Raw(), "x")
			require.NoError(t, c.Conn.Close())
		}),
		"has closed its side": resp(func(c *servertest.Client) {
			c.Send(get)
			require.NoError(t, c.Conn.(*net.TCPConn).CloseWrite())
			require.Contains(t, c.Raw(), "x")
			c.Closed()
		}),
		"says QUIT": resp(func(c *servertest.Client) {
			c.Send(get + bulks("QUIT"))
			require.Contains(t, c.Raw(), "x")
		}),
		"is killed": resp(func(c *servertest.Client) {
			c.Send(get)
			require.Contains(t, c.Raw(), "x")
			require.Equal(t, "+OK\r\n", root.Do("CLIENT", "KILL", c.Conn.LocalAddr().String()))
			c.Closed()
		}),
		"HTTP":                    request("1.1", ""),
		"HTTP, Connection: close": request("1.1", "Connection: close\r\n"),
		"HTTP/1.0":                request("1.0", ""),
	} {
		for range 5 {
			id := root.Job("q", "x")
			take()
			eventually(t, "the client is gone", func() bool { return root.Info("clients", "connected_clients") == "1" })
			require.Equal(t, "*-1\r\n", root.Do("GETJOB", "TIMEOUT", "20", "FROM", "q"), name)
			require.Equal(t, ":1\r\n", root.Do("ACKJOB", id))
		}
	}
}

// A killed client that was waiting does not get a job that is added right after CLIENT KILL.
func TestKilledConsumerGetsNoJob(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	root := srv.Dial(t)
	for range 20 {
		waits := srv.Dial(t)
		waits.Send(bulks("GETJOB", "FROM", "q"))
		eventually(t, "the client waits", func() bool { return root.Info("clients", "blocked_clients") == "1" })
		root.Send(bulks("CLIENT", "KILL", waits.Conn.LocalAddr().String()) + bulks("ADDJOB", "q", "x", "0") + bulks("QLEN", "q") +
			bulks("GETJOB", "FROM", "q"))
		require.Equal(t, ok, root.Raw())
		require.Contains(t, root.Raw(), "+D-")
		require.Equal(t, ":1\r\n", root.Raw())
		require.Contains(t, root.Raw(), "x")
		waits.Closed()
	}
}

// A job counts as delivered when the client's kernel has received all of it, even if the client reads nothing. If the
// job is too large for that, another consumer gets it after client-write-timeout.
func TestConsumerThatReadsNothing(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t, "--client-write-timeout", "1")
	root := srv.Dial(t)
	for _, queue := range []string{"small", "large"} {
		srv.Dial(t).Send(bulks("GETJOB", "FROM", queue))
	}
	eventually(t, "both clients wait", func() bool { return root.Info("clients", "blocked_clients") == "2" })
	root.Job("small", "x")
	root.Job("large", strings.Repeat("x", 1<<20))
	got := root.Do("GETJOB", "TIMEOUT", "10000", "WITHCOUNTERS", "FROM", "small", "large")
	require.True(t, strings.HasSuffix(got, firstDelivery))
	require.Greater(t, len(got), 1<<20)
	require.Equal(t, "*-1\r\n", root.Do("GETJOB", "NOHANG", "FROM", "small", "large"))
}
