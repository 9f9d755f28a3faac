package node

import (
	"sync"

	"github.com/disqo/disqo/store"
)

// Nodes of version 0.2 do not know LOOKUP, but they send the figures of their queues. If only such nodes can have a job,
// it is in one of the cluster's queues with the hash of its id. A user needs the right to all of these. The figures lag,
// so this is decided only when a queue that existed at the time of the question has shown up in them.

const (
	figuresLag  = 2*figuresPause + 500 // milliseconds until a new queue is in the totals: to its collector, and from there
	hashesFresh = 200                  // milliseconds for which queuesByHash is used again
)

// queuesByHash has the names of the cluster's queues.
type queuesByHash struct {
	mu      sync.Mutex // taken before figures.mu
	names   map[uint16][]string
	at      int64
	settled bool // the collectors have had time to report since nodes came or went
	full    bool // queues may be missing, because there are too many
}

// refresh reads the names again if they are old. The caller holds h.mu.
func (h *queuesByHash) refresh(f *figures, now int64) {
	if h.names != nil && now-h.at < hashesFresh {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	h.names, h.at = map[uint16][]string{}, now
	for name := range f.totals {
		hash := store.Hash16([]byte(name))
		h.names[hash] = append(h.names[hash], name)
	}
	h.settled, h.full = now-f.viewAt >= figuresSettle+figuresLag, len(f.totals) >= figuresMax
}

// queuesWithHash returns the queues of the cluster whose names have a hash. complete says that none is missing.
func (n *Node) queuesWithHash(hash uint16) (queues []string, complete bool) {
	h := &n.lookups.hashes
	h.mu.Lock()
	defer h.mu.Unlock()
	h.refresh(&n.figures, n.clock.Now())
	return h.names[hash], h.settled && !h.full
}

// onlyOlderLeft reports whether the figures must decide a lookup. The caller holds t.mu.
func (t *lookups) onlyOlderLeft(l *lookup, now int64) bool {
	othersAnswered := l.round == lookupRounds && t.peers.known.Minus(t.peers.older).In(l.absent)
	return othersAnswered && !t.peers.mute && now-l.began >= figuresLag+hashesFresh
}

// blindToOlder reports whether a linked node may have jobs whose queues are neither in its answers nor in the figures.
func (n *Node) blindToOlder() bool {
	t := &n.lookups
	t.mu.Lock()
	peers := t.peers
	t.mu.Unlock()
	if peers.mute || peers.older.Empty() {
		return peers.mute
	}
	t.hashes.mu.Lock()
	defer t.hashes.mu.Unlock()
	t.hashes.refresh(&n.figures, n.clock.Now())
	return t.hashes.full
}
