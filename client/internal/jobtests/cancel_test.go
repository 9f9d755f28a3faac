package jobtests

import (
	"context"
	"io"
	"log/slog"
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

// losingReply returns a client whose connection breaks once, in place of the reply to a command with this word.
func losingReply(t *testing.T, addr, word string) *client.Client {
	var lost atomic.Bool
	c := connectWith(t, redis.UniversalOptions{Addrs: []string{addr}, Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return losingConn{conn, func(request string) bool { return strings.Contains(request, word) && !lost.Swap(true) }}, err
	}})
	c.Log = slog.New(slog.DiscardHandler)
	return c
}

type losingConn struct {
	net.Conn
	loses func(request string) bool
}

func (c losingConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if err == nil && c.loses(string(b)) {
		_, _ = c.Conn.Read(make([]byte, 1)) // the command has been executed
		return n, io.ErrUnexpectedEOF
	}
	return n, err
}

// The handler's context ends, and the worker logs no error.
func TestCancelRunningJob(t *testing.T) {
	t.Parallel()
	c := disqotest.Start(t).Client(t)
	var log servertest.Log
	c.Log = slog.New(slog.NewTextHandler(&log, nil))
	id := add(t, c, "q", client.Retry(time.Hour))
	var cancelled bool
	var err, cause error
	next(t, ended(t, c, func(ctx context.Context, j *client.Job) error {
		cancelled, err = c.Cancel(t.Context(), j.ID)
		<-ctx.Done()
		cause = context.Cause(ctx)
		return cause
	}))
	require.NoError(t, err)
	require.True(t, cancelled)
	require.ErrorIs(t, cause, client.ErrLeaseLost)
	require.Equal(t, client.Gone, waitResult(t, c, id).Status)
	require.False(t, log.Has("level=ERROR"), log.String())
}

// The repetition finds no job, which does not mean that the job had finished.
func TestCancelWithLostReply(t *testing.T) {
	t.Parallel()
	c := losingReply(t, disqotest.Start(t).Addr, "DELJOB")
	_, err := c.Cancel(t.Context(), add(t, c, "q"))
	require.ErrorIs(t, err, client.ErrUnanswered)
}

// A job is replaced between the lookup and the cancellation. Its successor is cancelled.
func TestCancelKeyDuringReplace(t *testing.T) {
	t.Parallel()
	b := disqotest.Start(t)
	other := b.Client(t)
	var replaced atomic.Bool
	c := refusing(t, b.Addr, func(request string) string {
		if strings.Contains(request, "DELJOB") && !replaced.Swap(true) {
			add(t, other, "q", client.Replace("k"))
		}
		return ""
	})
	add(t, c, "q", client.Replace("k"))
	cancelled, err := c.CancelKey(t.Context(), "q", "k")
	require.NoError(t, err)
	require.True(t, cancelled)
	id, err := c.Find(t.Context(), "q", "k")
	require.NoError(t, err)
	require.Empty(t, id)
}

func TestCancelOfMalformedID(t *testing.T) {
	t.Parallel()
	_, err := connect(t, servertest.Start(t).Addr).Cancel(t.Context(), "x")
	require.ErrorContains(t, err, "BADID")
}

// Two nodes have each taken the key before they met, as in a partition.
func TestKeyOfSeveralJobs(t *testing.T) {
	t.Parallel()
	older := servertest.Start(t)
	newer := servertest.Start(t)
	c := connect(t, older.Addr)
	other := connect(t, newer.Addr)
	created := show(t, c, add(t, c, "q", client.Unique("k", 0)))["ctime"].(int64)
	var newest string
	servertest.Until(t, "the second job is newer", testTimeout, func() bool {
		newest = add(t, other, "q", client.Unique("k", 0), client.Delay(time.Hour))
		if show(t, other, newest)["ctime"].(int64) > created {
			return true
		}
		_, err := other.Cancel(t.Context(), newest)
		require.NoError(t, err)
		return false
	})
	servertest.Join(t, older, newer)

	id, err := c.Find(t.Context(), "q", "k")
	require.NoError(t, err)
	require.Equal(t, newest, id)
	cancelled, err := c.CancelKey(t.Context(), "q", "k")
	require.NoError(t, err)
	require.True(t, cancelled)
	id, err = other.Find(t.Context(), "q", "k")
	require.NoError(t, err)
	require.Empty(t, id)
}

// While a node is stopped, a job that the others have is found and cancelled, and a key without a job is no error.
func TestKeyWhileNodeIsDown(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 3)
	c := connect(t, nodes[0].Addr)
	id := add(t, c, "q", client.Replace("k"))
	nodes[2].Stop(t)
	found, err := c.Find(t.Context(), "q", "k")
	require.NoError(t, err)
	require.Equal(t, id, found)
	cancelled, err := c.CancelKey(t.Context(), "q", "k")
	require.NoError(t, err)
	require.True(t, cancelled)
	found, err = c.Find(t.Context(), "q", "other")
	require.NoError(t, err)
	require.Empty(t, found)
}
