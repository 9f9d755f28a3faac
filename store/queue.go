package store

import (
	"github.com/disqo/disqo/store/internal/tree"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
)

// queueTable is the second layer of a Shard. It has the queues with their order, consumers and limits, and keeps them in step
// with the states of their jobs. It sends no messages.
type queueTable struct {
	jobTable
	names      map[string]*queue
	lastNamed  *queue // the last result of lookup; most commands name the same queue again
	queues     []*queue
	freeQueues []uint32
	directory  directory
	liveQueues int
	sweepAt    int
	waited     *queue      // the first of the queues with waiting consumers
	counts     Counts      // of all queues; Jobs without the active ones
	counting   nodeset.Set // other nodes that count dead jobs for the cluster
	resting    int         // copies that rest; see protocol_audit.go
	touched    touched
	askedIn    askingView // the view of the last RequestForWaiters

	rulebook Rulebook // nil until there is one
	limiters limiters
	agenda   *agenda // nil until a command needs it

	loadedLists    map[string]loadedList // while loading: what the AOF says about lists, by queue
	loadedExpiries map[string]expiry     // the same for their expiry times
	expiries       expiries
	changes        changes
	marks          marks
	markAt         int      // the queue that UnmarkedLists has visited last
	served         int      // jobs that the leader serves
	superseded     []uint32 // members that may have to be deleted; see queue_sorted_sets.go
}

// init removes all jobs and queues.
func (s *queueTable) init(now int64) {
	s.jobTable.init(now)
	s.touched.forgetAll(s.queues)
	s.limiters, s.agenda, s.loadedLists = limiters{}, nil, nil
	s.counts.Jobs, s.resting = [numJobClasses]int{}, 0
	s.names, s.lastNamed, s.directory = map[string]*queue{}, nil, newDirectory()
	s.queues, s.freeQueues, s.liveQueues, s.sweepAt, s.waited = nil, nil, 0, 0, nil
	s.expiries, s.loadedExpiries, s.served, s.superseded = expiries{}, nil, 0, nil
	s.changes.forgetAll()
}

// Pause says in which directions a queue is paused.
type Pause uint8

const (
	PauseIn  Pause = 1 << iota // no job is added
	PauseOut                   // no job is delivered
)

// String returns the name that the protocol uses.
func (p Pause) String() string {
	return [...]string{"none", "in", "out", "all"}[p&(PauseIn|PauseOut)]
}

// queue is a queue of this shard. It is kept while a job refers to it. Commands see it only while it is live: from its
// first queued job, waiting consumer or pause until it has been idle for long enough (Sweep).
type queue struct {
	name          string
	num           uint32 // its index in queueTable.queues
	recordedIn    uint32 // the AOF segment with its pause, or a later one; 0: none
	refs          int32  // jobs that belong to it, in whatever state
	leased        int32  // jobs that consumers of this node have
	bytes         int64  // of the bodies of those that are not acknowledged
	live          bool
	unserved      bool            // it may have both jobs and waiters, because Serve or ServeMover is about to be called
	hasQueued     bool            // the directory counts it as a list of its database
	hasAsked      bool            // RequestForWaiters has nothing to do for it; such queues are last in queueTable.waited
	operatorPause Pause           // what PAUSE has set
	tubePaused    bool            // a pause-tube lasts
	pause         Pause           // the effect of both; see setPauses
	deadHere      int32           // dead jobs that this node counts for the cluster; see countsDead
	retrying      int32           // delayed jobs that have failed before
	times         *Times          // nil until a job is delivered
	jobs          *order          // queued jobs in order of delivery
	list          list            // the queue as a list; see queue_lists.go
	dead          tree.Of[uint32] // dead jobs, oldest first; nil until there is one
	waiters       waitList
	ctime         int64  // when it became live
	atime         int64  // when a job was last queued or delivered
	leftAt        int64  // when a job last left it for no consumer here, while it was no list
	counts        Counts // of Jobs only some classes, see countsOf
	database      int
	inherited     Inherited
	imported      uint64   // jobs that other nodes gave or refused
	imports       *imports // jobs from other nodes; nil until this queue needs some

	consumption *consumption // nil until a consumer takes a job while this node has peers

	ruled   *ruled   // nil: it has no rules
	limiter *limiter // nil: it has no limits

	waitedNext, waitedPrev *queue // in the list of queues with waiting consumers
}

