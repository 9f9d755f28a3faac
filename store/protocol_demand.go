package store

import (
	"crypto/sha256"
	"slices"

	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// A queue that has consumers and no jobs tells all other nodes that it needs one (NEEDJOBS). A node that has enough
// gives some (YOURJOB). A node that has none remembers who needs one, and gives it as soon as it can. So this is a
// state that both nodes know: it ends with a job from that node, when no consumer comes any more, or with the link.

// MostGiven is how many jobs a node gives at a time at most.
const MostGiven = 100

const (
	importFew    = 5 // how many jobs to ask for if a node gave some recently
	importMax    = MostGiven
	importBytes  = 1 << 20 // how many bytes are given at a time at most, after the first job
	giverLasts   = 5000    // milliseconds; a node that gave its last job before that is asked for one job only
	needLasts    = 5000    // milliseconds after the last consumer, in which a queue still needs jobs
	refusedPause = 1000    // milliseconds until a node that refused a job may be given another one
	askPause     = 50      // milliseconds between the requests of a queue whose own new jobs are about to serve its consumers
	needIsFresh  = 500     // milliseconds after the last consumer, in which a queue takes jobs of other nodes
	rateInterval = 1000    // milliseconds in which imports are counted together
	rateLasts    = 5000
	patienceMax  = 60_000 // milliseconds for which a job is kept at most for a consumer that polls
	movedLasts   = 60_000 // milliseconds after which an at-most-once job is forgotten that was given away

	demandQueuesMax = 1 << 16 // queues of a shard for which requests are remembered
)

// requestJobs tells other nodes that an empty queue needs jobs, if they do not know. lastTaken says that its last job
// was just delivered; otherwise a consumer needs one.
func (s *protocol) requestJobs(now int64, q *queue, lastTaken bool, fx *Effects) {
	if im := q.imports; im != nil && im.untaken {
		if im.untaken = false; !lastTaken { // the job was given away before the consumer came back
			im.patience = min(2*(now-im.needed), patienceMax)
		}
	}
	if s.view.Linked.Empty() || s.view.Leaving || s.refusesImports(q) || s.needsNoRequest(now, q) {
		return
	}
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
	expectsOwn := q.counts.Jobs[ClassWaiting] >= max(1, q.waiters.len) && now-im.askedAt < askPause
	if now < im.notBefore || expectsOwn {
		s.askAgain(q)
		return
	}
	if s.view.Linked.In(im.told) {
		return
	}
	to := s.view.Linked.Minus(im.told)
	im.askedAt = now
	im.told, im.requested, im.polls = im.told.Or(to), im.requested.Or(to), q.waiters.len == 0
	im.givers = slices.DeleteFunc(im.givers, func(g nodeTime) bool { return now-g.at > giverLasts })
	var givers nodeset.Set
	for _, g := range im.givers {
		givers = givers.With(g.node)
	}
	if givers = givers.And(to); !givers.Empty() {
		s.sendNeedJobs(q, givers, min(importMax, max(importFew, rate/len(im.givers))), fx)
	}
	s.sendNeedJobs(q, to.Minus(givers), 1, fx)
}

// sendNeedJobs tells nodes that a queue needs up to count jobs. 0 means that it needs none any more.
func (s *protocol) sendNeedJobs(q *queue, to nodeset.Set, count int, fx *Effects) {
	s.send(to, &wire.NeedJobs{Queue: []byte(q.name), Count: uint32(count), Polls: q.waiters.len == 0}, fx)
}

// endRequest tells other nodes that a queue needs no jobs any more, if no consumer came for a while. Jobs that its
// consumers did not fetch go to other nodes.
func (s *protocol) endRequest(now int64, q *queue, fx *Effects) {
	if im := q.imports; im != nil && q.waiters.len == 0 && now-im.needed > needLasts {
		s.cancelRequest(q, fx)
	}
	if q.imports == nil || now >= q.imports.reservedUntil {
		s.offerUnfetched(now, q, fx)
	}
}

// offerUnfetched ends the reservation of a queue, and gives jobs that its consumers have left to the nodes that need them.
func (s *protocol) offerUnfetched(now int64, q *queue, fx *Effects) {
	if q.imports != nil {
		q.imports.reservedUntil = 0
	}
	if len(s.demand) > 0 && q.live && q.jobs.Len() > 0 && !q.hasIdleConsumer(now) {
		s.serveDemand(now, q, fx)
	}
}

// cancelRequest tells the nodes that were asked for jobs of a queue to forget that.
func (s *protocol) cancelRequest(q *queue, fx *Effects) {
	if im := q.imports; im != nil && !im.requested.Empty() {
		s.sendNeedJobs(q, im.requested, 0, fx)
		im.told, im.requested = nodeset.Set{}, nodeset.Set{}
		s.askAgain(q)
	}
}

// countImport counts a job that a node gave to a queue.
func (s *protocol) countImport(now int64, j *slot, from uint16) {
	q := s.queues[j.queue]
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
	q.countArrival(j)
}

// countArrival counts a job that enters a queue from another node. For the cluster, that is no new entry.
func (q *queue) countArrival(j *slot) {
	q.imported++
	q.list.version.countEntry(j, -1)
}

// needs reports whether a queue takes jobs of other nodes. q may be nil.
func (s *protocol) needs(now int64, q *queue) bool {
	return q != nil && (q.hasIdleConsumer(now) || q.consumption.expectsEarlier(now))
}

// hasIdleConsumer reports whether a consumer waits for jobs of a queue, or has found none and is likely to come back soon.
func (q *queue) hasIdleConsumer(now int64) bool {
	justPolled := q.imports != nil && now-q.imports.needed <= needIsFresh
	return q.waiters.len > 0 || justPolled
}

// keepsLast reports whether the only job of a queue came for a consumer that polls, and that is expected back. If nodes
// whose consumers poll in turn gave it to each other, it would never be where the next poll is.
func (q *queue) keepsLast(now int64) bool {
	im := q.imports
	return im != nil && im.untaken && q.jobs.Len() == 1 && now-im.needed <= im.patience
}

// BeginFetch says that a command has counted the jobs of a queue, and will fetch from it later. The upkeep does not give
// them to other nodes until EndFetch, or for needIsFresh if that never comes.
func (s *protocol) BeginFetch(now int64, name []byte) {
	if q := s.lookup(name); q != nil && q.imports != nil && q.imports.reservedUntil == 0 {
		q.imports.reservedUntil = now + needIsFresh
	}
}

// EndFetch does what the upkeep has left out since BeginFetch. So a series of commands cannot keep jobs from other nodes.
func (s *protocol) EndFetch(now int64, name []byte, fx *Effects) {
	if q := s.lookup(name); q != nil {
		s.offerUnfetched(now, q, fx)
	}
}

// refuseImport is called when this node refuses a job that another one gave. If the queue needs jobs, this node can
// take none at the moment.
func (s *protocol) refuseImport(now int64, name string) {
	if q := s.names[name]; s.needs(now, q) {
		if q.imports == nil {
			q.imports = &imports{}
		}
		q.imports.notBefore = now + refusedPause
	}
}

// endRequestTo is called when a node has given a job to a queue. Whatever becomes of the job, that node does not know
// any more that the queue needs one.
func (s *protocol) endRequestTo(name string, node uint16) {
	if q := s.names[name]; q != nil && q.imports != nil {
		q.imports.told = q.imports.told.Without(node)
		s.askAgain(q)
	}
}

// onNeedJobs gives jobs to a node whose consumers need them: up to half of what is there.
//
// Invariant: the latest request of a node for a queue is either served or remembered.
func (s *protocol) onNeedJobs(now int64, from uint16, m *wire.NeedJobs, fx *Effects) {
	s.dropDemand(from, demandKey(string(m.Queue)))
	q := s.lookup(m.Queue)
	canGive := q != nil && q.live && s.canServe(now, q) && s.view.Linked.Has(from)
	keptHere := canGive && m.Polls && (q.keepsLast(now) || s.isList(q))
	if !canGive || keptHere {
		s.noteDemand(from, m)
		return
	}
	count := int(min(m.Count, importMax))
	switch {
	case s.isList(q):
		count = 1
	case q.jobs.Len() < 2*count:
		count = max(1, q.jobs.Len()/2)
	}
	for begun := len(fx.Outbox.Buf); count > 0 && q.jobs.Len() > 0 && len(fx.Outbox.Buf)-begun < importBytes; count-- {
		s.handOverFirst(now, q, from, fx)
	}
}

// canServe reports whether a queue has jobs for nodes that need them. A node that is about to stop gives jobs only in
// Retire, which waits for the answers. After that, its messages are not sent.
func (s *protocol) canServe(now int64, q *queue) bool {
	keepsList := s.isList(q) && (s.view.Role != Leader || s.view.Gathering || q.limiter != nil || q.isSet() || q.list.mark.isAsked(now))
	return q.jobs.Len() > 0 && q.pause&PauseOut == 0 && !s.view.Ending && !keepsList && !s.awaitsPurge(q)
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
	node  uint16
	polls bool // none of its consumers waits, but some poll
}

// demandCost returns what Used counts for the nodes that need jobs of a queue.
func demandCost(d []need) int64 {
	if len(d) == 0 {
		return 0
	}
	return 120 + 8*int64(len(d))
}

// setDemand sets the nodes that need jobs of a queue.
func (s *protocol) setDemand(key string, d []need) {
	s.account(&s.usage.Other, demandCost(d)-demandCost(s.demand[key]))
	if len(d) == 0 {
		delete(s.demand, key)
	} else {
		s.demand[key] = d
	}
}

// noteDemand remembers that a node needs a job of a queue. Without space for that, the node must ask again later.
func (s *protocol) noteDemand(from uint16, m *wire.NeedJobs) {
	if m.Count == 0 {
		return
	}
	key := demandKey(string(m.Queue))
	d := s.demand[key]
	space := len(s.demand) < demandQueuesMax && s.mayGrow(s.usage.Other)
	if d == nil && !space {
		s.NoteMissed(from)
		return
	}
	s.setDemand(key, append(d, need{from, m.Polls}))
}

// dropDemand forgets that a node needs a job of a queue.
func (s *protocol) dropDemand(node uint16, key string) {
	if d, ok := s.demand[key]; ok {
		s.setDemand(key, slices.DeleteFunc(d, func(n need) bool { return n.node == node }))
	}
}

// dropDemandOf forgets everything that a node needs.
func (s *protocol) dropDemandOf(node uint16) {
	for key := range s.demand {
		s.dropDemand(node, key)
	}
}

// serveDemand gives one job of a queue to each node that needs one. No consumer may wait here. If some poll here, only
// nodes with waiting consumers get jobs: among nodes whose consumers all poll, a job would never stay for long enough.
func (s *protocol) serveDemand(now int64, q *queue, fx *Effects) {
	key, own := demandKey(q.name), q.hasIdleConsumer(now)
	for _, n := range slices.Clone(s.demand[key]) {
		if !s.canServe(now, q) {
			return
		}
		answers := s.view.Linked.Has(n.node) && !s.view.Unheard.Has(n.node)
		keptHere := n.polls && (own || q.keepsLast(now) || s.isList(q))
		if answers && !keptHere {
			s.dropDemand(n.node, key)
			s.handOverFirst(now, q, n.node, fx)
		}
	}
}

// handOverFirst gives the first job of a queue to a node.
func (s *protocol) handOverFirst(now int64, q *queue, to uint16, fx *Effects) {
	h, _ := q.jobs.Min()
	s.handOver(now, h, to, fx)
}
