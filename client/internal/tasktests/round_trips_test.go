package tasktests

import (
	"context"
	"net"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/task"
)

type countingConn struct {
	net.Conn
	writes *atomic.Int64
}

func (c countingConn) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(b)
}

// A task takes one round trip to enqueue, and one in a busy worker.
func TestRoundTrips(t *testing.T) {
	const tasks = 200
	const besides = tasks / 4 // for connecting, and for what a slow machine makes due
	s := newShop(t)
	var writes, done atomic.Int64
	s.Client = client.New(&redis.UniversalOptions{Addrs: []string{s.broker.Addr}, Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return countingConn{conn, &writes}, err
	}})
	t.Cleanup(func() { require.NoError(t, s.Client.Close()) })
	empty := task.New[item]("empty")
	empty.Register(s.App, func(context.Context, item) error {
		done.Add(1)
		return nil
	})
	for i := range tasks {
		s.enqueue(empty, i)
	}
	require.Less(t, writes.Swap(0), int64(tasks+besides))
	w := s.Worker()
	w.Handlers = 1
	s.start(w)
	s.until("all tasks have run", func() bool { return done.Load() == tasks })
	require.Less(t, writes.Load(), int64(tasks+besides))
}
