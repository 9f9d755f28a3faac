package client

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

var errHungUp = errors.New("the node has hung up")

// manualConnector is a connector whose attempts end when the test gives them a result.
type manualConnector struct {
	connector
	results chan error
	started atomic.Int32
	answers chan error // of the calls
}

func withConnector(t *testing.T, test func(*testing.T, *manualConnector)) {
	synctest.Test(t, func(t *testing.T) {
		open, cancel := context.WithCancel(t.Context())
		var attempts sync.WaitGroup
		defer attempts.Wait()
		defer cancel()
		c := &manualConnector{results: make(chan error), answers: make(chan error, 100)}
		c.connector = connector{open: open, spawn: attempts.Go, attempt: func(*pool) (bool, error) {
			c.started.Add(1)
			select {
			case err := <-c.results:
				return err == nil, err
			case <-open.Done():
				return false, open.Err()
			}
		}}
		test(t, c)
	})
}

// call lets some calls wait for a pool.
func (c *manualConnector) call(ctx context.Context, p *pool, calls int) {
	for range calls {
		go func() { c.answers <- c.await(ctx, p) }()
	}
	synctest.Wait()
}

func (c *manualConnector) endAttempt(err error) {
	c.results <- err
	if err == nil {
		time.Sleep(headStart)
	}
	synctest.Wait()
}

// pauseAfter lets one attempt fail, and waits for the end of the pause.
func (c *manualConnector) pauseAfter(t *testing.T, err error) time.Duration {
	c.call(t.Context(), nil, 1)
	c.endAttempt(err)
	require.Equal(t, err, <-c.answers)
	skipped, ok := errors.AsType[paused](c.await(t.Context(), nil))
	require.True(t, ok)
	require.ErrorIs(t, skipped, err)
	wait := time.Until(skipped.until)
	time.Sleep(wait)
	return wait
}

func TestPoolsShareOneAttemptAndItsError(t *testing.T) {
	withConnector(t, func(t *testing.T, c *manualConnector) {
		c.call(t.Context(), &pool{}, 20)
		c.call(t.Context(), &pool{}, 20)
		c.endAttempt(errHungUp)
		for range 40 {
			require.Equal(t, errHungUp, <-c.answers)
		}
		require.EqualValues(t, 1, c.started.Load())
	})
}

func TestFourAttemptsAfterASuccess(t *testing.T) {
	withConnector(t, func(t *testing.T, c *manualConnector) {
		c.call(t.Context(), &pool{}, 20)
		c.endAttempt(nil)
		require.Len(t, c.answers, 1)
		require.EqualValues(t, 1+4, c.started.Load())
		for range 4 {
			c.endAttempt(errHungUp)
		}
		time.Sleep(firstConnectPause) // they have counted once
		c.call(t.Context(), &pool{}, 20)
		require.EqualValues(t, 1+4+1, c.started.Load())
	})
}

// The calls that have queued up during a fault do not each need a new connection.
func TestWaitingCallsTakeFreedConnections(t *testing.T) {
	withConnector(t, func(t *testing.T, c *manualConnector) {
		p := &pool{}
		c.call(t.Context(), p, 20)
		for range 20 {
			c.offer(p)
			require.NoError(t, <-c.answers)
		}
		c.endAttempt(nil)
		require.EqualValues(t, 1, c.started.Load())
	})
}

func TestCallsThatHaveLeftCauseNoAttempt(t *testing.T) {
	withConnector(t, func(t *testing.T, c *manualConnector) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		c.call(ctx, &pool{}, 20)
		for range 20 {
			require.Equal(t, unsent, classify(<-c.answers))
		}
		c.endAttempt(nil)
		require.EqualValues(t, 1, c.started.Load())
	})
}

func TestConnectPauses(t *testing.T) {
	withConnector(t, func(t *testing.T, c *manualConnector) {
		expect := func(err error, milliseconds ...time.Duration) {
			for _, ms := range milliseconds {
				longest := ms * time.Millisecond
				require.InDelta(t, longest*3/4, c.pauseAfter(t, err), float64(longest/4))
			}
		}
		expect(errHungUp, 50, 100, 200, 400, 800, 1000, 1000)
		c.call(t.Context(), nil, 1)
		c.endAttempt(nil)
		require.NoError(t, <-c.answers)
		expect(errHungUp, 50, 100)
		expect(&net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}, 50, 50, 50)
	})
}
