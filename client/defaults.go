package client

import (
	"context"
	"sync"
	"time"

	"github.com/disqo/disqo/client/internal/link"
	"github.com/disqo/disqo/client/internal/pace"
)

const (
	refusalTime = time.Minute // for which QGET is not repeated after a refusal
	staleTime   = time.Minute // for which a value is still used while the QGET that is due runs in the background
	defaultsMax = 1000        // queues in the cache
)

// defaultsCache has the defaults that QSET has set for each queue.
type defaultsCache struct {
	mu        sync.Mutex
	byQueue   map[string]queueDefaults
	forgotten time.Time // a QGET that began earlier may have old values
}

type queueDefaults struct {
	ttl, keep int64 // in seconds
	ordered   bool
	until     time.Time // when QGET is repeated
	asking    bool      // that has begun
}

func init() {
	link.QueueKeep = func(ctx context.Context, c any, queue string) int64 { return c.(*Client).defaultsOf(ctx, queue).keep }
	link.QueueIsOrdered = func(ctx context.Context, c any, queue string) bool { return c.(*Client).defaultsOf(ctx, queue).ordered }
	link.ForgetSettings = func(c any) { c.(*Client).defaults.forget() }
}

func (cache *defaultsCache) forget() {
	cache.mu.Lock()
	defer cache.mu.Unlock()
	cache.byQueue = nil
	cache.forgotten = time.Now()
}

// defaultsOf returns what a job of this queue gets if its producer gives no TTL or KEEP. It waits for the broker only if it has no
// recent values.
func (c *Client) defaultsOf(ctx context.Context, queue string) queueDefaults {
	cache := &c.defaults
	cache.mu.Lock()
	d, known := cache.byQueue[queue]
	overdue := time.Since(d.until)
	refreshes := overdue >= 0 && overdue < staleTime && !d.asking
	if refreshes {
		d.asking = true
		cache.byQueue[queue] = d
	}
	cache.mu.Unlock()
	if overdue >= staleTime {
		return c.askDefaults(ctx, queue, d, known)
	}
	if refreshes {
		c.nodes.inBackground(func() { c.askDefaults(c.nodes.open, queue, d, known) })
	}
	return d
}

// askDefaults updates the cache. If QGET fails, it returns the last known values, or a TTL of a day: a job must not be refused because of
// that.
func (c *Client) askDefaults(ctx context.Context, queue string, d queueDefaults, known bool) queueDefaults {
	cache := &c.defaults
	d.asking = false
	asked := time.Now()
	reply, err := c.Do(ctx, "QGET", queue)
	if !known || classify(err) == answered {
		d = queueDefaults{ttl: whole(usualTTL)}
	}
	if list, ok := reply.([]any); ok {
		settings := parseFields(list).numbers
		d.keep = settings["keep"]
		d.ordered = settings["ordered"] == 1
		if seconds, ok := settings["ttl"]; ok {
			d.ttl = seconds
		}
	}
	if !known && classify(err) != answered { // a guess must not outlast the outage
		return d
	}
	d.until = time.Now().Add(pace.Settings)
	if isRefusal(err) {
		d.until = time.Now().Add(refusalTime)
	}
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if asked.Before(cache.forgotten) {
		return d
	}
	if cache.byQueue == nil || len(cache.byQueue) >= defaultsMax {
		cache.byQueue = map[string]queueDefaults{}
	}
	cache.byQueue[queue] = d
	return d
}
