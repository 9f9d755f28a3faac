package queues

import (
	"hash/fnv"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// A mark says that the leader serves a queue although it has no job here of a kind that says so. protocol/leader_passing.go has the rules.

// MarkLasts is for how many milliseconds a mark keeps a queue at the leader.
const MarkLasts = 25_000

const (
	markTrusted = 10_000 // milliseconds for which the leader relies on a mark
	markRenewed = 5000   // a list that is in use is marked again after this time

	marksMax = 1 << 14 // of a shard within MarkLasts; beyond that, the leader asks for each command
)

// mark says that list commands use a queue.
type mark struct {
	until    unit.Millis // milliseconds
	round    uint64      // at the leader: in which round all followers have confirmed it; 0: in none
	askedAt  unit.Millis // when that round began
	renewed  bool        // the next round has begun
	jobsLeft bool        // in that round, a follower owned jobs that it could not hand over
	name     string      // of the queue, if jobsLeft is true

	leaders nodeset.Set // that have asked for the queue since it has had a mark
}

// knownTo returns nodes that are sure to have a mark too. m may be nil.
func (m *mark) knownTo() nodeset.Set {
	if m == nil {
		return nodeset.Set{}
	}
	return m.leaders
}

// marks has the marks of a shard by the hashes of their names, because a queue need not exist to have one.
type marks struct {
	recent, older map[uint64]*mark
	turnedAt      unit.Millis
}

func markKey(name []byte) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(name) // never fails
	return h.Sum64()
}

func (m *marks) len() int { return len(m.recent) + len(m.older) }

// of returns the mark of a name, or nil.
func (m *marks) of(name []byte) *mark {
	if m.len() == 0 {
		return nil
	}
	key := markKey(name)
	if found, ok := m.recent[key]; ok {
		return found
	}
	return m.older[key]
}

// expire forgets old marks.
func (m *marks) expire(now unit.Millis) {
	if now-m.turnedAt >= MarkLasts {
		m.older = m.recent
		m.recent = nil
		m.turnedAt = now
	}
}

func (s *Registry) markOf(name []byte) *mark {
	if q := s.Lookup(name); q != nil {
		return q.list.mark
	}
	return s.marks.of(name)
}

func (s *Registry) setMark(name []byte, m *mark) {
	if q := s.Lookup(name); q != nil {
		q.list.mark = m
	}
	if s.marks.recent == nil {
		s.marks.recent = map[uint64]*mark{}
	}
	s.marks.recent[markKey(name)] = m
}

// HasLists reports whether IsList may be true for some name.
func (s *Registry) HasLists() bool { return s.served+s.marks.len()+s.limiters.count > 0 }

// IsList reports whether the leader serves a queue.
func (s *Registry) IsList(now unit.Millis, name []byte) bool {
	q := s.Lookup(name)
	m := s.markOf(name)
	return q != nil && q.list.served > 0 || m != nil && now < m.until
}

// HoldsPlainJobs reports whether this node holds jobs of a queue whose kind the leader does not serve.
func (s *Registry) HoldsPlainJobs(name []byte) bool {
	q := s.Lookup(name)
	return q != nil && q.refs > q.list.served
}

// InList reports whether this node knows a job, and whether the leader serves its queue.
func (s *Registry) InList(id *jobid.ID) (known, listed bool) {
	h := s.table.Handle(id)
	return h != 0, h != 0 && s.UsedAsList(s.queues[s.table.Slot(h).Queue()])
}

// UsedAsList reports whether the jobs of a queue belong at the leader.
func (s *Registry) UsedAsList(q *Queue) bool {
	return s.table.View().Role != model.Standalone && (q.list.served > 0 || q.list.mark != nil || q.limiter != nil)
}

// Follows reports whether a node is the leader of this one.
func (s *Registry) Follows(node nodeset.Node) bool {
	return (s.table.View().Role == model.Follower || s.table.View().Role == model.Joining) && node == s.table.View().Leader
}

func (m *mark) holds(now unit.Millis, firstRound uint64) bool {
	return m != nil && m.round != 0 && m.round >= firstRound && now-m.askedAt < markTrusted
}

// askedLasts is how long the leader keeps the jobs of a list from other nodes while it waits for its followers, in milliseconds.
const askedLasts = 500

// Gathered reports whether the leader has all queued jobs of a list. renew says that it should ask its followers again.
// firstRound is that of the latest view.
func (s *Registry) Gathered(now unit.Millis, firstRound uint64, name []byte) (ok, renew bool) {
	m := s.markOf(name)
	ok = m.holds(now, firstRound)
	if ok && !m.renewed && now-m.askedAt >= markRenewed {
		m.renewed = true
		return true, true
	}
	return ok, false
}

