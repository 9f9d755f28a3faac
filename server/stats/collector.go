package stats

import (
	"cmp"
	"maps"
	"slices"

	"github.com/disqo/disqo/server/rendezvous"
	"github.com/disqo/disqo/store"
)

// The callers of the methods in this file hold Cluster.mu.

// cachedCollector remembers which node is the collector of a queue.
type cachedCollector struct {
	id   store.NodeID
	view uint64 // the Cluster.view for which this is true
}

// collected has what the nodes have sent to the collector of a queue.
type collected struct {
	collector cachedCollector
	parts     []part
	sent      Queue // the last totals
}

// part has the statistics of one node.
type part struct {
	from store.NodeID
	at   int64
	Queue
}

// total has the statistics of a queue in the whole cluster.
type total struct {
	Queue
	collector cachedCollector
	at        int64
}

// collectorOf returns the collector of a queue. cache remembers the result.
func (c *Cluster) collectorOf(name string, cache *cachedCollector) store.NodeID {
	if cache.view == c.view {
		return cache.id
	}
	*cache = cachedCollector{view: c.view}
	highest := uint64(0)
	for _, id := range c.collectors {
		if w := rendezvous.Weight(name, id[:]); w >= highest {
			highest, cache.id = w, id
		}
	}
	return cache.id
}

// collect keeps the statistics that a node has of a queue.
func (c *Cluster) collect(now int64, from store.NodeID, name string, q Queue) {
	col := c.collected[name]
	if col == nil {
		if q == (Queue{}) || len(c.collected) == maxQueues {
			return
		}
		col = &collected{}
		c.collected[name] = col
	}
	col.parts = slices.DeleteFunc(col.parts, func(p part) bool { return p.from == from })
	if q != (Queue{}) {
		col.parts = append(col.parts, part{from, now, q})
	}
}

// newTotals returns the totals that have changed, or all with repeat. They are sorted, because simulations must be
// repeatable.
func (c *Cluster) newTotals(now int64, repeat bool) (list []entry) {
	settled := now-c.viewAt >= settleTime
	if settled && c.sentView != c.view {
		c.sentView, repeat = c.view, true
	}
	isMember := map[store.NodeID]bool{c.self.ID: true}
	for _, p := range c.peers {
		isMember[p.ID] = true
	}
	for name, col := range c.collected {
		col.parts = slices.DeleteFunc(col.parts, func(p part) bool { return now-p.at > expireAfter })
		if settled && c.collectorOf(name, &col.collector) == c.self.ID {
			sum := col.sum(isMember)
			if repeats := repeat && sum != (Queue{}); repeats || sum != col.sent {
				col.sent = sum
				list = append(list, entry{name, true, sum})
				c.setTotal(now, name, sum)
			}
		}
		if len(col.parts) == 0 {
			delete(c.collected, name)
		}
	}
	slices.SortFunc(list, func(a, b entry) int { return cmp.Compare(a.name, b.name) })
	return list
}

// sum adds up the parts of the members.
func (col *collected) sum(isMember map[store.NodeID]bool) (sum Queue) {
	for _, p := range col.parts {
		if isMember[p.from] {
			sum.Add(p.Queue)
		}
	}
	return sum.atLeastZero()
}

func (c *Cluster) setTotal(now int64, name string, sum Queue) {
	t := c.totals[name]
	switch {
	case sum == Queue{}:
		delete(c.totals, name)
		return
	case t == nil && len(c.totals) == maxQueues:
		return
	case t == nil:
		t = &total{}
		c.totals[name] = t
	}
	t.Queue, t.at = sum, now
}

func (c *Cluster) expireTotals(now int64) {
	maps.DeleteFunc(c.totals, func(_ string, t *total) bool { return now-t.at > expireAfter })
}
