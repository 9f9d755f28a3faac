package client

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

// Client speaks to the nodes of a cluster. It is safe for concurrent use. Close ends its connections.
type Client struct {
	// Log gets a line for each node that is lost. nil: the default logger. Change it only before the first use.
	Log *slog.Logger

	// NoDiscovery restricts the client to the configured addresses. Set it before the first use if the nodes' own addresses
	// cannot be reached, as behind a load balancer.
	NoDiscovery bool

	// Spread makes the client prefer the nodes in a random order of its own, so that many clients load a cluster evenly.
	// A queue then has no single order. Set it before the first use.
	Spread bool

	nodes      nodes
	isolation  isolation // shared by the workers of this client
	defaults   defaultsCache
	answerTime time.Duration // for a reply, after what the broker may wait
	start      func()        // runs once, at the first use
	met        atomic.Bool   // a node has answered meetCluster
	listed     atomic.Bool   // a node has been asked for the others
}

// New returns a client for the nodes at Addrs. It takes the settings that go-redis has for connections: addresses,
// password, TLS and so on. It connects when it is first used. Later it also uses the nodes of the cluster that are not
// in Addrs.
//
// Options that mean nothing to this client, such as those for Redis Cluster, for Sentinel and for retries, cause a warning
// at the first use.
func New(o *redis.UniversalOptions) *Client {
	o = cmp.Or(o, &redis.UniversalOptions{})
	c := &Client{answerTime: answerTimeOf(o)}
	unused := unusedOptions(o)
	c.start = sync.OnceFunc(func() {
		c.nodes.spread = c.Spread
		c.nodes.log = c.log
		if len(unused) > 0 {
			c.log().Warn("disqo: these options of go-redis have no effect", "options", unused)
		}
	})
	c.nodes.init(o)
	return c
}

const usualAnswerTime = 5 * time.Second

func answerTimeOf(o *redis.UniversalOptions) time.Duration {
	return cmp.Or(max(0, o.ReadTimeout), usualAnswerTime)
}

// Close ends all connections.
func (c *Client) Close() error { return c.nodes.close() }

func (c *Client) log() *slog.Logger { return cmp.Or(c.Log, slog.Default()) }

// ErrUnanswered says that a command was sent, but no reply came from the node, or from the nodes that it had to ask.
// So it may have been executed.
var ErrUnanswered = errors.New("disqo: no reply, so it is not known whether the command was executed")

// Do runs any command at one of the nodes. If a node does not reply, Do asks the next one, so the command may run
// twice. Each node has ReadTimeout, or 5 seconds, to reply.
func (c *Client) Do(ctx context.Context, args ...any) (reply any, err error) {
	failed := c.try(ctx, c.answerTime, true, nil, func(ctx context.Context, n *node) error {
		reply, err = n.redis.do(ctx, args...).Result()
		if classify(err) == uncertain || hasCode(err, "UNBLOCKED") {
			return nil // only the caller knows whether to repeat this command
		}
		return err
	})
	return reply, cmp.Or(failed, err)
}

// join is errors.Join, but returns err itself if earlier is nil, so that callers can compare it.
func join(earlier, err error) error {
	if earlier == nil {
		return err
	}
	return errors.Join(earlier, err)
}

// pause waits, and returns false if the context ends before that.
func pause(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
