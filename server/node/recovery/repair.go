package recovery

import (
	"math"
	"time"

	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// If a peer is lost, the nodes that hold copies of its jobs make new ones on other nodes. If it returns, they renew its outdated copies.
// Package store decides which; this file says when, and how fast.

const (
	repairBatch   = 256         // positions that are visited before the shard's lock is released for a moment
	repairPerTurn = 16          // batches of one upkeep
	checkPerTurn  = 256         // while they make no copies, and no link is delayed
	lostAfter     = time.Minute // see SetRepair
	repairRate    = 20 << 20
)

// SetRepair sets after which time a failed peer is lost, and how many bytes of new copies the node sends per second. If after is 0, no
// peer is ever lost.
func (rc *Recovery) SetRepair(after time.Duration, bytesPerSecond int64) {
	rc.peers.SetLostAfter(after)
	rc.repairRate.Store(bytesPerSecond)
}

// checkCopies lets each shard check the copies of its jobs, because peers were lost or have come.
func (rc *Recovery) checkCopies() {
	rc.beginningCheck.Store(true)
	defer rc.beginningCheck.Store(false)
	rc.checks.Add(1)
	back, returned := rc.peers.TakeBack()
	rc.shards.OnEach(func(s *store.Shard, now unit.Millis, _ *model.Effects) { s.Repair.Check(now, back, returned) })
}

// repairCopies spends the bytes of one upkeep. The check and the renewals take turns at going first, so neither starves the other. A large
// job may need more bytes than one upkeep has: then the next ones wait.
func (rc *Recovery) repairCopies() {
	share := max(1, rc.repairRate.Load()*clock.UpkeepEvery.Milliseconds()/1000)
	rc.repairLeft = min(share, rc.repairLeft+share)
	if rc.repairLeft <= 0 {
		return
	}
	rc.renewsFirst = !rc.renewsFirst
	if rc.renewsFirst {
		rc.renewCopies()
	}
	rc.replaceCopies()
	rc.renewCopies()
}

// replaceCopies goes on with the check. Jobs with the fewest copies come first.
func (rc *Recovery) replaceCopies() {
	for batches := 0; batches < checkPerTurn && rc.repairLeft > 0; batches++ {
		lowest := math.MaxInt
		at := -1
		for i := range rc.shards.All() {
			rc.shards.All()[i].Read(func(s *store.Shard) {
				if level, ok := s.Repair.Level(rc.clock.Now()); ok && level < lowest {
					lowest = level
					at = i
				}
			})
		}
		if at < 0 || rc.repairMustWait(lowest, batches) {
			return
		}
		err := rc.shards.Apply(rc.shards.All()[at], shards.ForJobs(repairBatch), &shards.AOFPos{}, func(s *store.Shard, now unit.Millis, fx *model.Effects) {
			rc.repairLeft -= s.Repair.Step(now, repairBatch, rc.repairLeft, fx)
			if _, goesOn := s.Repair.Level(now); !goesOn { // only now, because jobs may have ended before they got their copies
				rc.catchUp.keys.topUp.Store(true)
			}
		})
		if err != nil {
			return // the AOF has no space: try again at the next upkeep
		}
	}
}

// renewCopies sends the bodies and results that holders have missed. That needs no space in the AOF.
func (rc *Recovery) renewCopies() {
	batches := 0
	for _, sh := range rc.shards.All() {
		more := false
		sh.Read(func(s *store.Shard) { more = s.Repair.MustRenew() })
		for ; more && rc.repairLeft > 0 && batches < checkPerTurn; batches++ {
			rc.shards.ApplyUnlogged(sh, func(s *store.Shard, now unit.Millis, fx *model.Effects) {
				var sent int64
				sent, more = s.Repair.Renew(now, repairBatch, rc.repairLeft, fx)
				rc.repairLeft -= sent
			})
		}
	}
}

// repairMustWait reports whether an upkeep ends after some batches. level is that of the next one; see Repair.Level.
func (rc *Recovery) repairMustWait(level, batches int) bool {
	if level > 0 {
		return batches >= repairPerTurn || rc.peers.LinksAreFull()
	}
	return batches >= repairPerTurn && rc.peers.AreDelayed(rc.peers.View().Available())
}
