package client

import (
	"cmp"
	"context"
	"hash/maphash"
	"slices"
	"time"

	"github.com/disqo/disqo/client/internal/pace"
)

// With Spread, a client prefers the nodes in a random order of its own. A rank is a hash with the client's seed, so a node keeps
// its rank through a restart, and a new node is the best one for its share of the clients.

// listing is what the last reply to HELLO said about an address. It is zero if the address was not in it.
type listing struct {
	id      string
	rank    uint64 // the lowest is preferred
	leaving bool   // or failed
}

func (s listing) serves() bool { return s.id != "" && !s.leaving }

// relist notes which addresses lead to members. self lists itself by its local address, so the address at which the others
// have listed it still counts. The caller holds mu.
func (l *nodes) relist(self string, members []member) {
	for _, n := range l.list {
		i := slices.IndexFunc(members, func(m member) bool { return m.addr == n.addr })
		if i < 0 && n.listed.id == self {
			i = slices.IndexFunc(members, func(m member) bool { return m.id == self })
		}
		n.listed = listing{}
		if i >= 0 {
			n.listed = listing{id: members[i].id, rank: maphash.String(l.seed, members[i].id), leaving: members[i].leaving}
		}
	}
}

// spreadPlace is placeOf for a client with Spread. A listed node comes before the configured addresses only after it has answered, so
// that no call waits for an address that this client cannot reach.
func (n *node) spreadPlace() place {
	switch {
	case n.listed.leaving:
		return place{group: lastResort}
	case n.listed.serves() && n.state == healthy:
		return place{preferred, n.listed.rank}
	case n.configured():
		return place{usual, n.addrRank}
	}
	return place{fallback, n.listed.rank}
}

// untriedFavorite returns the listed node that a client with Spread would use if it had answered, or nil. The caller holds mu.
func (l *nodes) untriedFavorite() *node {
	if !l.spread {
		return nil
	}
	var best *node
	for _, n := range l.list {
		if !n.listed.serves() || n.state == avoided {
			continue
		}
		if best == nil || cmp.Or(cmp.Compare(n.listed.rank, best.listed.rank), cmp.Compare(best.state, n.state)) < 0 {
			best = n // of two addresses of one node, the one that has answered
		}
	}
	if best == nil || best.state != unused {
		return nil
	}
	return best
}

// meetCluster learns the list of nodes before the first command, so that short-lived clients use all nodes too.
func (c *Client) meetCluster(ctx context.Context, limit time.Duration) error {
	if !c.nodes.spread || c.NoDiscovery || c.met.Load() {
		return nil
	}
	limit = min(limit, max(c.answerTime, c.nodes.greetTime))
	err := c.tryInOrder(ctx, limit, true, nil, func(ctx context.Context, n *node) error {
		return n.greet(ctx, limit)
	})
	if err == nil {
		c.met.Store(true)
	}
	return err
}

// closeIdle closes the connections to the nodes that a client with Spread has left.
func (l *nodes) closeIdle() {
	if !l.spread {
		return
	}
	current := l.inOrder(nil)[0].node
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, n := range l.list {
		left := n != current && !n.probing && time.Since(n.listAt) >= pace.Discovery // an answer would have renewed listAt
		if left && l.open.Err() == nil && l.renewPools(n) && n.state == healthy {
			n.state = unused
		}
	}
}

// renewPools closes the connections of a node, unless it has none or one is in use. go-redis can close only a whole pool.
func (l *nodes) renewPools(n *node) bool {
	if !n.inUse.TryLock() {
		return false
	}
	defer n.inUse.Unlock()
	blocking := n.blocking.client.PoolStats()
	holdsJobs := blocking.TotalConns > blocking.IdleConns
	if holdsJobs || blocking.TotalConns+n.redis.client.PoolStats().TotalConns == 0 {
		return false
	}
	_ = n.close() // nothing was under way
	l.openPools(n)
	return true
}
