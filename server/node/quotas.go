package node

import (
	"slices"
	"sync/atomic"

	"github.com/disqo/disqo/server/stats"
	"github.com/disqo/disqo/store"
)

// A quota counts the jobs of a queue in the whole cluster. A node knows exactly how many it holds itself, and if each node holds
// every job, that is all. The others follow from the statistics of the cluster, which are a few seconds old.

const (
	quotaEvery   = 500 // milliseconds between two estimates
	quotaSamples = 8   // so many cover the age of the statistics
)

// quotas has the estimates of the jobs that only other nodes hold.
type quotas struct {
	unheld atomic.Pointer[map[string]store.Load] // by queue; it never changes

	// Only the upkeep uses these.
	nextAt  int64
	history map[string]*heldHistory
}

// heldHistory says how many jobs of a queue this node has held lately.
type heldHistory struct {
	held, peak [quotaSamples]int64
	unheld     int64
}

// estimate notes a sample, and returns how many jobs only other nodes hold. The total is from some moment of the history, so it
// allows a range. Within that, the last estimate stays.
func (h *heldHistory) estimate(total, held, peak int64) int64 {
	copy(h.held[1:], h.held[:])
	copy(h.peak[1:], h.peak[:])
	h.held[0], h.peak[0] = held, peak
	h.unheld = max(0, min(max(h.unheld, total-slices.Max(h.peak[:])), total-slices.Min(h.held[:])))
	return h.unheld
}

// unheld returns the jobs of a queue that only other nodes hold, as far as a quota needs them.
func (n *Node) unheld(queue []byte) store.Load {
	all := n.quotas.unheld.Load()
	if all == nil || n.holdsAll(queue) {
		return store.Load{}
	}
	return (*all)[string(queue)]
}

// holdsAll reports whether this node has a copy of each job of a queue, so that it needs no estimate.
func (n *Node) holdsAll(queue []byte) bool {
	return n.peers.view.Load().Role == store.Leader && n.Rules().For(queue).Limited() && n.MemoryLevel() == 0
}

// estimateQuotas is the upkeep of the quotas.
func (n *Node) estimateQuotas() {
	q, book, now := &n.quotas, n.Rules(), n.clock.Now()
	if !book.HasQuotas() || n.Size() == 1 {
		q.history = nil
		q.unheld.Store(nil)
		return
	}
	if now < q.nextAt {
		return
	}
	totals := n.stats.Select(func(name string) bool { return book.For([]byte(name)).HasQuota() })
	q.nextAt = now + max(quotaEvery, int64(len(totals))/50)
	history, unheld := make(map[string]*heldHistory, len(totals)), map[string]store.Load{}
	for name, total := range totals {
		var held, peak int64
		n.applyUnlogged(n.byQueue([]byte(name)), func(s *store.Shard, _ int64, _ *store.Effects) { held, peak = s.TakePeak([]byte(name)) })
		h := q.history[name]
		if h == nil {
			h = &heldHistory{}
		}
		history[name] = h
		if jobs := h.estimate(total.Jobs(), held, peak); jobs > 0 {
			unheld[name] = loadOf(jobs, &total)
		}
	}
	q.history = history
	q.unheld.Store(&unheld)
}

// loadOf returns the load of some jobs of a queue, if they have its mean size.
func loadOf(jobs int64, total *stats.Queue) store.Load {
	return store.Load{Jobs: jobs, Bytes: int64(float64(total.CopyBytes) / float64(max(1, total.Copies)) * float64(jobs))}
}
