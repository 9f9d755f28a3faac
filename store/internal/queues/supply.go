package queues

import (
	"slices"

	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
)

// A queue that has consumers and no jobs asks the other nodes for some. This file decides whom to ask and for how many. Package
// protocol sends the messages.

// The times of requests for jobs, in milliseconds.
const (
	NeedLasts    = 5000 // a queue still needs jobs for so long after its last consumer
	RefusedPause = 1000 // a node that has refused a job is given no other for so long
	AskPause     = 50   // between the requests of a queue whose own new jobs are about to serve its consumers
)

const (
	giverLasts   = 5000   // milliseconds; a node that gave its last job before that is asked for one job only
	needIsFresh  = 500    // milliseconds after the last consumer, in which a queue takes jobs of other nodes
	rateInterval = 1000   // milliseconds in which supplied jobs are counted together
	keepForMax   = 60_000 // milliseconds for which a job is kept at most for a consumer that polls
	rateLasts    = 5000   // milliseconds without one after which the rate is 0
)

// supply says how a queue gets jobs from other nodes.
type supply struct {
	askedAt         unit.Millis // when the queue last sent a request
	told            nodeset.Set // nodes that know that this queue needs a job
	toldOfPolls     nodeset.Set // those of them that think that no consumer waits
	requested       nodeset.Set // nodes that may think that it needs one: also if a new link or a job from them has crossed the request
	leftOut         bool        // the last request has left out some givers, and no job has come since
	blocks          bool        // the last consumer that found no job has waited for one
	appetite        uint8       // how many jobs it would have taken
	untaken         bool        // a job came since then
	stock           int32       // jobs that have come, less those that consumers have taken
	needed          unit.Millis // when a consumer last needed one
	keepFor         unit.Millis // for how long after that the last job is kept from nodes whose consumers poll
	reservedUntil   unit.Millis // see BeginFetch; 0: no command has begun
	notBefore       unit.Millis // no requests before
	givers          []nodeTime  // the latest last
	start, previous unit.Millis // when the present interval began, and the one before
	count, before   int32       // jobs that came in them
}

// nodeTime is a node, and when it gave jobs last.
type nodeTime struct {
	node nodeset.Node
	at   unit.Millis
}

// rate returns how many jobs came per second recently.
func (sup *supply) rate(now unit.Millis) int {
	if sup == nil || sup.start == 0 || now-sup.start > rateLasts {
		return 0
	}
	from := sup.start
	if sup.previous != 0 {
		from = sup.previous
	}
	return int((unit.Millis(sup.before+sup.count)*1000 + max(50, now-from) - 1) / max(50, now-from))
}

// NoteConsumer is called when a consumer takes the last job (lastTaken) or finds none. If it has just missed a supplied job, the
// next one is kept for longer; see KeepsLast.
func (q *Queue) NoteConsumer(now unit.Millis, lastTaken bool) {
	if sup := q.supply; sup != nil && sup.untaken {
		sup.untaken = false
		if !lastTaken { // the job was given away before the consumer came back
			sup.keepFor = min(2*(now-sup.needed), keepForMax)
		}
	}
}

// NoteAppetite notes how many jobs a consumer would have taken that has found none.
func (q *Queue) NoteAppetite(jobs int) {
	if q.supply != nil { // otherwise it has no givers, and asks each node for one job
		q.supply.appetite = uint8(min(jobs, model.MaxGiven))
	}
}

// LeaveRequestToWait is called when a consumer finds no job, and will wait unless another queue has one. It reports whether the request
// can be left to that wait, so that the givers do not serve two. That is expected if the last consumer has waited.
func (q *Queue) LeaveRequestToWait() bool {
	if q.supply == nil || !q.supply.blocks {
		return false
	}
	q.supply.blocks = false
	return true
}

