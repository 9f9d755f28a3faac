package jobtests

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/server/tests/servertest"
)

// discovering returns a client that always asks for the other nodes, and a function that waits until it has their current list.
func discovering(t *testing.T, addrs ...string) (c *client.Client, awaitList func()) {
	discoverAlways(t)
	var asked atomic.Int64
	c = connectWith(t, redis.UniversalOptions{Addrs: addrs, Dialer: refusingDialer(func(write string) string {
		if write == string(servertest.Command("HELLO")) {
			asked.Add(1)
		}
		return ""
	})})
	return c, func() {
		before := asked.Load()
		servertest.Until(t, "the client has a new list", testTimeout, func() bool {
			nodeOf(t, c)
			return asked.Load() >= before+2 // it asks again only after it has taken the last reply
		})
	}
}

// A client hears of a node that joins later, so it goes on when the last of the old nodes is gone.
func TestNodeJoinsLater(t *testing.T) {
	old := servertest.Start(t)
	later := servertest.Start(t)
	c, awaitList := discovering(t, old.Addr)
	add := func() {
		_, err := c.Add(t.Context(), "q", nil, client.Replicate(1), client.Repeat())
		require.NoError(t, err)
	}
	add()
	servertest.Join(t, old, later)
	awaitList()
	old.Stop(t)
	add()
}

// The cluster forgets a node, which then runs alone. The client does not use it any more, but a node that the user gave.
func TestNodeIsForgotten(t *testing.T) {
	first := servertest.Start(t)
	forgotten := servertest.Start(t)
	given := servertest.Start(t)
	servertest.Join(t, first, forgotten)
	c, awaitList := discovering(t, first.Addr, given.Addr)
	add := func() error {
		_, err := c.Add(t.Context(), "q", nil, client.Replicate(1), client.Repeat())
		return err
	}
	require.NoError(t, add())
	id, err := connect(t, forgotten.Addr).Do(t.Context(), "CLUSTER", "MYID")
	require.NoError(t, err)
	_, err = c.Do(t.Context(), "CLUSTER", "FORGET", id)
	require.NoError(t, err)
	awaitList()
	first.Stop(t)
	require.NoError(t, add())
	given.Stop(t)
	require.Error(t, add())
}

// If the reply to ADDJOB is lost, Add does not repeat it unless it may.
func TestLostReply(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	proxy := silentProxy(t, srv.Addr)
	c := connect(t, proxy)
	_, err := c.Add(t.Context(), "q", []byte("once"))
	require.ErrorIs(t, err, client.ErrUnanswered)
	d := srv.Dial(t)
	require.Equal(t, ":1\r\n", d.Do("QLEN", "q"))
	c = connect(t, proxy, srv.Addr)
	_, err = c.Add(t.Context(), "q", []byte("twice"), client.Repeat())
	require.NoError(t, err)
	require.Equal(t, ":3\r\n", d.Do("QLEN", "q"))
	id, err := c.Add(t.Context(), "keys", nil, client.Unique("k", time.Minute))
	require.NoError(t, err)
	_, err = c.AddBatch(t.Context(), "keys", [][]byte{nil, nil}, client.Unique("k2", 0))
	require.ErrorContains(t, err, "one job")
	again, err := c.Add(t.Context(), "keys", nil, client.Unique("k", time.Minute))
	require.NoError(t, err)
	require.Equal(t, id, again)
	require.Equal(t, ":1\r\n", d.Do("QLEN", "keys"))
	// go-redis itself repeats commands.
	plain := redis.NewClient(&redis.Options{Addr: proxy})
	defer plain.Close()
	require.Error(t, plain.Do(t.Context(), "ADDJOB", "plain", "b", 0).Err())
	require.Error(t, plain.Do(t.Context(), "ADDJOB", "unique", "b", 0, "UNIQUE", "k", "FOR", 60).Err())
	require.Equal(t, ":4\r\n", d.Do("QLEN", "plain"))
	require.Equal(t, ":1\r\n", d.Do("QLEN", "unique"))
}

// silentProxy passes on requests, and closes the connection instead of the reply to ADDJOB.
func silentProxy(t *testing.T, to string) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	var serving sync.WaitGroup
	t.Cleanup(func() {
		_ = l.Close()
		serving.Wait()
	})
	serving.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			serving.Go(func() {
				defer client.Close()
				server, err := net.Dial("tcp", to)
				if err != nil {
					return
				}
				defer server.Close()
				serving.Go(func() {
					_, _ = io.Copy(server, client)
					_ = server.(*net.TCPConn).CloseWrite()
				})
				b := make([]byte, 4096)
				for {
					n, err := server.Read(b)
					if err != nil || string(b[:min(3, n)]) == "+D-" {
						return
					}
					if _, err := client.Write(b[:n]); err != nil {
						return
					}
				}
			})
		}
	})
	return l.Addr().String()
}

// A worker that stops lets jobs end, and returns what does not end in time. That uses up no try.
func TestStop(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	c := connect(t, srv.Addr)
	started := make(chan struct{})
	finish := make(chan struct{})
	handle := func(ctx context.Context, j *client.Job) error {
		started <- struct{}{}
		if string(j.Body) == "short" {
			<-finish
			return nil
		}
		<-ctx.Done()
		require.ErrorIs(t, context.Cause(ctx), client.ErrStopped)
		return errors.New("interrupted")
	}
	_, err := c.Add(t.Context(), "q", []byte("short"))
	require.NoError(t, err)
	long, err := c.Add(t.Context(), "q", []byte("long"), client.MaxTries(1))
	require.NoError(t, err)
	stop := start(t, client.Worker{Client: c, Queues: []string{"q"}, Handlers: 2, StopTime: 100 * time.Millisecond, Handle: handle})
	<-started
	<-started
	close(finish)
	stop()
	d := srv.Dial(t)
	require.Equal(t, ":1\r\n", d.Do("QLEN", "q"))
	require.Contains(t, d.Do("SHOW", long, "FULL"), "$5\r\ntries\r\n:0\r\n")
}
