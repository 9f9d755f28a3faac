package store

import "github.com/disqo/disqo/store/jobid"

// Classes is a set of classes of jobs.
type Classes uint8

// Purgeable has the classes of jobs that can be purged: all but acknowledged ones.
const Purgeable Classes = 1<<ClassWaiting | 1<<ClassActive | 1<<ClassDelayed | 1<<ClassQueued | 1<<ClassDead

// PurgeKeys is what a purge has in place of acknowledged jobs: the jobs that KEEP keeps, and the keys that FOR keeps.
const PurgeKeys Classes = 1 << ClassAcked

// Of returns the set with one class.
func (c Class) Of() Classes { return 1 << c }

// Newest returns the latest creation time, in nanoseconds, of the jobs that this node knows now. Jobs that this node
// adds later have a later one. With foreign, it includes jobs of nodes whose clocks are ahead.
func (s *protocol) Newest(now int64, foreign bool) int64 {
	newest := max(s.toClusterTime(now)*1e6+999_999, s.lastCtime)
	if foreign {
		newest = max(newest, s.newest)
	}
	return newest
}

// Purging is a QPURGE of one queue that is under way.
type Purging struct {
	Queue        string
	Classes      Classes
	CreatedUntil int64 // nanoseconds; jobs that were created later stay, and so do their keys
	ToldAt       int64 // when the command was given, in milliseconds of the cluster's time

	Deleted, Freed int // jobs and keys so far

	pos         int64 // of the next job; -1: the keys are next
	finishedPos int
	lastKey     jobid.ID

	// These are for a purge with STATE; see protocol_purge_states.go.
	undated   handles
	statesAt  int64 // ToldAt in this node's time, or when the command arrived if that is earlier
	dueAt     int64 // when a second pass goes on, in milliseconds
	hindsight hindsight
	spared    bool // jobs that a second pass may be able to judge
	fresh     bool // the command came over the link that there was when it was given
	caughtUp  bool // this node had told the others of its jobs when the second pass last looked
}

// BeginPurge returns the purge of a client of this node. PurgeStep does it.
func (s *protocol) BeginPurge(now int64, name []byte, which Classes) *Purging {
	p := &Purging{Queue: string(name), Classes: which, CreatedUntil: s.Newest(now, true), ToldAt: s.toClusterTime(now), statesAt: now}
	s.noteUndated(now, p)
	return p
}

// PurgeStep goes on with a purge for up to n jobs or keys, and reports whether it is done.
func (s *protocol) PurgeStep(now int64, p *Purging, n int, fx *Effects) (done bool) {
	if p.pos >= 0 {
		var deleted int
		p.pos, deleted = s.purgeJobs(now, p, n, fx)
		if p.Deleted += deleted; p.pos >= 0 {
			return false
		}
		n -= deleted
	}
	if p.Classes&PurgeKeys == 0 {
		return true
	}
	if !s.purgeFinished(p, n, fx) {
		return false
	}
	for ; n > 0; n-- {
		o := s.keys.NextKept(p.Queue, p.lastKey)
		if o == nil {
			return true
		}
		if p.lastKey = o.ID; !o.HandedOver && o.Added <= p.CreatedUntil/1e6 && p.CreatedUntil > 0 {
			s.freeKey(&o.ID, fx)
			p.Freed++
			fx.Journal.Awaited = fx.Journal.Awaited || len(fx.Journal.Ends) > 0
		}
	}
	return false
}

// purgeJobs deletes jobs of a queue, as if they were acknowledged, so that all holders forget them. It visits up to n jobs, and
// returns the position to continue from, -1 at the end, and the number of deleted jobs.
func (s *protocol) purgeJobs(now int64, p *Purging, n int, fx *Effects) (next int64, deleted int) {
	name, pos := []byte(p.Queue), p.pos
	q := s.lookup(name)
	if q == nil {
		return -1, 0
	}
	matches := func(h uint32) bool {
		if j := s.slots.get(h); j.state == stateAcked || j.added() > p.CreatedUntil {
			return false
		}
		return !p.byState() || s.hadState(now, h, p)
	}
	for ; deleted < n && len(fx.Outbox.Buf) < maxOutbox; deleted++ {
		h := oldestInOrder(q, matches)
		if h == 0 {
			break
		}
		s.purgeJob(now, h, q, p.Classes, fx)
	}
	switch q = s.lookup(name); {
	case q == nil:
		return -1, deleted
	case deleted == n || len(fx.Outbox.Buf) >= maxOutbox:
		return pos, deleted
	}
	// The others are in no order of the queue, or behind a newer job that was pushed in front of them. Look at all jobs of
	// the shard, but only if there are some.
	if !q.mayHave(p.Classes & Purgeable) {
		return -1, deleted
	}
	num := q.num
	next = s.walk(pos, n-deleted, func(h uint32) {
		if s.slots.get(h).queue == num && matches(h) {
			s.purgeJob(now, h, s.queues[num], p.Classes, fx)
			deleted++
		}
	})
	return next, deleted
}

// mayHave reports whether a queue may have jobs of some classes.
func (q *queue) mayHave(which Classes) bool {
	left := q.inherited.Queued + q.inherited.Delayed
	for k, n := range q.countsOf().Jobs {
		if which>>k&1 != 0 {
			left += n
		}
	}
	return left > 0
}

// oldestInOrder returns the oldest dead job, or else the oldest queued one, if it matches; 0 if none does.
func oldestInOrder(q *queue, matches func(h uint32) bool) uint32 {
	if q.dead != nil {
		if h, ok := q.dead.Min(); ok && matches(h) {
			return h
		}
	}
	if q.live {
		if h, ok := q.jobs.Oldest(); ok && matches(h) {
			return h
		}
	}
	return 0
}

// purgeJob deletes one of possibly very many jobs.
//
// Invariant: if the purge covers finished jobs, SETACK has no end. So no holder keeps the job, even if its copy came after its own purge.
func (s *protocol) purgeJob(now int64, h uint32, q *queue, which Classes, fx *Effects) {
	s.countEvent(q, EventPurged)
	id := s.slots.get(h).id
	hasHolders := s.markDiscarded(now, h, fx)
	if which&PurgeKeys != 0 {
		s.deleteFinished(&id, fx)
	}
	if hasHolders {
		s.collectInTurn(now, h, fx)
	}
}

// purgeFinished goes on with a purge for up to n finished jobs, and reports whether it has visited all.
func (s *protocol) purgeFinished(p *Purging, n int, fx *Effects) (done bool) {
	for ; p.finishedPos < len(s.finished.Places()); p.finishedPos++ {
		if n--; n < 0 {
			return false
		}
		if f := s.finished.Places()[p.finishedPos]; f != nil && f.Job.Queue == p.Queue && f.Job.Created <= p.CreatedUntil {
			s.deleteFinished(&f.ID, fx)
		}
	}
	return true
}
