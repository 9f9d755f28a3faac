package queues

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/internal/tree"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// Registry is the second layer of a Shard. It has the queues with their order, consumers and limits, and keeps them in step
// with the states of their jobs. It sends no messages.
type Registry struct {
	table      *table.Table
	names      map[string]*Queue
	lastNamed  *Queue // the last result of lookup; most commands name the same queue again
	queues     []*Queue
	freeQueues []uint32
	directory  directory
	liveQueues int
	sweepAt    int
	waited     *Queue         // the first of the queues with waiting consumers
	counts     model.Counts   // of all queues; Jobs without the active ones
	counting   nodeset.Set    // other nodes that count dead jobs for the cluster
	resting    int            // copies that rest; see ownership/timer.go
	scarce     scarceCounts   // of all queues
	deadBodies int64          // bytes
	heldBack   map[uint32]int // by queue: jobs that are due, and wait for the end of a pause of the input
	touched    touched
	askedIn    askingView // the view of the last VisitUnasked
	consumed   []*Queue   // queues with deliveries in their present round, by the time of the first one

	rulebook model.Rulebook // nil until there is one
	limiters limiters
	agenda   *agenda // nil until a command needs it

	loadedLists    map[string]loadedList // while loading: what the AOF says about lists, by queue
	loadedExpiries map[string]expiry     // the same for their expiry times
	expiries       expiries
	locks          queueLocks
	removals       removals
	steps          steps
	changes        changes
	marks          marks
	staging        staging
	markAt         int            // the queue that UnmarkedLists has visited last
	served         int            // jobs that the leader serves
	superseded     []jobid.Handle // members that may have to be deleted; see sorted_sets.go
}

// Configure prepares a zero Registry for the jobs of a table. Call it once, before Init.
func (s *Registry) Configure(jobs *table.Table) { s.table = jobs }

// Init removes all jobs and queues.
func (s *Registry) Init(now unit.Millis) {
	s.table.Init(now, func(num uint32) string { return s.queues[num].name }, s.touchNamed)
	s.touched.forgetAll(s.queues)
	s.limiters = limiters{}
	s.agenda = nil
	s.loadedLists = nil
	s.counts.Jobs = [model.NumJobClasses]int{}
	s.resting = 0
	s.deadBodies = 0
	s.heldBack = map[uint32]int{}
	s.names = map[string]*Queue{}
	s.lastNamed = nil
	s.directory = newDirectory()
	s.queues = nil
	s.freeQueues = nil
	s.liveQueues = 0
	s.sweepAt = 0
	s.waited = nil
	s.expiries = expiries{}
	s.loadedExpiries = nil
	s.served = 0
	s.scarce = scarceCounts{}
	s.superseded = nil
	s.consumed = nil
	s.removals.clear()
	s.changes.forgetAll()
}

// Queue is a queue of this shard. It is kept while a job refers to it. Commands see it only while it is live: from its
// first queued job, waiting consumer or pause until it has been idle for long enough (SweepQueues).
type Queue struct {
	name          string
	num           uint32 // its index in Registry.queues
	recordedIn    uint32 // the AOF segment with its pause, or a later one; 0: none
	refs          int32  // jobs that belong to it, in whatever state
	leased        int32  // jobs that consumers of this node have
	bytes         int64  // of the bodies of those that are not acknowledged
	live          bool
	unserved      bool        // it may have both jobs and waiters, because Serve or ServeMover is about to be called
	locked        bool        // a command changes it in steps; see locks.go
	hasQueued     bool        // the directory counts it as a list of its database
	hasAsked      bool        // VisitUnasked has nothing to do for it; such queues are last in Registry.waited
	operatorPause model.Pause // what PAUSE has set
	tubePaused    bool        // a pause-tube lasts
	pause         model.Pause // the effect of both; see setPauses
	deadHere      int32       // dead jobs that this node counts for the cluster; see CountsDead
	retrying      int32       // delayed jobs that have failed before
	scarce        scarceCounts
	times         *model.Times          // nil until a job is delivered
	jobs          *order                // queued jobs in order of delivery
	list          list                  // the queue as a list; see lists.go
	dead          tree.Of[jobid.Handle] // dead jobs, oldest first; nil until there is one
	waiters       waitList
	ctime         unit.Millis  // when it became live
	atime         unit.Millis  // when a job was last queued or delivered
	leftAt        unit.Millis  // when a job last left it for no consumer here, while it was no list
	counts        model.Counts // of Jobs only some classes, see countsOf
	database      int
	locating      int32 // jobs in StateLocating
	inherited     model.Inherited
	supplied      uint64  // jobs that other nodes gave or refused
	supply        *supply // jobs from other nodes; nil until this queue needs some

	consumption *consumption // nil until a consumer or a peer takes a job while this node has peers

	ruled   *ruled   // nil: it has no rules
	limiter *limiter // nil: it has no limits

	waitedNext, waitedPrev *Queue // in the list of queues with waiting consumers
}

