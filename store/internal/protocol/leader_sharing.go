package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// When the leader asks for a queue, a follower hands over its queued jobs. It also shares all others: the leader gets a copy of each
// delayed, leased or dead job, so it can count and kick them. Such jobs keep their owner.
//
// A queue has no index of these jobs. So one walk through the shard serves all queues that the leader has asked for meanwhile, and
// each queue remembers that it needs no further one.

// sharingBatch is how many jobs one step of the walk looks at.
const sharingBatch = 4096

// sharingWalk looks for the jobs that the leader lacks.
type sharingWalk struct {
	queues, next []*queues.Queue // of this walk, and of the one after it
	cursor       model.Cursor
}

func (w *sharingWalk) isDue() bool { return len(w.queues)+len(w.next) > 0 }

// share begins to share the jobs of a queue, and reports whether that is done. Passing.Step goes on.
func (p *Passing) share(q *queues.Queue) (done bool) {
	if q.BeginSharing() {
		p.sharing.next = append(p.sharing.next, q)
	}
	return !q.IsSharing()
}

// shareSome takes a step of the walk.
func (p *Passing) shareSome(now unit.Millis, fx *model.Effects) {
	s := p.shard
	w := &p.sharing
	if len(w.queues) == 0 {
		*w = sharingWalk{queues: w.next}
	}
	shared := 0
	for h := range s.Table.Walk(w.cursor.For(sharingBatch)) {
		if s.Queues.JobQueue(s.Table.Slot(h)).IsSharing() && p.shareJob(now, h, fx) {
			shared++
		}
		if shared >= model.MaxGiven || len(fx.Outbox.Buf) >= passBytes {
			break
		}
	}
	if w.cursor.Done() {
		for _, q := range w.queues {
			q.EndSharing()
		}
		w.queues = nil
	}
}

// shareJob sends the leader a copy of a job if it needs one from this node, and reports whether it did. A holder leaves that to an
// owner that answers.
func (p *Passing) shareJob(now unit.Millis, h jobid.Handle, fx *model.Effects) bool {
	s := p.shard
	j := s.Table.Slot(h)
	leader := s.Table.View().Leader
	switch {
	case j.State() == jobstate.Queued, j.State() == jobstate.CopyQueued, j.State() == jobstate.Acked, s.Table.Holders(h).Has(leader):
		return false
	case !j.IsOwn() && s.answers(s.Table.Copies(h).Owner()), !s.shareWithLeader(h, fx):
		return false
	}
	s.copyToLeader(now, h, fx)
	if j.Retry() == 0 {
		s.Queues.JobQueue(j).NoteGiven(now) // the answer waits for jobs in transit
	} else {
		s.reportBusy(now, h, nodeset.Of(leader), fx)
	}
	return true
}

// leaderHolds reports whether the leader needs a copy of a job in every state: it serves its queue, or must find it by its number.
func (s *Shard) leaderHolds(h jobid.Handle) bool {
	j := s.Table.Slot(h)
	return j.LeaderServes() || s.Queues.UsedAsList(s.Queues.JobQueue(j)) || s.Table.History(h) != nil
}

// reportBusy tells the leader why it must not queue its copy of an element, and reports whether there is a reason.
func (s *Shard) reportBusy(now unit.Millis, h jobid.Handle, leader nodeset.Set, fx *model.Effects) bool {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	s.offerRevision(h, leader, fx)
	mayKnowMore := s.Table.TokenOf(*j.ID()) != 0 || s.Table.Generation(h) > 0 || j.LeaderServes() && s.Table.HasChanged(h)
	if mayKnowMore && leader.In(s.Table.Holders(h)) {
		s.sendUpdate(h, leader, fx)
		if j.State() == jobstate.CopyQueued && s.isAnnouncedElsewhere(now, c) { // the leader may have heard of a lease, but not of its end
			s.relayLocation(now, h, leader, fx)
		}
	}
	switch {
	case j.State() == jobstate.Queued:
		return false
	case c == nil:
	case j.IsBusy(now):
		d := s.decision(now, h)
		d.Reassert(c.Number(), leader)
		s.carryOut(h, &d, fx)
	case c.Location() == ownership.OnLease && s.isAnnouncedElsewhere(now, c):
		s.relayLocation(now, h, leader, fx)
	default:
		return !s.isGathered(h) || !s.Table.IsStandby(h) || j.MayBeLeased()
	}
	return true
}

