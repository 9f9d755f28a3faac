package stats

import "github.com/disqo/disqo/store"

// The callers of the methods in this file hold Cluster.mu.

// readOwn takes the statistics that this node has of a queue. The previous round was ago milliseconds earlier.
func (c *Cluster) readOwn(st *store.QueueStat, ago int64) {
	read, paused, r := queueOf(st), st.Pause != 0, c.byName[st.Name]
	switch {
	case r == nil:
		r = c.addRow(st.Name)
	case r.own != Queue{} && read != Queue{}:
		read.setRates(&r.own, ago)
	}
	read.setRecent(r.own, st.At)
	if read != r.own || paused != r.paused {
		r.paused = paused
		c.setOwn(r, read)
		c.noteChange(r)
	}
	c.release(r)
}

// setOwn sets this node's statistics of a queue, and sends them to its collector.
func (c *Cluster) setOwn(r *row, q Queue) {
	if r.sentTo != nil {
		r.sentTo.ownSent.remove(digestOf(r.name, false, &r.own))
	}
	r.own, r.sentTo = q, nil
	switch to := c.collectorOf(r); {
	case len(c.peers) == 0, to == c.nobody:
	case to == c.self:
		c.sumLater(r)
	default:
		r.sentTo = to
		to.ownSent.add(digestOf(r.name, false, &q))
		to.out.add(entry{r.name, false, q})
	}
}
