package store

import (
	"bytes"
	"math"

	"github.com/disqo/disqo/store/arena"
	"github.com/disqo/disqo/store/line"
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

	// These are for consumers that wait.
	More      int   // how many jobs it takes besides the first one, if they are queued
	MoreBytes int   // it takes no further job when the bodies have this size
	Move      *Move // instead of a delivery, its job is moved; see ServeMover
	Since     int64 // when the consumer began to wait, in milliseconds; 0: now
}

// opposite returns the other end.
func (d Side) opposite() Side { return Left + Right - d }

// Forever is the TTL of elements of lists, in seconds, because they do not expire in Redis: 136 years.
const Forever = math.MaxUint32

// added returns when a job was added to its queue, in nanoseconds. The creation time of a job that was pushed in front
// of others is earlier. But it lives forever, so the end of its TTL says when it was added.
func (j *slot) added() int64 { return max(j.ctime, (j.etime-Forever*1000)*1e6) }

// foreverFrom returns the end of the TTL of an element that was pushed at a time, in milliseconds.
func foreverFrom(pushed int64) int64 { return min(pushed+Forever*1000, maxTime-1) }

// pushed returns when an element was pushed, in milliseconds. It is 0 for a job that expires.
func (j *Job) pushed() int64 {
	if at := j.Expires - Forever*1000; at >= j.Created/1e6 {
		return at
	}
	return 0
}

// isElement reports whether a job was pushed to a list. In logs of version 0.2, copies have a TTL that is a little shorter.
func (j *slot) isElement() bool { return livesForever(j.ctime, j.etime) }

func livesForever(created, expires int64) bool { return expires-created/1e6 > (Forever-86_400)*1000 }

// list says how clients use a queue as a list.
type list struct {
	tail       Side    // 0: nobody has said
	pushed     Side    // where the latest job was pushed to
	stack      bool    // consumers take the jobs that were added last
	stray      bool    // the queue is in protocol.strays
	recordedIn uint32  // the log segment that says where the tail is, or a later one; 0: none
	front      int64   // creation time of the latest job that was pushed in front; 0: none since the queue was empty
	newest     int64   // when the latest job was added whose copy has said where the tail is, in milliseconds
	elements   int32   // jobs that are elements, in whatever state
	offeredIn  uint32  // the round in which the leader was last told about the list
	mark       *mark   // nil: it has none; see protocol_leader.go
	expiry     *expiry // nil if nobody has set one
	version    version
}

// placePush says where a new job belongs that is pushed to side. The first push to an empty queue decides where its
// tail is, but a single job that is pushed to the other end, because it is urgent, does not.
func (s *protocol) placePush(now int64, q *queue, j *slot, side Side, fx *Effects) {
	l := &q.list
	s.makeLive(q, now)
	empty := q.jobs.Len() == 0
	if keepsPushingHere := empty && (side == l.pushed || q.rules().Ordered()); l.tail == 0 || keepsPushingHere {
		s.turnList(now, q, side, fx)
	}
	if l.pushed = side; empty {
		l.front = 0
		return
	}
	s.recordList(q, fx)
	if side == l.tail {
		s.placeLast(q.jobs.usual, j)
	} else {
		s.placeFirst(q, q.jobs.usual, j)
	}
}

// placeLast puts a new job behind those of a line. An earlier leader may have had a clock that is ahead.
func (s *jobTable) placeLast(jobs *line.Line, j *slot) {
	if s.newest < j.ctime {
		return
	}
	if h, ok := jobs.GetAt(jobs.Len() - 1); ok && s.slots.get(h).ctime >= j.ctime {
		element := j.isElement()
		if j.ctime = s.slots.get(h).ctime + 1; element {
			j.etime = foreverFrom(j.ctime / 1e6)
		}
		if s.newest = max(s.newest, j.ctime); j.ctime/1e6 == s.lastCtime/1e6 { // an ADDJOB in this millisecond must come behind it
			s.lastCtime = j.ctime
		}
	}
}

