package server_test

import (
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// A worker may send a command for its job after its lease has expired, when another worker has the job. Such a command
// must not change the lease of the other worker.
func TestCommandsAfterLeaseExpiryChangeNothing(t *testing.T) {
	t.Parallel()
	for name, late := range map[string]func(c *servertest.Client, id string) string{
		"NACK":            func(c *servertest.Client, id string) string { return c.Do("NACK", id) },
		"NACK with DELAY": func(c *servertest.Client, id string) string { return c.Do("NACK", id, "DELAY", "1000") },
		"BURY":            func(c *servertest.Client, id string) string { return c.Do("BURY", id) },
		"WORKING":         func(c *servertest.Client, id string) string { return c.Do("WORKING", id) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := servertest.StartManual(t)
			first := s.Dial(t)
			second := s.Dial(t)
			other := s.Dial(t)
			id := first.Job(name, "work", "RETRY", "2", "MAXTRIES", "3")
			require.Contains(t, first.Do("GETJOB", "FROM", name), id)
			s.Advance(5 * time.Second) // the lease and the back-off
			require.Contains(t, second.Do("GETJOB", "NOHANG", "FROM", name), id)
			require.Equal(t, ":0\r\n", late(first, id))
			require.Equal(t, "*-1\r\n", other.Do("GETJOB", "NOHANG", "FROM", name))
			require.Contains(t, other.Do("SHOW", id, "FULL"), "$5\r\ntries\r\n:1\r\n")
			require.Equal(t, ":1\r\n", second.Do("NACK", id), "the worker that has the job may return it")
			require.Contains(t, other.Do("SHOW", id, "FULL"), "$5\r\ntries\r\n:2\r\n")
			require.Equal(t, ":1\r\n", other.Do("ACKJOB", id), "any client may acknowledge the job")
		})
	}
}

// Workers that share connections may send NACK on any of them, even on one that had received the same job earlier. Such
// a NACK is not late, because the earlier delivery ended with a NACK.
func TestNackOnSharedConnections(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t)
	a := s.Dial(t)
	b := s.Dial(t)
	id := a.Job("q", "work", "RETRY", "60")
	for range 20 {
		require.Contains(t, a.Do("GETJOB", "FROM", "q"), id)
		require.Equal(t, ":1\r\n", b.Do("NACK", id, "DELAY", "0"))
		require.Contains(t, b.Do("GETJOB", "FROM", "q"), id)
		require.Equal(t, ":1\r\n", a.Do("NACK", id, "DELAY", "0"))
	}
}

// Over HTTP, too, a NACK after the lease has expired changes nothing. Each worker keeps its own connection.
func TestNackAfterLeaseExpiryOverHTTP(t *testing.T) {
	t.Parallel()
	s := servertest.StartManual(t, "--http-port", "any")
	c := s.Dial(t)
	base := "http://127.0.0.1:" + c.Info("server", "http_port")
	worker := func() func(path string) string {
		client := &http.Client{Transport: &http.Transport{MaxConnsPerHost: 1}}
		t.Cleanup(client.CloseIdleConnections)
		return func(path string) string {
			res, err := client.Post(base+path, "", nil)
			require.NoError(t, err)
			body, err := io.ReadAll(res.Body)
			require.NoError(t, err)
			require.NoError(t, res.Body.Close())
			return string(body)
		}
	}
	first := worker()
	second := worker()
	id := c.Job("q", "work", "RETRY", "2", "MAXTRIES", "3")
	require.Contains(t, first("/v1/queues/q/jobs:get"), id)
	s.Advance(5 * time.Second) // the lease and the back-off
	require.Contains(t, second("/v1/queues/q/jobs:get"), id)
	first("/v1/jobs/" + id + ":nack")
	require.Equal(t, "*-1\r\n", c.Do("GETJOB", "NOHANG", "FROM", "q"))
	second("/v1/jobs/" + id + ":nack?delay=0")
	require.Contains(t, c.Do("GETJOB", "NOHANG", "FROM", "q"), id)
}
