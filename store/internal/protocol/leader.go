package protocol

import (
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// The jobs of a list are queued at the leader. A queue is a list while a node has jobs of it whose kind the leader serves,
// or has a mark for it.
// A queue with a limiter counts as one, too. It needs no mark, because all nodes know its rules.
// leader_passing.go brings them there.

// sweepList drops a list's mark when that has run out, shares its pause, and notes jobs that belong at the leader.
func (s *Shard) sweepList(now unit.Millis, q *queues.Queue, fx *model.Effects) {
	s.Queues.ExpireMark(now, q)
	s.sharePause(now, q, fx)
	if s.Gathering.passesOn() {
		s.Passing.noteMisplaced(q)
	}
}

// needsNoRequest reports whether a queue without jobs need not ask other nodes for some. The leader gets them anyway, and
// gives them only to consumers that wait.
func (s *Shard) needsNoRequest(now unit.Millis, q *queues.Queue) bool {
	if s.Table.View().Role.Leads() {
		return q.Limited() || s.Queues.HasAllJobs(now, q)
	}
	return q.Waiters() == 0 && s.Queues.UsedAsList(q)
}

// pickSuccessors returns up to n nodes for the copies of a job that the leader serves: the leader, or those that would succeed it. If
// there are zones, each is in another one.
func (s *Shard) pickSuccessors(n int) (out nodeset.Set) {
	able := s.Table.View().Available().Minus(s.Table.View().Full).Minus(s.refusers)
	nodes := s.Table.View().Successors
	if s.Queues.Follows(s.Table.View().Leader) {
		nodes = []nodeset.Node{s.Table.View().Leader}
	}
	for _, node := range nodes {
		if len(s.Table.View().Zones) > 0 {
			able = s.Table.View().Zones.Apart(able, out.With(nodeset.Self))
		}
		if out.Len() < n && able.Has(node) {
			out = out.With(node)
		}
	}
	return out
}

// isBacklogged reports whether so much waits for the link to a node that no job should follow now.
func (s *Shard) isBacklogged(node nodeset.Node) bool {
	return s.Table.Limits().Backlogged != nil && s.Table.Limits().Backlogged(node)
}

// isGathered reports whether a job changes its node by gathering.
func (s *Shard) isGathered(h jobid.Handle) bool {
	j := s.Table.Slot(h)
	return s.Table.View().Role != model.Standalone && j.LeaderServes() && j.Retry() > 0 && !j.HasDelay()
}