// isInUse reports whether list commands have left something that keeps a queue at the leader.
func (l *list) isInUse() bool { return l.served > 0 || l.expiresAt() != 0 }

// ListState reports whether a queue has elements or an expiry time, and whether the leader has all its queued jobs. It renews no
// mark, so reads keep no queue at the leader.
func (s *Registry) ListState(now unit.Millis, firstRound uint64, name []byte) (inUse, gathered bool) {
	q := s.Lookup(name)
	return q != nil && q.list.isInUse(), s.markOf(name).holds(now, firstRound)
}

// MayMark reports whether the leader has space for further marks.
func (s *Registry) MayMark() bool { return len(s.marks.recent) < marksMax }

// NoteGathered is called at the leader when all followers have marked a queue. askedAt is when the round began. jobsLeft says
// that HasOtherJobs was true at one of them.
func (s *Registry) NoteGathered(name []byte, round uint64, askedAt unit.Millis, jobsLeft bool) {
	m := &mark{until: askedAt + MarkLasts, round: round, askedAt: askedAt, jobsLeft: jobsLeft, leaders: s.markOf(name).knownTo()}
	if jobsLeft {
		m.name = string(name)
	}
	s.setMark(name, m)
}

// UnmarkedLists goes on with a walk through the queues, and returns the lists whose marks must be renewed although no
// command uses them. GETJOB at a node without copies must still find their elements, PAUSE must still end a pause, and all
// jobs must expire together.
func (s *Registry) UnmarkedLists(now unit.Millis, n int) (names [][]byte) {
	for range min(n, len(s.queues)) {
		s.markAt = (s.markAt + 1) % len(s.queues)
		q := s.queues[s.markAt]
		if q == nil || !q.needsMark() || s.RoleFor(q) == model.Elect {
			continue
		}
		if m := q.list.mark; !s.HasAllJobs(now, q) && !m.isBeingRenewed(now) {
			q.list.mark = &mark{until: now + MarkLasts, askedAt: now, renewed: true, leaders: m.knownTo()}
			names = append(names, []byte(q.name))
		}
	}
	return names
}

// needsMark reports whether a queue must stay with the leader even if no command uses it.
func (q *Queue) needsMark() bool {
	return q.list.isInUse() || q.pause != 0 && q.list.mark != nil
}

// isBeingRenewed reports whether the followers may still answer a round for a mark. m may be nil.
func (m *mark) isBeingRenewed(now unit.Millis) bool {
	return m != nil && m.renewed && now-m.askedAt < markTrusted+markRenewed
}

// MarkForLeader marks a queue that the leader asks for. With keep, the mark also holds while the queue does not exist.
func (s *Registry) MarkForLeader(now unit.Millis, name []byte, keep bool) {
	q := s.Lookup(name)
	lacksMark := keep && s.markOf(name) == nil
	switch {
	case s.table.View().Role.Leads() && !lacksMark:
	case keep: // also at the leader, which must not give away the jobs that arrive
		s.setMark(name, &mark{until: now + MarkLasts, leaders: s.markOf(name).knownTo().With(s.table.View().Leader)})
	case q != nil:
		q.list.mark = &mark{until: now + MarkLasts}
	}
}

// ExpireMark removes the mark of a queue if its time is over.
func (s *Registry) ExpireMark(now unit.Millis, q *Queue) {
	if m := q.list.mark; m != nil && now >= m.until {
		q.list.mark = nil
		q.list.unshared = q.list.unshared || !s.UsedAsList(q) // the leader may drop its copies now
	}
}

// HasAllJobs reports whether this node leads, and knows that no other node has queued jobs of a queue.
func (s *Registry) HasAllJobs(now unit.Millis, q *Queue) bool {
	return q.list.mark.holds(now, s.table.View().FirstRound)
}

// IsMarked reports whether the leader has recently asked for the queue.
func (q *Queue) IsMarked() bool { return q.list.mark != nil }

// IsMarkedAt reports whether another node is sure to have a mark for the queue too.
func (q *Queue) IsMarkedAt(node nodeset.Node) bool { return q.list.mark.knownTo().Has(node) }

// IsBeingGathered reports whether the leader has just asked for the jobs of a queue, and a command waits for all of them.
func (q *Queue) IsBeingGathered(now unit.Millis) bool {
	m := q.list.mark
	return m != nil && m.round == 0 && now < m.until-MarkLasts+askedLasts
}
