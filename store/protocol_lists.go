package store

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// These changes of a list may concern other nodes. queue_lists.go says how a queue is a list.

// placePush says where a new job belongs that is pushed to side. The first push to an empty queue decides where its
// tail is, but a single job that is pushed to the other end, because it is urgent, does not.
func (s *protocol) placePush(now int64, q *queue, j *slot, side Side, fx *Effects) {
	l := &q.list
	if s.makeLive(q, now); side == Tail {
		s.placeAtTail(q, j)
		return
	}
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

// takeNext takes the job out of a queue's order that a consumer gets next. side is the end of the list from which it
// takes. It is 0 for GETJOB, which takes from the same end as the consumers of the list.
func (s *protocol) takeNext(now int64, q *queue, side Side, fx *Effects) (h uint32) {
	if side.OfSet() {
		if h = q.jobs.set.at(side, 0); q.limiter != nil {
			s.countDelivery(now, q.limiter, h, fx)
		}
		if q.jobs.Delete(h); side == Lowest {
			q.jobs.set.expectPops()
		}
		return h
	}
	switch last := s.takesLast(q, side, fx); {
	case q.limiter != nil:
		if h = q.nextJob(last); side == 0 { // a pop takes the end that it names
			h = s.chooseJob(q.limiter, h)
		}
		s.countDelivery(now, q.limiter, h, fx)
		q.jobs.Delete(h)
	case last:
		h, _ = q.jobs.PopMax()
	default:
		h, _ = q.jobs.PopMin()
		s.noteTaken(q, h)
	}
	return h
}

// turnList is setTail at the node that serves a list. If that turns the list around, the followers are told. They also learn
// the direction from their copies, but a copy may overtake the MOVED of an earlier element.
func (s *protocol) turnList(now int64, q *queue, side Side, fx *Effects) {
	turns := q.list.tail == side.opposite()
	if s.setTail(q, side, fx); turns && s.view.Role != Standalone {
		s.sendList(now, q, jobid.ID{}, s.view.Current, fx)
	}
}

// beginAnew is called before a job is added to a list that is served here and has an expiry. The node may have resigned since
// the command began.
func (s *protocol) beginAnew(now int64, q *queue, fx *Effects) {
	if !q.live || q.jobs.Len() == 0 {
		s.changeExpiry(now, q, 0, fx)
	}
}

// changeExpiry sets the time of a list that has a job, and tells the other nodes.
func (s *protocol) changeExpiry(now int64, q *queue, at int64, fx *Effects) {
	if at == q.list.expiresAt() {
		return
	}
	stamp := max(s.toClusterTime(now), s.lastCtime/1e6, s.newest/1e6) // no job of the list was added later
	if e := q.list.expiry; e != nil {
		stamp = max(stamp, e.stamp+1)
	} else {
		stamp = max(stamp, s.expiries.dropped+1)
	}
	s.storeExpiry(q, at, stamp, fx)
	s.sendList(now, q, jobid.ID{}, s.view.Current, fx)
}

// sendList tells nodes about a list. element is the id of a job that they must have, or zeros. The message waits for the
// AOF, so that it does not overtake the announcement of a job that was moved to the list.
func (s *protocol) sendList(now int64, q *queue, element jobid.ID, to nodeset.Set, fx *Effects) {
	m := &wire.List{Queue: []byte(q.name), Tail: uint8(q.list.tail), Sent: uint32(now), Element: element}
	if e := q.list.expiry; e != nil {
		m.Expires, m.Stamp = min(e.at, maxTime-1), e.stamp
	}
	s.sendAfterAOF(to.And(s.view.Current).Minus(s.untoldOfExpiry(q.name)), m, fx)
}

// sendExpiryAfter is called after a job was sent to nodes, which may have had none of its list. The leader must also hear of a
// PERSIST that it has missed.
func (s *protocol) sendExpiryAfter(now int64, h uint32, to nodeset.Set, fx *Effects) {
	j := s.slots.get(h)
	q := s.queues[j.queue]
	if q.list.expiry == nil {
		return
	}
	if toLeader := to.Len() == 1 && s.follows(to.At(0)); toLeader || q.list.expiresAt() != 0 {
		s.sendList(now, q, j.id, to, fx)
	}
}

// resendExpiries goes on with telling nodes with a new link the times that they may have missed. It returns the number of
// the queue to go on with, -1 at the end.
func (s *protocol) resendExpiries(now int64, to nodeset.Set, from int, fx *Effects) int {
	if !s.view.Role.decides() {
		return -1
	}
	return s.walkQueues(from, fx, func(q *queue) {
		if q.list.expiry != nil {
			s.sendList(now, q, jobid.ID{}, to, fx)
		}
	})
}

// onList takes over what another node knows about a list. A follower believes its leader, whatever the stamps say: it may
// still have one of an earlier life of the list, which the leader has forgotten.
//
// Invariant: an expiry time is kept only while this node has a job of the list, and only the leader can lower its stamp.
func (s *protocol) onList(now int64, from uint16, m *wire.List, fx *Effects) {
	s.noteRenewal(from, m)
	q := s.lookup(m.Queue)
	otherLife := m.Element != (jobid.ID{}) && !s.lives(&m.Element)
	if q == nil || q.refs == 0 || otherLife {
		return
	}
	believed := s.view.Role == Follower && from == s.view.Leader
	tail := Side(m.Tail)
	turned := believed && tail != q.list.tail
	if isNews := q.list.tail == 0 || turned; isNews && tail.isValid() {
		s.setTail(q, tail, fx)
		s.recordList(q, fx)
	}
	e := q.list.expiry
	known := e != nil && m.Stamp == e.stamp && m.Expires == e.at
	outdated := e != nil && m.Stamp <= e.stamp && !believed
	if m.Stamp == 0 || known || outdated {
		return
	}
	at := m.Expires
	if ahead := int64(int32(m.Sent - uint32(now))); at != 0 && max(ahead, -ahead) > clocksAgree {
		at = min(max(1, at-ahead), maxTime-1)
	}
	s.storeExpiry(q, at, m.Stamp, fx)
}

// clocksAgree is by how many milliseconds another clock may seem to differ. Within that, times are taken as they are, so
// EXPIRETIME stays the same after a takeover.
const clocksAgree = 1000
