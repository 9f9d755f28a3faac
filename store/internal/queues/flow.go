package queues

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
)

// This file predicts where the jobs of a queue will be consumed. That decides which of them stay here, which one a node gets, and
// which nodes hold their copies.

const (
	ownShare   = 3    // own jobs stay if the consumers take them within this part of a round
	stockLasts = 2000 // milliseconds after the last delivery, for which jobs that came for a worker stay unless another one waits
	recentJobs = 256  // consumers lose their stock if they pause for a quarter of the time that they took for so many jobs

	takersPeriod = 500 // milliseconds; a node counts as a taker for one or two of them

	// A queue with more than this has a backlog, which must be spread over all nodes.
	flowJobs  = 4096
	flowBytes = 8 << 20
)

// Stock returns how many jobs at the front of a queue are not for the request of another node, because the consumers here will take
// them soon. arrived counts only those that have come from other nodes. polls says that no consumer of that node waits.
func (q *Queue) Stock(now unit.Millis, polls bool) (all, arrived int) {
	c := q.consumption
	sup := q.supply
	if c == nil || planted.Is(planted.NoStock) {
		return 0, 0
	}
	pace := 0
	if now < q.StockEnd() {
		pace = c.steadyPace(now)
	}
	switch {
	case sup == nil:
	case polls && sup.blocks && now-c.takenAt <= stockLasts:
		arrived = min(int(sup.stock), q.Len())
	default:
		arrived = min(int(sup.stock), q.Len(), roundsAhead*pace)
	}
	return max(arrived, min(pace/ownShare, q.Len())), arrived
}

// StockEnd returns when a queue that has a stock gives it to waiting consumers of other nodes, if its own take no job until then.
func (q *Queue) StockEnd() unit.Millis {
	return q.consumption.takenAt + min(q.consumption.recent.Millis()/4, steadyPause) + 1
}

// takers has the nodes that have lately asked for jobs of a queue, and got some.
type takers struct {
	present, last nodeset.Set // by period
	began         unit.Millis // the present one
}

// NoteTaker notes that a node gets a job for its consumers.
func (q *Queue) NoteTaker(now unit.Millis, node nodeset.Node) {
	if q.consumption == nil {
		q.consumption = &consumption{}
	}
	t := &q.consumption.takers
	if now-t.began >= takersPeriod {
		*t = takers{last: q.Takers(now), began: now}
	}
	t.present = t.present.With(node)
}

// Takers returns the nodes that have lately got jobs of a queue for their consumers.
func (q *Queue) Takers(now unit.Millis) nodeset.Set {
	switch c := q.consumption; {
	case c == nil || now-c.takers.began >= 2*takersPeriod:
		return nodeset.Set{}
	case now-c.takers.began >= takersPeriod:
		return c.takers.present
	default:
		return c.takers.present.Or(c.takers.last)
	}
}

// Flow reports whether a new job of a queue is likely to end soon, and returns the other nodes that it is likely to move to.
func (q *Queue) Flow(now unit.Millis) (to nodeset.Set, flows bool) {
	if !q.live || q.refs > flowJobs || q.bytes > flowBytes {
		return to, false
	}
	pace := q.consumption.steadyPace(now)
	if pace == 0 || q.Len() > pace/ownShare {
		to = q.Takers(now)
	}
	return to, pace > 0 || !to.Empty()
}

// MayOvertake reports whether the order across nodes allows a queued job to go before an earlier one.
func (s *Registry) MayOvertake(h, earlier jobid.Handle) bool {
	a := s.rankOf(h)
	b := s.rankOf(earlier)
	return a.priority == b.priority && (a.ctime-b.ctime).Millis() < ageTolerance
}
