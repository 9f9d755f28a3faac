package client

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

// nodes are the nodes of a cluster, in the order in which they are tried.
type nodes struct {
	options redis.Options
	given   []string // by the user; these stay in the list

	mu   sync.Mutex
	list []*node
}

type node struct {
	addr       string
	redis      *redis.Client
	blocking   *redis.Client // for commands that wait, such as GETJOB
	kicksFrom  atomic.Int64  // leave out WITHKICKS before this Unix time: the node or its leader had version 0.3
	lacksTries atomic.Bool   // the node has version 0.2, which does not know WITHTRIES

	listAt time.Time // when it is asked for the other nodes again; zero if it failed or was never used

	failures int
	notUntil time.Time // after a failure
}

const (
	firstPause  = 100 * time.Millisecond // until a node is used again after its first failure
	longestWait = 10 * time.Second       // the same after many
	newsAgain   = 8                      // after so many failures in a row, the user hears of it again
	listTimeout = time.Second
	listAgain   = 10 * time.Second // nodes are added and replaced while a client runs
)

func (l *nodes) init(o *redis.UniversalOptions) {
	l.options = connectionOptions(o)
	l.options.OnConnect = naming(l.options.OnConnect)
	if l.given = slices.Clone(o.Addrs); len(l.given) == 0 {
		l.given = []string{"127.0.0.1:7711"}
	}
	for _, a := range l.given {
		l.add(a)
	}
}

// add adds a node if it is not in the list.
func (l *nodes) add(addr string) {
	if slices.ContainsFunc(l.list, func(n *node) bool { return n.addr == addr }) {
		return
	}
	o := l.options
	o.Addr = addr
	n := &node{addr: addr, redis: redis.NewClient(&o)}
	// Handlers that wait for jobs would use up a limited pool, and no lease could be renewed.
	o.PoolSize, o.MaxActiveConns, o.MinIdleConns = connectionsMax, 0, 0
	n.blocking = redis.NewClient(&o)
	l.list = append(l.list, n)
}

func (n *node) close() error { return errors.Join(n.redis.Close(), n.blocking.Close()) }

// check connects to a node that did not answer last time. It returns the error if that fails. go-redis would log each
// attempt.
func (l *nodes) check(ctx context.Context, n *node) error {
	l.mu.Lock()
	works := n.failures == 0
	l.mu.Unlock()
	if works {
		return nil
	}
	o := n.redis.Options()
	ctx, cancel := context.WithTimeout(ctx, o.DialTimeout)
	defer cancel()
	c, err := o.Dialer(ctx, o.Network, n.addr)
	if err == nil {
		_ = c.Close()
	}
	return err
}

// count returns how many nodes are known.
func (l *nodes) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.list)
}

func (l *nodes) close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	var errs []error
	for _, n := range l.list {
		errs = append(errs, n.close())
	}
	return errors.Join(errs...)
}

// inOrder returns all nodes. first, which may be nil, comes first. But nodes that have failed a moment ago come last:
// they are tried only if no other one answers.
func (l *nodes) inOrder(first *node) iter.Seq[*node] {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	rank := func(n *node) time.Duration {
		switch {
		case n.notUntil.After(now):
			return n.notUntil.Sub(now)
		case n == first:
			return -1
		}
		return 0
	}
	list := slices.Clone(l.list)
	slices.SortStableFunc(list, func(a, b *node) int { return cmp.Compare(rank(a), rank(b)) })
	return slices.Values(list)
}

// lost notes that a node did not answer, and moves it to the end of the list. It returns for how long the node is
// avoided, and whether that is news.
func (l *nodes) lost(n *node) (wait time.Duration, news bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n.notUntil.After(time.Now()) {
		return 0, false // another goroutine has noted it
	}
	news = n.failures%newsAgain == 0
	wait = min(firstPause<<min(n.failures, 10), longestWait)
	wait = wait/2 + rand.N(wait)
	n.failures++
	n.notUntil, n.listAt = time.Now().Add(wait), time.Time{}
	if i := slices.Index(l.list, n); i >= 0 {
		l.list = append(slices.Delete(l.list, i, i+1), n)
	}
	return wait, news
}

// answered notes that a node works. From time to time it asks the node for the others.
func (l *nodes) answered(ctx context.Context, n *node) {
	l.mu.Lock()
	n.failures, n.notUntil = 0, time.Time{}
	due := time.Until(n.listAt) <= 0
	if due {
		n.listAt = time.Now().Add(listAgain)
	}
	l.mu.Unlock()
	if !due {
		return
	}
	n.lacksTries.Store(false) // it may have been upgraded
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), listTimeout)
	defer cancel()
	reply, err := n.redis.Do(ctx, "HELLO").Slice()
	if err != nil {
		return // it is asked again later
	}
	var named []string
	for _, row := range reply[min(2, len(reply)):] { // 1, the own id, then id, host, port and priority of each node
		if f, ok := row.([]any); ok && len(f) >= 3 {
			host, _ := f[1].(string)
			port, _ := f[2].(string)
			if host != "" && port != "" {
				named = append(named, net.JoinHostPort(host, port))
			}
		}
	}
	l.update(named)
}

// update adds the nodes that HELLO has named. It removes the others, unless they work or the user gave them.
func (l *nodes) update(named []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, addr := range named {
		l.add(addr)
	}
	l.list = slices.DeleteFunc(l.list, func(n *node) bool {
		gone := n.listAt.IsZero() && !slices.Contains(named, n.addr) && !slices.Contains(l.given, n.addr)
		if gone {
			_ = n.close()
		}
		return gone
	})
}
