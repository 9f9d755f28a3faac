package queues

import (
	"slices"

	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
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
	importFew    = 5      // how many jobs to ask for if a node gave some recently
	giverLasts   = 5000   // milliseconds; a node that gave its last job before that is asked for one job only
	needIsFresh  = 500    // milliseconds after the last consumer, in which a queue takes jobs of other nodes
	rateInterval = 1000   // milliseconds in which imports are counted together
	keepForMax   = 60_000 // milliseconds for which a job is kept at most for a consumer that polls
	rateLasts    = 5000   // milliseconds without an import after which the rate is 0
)

// imports says how a queue gets jobs from other nodes.
type imports struct {
	askedAt         int64       // when the queue last sent a request
	told            nodeset.Set // nodes that know that this queue needs a job
	requested       nodeset.Set // nodes that may think so: also if a new link or a job from them has crossed the request
	polls           bool        // what they know: no consumer waits, but some poll
	needed          int64       // when a consumer last needed one
	untaken         bool        // a job came since then
	keepFor         int64       // for how long after that the last job is kept from nodes whose consumers poll
	reservedUntil   int64       // see BeginFetch; 0: no command has begun
	notBefore       int64       // no requests before
	givers          []nodeTime
	start, previous int64 // when the present interval began, and the one before
	count, before   int   // jobs that came in them
}

// nodeTime is a node, and when it gave jobs last.
type nodeTime struct {
	node uint16
	at   int64
}

// rate returns how many jobs came per second recently.
func (im *imports) rate(now int64) int {
	if im == nil || im.start == 0 || now-im.start > rateLasts {
		return 0
	}
	from := im.start
	if im.previous != 0 {
		from = im.previous
	}
	return int((int64(im.before+im.count)*1000 + max(50, now-from) - 1) / max(50, now-from))
}

// NoteConsumer is called when a consumer takes the last job (lastTaken) or finds none. If it has just missed an imported job, the
// next one is kept for longer; see KeepsLast.
func (q *Queue) NoteConsumer(now int64, lastTaken bool) {
	if im := q.imports; im != nil && im.untaken {
		im.untaken = false
		if !lastTaken { // the job was given away before the consumer came back
			im.keepFor = min(2*(now-im.needed), keepForMax)
		}
	}
}

// RequestImports notes that an empty queue needs jobs, and calls ask with the nodes that do not know yet. Those that gave jobs
// recently are asked for more. lastTaken says that the last job was just delivered; otherwise a consumer needs one.
func (s *Registry) RequestImports(now int64, q *Queue, lastTaken bool, ask func(to nodeset.Set, count int)) {
	rate := q.imports.rate(now)
	if lastTaken && rate == 0 {
		return
	}
	if q.imports == nil {
		q.imports = &imports{}
	}
	im := q.imports
	im.needed = now
	if im.polls && q.waiters.len > 0 {
		im.told = nodeset.Set{} // a consumer that waits is more urgent
	}
	// If each node has producers, its consumers would otherwise take the jobs of the others all the time. The upkeep asks for them later.
	expectsOwn := q.counts.Jobs[model.ClassWaiting] >= max(1, q.waiters.len) && now-im.askedAt < AskPause
	if now < im.notBefore || expectsOwn {
		s.askAgain(q)
		return
	}
	if s.View().Available().In(im.told) {
		return
	}
	to := s.View().Available().Minus(im.told)
	im.askedAt = now
	im.told, im.requested, im.polls = im.told.Or(to), im.requested.Or(to), q.waiters.len == 0
	im.givers = slices.DeleteFunc(im.givers, func(g nodeTime) bool { return now-g.at > giverLasts })
	var givers nodeset.Set
	for _, g := range im.givers {
		givers = givers.With(g.node)
	}
	givers = givers.And(to)
	if !givers.Empty() {
		ask(givers, max(importFew, rate/len(im.givers)))
	}
	ask(to.Minus(givers), 1)
}

// HasRequest reports whether other nodes may think that the queue needs jobs.
func (q *Queue) HasRequest() bool { return q.imports != nil && !q.imports.requested.Empty() }

// NeedHasEnded reports whether the queue has needed jobs of other nodes, and no consumer came for NeedLasts.
func (q *Queue) NeedHasEnded(now int64) bool {
	return q.imports != nil && q.waiters.len == 0 && now-q.imports.needed > NeedLasts
}

