package store

import (
	"bytes"

	"github.com/tidwall/btree"
)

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
	name       string
	num        uint32 // its index in jobTable.queues
	recordedIn uint32 // the log segment with its pause, or a later one; 0: none
	refs       int32  // jobs that belong to it, in whatever state
	leased     int32  // jobs that consumers of this node have
	bytes      int64  // of the bodies of those that are not acknowledged
	live       bool
	unserved   bool // it may have both jobs and waiters, because Serve or ServeMover is about to be called
	pause      Pause
	deadHere   int32                 // dead jobs that this node counts for the cluster; see countsDead
	jobs       *order                // queued jobs in order of delivery
	list       list                  // the queue as a list; see lists.go
	dead       *btree.BTreeG[uint32] // dead jobs, oldest first; nil until there is one
	waiters    waitList
	ctime      int64  // when it became live
	atime      int64  // when a job was last queued or delivered
	leftAt     int64  // when a job last left it for no consumer here, while it was no list
	counts     Counts // of Jobs only some classes, see countsOf
	inherited  Inherited
	imported   uint64   // jobs that other nodes gave or refused
	imports    *imports // jobs from other nodes; nil until this queue needs some

	consumption *consumption // nil until a consumer takes a job while this node has peers

	ruled *ruled // nil: it has no rules
	gate  *gate  // nil: it has no limits

	waitedNext, waitedPrev *queue // in the list of queues with waiting consumers
}

// before orders jobs by creation time, then by id.
func (s *jobTable) before(a, b uint32) bool {
	x, y := s.slots.get(a), s.slots.get(b)
	if x.ctime != y.ctime {
		return x.ctime < y.ctime
	}
	return bytes.Compare(x.id[:], y.id[:]) < 0
}

func (s *jobTable) newOrder() *btree.BTreeG[uint32] {
	return btree.NewBTreeGOptions(s.before, btree.Options{NoLocks: true})
}

// lookup returns the queue with that name, live or not, or nil.
func (s *jobTable) lookup(name []byte) *queue {
	if s.lastNamed == nil || s.lastNamed.name != string(name) {
		s.lastNamed = s.names[string(name)]
	}
	return s.lastNamed
}

// intern returns the queue with that name. It makes one if there is none, with a copy of the name.
func (s *jobTable) intern(name []byte) (*queue, error) {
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
		s.queues = append(s.queues, q)
	}
	s.names[q.name] = q
	s.account(&s.usage.Queues, queueCost(len(q.name)))
	if s.rulebook != nil && !s.loading {
		s.setRules(s.wheel.cur, q, s.rulebook.For([]byte(q.name))) // name must not escape
	}
	return q, nil
}

// mayName reports whether a command that adds no job may use a queue: it exists, or there is memory for it.
func (s *jobTable) mayName(name []byte) bool {
	return s.mayGrow(s.usage.Queues) || s.lookup(name) != nil
}

// hasQueue reports whether this node has a queue, or keys of its finished jobs.
func (s *jobTable) hasQueue(name []byte) bool {
	return s.lookup(name) != nil || s.keys.nextKept(string(name), ID{}) != nil
}

// releaseQueue drops a queue if it is not live and has no job.
func (s *jobTable) releaseQueue(q *queue) {
	if q.live || q.refs > 0 {
		return
	}
	s.setRules(s.wheel.cur, q, nil)
	s.noteListRecord(q, 0)
	s.changes.forget(q)
	delete(s.names, q.name)
	s.queues[q.num], s.lastNamed = nil, nil
	s.freeQueues = append(s.freeQueues, q.num)
	s.account(&s.usage.Queues, -queueCost(len(q.name)))
	if s.limits.Queues != nil {
		s.limits.Queues.Give()
	}
}

// makeLive makes a queue visible to commands.
func (s *jobTable) makeLive(q *queue, now int64) {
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
}

// idle reports whether a live queue has been without jobs and consumers for longer than limit milliseconds.
func (q *queue) idle(now, limit int64) bool {
	if !q.live || q.pause != 0 || q.jobs.Len() > 0 || q.waiters.len > 0 {
		return false
	}
	hasDead, asksOthers := q.dead != nil && q.dead.Len() > 0, q.imports != nil && !q.imports.requested.Empty()
	return !hasDead && !asksOthers && now-q.atime > limit && !q.gate.remembers(now)
}

// dropIdle drops an idle queue.
func (s *jobTable) dropIdle(q *queue) {
	q.live, q.jobs = false, nil
	s.liveQueues--
	s.releaseQueue(q)
}

// QueueStat has the statistics of a queue. Times are in milliseconds.
type QueueStat struct {
	Name    string
	Live    bool // commands see it
	Len     int
	Created int64
	Active  int64 // when a job was last queued or delivered
	Blocked int   // waiting consumers
	Pause   Pause
	From    Set   // nodes that gave jobs recently
	Rate    int   // jobs that they gave per second
	Oldest  int64 // the creation time of the oldest queued job, in nanoseconds; 0: there is none
	Counts  Counts

	Held     Load // the unfinished jobs that this node holds
	HasQuota bool
	Obstacle Obstacle
	Groups   int // with jobs, if the rules tell them apart

	// What this node adds to the statistics of the cluster; see statistics.go.
	Leased    int       // jobs that consumers of this node have
	DeadHere  int       // dead jobs that no other node counts
	Inherited Inherited // jobs of nodes that are gone
	Imported  uint64    // jobs that other nodes gave or refused, which are in their EventQueued and EventLeft, too
}

func (s *jobTable) stat(now int64, q *queue) QueueStat {
	st := QueueStat{
		Name: q.name, Live: q.live, Created: q.ctime, Active: q.atime, Blocked: q.waiters.len, Pause: q.pause,
		Rate: q.imports.rate(now), Counts: q.countsOf(), Leased: int(q.leased), DeadHere: int(q.deadHere), Imported: q.imported,
		Inherited: q.inherited, Held: q.held(), HasQuota: q.rules().HasQuota(), Obstacle: s.obstacleOf(now, q),
	}
	if q.rules().HasGroups() {
		st.Groups = q.gate.occupied
	}
	if q.jobs != nil {
		st.Len = q.jobs.Len()
		if h, ok := q.jobs.Oldest(); ok {
			st.Oldest = s.slots.get(h).ctime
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
func (s *jobTable) Stat(now int64, name []byte, all bool) (QueueStat, bool) {
	if q := s.lookup(name); q != nil && (q.live || all && q.refs > 0) {
		return s.stat(now, q), true
	}
	return QueueStat{}, false
}

// Len returns the number of queued jobs.
func (s *jobTable) Len(name []byte) int {
	if q := s.lookup(name); q != nil && q.live {
		return q.jobs.Len()
	}
	return 0
}

// PauseState returns the pause of a queue.
func (s *jobTable) PauseState(name []byte) Pause {
	if q := s.lookup(name); q != nil {
		return q.pause
	}
	return 0
}

// Peek calls yield with up to n queued jobs, from position from on, until yield returns false. The order is that of
// delivery, or the opposite one if newest is set. It returns the number of jobs that yield accepted.
func (s *jobTable) Peek(name []byte, from, n int, newest bool, yield func(*Job) bool) (seen int) {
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
