package errand

import (
	"slices"
	"sync"

	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store/wire"
)

// The jobs of a connection that has ended return by an errand, as after a NACK. No client waits for it, so its answers and the upkeep drive it.

// returns has these errands. A delivery is in at most one, which bounds their number. No other lock is taken while mu is held.
type returns struct {
	mu       sync.Mutex
	waiting  []*pendingReturn
	underWay map[wire.Target]bool
}

type pendingReturn struct {
	jobs []wire.Target

	mu     sync.Mutex // comes before the locks of shards
	errand *Errand    // nil: it is over
}

// advance goes on with the errand, and reports whether it is over.
func (r *pendingReturn) advance() (over bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.errand != nil && r.errand.Step(&shards.AOFPos{}) {
		r.errand = nil
	}
	return r.errand == nil
}

// ReturnCrashed gives back those of some deliveries that are not over, and counts a crash of a worker for each.
func (es *Errands) ReturnCrashed(jobs []wire.Target, worker string) {
	es.beginReturn(wire.Command{Op: wire.OpNack, Delay: -1, Free: true, Crashed: true, Worker: worker}, jobs)
}

// ReturnBlameless is ReturnCrashed, but counts neither a crash nor the delivery.
func (es *Errands) ReturnBlameless(jobs []wire.Target) {
	es.beginReturn(wire.Command{Op: wire.OpNack, Delay: -1, Free: true, Undone: true}, jobs)
}

// beginReturn ignores errors, because the next check of the leases finds the jobs again.
func (es *Errands) beginReturn(c wire.Command, jobs []wire.Target) {
	for batch := range slices.Chunk(es.returns.claim(jobs), errandBatch) {
		r := &pendingReturn{jobs: batch}
		_, r.errand = es.Run(&wire.Order{Command: c, TakeOver: es.peers.Size() == 1, Jobs: batch}, func() { r.advance() }, &shards.AOFPos{})
		es.returns.step(r)
	}
}

// Upkeep goes on with the returns that wait for other nodes.
func (es *Errands) Upkeep() {
	rs := &es.returns
	rs.mu.Lock()
	waiting := rs.waiting
	rs.waiting = nil
	rs.mu.Unlock()
	for _, r := range waiting {
		rs.step(r)
	}
}

// claim marks deliveries as under way, and returns those that were not.
func (rs *returns) claim(jobs []wire.Target) (fresh []wire.Target) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for _, t := range jobs {
		if !rs.underWay[t] {
			rs.underWay[t], fresh = true, append(fresh, t)
		}
	}
	return fresh
}

// step goes on with a return, and leaves it to Upkeep unless it is over.
func (rs *returns) step(r *pendingReturn) {
	over := r.advance()
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if !over {
		rs.waiting = append(rs.waiting, r)
		return
	}
	for _, t := range r.jobs {
		delete(rs.underWay, t)
	}
}