// isAnnouncedElsewhere reports whether a valid announcement names another owner than this node or its leader.
func (s *Shard) isAnnouncedElsewhere(now unit.Millis, c *table.Copies) bool {
	return c.IsElsewhere(now) && c.Owner() != s.Table.View().Leader
}

// shareWithLeader makes the leader a holder of a job that it must not queue, and reports whether to offer the job.
func (s *Shard) shareWithLeader(h jobid.Handle, fx *model.Effects) bool {
	leader := s.Table.View().Leader
	staysHere := s.Table.Slot(h).Retry() == 0 && !s.movesToLeader(h)
	if staysHere || s.Table.IsExternal(h) {
		return false
	}
	var newHolder bool
	s.Queues.Reschedule(h, func() { newHolder = s.Queues.SetHolders(h, s.Table.Holders(h).With(leader)) })
	if newHolder {
		s.Table.JournalStateAndHolders(h, table.NotAwaited, fx)
	}
	return true
}

// copyToLeader sends the leader a job after shareWithLeader or Gathering.leaveToLeader.
func (s *Shard) copyToLeader(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	switch leader := s.Table.View().Leader; {
	case !s.Table.Holders(h).Has(leader):
	case s.movesToLeader(h):
		s.moveToLeader(now, h, fx)
	case s.Table.Slot(h).Retry() > 0:
		if !s.leaderHolds(h) { // no longer, so this is an ordinary copy, which is not repeated while its answer is pending
			s.Queues.SetPending(h, s.Table.Pending(h).With(leader))
		}
		s.Table.Copies(h).NoteGiven(leader)
		s.sendCopy(now, h, nodeset.Of(leader), fx)
	}
}

// movesToLeader reports whether this node has an at-most-once job outside its queue, which the leader must count.
func (s *Shard) movesToLeader(h jobid.Handle) bool {
	j := s.Table.Slot(h)
	v := s.Table.View()
	if j.Retry() > 0 || !s.Queues.UsedAsList(s.Queues.JobQueue(j)) || !s.Queues.Follows(v.Leader) || v.IsLeaving() || v.LeaderEnds {
		return false
	}
	return j.State() == jobstate.Dead || j.IsActive() && !s.Table.HandedOver(h)
}

// moveToLeader sends the leader a copy of such a job. Leaving.completeDrain goes on.
func (s *Shard) moveToLeader(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	c := s.Table.Copies(h)
	leader := s.Table.View().Leader
	s.Queues.Reschedule(h, func() { c.StartDrain(now + drainWait) })
	s.Queues.SetPending(h, s.Table.Pending(h).With(leader))
	c.NoteGiven(leader)
	s.sendCopy(now, h, nodeset.Of(leader), fx)
}

// inheritUnqueued is called when another node has left a job to some holders, among them this node. If that is a delivered or dequeued
// at-most-once job, this node owns it now.
func (s *Shard) inheritUnqueued(h jobid.Handle, holders nodeset.Set, fx *model.Effects) {
	switch c := s.Table.Copies(h); {
	case !s.Table.HandedOver(h):
		return
	case s.Table.Slot(h).State() == jobstate.CopySpent:
		s.Queues.Reschedule(h, func() {
			s.Table.BecomeSpent(h, s.Table.Slot(h))
			c.Schedule(0)
			c.OnInherited(ownership.OnLease)
		})
	case c.Handovers() == 0 && holders.Len() == 1:
		s.takeBack(h)
		s.Queues.Reschedule(h, func() { c.OnInherited(ownership.Unknown) })
	default:
		return
	}
	s.Table.JournalStateAndHolders(h, table.NotAwaited, fx)
}
