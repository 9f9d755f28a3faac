package queueing

import (
	"errors"

	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/server/node/admission"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
)

// ErrNoMemoryForOrder is an error of Add. Its text is for clients.
var ErrNoMemoryForOrder = errors.New("the leader must hold all jobs of an ORDERED queue, and is above 75% of its maxmemory: raise that, or consume jobs")

// CheckAdd returns why Add would find no memory or too few nodes for jobs that add growth bytes.
func (qs *Queues) CheckAdd(spec model.Spec, async bool, growth int64) error {
	return qs.place(&spec, async, growth)
}

// place decides which nodes hold a job of ADDJOB. If this node has no memory for new work, it passes the job on to others. Only if
// they have none either, a follow-up uses the reserve: that of this node, or else theirs.
func (qs *Queues) place(spec *model.Spec, async bool, growth int64) error {
	copies := qs.complete(spec, async)
	if !qs.gate.Ample(max(0, growth)) {
		if cause := qs.gate.Check(spec.Queue, growth, admission.New); cause != admission.None {
			sync, passedOn := qs.copiesWithoutSelf(spec, copies)
			err := qs.checkPassingOn(spec, passedOn, cause)
			peersMayRefuse := err != nil || qs.peersLimitFollowUp(spec)
			switch {
			case peersMayRefuse && qs.fitsReserve(spec, growth):
			case err == nil, cause == admission.Memory && qs.fitsPeersReserve(spec, passedOn):
				spec.External = true
				spec.Sync = sync
				return nil
			case err == ErrNoMemoryForOrder: // the usual text would blame the node that the client uses
				return qs.gate.Refuse(cause, nil, err)
			default:
				return qs.gate.Refuse(cause, spec.Queue, err)
			}
		}
	}
	// Later jobs of an ORDERED queue must wait for this one, so this node must hold it.
	spec.External = qs.peers.Self.Leaving() && !qs.rules.Book().For(spec.Queue).Ordered()
	return qs.checkPeers(spec, copies)
}

// copiesWithoutSelf returns Sync and the result of complete for a job that this node has no memory for.
func (qs *Queues) copiesWithoutSelf(spec *model.Spec, copies int) (sync uint16, passedOn int) {
	if !spec.DefaultSync {
		return spec.Sync, copies
	}
	left := func(n int) int {
		return min(n, max(qs.peers.View().DefaultSync(n, nodeset.Of(nodeset.Self)), qs.quorum()))
	}
	return uint16(left(int(spec.Sync))), left(copies)
}

// peersLimitFollowUp reports whether too few peers would take a follow-up whatever the size of its queue.
func (qs *Queues) peersLimitFollowUp(spec *model.Spec) bool {
	return spec.Reserve && !spec.Replaces && qs.gate.PeersForLargeQueues() < int(spec.Repl)
}

func (qs *Queues) fitsReserve(spec *model.Spec, growth int64) bool {
	if spec.Replaces {
		return true
	}
	return spec.Reserve && qs.gate.Check(spec.Queue, growth, admission.FollowUp) == admission.None
}

// fitsPeersReserve reports whether other nodes can hold a follow-up. The jobs that they hand over for workers can fill this node far
// beyond its own reserve.
func (qs *Queues) fitsPeersReserve(spec *model.Spec, copies int) bool {
	if !spec.Reserve || qs.rules.Book().For(spec.Queue).Ordered() {
		return false
	}
	if qs.gate.HasReserve() { // the queue has used up its part of it
		return false
	}
	return qs.peers.View().Reachable.Len()-qs.gate.PeersWithoutReserve() >= copies
}

// complete sets Repl, Sync, Unheld and Reserve. It returns how many nodes must be able to hold the job.
func (qs *Queues) complete(spec *model.Spec, async bool) (copies int) {
	qs.fillCopies(spec)
	spec.Unheld = qs.unheld(spec.Queue)
	spec.Reserve = admission.ClassOf(spec) == admission.FollowUp
	if async {
		spec.Sync = 1
		return int(spec.Repl)
	}
	return int(spec.Sync)
}

// checkPassingOn returns why other nodes cannot hold a job that this node has no memory for.
func (qs *Queues) checkPassingOn(spec *model.Spec, copies int, cause admission.Cause) error {
	if qs.shards.MemoryLevel() >= 2 && !spec.Scheduled {
		return shards.ErrMemory
	}
	if cause == admission.LargeQueues && !qs.peersTakeLargeQueue(spec, copies) {
		return shards.ErrMemory
	}
	situation := qs.situation(copies)
	situation.LowMemory = true
	_, err := replication.Plan(situation)
	if err == nil && qs.rules.Book().For(spec.Queue).Ordered() {
		return ErrNoMemoryForOrder
	}
	return err
}

// peersTakeLargeQueue reports whether a queue that is too large for this node can grow at others. Either it spreads over further nodes,
// or enough peers have room for all of it.
func (qs *Queues) peersTakeLargeQueue(spec *model.Spec, copies int) bool {
	roomy := qs.gate.PeersWithRoom(qs.shards.QueueMemory(spec.Queue).Jobs)
	if qs.returnsToLeader(spec.Queue) {
		return roomy.Len() >= copies && roomy.Has(qs.peers.View().Leader)
	}
	return roomy.Len() >= copies || qs.gate.PeersForLargeQueues() >= int(spec.Repl)
}

// returnsToLeader reports whether the leader holds all jobs of a queue, so that more nodes give it no more room.
func (qs *Queues) returnsToLeader(queue []byte) (returns bool) {
	qs.shards.ByQueue(queue).Read(func(s *store.Shard) { returns = s.Queues.IsList(qs.clock.Now(), queue) })
	return returns || qs.rules.Book().For(queue).Limited()
}

// checkPeers returns why too few other nodes can hold copies of a job that this node has memory for.
func (qs *Queues) checkPeers(spec *model.Spec, copies int) error {
	if copies == 1 && !qs.peers.Self.Leaving() { // this node is enough
		return nil
	}
	situation := qs.situation(copies)
	switch {
	case spec.Replaces:
		situation.Full = 0
	case spec.Reserve && situation.Full > 0:
		situation.Full = qs.gate.PeersWithoutReserve()
	}
	_, err := replication.Plan(situation)
	if err == nil {
		return nil
	}
	situation.Full = 0
	if _, unreachable := replication.Plan(situation); unreachable != nil { // more memory would not help
		return err
	}
	return qs.gate.Refuse(admission.Peers, spec.Queue, err)
}

func (qs *Queues) situation(copies int) replication.Situation {
	view := qs.peers.View()
	return replication.Situation{Copies: copies, Reachable: view.Reachable.Len(), Full: view.Full.Len(), Leaving: qs.peers.Self.Leaving()}
}

// forNew returns the reservation for the records of new jobs.
func forNew(spec *model.Spec, bytes int) shards.Reservation {
	return shards.Reservation{Bytes: bytes, Class: admission.ClassOf(spec).OnDisk()}
}