// lookup returns the queue with that name, live or not, or nil.
func (s *queueTable) lookup(name []byte) *queue {
	if s.lastNamed == nil || s.lastNamed.name != string(name) {
		s.lastNamed = s.names[string(name)]
	}
	return s.lastNamed
}

// intern returns the queue with that name. It makes one if there is none, with a copy of the name.
func (s *queueTable) intern(name []byte) (*queue, error) {
	if q := s.lookup(name); q != nil {
		return q, nil
	}
	if s.limits.Queues != nil && !s.limits.Queues.Take() {
		return nil, ErrTooManyQueues
	}
	q := &queue{name: string(name)}
	q.list.version.changedAt, q.list.mark = s.changes.forgotten, s.marks.of(name)
	if k := len(s.freeQueues); k > 0 {
		q.num = s.freeQueues[k-1]
		s.freeQueues = s.freeQueues[:k-1]
		s.queues[q.num] = q
	} else {
		q.num = uint32(len(s.queues))
		s.queues, s.touched.flags = append(s.queues, q), append(s.touched.flags, 0)
	}
	s.touched.touch(q.num)
	s.names[q.name] = q
	s.directory.add(q)
	s.account(&s.usage.Queues, QueueBytes(len(q.name)))
	if s.rulebook != nil && !s.loading {
		s.setRules(s.wheel.cur, q, s.rulebook.For([]byte(q.name))) // name must not escape
	}
	return q, nil
}

// MayName reports whether a command that adds no job may use a queue: it exists, or there is memory for it.
func (s *queueTable) MayName(name []byte) bool {
	return s.mayGrow(s.usage.Queues) || s.lookup(name) != nil
}

// hasQueue reports whether this node has a queue, or keys of its finished jobs.
func (s *queueTable) hasQueue(name []byte) bool {
	return s.lookup(name) != nil || s.keys.NextKept(string(name), jobid.ID{}) != nil
}

// releaseQueue drops a queue if it is not live and has no job.
func (s *queueTable) releaseQueue(q *queue) {
	if q.live || q.refs > 0 {
		return
	}
	s.setRules(s.wheel.cur, q, nil)
	s.noteListRecord(q, 0)
	s.changes.forget(q)
	s.touched.forget(q)
	delete(s.names, q.name)
	s.directory.remove(q)
	s.queues[q.num], s.lastNamed = nil, nil
	s.freeQueues = append(s.freeQueues, q.num)
	s.account(&s.usage.Queues, -QueueBytes(len(q.name))-q.timesBytes())
	if s.limits.Queues != nil {
		s.limits.Queues.Give()
	}
}

// makeLive makes a queue visible to commands.
func (s *queueTable) makeLive(q *queue, now int64) {
	if q.live {
		return
	}
	q.live = true
	q.ctime, q.atime = now, now
	q.imports = nil
	q.counts.Events, q.imported = [numEvents]uint64{}, 0
	if q.jobs == nil {
		q.jobs = s.newQueueOrder()
	}
	s.liveQueues++
	s.touched.touch(q.num)
}

// idle reports whether a live queue has been without jobs and consumers for longer than limit milliseconds.
func (q *queue) idle(now, limit int64) bool {
	if !q.live || q.pause != 0 || q.jobs.Len() > 0 || q.waiters.len > 0 {
		return false
	}
	hasDead, asksOthers := q.dead != nil && q.dead.Len() > 0, q.imports != nil && !q.imports.requested.Empty()
	return !hasDead && !asksOthers && now-q.atime > limit && !q.limiter.remembers(now)
}

// dropIdle drops an idle queue.
func (s *queueTable) dropIdle(q *queue) {
	s.account(&s.usage.Queues, -q.setBytes())
	q.live, q.jobs = false, nil
	s.liveQueues--
	s.touched.touch(q.num)
	s.releaseQueue(q)
}

// QueueStat has the statistics of a queue. Times are in milliseconds.
type QueueStat struct {
	Name    string
	At      int64 // the cluster's time of the reading
	Live    bool  // commands see it
	Sorted  bool  // it is a sorted set
	Len     int
	Created int64
	Active  int64 // when a job was last queued or delivered
	Blocked int   // waiting consumers
	Pause   Pause
	From    nodeset.Set // nodes that gave jobs recently
	Rate    int         // jobs that they gave per second
	Oldest  int64       // the creation time of the oldest queued job, in nanoseconds; 0: there is none
	Counts  Counts

	Retrying int // those of the delayed jobs that have failed before

	Held     Load // the unfinished jobs that this node holds
	HasQuota bool
	Obstacle Obstacle
	Groups   int // with jobs, if the rules tell them apart

	// What this node adds to the statistics of the cluster; see queue_stats.go.
	Leased    int       // jobs that consumers of this node have
	DeadHere  int       // dead jobs that no other node counts
	Inherited Inherited // jobs of nodes that are gone
	Imported  uint64    // jobs that other nodes gave or refused, which are in their EventQueued and EventLeft, too
}

