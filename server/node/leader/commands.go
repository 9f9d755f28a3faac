package leader

import (
	"context"
	"time"

	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/replication/forward"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// This file has what a session needs to run a command at the leader: here, or over a stream.

// Leads reports whether the node has taken the lead. It may not serve yet.
func (l *Leader) Leads() bool {
	role := l.peers.View().Role
	return role == model.Elect || role == model.Leader
}

// IsSilent reports whether the node follows a leader whose link does not answer.
func (l *Leader) IsSilent() bool {
	v := l.peers.View()
	return v.Role == model.Follower && v.Connected.Has(v.Leader) && !v.Responsive().Has(v.Leader)
}

// VacantSince returns since when no leader takes the commands of this node, in milliseconds; 0 if one does.
func (l *Leader) VacantSince() unit.Millis { return unit.Millis(l.vacantAt.Load()) }

// Term returns a number for the leader's time in office. It is the same at the leader and at its followers.
func (l *Leader) Term() int64 { return l.since.Load() }

// Epoch returns a number that changes with the leader.
func (l *Leader) Epoch() uint64 { return l.epoch.Load() }

// Enter reports whether this node serves the lists. If so, no other node takes them over before the caller has called Leave.
func (l *Leader) Enter() bool {
	if l.peers.View().Role != model.Leader {
		return false
	}
	if l.thawed.Load() || l.clock.Now()-unit.Millis(l.checkedAt.Load()) > peers.MinFreeze {
		l.node.UpdateView()
	}
	l.running.Add(1)
	if l.peers.View().Role != model.Leader {
		l.Leave()
		return false
	}
	return true
}

// Leave ends what Enter has begun.
func (l *Leader) Leave() { l.running.Add(-1) }

// HasLists reports whether IsList or InList may report a list. It takes no lock.
func (l *Leader) HasLists() bool { return l.shards.HasLists() || l.rules.Book().HasLimits() }

// IsList reports whether the leader serves a queue.
func (l *Leader) IsList(name []byte) (is bool) {
	if l.rules.Book().For(name).Limited() {
		return true
	}
	if sh := l.shards.ByQueue(name); sh.HasLists() {
		sh.Read(func(s *store.Shard) { is = s.Queues.IsList(l.clock.Now(), name) })
	}
	return is
}

// IsOrdered reports whether the leader must add the jobs of a queue, too.
func (l *Leader) IsOrdered(name []byte) bool { return l.rules.Book().For(name).Ordered() }

// DefaultTTL returns the TTL that QSET has given to the jobs of a queue, in seconds; 0: none.
func (l *Leader) DefaultTTL(name []byte) uint32 {
	if r := l.rules.Book().For(name); r != nil {
		return r.Defaults.TTL
	}
	return 0
}

// InList reports whether the node knows a job, and whether the job is in a queue that the leader serves.
func (l *Leader) InList(id *jobid.ID) (known, listed bool) {
	l.shards.ByHash(id.Hash()).Read(func(s *store.Shard) { known, listed = s.Queues.InList(id) })
	return known, listed
}

// NoteFetch is called when a GETJOB is forwarded. From then on, clients may have jobs that this node does not hold.
func (l *Leader) NoteFetch() {
	if !l.fetched.Load() {
		l.fetched.Store(true)
	}
}

// HasFetched reports whether NoteFetch was called.
func (l *Leader) HasFetched() bool { return l.fetched.Load() }

// OpenStream returns a stream to the leader, or nil if this node cannot forward commands now.
func (l *Leader) OpenStream(wake func()) *forward.Stream { return l.streams.Open(wake) }

// ReceiveForward passes a message to its stream.
//
// Invariant: no command runs on the link's goroutine; the stream only wakes its session.
func (l *Leader) ReceiveForward(from nodeset.Node, payload []byte) error {
	return l.streams.Receive(from, payload)
}

func (l *Leader) newStreams(accept func(*forward.Stream) (wake func())) *forward.Mux {
	var frame []byte // under the lock of the Mux
	return forward.New(forward.Options{
		Post: func(to nodeset.Node, head, data []byte) bool {
			frame = append(append(replication.BeginFrame(frame[:0], byte(wire.KindForward)), head...), data...)
			replication.EndFrame(frame, 0)
			return l.peers.Links.Post(l.peers.Index.ID(to), frame, nil)
		},
		HasRoom: func(to nodeset.Node, bytes int) bool {
			fits := bytes < model.LargeBody || l.peers.TakesLarge(to)
			return fits && l.peers.Links.HasCapacity(l.peers.Index.ID(to))
		},
		Accept:  accept,
		Now:     l.clock.Now,
		FirstID: l.peers.Self.StartID,
	})
}

// BeginResigning makes the node leave the lead to a peer, because it is about to stop.
func (l *Leader) BeginResigning() {
	l.resigns.Store(true)
	l.node.UpdateView()
}

// Resigned reports whether no list depends on this node any more: another leader has them, or no peer can take them.
func (l *Leader) Resigned() bool {
	v := l.peers.View()
	handedOver := !l.unsettled.Load() && l.streams.Accepted() == 0
	return handedOver || v.Role == model.Standalone || l.Leads() || v.Available().Or(v.Congested).Empty() || l.sick.Load()
}

// Resign gives up the lead, and waits until the node has resigned or ctx ends.
func (l *Leader) Resign(ctx context.Context) {
	l.BeginResigning()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for !l.Resigned() && ctx.Err() == nil {
		<-tick.C
	}
}

// Forwards reports whether a leader other than this node takes its commands now.
func (l *Leader) Forwards() bool { return forwards(l.peers.View()) }

func forwards(v *model.View) bool {
	return v.Role == model.Follower && v.Connected.Has(v.Leader) && v.Responsive().Has(v.Leader)
}
