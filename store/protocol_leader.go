package store

import (
	"slices"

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
// leader relies on it for less than half of that time. Reads mark nothing; see shard_survey.go.

// Yield is called when the leader asks for a queue. With keep, it marks the queue. It begins to pass the queued jobs on
// and to share the others, and reports whether the leader has all that it can get.
func (s *protocol) Yield(now int64, name []byte, keep bool, fx *Effects) (done bool) {
	q := s.lookup(name)
	lacksMark := keep && s.markOf(name) == nil
	switch {
	case planted.Is(planted.NoYield):
		return true
	case s.view.Role.leads() && !lacksMark:
	case keep: // also at the leader, which must not give away the jobs that arrive
		s.setMark(name, &mark{until: now + markLasts, leaders: s.markOf(name).knownTo().With(s.view.Leader)})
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
		shares := s.mayPass(now) && !s.share(q)
		if s.hasMisplaced(q) {
			s.passToLeader(now, q, fx)
		}
		passes := s.hasMisplaced(q) && now >= s.passAt
		if shares || passes {
			return false
		}
	}
	return !s.isTakingOver(q)
}

// MayHaveJobsInTransit reports whether jobs of a queue may be in no node's queue just now. They wait for their copies here, or this
// node has given them away: a moment ago, or because it is about to stop.
func (s *protocol) MayHaveJobsInTransit(now int64, name []byte) bool {
	q := s.lookup(name)
	return q != nil && (q.counts.Jobs[ClassWaiting] > 0 || s.view.Ending || q.gaveLately(now))
}

func (q *queue) gaveLately(now int64) bool { return now < q.leftAt+transitTime }

// isTakingOver reports whether this node may be about to queue jobs of a node that is gone.
func (s *protocol) isTakingOver(q *queue) bool {
	asked := func(job askedJob) bool {
		return s.isAt(job.ownerlessJob, askedAll) && s.slots.get(job.h).queue == q.num
	}
	return s.takeover.byQueue[q.num] != nil || slices.ContainsFunc(s.takeover.questions, asked)
}

// hasMisplaced reports whether a list has jobs in its queue here. The node must not be the leader.
func (s *protocol) hasMisplaced(q *queue) bool { return q.live && q.jobs.Len() > 0 && s.isList(q) }

// passBytes is how many bytes of messages a change may have before it passes no further job to the leader, and no further
// key to its keepers.
const passBytes = 16 << 10

// passToLeader hands some jobs of a list over to the leader. PassMisplaced goes on with the rest. It gives none while much waits
// for the link: if that overflows, the jobs on their way are lost or in no queue.
func (s *protocol) passToLeader(now int64, q *queue, fx *Effects) {
	s.sharePause(now, q, fx)
	if s.mayPass(now) && !s.isBacklogged(s.view.Leader) {
		for n := 0; n < MostGiven && q.jobs.Len() > 0 && len(fx.Outbox.Buf) < passBytes; n++ {
			s.handOverFirst(now, q, s.view.Leader, fx)
		}
	}
	s.noteMisplaced(q)
}

// mayPass reports whether the leader takes jobs now. A leader that is about to stop may not be able to refuse them any
// more. If this node is about to stop, see canServe. A former leader keeps its lists until its offer, because commands may still run on them.
func (s *protocol) mayPass(now int64) bool {
	v := s.view
	if v.Role == Joining && s.changes.listsHere {
		return false
	}
	linked, stopping := v.responsive().Has(v.Leader), v.Ending || v.LeaderEnds
	return s.follows(v.Leader) && now >= s.passAt && linked && !stopping && !planted.Is(planted.KeptMisplaced)
}

func (s *protocol) noteMisplaced(q *queue) {
	if !q.list.misplaced && s.hasMisplaced(q) {
		q.list.misplaced, s.misplaced = true, append(s.misplaced, q)
	}
}

// PassMisplaced hands some jobs over that are queued here and belong at the leader, or shares others. more says that it can go on
// when the link has room.
func (s *protocol) PassMisplaced(now int64, fx *Effects) (more bool) {
	if !s.HasMisplaced() || !s.mayPass(now) {
		return false
	}
	if len(s.misplaced) == 0 {
		s.shareSome(now, fx)
		return s.HasMisplaced()
	}
	q := s.misplaced[0]
	s.misplaced[0], s.misplaced, q.list.misplaced = nil, s.misplaced[1:], false
	if s.hasMisplaced(q) {
		s.passToLeader(now, q, fx)
	}
	return s.HasMisplaced()
}

// HasMisplaced reports whether PassMisplaced may have something to do.
func (s *protocol) HasMisplaced() bool { return len(s.misplaced) > 0 || s.sharing.isDue() }

// AwaitsSlowLeader reports whether misplaced jobs wait here because the leader's link is up, but does not answer in time.
func (s *protocol) AwaitsSlowLeader() bool {
	v := s.view
	return s.HasMisplaced() && v.Current.Minus(v.responsive()).Has(v.Leader)
}

// sweepList is the part of Sweep for lists.
func (s *protocol) sweepList(now int64, q *queue, fx *Effects) {
	if m := q.list.mark; m != nil && now >= m.until {
		q.list.mark = nil
		q.list.unshared = q.list.unshared || !s.isList(q) // the leader may drop its copies now
	}
	if s.sharePause(now, q, fx); s.passesOn {
		s.noteMisplaced(q)
	}
}

// needsNoRequest reports whether a queue without jobs need not ask other nodes for some. The leader gets them anyway, and
// gives them only to consumers that wait.
func (s *protocol) needsNoRequest(now int64, q *queue) bool {
	if s.view.Role.leads() {
		return q.limiter != nil || s.trusts(now, q.list.mark)
	}
	return q.waiters.len == 0 && s.isList(q)
}

// pickSuccessors returns up to n nodes for the copies of a job that the leader serves: the leader, or those that would succeed it. If
// there are zones, each is in another one.
func (s *protocol) pickSuccessors(n int) (out nodeset.Set) {
	able := s.view.Linked.Minus(s.view.Full).Minus(s.refusers)
	nodes := s.view.Successors
	if s.follows(s.view.Leader) {
		nodes = []uint16{s.view.Leader}
	}
	for _, node := range nodes {
		if len(s.view.Zones) > 0 {
			able = s.view.Zones.apart(able, out.With(nodeset.Self))
		}
		if out.Len() < n && able.Has(node) {
			out = out.With(node)
		}
	}
	return out
}

// isBacklogged reports whether so much waits for the link to a node that no job should follow now.
func (s *protocol) isBacklogged(node uint16) bool {
	return s.limits.Backlogged != nil && s.limits.Backlogged(node)
}
