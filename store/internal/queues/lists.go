package queues

import (
	"bytes"

	"github.com/disqo/disqo/store/internal/arena"
	"github.com/disqo/disqo/store/internal/line"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Clients of Redis use a queue as a list: they push to one of its ends and pop from either. One end is the tail: who
// pushes there adds a job that is delivered last, like ADDJOB. A job that is pushed to the other end goes in front of
// all others. So each list has the order of a queue, or the opposite one.

// list says how clients use a queue as a list.
type list struct {
	tail       model.Side     // 0: nobody has said
	pushed     model.Side     // where the latest job was pushed to
	stack      bool           // consumers take the jobs that were added last
	misplaced  bool           // its queued jobs wait to be handed over to the leader
	recordedIn uint32         // the AOF segment that says where the tail is, or a later one; 0: none
	front      unit.Nanos     // creation time of the latest job that was pushed in front; 0: none since the queue was empty
	newest     unit.Millis    // when the latest job was added whose copy has said where the tail is, in milliseconds
	passedAt   unit.Millis    // when a job was last handed over to the leader, in milliseconds
	served     int32          // jobs that the leader serves, in whatever state
	elements   int32          // those of them that are elements or members
	unshared   bool           // the leader may lack some of its jobs; see protocol/leader_sharing.go
	sharing    bool           // its other jobs are being copied to the leader
	phase      wire.ListPhase // see list_phases.go
	popped     int32          // elements that consumers of this node have
	offeredIn  uint32         // the round in which the leader was last told about the list
	mark       *mark          // nil: it has none; see protocol/leader.go
	expiry     *expiry        // nil if nobody has set one
	version    version
}

// placeLast puts a new job behind those of a line. An earlier leader may have had a clock that is ahead.
func (s *Registry) placeLast(jobs *line.Line, j *table.Slot) {
	if s.table.NewestForeign() < j.Created() {
		return
	}
	if h, ok := jobs.GetAt(jobs.Len() - 1); ok && s.table.PlaceOf(h) >= j.Created() {
		j.SetCreated(s.table.PlaceOf(h) + 1)
		s.table.NoteForeign(j.Created())
		if j.Created()/1e6 == s.table.LastCreated()/1e6 { // an ADDJOB in this millisecond must come behind it
			s.table.CreateAfter(j.Created())
		}
	}
}

// placeAtTail puts a new job behind those of its queue, and behind all that this node has pushed to Tail.
func (s *Registry) placeAtTail(q *Queue, j *table.Slot) {
	if s.table.Limits().NextPlace != nil {
		s.table.CreateAfter(s.table.Limits().NextPlace(j.Created()))
		j.SetCreated(s.table.LastCreated())
	}
	s.placeLast(q.jobs.usual, j)
	if q.jobs.special != nil {
		s.placeLast(q.jobs.special, j)
	}
}

// placeFirst puts a new job in front of those of a line, and of those that were popped from there and may return.
func (s *Registry) placeFirst(q *Queue, jobs *line.Line, j *table.Slot) {
	l := &q.list
	h, ok := jobs.Min()
	newFront := ok && (l.front == 0 || s.table.PlaceOf(h) < l.front)
	if newFront {
		// Consumers may have jobs from just before the first one. A gap that grows with the time leaves their places free.
		first := s.table.PlaceOf(h)
		l.front = first - max(0, j.Created()-first)/1e6
	}
	if l.front > 0 {
		l.front--
		j.PlaceAt(l.front)
	}
}

// LearnList is called with each copy that this node takes. If it takes the list over, that must have the same direction
// and expiry time. The latest job knows best, but a list that has jobs here keeps its direction.
func (s *Registry) LearnList(q *Queue, from nodeset.Node, job *wire.Job, fx *model.Effects) {
	l := &q.list
	added := max(job.Pushed, job.Created.Millis())
	if e := l.expiry; e != nil && e.stored() != 0 && !job.Expiring && !s.RoleFor(q).Decides() {
		if added > e.stamp || s.Follows(from) { // RENAME brings jobs that are older than the expiry of the list that it replaces
			s.storeExpiry(q, 0, e.stamp, fx)
		}
	}
	tail := model.Side(job.Tail)
	if !tail.IsValid() {
		return
	}
	inUse := q.live && q.jobs.Len() > 0
	knowsBetter := !inUse && added >= l.newest
	if l.tail == 0 || knowsBetter {
		s.setTail(q, tail, fx)
	}
	l.newest = max(l.newest, added)
	if q.refs > 1 {
		s.RecordList(q, fx)
	}
}

// TakesLast reports whether a consumer that takes from side gets the job that was to be delivered last.
func (s *Registry) TakesLast(q *Queue, side model.Side, fx *model.Effects) bool {
	l := &q.list
	if side == 0 {
		return l.stack
	}
	if l.tail == 0 {
		s.setTail(q, side.Opposite(), fx)
	}
	last := side == l.tail
	if q.jobs.Len() > 1 {
		s.RecordList(q, fx)
		l.stack = last
	}
	return last
}

// ElementCost returns what Used counts for an element of that size.
func ElementCost(size int) int64 { return table.JobCost + int64(arena.ChunkSize(size)) }

// List calls yield with up to n queued jobs of a list, until yield returns false. from counts from the given end. It
// returns the number of jobs that yield accepted.
func (s *Registry) List(name []byte, side model.Side, from, n int, yield func(*model.Job) bool) (seen int) {
	q := s.Lookup(name)
	return s.Peek(name, from, n, q != nil && q.last(side), yield)
}

// Find looks for a body in up to n jobs of a list, from position from on, counted from side. It calls found with the
// position of each, until that returns false. It returns where to go on, or -1. A sorted set has no such jobs.
func (s *Registry) Find(name, body []byte, side model.Side, from, n int, found func(at int) bool) (next int) {
	q := s.Lookup(name)
	if q == nil || !q.live || q.jobs.members > 0 {
		return -1
	}
	length := q.jobs.Len()
	step := 1
	for end := min(from+n, length); from < end; {
		at := from
		if q.last(side) {
			at = length - 1 - from
			step = -1
		}
		for jobs, i := q.jobs.around(at); i >= 0 && i < len(jobs) && from < end; i, from = i+step, from+1 {
			if j := s.table.Slot(jobs[i]); int(j.BodyLen()) == len(body) && bytes.Equal(s.table.BodyOf(j), body) && !found(from) {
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
func (q *Queue) inOrder(side model.Side, at int) int {
	if q.last(side) {
		return q.jobs.Len() - 1 - at
	}
	return at
}

// last reports whether the jobs at that end of a list are delivered last.
func (q *Queue) last(side model.Side) bool {
	return side == q.list.tail || q.list.tail == 0 && side == model.Right
}

// setTail says where the tail of a list is.
func (s *Registry) setTail(q *Queue, side model.Side, fx *model.Effects) {
	if q.list.tail == side {
		return
	}
	q.list.tail = side
	if q.IsProvisional() {
		s.setPhase(q, wire.ListDecided, nil)
	}
	if s.table.IsRecording() && s.table.InAOF(q.ListSegment()) {
		s.journalList(q, fx)
	}
}

// ListSegment returns the AOF segment that says where the tail is, or a later one; 0: none.
func (q *Queue) ListSegment() uint32 { return q.list.recordedIn }

// RecordList writes the note about a list, if the AOF does not have it. Only lists with several jobs need one, so a
// list for a single answer costs nothing.
func (s *Registry) RecordList(q *Queue, fx *model.Effects) {
	if s.table.IsRecording() && !s.table.InAOF(q.ListSegment()) {
		s.journalList(q, fx)
	}
}

func (s *Registry) journalList(q *Queue, fx *model.Effects) {
	s.noteListRecord(q, s.table.Segment())
	fx.Journal.Buf = record.AppendList(fx.Journal.Buf, q.name, uint8(q.list.tail), q.list.phase)
	fx.Journal.End()
}

// noteListRecord notes that the record of a list is in segment; 0: it is not needed.
func (s *Registry) noteListRecord(q *Queue, segment uint32) {
	s.table.MoveRecord(&q.list.recordedIn, segment, int64(record.ListFixed+len(q.name)))
}

// loadedList is what the AOF says about a list.
type loadedList struct {
	tail    model.Side
	phase   wire.ListPhase
	segment uint32
}

// appliesTo reports whether a queue needs the record. One with a phase counts for a single job too, so that its end is recorded.
func (l loadedList) appliesTo(q *Queue) bool {
	if l.phase != 0 {
		return q.refs > 0
	}
	return q.refs > 1
}

// ReplayList keeps the record of a list's direction for SettleLists. The latest one wins.
func (s *Registry) ReplayList(r *record.Record) {
	if s.loadedLists == nil {
		s.loadedLists = map[string]loadedList{}
	}
	s.loadedLists[string(r.Queue)] = loadedList{model.Side(r.Tail), r.Phase, s.table.Segment()}
}

// SettleLists applies what the AOF says about the directions of lists with several jobs, and about expiry times.
func (s *Registry) SettleLists(fx *model.Effects) {
	for name, l := range s.loadedLists {
		if q := s.names[name]; q != nil && l.appliesTo(q) {
			q.list.tail = l.tail
			s.setPhase(q, l.phase, nil)
			s.noteListRecord(q, l.segment)
		}
	}
	s.loadedLists = nil
	s.settleExpiries(fx)
}

// Tail returns the end of the list whose jobs are delivered last; 0 if nobody has said.
func (q *Queue) Tail() model.Side { return q.list.tail }

// DirectionMatters reports whether the list has a tail and several elements, so that the next leader must know its direction.
func (q *Queue) DirectionMatters() bool { return q.list.tail != 0 && q.list.served > 1 }

// At returns the job at a position of a list or sorted set, which counts from the given end and must exist.
func (q *Queue) At(side model.Side, at int) jobid.Handle {
	if side.OfSet() {
		return q.jobs.set.at(side, at)
	}
	return q.Queued(q.inOrder(side, at))
}

// PlacePushed says where a new job belongs that is pushed to side. The first push to an empty queue decides where its
// tail is, but a single job that is pushed to the other end, because it is urgent, does not. It reports whether the
// list has turned around or changed its phase.
func (s *Registry) PlacePushed(now unit.Millis, q *Queue, j *table.Slot, side model.Side, fx *model.Effects) (turned bool) {
	s.MakeLive(q, now)
	q.list.version.pushes++
	if q.IsProvisional() {
		return s.placeProvisional(q, j, side, fx)
	}
	return s.placeAt(q, j, side, fx)
}

func (s *Registry) placeAt(q *Queue, j *table.Slot, side model.Side, fx *model.Effects) (turned bool) {
	l := &q.list
	if side == model.Tail {
		s.placeAtTail(q, j)
		return turned
	}
	empty := q.jobs.Len() == 0
	if keepsPushingHere := empty && (side == l.pushed || q.Rules().Ordered()); l.tail == 0 || keepsPushingHere {
		turned = l.tail == side.Opposite()
		s.setTail(q, side, fx)
	}
	l.pushed = side
	if empty {
		l.front = 0
		return turned
	}
	s.RecordList(q, fx)
	if side == l.tail {
		s.placeLast(q.jobs.usual, j)
	} else {
		s.placeFirst(q, q.jobs.usual, j)
	}
	return turned
}

// FixTail is called when the order of a list begins to matter. Its direction stays the one that clients have seen.
func (s *Registry) FixTail(q *Queue, fx *model.Effects) {
	if q.list.tail == 0 {
		s.setTail(q, model.Right, fx)
	}
	s.RecordList(q, fx)
}

// CopyDirection makes an empty list behave like another one, and reports whether that has turned it around.
func (s *Registry) CopyDirection(q, source *Queue, fx *model.Effects) (turned bool) {
	turned = q.list.tail == source.list.tail.Opposite()
	s.setTail(q, source.list.tail, fx)
	if q.list.phase != source.list.phase {
		s.setPhase(q, source.list.phase, fx)
		turned = true
	}
	q.list.pushed = source.list.pushed
	q.list.stack = source.list.stack
	q.list.front = 0
	return turned
}