// placeFirst puts a new job in front of those of a line, and of those that were popped from there and may return.
func (s *jobTable) placeFirst(q *queue, jobs *line.Line, j *slot) {
	l := &q.list
	if h, ok := jobs.Min(); ok && (l.front == 0 || s.slots.get(h).ctime < l.front) {
		// Consumers may have jobs from just before the first one. A gap that grows with the time leaves their places free.
		first := s.slots.get(h).ctime
		l.front = first - max(0, j.ctime-first)/1e6
	}
	if l.front > 0 {
		l.front--
		j.ctime = l.front
	}
}

// learnList is called with each copy that this node takes. If it takes the list over, that must have the same direction
// and expiry time. The latest job knows best, but a list that has jobs here keeps its direction.
func (s *jobTable) learnList(q *queue, from uint16, job *wire.Job, fx *Effects) {
	l, added := &q.list, max(job.Pushed, job.Created/1e6)
	if e := l.expiry; e != nil && e.at != 0 && !job.Expiring && !s.view.Role.decides() {
		if added > e.stamp || s.follows(from) { // RENAME brings jobs that are older than the expiry of the list that it replaces
			s.storeExpiry(q, 0, e.stamp, fx)
		}
	}
	tail := Side(job.Tail)
	if tail != Left && tail != Right {
		return
	}
	if inUse := q.live && q.jobs.Len() > 0; l.tail == 0 || !inUse && added >= l.newest {
		s.setTail(q, tail, fx)
	}
	if l.newest = max(l.newest, added); q.refs > 1 {
		s.recordList(q, fx)
	}
}

// takeNext takes the job out of a queue's order that a consumer gets next. side is the end of the list from which it
// takes. It is 0 for GETJOB, which takes from the same end as the consumers of the list.
func (s *protocol) takeNext(now int64, q *queue, side Side, fx *Effects) (h uint32) {
	switch last := s.takesLast(q, side, fx); {
	case q.gate != nil:
		h = q.nextJob(last)
		s.passGate(now, q.gate, h)
		q.jobs.Delete(h)
	case last:
		h, _ = q.jobs.PopMax()
	default:
		h, _ = q.jobs.PopMin()
		s.noteTaken(q, h)
	}
	return h
}