// Lookup returns the queue with that name, live or not, or nil.
func (s *Registry) Lookup(name []byte) *Queue {
	if s.lastNamed == nil || s.lastNamed.name != string(name) {
		s.lastNamed = s.names[string(name)]
	}
	return s.lastNamed
}

// Intern returns the queue with that name. It makes one if there is none, with a copy of the name.
func (s *Registry) Intern(name []byte) (*Queue, error) {
	if q := s.Lookup(name); q != nil {
		return q, nil
	}
	if s.table.Limits().Queues != nil && !s.table.Limits().Queues.Take() {
		return nil, model.ErrTooManyQueues
	}
	q := &Queue{name: string(name)}
	_, q.locked = s.locks.byName[q.name]
	q.list.version.changedAt = s.changes.forgotten
	q.list.mark = s.marks.of(name)
	if k := len(s.freeQueues); k > 0 {
		q.num = s.freeQueues[k-1]
		s.freeQueues = s.freeQueues[:k-1]
		s.queues[q.num] = q
	} else {
		q.num = uint32(len(s.queues))
		s.queues = append(s.queues, q)
		s.touched.flags = append(s.touched.flags, 0)
		s.table.AddQueueNumber()
	}
	s.touched.touch(q.num)
	s.names[q.name] = q
	s.directory.add(q)
	s.table.AccountQueues(QueueBytes(len(q.name)))
	if s.rulebook != nil && !s.table.IsLoading() {
		s.setRules(s.table.TimerTime(), q, s.rulebook.For([]byte(q.name))) // name must not escape
	}
	return q, nil
}

// MayName reports whether a command that adds no job may use a queue: it exists, or there is memory for it.
func (s *Registry) MayName(name []byte) bool {
	return s.table.MayGrowQueues() || s.Lookup(name) != nil
}

// KnowsQueue reports whether this node has a queue, or keys of its finished jobs.
func (s *Registry) KnowsQueue(name []byte) bool {
	return s.Lookup(name) != nil || s.table.Keys().NextKept(string(name), jobid.ID{}) != nil
}

// ReleaseQueue drops a queue if it is not live and has no job.
func (s *Registry) ReleaseQueue(q *Queue) {
	if q.live || q.refs > 0 {
		return
	}
	s.setRules(s.table.TimerTime(), q, nil)
	s.noteListRecord(q, 0)
	s.changes.forget(q)
	s.touched.forget(q)
	delete(s.names, q.name)
	s.directory.remove(q)
	s.queues[q.num] = nil
	s.lastNamed = nil
	s.freeQueues = append(s.freeQueues, q.num)
	s.table.AccountQueues(-QueueBytes(len(q.name)) - q.timesBytes())
	if s.table.Limits().Queues != nil {
		s.table.Limits().Queues.Give()
	}
}

// MakeLive makes a queue visible to commands.
func (s *Registry) MakeLive(q *Queue, now unit.Millis) {
	if q.live {
		return
	}
	q.live = true
	q.ctime = now
	q.atime = now
	q.supply = nil
	q.counts.Events = [model.NumEvents]uint64{}
	q.supplied = 0
	if q.jobs == nil {
		q.jobs = s.newQueueOrder()
	}
	s.liveQueues++
	s.touched.touch(q.num)
}