func (s *queueTable) stat(now int64, q *queue) QueueStat {
	st := QueueStat{
		Name: q.name, At: s.toClusterTime(now), Live: q.live, Sorted: q.isSet(), Created: q.ctime, Active: q.atime, Blocked: q.waiters.len, Pause: q.pause,
		Rate: q.imports.rate(now), Counts: q.countsOf(), Leased: int(q.leased), DeadHere: int(q.deadHere), Imported: q.imported,
		Retrying: int(q.retrying), Inherited: q.inherited, Held: q.held(), HasQuota: q.rules().HasQuota(), Obstacle: s.obstacleOf(now, q),
	}
	if q.rules().HasGroups() {
		st.Groups = q.limiter.occupied
	}
	if q.jobs != nil {
		st.Len = q.jobs.Len()
		if h, ok := q.jobs.Oldest(); ok && !st.Sorted { // a member may be meant to wait
			st.Oldest = s.slots.place(h)
		}
	}
	if q.imports != nil {
		for _, g := range q.imports.givers {
			if now-g.at <= giverLasts {
				st.From = st.From.With(g.node)
			}
		}
	}
	return st
}

// Stat returns the statistics of a live queue. If all is set, it also finds one that ScanQueues finds with all.
func (s *queueTable) Stat(now int64, name []byte, all bool) (QueueStat, bool) {
	if q := s.lookup(name); q.isShown(all) {
		return s.stat(now, q), true
	}
	return QueueStat{}, false
}

// Len returns the number of queued jobs.
func (s *queueTable) Len(name []byte) int {
	if q := s.lookup(name); q != nil && q.live {
		return q.jobs.Len()
	}
	return 0
}

// setPauses sets the two independent pauses of a queue.
func (q *queue) setPauses(operator Pause, tube bool) {
	q.operatorPause, q.tubePaused, q.pause = operator, tube, operator
	if tube {
		q.pause |= PauseOut
	}
}

// OperatorPause returns what PAUSE has set for a queue.
func (s *queueTable) OperatorPause(name []byte) Pause {
	if q := s.lookup(name); q != nil {
		return q.operatorPause
	}
	return 0
}

// PauseState returns in which directions a queue is paused, by PAUSE or by pause-tube.
func (s *queueTable) PauseState(name []byte) Pause {
	if q := s.lookup(name); q != nil {
		return q.pause
	}
	return 0
}

// Peek calls yield with up to n queued jobs, from position from on, until yield returns false. The order is that of
// delivery, or the opposite one if newest is set. It returns the number of jobs that yield accepted.
func (s *queueTable) Peek(name []byte, from, n int, newest bool, yield func(*Job) bool) (seen int) {
	q := s.lookup(name)
	if q == nil || !q.live {
		return 0
	}
	for end := min(from+n, q.jobs.Len()); from+seen < end; seen++ {
		at := from + seen
		if newest {
			at = q.jobs.Len() - 1 - at
		}
		if h, _ := q.jobs.GetAt(at); !yield(s.jobView(h)) {
			break
		}
	}
	return seen
}

// LongName is the maximum length of a queue's name by default, in bytes. Clients may be allowed longer names.
const LongName = 1024

// Queues returns the number of live queues.
func (s *queueTable) Queues() int { return s.liveQueues }

// QueueBytes returns what a queue with a name of this length adds to Used.
func QueueBytes(name int) int64 { return queueFixed + directoryCost + int64(name) }

// imports says how a queue gets jobs from other nodes.
type imports struct {
	askedAt         int64       // when the queue last sent a request
	told            nodeset.Set // nodes that know that this queue needs a job
	requested       nodeset.Set // nodes that may think so: also if a new link or a job from them has crossed the request
	polls           bool        // what they know: no consumer waits, but some poll
	needed          int64       // when a consumer last needed one
	untaken         bool        // a job came since then
	patience        int64       // for how long after that the last job is kept from nodes whose consumers poll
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

// isShown reports whether a queue, which may be nil, is live. With all, it is enough that it has a job in any state.
func (q *queue) isShown(all bool) bool { return q != nil && (q.live || all && q.refs > 0) }