// RequestSupply notes that an empty queue needs jobs, and calls ask with the nodes that do not know yet. Those that gave jobs recently
// are asked for what the consumers take in a round. lastTaken says that the last job was just delivered; otherwise a consumer needs one.
func (s *Registry) RequestSupply(now unit.Millis, q *Queue, lastTaken bool, ask func(to nodeset.Set, count int)) {
	pace := q.consumption.steadyPace(now)
	if lastTaken && (q.supply.rate(now) == 0 || q.supply.blocks && pace == 0) { // a slow worker may be busy for long
		return
	}
	if q.supply == nil {
		q.supply = &supply{}
	}
	sup := q.supply
	sup.needed = now
	waits := q.waiters.len > 0
	if !lastTaken {
		sup.blocks = waits
	}
	if waits { // that is more urgent
		sup.told = sup.told.Minus(sup.toldOfPolls)
		sup.toldOfPolls = nodeset.Set{}
	}
	// If each node has producers, its consumers would otherwise take the jobs of the others all the time. The upkeep asks for them later.
	expectsOwn := q.counts.Jobs[model.ClassWaiting] >= max(1, q.waiters.len)
	if now < sup.notBefore || (expectsOwn || sup.leftOut) && now-sup.askedAt < AskPause {
		s.askAgain(q)
		return
	}
	to := s.table.View().Available().Minus(sup.told)
	if to.Empty() {
		return
	}
	wanted := max(1, pace, q.waiters.len, int(sup.appetite))
	givers, leftOut := sup.chooseGivers(now, to, wanted)
	to = to.Minus(leftOut)
	if sup.leftOut = !leftOut.Empty(); sup.leftOut {
		s.askAgain(q)
	}
	sup.askedAt = now
	sup.told = sup.told.Or(to)
	sup.requested = sup.requested.Or(to)
	if !waits {
		sup.toldOfPolls = sup.toldOfPolls.Or(to)
	}
	if !givers.Empty() {
		ask(givers, max(1, wanted/givers.Len()))
	}
	ask(to.Minus(givers), 1)
}

// chooseGivers returns those of some nodes that gave jobs recently. Each gives at least one, so no more are chosen than jobs are wanted,
// unless that has just failed.
func (sup *supply) chooseGivers(now unit.Millis, among nodeset.Set, wanted int) (chosen, leftOut nodeset.Set) {
	sup.givers = slices.DeleteFunc(sup.givers, func(g nodeTime) bool { return now-g.at > giverLasts })
	for _, g := range slices.Backward(sup.givers) {
		switch {
		case !among.Has(g.node):
		case chosen.Len() < wanted || sup.leftOut:
			chosen = chosen.With(g.node)
		default:
			leftOut = leftOut.With(g.node)
		}
	}
	return chosen, leftOut
}

// HasRequest reports whether other nodes may think that the queue needs jobs.
func (q *Queue) HasRequest() bool { return q.supply != nil && !q.supply.requested.Empty() }

// NeedHasEnded reports whether the queue has needed jobs of other nodes, and no consumer came for NeedLasts.
func (q *Queue) NeedHasEnded(now unit.Millis) bool {
	return q.supply != nil && q.waiters.len == 0 && now-q.supply.needed > NeedLasts
}

// WithdrawRequest ends the request of a queue that has one, and returns the nodes that must be told.
func (s *Registry) WithdrawRequest(q *Queue) nodeset.Set {
	asked := q.supply.requested
	q.supply.told = nodeset.Set{}
	q.supply.requested = nodeset.Set{}
	s.askAgain(q)
	return asked
}

// RepeatRequestsTo makes all queues ask nodes again whose links have changed.
func (s *Registry) RepeatRequestsTo(changed nodeset.Set) {
	for _, q := range s.queues {
		if q != nil && q.supply != nil && !planted.Is(planted.ForgottenNeed) {
			q.supply.told = q.supply.told.Minus(changed)
			s.askAgain(q)
		}
	}
}

// EndRequestTo is called when a node has given a job to a queue. Whatever becomes of the job, that node does not know
// any more that the queue needs one.
func (s *Registry) EndRequestTo(name string, node nodeset.Node) {
	if q := s.names[name]; q != nil && q.supply != nil {
		q.supply.told = q.supply.told.Without(node)
		s.askAgain(q)
	}
}

