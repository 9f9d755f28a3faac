package jobtests

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/server/tests/servertest"
)

const callers = 32

// watching returns a client that calls see before each write.
func watching(t *testing.T, addr string, see func(write string)) *client.Client {
	return refusing(t, addr, func(write string) string {
		see(write)
		return ""
	})
}

// untilShared calls call in many goroutines, until shared is true.
func untilShared(t *testing.T, shared *atomic.Bool, call func(caller, round int)) {
	var running sync.WaitGroup
	end := time.Now().Add(testTimeout)
	for caller := range callers {
		running.Go(func() {
			for round := 0; !shared.Load() && time.Now().Before(end); round++ {
				call(caller, round)
			}
		})
	}
	running.Wait()
	require.True(t, shared.Load(), "no write was shared")
}

// Each caller gets its own reply. Adds that may take different times share no write.
func TestConcurrentAddsShareWrites(t *testing.T) {
	t.Parallel()
	var shared atomic.Bool
	c := watching(t, servertest.Start(t).Addr, func(write string) {
		adds := strings.Count(write, "ADDJOB")
		for _, word := range []string{"other", "SYNC", "UNIQUE"} {
			assert.Contains(t, []int{0, adds}, strings.Count(write, word), "%q", write)
		}
		if strings.Contains(write, "MAXLEN") && strings.Count(write, "MAXLEN") < adds {
			shared.Store(true)
		}
	})
	add(t, c, "q")
	untilShared(t, &shared, func(caller, round int) {
		body := fmt.Sprint(caller, " ", round)
		queue := "q"
		var options []client.Option
		switch caller {
		case 0, 1, 2, 3:
			_, err := c.Add(t.Context(), queue, []byte(body), client.MaxLen(1))
			assert.ErrorIs(t, err, client.ErrMaxLen)
			return
		case 4:
			queue = "other"
		case 5:
			options = append(options, client.Sync(1))
		case 6:
			options = append(options, client.Unique(body, 0))
		}
		id, err := c.Add(t.Context(), queue, []byte(body), options...)
		if assert.NoError(t, err) && round%8 == 0 {
			assert.Equal(t, body, show(t, c, id)["body"])
		}
	})
}

// stall starts adds whose writes hang until the returned function is called. It returns when all of them are under way.
func stall(t *testing.T, addr string, ctxOf func(caller int) context.Context) (c *client.Client, errs chan error, resume func()) {
	gate := make(chan struct{})
	resume = sync.OnceFunc(func() { close(gate) })
	var stalled atomic.Int64
	c = watching(t, addr, func(write string) {
		if n := strings.Count(write, "slow"); n > 0 {
			stalled.Add(int64(n))
			<-gate
		}
	})
	t.Cleanup(resume)
	errs = make(chan error, callers)
	for caller := range callers {
		go func() {
			_, err := c.Add(ctxOf(caller), "q", []byte("slow"), client.Timeout(testTimeout))
			errs <- err
		}()
	}
	servertest.Until(t, "all adds are under way", testTimeout, func() bool { return stalled.Load() == callers })
	return c, errs, resume
}

func TestSlowAddsHoldUpNoLaterOne(t *testing.T) {
	t.Parallel()
	c, errs, resume := stall(t, servertest.Start(t).Addr, func(int) context.Context { return t.Context() })
	add(t, c, "q", client.Timeout(testTimeout))
	require.Empty(t, errs)
	resume()
	for range callers {
		require.NoError(t, next(t, errs))
	}
}

// A caller that is cancelled after its add has left still learns the outcome, and does not cancel the adds of others.
func TestCancelledAddInSharedWrite(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	cancelled, cancel := context.WithCancel(t.Context())
	_, errs, resume := stall(t, srv.Addr, func(caller int) context.Context { return []context.Context{cancelled, t.Context()}[caller%2] })
	cancel()
	resume()
	for range callers {
		require.NoError(t, next(t, errs))
	}
	require.Equal(t, fmt.Sprintf(":%d\r\n", callers), srv.Dial(t).Do("QLEN", "q"))
}

// goodbyeConn plays a node whose announcement of its stop crosses the next ADDJOB.
type goodbyeConn struct {
	net.Conn
	stops *atomic.Bool
}

func (c goodbyeConn) Write(b []byte) (int, error) {
	if strings.Contains(string(b), "ADDJOB") && c.stops.Swap(false) {
		_, err := c.Conn.Write(servertest.Command("DEBUG", "ERROR", "LEAVING This node is stopping, please connect to a different one"))
		_ = c.Conn.(*net.TCPConn).CloseWrite()
		return len(b), err
	}
	return c.Conn.Write(b)
}

// No job of a write is added after the announcement, so all are repeated without a key, even at the only address.
func TestAddsThatCrossAStop(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	var stops atomic.Bool
	stops.Store(true)
	c := connectWith(t, redis.UniversalOptions{Addrs: []string{srv.Addr}, Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return goodbyeConn{conn, &stops}, err
	}})
	c.NoDiscovery = true
	_, err := c.AddBatch(t.Context(), "q", make([][]byte, 3))
	require.NoError(t, err)
	require.Equal(t, ":3\r\n", srv.Dial(t).Do("QLEN", "q"))
}
