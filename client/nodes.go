package client

import (
	"context"
	"errors"
	"iter"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
)

// nodes are the nodes of a cluster, in the order in which they are tried.
type nodes struct {
	options redis.Options
	given   []string // by the user; these stay in the list

	mu   sync.Mutex
	list []*node
}

type node struct {
	addr   string
	redis  *redis.Client
	dial   func(ctx context.Context, network, addr string) (net.Conn, error)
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

	connectionsMax = 1 << 16
)

func (l *nodes) init(o *redis.UniversalOptions) {
	l.options = *o.Simple()
	l.options.MaxRetries = -1   // a repeated ADDJOB could add a second job
	l.options.DialerRetries = 1 // another node is asked instead
	l.options.MaintNotificationsConfig = &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}
	l.options.ContextTimeoutEnabled = true
	l.options.ReadTimeout = -1   // the context has the limit, since GETJOB waits
	if l.options.PoolSize == 0 { // each handler of a worker waits with a connection of its own
		l.options.PoolSize = connectionsMax
	}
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
	n := &node{addr: addr, redis: redis.NewClient(&o), dial: o.Dialer}
	if n.dial == nil {
		n.dial = redis.NewDialer(&o)
	}
	l.list = append(l.list, n)
}

// check connects to a node that did not answer last time. It returns the error if that fails. go-redis would log each
// attempt.
func (l *nodes) check(ctx context.Context, n *node) error {
	l.mu.Lock()
	works := n.failures == 0
	l.mu.Unlock()
	if works {
		return nil
	}
	c, err := n.dial(ctx, "tcp", n.addr)
	if err != nil {
		return &net.OpError{Op: "dial", Err: err}
	}
	return c.Close()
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
		errs = append(errs, n.redis.Close())
	}
	return errors.Join(errs...)
}

// inOrder returns the nodes that may be used now. If there are none, it returns the one whose turn is next. first comes
// first if it may be used; it may be nil.
func (l *nodes) inOrder(first *node) iter.Seq[*node] {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	usable := slices.DeleteFunc(slices.Clone(l.list), func(n *node) bool { return n.notUntil.After(now) })
	if len(usable) == 0 {
		usable = []*node{slices.MinFunc(l.list, func(a, b *node) int { return a.notUntil.Compare(b.notUntil) })}
	}
	if i := slices.Index(usable, first); i > 0 {
		usable = slices.Insert(slices.Delete(usable, i, i+1), 0, first)
	}
	return slices.Values(usable)
}

// lost notes that a node did not answer, and moves it to the end of the list. It returns for how long the node is not
// used, and whether that is news.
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
			_ = n.redis.Close()
		}
		return gone
	})
}

// problem says what an error means for the command.
type problem int

const (
	answered   problem = iota // the node has replied, perhaps with an error
	unsent                    // the command was not executed
	unanswered                // nobody knows
)

func classify(err error) problem {
	var reply redis.Error
	var op *net.OpError
	switch {
	case err == nil:
		return answered
	case errors.As(err, &reply):
		for _, code := range []string{"LEAVING ", "LOADING "} { // another node may take it
			if strings.HasPrefix(reply.Error(), code) {
				return unsent
			}
		}
		return answered
	case errors.As(err, &op) && op.Op == "dial", errors.Is(err, redis.ErrPoolTimeout), errors.Is(err, redis.ErrClosed):
		return unsent
	}
	return unanswered
}
