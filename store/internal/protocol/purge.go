package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// The values of the argument foreign.
const (
	withForeignJobs = true
	ownJobsOnly     = false
)

// newestCreation returns the latest creation time, in nanoseconds, of the jobs that this node knows now. Jobs that this node
// adds later have a later one. With foreign, it includes jobs of nodes whose clocks are ahead.
func (s *Shard) newestCreation(now unit.Millis, foreign bool) unit.Nanos {
	newest := max(s.Table.ToClusterTime(now).Nanos()+999_999, s.Table.LastCreated())
	if foreign {
		newest = max(newest, s.Table.NewestForeign())
	}
	return newest
}

// Purging is a QPURGE of one queue that is under way.
type Purging struct {
	Queue        string
	Classes      model.Classes
	CreatedUntil unit.Nanos  // nanoseconds; jobs that were created later stay, and so do their keys
	ToldAt       unit.Millis // when the command was given, in milliseconds of the cluster's time

	Deleted, Freed int // jobs and keys so far

	cursor      model.Cursor // of the next job; -1: the keys are next
	finishedPos int
	lastKey     jobid.ID
	onlyOwn     bool            // see OwnPurge
	date        model.PurgeDate // of that OwnPurge

	// These are for a purge with STATE; see purge_states.go.
	undated   handles
	statesAt  unit.Millis // ToldAt in this node's time, or when the command arrived if that is earlier
	dueAt     unit.Millis // when a second pass goes on, in milliseconds
	hindsight hindsight
	spared    bool // jobs that a second pass may be able to judge
	fresh     bool // the command came over the link that there was when it was given
	caughtUp  bool // this node had told the others of its jobs when the second pass last looked
}

// BeginPurge returns the purge of a client of this node. PurgeStep does it.
func (s *Shard) BeginPurge(now unit.Millis, name []byte, which model.Classes) *Purging {
	p := &Purging{Queue: string(name), Classes: which, CreatedUntil: s.newestCreation(now, withForeignJobs), ToldAt: s.Table.ToClusterTime(now), statesAt: now}
	s.noteUndated(now, p)
	return p
}

// DatePurge returns the date for a purge that begins later, but spares the jobs that this node adds from now on. The caller sets Node.
func (s *Shard) DatePurge(now unit.Millis) model.PurgeDate {
	d := model.PurgeDate{CreatedUntil: s.newestCreation(now, ownJobsOnly), ToldAt: s.Table.ToClusterTime(now)}
	s.Table.CreateAfter(d.CreatedUntil + 1)
	return d
}

// PurgeStep goes on with a purge for up to n jobs or keys, and reports whether it is done.
func (s *Shard) PurgeStep(now unit.Millis, p *Purging, n int, fx *model.Effects) (done bool) {
	if !p.cursor.Done() {
		deleted := s.purgeJobs(now, p, n, fx)
		p.Deleted += deleted
		if !p.cursor.Done() {
			return false
		}
		n -= deleted
	}
	if p.Classes&model.PurgeKeys == 0 {
		return true
	}
	for _, r := range s.Queues.RemovalsOf(p.Queue) {
		r.PurgedUntil = max(r.PurgedUntil, p.CreatedUntil)
	}
	if !s.purgeFinished(p, n, fx) {
		return false
	}
	for ; n > 0; n-- {
		o := s.Table.Keys().NextKept(p.Queue, p.lastKey)
		if o == nil {
			return true
		}
		p.lastKey = o.ID
		if !o.HandedOver && o.Added <= p.CreatedUntil.Millis() && p.CreatedUntil > 0 {
			s.Table.FreeKey(&o.ID, fx)
			p.Freed++
			fx.Journal.Awaited = fx.Journal.Awaited || len(fx.Journal.Ends) > 0
		}
	}
	return false
}

// purgeJobs deletes jobs of a queue, as if they were acknowledged, so that all holders forget them. It visits up to n jobs, and
// returns how many it has deleted.
func (s *Shard) purgeJobs(now unit.Millis, p *Purging, n int, fx *model.Effects) (deleted int) {
	name := []byte(p.Queue)
	q := s.Queues.Lookup(name)
	if q == nil {
		p.cursor.Finish()
		return 0
	}
	matches := func(h jobid.Handle) bool {
		if s.Table.Slot(h).State() == jobstate.Acked || s.Queues.IsDetached(h) || s.Table.Added(h) > p.CreatedUntil {
			return false
		}
		if p.onlyOwn {
			return s.answersFor(h, p.Classes) && !p.date.Spares(s.Table.Slot(h).ID(), s.Table.Added(h))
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
	q = s.Queues.Lookup(name)
	switch {
	case q == nil:
		p.cursor.Finish()
		return deleted
	case deleted == n || len(fx.Outbox.Buf) >= model.MaxOutbox:
		return deleted
	}
	// The others are in no order of the queue, or behind a newer job that was pushed in front of them. Look at all jobs of
	// the shard, but only if there are some.
	if !q.MayHave(p.Classes & model.Purgeable) {
		p.cursor.Finish()
		return deleted
	}
	num := q.Num()
	for h := range s.Table.Walk(p.cursor.For(n - deleted)) {
		if s.Table.Slot(h).Queue() == num && matches(h) {
			s.purgeJob(now, h, s.Queues.QueueAt(int(num)), p.Classes, fx)
			deleted++
		}
	}
	return deleted
}

// purgeJob deletes one of possibly very many jobs.
//
// Invariant: if the purge covers finished jobs, SETACK has no end. So no holder keeps the job, even if its copy came after its own purge.
func (s *Shard) purgeJob(now unit.Millis, h jobid.Handle, q *queues.Queue, which model.Classes, fx *model.Effects) {
	s.Queues.CountEvent(q, model.EventPurged)
	id := *s.Table.Slot(h).ID()
	hasHolders := s.markDiscarded(now, h, fx)
	if which&model.PurgeKeys != 0 {
		s.Table.DeleteFinished(&id, fx)
	}
	if hasHolders {
		s.collectInTurn(now, h, fx)
	}
}

// purgeFinished goes on with a purge for up to n finished jobs, and reports whether it has visited all.
func (s *Shard) purgeFinished(p *Purging, n int, fx *model.Effects) (done bool) {
	for ; p.finishedPos < len(s.Table.Finished().Places()); p.finishedPos++ {
		n--
		if n < 0 {
			return false
		}
		if f := s.Table.Finished().Places()[p.finishedPos]; f != nil && f.Job.Queue == p.Queue && f.Added() <= p.CreatedUntil {
			s.Table.DeleteFinished(&f.ID, fx)
		}
	}
	return true
}
