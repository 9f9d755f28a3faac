package protocol

import (
	"slices"

	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
)

// The jobs of a list are queued at the leader. A queue is a list while a node has jobs of it whose kind the leader serves,
// or has a mark for it.
// A queue with a limiter counts as one, too. It needs no mark, because all nodes know its rules.
//
// Before the leader changes a list, it must have the jobs that ADDJOB has queued at other nodes. So it asks all
// followers to hand them over, and to mark the queue. They send commands for a marked queue to the leader, and pass on any
// job that enters it nevertheless. A mark expires, so a queue that no list command changes any more is leaderless again. The
// leader relies on it for less than half of that time. Reads mark nothing; see queries.go.

// Yield is called when the leader asks for a queue. With keep, it marks the queue. It begins to pass the queued jobs on
// and to share the others, and reports whether the leader has all that it can get.
func (s *Shard) Yield(now int64, name []byte, keep bool, fx *model.Effects) (done bool) {
	q := s.Lookup(name)
	if planted.Is(planted.NoYield) {
		return true
	}
	s.MarkForLeader(now, name, keep)
	if q == nil {
		return true
	}
	s.sharePause(now, q, fx)
	if !s.View().Role.Leads() {
		if q.Waiters() == 0 {
			s.cancelRequest(q, fx)
		}
		shares := s.mayPass(now) && !s.share(q)
		if s.hasMisplaced(q) {
			s.passToLeader(now, q, fx)
		}
		passes := s.hasMisplaced(q) && now >= s.passAt
		offers := q.HasQueuedJobs() && s.AwaitsOffer(q)
		if shares || passes || offers {
			return false
		}
	}
	return !s.isTakingOver(q)
}

// isTakingOver reports whether this node may be about to queue jobs of a node that is gone.
func (s *Shard) isTakingOver(q *queues.Queue) bool {
	asked := func(job askedJob) bool {
		return s.isAt(job.ownerlessJob, table.AskedAll) && s.Slot(job.h).Queue() == q.Num()
	}
	return s.takeover.byQueue[q.Num()] != nil || slices.ContainsFunc(s.takeover.questions, asked)
}

// hasMisplaced reports whether a list has jobs in its queue here that no offer will take. The node must not be the leader.
func (s *Shard) hasMisplaced(q *queues.Queue) bool {
	return q.HasQueuedJobs() && s.UsedAsList(q) && !s.AwaitsOffer(q)
}

// passBytes is how many bytes of messages a change may have before it passes no further job to the leader, and no further
// key to its keepers.
const passBytes = 16 << 10

// passToLeader hands some jobs of a list over to the leader. PassMisplaced goes on with the rest. It gives none while much waits
// for the link: if that overflows, the jobs on their way are lost or in no queue.
func (s *Shard) passToLeader(now int64, q *queues.Queue, fx *model.Effects) {
	s.sharePause(now, q, fx)
	if s.mayPass(now) && !s.isBacklogged(s.View().Leader) {
		for n := 0; n < MaxGiven && q.Len() > 0 && len(fx.Outbox.Buf) < passBytes; n++ {
			s.handOverFirst(now, q, s.View().Leader, fx)
		}
	}
	s.noteMisplaced(q)
}

// mayPass reports whether the leader takes jobs now. A leader that is about to stop may not be able to refuse them any
// more. If this node is about to stop, see canServe. A former leader keeps its lists until its offer, because commands may still run on them.
func (s *Shard) mayPass(now int64) bool {
	v := s.View()
	if v.Role == model.Joining && s.ListsAreHere() {
		return false
	}
	linked, stopping := v.Responsive().Has(v.Leader), v.Ending || v.LeaderEnds
	return s.Follows(v.Leader) && now >= s.passAt && linked && !stopping && !planted.Is(planted.KeptMisplaced)
}

func (s *Shard) noteMisplaced(q *queues.Queue) {
	if s.hasMisplaced(q) && q.BeginPassing() {
		s.misplaced = append(s.misplaced, q)
	}
}

// PassMisplaced hands some jobs over that are queued here and belong at the leader, or shares others. more says that it can go on
// when the link has room.
func (s *Shard) PassMisplaced(now int64, fx *model.Effects) (more bool) {
	if !s.HasMisplaced() || !s.mayPass(now) {
		return false
	}
	if len(s.misplaced) == 0 {
		s.shareSome(now, fx)
		return s.HasMisplaced()
	}
	q := s.misplaced[0]
	s.misplaced[0], s.misplaced = nil, s.misplaced[1:]
	q.EndPassing()
	if s.hasMisplaced(q) {
		s.passToLeader(now, q, fx)
	}
	return s.HasMisplaced()
}

// HasMisplaced reports whether PassMisplaced may have something to do.
func (s *Shard) HasMisplaced() bool { return len(s.misplaced) > 0 || s.sharing.isDue() }

// AwaitsSlowLeader reports whether misplaced jobs wait here because the leader's link is up, but does not answer in time.
func (s *Shard) AwaitsSlowLeader() bool {
	v := s.View()
	return s.HasMisplaced() && v.Connected.Minus(v.Responsive()).Has(v.Leader)
}

// sweepList drops a list's mark when that has run out, shares its pause, and notes jobs that belong at the leader.
func (s *Shard) sweepList(now int64, q *queues.Queue, fx *model.Effects) {
	s.ExpireMark(now, q)
	s.sharePause(now, q, fx)
	if s.passesOn {
		s.noteMisplaced(q)
	}
}

// needsNoRequest reports whether a queue without jobs need not ask other nodes for some. The leader gets them anyway, and
// gives them only to consumers that wait.
func (s *Shard) needsNoRequest(now int64, q *queues.Queue) bool {
	if s.View().Role.Leads() {
		return q.Limited() || s.HasAllJobs(now, q)
	}
	return q.Waiters() == 0 && s.UsedAsList(q)
}

// pickSuccessors returns up to n nodes for the copies of a job that the leader serves: the leader, or those that would succeed it. If
// there are zones, each is in another one.
func (s *Shard) pickSuccessors(n int) (out nodeset.Set) {
	able := s.View().Available().Minus(s.View().Full).Minus(s.refusers)
	nodes := s.View().Successors
	if s.Follows(s.View().Leader) {
		nodes = []uint16{s.View().Leader}
	}
	for _, node := range nodes {
		if len(s.View().Zones) > 0 {
			able = s.View().Zones.Apart(able, out.With(nodeset.Self))
		}
		if out.Len() < n && able.Has(node) {
			out = out.With(node)
		}
	}
	return out
}

// isBacklogged reports whether so much waits for the link to a node that no job should follow now.
func (s *Shard) isBacklogged(node uint16) bool {
	return s.Limits().Backlogged != nil && s.Limits().Backlogged(node)
}
