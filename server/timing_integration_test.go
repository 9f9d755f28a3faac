//go:build integration

package server_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestClientPauseDelaysAllClients(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	c, other := srv.Dial(t), srv.Dial(t)
	require.Equal(t, pong, other.Do("PING"))
	start := time.Now()
	require.Equal(t, ok, c.Do("CLIENT", "PAUSE", "600"))
	late := srv.Dial(t)
	late.Send(bulks("ADDJOB", "q", "x", "0") + bulks("PING"))
	require.Equal(t, pong, other.Do("PING"))
	require.GreaterOrEqual(t, time.Since(start), 599*time.Millisecond)
	require.Regexp(t, `^\+D-`, late.Raw())
	require.Equal(t, pong, late.Raw())
	require.Equal(t, "-ERR timeout is not an integer or out of range\r\n", c.Do("CLIENT", "PAUSE", "x"))
	require.Equal(t, "-ERR timeout is negative\r\n", c.Do("CLIENT", "PAUSE", "-1"))
	require.Equal(t, ok, c.Do("CLIENT", "PAUSE", "600000"), "CLIENT PAUSE itself replies at once")
}

func TestConfigSetTimeoutClosesIdleClientsOnly(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	idle, blocked, monitor, c := srv.Dial(t), srv.Dial(t), srv.Dial(t), srv.Dial(t)
	since := time.Now()
	require.Equal(t, pong, idle.Do("PING"))
	blocked.Send(bulks("GETJOB", "FROM", "q"))
	require.Equal(t, ok, monitor.Do("MONITOR"))
	blockedClients(t, c, 1)
	require.Equal(t, ok, c.Do("CONFIG", "SET", "timeout", "1"), "the client has been idle since before timeout was set")
	eventually(t, "the idle client is gone", func() bool { return c.Info("clients", "connected_clients") == "3" })
	require.Greater(t, time.Since(since), 998*time.Millisecond)
	for {
		line := monitor.Raw()
		if strings.Contains(line, `"INFO"`) {
			break
		}
	}
	id := c.Job("q", "x")
	require.Equal(t, "*1\r\n"+bulks("q", id, "x"), blocked.Raw())
	idle.Closed()
}

func TestSlowMonitorIsClosed(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t, "--client-output-buffer-limit", "normal 64kb 0 0", "--client-write-timeout", "1")
	c, monitor := srv.Dial(t), srv.Dial(t)
	require.NoError(t, monitor.Conn.(*net.TCPConn).SetReadBuffer(4096))
	require.Equal(t, ok, monitor.Do("MONITOR"))
	word := strings.Repeat("x", 1000)
	batch := strings.Repeat(bulks("ECHO", word), 50)
	for end := time.Now().Add(waitLimit); ; {
		sent := time.Now()
		c.Send(batch)
		for range 50 {
			require.Equal(t, bulk(word), c.Raw())
		}
		require.Less(t, time.Since(sent), 5*time.Second, "a slow monitor must not delay other clients")
		if c.Info("clients", "connected_clients") == "1" {
			return
		}
		require.True(t, time.Now().Before(end), "the monitor is still there")
	}
}

func TestSlowlogDoesNotCountWaiting(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t, "--slowlog-log-slower-than", "800000")
	c := srv.Dial(t)
	require.Equal(t, nullArray, c.Do("GETJOB", "TIMEOUT", "900", "FROM", "q"))
	require.Equal(t, ":0\r\n", c.Do("SLOWLOG", "LEN"))
}

func TestDebugSleepDelaysOnlyItsClient(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	c, other := srv.Dial(t), srv.Dial(t)
	start := time.Now()
	c.Send(bulks("DEBUG", "SLEEP", "1.2") + bulks("PING"))
	require.Equal(t, ok, c.Raw())
	require.Equal(t, pong, c.Raw())
	require.GreaterOrEqual(t, time.Since(start), 1199*time.Millisecond)
	require.Equal(t, ok, c.Do("DEBUG", "SLEEP", "600"))
	require.Equal(t, pong, other.Do("PING"), "DEBUG SLEEP must not delay other clients")
}

// A client may send a whole pipeline before it reads a reply. It gets all its jobs, even if it reads nothing for longer
// than client-write-timeout.
func TestConsumerMaySendBeforeItReads(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t, "--client-write-timeout", "1")
	c, body := srv.Dial(t), strings.Repeat("x", 1<<20)
	const n = 8
	for range n {
		c.Job("q", body)
	}
	c.Send(strings.Repeat(bulks("GETJOB", "FROM", "q"), n))
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	sent := 0
	for begun := time.Now(); time.Since(begun) < 2*time.Second; <-tick.C {
		c.Send(bulks("PING"))
		sent++
	}
	for range n {
		require.Contains(t, c.Raw(), body)
	}
	for range sent {
		require.Equal(t, pong, c.Raw())
	}
}

