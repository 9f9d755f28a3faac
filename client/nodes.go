package client

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/client/internal/pace"
)

// nodes are the nodes of a cluster, in the order in which they are tried.
type nodes struct {
	options    redis.Options
	hosts      []string      // of the configured addresses
	greetTime  time.Duration // for connecting and greeting, if another node could be tried instead
	answerTime time.Duration // for each reply during a handshake
	seed       maphash.Seed  // of the ranks

	// These are set at the client's first use.
	spread bool
	log    func() *slog.Logger

	open       context.Context // ends with close
	cancel     context.CancelFunc
	background sync.WaitGroup

	mu   sync.Mutex
	list []*node
}

type node struct {
	addr      string
	id        string        // of the node that must answer at a discovered address; "" at a configured one
	addrRank  uint64        // with Spread, among the configured addresses
	round     atomic.Uint64 // connections of earlier rounds are not used again; see startOver
	answers   atomic.Uint64 // to greetings and requests; see greet
	sharing   sharing
	connector connector

	// Each request holds inUse for reading. The pools are replaced under it and nodes.mu. Nobody waits to write, so readers may nest.
	inUse    sync.RWMutex
	redis    *pool
	blocking *pool // for commands that wait, such as GETJOB

	// nodes.mu guards the rest.
	listed      listing
	state       health
	failures    int       // in a row
	probeAt     time.Time // when an avoided node is probed
	nextRoundAt time.Time // the earliest time
	probing     bool
	listing     bool      // it is being asked for the other nodes
	listAt      time.Time // when it is asked for the other nodes again; zero if it failed or was never used
}

// health is what the client knows about a node.
type health int

const (
	unused health = iota
	healthy
	avoided // until it answers a probe, or a request that no other node took
)

// candidate is a node with its health at the start of a call.
type candidate struct {
	*node
	health health
	place  place
	resume time.Time // when the pause ends for which the call has passed over it; zero at its first turn
}

const (
	firstPause     = 100 * time.Millisecond // until a node is probed after its first failure
	longestWait    = 5 * time.Second        // the same after many, or after a long stall; a client must be back soon after a fault
	stallFactor    = 3                      // a node that has stalled a call is avoided for up to so many times as long
	newsAgain      = 8                      // after so many failures in a row, the user hears of it again
	usualGreetTime = time.Second
	probeWait      = 100 * time.Millisecond // how long a call waits for a probe
)

func (l *nodes) init(o *redis.UniversalOptions) {
	l.options = connectionOptions(o)
	l.greetTime = cmp.Or(max(0, o.DialTimeout), usualGreetTime)
	l.answerTime = answerTimeOf(o)
	l.seed = maphash.MakeSeed()
	l.open, l.cancel = context.WithCancel(context.Background())
	var addrs []string
	for _, given := range o.Addrs {
		if addr := strings.TrimSpace(given); addr != "" { // a variable that is not set gives an empty one
			addrs = append(addrs, addr)
		}
	}
	if len(addrs) == 0 {
		addrs = []string{"127.0.0.1:7711"}
	}
	for _, addr := range addrs {
		if host, _, err := net.SplitHostPort(addr); err == nil {
			l.hosts = append(l.hosts, host)
		}
		l.add(addr, "")
	}
}

// add adds a node if its address is not in the list.
func (l *nodes) add(addr, id string) {
	if slices.ContainsFunc(l.list, func(n *node) bool { return n.addr == addr }) {
		return
	}
	n := &node{addr: addr, id: id, addrRank: maphash.String(l.seed, addr), sharing: sharing{lanes: map[laneKey]*lane{}}}
	n.connector = connector{open: l.open, spawn: l.inBackground, attempt: func(p *pool) (bool, error) { return l.connect(n, p) }}
	l.openPools(n)
	l.list = append(l.list, n)
}

func (l *nodes) openPools(n *node) {
	o := l.options
	o.Addr = n.addr
	o.Dialer = l.dialer(n)
	o.OnConnect = n.onConnect(o.OnConnect)
	n.redis = newPool(o, &n.connector)
	// Calls that wait for jobs or results would use up a limited pool, and no lease could be renewed.
	o.PoolSize = connectionsMax
	o.MaxActiveConns = 0
	n.blocking = newPool(o, &n.connector)
}

func (n *node) configured() bool { return n.id == "" }

func (n *node) close() error { return errors.Join(n.redis.client.Close(), n.blocking.client.Close()) }

func (l *nodes) close() error {
	defer l.background.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cancel()
	var errs []error
	for _, n := range l.list {
		errs = append(errs, n.close())
	}
	return errors.Join(errs...)
}

// inBackground runs a function that close waits for, unless that has been called.
func (l *nodes) inBackground(run func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open.Err() == nil {
		l.background.Go(run)
	}
}

// place says when a node is tried: by its group, then by its rank, then by its position in the list.
type place struct {
	group group
	rank  uint64
}

func (p place) compare(other place) int {
	return cmp.Or(cmp.Compare(p.group, other.group), cmp.Compare(p.rank, other.rank))
}

type group int

