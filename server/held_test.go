package server_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// When a connection ends, its held jobs are queued again at once, and no try is used up. Jobs that are done, given back
// or delivered again are not touched.
func TestHeldJobsReturn(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t)
	other := s.Dial(t)
	for _, waits := range []bool{false, true} {
		worker := s.Dial(t)
		if waits {
			worker.Send("GETJOB HELD FROM q\r\n")
			servertest.Until(t, "the worker waits", 5*time.Second, func() bool { return other.Info("clients", "blocked_clients") == "1" })
		}
		id := other.Job("q", "work", "MAXTRIES", "1")
		if waits {
			require.Contains(t, worker.Raw(), id)
		} else {
			require.Contains(t, worker.Do("GETJOB", "HELD", "FROM", "q"), id)
		}
		done, plain := other.Job("q", "done"), other.Job("q", "plain")
		require.Contains(t, worker.Do("GETJOB", "HELD", "COUNT", "1", "FROM", "q"), done)
		require.Contains(t, worker.Do("GETJOB", "FROM", "q"), plain)
		require.Equal(t, ":1\r\n", other.Do("ACKJOB", done))
		require.NoError(t, worker.Conn.Close())
		require.Contains(t, other.Do("GETJOB", "TIMEOUT", "5000", "FROM", "q"), id)
		require.Contains(t, other.Do("SHOW", id, "FULL"), "$5\r\ntries\r\n:0\r\n")
		require.Equal(t, "*-1\r\n", other.Do("GETJOB", "NOHANG", "FROM", "q"))
		require.Contains(t, other.Do("SHOW", plain), "active")
		require.Equal(t, ":2\r\n", other.Do("ACKJOB", id, plain))
	}
}

// A worker that is silent for longer than timeout keeps its held jobs. When they are done, it is closed.
func TestTimeoutWithHeldJobs(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t)
	c, worker := s.Dial(t), s.Dial(t)
	id := c.Job("q", "work")
	require.Contains(t, worker.Do("GETJOB", "HELD", "FROM", "q"), id)
	silent := s.Dial(t)
	require.Equal(t, "+PONG\r\n", silent.Do("PING"))
	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "timeout", "1"))
	closed := func(client *servertest.Client) {
		require.NoError(t, client.Conn.SetReadDeadline(time.Now().Add(10*time.Second)))
		_, err := io.ReadAll(client.Conn)
		require.NoError(t, err)
	}
	closed(silent)
	c = s.Dial(t)
	require.Contains(t, c.Do("SHOW", id), "active")
	require.Equal(t, ":1\r\n", c.Do("ACKJOB", id))
	closed(worker)
}

// Over HTTP, the answer stays open as long as the client holds its jobs.
func TestHeldJobsOverHTTP(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t, "--http-port", "any")
	c := s.Dial(t)
	id := c.Job("q", "work")
	ctx, hangUp := context.WithCancel(t.Context())
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://127.0.0.1:"+c.Info("server", "http_port")+"/v1/queues/q/jobs:get?held=true", http.NoBody)
	require.NoError(t, err)
	answer, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer answer.Body.Close()
	first := make([]byte, 1000)
	n, err := answer.Body.Read(first)
	require.NoError(t, err)
	require.True(t, strings.Contains(string(first[:n]), id))
	require.Contains(t, c.Do("SHOW", id), "active")
	hangUp()
	_, err = io.ReadAll(answer.Body)
	require.Error(t, err)
	require.Contains(t, c.Do("GETJOB", "TIMEOUT", "5000", "FROM", "q"), id)

	// The answer ends when the broker stops.
	c.Job("q", "more work")
	answer, err = http.DefaultClient.Do(req.WithContext(t.Context()))
	require.NoError(t, err)
	defer answer.Body.Close()
	began := time.Now()
	s.Stop(t)
	require.Less(t, time.Since(began), 5*time.Second)
	_, err = io.ReadAll(answer.Body)
	require.NoError(t, err)
}

// A job that kills each of its workers waits from its fourth return on, and still uses up no try.
func TestHeldJobThatKillsItsWorkers(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t)
	c := s.Dial(t)
	id := c.Job("q", "poison", "MAXTRIES", "1")
	var tokens []int64
	for range 5 {
		worker := s.Dial(t)
		job := servertest.Decode(t, worker.Do("GETJOB", "HELD", "WITHTOKEN", "WITHTRIES", "FROM", "q")).([]any)[0].([]any)
		require.Equal(t, []any{id, int64(0)}, []any{job[1], job[6]})
		tokens = append(tokens, job[4].(int64))
		require.NoError(t, worker.Conn.Close())
	}
	require.GreaterOrEqual(t, tokens[4]-tokens[3], int64(990), "a token is the time of its delivery in milliseconds")
}

// A held job that its worker has given back with a delay keeps that delay when the connection ends.
func TestHeldJobKeepsItsDelay(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t)
	c, worker := s.Dial(t), s.Dial(t)
	postponed, kept := c.Job("q", "postponed"), c.Job("q", "kept")
	worker.Do("GETJOB", "HELD", "COUNT", "2", "FROM", "q")
	worker.Do("NACK", postponed, "DELAY", "600")
	require.NoError(t, worker.Conn.Close())
	require.Contains(t, c.Do("GETJOB", "FROM", "q"), kept)
	require.Equal(t, ":0\r\n", c.Do("QLEN", "q"))
}
