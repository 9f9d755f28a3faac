package node

import (
	"log/slog"
	"sync"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/cluster/admission"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// Nodes pass on the keys that FOR keeps after their jobs, so that restarts without a log do not free them, and the jobs
// that KEEP keeps. Package store decides who keeps them (protocol_kept_keys.go, protocol_finished.go); this file says when they
// are sent, and how fast.

const (
	keyBatch      = 256 // keys that are visited before the shard's lock is released for a moment
	keysPerUpkeep = 64  // batches
	keysAskAgain  = 500 // milliseconds until a node that has started empty asks a peer again
)

// keyRefill is the exchange of keys with nodes that have started empty.
type keyRefill struct {
	mu       sync.Mutex
	wanted   store.Set // peers that have asked this node for keys
	received store.Set // peers that have sent all their keys to this node

	// The upkeep owns the rest.
	askedAt int64
	round   store.KeyRound // none is under way if Nodes is empty
	members store.Set      // the peers that were not lost when the last round began, or have come since
	shard   int
	served  store.Set // peers that have got or are getting all keys over their present links
}

func (r *keyRefill) noteWanted(from uint16) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wanted = r.wanted.With(from)
}

func (r *keyRefill) noteReceived(from uint16) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.received = r.received.With(from)
}

// refillKeys asks the peers for keys if this node has started empty, and sends keys to peers that have, or when a peer
// is lost.
func (n *Node) refillKeys() {
	r, v, now := &n.peers.catchUp.keys, n.peers.view.Load(), n.clock.Now()
	if v.Ending {
		return
	}
	r.mu.Lock()
	wanted, missing := r.wanted.And(v.Linked).Minus(r.served), v.Linked.Minus(r.received)
	r.wanted = store.Set{} // a peer asks until it has all
	r.mu.Unlock()
	if !missing.Empty() && n.emptyAt.Load() != 0 && !v.Leaving && now-r.askedAt >= keysAskAgain {
		r.askedAt = now
		n.applyUnlogged(&n.shards[0], func(s *store.Shard, _ int64, fx *store.Effects) { s.AskForKeys(missing, fx) })
	}
	members := v.Known.Minus(v.Lost)
	r.members = r.members.Or(members)
	if someLost := !r.members.In(members); r.round.Nodes.Empty() && (someLost || !wanted.Empty()) {
		r.members, r.served = members, r.served.Or(wanted)
		r.round = store.KeyRound{Nodes: n.keyKeepers(v.Linked).With(store.Self), Empty: wanted}
	}
	if !r.round.Nodes.Empty() && n.sendRefill() {
		n.applyUnlogged(&n.shards[0], func(s *store.Shard, _ int64, fx *store.Effects) { s.ConfirmKeys(r.round.Empty.And(r.served), fx) })
		r.round, r.shard = store.KeyRound{}, 0
	}
}

// sendRefill goes on with sending keys to peers that have started empty, at the pace of catchUpPeers. It reports whether
// all are sent.
func (n *Node) sendRefill() bool {
	r := &n.peers.catchUp.keys
	for batches := 0; r.shard < len(n.shards); {
		if backlog, capacity := n.outboxes(); !capacity || batches == keysPerUpkeep || batches > 0 && backlog > catchUpBacklog {
			return false
		}
		if !n.haveRoom(r.round.Empty) {
			return false
		}
		if n.sendKeys(r.shard, &r.round) {
			r.shard++
		} else {
			batches++
		}
	}
	return true
}

// sendKeys sends a batch of keys, and reports whether the shard has no more.
func (n *Node) sendKeys(shard int, round *store.KeyRound) (done bool) {
	n.applyUnlogged(&n.shards[shard], func(s *store.Shard, now int64, fx *store.Effects) { done = s.SendKeys(now, round, keyBatch, fx) })
	return done
}

// keyKeepers returns those of some peers that can keep keys. Peers that are short of memory count only if all are.
func (n *Node) keyKeepers(peers store.Set) store.Set {
	if roomy := peers.Minus(n.peers.view.Load().Full); !roomy.Empty() {
		return roomy
	}
	return peers
}

// receiveKey keeps a key for a peer, if there is space for it.
func (n *Node) receiveKey(sh *shard, m *wire.KeptKey) {
	err := ErrNoMemory
	if n.MemoryLevel() < 2 {
		need := reservation{store.KeptKeySize(m) + aof.RecordOverhead, aof.Ordinary}
		err = n.apply(sh, need, &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) { s.ReceiveKey(now, m, fx) })
	}
	if err != nil {
		n.peers.warnings.Say(slog.LevelWarn, admission.Known(n.ID()),
			"no space for the keys of UNIQUE ... FOR that a peer passes on, so a repeated ADDJOB may add a second job; "+
				"free memory and disk before you restart more nodes", "error", err)
	}
}
