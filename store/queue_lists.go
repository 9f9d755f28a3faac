package store

import (
	"bytes"

	"github.com/disqo/disqo/store/internal/arena"
	"github.com/disqo/disqo/store/internal/line"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/wire"
)

// Clients of Redis use a queue as a list: they push to one of its ends and pop from either. One end is the tail: who
// pushes there adds a job that is delivered last, like ADDJOB. A job that is pushed to the other end goes in front of
// all others. So each list has the order of a queue, or the opposite one.

// Side is an end of a list.
type Side uint8

const (
	Left Side = iota + 1
	Right

	// Tail is for a push. It is the end at which ADDJOB adds. Such jobs are in order of arrival across all queues of a node.
	Tail

	// The ends of a sorted set.
	Lowest
	Highest
)

// String returns the name that LMOVE has for it, "" for other values.
func (d Side) String() string {
	switch d {
	case Left:
		return "left"
	case Right:
		return "right"
	}
	return ""
}

// Taking says how a consumer takes jobs. The zero value is that of a plain GETJOB.
type Taking struct {
	Side  Side // the end of the list from which it takes; 0: the end from which the consumers of the list take
	Token bool // it wants a token
	Tries bool // it wants to know how many deliveries have failed, so the job gets attributes, which count them

	Consumer wire.Consumer // if it is not 0, the job is tracked from now on
	Tie      *wire.Tie     // the connection with which the lease ends; nil: none. It needs Token

	// These are for consumers that wait.
	More      int   // how many jobs it takes besides the first one, if they are queued
	MoreBytes int   // it takes no further job when the bodies have this size
	Move      *Move // instead of a delivery, its job is moved; see ServeMover
	Since     int64 // when the consumer began to wait, in milliseconds; 0: now
}

func (d Side) isValid() bool { return d == Left || d == Right }

// OfSet reports whether it is an end of a sorted set.
func (d Side) OfSet() bool { return d >= Lowest }

// opposite returns the other end.
func (d Side) opposite() Side { return Left + Right - d }

// pushed returns when an element was pushed, in milliseconds. It is 0 for a job that expires.
func (j *Job) pushed() int64 {
	if at := j.Expires - Forever*1000; at >= j.Created/1e6 {
		return at
	}
	return 0
}

// list says how clients use a queue as a list.
type list struct {
	tail       Side    // 0: nobody has said
	pushed     Side    // where the latest job was pushed to
	stack      bool    // consumers take the jobs that were added last
	misplaced  bool    // the queue is in protocol.misplaced
	recordedIn uint32  // the AOF segment that says where the tail is, or a later one; 0: none
	front      int64   // creation time of the latest job that was pushed in front; 0: none since the queue was empty
	newest     int64   // when the latest job was added whose copy has said where the tail is, in milliseconds
	passedAt   int64   // when a job was last handed over to the leader, in milliseconds
	served     int32   // jobs that the leader serves, in whatever state
	elements   int32   // those of them that are elements or members
	unshared   bool    // the leader may lack some of its jobs; see protocol_sharing.go
	sharing    bool    // the queue is in protocol.sharing
	popped     int32   // elements that consumers of this node have
	offeredIn  uint32  // the round in which the leader was last told about the list
	mark       *mark   // nil: it has none; see protocol_leader.go
	expiry     *expiry // nil if nobody has set one
	version    version
}

// placeLast puts a new job behind those of a line. An earlier leader may have had a clock that is ahead.
func (s *queueTable) placeLast(jobs *line.Line, j *slot) {
	if s.newest < j.ctime {
		return
	}
	if h, ok := jobs.GetAt(jobs.Len() - 1); ok && s.slots.place(h) >= j.ctime {
		j.setCreated(s.slots.place(h) + 1)
		if s.newest = max(s.newest, j.ctime); j.ctime/1e6 == s.lastCtime/1e6 { // an ADDJOB in this millisecond must come behind it
			s.lastCtime = j.ctime
		}
	}
}

// placeAtTail puts a new job behind those of its queue, and behind all that this node has pushed to Tail.
func (s *queueTable) placeAtTail(q *queue, j *slot) {
	if s.limits.NextPlace != nil {
		s.lastCtime = s.limits.NextPlace(j.ctime)
		j.setCreated(s.lastCtime)
	}
	if s.placeLast(q.jobs.usual, j); q.jobs.special != nil {
		s.placeLast(q.jobs.special, j)
	}
}

// placeFirst puts a new job in front of those of a line, and of those that were popped from there and may return.
func (s *queueTable) placeFirst(q *queue, jobs *line.Line, j *slot) {
	l := &q.list
	h, ok := jobs.Min()
	newFront := ok && (l.front == 0 || s.slots.place(h) < l.front)
	if newFront {
		// Consumers may have jobs from just before the first one. A gap that grows with the time leaves their places free.
		first := s.slots.place(h)
		l.front = first - max(0, j.ctime-first)/1e6
	}
	if l.front > 0 {
		l.front--
		j.ctime = l.front
	}
}

