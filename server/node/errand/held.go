package errand

import (
	"slices"

	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store/wire"
)

// returnsBatch is how many jobs one order returns.
const returnsBatch = 1024

// crashOf returns the command that gives back the held jobs of a worker whose connection has ended.
func crashOf(worker string) wire.Command {
	return wire.Command{Op: wire.OpNack, Delay: -1, Free: true, Crashed: true, Worker: worker}
}

// ReturnHeld returns the jobs of those deliveries that are not done. It overwrites held.
func (es *Errands) ReturnHeld(held []wire.Target, worker string) {
	held = slices.DeleteFunc(held, func(t wire.Target) bool { return !es.shards.HasDelivery(&t.ID, t.Token) })
	for batch := range slices.Chunk(held, 1) {
		es.Run(&wire.Order{Command: crashOf(worker), TakeOver: true, Jobs: batch}, nil, &shards.AOFPos{})
	}
}

// ReturnToOwners returns held jobs of which this node has no copy. It tells all nodes, and waits for no answer. Only an owner obeys,
// the token protects a later delivery, and a crash leaves a back-off alone.
func (es *Errands) ReturnToOwners(held []wire.Target, worker string) {
	for batch := range slices.Chunk(held, returnsBatch) {
		order := wire.Order{Command: crashOf(worker), Jobs: batch}
		es.peers.Send(es.peers.Knowing(peers.Working(es.peers.View()), wire.KindCommand), wire.KindCommand, order.Append, nil)
	}
}
