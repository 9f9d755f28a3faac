package node

import (
	"cmp"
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
	round      handOverRound
	laterRound bool      // the first round is complete
	stay       store.Set // the peers that stay, as known when the latest round began
	roll       rollCall  // the only part that other goroutines use
	askedAgain bool      // the roll call was repeated after a round without remaining jobs
	copies     store.LastCopies
	keys       store.KeyRound
	sessions   uint64 // the sum of those of the links to the peers that may stay
	brokeAt    int64  // since when such a link is down, or 0
}

// handOverRound says how far a round is.
type handOverRound struct {
	begun     bool
	rollOver  bool // when it began, the peers had said whether they stay
	shard     int  // next shard and position to visit
	pos       int64
	keyShard  int // next shard whose keys are sent
	remaining int // jobs that are not handed over yet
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
	n.awaitRollCall()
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
// complete. It is not while the node waits to hear which peers stay. The owner of a Manual node calls it until a complete
// round has no remaining jobs.
func (n *Node) HandOverSome() (remaining int, complete bool) {
	h, r, keeps := &n.handOver, &n.handOver.round, n.KeepsJobs()
	if n.runPeerPurges() { // the peers have purged already, and would keep these jobs
		return r.remaining, false
	}
	if !r.begun {
		r.begun = true
		h.stay, r.rollOver = n.callRoll()
	}
	if n.awaitsLink() {
		remaining, h.round = r.remaining, handOverRound{}
		return remaining, false
	}
	keysReturn := keeps && n.drain.since.Load() == 0 // a node that leaves the cluster does not come back
	if !n.handOverJobs(keeps) || r.rollOver && !keysReturn && !n.handOverKeys() {
		return r.remaining, false
	}
	remaining, complete = r.remaining, r.rollOver
	if complete && n.mustAskAgain(keeps) {
		h.roll.repeat()
		h.askedAgain, complete = h.askedAgain || remaining == 0, false
	}
	h.round, h.laterRound, h.keys.Sent = handOverRound{}, true, 0
	return remaining, complete
}

// awaitsLink reports whether the link to a peer that may stay has broken, and may come back in a moment. Keys have no
// receipts, so they are all sent again over a new link.
func (n *Node) awaitsLink() bool {
	n.updateView()
	h, p, now := &n.handOver, &n.peers, n.clock.Now()
	v, sessions, down := p.view.Load(), uint64(0), false
	for number := range h.roll.mayStay().And(v.Reachable).Minus(v.Gone).Each {
		link := p.links.State(p.index.ID(number))
		sessions, down = sessions+link.Session, down || !link.Up
	}
	if !down {
		h.brokeAt = 0
	} else if h.brokeAt = cmp.Or(h.brokeAt, now); now-h.brokeAt < rollCallWait {
		return true
	}
	if sessions != h.sessions && h.keys.Attempt > 0 {
		h.keys.NextAttempt(h.keys.Nodes)
		h.round.keyShard = 0
	}
	h.sessions = sessions
	return false
}

// mustAskAgain reports whether what a round has done is certain only after another roll call. A keeper of keys may have
// begun to stop before they came. And other nodes that stop name holders that may not have their copy: this node has
// asked those, and their answers come before that to the roll call.
func (n *Node) mustAskAgain(keeps bool) bool {
	h := &n.handOver
	if h.keys.Sent > 0 {
		return true
	}
	onlySomeStay := !h.stay.Empty() && !n.peers.view.Load().Known.In(h.stay)
	return keeps && onlySomeStay && h.round.remaining == 0 && !h.askedAgain
}

// handOverJobs goes on with the jobs of a round, and reports whether it has visited all.
func (n *Node) handOverJobs(keeps bool) bool {
	h, r := &n.handOver, &n.handOver.round
	for r.shard < len(n.shards) {
		n.updateView()
		anyPeer, capacity := n.peerCapacity(!h.laterRound)
		switch {
		case !anyPeer:
			r.remaining, r.shard = 0, len(n.shards) // no peer can take the jobs: end the round
			continue
		case !capacity:
			return false
		}
		err := n.apply(&n.shards[r.shard], forJobs(drainBatch), &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
			next, left := s.Retire(now, r.pos, drainBatch, keeps, !h.laterRound, fx)
			if keeps && r.rollOver {
				left = max(left, s.LeaveCopies(now, r.pos, drainBatch, h.stay, &h.copies, fx)) // a job may wait for both
			}
			r.pos, r.remaining = next, r.remaining+left
		})
		switch {
		case err != nil: // the log has no space: end the round, and try again in the next one
			r.remaining, r.shard = r.remaining+1, len(n.shards)
		case r.pos < 0:
			r.pos, r.shard = 0, r.shard+1
		}
	}
	return true
}

// handOverKeys goes on with sending the keys that FOR keeps to peers that stay. It reports whether it has visited all.
func (n *Node) handOverKeys() bool {
	h, r := &n.handOver, &n.handOver.round
	keepers := n.keyKeepers(h.stay)
	if keepers.Empty() {
		return true
	}
	if h.keys.Attempt == 0 || !h.keys.Nodes.In(h.stay) {
		h.keys.NextAttempt(keepers)
		r.keyShard = 0
	}
	for r.keyShard < len(n.shards) {
		if _, capacity := n.peerCapacity(false); !capacity || !n.haveRoom(keepers) {
			return false
		}
		if n.sendKeys(r.keyShard, &h.keys) {
			r.keyShard++
		}
	}
	return true
}

// onlyHereBatch is how many jobs JobsOnlyHere visits before it releases the shard's lock for a moment.
const onlyHereBatch = 4096

// JobsOnlyHere returns how many jobs a node takes along when it stops: no peer that stays holds them. Call it after
// HandOver, or in its place.
func (n *Node) JobsOnlyHere() (sum int) {
	stay := n.handOver.stay
	if !n.ending.Load() {
		stay = n.peers.view.Load().Reachable
	}
	for i := range n.shards {
		for pos, jobs := int64(0), 0; pos >= 0; sum += jobs {
			n.shards[i].read(func(s *store.Shard) { pos, jobs = s.OnlyHere(pos, onlyHereBatch, stay) })
		}
	}
	return sum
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
