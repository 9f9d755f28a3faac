package jobtests

import (
	"context"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/auth"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/server/tests/servertest"
)

// The greeting outlasts several callers. None of them has sent its job, and the next one gets their connection.
func TestShortDeadlinesDoNotEndAnAttempt(t *testing.T) {
	t.Parallel()
	var dials atomic.Int32
	slow, end := context.WithCancel(t.Context())
	defer end()
	dial := refusingDialer(func(string) string {
		<-slow.Done()
		return ""
	})
	o := redis.UniversalOptions{Addrs: []string{servertest.Start(t).Addr}, ReadTimeout: testTimeout}
	o.Dialer = func(ctx context.Context, network, addr string) (net.Conn, error) {
		dials.Add(1)
		return dial(ctx, network, addr)
	}
	c := connectWith(t, o)
	for range 5 {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		_, err := c.Add(ctx, "q", nil)
		cancel()
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NotErrorIs(t, err, client.ErrUnanswered)
	}
	require.LessOrEqual(t, dials.Load(), int32(1))
	end()
	add(t, c, "q")
}

// A call does not fail because of the pause after an attempt that found no node.
func TestCallRightAfterTheNodeIsBack(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	var back atomic.Bool
	c := connectWith(t, redis.UniversalOptions{Dialer: func(ctx context.Context, network, _ string) (net.Conn, error) {
		if !back.Load() {
			return nil, &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
		}
		return new(net.Dialer).DialContext(ctx, network, srv.Addr)
	}})
	for range 6 {
		_, err := c.Add(t.Context(), "q", nil)
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
	}
	back.Store(true)
	add(t, c, "q")
}

// Only the jobs that a full node has refused go to the next one.
func TestBatchGoesPastFullNode(t *testing.T) {
	t.Parallel()
	first := servertest.Start(t, "--maxmemory", "4mb")
	second := servertest.Start(t)
	c := connectWith(t, redis.UniversalOptions{Addrs: []string{first.Addr, second.Addr}})
	bodies := slices.Repeat([][]byte{[]byte(strings.Repeat("x", 100_000))}, 60)
	ids, err := c.AddBatch(t.Context(), "q", bodies)
	require.NoError(t, err)
	require.NotContains(t, ids, "")
	queued := func(srv *servertest.Server) int64 { return servertest.Decode(t, srv.Dial(t).Do("QLEN", "q")).(int64) }
	require.Positive(t, queued(second))
	require.EqualValues(t, len(bodies), queued(first)+queued(second))
}

// A node that was leaving a moment ago is still avoided, but it is the only one with room.
func TestAvoidedNodeTakesTheJobOfAFullOne(t *testing.T) {
	t.Parallel()
	full := servertest.Start(t, "--maxmemory", "4mb")
	other := servertest.Start(t)
	c := connectWith(t, redis.UniversalOptions{Addrs: []string{full.Addr, other.Addr}})
	body := make([]byte, 100_000)
	admin := other.Dial(t)
	admin.Expect("OK", "CLUSTER LEAVING yes")
	servertest.Until(t, "both nodes refuse a job", testTimeout, func() bool {
		_, err := c.Add(t.Context(), "q", body)
		return err != nil
	})
	admin.Expect("OK", "CLUSTER LEAVING no")
	_, err := c.Add(t.Context(), "q", body)
	require.NoError(t, err)
}

// countedLogin is a streaming provider of credentials.
type countedLogin struct{ subscriptions atomic.Int32 }

func (l *countedLogin) Subscribe(auth.CredentialsListener) (auth.Credentials, auth.UnsubscribeFunc, error) {
	l.subscriptions.Add(1)
	return auth.NewBasicCredentials("default", "s3cret"), func() error { return nil }, nil
}

func TestOnlyAttemptsAskForCredentials(t *testing.T) {
	t.Parallel()
	var login countedLogin
	srv := servertest.Start(t, "--requirepass", "s3cret")
	add(t, connectWith(t, redis.UniversalOptions{Addrs: []string{srv.Addr}, StreamingCredentialsProvider: &login}), "q")
	require.EqualValues(t, 1, login.subscriptions.Load())
}

// No option of the pool keeps calls from getting the connection of an attempt.
func TestOddPoolOptions(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	for _, o := range []redis.UniversalOptions{
		{PipelinePoolSize: 2}, {MinIdleConns: 3}, {MaxIdleConns: 1}, {PoolSize: 1}, {PoolFIFO: true}, {ConnMaxIdleTime: 1}, {ConnMaxLifetime: 1},
	} {
		o.Addrs = []string{srv.Addr}
		o.PoolTimeout = testTimeout
		c := connectWith(t, o)
		var callers sync.WaitGroup
		for range 8 {
			callers.Go(func() {
				_, err := c.AddBatch(t.Context(), "q", [][]byte{nil, nil})
				assert.NoError(t, err)
			})
		}
		callers.Wait()
	}
}
