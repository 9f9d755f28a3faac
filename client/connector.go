package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

// connector decides when the client connects to one address. It implements "Connecting" in docs/reference/client-contract.md.
//
// An attempt belongs to no call, so a short deadline does not end it. Its connection goes to the pool, and a waiting call takes whichever
// connection is free first. Outside a pause, an attempt is running or about to as long as any call waits.
type connector struct {
	open    context.Context // ends when the client is closed
	spawn   func(func())    // starts a goroutine of the client
	attempt func(*pool) (connected bool, err error)

	proven  atomic.Bool  // an attempt has succeeded, and since then none has failed and no connection has ended
	waiting atomic.Int32 // at least len(waiters), so that a call that ends needs no lock

	mu      sync.Mutex
	waiters []*waiter // the oldest first
	running []*pool   // one for each attempt
	pause   time.Duration
	failure paused // of the last attempt; zero after a success
}

// waiter is a call that needs a connection of a pool.
type waiter struct {
	pool  *pool
	woken chan error // nil: a connection may be free
}

// paused is the error of the last attempt, as calls get it until the next one may start.
type paused struct {
	error
	until time.Time
}

func (e paused) Unwrap() error { return e.error }

const (
	attemptsMax         = 4 // at once, while the address is proven
	firstConnectPause   = 50 * time.Millisecond
	longestConnectPause = time.Second
	headStart           = time.Millisecond // of a woken call; an attempt would take the free connection for its PING
)

// await returns nil when a connection of the pool may be free.
func (c *connector) await(ctx context.Context, p *pool) error {
	c.waiting.Add(1)
	defer c.waiting.Add(-1)
	w := &waiter{pool: p, woken: make(chan error, 1)}
	if err := c.enqueue(w); err != nil {
		return err
	}
	select {
	case err := <-w.woken:
		return err
	case <-c.open.Done():
		return redis.ErrClosed
	case <-ctx.Done():
		c.withdraw(w)
		return notExecuted{ctx.Err()}
	}
}

func (c *connector) enqueue(w *waiter) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Now().Before(c.failure.until) {
		return c.failure
	}
	c.waiters = append(c.waiters, w)
	c.startAttempts()
	return nil
}

func (c *connector) withdraw(w *waiter) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.Index(c.waiters, w); i >= 0 {
		c.waiters = slices.Delete(c.waiters, i, i+1)
	} else {
		c.wakeOne(w.pool) // the connection for which it was woken is still free
	}
}

// offer tells a waiting call that another one has finished with its connection.
func (c *connector) offer(p *pool) {
	if c.waiting.Load() > 0 {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.wakeOne(p)
	}
}

// wakeOne wakes the call that has waited longest for a pool. The caller holds mu.
func (c *connector) wakeOne(p *pool) {
	if i := slices.IndexFunc(c.waiters, func(w *waiter) bool { return w.pool == p }); i >= 0 {
		c.waiters[i].woken <- nil
		c.waiters = slices.Delete(c.waiters, i, i+1)
	}
}

// startAttempts starts an attempt for each waiter that has none, as far as the limit allows. The caller holds mu.
func (c *connector) startAttempts() {
	limit := 1
	if c.proven.Load() {
		limit = attemptsMax
	}
	unclaimed := slices.Clone(c.running)
	for _, w := range c.waiters {
		if len(c.running) >= limit {
			return
		}
		if i := slices.Index(unclaimed, w.pool); i >= 0 {
			unclaimed = slices.Delete(unclaimed, i, i+1)
			continue
		}
		c.running = append(c.running, w.pool)
		c.spawn(func() { c.run(w.pool) })
	}
}

// run makes an attempt, and starts further ones if calls still wait.
func (c *connector) run(p *pool) {
	connected, err := c.attempt(p)
	c.report(p, connected, err)
	if err == nil && pause(c.open, headStart) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.startAttempts()
	}
}

// report tells the waiters how an attempt went.
func (c *connector) report(p *pool, connected bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.Index(c.running, p)
	c.running = slices.Delete(c.running, i, i+1)
	if err != nil {
		c.fail(err)
		return
	}
	if connected {
		c.proven.Store(true)
		c.pause = 0
		c.failure = paused{}
	}
	c.wakeOne(p)
}

// fail begins a pause, and gives the error to all waiters. Attempts that fail together count once. The caller holds mu.
func (c *connector) fail(err error) {
	c.proven.Store(false)
	c.failure.error = err
	if now := time.Now(); !now.Before(c.failure.until) {
		if nothingListens(err) {
			c.pause = 0
		}
		c.pause = min(max(firstConnectPause, 2*c.pause), longestConnectPause)
		c.failure.until = now.Add(c.pause - rand.N(c.pause/2))
	}
	for _, w := range c.waiters {
		w.woken <- err
	}
	c.waiters = nil
}

// nothingListens reports whether the operating system has refused a connection, so that no node has spent any time on it.
func nothingListens(err error) bool {
	failure, ok := errors.AsType[*net.OpError](err)
	return ok && failure.Op == "dial" && !failure.Timeout() && errors.As(failure, new(*os.SyscallError))
}
