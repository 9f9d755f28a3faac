//go:build integration

package server_test

import (
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"time"

	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/server"
	"github.com/disqo/disqo/server/tests/servertest"
)

// The time that a command waits for the disk does not count against the client that has to read its reply.
func TestSlowCommandKeepsItsClient(t *testing.T) {
	t.Parallel()
	disk := memfs.New()
	srv := servertest.StartWith(t, func(o *server.Options) { o.LogFS = disk },
		"--appendonly", "yes", "--appendfsync", "always", "--client-write-timeout", "3", "--cluster-node-timeout", "120000")
	c := srv.Dial(t)
	other := srv.Dial(t)
	const jobs = 100
	for range jobs {
		c.Job("q", strings.Repeat("x", 64<<10))
	}
	healed := make(chan struct{})
	heal := sync.OnceFunc(func() { close(healed) })
	disk.OnOp(func(op memfs.Op) error {
		if op.Kind == memfs.Sync {
			<-healed
		}
		return nil
	})
	t.Cleanup(heal)
	c.Send("ADDJOB log waits 0\r\nGETJOB COUNT 100 FROM q\r\n")
	other.Do("GETJOB", "TIMEOUT", "3500", "FROM", "empty")
	heal()
	other.Do("GETJOB", "TIMEOUT", "100", "FROM", "empty") // the reply fills the socket meanwhile
	servertest.JobID(t, c.Raw())
	require.Equal(t, jobs, len(servertest.Decode(t, c.Raw()).([]any)))
}

// If a client reads a job by RestMQ slowly while the node stops, it gets the whole job, and the job does not come
// again.
func TestStopWhileAnElementIsRead(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	directives := []string{"--dir", dir, "--appendonly", "yes", "--http-port", "any", "--max-job-size", "64mb"}
	s := servertest.Start(t, directives...)
	c := s.Dial(t)
	c.Job("q", strings.Repeat("x", 32<<20), "RETRY", "1")
	nc, err := net.Dial("tcp", "127.0.0.1:"+c.Info("server", "http_port"))
	require.NoError(t, err)
	defer func() { _ = nc.Close() }()
	_, err = nc.Write([]byte("GET /q/q HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n"))
	require.NoError(t, err)
	one := make([]byte, 1)
	_, err = io.ReadFull(nc, one)
	require.NoError(t, err)
	s.Broker.Shutdown()
	c.Closed()
	_, err = io.Copy(io.Discard, nc)
	require.NoError(t, err)
	s.Stop(t)
	c = servertest.Start(t, directives...).Dial(t)
	require.Equal(t, "0", c.Info("jobs", "registered_jobs"))
}

func TestSlowMonitorIsClosed(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t, "--client-output-buffer-limit", "normal 64kb 0 0", "--client-write-timeout", "1")
	c := srv.Dial(t)
	monitor := srv.Dial(t)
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

// A client may send a whole pipeline before it reads a reply. It gets all its jobs, even if it reads nothing for longer
// than client-write-timeout.
func TestConsumerMaySendBeforeItReads(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t, "--client-write-timeout", "1")
	c := srv.Dial(t)
	body := strings.Repeat("x", 1<<20)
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
