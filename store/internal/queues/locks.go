package queues

import (
	"bytes"
	"slices"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// A command that moves or searches very many elements runs in steps, and other changes of the shard come in between. It locks its queues, so that
// nobody sees half of its work: they deliver nothing and do not expire, and the server lets commands for them wait.
//
// Timers and messages cannot wait, so jobs may still enter and leave a locked queue. Therefore the command does not go by
// positions. It takes a Snapshot of the jobs that it is about. A job that enters counts as added after the command, and no Snapshot
// covers it. Otherwise a transaction that reads a list and deletes it some steps later would lose that job.

// queueLocks has the locks of a shard. A name may be locked although there is no such queue.
type queueLocks struct {
	byName   map[string]arrivals // nil if nothing is locked
	all      bool                // commands for the other queues wait, too
	byLocker bool                // the current change belongs to a command that has locks
	movers   []model.Mover       // waiters whose turn has come to move a job to a locked queue
}

// arrivals has the handles of the jobs that have entered a locked queue, except by the command that has locked it. It may be nil.
type arrivals map[jobid.Handle]bool

// LockQueue locks a queue.
func (s *Registry) LockQueue(name []byte) {
	if s.locks.byName == nil {
		s.locks.byName = map[string]arrivals{}
	}
	s.locks.byName[string(name)] = nil
	if q := s.Lookup(name); q != nil {
		q.locked = true
	}
}

// UnlockQueue undoes LockQueue. The caller must serve the queue's waiting consumers.
func (s *Registry) UnlockQueue(name []byte, fx *model.Effects) {
	fx.Movers = append(fx.Movers, s.locks.movers...)
	s.locks.movers = nil
	delete(s.locks.byName, string(name))
	if len(s.locks.byName) == 0 {
		s.locks.byName = nil
	}
	if q := s.Lookup(name); q != nil {
		q.locked = false
		q.unserved = q.live
		s.resumeUnlocked(q)
	}
}

// IsLocked reports whether a command changes the queue in steps.
func (q *Queue) IsLocked() bool { return q.locked }

// DeferMover reports whether the target of a move is locked. Then the waiter gets its turn again after the next UnlockQueue.
func (s *Registry) DeferMover(target []byte, mover model.Mover) bool {
	_, locked := s.locks.byName[string(target)]
	if locked && !slices.Contains(s.locks.movers, mover) {
		s.locks.movers = append(s.locks.movers, mover)
	}
	return locked
}

// SetLockerRuns says whether the changes from now on belong to a command that has locks, and may therefore pop from locked queues.
func (s *Registry) SetLockerRuns(runs bool) { s.locks.byLocker = runs }

func (s *Registry) isLockedOut(q *Queue) bool { return q.locked && !s.locks.byLocker }

// SetAllBusy says whether IsBusy is true for every name.
func (s *Registry) SetAllBusy(all bool) { s.locks.all = all }

// MayBeBusy is a quick test: if it is false, so is IsBusy.
func (s *Registry) MayBeBusy() bool {
	return s.locks.byName != nil || s.locks.all || s.expiries.isBehind()
}

// IsBusy reports whether a command for a queue must wait, because the queue is locked or has expired in part.
func (s *Registry) IsBusy(now unit.Millis, name []byte) bool {
	_, locked := s.locks.byName[string(name)]
	expires := s.ExpiresAt(name)
	expiring := expires != 0 && expires <= now && s.expiresInSteps(now)
	return locked || s.locks.all || expiring
}

// HasBusy reports whether IsBusy may be true for a name that matters. If matters is nil, all do.
func (s *Registry) HasBusy(now unit.Millis, matters func(name string) bool) bool {
	for name := range s.locks.byName {
		if matters == nil || matters(name) {
			return true
		}
	}
	return s.locks.all || s.expiresInSteps(now)
}

// Snapshot has some jobs that were queued at one moment, in four bytes each. If their queue is locked, it stays valid until its
// user adds to that queue. Otherwise only its user may change the shard meanwhile.
type Snapshot struct {
	queue string
	jobs  []jobid.Handle

	compared, matches int  // see Narrow
	disowned          bool // see Disowned
}

// Snapshot returns the jobs of some runs, in their order. They must exist.
func (s *Registry) Snapshot(name []byte, runs ...model.Run) *Snapshot {
	q := s.Lookup(name)
	p := &Snapshot{queue: q.name}
	for _, r := range runs {
		first := len(p.jobs)
		skip := r.From
		backwards := r.Side != 0 && q.last(r.Side)
		if backwards {
			skip = q.Len() - r.From - r.Count
		}
		p.jobs = q.jobs.appendRun(slices.Grow(p.jobs, r.Count), skip, r.Count)
		if backwards {
			slices.Reverse(p.jobs[first:])
		}
	}
	return p
}

// Len returns how many jobs are left, including those that have left their queue.
func (p *Snapshot) Len() int { return len(p.jobs) }

// Disowned reports whether a job was skipped that is still in its list, but that another node may have taken over.
func (p *Snapshot) Disowned() bool { return p.disowned }

// noteArrival is called when a job enters a locked queue. It may have the handle of one that has ended.
func (s *Registry) noteArrival(q *Queue, h jobid.Handle) {
	switch arrived := s.locks.byName[q.name]; {
	case s.locks.byLocker:
		delete(arrived, h)
	case arrived == nil:
		s.locks.byName[q.name] = arrivals{h: true}
	default:
		arrived[h] = true
	}
}

// isStillQueued reports whether a handle of a Snapshot stands for the same job, and that has been in its queue all along.
func (s *Registry) isStillQueued(p *Snapshot, h jobid.Handle) bool {
	if h >= s.table.HandleLimit() || !s.table.InUse(h) {
		return false
	}
	j := s.table.Slot(h)
	if !j.IsOwn() && s.JobQueue(j).name == p.queue && !s.IsDetached(h) {
		p.disowned = true
	}
	return j.State() == jobstate.Queued && s.JobQueue(j).name == p.queue && !s.IsDetached(h) && !s.locks.byName[p.queue][h]
}

// EachQueued calls do with the jobs of a Snapshot that are still in their queue.
func (s *Registry) EachQueued(p *Snapshot, do func(h jobid.Handle)) {
	for _, h := range p.jobs {
		if s.isStillQueued(p, h) {
			do(h)
		}
	}
}

// TakeFirst removes the first job from a Snapshot, and returns it; 0 if it has left its queue.
func (s *Registry) TakeFirst(p *Snapshot) jobid.Handle {
	if p.Len()%expectedJobs == 0 {
		s.expectRemovals(s.names[p.queue], p.jobs[:expectedJobs])
	}
	h := p.jobs[0]
	p.jobs = p.jobs[1:]
	if !s.isStillQueued(p, h) {
		return 0
	}
	return h
}

// Measure returns how many of the first n jobs of a Snapshot make up a step, and the size of their bodies. The step ends with
// the job that exceeds maxBytes.
func (s *Registry) Measure(p *Snapshot, n, maxBytes int) (jobs, bytes int) {
	for ; jobs < min(n, p.Len()) && bytes <= maxBytes; jobs++ {
		if h := p.jobs[jobs]; s.isStillQueued(p, h) {
			bytes += int(s.table.Slot(h).BodyLen())
		}
	}
	return jobs, bytes
}

// Narrow goes on with reducing a Snapshot to its first most jobs with a body. It compares up to n jobs, and reports whether it is done.
func (s *Registry) Narrow(p *Snapshot, body []byte, most, n int) (done bool) {
	for end := min(p.Len(), p.compared+n); p.compared < end && p.matches < most; p.compared++ {
		if h := p.jobs[p.compared]; s.isStillQueued(p, h) && bytes.Equal(s.table.BodyOf(s.table.Slot(h)), body) {
			p.jobs[p.matches] = h
			p.matches++
		}
	}
	done = p.compared == p.Len() || p.matches == most
	if done {
		p.jobs = p.jobs[:p.matches]
	}
	return done
}

// QueuedLoad returns the number of queued jobs, and the size of their bodies.
func (s *Registry) QueuedLoad(name []byte) model.Load {
	q := s.Lookup(name)
	load := model.Load{Jobs: int64(s.Len(name))}
	switch {
	case load.Jobs == 0:
	case q.Total() == q.Len():
		load.Bytes = q.bytes
	default:
		for h := range q.jobs.Scan {
			load.Bytes += int64(s.table.Slot(h).BodyLen())
		}
	}
	return load
}

// QueuedAtSilentNodes returns how many queued jobs have a holder that does not answer.
func (s *Registry) QueuedAtSilentNodes(name []byte) (jobs int64) {
	q := s.Lookup(name)
	if q == nil {
		return 0
	}
	silent := s.table.View().Silent()
	for h := range q.ScanQueued {
		if !s.table.Holders(h).And(silent).Empty() {
			jobs++
		}
	}
	return jobs
}
