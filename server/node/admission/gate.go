package admission

import (
	"sync/atomic"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
)

// Class says what a change is for, and so how much space it may use.
type Class uint8

// The classes.
const (
	New      Class = iota // new work
	FollowUp              // it continues accepted work, and may use the reserve
	Control               // it adds no job, but needs a little memory, like SCHEDULE
)

// ClassOf returns the class of a new job.
func ClassOf(spec *model.Spec) Class {
	continues := spec.FollowUp && spec.ByConsumer
	if continues || spec.Replaces {
		return FollowUp
	}
	return New
}

// OnDisk returns the class of the change's reservation in the AOF.
func (c Class) OnDisk() aof.Class {
	if c == FollowUp {
		return aof.FollowUp
	}
	return aof.Ordinary
}

// reservePercent is the part of maxmemory at which the reserve ends.
const reservePercent = 90

// maxReplaced is how many acknowledged jobs a node without memory may have, and still replace jobs. A replaced job stays until all
// its holders know, which is long if one of them is down.
const maxReplaced = 10_000

// Gate admits the changes of a node. All methods are safe for concurrent use. The caller must not hold the mutex of a shard.
type Gate struct {
	*state
	shards *shards.Shards
}

// state is what a Gate shares with the results of Through.
type state struct {
	peers    *peers.Peers
	sync     func() int
	shares   shares
	refusals [causes]atomic.Uint64
}

// NewGate returns the Gate of a node. sync returns how many nodes must confirm a job with the default copies.
func NewGate(p *peers.Peers, ss *shards.Shards, sync func() int) Gate {
	return Gate{&state{peers: p, sync: sync, shares: shares{bases: map[string]usage{}}}, ss}
}

// Through returns the Gate for the shards of a TxLock or a Replacement.
func (g *Gate) Through(ss *shards.Shards) Gate { return Gate{g.state, ss} }

// Admit returns nil if a change may add growth bytes to the memory of a queue. growth is net of what the change removes.
// A refusal is counted.
func (g *Gate) Admit(queue []byte, growth int64, class Class) error {
	if cause := g.Check(queue, growth, class); cause != None {
		return g.Refuse(cause, queue, shards.ErrMemory)
	}
	return nil
}

// Check makes the decision of Admit, for a caller that has another way to try. It counts nothing.
func (g *Gate) Check(queue []byte, growth int64, class Class) Cause {
	if g.Ample(max(0, growth)) {
		return None
	}
	exhausted := !g.shards.EvictDelivered()
	used, limit := g.shards.Memory()
	exempt := g.shards.Exempt()
	fits := peers.MemoryLevel(used, limit) == 0 && used+exempt+growth <= limit
	switch {
	case class == Control:
		fits = !exhausted
	case growth <= 0:
		fits = !exhausted || g.shards.Counts().Jobs[model.ClassAcked] < maxReplaced
	case class == FollowUp:
		fits = fitsReserve(used, limit, exempt+growth) || g.fitsWithoutHandovers(used, limit, growth)
	}
	grows := growth > 0 && class != Control
	switch {
	case limit <= 0:
	case !fits:
		return Memory
	case grows && !g.shares.admit(queue, g.usageOf(queue), growth, class, 1):
		return LargeQueues
	}
	return None
}

// Ample reports cheaply that this node certainly has so many bytes of memory for any queue.
func (g *Gate) Ample(growth int64) bool {
	return g.shards.StaysAmple(growth + percent(g.shards.MaxMemory(), peers.LowPercent-fairPercent))
}

// Relaxed reports cheaply that neither memory, nor disk, nor a peer is short. A caller then need not work out its net growth.
func (g *Gate) Relaxed(growth int64) bool {
	if j := g.shards.Journal(); j != nil && j.Log.MayBeFull() {
		return false
	}
	return g.Ample(growth) && g.peers.View().Full.Empty()
}

// CheckCopy is Check for the copy of a job that a peer has admitted. Its limits are wider, because the nodes never hold exactly the same.
func (g *Gate) CheckCopy(queue string, growth int64, class Class) Cause {
	if g.Ample(growth) {
		return None
	}
	refusedFrom := model.MemoryShort
	name := []byte(queue)
	if class == FollowUp {
		refusedFrom = model.MemoryExceeded
	}
	switch {
	case g.shards.Pressure() >= refusedFrom:
		return Memory
	case g.shards.MemoryLevel() == 0 && !g.shares.admit(name, g.usageOf(name), growth, class, copyTolerance):
		return LargeQueues
	}
	return None
}

// HasReserve reports whether this node has memory left for follow-ups.
func (g *Gate) HasReserve() bool {
	used, limit := g.shards.Memory()
	return limit <= 0 || used <= percent(limit, reservePercent)
}

func fitsReserve(used, limit, growth int64) bool {
	return used <= percent(limit, reservePercent) && used+growth <= limit
}

// PeersWithoutReserve returns how many reachable peers have used up their reserve.
func (g *Gate) PeersWithoutReserve() int { return g.peersAbove(reservePercent) }

// PeersForLargeQueues returns how many reachable peers have memory for a queue of any size.
func (g *Gate) PeersForLargeQueues() int {
	return g.peers.View().Reachable.Len() - g.peersAbove(fairPercent)
}

// IsShort reports whether the disk of this node is full, or its memory is too scarce for large queues. It takes no lock of a shard.
func (g *Gate) IsShort() bool {
	if g.shards.DiskIsFull() {
		return true
	}
	if g.Ample(0) {
		return false
	}
	used, limit := g.shards.Memory()
	return used > percent(limit, fairPercent)
}

// roomyPercent is the part of maxmemory up to which a peer takes work off a node that is short. It is well below fairPercent, so that
// nodes which fill up together pass nothing on.
const roomyPercent = 55

// PeersWithRoom returns the reachable peers that would be far from full with queues of so many bytes, of which they may have copies already.
func (g *Gate) PeersWithRoom(bytes int64) (roomy nodeset.Set) {
	view := g.peers.View()
	for peer := range view.Reachable.Minus(view.Full).Each {
		if link := g.peers.Link(peer); link.MemoryMax == 0 || max(bytes, link.MemoryUsed) <= percent(link.MemoryMax, roomyPercent) {
			roomy = roomy.With(peer)
		}
	}
	return roomy
}

func (g *Gate) peersAbove(part int64) (n int) {
	for peer := range g.peers.View().Reachable.Each {
		if link := g.peers.Link(peer); link.MemoryMax > 0 && link.MemoryUsed > percent(link.MemoryMax, part) {
			n++
		}
	}
	return n
}

func percent(bytes, part int64) int64 { return bytes/100*part + bytes%100*part/100 }