const (
	requested  group = iota // by the call
	preferred               // with Spread, the listed nodes that have answered
	usual                   // configured addresses
	fallback                // discovered addresses
	lastResort              // with Spread, the nodes that are leaving
	avoidedConfigured
	avoidedDiscovered
)

// placeOf returns the place of a node in a call that requests first. The caller holds mu.
func (l *nodes) placeOf(n, first *node) place {
	switch {
	case n.state == avoided && n.configured():
		return place{group: avoidedConfigured}
	case n.state == avoided:
		return place{group: avoidedDiscovered}
	case n == first:
		return place{group: requested}
	case l.spread:
		return n.spreadPlace()
	case n.configured():
		return place{group: usual}
	}
	return place{group: fallback}
}

// inOrder returns the nodes in the order in which a call tries them. first may be nil.
func (l *nodes) inOrder(first *node) []candidate {
	l.mu.Lock()
	list := make([]candidate, len(l.list))
	for i, n := range l.list {
		list[i] = candidate{node: n, health: n.state, place: l.placeOf(n, first)}
	}
	l.mu.Unlock()
	slices.SortStableFunc(list, func(a, b candidate) int { return a.place.compare(b.place) })
	return list
}

// comesFirst reports whether a call that requests no node would begin with n.
func (l *nodes) comesFirst(n *node) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return n == slices.MinFunc(l.list, func(a, b *node) int { return l.placeOf(a, nil).compare(l.placeOf(b, nil)) })
}

// lost avoids a node that did not answer, and moves it to the end of the list. It returns when the node is probed, and whether
// its failure is news.
func (l *nodes) lost(n *node, waited time.Duration) (wait time.Duration, news bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n.probeAt.After(time.Now()) {
		return 0, false // another goroutine has noted it
	}
	news = n.failures%newsAgain == 0
	wait = min(max(firstPause<<min(n.failures, 10), stallFactor*waited), longestWait)
	wait -= rand.N(wait / 2)
	n.failures++
	n.state = avoided
	n.probeAt = time.Now().Add(wait)
	n.listAt = time.Time{}
	if i := slices.Index(l.list, n); i >= 0 {
		l.list = append(slices.Delete(l.list, i, i+1), n)
	}
	return wait, news
}

// startOver retires the connections to the only configured address, because a load balancer may give new ones another node. It does so
// about once a second for each connection that this costs.
func (l *nodes) startOver(n *node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	hasAlternative := slices.ContainsFunc(l.list, func(other *node) bool { return other != n && other.configured() })
	if hasAlternative || time.Now().Before(n.nextRoundAt) {
		return
	}
	open := n.redis.client.PoolStats().TotalConns + n.blocking.client.PoolStats().TotalConns
	n.nextRoundAt = time.Now().Add(min(time.Duration(max(1, open))*time.Second, longestWait))
	n.round.Add(1)
}

// question makes the next call probe a node that may or may not have failed.
func (l *nodes) question(n *node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n.state = avoided
}

// reached records that a new connection works. That is as good as a probe, if one is due. Otherwise a caller whose deadline is too
// short for a greeting and its command would never get through.
func (l *nodes) reached(n *node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Until(n.probeAt) <= 0 {
		n.state = healthy
	}
}

// answered records that a node works, and reports whether it is time to ask it for the others.
func (l *nodes) answered(n *node) (listDue bool) {
	n.answers.Add(1)
	l.mu.Lock()
	defer l.mu.Unlock()
	n.state = healthy
	n.failures = 0
	n.probeAt = time.Time{}
	listDue = !n.listing && time.Until(n.listAt) <= 0
	if listDue {
		n.listing = true
		n.listAt = time.Now().Add(pace.Discovery)
	}
	return listDue
}

// listed follows each call of answered that has returned true.
func (l *nodes) listed(n *node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n.listing = false
}

// startProbes starts the probes that are due. They run in the background, so that a frozen node stalls no call. It waits a moment
// for a configured address, so that a client that is rarely used returns there too, and for the first probe of a favorite.
func (l *nodes) startProbes(ctx context.Context) {
	var awaited context.Context
	l.mu.Lock()
	favorite := l.untriedFavorite()
	for _, n := range l.list {
		due := n == favorite || n.state == avoided && time.Until(n.probeAt) <= 0
		if !due || n.probing || len(l.list) == 1 || l.open.Err() != nil {
			continue
		}
		n.probing = true
		running, done := context.WithCancel(ctx)
		l.background.Go(func() {
			defer done()
			l.probe(n, n == favorite)
		})
		if n.configured() || n == favorite {
			awaited = running
		}
	}
	l.mu.Unlock()
	if awaited != nil {
		pause(awaited, probeWait)
	}
}

// probe ends the avoidance of a node if it answers. Its failures still count until it has served a request.
func (l *nodes) probe(n *node, favorite bool) {
	err := n.greet(l.open, l.options.DialTimeout)
	if err != nil {
		l.lost(n, 0)
		if favorite && l.open.Err() == nil {
			l.log().Warn("disqo: a listed node does not answer; using another one", "node", n.addr, "error", err)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	n.probing = false
	if err == nil {
		n.state = healthy
	}
}
