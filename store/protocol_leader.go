package store

import (
	"hash/fnv"
	"slices"

	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// The jobs of a list are queued at the leader. A queue is a list while a node has elements of it, or has a mark for it.
// A queue with a gate counts as one, too. It needs no mark, because all nodes know its rules.
//
// Before the leader changes a list, it must have the jobs that ADDJOB has queued at other nodes. So it asks all
// followers to hand them over, and to mark the queue. They send commands for a marked queue to the leader, and pass on any
// job that enters it nevertheless. A mark expires, so a queue that no list command changes any more is leaderless again. The
// leader relies on it for less than half of that time. Reads mark nothing; see survey.go.

const (
	markLasts   = 25_000 // milliseconds
	markTrusted = 10_000
	markRenewed = 5000 // a list that is in use is marked again after this time

	marksMax = 1 << 14 // of a shard within markLasts; beyond that, the leader asks for each command
)

// mark says that list commands use a queue.
type mark struct {
	until   int64  // milliseconds
	round   uint64 // at the leader: in which round all followers have confirmed it; 0: in none
	askedAt int64  // when that round began
	renewed bool   // the next round has begun
}

// marks has the marks of a shard by the hashes of their names, because a queue need not exist to have one.
type marks struct {
	recent, older map[uint64]*mark
	turnedAt      int64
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
func (m *marks) expire(now int64) {
	if now-m.turnedAt >= markLasts {
		m.recent, m.older, m.turnedAt = nil, m.recent, now
	}
}

func (s *jobTable) markOf(name []byte) *mark {
	if q := s.lookup(name); q != nil {
		return q.list.mark
	}
	return s.marks.of(name)
}

func (s *jobTable) setMark(name []byte, m *mark) {
	if q := s.lookup(name); q != nil {
		q.list.mark = m
	}
	if s.marks.recent == nil {
		s.marks.recent = map[uint64]*mark{}
	}
	s.marks.recent[markKey(name)] = m
}

// HasLists reports whether IsList may be true for some name.
func (s *jobTable) HasLists() bool { return s.elements+s.marks.len()+s.gates.count > 0 }

// IsList reports whether the leader serves a queue.
func (s *jobTable) IsList(now int64, name []byte) bool {
	q, m := s.lookup(name), s.markOf(name)
	return q != nil && q.list.elements > 0 || m != nil && now < m.until
}

// InList reports whether this node knows a job, and whether the leader serves its queue.
func (s *jobTable) InList(id *ID) (known, listed bool) {
	h := s.index.Find(id)
	return h != 0, h != 0 && s.isList(s.queues[s.slots.get(h).queue])
}

// isList reports whether the jobs of a queue belong at the leader.
func (s *jobTable) isList(q *queue) bool {
	return s.view.Role != Unled && (q.list.elements > 0 || q.list.mark != nil || q.gate != nil)
}

// follows reports whether a node is the leader of this one.
func (s *jobTable) follows(node uint16) bool {
	return (s.view.Role == Follower || s.view.Role == Joining) && node == s.view.Leader
}

// trusts reports whether this node leads, and knows that no other node has jobs in a queue with that mark.
func (s *jobTable) trusts(now int64, m *mark) bool { return m.holds(now, s.view.FirstRound) }

func (m *mark) holds(now int64, firstRound uint64) bool {
	return m != nil && m.round != 0 && m.round >= firstRound && now-m.askedAt < markTrusted
}

// askedLasts is how long the leader keeps the jobs of a list from other nodes while it waits for its followers, in milliseconds.
const askedLasts = 500

// isAsked reports whether the leader has just asked for the jobs of a queue, and a command waits for all of them. m may be nil.
func (m *mark) isAsked(now int64) bool {
	return m != nil && m.round == 0 && now < m.until-markLasts+askedLasts
}

// Gathered reports whether the leader has all queued jobs of a list. renew says that it should ask its followers again.
// firstRound is that of the latest view.
func (s *jobTable) Gathered(now int64, firstRound uint64, name []byte) (ok, renew bool) {
	m := s.markOf(name)
	if ok = m.holds(now, firstRound); ok && !m.renewed && now-m.askedAt >= markRenewed {
		m.renewed = true
		return true, true
	}
	return ok, false
}

// isInUse reports whether list commands have left something that keeps a queue at the leader.
func (l *list) isInUse() bool { return l.elements > 0 || l.expiresAt() != 0 }

// ListState is Gathered for reads, which renew no mark. inUse says that the queue has elements or an expiry time.
func (s *jobTable) ListState(now int64, firstRound uint64, name []byte) (inUse, gathered bool) {
	q := s.lookup(name)
	return q != nil && q.list.isInUse(), s.markOf(name).holds(now, firstRound)
}

// MayMark reports whether the leader has space for further marks.
func (s *jobTable) MayMark() bool { return len(s.marks.recent) < marksMax }

// NoteGathered is called at the leader when all followers have marked a queue. askedAt is when the round began.
func (s *jobTable) NoteGathered(name []byte, round uint64, askedAt int64) {
	s.setMark(name, &mark{until: askedAt + markLasts, round: round, askedAt: askedAt})
}

// UnmarkedLists goes on with a walk through the queues, and returns the lists whose marks must be renewed although no
// command uses them. GETJOB at a node without copies must still find their elements, PAUSE must still end a pause, and all
// jobs must expire together.
func (s *jobTable) UnmarkedLists(now int64, n int) (names [][]byte) {
	for range min(n, len(s.queues)) {
		s.markAt = (s.markAt + 1) % len(s.queues)
		q := s.queues[s.markAt]
		if q == nil || !q.list.isInUse() && (q.pause == 0 || q.list.mark == nil) {
			continue
		}
		if m := q.list.mark; m == nil || !s.trusts(now, m) && (!m.renewed || now-m.askedAt >= markTrusted+markRenewed) {
			q.list.mark = &mark{until: now + markLasts, askedAt: now, renewed: true}
			names = append(names, []byte(q.name))
		}
	}
	return names
}

// Yield is called when the leader asks for a queue. With keep, it marks the queue. It begins to pass the queued jobs on,
// and reports whether the leader has all that it can get.
func (s *Shard) Yield(now int64, name []byte, keep bool, fx *Effects) (done bool) {
	q := s.lookup(name)
	switch {
	case planted.Is(planted.NoYield):
		return true
	case s.view.Role.leads() && (!keep || s.markOf(name) != nil):
	case keep: // also at the leader, which must not give away the jobs that arrive
		s.setMark(name, &mark{until: now + markLasts})
	case q != nil:
		q.list.mark = &mark{until: now + markLasts}
	}
	if q == nil {
		return true
	}
	s.sharePause(now, q, fx)
	if !s.view.Role.leads() {
		if q.waiters.len == 0 {
			s.cancelRequest(q, fx)
		}
		if s.hasStrays(q) {
			s.passToLeader(now, q, fx)
		}
		if s.hasStrays(q) && now >= s.passAt {
			return false
		}
	}
	return !s.isTakingOver(q)
}

// MayHaveJobsInTransit reports whether jobs of a queue may be in no node's queue just now. They wait for their copies here, or this
// node has given them away: a moment ago, or because it is about to stop.
func (s *jobTable) MayHaveJobsInTransit(now int64, name []byte) bool {
	q := s.lookup(name)
	return q != nil && (q.counts.Jobs[ClassWaiting] > 0 || s.view.Ending || q.gaveLately(now))
}

func (q *queue) gaveLately(now int64) bool { return now < q.leftAt+transitTime }

// isTakingOver reports whether this node may be about to queue jobs of a node that is gone.
func (s *protocol) isTakingOver(q *queue) bool {
	asked := func(job askedJob) bool { return s.isAt(job.strandedJob, askedAll) && s.slots.get(job.h).queue == q.num }
	return s.takeover.byQueue[q.num] != nil || slices.ContainsFunc(s.takeover.questions, asked)
}

// hasStrays reports whether a list has jobs in its queue here. The node must not be the leader.
func (s *jobTable) hasStrays(q *queue) bool { return q.live && q.jobs.Len() > 0 && s.isList(q) }

// passBytes is how many bytes of messages a change may have before it passes no further job to the leader, and no further
// key to its keepers.
const passBytes = 16 << 10

// passToLeader hands some jobs of a list over to the leader. PassStrays goes on with the rest. It gives none while much waits
// for the link: if that overflows, the jobs on their way are lost or in no queue.
func (s *protocol) passToLeader(now int64, q *queue, fx *Effects) {
	s.sharePause(now, q, fx)
	if busy := s.limits.Backlogged; s.mayPass(now) && (busy == nil || !busy(s.view.Leader)) {
		for n := 0; n < MostGiven && q.jobs.Len() > 0 && len(fx.Outbox.Buf) < passBytes; n++ {
			s.handOverFirst(now, q, s.view.Leader, fx)
		}
	}
	s.noteStrays(q)
}

// mayPass reports whether the leader takes jobs now. A leader that is about to stop may not be able to refuse them any
// more. If this node is about to stop, see canServe.
func (s *protocol) mayPass(now int64) bool {
	v := s.view
	linked, stopping := v.Linked.Or(v.Leavers).Or(v.Congested).Has(v.Leader), v.Ending || v.LeaderEnds
	return s.follows(v.Leader) && now >= s.passAt && linked && !stopping && !planted.Is(planted.NoStrays)
}

func (s *protocol) noteStrays(q *queue) {
	if !q.list.stray && s.hasStrays(q) {
		q.list.stray, s.strays = true, append(s.strays, q)
	}
}

// PassStrays hands some jobs over that are queued here and belong at the leader. more says that it can go on
// when the link has room.
func (s *Shard) PassStrays(now int64, fx *Effects) (more bool) {
	if len(s.strays) == 0 || !s.mayPass(now) {
		return false
	}
	q := s.strays[0]
	s.strays[0], s.strays, q.list.stray = nil, s.strays[1:], false
	if s.hasStrays(q) {
		s.passToLeader(now, q, fx)
	}
	return len(s.strays) > 0
}

// HasStrays reports whether PassStrays may have something to do.
func (s *Shard) HasStrays() bool { return len(s.strays) > 0 }

// sweepList is the part of Sweep for lists.
func (s *protocol) sweepList(now int64, q *queue, fx *Effects) {
	if m := q.list.mark; m != nil && now >= m.until {
		q.list.mark = nil
	}
	if s.sharePause(now, q, fx); s.view.Role == Follower {
		s.noteStrays(q)
	}
}

// needsNoRequest reports whether a queue without jobs need not ask other nodes for some. The leader gets them anyway, and
// gives them only to consumers that wait.
func (s *protocol) needsNoRequest(now int64, q *queue) bool {
	if s.view.Role.leads() {
		return q.gate != nil || s.trusts(now, q.list.mark)
	}
	return q.waiters.len == 0 && s.isList(q)
}

// pickSuccessors returns up to n nodes for the copies of an element: those that would succeed the leader. If there are
// zones, each is in another one.
func (s *protocol) pickSuccessors(n int) (out Set) {
	able := s.view.Linked.Minus(s.view.Full).Minus(s.refusers)
	for _, node := range s.view.Successors {
		if len(s.view.Zones) > 0 {
			able = s.view.Zones.apart(able, out.With(Self))
		}
		if out.Len() < n && able.Has(node) {
			out = out.With(node)
		}
	}
	return out
}

// GiveBackToLeader is GiveBack at the node that serves the lists, or here if there is no link to it.
func (s *Shard) GiveBackToLeader(now int64, id *ID, lease int64, turn uint8, fx *Effects) {
	if leader := s.view.Leader; s.follows(leader) && s.view.Current.Has(leader) {
		s.send(SetOf(leader), &wire.GiveBack{ID: *id, Lease: lease, Turn: turn}, fx)
	} else {
		s.GiveBack(now, id, lease, turn, fx)
	}
}
