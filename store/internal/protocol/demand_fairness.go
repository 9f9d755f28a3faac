package protocol

import (
	"slices"

	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// This file keeps the order of a queue across nodes. NEEDJOBS is not enough for that: a node whose consumers always find
// a job never sends it.
//
// A node counts the deliveries of a queue in rounds. A round ends after queues.RoundMin, or later with its first delivery. Then
// the node tells the others how far its consumers will get in the next two rounds (NEEDEARLIER). They hand over jobs that
// come clearly before that, except those that their own consumers will take soon. No node remembers a request for long:
// if one is lost, the next delivery causes another.
//
// Jobs are compared as in a queue, by priority and creation time. These are the same at all nodes, so clocks that differ
// cannot make two nodes ask each other for the same job.

const (
	earlierRequestsMax = 1024 // requests that wait in a shard to be served
)

// fairness is the state of a shard for the order across nodes.
type fairness struct {
	requests     []earlierRequest // of other nodes, for which this one has jobs
	rebalancedAt unit.Millis      // when GiveEarlier or offerUnfetched last gave a job away
}

// IsRebalancing reports whether the first jobs of a queue may be on their way to another node, although no command has just asked for them.
func (s *Shard) IsRebalancing(now unit.Millis, name []byte) bool {
	return now < s.fairness.rebalancedAt+queues.TransitTime && s.Queues.MayHaveJobsInTransit(now, name)
}

// HasFairnessWork reports whether RequestEarlier or GiveEarlier has something to do.
func (s *Shard) HasFairnessWork() bool {
	return s.Queues.HasOpenRounds() || len(s.fairness.requests) > 0
}

// RequestEarlier ends the rounds that are over, and sends NEEDEARLIER to peers. It stops after about so many messages;
// the other queues come first in the next call. It writes nothing to the AOF.
func (s *Shard) RequestEarlier(now unit.Millis, peers nodeset.Set, messages int, fx *model.Effects) {
	s.Queues.EndRounds(now, messages, func(q *queues.Queue) int { return s.requestEarlier(now, q, peers, fx) })
}

// requestEarlier sends NEEDEARLIER for a queue whose round has ended, and returns to how many nodes.
func (s *Shard) requestEarlier(now unit.Millis, q *queues.Queue, to nodeset.Set, fx *model.Effects) int {
	to = q.MayHaveEarlier(now, to)
	if to.Empty() || !q.IsLive() || s.refusesSupply(q) || s.Table.View().IsLeaving() || planted.Is(planted.OwnJobsFirst) {
		return 0
	}
	s.send(to, s.Queues.NeedEarlier(now, q, to), fx)
	return to.Len()
}

// earlierRequest is a NEEDEARLIER that is being served.
type earlierRequest struct {
	queue   *queues.Queue
	node    nodeset.Node
	horizon queues.Rank
	left    uint32      // jobs that it may still get
	round   unit.Millis // milliseconds
	until   unit.Millis
}

// onNeedEarlier notes a request for which this node has jobs. GiveEarlier serves it, at the pace of the link.
//
// Invariant: only the latest request of a node for a queue is served.
func (s *Shard) onNeedEarlier(now unit.Millis, from nodeset.Node, m *wire.NeedEarlier) {
	f := &s.fairness
	q := s.Queues.Lookup(m.Queue)
	if q == nil {
		return
	}
	f.requests = slices.DeleteFunc(f.requests, func(r earlierRequest) bool { return r.queue == q && r.node == from })
	r := earlierRequest{
		queue: q, node: from, horizon: queues.HorizonOf(m),
		left: m.Count, round: min(m.Round, queues.RoundMax), until: now + queues.EarlierLasts,
	}
	if len(f.requests) < earlierRequestsMax && s.nextEarlier(now, &r, s.Queues.KeptHere(now, r.queue, r.round)) != 0 {
		f.requests = append(f.requests, r)
	}
}

// GiveEarlier hands up to MaxGiven jobs over to nodes that have sent NEEDEARLIER, and whose link has room. Requests take
// turns. more says that it should be called again.
func (s *Shard) GiveEarlier(now unit.Millis, hasRoom func(node nodeset.Node) bool, fx *model.Effects) (more bool) {
	f := &s.fairness
	for range len(f.requests) {
		r := f.requests[0]
		f.requests = f.requests[1:]
		kept := s.Queues.KeptHere(now, r.queue, r.round)
		given := 0
		h := s.nextEarlier(now, &r, kept)
		if h != 0 && hasRoom(r.node) {
			for begun := len(fx.Outbox.Buf); h != 0 && given < model.MaxGiven && len(fx.Outbox.Buf)-begun < supplyBytes; given++ {
				s.handOver(now, h, r.node, fx)
				r.left--
				h = s.nextEarlier(now, &r, kept)
			}
		}
		if h != 0 {
			f.requests = append(f.requests, r)
		}
		if given > 0 {
			f.rebalancedAt = now
			return len(f.requests) > 0
		}
	}
	return false
}

// nextEarlier returns the job that a request gets next, or 0 if it is served. So many jobs at the front stay here.
func (s *Shard) nextEarlier(now unit.Millis, r *earlierRequest, kept int) jobid.Handle {
	q := r.queue
	if r.left == 0 || now > r.until || !q.IsLive() || !s.canServe(now, q) || s.Queues.UsedAsList(q) || !s.Table.View().Available().Has(r.node) {
		return 0
	}
	return s.Queues.JobBefore(q, kept, r.horizon)
}
