package queues

import (
	"math"
	"slices"
	"sort"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A node counts the deliveries of a queue in rounds, to predict how far its consumers will get. Package protocol uses that to keep the
// order of a queue across nodes (NEEDEARLIER).

// The rounds in which deliveries are counted.
const (
	RoundMin    = 300        // milliseconds
	RoundMax    = 86_400_000 // milliseconds; a longer round counts as so long
	roundsAhead = 2          // a node asks for the jobs of so many rounds: those of the second arrive during the first
	// A node keeps the jobs that its own consumers take within so many rounds of the node that asks. That covers all that
	// it has asked for itself, so a job moves on only to consumers that are much faster.
	RoundsKept   = 2 * roundsAhead
	ageTolerance = 1000                  // milliseconds by which a job must be older to move; smaller differences are not worth it
	EarlierLasts = RoundsKept * RoundMin // milliseconds for which a NEEDEARLIER is valid, at both nodes

	steadyMin   = 4   // jobs in a round, with which consumers count as steady
	steadyPause = 200 // milliseconds without a delivery, after which they do not
)

// deliveryRound has what the consumers of a queue took in a round.
type deliveryRound struct {
	taken   int
	reached Rank // of the job that was furthest back in the order
}

// consumption says how the consumers of this node take the jobs of a queue.
type consumption struct {
	present, last deliveryRound
	takenAt       unit.Millis // of the latest job
	recent        unit.Nanos  // about how long the last recentJobs deliveries took
	ended, length unit.Millis // of the last round, milliseconds; 0: there was none
	stuck         bool        // it reached the same job as the round before: consumers fail on it, and get to no other

	// The nodes that have earlier jobs share what the consumers need. Their number follows from how many jobs came.
	asked    nodeset.Set // after the last round
	givers   int
	share    int    // how many jobs each node was asked for
	supplied uint64 // Queue.supplied at that time

	takers takers // the consumers of other nodes
}

// noteTaken counts a job that a consumer takes from the front of a queue.
func (s *Registry) noteTaken(now unit.Millis, q *Queue, h jobid.Handle) {
	if s.table.View().Available().Empty() || s.UsedAsList(q) {
		return
	}
	if q.consumption == nil {
		q.consumption = &consumption{}
	}
	if q.supply != nil && q.supply.stock > 0 {
		q.supply.stock--
	}
	q.consumption.recent += min(max(0, now-q.consumption.takenAt), steadyPause).Nanos() - q.consumption.recent/recentJobs
	q.consumption.takenAt = now
	r := &q.consumption.present
	at := s.rankOf(h)
	r.taken++
	if r.taken == 1 {
		s.consumed = append(s.consumed, q)
	}
	if r.reached.before(at) {
		r.reached = at
	}
}

// steadyPace returns about how many jobs the consumers take in RoundMin. It is 0 if they take few, or have paused. c may be nil.
func (c *consumption) steadyPace(now unit.Millis) int {
	if c == nil || now-c.takenAt > steadyPause {
		return 0
	}
	pace := c.present.taken
	if c.ended != 0 && now-c.ended <= roundsAhead*RoundMin {
		pace = max(pace, c.last.taken*RoundMin/int(c.length))
	}
	if pace < steadyMin {
		return 0
	}
	return pace
}

// expectsEarlier reports whether a node may still be answering a NEEDEARLIER. c may be nil.
func (c *consumption) expectsEarlier(now unit.Millis, from nodeset.Node) bool {
	return c != nil && now-c.ended <= EarlierLasts && c.asked.Has(from)
}

// HasOpenRounds reports whether EndRounds has something to do.
func (s *Registry) HasOpenRounds() bool { return len(s.consumed) > 0 }

// EndRounds ends the rounds that are over, and calls ended with their queues. ended returns how many messages it has sent. After
// about so many messages, the other queues are left for the next call.
func (s *Registry) EndRounds(now unit.Millis, messages int, ended func(*Queue) int) {
	s.consumed = slices.DeleteFunc(s.consumed, func(q *Queue) bool {
		c := q.consumption
		if messages <= 0 || now-c.ended < RoundMin {
			return false
		}
		c.endRound(now)
		messages -= ended(q)
		return true
	})
}

func (c *consumption) endRound(now unit.Millis) {
	c.length = RoundMin
	if c.ended != 0 {
		c.length = min(now-c.ended, RoundMax)
	}
	c.stuck = c.present.reached == c.last.reached
	c.ended = now
	c.asked = nodeset.Set{}
	c.last = c.present
	c.present = deliveryRound{}
}

// MayHaveEarlier returns those of some nodes that are worth asking for earlier jobs now.
func (q *Queue) MayHaveEarlier(now unit.Millis, to nodeset.Set) nodeset.Set {
	if sup := q.supply; sup != nil {
		if now < sup.notBefore {
			return nodeset.Set{}
		}
		to = to.Minus(sup.told) // they have no job, or they would have answered the NEEDJOBS
	}
	return to
}

// NeedEarlier divides what the consumers of a queue will need among some nodes, and returns the request for each. A round of the
// queue must have ended.
func (s *Registry) NeedEarlier(now unit.Millis, q *Queue, to nodeset.Set) *wire.NeedEarlier {
	c := q.consumption
	c.asked = to
	nodes := to.Len()
	switch came := int(q.supplied - c.supplied); {
	case c.share == 0 || q.supply.rate(now) == 0:
		c.givers = nodes
	case came > 0:
		c.givers = min(max(1, came/c.share), nodes)
	}
	c.share = (roundsAhead*c.last.taken + c.givers - 1) / c.givers
	c.supplied = q.supplied
	horizon := s.horizon(q)
	return &wire.NeedEarlier{
		Queue: []byte(q.name), Count: uint32(c.share), Round: c.length,
		Priority: horizon.priority, Created: max(0, horizon.ctime.Millis()-ageTolerance),
	}
}

// horizon returns how far the consumers of a queue will get in the next rounds, if no job comes from another node.
func (s *Registry) horizon(q *Queue) Rank {
	last := q.consumption.last
	ahead := roundsAhead * last.taken
	horizon := last.reached
	if n := min(ahead, q.jobs.Len()); n > 0 {
		// If the queue is shorter, the consumers go on with new jobs, which are like those of the last round.
		if queued := s.rankAt(q, n-1); n == ahead || horizon.before(queued) {
			horizon = queued
		}
	}
	if horizon.priority > last.reached.priority { // they may never get there: urgent jobs may keep coming
		return Rank{priority: last.reached.priority, ctime: math.MaxInt64}
	}
	return horizon
}

// HorizonOf returns the rank up to which a request asks for jobs.
func HorizonOf(m *wire.NeedEarlier) Rank {
	return Rank{m.Priority, min(m.Created, math.MaxInt64/1_000_000).Nanos()}
}

// JobBefore returns the i-th job of a live queue if it comes before a horizon, or else 0.
func (s *Registry) JobBefore(q *Queue, i int, horizon Rank) jobid.Handle {
	if h, ok := q.jobs.GetAt(i); ok && s.rankOf(h).before(horizon) {
		return h
	}
	return 0
}

// KeptHere returns how many jobs at the front of a queue stay here, because consumers of this node take them about as soon
// as those of the node that asks. round is the length of a round there, in milliseconds.
func (s *Registry) KeptHere(now unit.Millis, q *Queue, round unit.Millis) int {
	c := q.consumption
	if c == nil || c.stuck || !q.live {
		return 0
	}
	if overdue := now-c.ended > RoundsKept*min(c.length, round); overdue {
		return 0
	}
	n := int(min(unit.Millis(c.last.taken)*RoundsKept*round/c.length, unit.Millis(q.jobs.Len())))
	// They may never get to jobs that are less urgent than all that they took.
	return sort.Search(n, func(i int) bool { return s.rankAt(q, i).priority > c.last.reached.priority })
}
