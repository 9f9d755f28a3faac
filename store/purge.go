package store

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
func (s *jobTable) Newest(now int64, foreign bool) int64 {
	newest := max(now*1e6+999_999, s.lastCtime)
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
	ToldAt       int64 // when the command was given, in milliseconds

	Deleted, Freed int // jobs and keys so far

	pos         int64 // of the next job; -1: the keys are next
	finishedPos int
	lastKey     ID
}

// PurgeStep goes on with a purge for up to n jobs or keys, and reports whether it is done.
func (s *Shard) PurgeStep(now int64, p *Purging, n int, fx *Effects) (done bool) {
	if p.pos >= 0 {
		var deleted int
		p.pos, deleted = s.Purge(now, []byte(p.Queue), p.Classes&Purgeable, p.CreatedUntil, p.pos, n, fx)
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
		o := s.keys.nextKept(p.Queue, p.lastKey)
		if o == nil {
			return true
		}
		if p.lastKey = o.id; !o.handedOver && o.added <= p.CreatedUntil/1e6 && p.CreatedUntil > 0 {
			s.freeKey(&o.id, fx)
			p.Freed++
			fx.Journal.Awaited = fx.Journal.Awaited || len(fx.Journal.Ends) > 0
		}
	}
	return false
}

// Purge deletes jobs of a queue, as if they were acknowledged, so that all holders forget them. It deletes those of the
// given classes that were created up to the time until, in nanoseconds. It visits up to n jobs from position pos on (0
// at first), and returns the position to continue from, -1 at the end, and the number of deleted jobs.
func (s *Shard) Purge(now int64, name []byte, which Classes, until, pos int64, n int, fx *Effects) (next int64, deleted int) {
	q := s.lookup(name)
	if q == nil {
		return -1, 0
	}
	matches := func(h uint32) bool {
		j, c, classes := s.slots.get(h), s.slots.copies(h), s.class(h).Of()
		if j.state == Active && c != nil && c.flags&flagInherited != 0 {
			classes |= inheritedClass(j, c).Of()
		}
		return which&classes != 0 && j.added() <= until
	}
	for ; deleted < n && len(fx.Outbox.Buf) < maxOutbox; deleted++ {
		h := oldestInOrder(q, matches)
		if h == 0 {
			break
		}
		s.purgeJob(now, h, q, fx)
	}
	switch q = s.lookup(name); {
	case q == nil:
		return -1, deleted
	case deleted == n || len(fx.Outbox.Buf) >= maxOutbox:
		return pos, deleted
	}
	// The others are in no order of the queue, or behind a newer job that was pushed in front of them. Look at all jobs of
	// the shard, but only if there are some.
	left := q.inherited.Queued + q.inherited.Delayed
	for k, n := range q.countsOf().Jobs {
		if which>>k&1 != 0 {
			left += n
		}
	}
	if left == 0 {
		return -1, deleted
	}
	num := q.num
	next = s.walk(pos, n-deleted, func(h uint32) {
		if s.slots.get(h).queue == num && matches(h) {
			s.purgeJob(now, h, s.queues[num], fx)
			deleted++
		}
	})
	return next, deleted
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
func (s *Shard) purgeJob(now int64, h uint32, q *queue, fx *Effects) {
	s.countEvent(q, EventPurged)
	if s.markDiscarded(now, h, fx) {
		s.collectInTurn(now, h, fx)
	}
}
