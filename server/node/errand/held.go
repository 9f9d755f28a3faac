package errand

import (
	"slices"
	"sync"

	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// heldReturns counts how often the same held job has come back because its worker's connection ended. That uses up no try,
// so a job that kills its workers would otherwise go from one to the next without a pause. The next worker may be at any node, so
// all nodes count each return (RETURNED). The zero value is ready.
type heldReturns struct {
	mu            sync.Mutex
	recent, older map[jobid.ID]int // older is forgotten when recent is full
}

const (
	returnsKept    = 8192 // jobs in each of the two maps
	returnsAtOnce  = 3    // returns of a job before it begins to wait
	returnDelayMax = 300  // seconds
	returnsBatch   = 1024 // jobs in a message
)

// count counts a return of a job, and returns how many seconds it must wait.
func (r *heldReturns) count(id jobid.ID) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	earlier := max(r.recent[id], r.older[id])
	if r.recent == nil || len(r.recent) >= returnsKept {
		r.recent, r.older = map[jobid.ID]int{}, r.recent
	}
	r.recent[id] = earlier + 1
	if earlier < returnsAtOnce {
		return 0
	}
	return min(returnDelayMax, int64(1)<<min(earlier-returnsAtOnce, 16))
}

// ReturnHeld returns the jobs of those deliveries that are not done. It overwrites held.
func (es *Errands) ReturnHeld(held []wire.Target) {
	held = slices.DeleteFunc(held, func(t wire.Target) bool { return !es.shards.HasDelivery(&t.ID, t.Token) })
	for batch := range slices.Chunk(held, returnsBatch) {
		es.sendReturned(batch)
		for i := range batch {
			nack := wire.Command{Op: wire.OpNack, Delay: es.heldReturns.count(batch[i].ID), Free: true}
			es.Run(&wire.Order{Command: nack, TakeOver: true, Jobs: batch[i : i+1]}, nil, &shards.AOFPos{})
		}
	}
}

// ReturnToOwners returns held jobs of which this node has no copy. It tells all nodes, and waits for no answer. Only an owner obeys,
// the token protects a later delivery, and a NACK without a delay leaves a back-off alone.
func (es *Errands) ReturnToOwners(held []wire.Target) {
	for batch := range slices.Chunk(held, returnsBatch) {
		order := wire.Order{Command: wire.Command{Op: wire.OpNack, Delay: -1, Free: true}, Jobs: batch}
		es.peers.Send(es.peers.Knowing(peers.Working(es.peers.View()), wire.KindCommand), wire.KindCommand, order.Append, nil)
	}
}

func (es *Errands) sendReturned(held []wire.Target) {
	m := make(wire.Returned, len(held))
	for i := range held {
		m[i] = held[i].ID
	}
	es.peers.Send(es.peers.Knowing(peers.Working(es.peers.View()), wire.KindReturned), wire.KindReturned, m.Append, nil)
}

// ReceiveReturned counts the returns at another node.
//
// Invariant: it changes no job, only the delay of its next return.
func (es *Errands) ReceiveReturned(payload []byte) error {
	m, err := wire.DecodeReturned(payload)
	for _, id := range m {
		es.heldReturns.count(id)
	}
	return err
}
