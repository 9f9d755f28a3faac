package recovery

import (
	"sync/atomic"

	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/server/node/stats"
)

// Recovery has the progress of each kind of repair.
type Recovery struct {
	clock  clock.Clock
	peers  *peers.Peers
	shards *shards.Shards
	stats  *stats.Cluster

	emptyAt     atomic.Int64 // when the node started without jobs, ms; 0: it had some
	reviewAt    atomic.Int64 // when ReviewLoaded is due, ms; 0: never
	repairRate  atomic.Int64 // see SetRepair
	repairLeft  int64        // bytes that the last repairCopies did not use, or less than 0 if it used too many
	renewsFirst bool         // in the last repairCopies
	catchUp     catchUp
	takeover    takeover
	loaded      loadedJobs

	beginningCheck atomic.Bool                 // checkCopies is running
	checks         atomic.Uint64               // how often it has run
	counted        atomic.Pointer[cachedCount] // never nil
}

// New returns the Recovery of a node.
func New(c clock.Clock, p *peers.Peers, ss *shards.Shards, totals *stats.Cluster) *Recovery {
	rc := &Recovery{clock: c, peers: p, shards: ss, stats: totals}
	rc.SetRepair(lostAfter, repairRate)
	rc.emptyAt.Store(int64(c.Now()))
	rc.counted.Store(&cachedCount{})
	return rc
}

// NoteLoaded says that the node has loaded jobs from its AOF.
func (rc *Recovery) NoteLoaded() {
	rc.emptyAt.Store(0)
	rc.countLoaded()
	rc.reviewAt.Store(int64(rc.clock.Now() + reviewWait))
}

// Upkeep reacts to what has happened to the peers, and goes on with sending them what they lack.
func (rc *Recovery) Upkeep() {
	if rc.peers.TakeResume() {
		rc.Relink()
		rc.resendCopies()
		rc.resumeCopies()
		rc.catchUp.keys.topUp.Store(true)
	}
	rc.CatchUp()
	rc.askAgain()
	if rc.peers.TakeCheck() {
		rc.checkCopies()
	}
	rc.repairCopies()
}
