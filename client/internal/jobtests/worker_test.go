package jobtests

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/disqotest"
	"github.com/disqo/disqo/server/tests/servertest"
)

func connect(t *testing.T, addrs ...string) *client.Client {
	t.Helper()
	return connectWith(t, redis.UniversalOptions{Addrs: addrs})
}

// start runs a worker. The function that it returns stops the worker and waits for it.
func start(t *testing.T, w client.Worker) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- w.Run(ctx) }()
	stopped := false
	stop = func() {
		cancel()
		if !stopped {
			stopped = true
			require.NoError(t, <-done)
		}
	}
	t.Cleanup(stop)
	return stop
}

// next waits for the next value of a channel.
func next[T any](t *testing.T, c <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-c:
	case <-time.After(testTimeout):
		t.Fatal("nothing came")
	}
	return value
}

func TestWorker(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	c := connect(t, srv.Addr)
	ctx := t.Context()
	for i := range 100 {
		_, err := c.Add(ctx, "mail", fmt.Append(nil, i))
		require.NoError(t, err)
	}
	bad, err := c.Add(ctx, "mail", []byte("bad"), client.MaxTries(2))
	require.NoError(t, err)
	worse, err := c.Add(ctx, "mail", []byte("worse"), client.Priority(0), client.TTL(time.Hour))
	require.NoError(t, err)
	var ok, failed atomic.Int32
	stop := start(t, client.Worker{Client: c, Queues: []string{"urgent", "mail"}, Handlers: 10, Handle: func(_ context.Context, j *client.Job) error {
		switch string(j.Body) {
		case "bad":
			failed.Add(1)
			panic("no recipient")
		case "worse":
			return client.Bury(errors.New("no such task"))
		}
		ok.Add(1)
		return nil
	}})
	d := srv.Dial(t)
	servertest.Until(t, "all jobs are done", servertest.Timeout, func() bool {
		return d.Info("jobs", "registered_jobs") == "2" && strings.Contains(d.Do("SHOW", bad), "dead")
	})
	stop()
	require.EqualValues(t, 100, ok.Load())
	require.EqualValues(t, 2, failed.Load())
	require.Contains(t, d.Do("SHOW", bad, "FULL"), "panic: no recipient")
	require.Contains(t, d.Do("SHOW", worse, "FULL"), "no such task")
}

// No node answers in the first second of a job. Its lease is renewed when one does.
func TestLeaseAfterAnEarlyOutage(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	var beats atomic.Int32
	c := client.New(&redis.UniversalOptions{Addrs: []string{srv.Addr}, Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return failingConn{conn, func(b []byte) bool { return bytes.Contains(b, []byte("WORKING")) && beats.Add(1) <= 5 }}, err
	}})
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	_, err := c.Add(t.Context(), "q", nil)
	require.NoError(t, err)
	start(t, client.Worker{Client: c, Queues: []string{"q"}, Handle: func(context.Context, *client.Job) error {
		<-t.Context().Done()
		return nil
	}})
	servertest.Until(t, "a WORKING is sent", testTimeout, func() bool { return beats.Load() > 5 })
}

// failingConn does not send the requests that fails picks.
type failingConn struct {
	net.Conn
	fails func(request []byte) bool
}

func (c failingConn) Write(b []byte) (int, error) {
	if c.fails(b) {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(b)
}

// A postponed job comes again later. It has as many tries left as before.
func TestPostpone(t *testing.T) {
	t.Parallel()
	b := disqotest.Start(t)
	c := b.Client(t)
	_, err := c.Add(t.Context(), "q", nil, client.MaxTries(1))
	require.NoError(t, err)
	var runs atomic.Int32
	tries := make(chan int, 4)
	start(t, client.Worker{Client: c, Queues: []string{"q"}, Handle: func(context.Context, *client.Job) error {
		if runs.Add(1) <= 3 {
			return client.Postpone(time.Hour)
		}
		return nil
	}, Done: func(j *client.Job, _ time.Duration, _ error) { tries <- j.Tries }})
	for range 3 {
		require.Zero(t, next(t, tries))
		b.Advance(time.Hour)
	}
	require.Zero(t, next(t, tries))
}

// The context of a handler ends when another worker gets its job, and the job is left to that one.
func TestLostLease(t *testing.T) {
	t.Parallel()
	srv := servertest.StartManual(t)
	c := connect(t, srv.Addr)
	id, err := c.Add(t.Context(), "q", nil, client.Retry(time.Minute))
	require.NoError(t, err)
	running, stop := context.WithCancel(t.Context())
	defer stop()
	var cause, outcome error
	w := client.Worker{Client: c, Queues: []string{"q"}}
	w.Done = func(_ *client.Job, _ time.Duration, err error) { outcome = err }
	w.Handle = func(ctx context.Context, _ *client.Job) error {
		stop() // so the worker asks for no other job
		<-ctx.Done()
		cause = context.Cause(ctx)
		return nil
	}
	stopped := make(chan error, 1)
	go func() { stopped <- w.Run(running) }()
	<-running.Done()
	d := srv.Dial(t)
	other := srv.Dial(t)
	other.Send("GETJOB WITHTOKEN FROM q\r\n")
	servertest.Until(t, "the other consumer waits", servertest.Timeout, func() bool { return d.Info("clients", "blocked_clients") == "1" })
	require.Equal(t, ":1\r\n", d.Do("ENQUEUE", id))
	require.Contains(t, other.Raw(), id)
	require.NoError(t, <-stopped)
	require.ErrorIs(t, cause, client.ErrLeaseLost)
	require.Contains(t, d.Do("SHOW", id), id, "a handler that gives up must not remove the job")
	require.ErrorIs(t, outcome, client.ErrLeaseLost)
}
