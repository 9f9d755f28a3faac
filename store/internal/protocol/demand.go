package protocol

import (
	"crypto/sha256"
	"slices"

	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A queue that has consumers and no jobs tells all other nodes that it needs one (NEEDJOBS). A node that has enough
// gives some (YOURJOB). A node that has none remembers who needs one, and gives it as soon as it can. So this is a
// state that both nodes know: it ends with a job from that node, when no consumer comes any more, or with the link.
//
// A job should move only once. So a node asks only for what its consumers take soon, and does not give that stock away while they
// keep up; see queues/flow.go. A node whose consumers have become busy refuses a job instead of passing it on.

const (
	supplyMax   = model.MaxGiven
	supplyBytes = 1 << 20 // how many bytes are given at a time at most, after the first job

	// needIsOld is in milliseconds. An older request may be outdated, so it gets only one job. But it gets that one even if the consumers
	// here would take it soon, so no worker stays idle.
	needIsOld = 500

	demandQueuesMax = 1 << 16 // queues of a shard for which requests are remembered
)

// The values of the argument lastTaken.
const (
	lastJobTaken  = true
	consumerWaits = false
)

// requestJobs tells other nodes that an empty queue needs jobs, if they do not know. lastTaken says that its last job
// was just delivered; otherwise a consumer needs one.
func (s *Shard) requestJobs(now unit.Millis, q *queues.Queue, lastTaken bool, fx *model.Effects) {
	q.NoteConsumer(now, lastTaken)
	if s.Table.View().Available().Empty() || s.Table.View().IsLeaving() || s.refusesSupply(q) || s.needsNoRequest(now, q) {
		return
	}
	s.Queues.RequestSupply(now, q, lastTaken, func(to nodeset.Set, count int) { s.sendNeedJobs(q, to, min(count, supplyMax), fx) })
}

// sendNeedJobs tells nodes that a queue needs up to count jobs. 0 means that it needs none any more.
func (s *Shard) sendNeedJobs(q *queues.Queue, to nodeset.Set, count int, fx *model.Effects) {
	s.send(to, &wire.NeedJobs{Queue: []byte(q.Name()), Count: uint32(count), Polls: q.Waiters() == 0}, fx)
}

// endRequest tells other nodes that a queue needs no jobs any more, if no consumer came for a while. Jobs that its
// consumers did not fetch go to other nodes.
func (s *Shard) endRequest(now unit.Millis, q *queues.Queue, fx *model.Effects) {
	if q.NeedHasEnded(now) {
		s.cancelRequest(q, fx)
	}
	if !q.IsReserved(now) {
		s.offerUnfetched(now, q, fx)
	}
}

// offerUnfetched ends the reservation of a queue, and gives jobs that its consumers have left to the nodes that need them.
func (s *Shard) offerUnfetched(now unit.Millis, q *queues.Queue, fx *model.Effects) {
	q.EndReservation()
	if len(s.demand) > 0 && q.HasQueuedJobs() && !q.HasIdleConsumer(now) {
		had := q.Len()
		s.serveDemand(now, q, fx)
		if q.Len() < had {
			s.fairness.rebalancedAt = now
		}
	}
}

// cancelRequest tells the nodes that were asked for jobs of a queue to forget that.
func (s *Shard) cancelRequest(q *queues.Queue, fx *model.Effects) {
	if q.HasRequest() {
		s.sendNeedJobs(q, s.Queues.WithdrawRequest(q), 0, fx)
	}
}

// EndFetch does what the upkeep has left out since BeginFetch. So a series of commands cannot keep jobs from other nodes.
func (s *Shard) EndFetch(now unit.Millis, name []byte, fx *model.Effects) {
	if q := s.Queues.Lookup(name); q != nil {
		s.offerUnfetched(now, q, fx)
	}
}

// onNeedJobs gives jobs to a node whose consumers need them: up to half of what this node can spare.
//
// Invariant: the latest request of a node for a queue is either served or remembered.
func (s *Shard) onNeedJobs(now unit.Millis, from nodeset.Node, m *wire.NeedJobs, fx *model.Effects) {
	s.dropDemand(from, demandKey(string(m.Queue)))
	q := s.Queues.Lookup(m.Queue)
	if q == nil || !q.IsLive() || !s.Table.View().Available().Has(from) || !s.supply(now, q, needOf(now, from, m), 2, fx) {
		s.noteDemand(now, from, m)
	}
}

// supply gives a node the jobs that it needs, up to one of so many shares of what a queue can spare. It reports whether it gave any.
func (s *Shard) supply(now unit.Millis, q *queues.Queue, n need, shares int, fx *model.Effects) bool {
	stock, arrived := q.Stock(now, n.polls)
	count := min(int(n.count), max(1, (q.Len()-stock)/shares))
	old := now-n.since >= needIsOld
	if old && stock == q.Len() {
		stock = arrived
	}
	if stock > 0 && stock == q.Len() && !n.polls {
		s.stocks.watch(q)
	}
	listed := s.Queues.UsedAsList(q)
	if stock == q.Len() || !s.canServe(now, q) || n.polls && (q.KeepsLast(now) || listed) {
		return false
	}
	if old || listed {
		count = min(count, 1)
	}
	for begun := len(fx.Outbox.Buf); count > 0 && q.Len() > stock && len(fx.Outbox.Buf)-begun < supplyBytes; count-- {
		q.NoteTaker(now, n.node)
		s.handOver(now, s.nextFor(now, q, stock, n.node), n.node, fx)
	}
	return true
}

// canServe reports whether a queue has jobs for nodes that need them. A node that is about to stop gives jobs only in
// Retire, which waits for the answers. After that, its messages are not sent.
func (s *Shard) canServe(now unit.Millis, q *queues.Queue) bool {
	keepsList := s.Queues.UsedAsList(q) && (s.Table.View().Role != model.Leader || s.Table.View().Gathering || q.Limited() || q.IsSet() || q.IsBeingGathered(now))
	delivers := q.Pause()&model.PauseOut == 0 && !q.IsLocked()
	return q.Len() > 0 && delivers && !s.Table.View().IsStopping() && !keepsList && !s.awaitsPurge(q)
}

// demandKey returns the key of a queue in protocol.demand. A long name has a short one.
func demandKey(name string) string {
	if len(name) <= sha256.Size {
		return name
	}
	sum := sha256.Sum256([]byte(name))
	return string(sum[:])
}

// need is a node that needs a job of a queue.
type need struct {
	node  nodeset.Node
	polls bool   // none of its consumers waits, but some poll
	count uint16 // of the jobs that it would take
	since unit.Millis
}

func needOf(now unit.Millis, from nodeset.Node, m *wire.NeedJobs) need {
	return need{from, m.Polls, uint16(min(m.Count, supplyMax)), now}
}

// demandCost returns what Used counts for the nodes that need jobs of a queue.
func demandCost(d []need) int64 {
	if len(d) == 0 {
		return 0
	}
	return 120 + 16*int64(len(d))
}

// setDemand sets the nodes that need jobs of a queue.
func (s *Shard) setDemand(key string, d []need) {
	s.Table.AccountOther(demandCost(d) - demandCost(s.demand[key]))
	if len(d) == 0 {
		delete(s.demand, key)
	} else {
		s.demand[key] = d
	}
}

// noteDemand remembers that a node needs a job of a queue. Without space for that, the node must ask again later.
func (s *Shard) noteDemand(now unit.Millis, from nodeset.Node, m *wire.NeedJobs) {
	if m.Count == 0 {
		return
	}
	key := demandKey(string(m.Queue))
	d := s.demand[key]
	space := len(s.demand) < demandQueuesMax && s.Table.MayGrowOther()
	if d == nil && !space {
		s.NoteMissed(from)
		return
	}
	s.setDemand(key, append(d, needOf(now, from, m)))
}

// dropDemand forgets that a node needs a job of a queue.
func (s *Shard) dropDemand(node nodeset.Node, key string) {
	if d, ok := s.demand[key]; ok {
		s.setDemand(key, slices.DeleteFunc(d, func(n need) bool { return n.node == node }))
	}
}

// dropDemandOf forgets everything that a node needs.
func (s *Shard) dropDemandOf(node nodeset.Node) {
	for key := range s.demand {
		s.dropDemand(node, key)
	}
}

// serveDemand shares the jobs of a queue among the nodes that need some. No consumer may wait here. If some poll here, only
// nodes with waiting consumers get jobs: among nodes whose consumers all poll, a job would never stay for long enough.
func (s *Shard) serveDemand(now unit.Millis, q *queues.Queue, fx *model.Effects) {
	key := demandKey(q.Name())
	own := q.HasIdleConsumer(now)
	needs := s.demand[key]
	left := needs[:0]
	for i, n := range needs {
		answers := s.Table.View().Available().Has(n.node) && !s.Table.View().Restarted.Has(n.node)
		if q.Len() == 0 || !answers || n.polls && own || !s.supply(now, q, n, len(needs)-i+1, fx) {
			left = append(left, n)
		}
	}
	if len(left) < len(needs) {
		s.setDemand(key, left)
	}
}

// overtakeMax is how far nextFor looks into a queue.
const overtakeMax = 256

// nextFor returns the job of a queue for a node whose consumers need one. That is the first one after the stock, with two exceptions:
//
//   - A job is left to another taker that has a copy of it, because a further holder costs its body and several messages.
//   - If the job has come back from a handover, and the node is too full for its body, one goes first of which that node has a copy.
//     Otherwise it could never make room.
func (s *Shard) nextFor(now unit.Millis, q *queues.Queue, stock int, to nodeset.Node) jobid.Handle {
	first := q.Queued(stock)
	if s.Queues.UsedAsList(q) {
		return first
	}
	c := s.Table.Copies(first)
	lacksRoom := c != nil && c.Handovers() > 0 && s.Table.View().Full.Has(to)
	takers := q.Takers(now)
	for i := stock; i < min(q.Len(), stock+overtakeMax); i++ {
		h := q.Queued(i)
		holders := s.Table.Confirmed(h)
		switch {
		case !lacksRoom && !s.Queues.MayOvertake(h, first):
			return first
		case holders.Has(to), !lacksRoom && holders.And(takers).Empty():
			return h
		}
	}
	return first
}

// handOverFirst gives the first job of a queue to a node.
func (s *Shard) handOverFirst(now unit.Millis, q *queues.Queue, to nodeset.Node, fx *model.Effects) {
	s.handOver(now, q.Queued(0), to, fx)
}

// RequestForWaiters asks other nodes for jobs of the queues that have waiting consumers. While the view is the same, it visits
// only those that have not asked yet.
func (s *Shard) RequestForWaiters(now unit.Millis, fx *model.Effects) {
	s.Queues.VisitUnasked(func(q *queues.Queue) { s.requestJobs(now, q, consumerWaits, fx) })
}

// ServeNodes is called when nodes may be able to take jobs again that they need: they get about n. more says that the
// caller must call it again.
func (s *Shard) ServeNodes(now unit.Millis, n int, fx *model.Effects) (more bool) {
	n += len(fx.Outbox.Mail)
	for num := range s.Queues.QueueNumbers() {
		if len(fx.Outbox.Mail) >= n || len(fx.Outbox.Buf) >= model.MaxOutbox {
			return true
		}
		if q := s.Queues.QueueAt(num); len(s.demand) > 0 && q != nil && q.HasQueuedJobs() {
			s.serveDemand(now, q, fx)
		}
	}
	return false
}

// NewLink forgets which jobs a node has asked for. It has opened a new link to this one and says that anew, or it stops.
func (s *Shard) NewLink(from nodeset.Node) {
	s.dropDemandOf(from)
	s.fairness.requests = slices.DeleteFunc(s.fairness.requests, func(r earlierRequest) bool { return r.node == from })
}
