package node

import (
	"sync"

	"github.com/disqo/disqo/server/stats"
	"github.com/disqo/disqo/store"
)

// Nodes of version 0.2 do not know LOOKUP, but they send the statistics of their queues. If only such nodes can have a job,
// it is in one of the cluster's queues with the hash of its id. A user needs the right to all of these. The statistics lag,
// so this is decided only when a queue that existed at the time of the question has shown up in them.

const hashesFresh = 200 // milliseconds for which queuesByHash is used again

// queuesByHash has the names of the cluster's queues.
type queuesByHash struct {
	mu      sync.Mutex // taken before the lock of the statistics
	names   map[uint16][]string
	at      int64
	settled bool // the collectors have had time to report since nodes came or went
	full    bool // queues may be missing, because there are too many
}

// refresh reads the names again if they are old. The caller holds h.mu.
func (h *queuesByHash) refresh(cluster *stats.Cluster, now int64) {
	if h.names != nil && now-h.at < hashesFresh {
		return
	}
	names, settled, full := cluster.Names()
	h.names, h.at, h.settled, h.full = map[uint16][]string{}, now, settled, full
	for _, name := range names {
		hash := store.Hash16([]byte(name))
		h.names[hash] = append(h.names[hash], name)
	}
}

// queuesWithHash returns the queues of the cluster whose names have a hash. complete says that none is missing.
func (n *Node) queuesWithHash(hash uint16) (queues []string, complete bool) {
	h := &n.lookups.hashes
	h.mu.Lock()
	defer h.mu.Unlock()
	h.refresh(n.stats, n.clock.Now())
	return h.names[hash], h.settled && !h.full
}

// needsHashes reports whether the statistics must decide a lookup. The caller holds t.mu.
func (t *lookups) needsHashes(l *lookup, now int64) bool {
	othersAnswered := l.round == lookupRounds && t.peers.known.Minus(t.peers.withoutLookup).In(l.absent)
	return othersAnswered && now-l.began >= stats.Lag+hashesFresh
}

// mayMissQueues reports whether a linked node may have jobs whose queues are neither in its answers nor in the statistics.
func (n *Node) mayMissQueues() bool {
	t := &n.lookups
	t.mu.Lock()
	unasked := t.peers.withoutLookup
	t.mu.Unlock()
	if unasked.Empty() {
		return false
	}
	t.hashes.mu.Lock()
	defer t.hashes.mu.Unlock()
	t.hashes.refresh(n.stats, n.clock.Now())
	return t.hashes.full
}
