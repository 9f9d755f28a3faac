package recovery

import (
	"fmt"
	"math"

	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// Any goroutine may call the functions in this file. Work passes from the peers to the upkeep, and then to the shards. They are read
// in that order, so that none is overlooked on its way.

const (
	countBatch = 2048 // positions that are visited before the shard's lock is released for a moment

	// A count is reused for one millisecond per so many jobs, so that frequent INFO takes a few per cent of a core at most.
	jobsPerCachedMilli = 1000

	lagMax = 1000 // milliseconds; a peer that answers more slowly is behind
)

// cachedCount is a number of jobs with too few copies.
type cachedCount struct {
	jobs   int
	alive  nodeset.Set
	checks uint64      // Recovery.checks at that time
	until  unit.Millis // ms
}

// Copies returns how many jobs have too few copies now, and how many have got theirs back. A copy is missing from the moment at which
// nobody reaches its node, until that node or another one has confirmed it with the latest body. In a healthy cluster, no job is visited.
func (rc *Recovery) Copies() (sum model.RepairCounts) {
	h, checks := rc.holders()
	alive := h.Alive.Minus(h.Restarted.And(h.Unchecked))
	last := rc.counted.Load()
	now := rc.clock.Now()
	behind := h.Unchecked.Or(rc.lagging(alive))
	troubled := h.CheckDue || !h.Members.In(alive.Minus(behind)) || last.jobs > 0 || last.checks != checks
	for _, sh := range rc.shards.All() {
		sh.Read(func(s *store.Shard) {
			sum.Repaired += s.Repair.Repaired()
			troubled = troubled || s.Repair.IsBusy()
		})
	}
	if !troubled {
		return sum
	}
	unchanged := last.checks == checks && alive.In(last.alive) && last.alive.In(alive)
	if !unchanged || now >= last.until {
		f := store.Shortfall{Alive: alive, Doubtful: h.Restarted, Behind: behind, MaxCopies: math.MaxInt}
		rc.count(&f, (*store.Shard).CountMissing)
		last = &cachedCount{jobs: f.Jobs, alive: alive, checks: checks, until: now + unit.Millis(rc.shards.Jobs()/jobsPerCachedMilli)}
		rc.counted.Store(last)
	}
	sum.TooFew = last.jobs
	return sum
}

// holders returns which peers count as holders. All are unchecked while the upkeep passes a change to the shards. It also returns
// Recovery.checks.
func (rc *Recovery) holders() (peers.Holders, uint64) {
	h := rc.peers.Holders()
	if rc.beginningCheck.Load() {
		h.Unchecked = h.Members
		h.CheckDue = true
	}
	return h, rc.checks.Load()
}

// lagging returns those of some peers that are behind with reading their links. A link may outlast a freeze, and then all that the peer
// has missed still waits in it.
func (rc *Recovery) lagging(among nodeset.Set) (slow nodeset.Set) {
	for peer := range among.Each {
		if lag, up := (peers.Load{Peers: rc.peers}).Lag(peer); !up || lag > lagMax {
			slow = slow.With(peer)
		}
	}
	return slow
}

func (rc *Recovery) count(f *store.Shortfall, step func(*store.Shard, *store.Shortfall, *model.Cursor)) {
	f.Now = rc.clock.Now()
	for _, sh := range rc.shards.All() {
		for cursor := new(model.Cursor); !cursor.Done(); {
			sh.Read(func(s *store.Shard) { step(s, f, cursor.For(countBatch)) })
		}
	}
}

// isVerifying reports whether this node has yet to compare its copies with those of some peers.
func (rc *Recovery) isVerifying(h peers.Holders, with nodeset.Set) bool {
	verifying := h.CheckDue || !h.Unchecked.And(with).Empty()
	for _, sh := range rc.shards.All() {
		sh.Read(func(s *store.Shard) { verifying = verifying || s.Repair.IsVerifying(with) })
	}
	return verifying
}

// Outdated measures the work that is left until the copies of this node are as recent as those of its linked peers; 0: none.
func (rc *Recovery) Outdated() (work int) {
	h, _ := rc.holders()
	if linked := rc.peers.View().Responsive(); !linked.Empty() && rc.isVerifying(h, linked) {
		work++
	}
	return work + rc.shards.Sum((*store.Shard).OutdatedHere)
}

// Unfinished returns what this node has to do before the cluster can lose a node, as phrases that follow the node's name. It counts
// afresh. If it finds something missing that no repair is working on, it starts one.
func (rc *Recovery) Unfinished() (reasons []string) {
	h, _ := rc.holders()
	verifying := rc.isVerifying(h, h.Alive)
	repairing := false
	catchingUp := false
	for _, sh := range rc.shards.All() {
		sh.Read(func(s *store.Shard) {
			repairing = repairing || s.Repair.IsBusy()
			catchingUp = catchingUp || s.IsCatchingUp(h.Alive)
		})
	}
	keys := &rc.catchUp.keys
	allAlive := h.Members.In(h.Alive)
	f := store.Shortfall{Alive: h.Alive, MaxCopies: 1 + h.Members.Len()}
	rc.count(&f, (*store.Shard).CountMissing)
	rc.count(&f, (*store.Shard).CountMissingResults)
	rc.count(&f, (*store.Shard).CountMissingKeys)
	if f.Jobs > 0 {
		reasons = append(reasons, fmt.Sprintf("has %d jobs with too few copies", f.Jobs))
		if allAlive && !repairing {
			rc.peers.RequestCheck()
		}
	}
	if f.Outdated > 0 {
		reasons = append(reasons, fmt.Sprintf("knows of %d outdated copies", f.Outdated))
	}
	if f.Results > 0 {
		reasons = append(reasons, fmt.Sprintf("has %d kept results with too few copies", f.Results))
	}
	if f.Keys > 0 {
		reasons = append(reasons, fmt.Sprintf("has %d unique keys with too few copies", f.Keys))
	}
	if f.Results+f.Keys > 0 && allAlive {
		keys.topUp.Store(true)
	}
	if verifying {
		reasons = append(reasons, "is checking which copies the others hold")
	}
	if !rc.lagging(h.Alive.And(rc.peers.View().Responsive())).Empty() {
		reasons = append(reasons, "has a peer that is behind with its messages")
	}
	if keys.isBusy() {
		reasons = append(reasons, "is exchanging unique keys and kept results")
	}
	if catchingUp {
		reasons = append(reasons, "is exchanging settings, schedules and the states of jobs")
	}
	return reasons
}
