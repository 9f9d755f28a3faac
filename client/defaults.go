package client

import (
	"context"
	"sync"
	"time"
)

const (
	defaultsTime = 5 * time.Second // for which a reply to QGET is used
	refusalTime  = time.Minute     // for which QGET is not repeated after a refusal
	defaultsMax  = 1000            // queues in the cache
)

// queueTTLs caches the TTL that QSET has set for each queue.
type queueTTLs struct {
	mu      sync.Mutex
	byQueue map[string]queueTTL
}

type queueTTL struct {
	seconds int64
	until   time.Time
}

// defaultTTL returns the seconds that a job of this queue lives if its producer gives no TTL. If QGET fails, it is the last known
// value, or a day: a job must not be refused because the broker is older.
func (c *Client) defaultTTL(ctx context.Context, queue string) int64 {
	cache := &c.ttls
	cache.mu.Lock()
	ttl, known := cache.byQueue[queue]
	cache.mu.Unlock()
	if time.Now().Before(ttl.until) {
		return ttl.seconds
	}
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
	ttl.until = time.Now().Add(defaultsTime)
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
