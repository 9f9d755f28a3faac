package protocol

import (
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
)

// newestCreation returns the latest creation time, in nanoseconds, of the jobs that this node knows now. Jobs that this node
// adds later have a later one. With foreign, it includes jobs of nodes whose clocks are ahead.
func (s *Shard) newestCreation(now int64, foreign bool) int64 {
	newest := max(s.ToClusterTime(now)*1e6+999_999, s.LastCreated())
	if foreign {
		newest = max(newest, s.NewestForeign())
	}
	return newest
}

// Purging is a QPURGE of one queue that is under way.
type Purging struct {
	Queue        string
	Classes      model.Classes
	CreatedUntil int64 // nanoseconds; jobs that were created later stay, and so do their keys
	ToldAt       int64 // when the command was given, in milliseconds of the cluster's time

	Deleted, Freed int // jobs and keys so far

	pos         int64 // of the next job; -1: the keys are next
	finishedPos int
	lastKey     jobid.ID
	onlyOwn     bool      // see OwnPurge
	date        PurgeDate // of that OwnPurge

	// These are for a purge with STATE; see purge_states.go.
	undated   handles
	statesAt  int64 // ToldAt in this node's time, or when the command arrived if that is earlier
	dueAt     int64 // when a second pass goes on, in milliseconds
	hindsight hindsight
	spared    bool // jobs that a second pass may be able to judge
	fresh     bool // the command came over the link that there was when it was given
	caughtUp  bool // this node had told the others of its jobs when the second pass last looked
}

// BeginPurge returns the purge of a client of this node. PurgeStep does it.
func (s *Shard) BeginPurge(now int64, name []byte, which model.Classes) *Purging {
	p := &Purging{Queue: string(name), Classes: which, CreatedUntil: s.newestCreation(now, true), ToldAt: s.ToClusterTime(now), statesAt: now}
	s.noteUndated(now, p)
	return p
}

// PurgeDate has the fields of a Purging that say when its command was given.
type PurgeDate struct {
	CreatedUntil, ToldAt int64
	Node                 [4]byte // where that was, as in the id of a job
}

// spares reports whether that node has added a job after the date, which may be zero. The clocks of other nodes play no part.
func (d *PurgeDate) spares(id *jobid.ID, added int64) bool {
	return d.CreatedUntil != 0 && added > d.CreatedUntil && *id.Node() == d.Node
}

// DatePurge returns the date for a purge that begins later, but spares the jobs that this node adds from now on. The caller sets Node.
func (s *Shard) DatePurge(now int64) PurgeDate {
	d := PurgeDate{CreatedUntil: s.newestCreation(now, false), ToldAt: s.ToClusterTime(now)}
	s.CreateAfter(d.CreatedUntil + 1)
	return d
}

// PurgeStep goes on with a purge for up to n jobs or keys, and reports whether it is done.
func (s *Shard) PurgeStep(now int64, p *Purging, n int, fx *model.Effects) (done bool) {
	if p.pos >= 0 {
		var deleted int
		p.pos, deleted = s.purgeJobs(now, p, n, fx)
		p.Deleted += deleted
		if p.pos >= 0 {
			return false
		}
		n -= deleted
	}
	if p.Classes&model.PurgeKeys == 0 {
		return true
	}
	for _, r := range s.RemovalsOf(p.Queue) {
		r.PurgedUntil = max(r.PurgedUntil, p.CreatedUntil)
	}
	if !s.purgeFinished(p, n, fx) {
		return false
	}
	for ; n > 0; n-- {
		o := s.Keys().NextKept(p.Queue, p.lastKey)
		if o == nil {
			return true
		}
		p.lastKey = o.ID
		if !o.HandedOver && o.Added <= p.CreatedUntil/1e6 && p.CreatedUntil > 0 {
			s.FreeKey(&o.ID, fx)
			p.Freed++
			fx.Journal.Awaited = fx.Journal.Awaited || len(fx.Journal.Ends) > 0
		}
	}
	return false
}

// purgeJobs deletes jobs of a queue, as if they were acknowledged, so that all holders forget them. It visits up to n jobs, and
// returns the position to continue from, -1 at the end, and the number of deleted jobs.
func (s *Shard) purgeJobs(now int64, p *Purging, n int, fx *model.Effects) (next int64, deleted int) {
	name, pos := []byte(p.Queue), p.pos
	q := s.Lookup(name)
	if q == nil {
		return -1, 0
	}
	matches := func(h uint32) bool {
		if s.Slot(h).State() == table.StateAcked || s.IsDetached(h) || s.Added(h) > p.CreatedUntil {
			return false
		}
		if p.onlyOwn {
			return s.answersFor(h, p.Classes) && !p.date.spares(s.Slot(h).ID(), s.Added(h))
		}
		return !p.byState() || s.hadState(now, h, p)
	}
	for ; deleted < n && len(fx.Outbox.Buf) < model.MaxOutbox; deleted++ {
		h := q.Oldest(matches)
		if h == 0 {
			break
		}
		s.purgeJob(now, h, q, p.Classes, fx)
	}
	q = s.Lookup(name)
	switch {
	case q == nil:
		return -1, deleted
	case deleted == n || len(fx.Outbox.Buf) >= model.MaxOutbox:
		return pos, deleted
	}
	// The others are in no order of the queue, or behind a newer job that was pushed in front of them. Look at all jobs of
	// the shard, but only if there are some.
	if !q.MayHave(p.Classes & model.Purgeable) {
		return -1, deleted
	}
	num := q.Num()
	next = s.Walk(pos, n-deleted, func(h uint32) {
		if s.Slot(h).Queue() == num && matches(h) {
			s.purgeJob(now, h, s.QueueAt(int(num)), p.Classes, fx)
			deleted++
		}
	})
	return next, deleted
}

// purgeJob deletes one of possibly very many jobs.
//
// Invariant: if the purge covers finished jobs, SETACK has no end. So no holder keeps the job, even if its copy came after its own purge.
func (s *Shard) purgeJob(now int64, h uint32, q *queues.Queue, which model.Classes, fx *model.Effects) {
	s.CountEvent(q, queues.EventPurged)
	id := *s.Slot(h).ID()
	hasHolders := s.markDiscarded(now, h, fx)
	if which&model.PurgeKeys != 0 {
		s.DeleteFinished(&id, fx)
	}
	if hasHolders {
		s.collectInTurn(now, h, fx)
	}
}

// purgeFinished goes on with a purge for up to n finished jobs, and reports whether it has visited all.
func (s *Shard) purgeFinished(p *Purging, n int, fx *model.Effects) (done bool) {
	for ; p.finishedPos < len(s.Finished().Places()); p.finishedPos++ {
		n--
		if n < 0 {
			return false
		}
		if f := s.Finished().Places()[p.finishedPos]; f != nil && f.Job.Queue == p.Queue && f.Added() <= p.CreatedUntil {
			s.DeleteFinished(&f.ID, fx)
		}
	}
	return true
}