// CountSupplied counts a job that a node gave to a queue.
func (s *Registry) CountSupplied(now unit.Millis, j *table.Slot, from nodeset.Node) {
	q := s.queues[j.Queue()]
	if q.supply == nil {
		q.supply = &supply{}
	}
	sup := q.supply
	sup.givers = append(slices.DeleteFunc(sup.givers, func(g nodeTime) bool { return g.node == from }), nodeTime{from, now})
	sup.untaken = true
	sup.leftOut = false
	if q.live { // jobs may have left in other ways
		sup.stock = min(sup.stock, int32(q.Len()))
	}
	sup.stock++
	if now-sup.start > rateInterval {
		sup.previous = sup.start
		sup.before = sup.count
		sup.start = now
		sup.count = 0
	}
	sup.count++
	q.CountArrival(j)
}

// CountArrival counts a job that enters a queue from another node. For the cluster, that is no new entry.
func (q *Queue) CountArrival(j *table.Slot) {
	q.supplied++
	q.list.version.countEntry(j, -1)
}

// NeedsJobs reports whether a queue takes jobs of another node. q may be nil.
func (s *Registry) NeedsJobs(now unit.Millis, q *Queue, from nodeset.Node) bool {
	return q != nil && (q.HasIdleConsumer(now) || q.consumption.expectsEarlier(now, from))
}

// RefuseSupplied is called when this node refuses a job that another one gave. If the queue needs jobs, this node can
// take none at the moment.
func (s *Registry) RefuseSupplied(now unit.Millis, name string, from nodeset.Node) {
	if q := s.names[name]; s.NeedsJobs(now, q, from) {
		if q.supply == nil {
			q.supply = &supply{}
		}
		q.supply.notBefore = now + RefusedPause
	}
}

// HasIdleConsumer reports whether a consumer waits for jobs of a queue, or has found none and is likely to come back soon. That is not
// so for a slow worker that has got a job since.
func (q *Queue) HasIdleConsumer(now unit.Millis) bool {
	sup := q.supply
	c := q.consumption
	if q.waiters.len > 0 || sup == nil {
		return q.waiters.len > 0
	}
	busy := sup.blocks && c != nil && c.takenAt >= sup.needed && c.steadyPace(now) == 0
	return now-sup.needed <= needIsFresh && !busy
}

// KeepsLast reports whether the only job of a queue came for a consumer that polls, and that is expected back. If nodes
// whose consumers poll in turn gave it to each other, it would never be where the next poll is.
func (q *Queue) KeepsLast(now unit.Millis) bool {
	sup := q.supply
	return sup != nil && sup.untaken && q.jobs.Len() == 1 && now-sup.needed <= sup.keepFor
}

// BeginFetch says that a command has counted the jobs of a queue, and will fetch from it later. The upkeep does not give
// them to other nodes until EndFetch, or for needIsFresh if that never comes.
func (s *Registry) BeginFetch(now unit.Millis, name []byte) {
	if q := s.Lookup(name); q != nil && q.supply != nil && q.supply.reservedUntil == 0 {
		q.supply.reservedUntil = now + needIsFresh
	}
}

// IsReserved reports whether the reservation of BeginFetch lasts.
func (q *Queue) IsReserved(now unit.Millis) bool {
	return q.supply != nil && now < q.supply.reservedUntil
}

// EndReservation lets other nodes have the jobs that BeginFetch has reserved.
func (q *Queue) EndReservation() {
	if q.supply != nil {
		q.supply.reservedUntil = 0
	}
}

// ExpectSupply makes a queue take the jobs of other nodes for a moment, without a request.
func (q *Queue) ExpectSupply(now unit.Millis) {
	if q.supply == nil {
		q.supply = &supply{}
	}
	q.supply.needed = now
	q.supply.blocks = false
}
