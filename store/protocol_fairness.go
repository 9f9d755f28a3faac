package store

import (
	"math"
	"slices"
	"sort"

	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// This file keeps the order of a queue across nodes. NEEDJOBS is not enough for that: a node whose consumers always find
// a job never sends it.
//
// A node counts the deliveries of a queue in rounds. A round ends after roundMin, or later with its first delivery. Then
// the node tells the others how far its consumers will get in the next two rounds (NEEDEARLIER). They hand over jobs that
// come clearly before that, except those that their own consumers will take soon. No node remembers a request for long:
// if one is lost, the next delivery causes another.
//
// Jobs are compared as in a queue, by priority and creation time. These are the same at all nodes, so clocks that differ
// cannot make two nodes ask each other for the same job.

const (
	roundMin    = 300        // milliseconds
	roundMax    = 86_400_000 // milliseconds; a longer round counts as so long
	roundsAhead = 2          // a node asks for the jobs of so many rounds: those of the second arrive during the first
	// A node keeps the jobs that its own consumers take within so many rounds of the node that asks. That covers all that
	// it has asked for itself, so a job moves on only to consumers that are much faster.
	roundsKept   = 2 * roundsAhead
	ageTolerance = 1000 // milliseconds by which a job must be older to move; smaller differences are not worth it

	earlierLasts       = roundsKept * roundMin // milliseconds for which a NEEDEARLIER is valid, at both nodes
	earlierRequestsMax = 1024                  // requests that wait in a shard to be served
)

// fairness is the state of a shard for the order across nodes.
type fairness struct {
	consumed []*queue         // queues with deliveries in their present round, by the time of the first one
	requests []earlierRequest // of other nodes, for which this one has jobs
}

// deliveryRound has what the consumers of a queue took in a round.
type deliveryRound struct {
	taken   int
	reached rank // of the job that was furthest back in the order
}

// consumption says how the consumers of this node take the jobs of a queue.
type consumption struct {
	present, last deliveryRound
	ended, length int64 // of the last round, milliseconds; 0: there was none
	stuck         bool  // it reached the same job as the round before: consumers fail on it, and get to no other

	// The nodes that have earlier jobs share what the consumers need. Their number follows from how many jobs came.
	givers   int
	share    int    // how many jobs each node was asked for
	imported uint64 // queue.imported at that time
}

// noteTaken counts a job that a consumer takes from the front of a queue.
func (s *protocol) noteTaken(q *queue, h uint32) {
	if s.view.Linked.Empty() || s.isList(q) {
		return
	}
	if q.consumption == nil {
		q.consumption = &consumption{}
	}
	r, at := &q.consumption.present, s.rankOf(h)
	if r.taken++; r.taken == 1 {
		s.fairness.consumed = append(s.fairness.consumed, q)
	}
	if r.reached.before(at) {
		r.reached = at
	}
}

// expectsEarlier reports whether other nodes may still be answering a NEEDEARLIER. c may be nil.
func (c *consumption) expectsEarlier(now int64) bool { return c != nil && now-c.ended <= earlierLasts }

// HasFairnessWork reports whether RequestEarlier or GiveEarlier has something to do.
func (s *protocol) HasFairnessWork() bool {
	return len(s.fairness.consumed)+len(s.fairness.requests) > 0
}

// RequestEarlier ends the rounds that are over, and sends NEEDEARLIER to peers. It stops after about so many messages;
// the other queues come first in the next call. It writes nothing to the AOF.
func (s *protocol) RequestEarlier(now int64, peers nodeset.Set, messages int, fx *Effects) {
	s.fairness.consumed = slices.DeleteFunc(s.fairness.consumed, func(q *queue) bool {
		c := q.consumption
		if messages <= 0 || now-c.ended < roundMin {
			return false
		}
		c.endRound(now)
		messages -= s.requestEarlier(now, q, peers, fx)
		return true
	})
}

func (c *consumption) endRound(now int64) {
	c.length = roundMin
	if c.ended != 0 {
		c.length = min(now-c.ended, roundMax)
	}
	c.stuck = c.present.reached == c.last.reached
	c.ended, c.last, c.present = now, c.present, deliveryRound{}
}

// requestEarlier sends NEEDEARLIER for a queue whose round has ended, and returns to how many nodes.
func (s *protocol) requestEarlier(now int64, q *queue, to nodeset.Set, fx *Effects) int {
	if im := q.imports; im != nil {
		if now < im.notBefore {
			return 0
		}
		to = to.Minus(im.told) // they have no job, or they would have answered the NEEDJOBS
	}
	if to.Empty() || !q.live || s.refusesImports(q) || s.view.Leaving || planted.Is(planted.OwnJobsFirst) {
		return 0
	}
	c := q.consumption
	switch came := int(q.imported - c.imported); {
	case c.share == 0 || q.imports.rate(now) == 0:
		c.givers = to.Len()
	case came > 0:
		c.givers = min(max(1, came/c.share), to.Len())
	}
	c.share, c.imported = (roundsAhead*c.last.taken+c.givers-1)/c.givers, q.imported
	horizon := s.horizon(q)
	s.send(to, &wire.NeedEarlier{
		Queue: []byte(q.name), Count: uint32(c.share), Round: c.length,
		Priority: horizon.priority, Created: max(0, horizon.ctime/1e6-ageTolerance),
	}, fx)
	return to.Len()
}

// horizon returns how far the consumers of a queue will get in the next rounds, if no job comes from another node.
func (s *protocol) horizon(q *queue) rank {
	last := q.consumption.last
	ahead, horizon := roundsAhead*last.taken, last.reached
	if n := min(ahead, q.jobs.Len()); n > 0 {
		// If the queue is shorter, the consumers go on with new jobs, which are like those of the last round.
		if queued := s.rankAt(q, n-1); n == ahead || horizon.before(queued) {
			horizon = queued
		}
	}
	if horizon.priority > last.reached.priority { // they may never get there: urgent jobs may keep coming
		return rank{last.reached.priority, math.MaxInt64}
	}
	return horizon
}

// earlierRequest is a NEEDEARLIER that is being served.
type earlierRequest struct {
	queue   *queue
	node    uint16
	horizon rank
	left    uint32 // jobs that it may still get
	round   int64  // milliseconds
	until   int64
}

// onNeedEarlier notes a request for which this node has jobs. GiveEarlier serves it, at the pace of the link.
//
// Invariant: only the latest request of a node for a queue is served.
func (s *protocol) onNeedEarlier(now int64, from uint16, m *wire.NeedEarlier) {
	f, q := &s.fairness, s.lookup(m.Queue)
	if q == nil {
		return
	}
	f.requests = slices.DeleteFunc(f.requests, func(r earlierRequest) bool { return r.queue == q && r.node == from })
	r := earlierRequest{
		queue: q, node: from, horizon: rank{m.Priority, min(m.Created, math.MaxInt64/int64(1e6)) * 1e6},
		left: m.Count, round: min(m.Round, roundMax), until: now + earlierLasts,
	}
	if len(f.requests) < earlierRequestsMax && s.nextEarlier(now, &r, s.kept(now, &r)) != 0 {
		f.requests = append(f.requests, r)
	}
}

// GiveEarlier hands up to MostGiven jobs over to nodes that have sent NEEDEARLIER, and whose link has room. Requests take
// turns. more says that it should be called again.
func (s *protocol) GiveEarlier(now int64, hasRoom func(node uint16) bool, fx *Effects) (more bool) {
	f := &s.fairness
	for range len(f.requests) {
		r := f.requests[0]
		f.requests = f.requests[1:]
		kept, given := s.kept(now, &r), 0
		h := s.nextEarlier(now, &r, kept)
		if h != 0 && hasRoom(r.node) {
			for begun := len(fx.Outbox.Buf); h != 0 && given < MostGiven && len(fx.Outbox.Buf)-begun < importBytes; given++ {
				s.handOver(now, h, r.node, fx)
				r.left--
				h = s.nextEarlier(now, &r, kept)
			}
		}
		if h != 0 {
			f.requests = append(f.requests, r)
		}
		if given > 0 {
			return len(f.requests) > 0
		}
	}
	return false
}

// nextEarlier returns the job that a request gets next, or 0 if it is served. So many jobs at the front stay here.
func (s *protocol) nextEarlier(now int64, r *earlierRequest, kept int) uint32 {
	q := r.queue
	if r.left == 0 || now > r.until || !q.live || !s.canServe(now, q) || s.isList(q) || !s.view.Linked.Has(r.node) {
		return 0
	}
	if h, ok := q.jobs.GetAt(kept); ok && s.rankOf(h).before(r.horizon) {
		return h
	}
	return 0
}

// kept returns how many jobs at the front of a queue stay here, because consumers of this node take them about as soon
// as those of the node that asks.
func (s *protocol) kept(now int64, r *earlierRequest) int {
	q, c := r.queue, r.queue.consumption
	if c == nil || c.stuck || !q.live {
		return 0
	}
	if overdue := now-c.ended > roundsKept*min(c.length, r.round); overdue {
		return 0
	}
	n := int(min(int64(c.last.taken)*roundsKept*r.round/c.length, int64(q.jobs.Len())))
	// They may never get to jobs that are less urgent than all that they took.
	return sort.Search(n, func(i int) bool { return s.rankAt(q, i).priority > c.last.reached.priority })
}