// learnList is called with each copy that this node takes. If it takes the list over, that must have the same direction
// and expiry time. The latest job knows best, but a list that has jobs here keeps its direction.
func (s *queueTable) learnList(q *queue, from uint16, job *wire.Job, fx *Effects) {
	l, added := &q.list, max(job.Pushed, job.Created/1e6)
	if e := l.expiry; e != nil && e.at != 0 && !job.Expiring && !s.view.Role.decides() {
		if added > e.stamp || s.follows(from) { // RENAME brings jobs that are older than the expiry of the list that it replaces
			s.storeExpiry(q, 0, e.stamp, fx)
		}
	}
	tail := Side(job.Tail)
	if !tail.isValid() {
		return
	}
	inUse := q.live && q.jobs.Len() > 0
	knowsBetter := !inUse && added >= l.newest
	if l.tail == 0 || knowsBetter {
		s.setTail(q, tail, fx)
	}
	if l.newest = max(l.newest, added); q.refs > 1 {
		s.recordList(q, fx)
	}
}

// takesLast reports whether a consumer that takes from side gets the job that was to be delivered last.
func (s *queueTable) takesLast(q *queue, side Side, fx *Effects) bool {
	l := &q.list
	if side == 0 {
		return l.stack
	}
	if l.tail == 0 {
		s.setTail(q, side.opposite(), fx)
	}
	last := side == l.tail
	if q.jobs.Len() > 1 {
		s.recordList(q, fx)
		l.stack = last
	}
	return last
}

// ElementCost returns what Used counts for an element of that size.
func ElementCost(size int) int64 { return jobCost + int64(arena.ChunkSize(size)) }

// List calls yield with up to n queued jobs of a list, until yield returns false. from counts from the given end. It
// returns the number of jobs that yield accepted.
func (s *queueTable) List(name []byte, side Side, from, n int, yield func(*Job) bool) (seen int) {
	q := s.lookup(name)
	return s.Peek(name, from, n, q != nil && q.last(side), yield)
}

// Find looks for a body in up to n jobs of a list, from position from on, counted from side. It calls found with the
// position of each, until that returns false. It returns where to go on, or -1.
func (s *queueTable) Find(name, body []byte, side Side, from, n int, found func(at int) bool) (next int) {
	q := s.lookup(name)
	if q == nil || !q.live {
		return -1
	}
	length, step := q.jobs.Len(), 1
	for end := min(from+n, length); from < end; {
		at := from
		if q.last(side) {
			at, step = length-1-from, -1
		}
		for jobs, i := q.jobs.Around(at); i >= 0 && i < len(jobs) && from < end; i, from = i+step, from+1 {
			if j := s.slots.get(jobs[i]); int(j.bodyLen) == len(body) && bytes.Equal(s.bodyOf(j), body) && !found(from) {
				return -1
			}
		}
	}
	if from >= length {
		return -1
	}
	return from
}

// inOrder converts a position in a list, which counts from the given end, to one in the order of delivery.
func (q *queue) inOrder(side Side, at int) int {
	if q.last(side) {
		return q.jobs.Len() - 1 - at
	}
	return at
}

// last reports whether the jobs at that end of a list are delivered last.
func (q *queue) last(side Side) bool { return side == q.list.tail || q.list.tail == 0 && side == Right }

// RemovalSize returns the size of the record that Remove usually writes for a job with so many holders.
func RemovalSize(name []byte, holders int) int {
	if holders <= 1 {
		return record.DelSize
	}
	return ElementSize(name, holders)
}

// ElementSize returns the size of the record of an element with so many holders, without its body.
func ElementSize(name []byte, holders int) int {
	return record.PutFixed + len(name) + holdersSize(uint16(holders))
}

// setTail says where the tail of a list is.
func (s *queueTable) setTail(q *queue, side Side, fx *Effects) {
	if q.list.tail == side {
		return
	}
	if q.list.tail = side; s.segment != 0 && s.inAOF(q.list.recordedIn) {
		s.journalList(q, fx)
	}
}

// recordList writes the note about a list, if the AOF does not have it. Only lists with several jobs need one, so a
// list for a single answer costs nothing.
func (s *queueTable) recordList(q *queue, fx *Effects) {
	if s.segment != 0 && !s.inAOF(q.list.recordedIn) {
		s.journalList(q, fx)
	}
}

func (s *queueTable) journalList(q *queue, fx *Effects) {
	s.noteListRecord(q, s.segment)
	fx.Journal.Buf = record.AppendList(fx.Journal.Buf, q.name, uint8(q.list.tail))
	fx.Journal.end()
}

// noteListRecord notes that the record of a list is in segment; 0: it is not needed.
func (s *queueTable) noteListRecord(q *queue, segment uint32) {
	s.moveRecord(&q.list.recordedIn, segment, int64(record.ListFixed+len(q.name)))
}

// loadedList is what the AOF says about a list.
type loadedList struct {
	tail    Side
	segment uint32
}

func (s *queueTable) replayList(r *record.Record) {
	if s.loadedLists == nil {
		s.loadedLists = map[string]loadedList{}
	}
	s.loadedLists[string(r.Queue)] = loadedList{Side(r.Tail), s.segment}
}

// settleLists applies what the AOF says about lists with several jobs.
func (s *queueTable) settleLists() {
	for name, l := range s.loadedLists {
		if q := s.names[name]; q != nil && q.refs > 1 {
			q.list.tail = l.tail
			s.noteListRecord(q, l.segment)
		}
	}
	s.loadedLists = nil
}

// Move says which job moves, and where to.
type Move struct {
	From []byte // the queue whose next job moves
	Side Side   // from which end of the list

	To     []byte
	ToSide Side
	Nonce  uint64 // if it is not 0, the new id has it; see ID.Nonce
	NewID  func(ttl uint32, atMostOnce bool) jobid.ID
	Moved  jobid.ID // the new id, when the job has moved
	Err    error    // why ServeMover did not move it
}
