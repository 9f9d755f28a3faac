package stats

import (
	"slices"

	"github.com/disqo/disqo/store"
)

// local has this node's statistics of a queue.
type local struct {
	Queue
	collector cachedCollector
	at        int64  // when they were read
	round     uint64 // in which round that was
}

// readLocal reads the statistics of this node. It returns, for each collector, what has changed, or everything with
// repeat. The caller holds c.mu.
func (c *Cluster) readLocal(now int64, repeat bool) map[store.NodeID][]entry {
	updates := map[store.NodeID][]entry{}
	c.round++
	update := func(name string, q *local, to Queue) {
		if repeat || to != q.Queue {
			id := c.collectorOf(name, &q.collector)
			updates[id] = append(updates[id], entry{name: name, Queue: to})
		}
		q.Queue, q.at, q.round = to, now, c.round
	}
	c.node.EachQueue(func(st store.QueueStat) {
		read, q := queueOf(&st), c.local[st.Name]
		switch {
		case read == Queue{}:
			return
		case q != nil:
			read.setRates(&q.Queue, now-q.at)
		case len(c.local) == maxQueues || len(st.Name) > store.LongName:
			return
		default:
			q = &local{}
			c.local[st.Name] = q
		}
		update(st.Name, q, read)
	})
	var gone []string
	for name, q := range c.local {
		if q.round != c.round {
			gone = append(gone, name)
		}
	}
	slices.Sort(gone) // simulations must be repeatable
	for _, name := range gone {
		update(name, c.local[name], Queue{})
		delete(c.local, name)
	}
	return updates
}