// GETJOB timeouts are exact, even with many clients. With 50 clients or more, Disque checks timeouts only once a
// second.
func TestGetJobTimeoutsAreExactWithManyClients(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	const n = 200
	late := make([]time.Duration, n)
	var done sync.WaitGroup
	for i := range n {
		c := srv.Dial(t)
		timeout := time.Duration(100+15*i) * time.Millisecond // over three seconds, so a pause of the machine delays few
		done.Go(func() {
			sent := time.Now()
			if _, err := c.Conn.Write([]byte(bulks("GETJOB", "TIMEOUT", fmt.Sprint(timeout.Milliseconds()), "FROM", "q"))); err == nil {
				_, _ = c.Conn.Read(make([]byte, 64))
			}
			late[i] = time.Since(sent) - timeout
		})
	}
	done.Wait()
	slices.Sort(late)
	require.GreaterOrEqual(t, late[0], -2*time.Millisecond, "no timeout is early")
	require.Less(t, late[n/2], 300*time.Millisecond, "%v", late)
}

// The broker process is suspended for longer than timeout. Clients that sent something meanwhile are not idle.
func TestSuspendedBrokerKeepsActiveClients(t *testing.T) {
	t.Parallel()
	p := servertest.Exec(t, "--timeout", "1")
	c := p.Dial(t)
	require.Equal(t, "+PONG\r\n", c.Do("PING"))
	require.NoError(t, p.Cmd.Process.Signal(syscall.SIGSTOP))
	time.AfterFunc(1500*time.Millisecond, func() { _ = p.Cmd.Process.Signal(syscall.SIGCONT) })
	require.Equal(t, "+PONG\r\n", c.Do("PING"))
}

// The broker process is suspended for longer than RETRY. It must read the commands that consumers sent meanwhile before
// it queues their jobs again.
func TestSuspendedBrokerReadsCommandsBeforeRetry(t *testing.T) {
	t.Parallel()
	p := servertest.Exec(t)
	worker, second := p.Dial(t), p.Dial(t)
	id := worker.Job("q", "work", "RETRY", "4")
	require.Contains(t, worker.Do("GETJOB", "FROM", "q"), id)
	second.Send("GETJOB TIMEOUT 6500 FROM q\r\n")
	servertest.Until(t, "the second worker waits", waitLimit, func() bool { return worker.Info("clients", "blocked_clients") == "1" })
	require.NoError(t, p.Cmd.Process.Signal(syscall.SIGSTOP))
	time.AfterFunc(4500*time.Millisecond, func() { _ = p.Cmd.Process.Signal(syscall.SIGCONT) })
	require.Equal(t, ":4\r\n", worker.Do("WORKING", id), "sent while the broker was suspended")
	require.Equal(t, ":1\r\n", worker.Do("ACKJOB", id))
	require.Equal(t, "*-1\r\n", second.Raw())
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
		require.NoError(t, client.Conn.SetReadDeadline(time.Now().Add(waitLimit)))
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
	require.Contains(t, c.Do("GETJOB", "TIMEOUT", "25000", "FROM", "q"), id)

	// The answer ends when the broker stops.
	c.Job("q", "more work")
	answer, err = http.DefaultClient.Do(req.WithContext(t.Context()))
	require.NoError(t, err)
	defer answer.Body.Close()
	began := time.Now()
	s.Stop(t)
	require.Less(t, time.Since(began), 10*time.Second, "it must not wait for shutdown-timeout")
	_, err = io.ReadAll(answer.Body)
	require.NoError(t, err)
}

// A schedule adds its job each time, also after a restart, until it is deleted.
func TestSchedule(t *testing.T) {
	t.Parallel()
	p := servertest.Exec(t, "--appendonly", "yes")
	c := p.Dial(t)
	require.Equal(t, "+OK\r\n", c.Do("SCHEDULE", "tick", "@every 1s", "q", "body", "0", "TTL", "60", "PRIORITY", "5"))
	for range 2 {
		got := c.Do("GETJOB", "TIMEOUT", "25000", "FROM", "q")
		require.Contains(t, got, "body")
		id := regexp.MustCompile(`D-\S+`).FindString(got)
		require.Contains(t, c.Do("SHOW", id, "FULL"), "schedule tick 20")
		require.Equal(t, ":1\r\n", c.Do("ACKJOB", id))
	}
	require.Contains(t, c.Do("SCHEDULES"), "@every 1s")
	require.Equal(t, 0, p.Terminate(t))
	p = servertest.ExecIn(t, p.Dir, "--appendonly", "yes")
	c = p.Dial(t)
	require.Contains(t, c.Do("GETJOB", "TIMEOUT", "25000", "FROM", "q"), "body")
	require.Equal(t, ":1\r\n", c.Do("UNSCHEDULE", "tick"))
	require.Equal(t, ":0\r\n", c.Do("UNSCHEDULE", "tick"))
	require.Equal(t, "*0\r\n", c.Do("SCHEDULES"))
	c.Do("QPURGE", "q")
	require.Equal(t, "*-1\r\n", c.Do("GETJOB", "TIMEOUT", "2100", "FROM", "q"))
}
