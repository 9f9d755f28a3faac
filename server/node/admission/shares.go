package admission

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/store/unit"
)

// A queue may grow only while it holds less than its share. The share is the same for all queues, and falls with
// the cube of the free memory:
//
//	the node uses   65%   67%   70%   73%    75%
//	the share is    65%   33%   8%    0.5%   0
//
// So the largest queue is refused first, and each queue stops while there is room for smaller ones. That needs no ranking, and holds
// for any number of queues. Each node judges by what it holds itself, including copies.

const (
	fairPercent     = 65   // of maxmemory; below it, no queue is too large
	growthTolerance = 2    // multiplies the free memory, for the addition that takes a queue over its share
	copyTolerance   = 1.2  // the same for a copy
	leastExtra      = 200  // follow-ups may add at least this fraction of maxmemory to a queue
	reviewEvery     = 1000 // milliseconds
)

// usage is the memory of a queue and of its node, in bytes.
type usage struct{ held, used, limit int64 }

func (g *Gate) usageOf(queue []byte) usage {
	used, limit := g.shards.Memory()
	return usage{held: g.shards.QueueMemory(queue).Jobs, used: used, limit: limit}
}

// free returns what is left for new work.
func (u usage) free() int64 { return percent(u.limit, peers.LowPercent) - u.used }

// exceedsShare reports whether the queue is too large, if the free memory counts so many times.
func (u usage) exceedsShare(times float64) bool {
	start := percent(u.limit, fairPercent)
	if u.limit <= 0 || u.used <= start {
		return false
	}
	left := times * float64(u.free()) / float64(max(1, percent(u.limit, peers.LowPercent)-start))
	return float64(u.held) > float64(start)*left*left*left
}

// mayGrow reports whether the queue is within its share, and an addition does not take it far beyond.
func (u usage) mayGrow(growth int64, times float64) bool {
	after := usage{u.held + growth, u.used + growth, u.limit}
	return !u.exceedsShare(times) && !after.exceedsShare(times*growthTolerance)
}

// isSmall reports whether the follow-ups of the queue need no limit of their own.
func (u usage) isSmall() bool { return u.held <= u.limit/leastExtra }

// shares has what the Gate knows about large queues.
type shares struct {
	largest  atomic.Int64 // the bytes of the largest queue at the last review or refusal
	reviewAt unit.Millis  // only the upkeep uses it

	mu sync.Mutex
	// bases has the lowest usage since the follow-ups of a queue began to exceed its share. Small queues have no entry, so
	// there are about leastExtra at most.
	bases map[string]usage
	// handedOver is how much of the memory above fairPercent is due to handovers; see handovers.go.
	handedOver int64
}

// admit reports whether a queue may grow. Follow-ups may exceed its share by as much as they leave free. So the workers of a large queue
// can always retry, but workers that feed it cannot stop the small queues.
func (s *shares) admit(queue []byte, u usage, growth int64, class Class, times float64) bool {
	if u.mayGrow(growth, 1) {
		return true
	}
	if u.held > s.largest.Load() {
		s.largest.Store(u.held)
	}
	if class != FollowUp {
		return u.mayGrow(growth, times)
	}
	return u.isSmall() || float64(s.extraOf(queue, u)) <= times*float64(max(u.limit/leastExtra, u.free()-growth))
}

// extraOf notes the usage of a queue, and returns how many bytes it has gained beyond its share. They count only as far as the node has
// grown too, so work can always pass from one queue to the next.
func (s *shares) extraOf(queue []byte, u usage) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	base, known := s.bases[string(queue)]
	if !known || base.limit != u.limit {
		base = u
	}
	base.held = min(base.held, u.held)
	base.used = min(base.used, u.used)
	s.bases[string(queue)] = base
	return min(u.held-base.held, u.used-base.used)
}

// Review is the upkeep of the shares. It finds the largest queue, and renews the reserve of the queues that are no longer too large.
func (g *Gate) Review(now unit.Millis) {
	s := &g.shares
	s.trimHandedOver(g.shards.Memory())
	s.mu.Lock()
	names := slices.Collect(maps.Keys(s.bases))
	s.mu.Unlock()
	for _, name := range names {
		if u := g.usageOf([]byte(name)); u.isSmall() || !u.exceedsShare(1) {
			s.mu.Lock()
			delete(s.bases, name)
			s.mu.Unlock()
		}
	}
	if g.Ample(0) || now < s.reviewAt {
		return
	}
	s.reviewAt = now + reviewEvery
	var largest int64
	for _, q := range g.shards.LargestQueues(1, nil) {
		largest = q.Jobs
	}
	s.largest.Store(largest)
}
