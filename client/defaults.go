package client

import (
	"context"
	"sync"
	"time"

	"github.com/disqo/disqo/client/internal/pace"
)

const (
	refusalTime = time.Minute // for which QGET is not repeated after a refusal
	staleTime   = time.Minute // for which a value is still used while the QGET that is due runs in the background
	defaultsMax = 1000        // queues in the cache
)

// queueTTLs caches the TTL that QSET has set for each queue.
type queueTTLs struct {
	mu      sync.Mutex
	byQueue map[string]queueTTL
}

type queueTTL struct {
	seconds int64
	until   time.Time // when QGET is repeated
	asking  bool      // that has begun
}

// defaultTTL returns the seconds that a job of this queue lives if its producer gives no TTL. It waits for the broker only if it has no
// recent value.
func (c *Client) defaultTTL(ctx context.Context, queue string) int64 {
	cache := &c.ttls
	cache.mu.Lock()
	ttl, known := cache.byQueue[queue]
	overdue := time.Since(ttl.until)
	refreshes := overdue >= 0 && overdue < staleTime && !ttl.asking
	if refreshes {
		cache.byQueue[queue] = queueTTL{seconds: ttl.seconds, until: ttl.until, asking: true}
	}
	cache.mu.Unlock()
	if overdue >= staleTime {
		return c.askTTL(ctx, queue, ttl, known)
	}
	if refreshes {
		c.nodes.inBackground(func() { c.askTTL(c.nodes.open, queue, ttl, known) })
	}
	return ttl.seconds
}

// askTTL updates the cache. If QGET fails, it returns the last known value, or a day: a job must not be refused because the broker is older.
func (c *Client) askTTL(ctx context.Context, queue string, ttl queueTTL, known bool) int64 {
	cache := &c.ttls
	ttl.asking = false
	reply, err := c.Do(ctx, "QGET", queue)
	if !known || classify(err) == answered {
		ttl.seconds = whole(usualTTL)
	}
	if list, ok := reply.([]any); ok {
		if seconds, ok := parseFields(list).numbers["ttl"]; ok {
			ttl.seconds = seconds
		}
	}
	if !known && classify(err) != answered { // a guess must not outlast the outage
		return ttl.seconds
	}
	ttl.until = time.Now().Add(pace.Settings)
	if isRefusal(err) {
		ttl.until = time.Now().Add(refusalTime)
	}
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if cache.byQueue == nil || len(cache.byQueue) >= defaultsMax {
		cache.byQueue = map[string]queueTTL{}
	}
	cache.byQueue[queue] = ttl
	return ttl.seconds
}
