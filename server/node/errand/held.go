package errand

import (
	"slices"

	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/nodeset"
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

// ReturnToOwners returns held jobs of which this node has no copy, and waits for no answer. The node that has delivered them may be
// gone, so it leaves them to the leader if it can; see returnForPeer.
func (es *Errands) ReturnToOwners(held []wire.Target, worker string) {
	v := es.peers.View()
	if to := peers.Working(v); v.Leader != nodeset.Self && to.Has(v.Leader) {
		es.sendReturns(nodeset.Of(v.Leader), wire.Order{Command: crashOf(worker), TakeOver: true}, held)
	} else {
		es.sendReturns(to, wire.Order{Command: crashOf(worker)}, held)
	}
}

// returnForPeer returns the held jobs of another node's client. For those without a copy here it tells all nodes. Only an owner obeys,
// the token protects a later delivery, and a crash leaves a back-off alone.
func (es *Errands) returnForPeer(held []wire.Target, worker string) {
	unknown := slices.DeleteFunc(slices.Clone(held), func(t wire.Target) bool { return es.shards.Get(&t.ID, func(*store.Job) {}) })
	es.ReturnHeld(held, worker)
	es.sendReturns(peers.Working(es.peers.View()), wire.Order{Command: crashOf(worker)}, unknown)
}

func (es *Errands) sendReturns(to nodeset.Set, order wire.Order, held []wire.Target) {
	for batch := range slices.Chunk(held, returnsBatch) {
		part := order
		part.Jobs = batch
		es.peers.Send(to, wire.KindCommand, part.Append, nil)
	}
}
