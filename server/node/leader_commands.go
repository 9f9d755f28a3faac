package node

import (
	"context"
	"time"

	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/server/forward"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// This file has what a session needs to run a command at the leader: here, or over a stream.

// Unled reports whether the node serves its own lists without further ado, because it has no peers.
func (n *Node) Unled() bool { return n.peers.view.Load().Role == store.Unled }

// Leads reports whether the node has taken the lead. It may not serve yet.
func (n *Node) Leads() bool {
	role := n.peers.view.Load().Role
	return role == store.Elect || role == store.Leader
}

// LeaderIsSilent reports whether the node follows a leader whose link does not answer.
func (n *Node) LeaderIsSilent() bool {
	v := n.peers.view.Load()
	return v.Role == store.Follower && v.Current.Has(v.Leader) && !v.Linked.Has(v.Leader) && !v.Leavers.Or(v.Congested).Has(v.Leader)
}

// LeaderlessSince returns since when no leader takes the commands of this node, in milliseconds; 0 if one does.
func (n *Node) LeaderlessSince() int64 { return n.lead.vacantAt.Load() }

// Term returns a number for the leader's time in office. It is the same at the leader and at its followers.
func (n *Node) Term() int64 { return n.lead.since.Load() }

// Epoch returns a number that changes with the leader.
func (n *Node) Epoch() uint64 { return n.lead.epoch.Load() }

// Enter reports whether this node serves the lists. If so, no other node takes them over before the caller has called Leave.
func (n *Node) Enter() bool {
	l := &n.lead
	if n.peers.view.Load().Role != store.Leader {
		return false
	}
	if l.thawed.Load() || n.mayBeTakenOver(n.clock.Now()-l.checkedAt.Load()) {
		n.updateView()
	}
	if l.running.Add(1); n.peers.view.Load().Role != store.Leader {
		n.Leave()
		return false
	}
	return true
}

// Leave ends what Enter has begun.
func (n *Node) Leave() { n.lead.running.Add(-1) }

// HasLists reports whether IsList or InList may report a list. It takes no lock.
func (n *Node) HasLists() bool { return n.listShards.Load() > 0 || n.Rules().HasLimits() }

// IsList reports whether the leader serves a queue.
func (n *Node) IsList(name []byte) (is bool) {
	if n.Rules().For(name).Limited() {
		return true
	}
	if sh := n.byQueue(name); sh.hasLists.Load() {
		sh.read(func(s *store.Shard) { is = s.IsList(n.clock.Now(), name) })
	}
	return is
}

// InList reports whether the node knows a job, and whether the job is in a queue that the leader serves.
func (n *Node) InList(id *store.ID) (known, listed bool) {
	n.byHash(id.Hash()).read(func(s *store.Shard) { known, listed = s.InList(id) })
	return known, listed
}

// NoteFetch is called when a GETJOB is forwarded. From then on, clients may have jobs that this node does not hold.
func (n *Node) NoteFetch() {
	if !n.lead.fetched.Load() {
		n.lead.fetched.Store(true)
	}
}

// HasFetched reports whether NoteFetch was called.
func (n *Node) HasFetched() bool { return n.lead.fetched.Load() }

// OpenStream returns a stream to the leader, or nil if this node cannot forward commands now.
func (n *Node) OpenStream(wake func()) *forward.Stream { return n.lead.streams.Open(wake) }

// Nonce returns a random number that is not 0.
func (n *Node) Nonce() uint64 { return n.rand() | 1 }

func (n *Node) newStreams(accept func(*forward.Stream) (wake func())) *forward.Mux {
	p := &n.peers
	var frame []byte // under the lock of the Mux
	return forward.New(forward.Options{
		Post: func(to uint16, head, data []byte) bool {
			frame = append(append(replication.BeginFrame(frame[:0], byte(wire.KindForward)), head...), data...)
			replication.EndFrame(frame, 0)
			return p.links.Post(p.index.ID(to), frame, nil)
		},
		HasRoom: func(to uint16) bool { return p.links.HasCapacity(p.index.ID(to)) },
		Accept:  accept,
		FirstID: n.startID,
	})
}

// BeginResigning makes the node leave the lead to a peer, because it is about to stop.
func (n *Node) BeginResigning() {
	n.lead.resigns.Store(true)
	n.updateView()
}

// Resigned reports whether no list depends on this node any more: another leader has them, or no peer can take them.
func (n *Node) Resigned() bool {
	v := n.peers.view.Load()
	handedOver := !n.lead.unsettled.Load() && n.lead.streams.Guests() == 0
	return handedOver || v.Role == store.Unled || n.Leads() || v.Linked.Or(v.Congested).Empty() || n.lead.sick.Load()
}

// Resign is BeginResigning, and waits until the node has resigned or ctx ends.
func (n *Node) Resign(ctx context.Context) {
	n.BeginResigning()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for !n.Resigned() && ctx.Err() == nil {
		<-tick.C
	}
}
