package protocol

import (
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// These changes of a list may concern other nodes. queues/lists.go says how a queue is a list.

// announceTurn tells the followers that a list has turned around. They also learn the direction from their copies, but a copy may
// overtake the MOVED of an earlier element.
func (s *Shard) announceTurn(now unit.Millis, q *queues.Queue, fx *model.Effects) {
	if s.Table.View().Role != model.Standalone {
		s.sendList(now, q, jobid.ID{}, s.Table.View().Connected, fx)
	}
}

// decideByPop is called before a consumer takes a job from an undecided list. GETJOB names no end, and decides nothing.
func (s *Shard) decideByPop(now unit.Millis, q *queues.Queue, side model.Side, fx *model.Effects) {
	if side.IsValid() {
		s.Queues.DecideDirection(q, side.Opposite(), fx)
		s.announceTurn(now, q, fx)
	}
}

// beginAnew is called before a job is added to a list that is served here and has an expiry. The node may have resigned since
// the command began.
func (s *Shard) beginAnew(now unit.Millis, q *queues.Queue, fx *model.Effects) {
	if !q.HasQueuedJobs() {
		s.changeExpiry(now, q, 0, fx)
	}
}

// changeExpiry sets the time of a list that has a job, and tells the other nodes.
func (s *Shard) changeExpiry(now unit.Millis, q *queues.Queue, at unit.Millis, fx *model.Effects) {
	if at == q.ExpiresAt() {
		return
	}
	if q.HasPassedExpiry() {
		s.Queues.SetNextExpiry(q, at)
		return
	}
	s.Queues.StampExpiry(now, q, at, fx)
	s.sendList(now, q, jobid.ID{}, s.Table.View().Connected, fx)
}

// sendList tells nodes about a list. element is the id of a job that they must have, or zeros. The message waits for the
// AOF, so that it does not overtake the announcement of a job that was moved to the list.
func (s *Shard) sendList(now unit.Millis, q *queues.Queue, element jobid.ID, to nodeset.Set, fx *model.Effects) {
	s.sendAfterAOF(to.And(s.Table.View().Connected).Minus(s.uninformedOfExpiry(q.Name())), listMessage(now, q, element), fx)
}

func listMessage(now unit.Millis, q *queues.Queue, element jobid.ID) *wire.List {
	m := &wire.List{Queue: []byte(q.Name()), Tail: uint8(q.Tail()), Phase: q.Phase(), Sent: uint32(now), Element: element}
	m.Expires = min(q.StoredExpiry(), model.MaxTime-1)
	m.Stamp = q.ExpiryStamp()
	return m
}

// sendExpiryAfter is called after a job was sent to nodes, which may have had none of its list. The leader must also hear of a
// PERSIST that it has missed, and every holder needs the stamp of an import. The phase of a list travels the same way.
func (s *Shard) sendExpiryAfter(now unit.Millis, h jobid.Handle, to nodeset.Set, fx *model.Effects) {
	j := s.Table.Slot(h)
	q := s.Queues.JobQueue(j)
	if !q.HasExpiry() && !q.IsProvisional() {
		return
	}
	if toLeader := to.Len() == 1 && s.Queues.Follows(to.At(0)); toLeader || q.StoredExpiry() != 0 || q.IsProvisional() || s.Table.IsImported(h) {
		s.sendList(now, q, *j.ID(), to, fx)
	}
}

// resendExpiries goes on with telling nodes with a new link the times that they may have missed. It returns the number of
// the queue to go on with, -1 at the end.
func (s *Shard) resendExpiries(now unit.Millis, to nodeset.Set, from int, fx *model.Effects) int {
	if !s.Table.View().Role.Decides() {
		return -1
	}
	return s.walkQueues(from, fx, func(q *queues.Queue) {
		if q.HasExpiry() {
			s.sendList(now, q, jobid.ID{}, to, fx)
		}
	})
}

// onList takes over what another node knows about a list. A follower believes its leader, whatever the stamps say: it may
// still have one of an earlier life of the list, which the leader has forgotten.
//
// Invariant: an expiry time is kept only while this node has a job of the list, and only the leader can lower its stamp.
func (s *Shard) onList(now unit.Millis, from nodeset.Node, m *wire.List, fx *model.Effects) {
	s.noteRenewal(from, m)
	s.Queues.MergeList(now, from, m, fx)
}