// idle reports whether a live queue has been without jobs and consumers for longer than limit milliseconds.
func (q *Queue) idle(now, limit unit.Millis) bool {
	if !q.live || q.pause != 0 || q.jobs.Len() > 0 || q.waiters.len > 0 {
		return false
	}
	hasDead := q.dead != nil && q.dead.Len() > 0
	return !hasDead && !q.HasRequest() && now-q.atime > limit && !q.limiter.remembers(now)
}

// DropIfIdle drops a queue that has had no queued or dead job, no consumer and no pause for longer than limit milliseconds.
func (s *Registry) DropIfIdle(now, limit unit.Millis, q *Queue) (dropped bool) {
	if !q.idle(now, limit) || s.RemovalsOf(q.name) != nil {
		return false
	}
	s.table.AccountQueues(-q.setBytes())
	q.live = false
	q.jobs = nil
	s.liveQueues--
	s.touched.touch(q.num)
	s.ReleaseQueue(q)
	return true
}

// Len returns the number of queued jobs.
func (s *Registry) Len(name []byte) int {
	if q := s.Lookup(name); q != nil && q.live {
		return q.jobs.Len()
	}
	return 0
}

// NumLive returns the number of live queues.
func (s *Registry) NumLive() int { return s.liveQueues }

// QueueBytes returns what a queue with a name of this length adds to Used.
func QueueBytes(name int) int64 { return queueCost + directoryCost + int64(name) }

// queueCost is what Used counts for a queue beside its name and its place in the directory, in bytes.
const queueCost = 712

// isShown reports whether a queue, which may be nil, is live. With all, it is enough that it has a job in any state.
func (q *Queue) isShown(all bool) bool { return q != nil && (q.live || all && q.refs > 0) }

// SweepQueues calls visit with the next n queues in turn, and drops those that have then been idle for longer than limit milliseconds.
func (s *Registry) SweepQueues(now, limit unit.Millis, n int, visit func(*Queue)) {
	s.marks.expire(now)
	for range min(n, len(s.queues)) {
		s.sweepAt++
		if s.sweepAt >= len(s.queues) {
			s.sweepAt = 0
		}
		if q := s.queues[s.sweepAt]; q != nil {
			visit(q)
			s.DropIfIdle(now, limit, q)
		}
	}
}

// KeepLive makes a queue visible to commands, and starts its idle time again.
func (s *Registry) KeepLive(q *Queue, now unit.Millis) {
	s.MakeLive(q, now)
	q.atime = now
}

// JobQueue returns the queue that a job belongs to, in whatever state.
func (s *Registry) JobQueue(j *table.Slot) *Queue { return s.queues[j.Queue()] }

// Named returns the queue with that name, live or not, or nil.
func (s *Registry) Named(name string) *Queue { return s.names[name] }

// QueueAt returns the queue with a number below QueueNumbers, or nil if the number is free.
func (s *Registry) QueueAt(num int) *Queue { return s.queues[num] }

// QueueNumbers returns a number above those of all queues.
func (s *Registry) QueueNumbers() int { return len(s.queues) }

// AllQueues calls yield with each queue, live or not, until yield returns false.
func (s *Registry) AllQueues(yield func(*Queue) bool) {
	for _, q := range s.queues {
		if q != nil && !yield(q) {
			return
		}
	}
}

// Name returns the name of the queue.
func (q *Queue) Name() string { return q.name }

// Num returns the number by which jobs refer to the queue. Another queue may get it after this one is dropped.
func (q *Queue) Num() uint32 { return q.num }

// IsLive reports whether commands see the queue.
func (q *Queue) IsLive() bool { return q.live }

// IsUnused reports whether the queue is live, but is not paused and has never had a job.
func (q *Queue) IsUnused() bool {
	return q.live && q.refs == 0 && q.pause == 0 && q.counts.Events[model.EventQueued] == 0
}

// Len returns the number of queued jobs. The queue must be live.
func (q *Queue) Len() int { return q.jobs.Len() }

// Total returns the number of jobs in all states, including copies.
func (q *Queue) Total() int { return int(q.refs) }

// HasQueuedJobs reports whether the queue is live and not empty.
func (q *Queue) HasQueuedJobs() bool { return q.live && q.jobs.Len() > 0 }