// WithdrawRequest ends the request of a queue that has one, and returns the nodes that must be told.
func (s *Registry) WithdrawRequest(q *Queue) nodeset.Set {
	asked := q.imports.requested
	q.imports.told, q.imports.requested = nodeset.Set{}, nodeset.Set{}
	s.askAgain(q)
	return asked
}

// RepeatRequestsTo makes all queues ask nodes again whose links have changed.
func (s *Registry) RepeatRequestsTo(changed nodeset.Set) {
	for _, q := range s.queues {
		if q != nil && q.imports != nil && !planted.Is(planted.ForgottenNeed) {
			q.imports.told = q.imports.told.Minus(changed)
			s.askAgain(q)
		}
	}
}

// EndRequestTo is called when a node has given a job to a queue. Whatever becomes of the job, that node does not know
// any more that the queue needs one.
func (s *Registry) EndRequestTo(name string, node uint16) {
	if q := s.names[name]; q != nil && q.imports != nil {
		q.imports.told = q.imports.told.Without(node)
		s.askAgain(q)
	}
}

// CountImport counts a job that a node gave to a queue.
func (s *Registry) CountImport(now int64, j *table.Slot, from uint16) {
	q := s.queues[j.Queue()]
	if q.imports == nil {
		q.imports = &imports{}
	}
	im := q.imports
	i := slices.IndexFunc(im.givers, func(g nodeTime) bool { return g.node == from })
	if i < 0 {
		im.givers = append(im.givers, nodeTime{node: from})
		i = len(im.givers) - 1
	}
	im.givers[i].at, im.untaken = now, true
	if now-im.start > rateInterval {
		im.previous, im.before = im.start, im.count
		im.start, im.count = now, 0
	}
	im.count++
	q.CountArrival(j)
}

// CountArrival counts a job that enters a queue from another node. For the cluster, that is no new entry.
func (q *Queue) CountArrival(j *table.Slot) {
	q.imported++
	q.list.version.countEntry(j, -1)
}

// NeedsJobs reports whether a queue takes jobs of other nodes. q may be nil.
func (s *Registry) NeedsJobs(now int64, q *Queue) bool {
	return q != nil && (q.HasIdleConsumer(now) || q.consumption.expectsEarlier(now))
}

// RefuseImport is called when this node refuses a job that another one gave. If the queue needs jobs, this node can
// take none at the moment.
func (s *Registry) RefuseImport(now int64, name string) {
	if q := s.names[name]; s.NeedsJobs(now, q) {
		if q.imports == nil {
			q.imports = &imports{}
		}
		q.imports.notBefore = now + RefusedPause
	}
}

// HasIdleConsumer reports whether a consumer waits for jobs of a queue, or has found none and is likely to come back soon.
func (q *Queue) HasIdleConsumer(now int64) bool {
	justPolled := q.imports != nil && now-q.imports.needed <= needIsFresh
	return q.waiters.len > 0 || justPolled
}

// KeepsLast reports whether the only job of a queue came for a consumer that polls, and that is expected back. If nodes
// whose consumers poll in turn gave it to each other, it would never be where the next poll is.
func (q *Queue) KeepsLast(now int64) bool {
	im := q.imports
	return im != nil && im.untaken && q.jobs.Len() == 1 && now-im.needed <= im.keepFor
}

// BeginFetch says that a command has counted the jobs of a queue, and will fetch from it later. The upkeep does not give
// them to other nodes until EndFetch, or for needIsFresh if that never comes.
func (s *Registry) BeginFetch(now int64, name []byte) {
	if q := s.Lookup(name); q != nil && q.imports != nil && q.imports.reservedUntil == 0 {
		q.imports.reservedUntil = now + needIsFresh
	}
}

// IsReserved reports whether the reservation of BeginFetch lasts.
func (q *Queue) IsReserved(now int64) bool { return q.imports != nil && now < q.imports.reservedUntil }

// EndReservation lets other nodes have the jobs that BeginFetch has reserved.
func (q *Queue) EndReservation() {
	if q.imports != nil {
		q.imports.reservedUntil = 0
	}
}

// ExpectImports makes a queue take the jobs of other nodes for a moment, without a request.
func (q *Queue) ExpectImports(now int64) {
	if q.imports == nil {
		q.imports = &imports{}
	}
	q.imports.needed = now
}
