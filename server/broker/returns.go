package broker

import (
	"sync"

	"github.com/disqo/disqo/server/node"
)

// Returns counts how often the same held job has come back because its worker's connection ended. That uses up no try,
// so a job that kills its workers would otherwise go from one to the next without a pause. The zero value is ready.
type Returns struct {
	mu            sync.Mutex
	recent, older map[node.ID]int // older is forgotten when recent is full
}

const (
	returnsKept    = 8192 // jobs in each of the two maps
	returnsAtOnce  = 3    // returns of a job before it begins to wait
	returnDelayMax = 300  // seconds
)

// Delay counts a return of a job, and returns how many seconds it must wait.
func (r *Returns) Delay(id node.ID) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	earlier := max(r.recent[id], r.older[id])
	if r.recent == nil || len(r.recent) >= returnsKept {
		r.recent, r.older = map[node.ID]int{}, r.recent
	}
	r.recent[id] = earlier + 1
	if earlier < returnsAtOnce {
		return 0
	}
	return min(returnDelayMax, int64(1)<<min(earlier-returnsAtOnce, 16))
}
