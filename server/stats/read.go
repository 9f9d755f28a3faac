package stats

// Queue returns the totals of a queue in the cluster, and how many nodes they include. They are a few seconds old. Without
// totals, it returns the statistics of this node. ok is false if neither knows the queue.
func (c *Cluster) Queue(name []byte) (q Queue, nodes int, ok bool) {
	c.mu.Lock()
	t, own := c.totals[string(name)], c.local[string(name)]
	if t != nil {
		defer c.mu.Unlock()
		return t.Queue, 1 + len(c.peers), true
	}
	if own != nil {
		q, ok = own.Queue, true
	}
	c.mu.Unlock()
	if st, known := c.node.OneQueue(name); known {
		if now := queueOf(&st); st.Live || now != (Queue{}) {
			now.InRate, now.OutRate = q.InRate, q.OutRate
			q, ok = now, true
		}
	}
	return q.atLeastZero(), 1, ok
}

// Queues returns the totals of all queues in the cluster by name, and how many nodes they include. It returns nil if there
// is no other node.
func (c *Cluster) Queues() (queues map[string]Queue, nodes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.peers) == 0 {
		return nil, 1
	}
	queues = make(map[string]Queue, len(c.totals))
	for name, q := range c.local { // a new queue has no totals yet
		queues[name] = q.atLeastZero()
	}
	for name, t := range c.totals {
		queues[name] = t.Queue
	}
	return queues, 1 + len(c.peers)
}

// QueuedElsewhere reports whether other nodes had queued jobs of a queue a few seconds ago.
func (c *Cluster) QueuedElsewhere(name []byte) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	here := int64(0)
	if own := c.local[string(name)]; own != nil {
		here = own.Queued
	}
	t := c.totals[string(name)]
	return t != nil && t.Queued > here
}

// Select returns the totals of the queues that wanted accepts. wanted must not call the Cluster.
func (c *Cluster) Select(wanted func(name string) bool) map[string]Queue {
	c.mu.Lock()
	defer c.mu.Unlock()
	queues := map[string]Queue{}
	for name, t := range c.totals {
		if wanted(name) {
			queues[name] = t.Queue
		}
	}
	return queues
}
