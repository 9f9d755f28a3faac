package node

import (
	"context"
	"math"
	"time"

	"github.com/disqo/disqo/store"
)

// Before its process ends, a node hands its jobs over, so that the other nodes continue with them at once: see
// store/PROTOCOL.md.

const (
	handOverPause   = 10 * time.Millisecond // pause between two calls of HandOverSome
	handOverTimeout = 3 * time.Second       // HandOver gives up after this time without progress
	partTimeout     = time.Second           // limit for sending the last messages: a frozen peer never reads them
)

// handOver says how far HandOver is. It visits all jobs in rounds, until a round finds nothing left to do.
type handOver struct {
	laterRound bool // the first round is complete
	shard      int  // next shard and position to visit
	pos        int64
	remaining  int // jobs of this round that are not handed over yet
}

// Retire announces that the node's process is about to end. From now on, the node takes no jobs from its peers and lets
// no consumer wait. Call HandOver next.
func (n *Node) Retire() {
	n.ending.Store(true)
	n.leaving.Store(true)
	n.updateView()
}

// HandOver lets the peers continue with the jobs of a retired node. It returns when the peers have all jobs and have
// read all messages, when ctx ends, or after some time without progress. It returns how many jobs are not handed over
// although there are peers.
//
// Only one goroutine may call it. Afterwards, the node sends nothing to its peers.
func (n *Node) HandOver(ctx context.Context) (remaining int) {
	if n.peers.links == nil {
		return 0
	}
	tick := time.NewTicker(handOverPause)
	defer tick.Stop()
	for least, progressAt := math.MaxInt, time.Now(); ctx.Err() == nil; {
		var complete bool
		if remaining, complete = n.HandOverSome(); complete && remaining < least {
			least, progressAt = remaining, time.Now()
		}
		if complete && (remaining == 0 || time.Since(progressAt) > handOverTimeout) {
			break
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
	n.TakeBack()
	ctx, cancel := context.WithTimeout(ctx, partTimeout)
	defer cancel()
	n.peers.links.CloseWhenRead(ctx)
	return remaining
}

// HandOverSome does one round of HandOver. It stops earlier if the outbox of a peer is half full. The next call then
// continues the round. It returns how many jobs of the round are not handed over yet, and whether the round is
// complete. The owner of a Manual node calls it until a complete round has no remaining jobs.
func (n *Node) HandOverSome() (remaining int, complete bool) {
	h, keeps := &n.handOver, n.KeepsJobs()
	if n.runPeerPurges() { // the peers have purged already, and would keep these jobs
		return h.remaining, false
	}
	for h.shard < len(n.shards) {
		n.updateView()
		anyPeer, capacity := n.peerCapacity(!h.laterRound)
		switch {
		case !anyPeer:
			h.remaining, h.shard = 0, len(n.shards) // no peer can take the jobs: end the round
			continue
		case !capacity:
			return h.remaining, false
		}
		sh := &n.shards[h.shard]
		err := n.apply(sh, forJobs(drainBatch), &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
			next, left := s.Retire(now, h.pos, drainBatch, keeps, !h.laterRound, fx)
			h.pos, h.remaining = next, h.remaining+left
		})
		switch {
		case err != nil: // the log has no space: end the round, and try again in the next one
			h.remaining, h.shard = h.remaining+1, len(n.shards)
		case h.pos < 0:
			h.pos, h.shard = 0, h.shard+1
		}
	}
	remaining = h.remaining
	*h = handOver{laterRound: true}
	return remaining, true
}

// TakeBack keeps the jobs that were given to nodes that have not answered. It is the end of HandOver.
func (n *Node) TakeBack() {
	for i := range n.shards {
		for pos := int64(0); pos >= 0; {
			if n.apply(&n.shards[i], forJobs(drainBatch), &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
				pos = s.TakeBack(now, pos, drainBatch, fx)
			}) != nil {
				return // the log has no space
			}
		}
	}
}

// KeepsJobs reports whether the node will have its jobs again after a restart, because its log has all of them.
func (n *Node) KeepsJobs() bool {
	j := n.journal.Load()
	return j != nil && !j.snapshot && j.compactor.complete()
}

// peerCapacity reports whether there is a linked peer that may take jobs, and whether the outboxes of all such peers
// have space. withLeavers includes the peers that leave: they take no jobs, but deliver their copies, so they must hear of leases.
func (n *Node) peerCapacity(withLeavers bool) (anyPeer, capacity bool) {
	p := &n.peers
	if p.links == nil {
		return false, false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	capacity = true
	for id, m := range p.members {
		if m.Failed || m.Leaving && !withLeavers || m.suspect || !p.links.State(id).Up {
			continue
		}
		anyPeer, capacity = true, capacity && p.links.HasCapacity(id)
	}
	return anyPeer, capacity
}
