package queueing

import (
	"sync/atomic"

	"github.com/disqo/disqo/server/node/admission"
	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/rulebook"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/server/node/stats"
)

// Queues changes the queues of a node. All methods are safe for concurrent use, except in a TxLock.
type Queues struct {
	*state
	shards *shards.Shards
	gate   admission.Gate
}

// state is what Queues shares with the results of Through.
type state struct {
	clock clock.Clock
	peers *peers.Peers
	rules *rulebook.Rules
	stats *stats.Cluster

	defaultRepl, defaultSync atomic.Int64 // see SetDefaults
	quotas                   quotas
}

// New returns the Queues of a node.
func New(c clock.Clock, p *peers.Peers, ss *shards.Shards, gate admission.Gate, rules *rulebook.Rules, totals *stats.Cluster) Queues {
	return Queues{&state{clock: c, peers: p, rules: rules, stats: totals}, ss, gate}
}

// Through returns the Queues for the shards of a TxLock or a Replacement.
func (qs *Queues) Through(ss *shards.Shards) Queues { return Queues{qs.state, ss, qs.gate.Through(ss)} }

// SetDefaults sets the copies of a job whose producer does not name a number. repl nodes hold the job, or all nodes if there are fewer.
// The producer gets its answer when sync of them hold it.
func (qs *Queues) SetDefaults(repl, sync int) {
	if was := qs.defaultRepl.Swap(int64(repl)); was != 0 && was < int64(repl) {
		qs.peers.RequestCheck()
	}
	qs.defaultSync.Store(int64(sync))
}