// takesLast reports whether a consumer that takes from side gets the job that was to be delivered last.
func (s *jobTable) takesLast(q *queue, side Side, fx *Effects) bool {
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

// Push adds jobs to one list, all of them or none, and then serves its waiting consumers. With existing, it adds them
// only if a job is queued. It returns the length of the list, and for how many jobs the producer must wait.
//
// Unlike a job of Add, an element is queued before its copies exist, so all commands see the whole push at once. Only
// the answer waits: the Adder is told when an element has its copies, is gone, or no other node takes one.
func (s *Shard) Push(now int64, specs []Spec, existing bool, fx *Effects) (length, waiting int, err error) {
	name := specs[0].Queue
	if existing && s.Len(name) == 0 {
		return 0, 0, nil
	}
	var q *queue
	for i := range specs {
		if s.observer != nil {
			s.observer.Adds(specs[i])
		}
		var waits bool
		if q, waits, err = s.add(now, &specs[i], fx); err != nil {
			s.undoPush(now, specs[:i], fx)
			return 0, 0, err
		}
		if waits {
			waiting++
		}
	}
	length = q.jobs.Len()
	s.serveWaiters(now, q, fx)
	return length, waiting, nil
}

// PreparePush returns why a push to a list would be refused. If it would not, the queue exists from now on. more is what the list
// gets, and unheld is as in Spec.
func (s *Shard) PreparePush(now int64, name []byte, more, unheld Load) error {
	q, err := s.intern(name)
	if err != nil {
		return err
	}
	if s.makeLive(q, now); q.pause&PauseIn != 0 {
		return ErrPaused
	}
	if q.ruled != nil && (more.Jobs > 0 || more.Bytes > 0) {
		return s.checkQuotas(q, nil, more, unheld)
	}
	return nil
}

// undoPush removes the first elements of a push that has failed. Nobody has seen them.
func (s *Shard) undoPush(now int64, added []Spec, fx *Effects) {
	for i := range added {
		h := s.index.Find(&added[i].ID)
		delete(s.adders, h)
		s.discard(now, h, fx)
	}
}

// List calls yield with up to n queued jobs of a list, until yield returns false. from counts from the given end. It
// returns the number of jobs that yield accepted.
func (s *jobTable) List(name []byte, side Side, from, n int, yield func(*Job) bool) (seen int) {
	q := s.lookup(name)
	return s.Peek(name, from, n, q != nil && q.last(side), yield)
}

// Find looks for a body in up to n jobs of a list, from position from on, counted from side. It calls found with the
// position of each, until that returns false. It returns where to go on, or -1.
func (s *jobTable) Find(name, body []byte, side Side, from, n int, found func(at int) bool) (next int) {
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

// bodyOf returns the body of a job.
func (s *jobTable) bodyOf(j *slot) []byte {
	return s.arena.Get(j.body, j.chunk())[j.chunk()-int(j.bodyLen):]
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

// Remove deletes the job at a position of a list, which counts from the given end. The position must exist. total is how
// many jobs the command deletes. Only a very large one is paced: a steady stream of small ones must not fall behind.
func (s *Shard) Remove(now int64, name []byte, side Side, at, total int, fx *Effects) {
	q := s.lookup(name)
	h, _ := q.jobs.GetAt(q.inOrder(side, at))
	if total > paceBurst {
		s.purgeJob(now, h, q, fx)
		return
	}
	s.countEvent(q, EventPurged)
	s.discard(now, h, fx)
}

// RemovalSize returns the size of the record that Remove usually writes for a job with so many holders.
func RemovalSize(name []byte, holders int) int {
	if holders <= 1 {
		return delSize
	}
	return ElementSize(name, holders)
}

// ElementSize returns the size of the record of an element with so many holders, without its body.
func ElementSize(name []byte, holders int) int {
	return putFixed + len(name) + holdersSize(uint16(holders))
}

// turnList is setTail at the node that serves a list. If that turns the list around, the followers are told. They also learn
// the direction from their copies, but a copy may overtake the MOVED of an earlier element.
func (s *protocol) turnList(now int64, q *queue, side Side, fx *Effects) {
	turns := q.list.tail == side.opposite()
	if s.setTail(q, side, fx); turns && s.view.Role != Unled {
		s.sendList(now, q, ID{}, s.view.Current, fx)
	}
}

// setTail says where the tail of a list is.
func (s *jobTable) setTail(q *queue, side Side, fx *Effects) {
	if q.list.tail == side {
		return
	}
	if q.list.tail = side; s.segment != 0 && s.inLog(q.list.recordedIn) {
		s.logList(q, fx)
	}
}

// listFixed is the size of the note about a list, without its name: tail 1 | name. Only lists with several jobs need
// one. So a list for a single answer costs nothing.
const listFixed = noteHead + 1

// recordList writes the note about a list, if the log does not have it.
func (s *jobTable) recordList(q *queue, fx *Effects) {
	if s.segment != 0 && !s.inLog(q.list.recordedIn) {
		s.logList(q, fx)
	}
}

func (s *jobTable) logList(q *queue, fx *Effects) {
	s.noteListRecord(q, s.segment)
	fx.Journal.Buf = append(appendNote(fx.Journal.Buf, Hash16([]byte(q.name)), noteList), byte(q.list.tail))
	fx.Journal.Buf = append(fx.Journal.Buf, q.name...)
	fx.Journal.end()
}

// noteListRecord notes that the record of a list is in segment; 0: it is not needed.
func (s *jobTable) noteListRecord(q *queue, segment uint32) {
	s.moveRecord(&q.list.recordedIn, segment, int64(listFixed+len(q.name)))
}

// loadedList is what the log says about a list.
type loadedList struct {
	tail    Side
	segment uint32
}

func (s *jobTable) replayList(r *record) {
	if s.loadedLists == nil {
		s.loadedLists = map[string]loadedList{}
	}
	s.loadedLists[string(r.queue)] = loadedList{r.tail, s.segment}
}

// settleLists applies what the log says about lists with several jobs.
func (s *jobTable) settleLists() {
	for name, l := range s.loadedLists {
		if q := s.names[name]; q != nil && q.refs > 1 {
			q.list.tail = l.tail
			s.noteListRecord(q, l.segment)
		}
	}
	s.loadedLists = nil
}
