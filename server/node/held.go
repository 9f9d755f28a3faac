package node

import (
	"slices"
	"sync"

	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/store/wire"
)

// heldReturns counts how often the same held job has come back because its worker's connection ended. That uses up no try,
// so a job that kills its workers would otherwise go from one to the next without a pause. The next worker may be at any node, so
// all nodes count each return (RETURNED). The zero value is ready.
type heldReturns struct {
	mu            sync.Mutex
	recent, older map[ID]int // older is forgotten when recent is full
}

const (
	returnsKept    = 8192 // jobs in each of the two maps
	returnsAtOnce  = 3    // returns of a job before it begins to wait
	returnDelayMax = 300  // seconds
	returnsBatch   = 1024 // jobs in a message
)

// count counts a return of a job, and returns how many seconds it must wait.
func (r *heldReturns) count(id ID) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	earlier := max(r.recent[id], r.older[id])
	if r.recent == nil || len(r.recent) >= returnsKept {
		r.recent, r.older = map[ID]int{}, r.recent
	}
	r.recent[id] = earlier + 1
	if earlier < returnsAtOnce {
		return 0
	}
	return min(returnDelayMax, int64(1)<<min(earlier-returnsAtOnce, 16))
}

// ReturnHeld returns the jobs of those deliveries that are not done. It overwrites held.
func (n *Node) ReturnHeld(held []wire.Target) {
	held = slices.DeleteFunc(held, func(t wire.Target) bool { return !n.HasDelivery(&t.ID, t.Token) })
	for batch := range slices.Chunk(held, returnsBatch) {
		n.sendReturned(batch)
		for i := range batch {
			nack := wire.Command{Op: wire.OpNack, Delay: n.heldReturns.count(batch[i].ID), Free: true}
			n.Run(&wire.Order{Command: nack, TakeOver: true, Jobs: batch[i : i+1]}, nil, &LogPos{})
		}
	}
}

func (n *Node) sendReturned(held []wire.Target) {
	m, p := make(wire.Returned, len(held)), &n.peers
	for i := range held {
		m[i] = held[i].ID
	}
	frame := replication.AppendFrame(nil, byte(wire.KindReturned), m.Append)
	for number := range n.knowing(working(p.view.Load()), wire.KindReturned).Each {
		p.links.Post(p.index.ID(number), frame, nil)
	}
}

func (n *Node) receiveReturned(payload []byte) error {
	m, err := wire.DecodeReturned(payload)
	for _, id := range m {
		n.heldReturns.count(id)
	}
	return err
}
