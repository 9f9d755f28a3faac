package backend

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	reservedFiles = 64
	waitFor       = 30 * time.Second
)

// startSmallServer starts an HTTP server with at most 32 connections. Of these, 25 may be long polls, and 28 may have a
// request.
func startSmallServer(t *testing.T) (l *Conns, url string) {
	l = NewConns(reservedFiles+64, reservedFiles)
	require.Equal(t, 32, l.max)
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("wait") {
			<-r.Context().Done()
			return
		}
		_, _ = io.Copy(io.Discard, r.Body)
	}))
	l.Attach(s.Config)
	s.Start()
	t.Cleanup(s.Close)
	return l, s.URL
}

// counts returns the number of connections, of those with a request, and of long polls.
func (l *Conns) counts() [3]int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return [3]int{len(l.all), len(l.all) - l.idle.Len(), l.waiting}
}

// Health checks and metrics always get a reply, whatever other clients do with their connections.
func TestHealthChecksAreAlwaysServed(t *testing.T) {
	t.Parallel()
	const head = " HTTP/1.1\r\nHost: 127.0.0.1\r\n"
	for name, test := range map[string]struct {
		sends    string
		held     int // connections that requests hold
		waiting  int
		add, get int // statuses of other requests: one that adds a job, and a long poll
	}{
		"long polls":    {"POST /v1/queues/q/jobs:get?wait=60" + head + "Content-Length: 0\r\n\r\n", 25, 25, 200, 503},
		"streams":       {"GET /c/q?wait=60" + head + "\r\n", 25, 25, 200, 503},
		"slow bodies":   {"POST /v1/queues/q/jobs" + head + "Content-Length: 9\r\n\r\nx", 28, 0, 503, 503},
		"slow headers":  {"GET /v1/nodes HTTP/1.1\r\nHost:", 0, 0, 200, 0},
		"silent":        {"", 0, 0, 200, 0},
		"slow scrapes":  {"GET /metrics" + head + "Content-Length: 9\r\n\r\nx", 0, 0, 200, 0},
		"idle after it": {"GET /healthz" + head + "\r\n", 0, 0, 200, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l, url := startSmallServer(t)
			for range 3 * l.max {
				nc, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
				require.NoError(t, err)
				t.Cleanup(func() { _ = nc.Close() })
				_, _ = io.WriteString(nc, test.sends) // it may be closed already
			}
			full := [3]int{l.max, test.held, test.waiting}
			require.Eventually(t, func() bool { return l.counts() == full }, waitFor, time.Millisecond, "%v", full)
			client := http.Client{Timeout: waitFor, Transport: &http.Transport{}}
			defer client.CloseIdleConnections()
			ask := func(method, path string) *http.Response {
				req, err := http.NewRequestWithContext(t.Context(), method, url+path, nil)
				require.NoError(t, err)
				res, err := client.Do(req)
				require.NoError(t, err, path)
				require.NoError(t, res.Body.Close())
				return res
			}
			for _, path := range []string{"/healthz", "/readyz", "/metrics"} {
				require.Equal(t, 200, ask("GET", path).StatusCode, path)
			}
			require.Equal(t, test.add, ask("POST", "/v1/queues/q/jobs").StatusCode)
			if test.get != 0 {
				res := ask("POST", "/v1/queues/q/jobs:get?wait=60")
				require.Equal(t, test.get, res.StatusCode)
				require.Equal(t, "5", res.Header.Get("Retry-After"))
			}
			require.Equal(t, test.held, l.counts()[1])
		})
	}
}

// One connection may have different kinds of requests, one after the other. Each request releases its connection at the
// end. If there are almost too many connections, the connection is closed after the reply.
func TestHTTPRequestsReleaseConnections(t *testing.T) {
	t.Parallel()
	l, url := startSmallServer(t)
	open := func() net.Conn {
		nc, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
		require.NoError(t, err)
		t.Cleanup(func() { _ = nc.Close() })
		return nc
	}
	client := http.Client{Timeout: waitFor, Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	for _, path := range []string{"/healthz", "/v1/nodes", "/metrics", "/v1/nodes"} {
		res, err := client.Get(url + path)
		require.NoError(t, err)
		require.NoError(t, res.Body.Close())
		require.False(t, res.Close, path)
	}
	require.Eventually(t, func() bool { return l.counts() == [3]int{1, 0, 0} }, waitFor, time.Millisecond, "one connection for all")

	poll := open()
	_, err := io.WriteString(poll, "POST /v1/queues/q/jobs:get?wait=60 HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 0\r\n\r\n")
	require.NoError(t, err)
	require.Eventually(t, func() bool { return l.counts() == [3]int{2, 1, 1} }, waitFor, time.Millisecond)
	require.NoError(t, poll.Close())
	require.Eventually(t, func() bool { return l.counts() == [3]int{1, 0, 0} }, waitFor, time.Millisecond)

	for range l.max {
		open()
	}
	require.Eventually(t, func() bool { return l.counts()[0] == l.max }, waitFor, time.Millisecond)
	res, err := client.Get(url + "/v1/nodes")
	require.NoError(t, err)
	require.NoError(t, res.Body.Close())
	require.True(t, res.Close)
}

// A connection that was hijacked counts until its request has ended. CloseHijacked closes it.
func TestHijackedConnectionsCount(t *testing.T) {
	t.Parallel()
	l := NewConns(0, reservedFiles)
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		nc, _, err := http.NewResponseController(w).Hijack()
		if err == nil {
			_, _ = io.Copy(io.Discard, nc)
		}
	}))
	l.Attach(s.Config)
	s.Start()
	t.Cleanup(s.Close)
	open := func() net.Conn {
		nc, err := net.Dial("tcp", s.Listener.Addr().String())
		require.NoError(t, err)
		t.Cleanup(func() { _ = nc.Close() })
		_, err = io.WriteString(nc, "GET /ws/q HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
		require.NoError(t, err)
		return nc
	}
	has := func(n int) {
		require.Eventually(t, func() bool { return l.counts() == [3]int{n, n, n} }, waitFor, time.Millisecond)
	}
	first := open()
	open()
	has(2)
	require.NoError(t, first.Close())
	has(1)
	l.CloseHijacked()
	has(0)

	late := open()
	require.NoError(t, late.SetReadDeadline(time.Now().Add(waitFor)))
	_, err := late.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF, "a connection that is hijacked afterwards is closed too")
}

// HTTP connections may use half of the files that the process may open. Without such a limit, 2,048 long polls are
// possible.
func TestHTTPConnectionLimit(t *testing.T) {
	t.Parallel()
	for files, want := range map[int]int{0: 2560, 1 << 20: 2560, 1024: 480, 100: 32} {
		require.Equal(t, want, NewConns(files, reservedFiles).max, files)
	}
	require.Equal(t, 2048, httpConnections*8/10)
}
