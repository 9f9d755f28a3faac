package protocol

import (
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// A new leader must have every element of a queue before it serves that queue. So it gathers them, and does the same whenever a node
// comes or goes:
//
//  1. Each follower takes its elements out of its queues, and offers the ids of all that it holds (Offer). It also names
//     those that are finished, or that consumers have.
//  2. The leader asks for copies of those that it does not know (Wanted, SendWanted).
//  3. When all have answered, it queues each element that no consumer has (Claim).
//
// This sends 24 bytes for each element instead of a question and an announcement. It covers a crash, a handover, the end of
// a partition and an upgrade. Jobs that ADDJOB has added take the usual ways: a takeover, and then a handover. Under limits,
// a new leader claims those of a node that has failed.
//
// The leader also gets a copy of every other job of a queue that it serves, and hears of all leases. An at-most-once job has no copies,
// so it moves to the leader, in the same way as from a node that leaves.
//
// With a backlog, these steps are repeated in stages, small queues first; see queues/stages.go.

// leaderHolds reports whether the leader needs a copy of a job in every state: it serves its queue, or must find it by its number.
func (s *Shard) leaderHolds(h uint32) bool {
	j := s.Slot(h)
	return j.LeaderServes() || s.UsedAsList(s.JobQueue(j)) || s.History(h) != nil
}

// isGathered reports whether a job changes its node by gathering.
func (s *Shard) isGathered(h uint32) bool {
	j := s.Slot(h)
	return s.View().Role != model.Standalone && j.LeaderServes() && j.Retry() > 0 && !j.HasDelay()
}

// Offer goes on with the answer to a question of the leader. It visits up to n jobs from position pos on (0 at first), and
// returns the position to continue from, -1 at the end, and ids with those to offer. PassMisplaced must follow the last call.
//
// Invariant: an element that is offered for the leader's queue is in no queue here. The leader may claim it long after the offer,
// so one that returns to its queue meanwhile is passed on.
func (s *Shard) Offer(now, pos int64, n int, question *wire.Gather, ids []jobid.ID, fx *model.Effects) (int64, []jobid.ID) {
	s.SetListsHere(false)
	if pos == 0 && question.Stage.IsFirst() {
		s.ResetSharing()
		s.SetUnoffered(question.Stage.Later)
	}
	hasNothing := pos == 0 && !s.HasLists() && !s.AnyHasExpiry()
	if hasNothing || !s.Follows(s.View().Leader) || planted.Is(planted.NoGather) {
		s.endOffer(question.Stage)
		s.passesOn = s.Follows(s.View().Leader)
		return -1, ids
	}
	leader := nodeset.Of(s.View().Leader)
	next := s.WalkStage(question.Stage, pos, n, func(h uint32) {
		if s.deleteIfDetached(now, h, fx) && !s.InUse(h) { // its Removal has stalled
			return
		}
		j := s.Slot(h)
		q := s.JobQueue(j)
		if q.HasExpiry() && j.State() != table.StateAcked {
			s.offerList(now, q, j, question, fx)
		}
		unclaimed := question.LacksKinds && !j.IsEndless()
		switch {
		case j.State() == table.StateQueued && (unclaimed || s.needsHandover(h)):
			s.noteMisplaced(q)
		case !s.leaderHolds(h):
		case j.State() == table.StateAcked:
			s.notePastElement(now, j.ID())
			if question.Step == wire.AskAgain || !leader.In(s.Confirmed(h)) {
				s.sendAcked(now, h, leader, fx)
			}
		case s.reportBusy(now, h, leader, fx), unclaimed:
			c := s.Copies(h)
			leaderHasIt := j.Retry() > 0 && question.Step == wire.AskMisplaced && c != nil && leader.Has(c.Node())
			if !leaderHasIt && s.shareWithLeader(h, fx) {
				ids = append(ids, *j.ID())
			}
		case j.State() == table.StateQueued || question.Step == wire.AskAll || !s.Copies(h).QueuedAt(s.View().Leader):
			s.leaveToLeader(now, h, fx)
			ids = append(ids, *j.ID())
			if q.Total() > 1 {
				s.offerList(now, q, j, question, fx)
			}
		}
	})
	if next < 0 {
		s.endOffer(question.Stage)
	}
	return next, ids
}

// endOffer lets the jobs of a stage that are still queued here go to the leader one by one, and those that are queued later.
func (s *Shard) endOffer(stage wire.Stage) {
	s.passesOn = true
	s.SetUnoffered(stage.Later)
	if stage.IsFirst() || !s.Follows(s.View().Leader) {
		return
	}
	for q := range s.AllQueues {
		s.noteMisplaced(q)
	}
}

// NoteLeaderRules is called before an offer, with the latest Rules.Revision. The leader gathers whenever queues get limits, so it knows
// these rules. One of version 0.4 does not count, because it would keep such jobs queued after a freeze.
func (s *Shard) NoteLeaderRules(leader uint16, question *wire.Gather, revision uint64) {
	if s.leaderRules == nil {
		s.leaderRules = map[uint16]uint64{}
	}
	if question.LacksKinds {
		delete(s.leaderRules, leader)
	} else {
		s.leaderRules[leader] = revision
	}
}

// offerList tells the leader about the list of a job, once in each round.
func (s *Shard) offerList(now int64, q *queues.Queue, j *table.Slot, question *wire.Gather, fx *model.Effects) {
	if q.OfferOnce(question.Round) {
		s.sendList(now, q, *j.ID(), nodeset.Of(s.View().Leader), fx)
	}
}

// reportBusy tells the leader why it must not queue its copy of an element, and reports whether there is a reason.
func (s *Shard) reportBusy(now int64, h uint32, leader nodeset.Set, fx *model.Effects) bool {
	j, c := s.Slot(h), s.Copies(h)
	s.offerRevision(h, leader, fx)
	mayKnowMore := s.TokenOf(*j.ID()) != 0 || s.Generation(h) > 0 || j.LeaderServes() && s.HasChanged(h)
	if mayKnowMore && leader.In(s.Holders(h)) {
		s.sendUpdate(h, leader, fx)
		if j.State() == table.CopyQueued && s.isAnnouncedElsewhere(now, c) { // the leader may have heard of a lease, but not of its end
			s.forwardLocation(now, h, c, leader, fx)
		}
	}
	switch {
	case j.State() == table.StateQueued:
		return false
	case c == nil:
	case j.IsBusy(now):
		s.reannounceLease(now, h, c.Number(), leader, fx)
	case c.Location() == table.LocationLeased && s.isAnnouncedElsewhere(now, c):
		s.forwardLocation(now, h, c, leader, fx)
	default:
		return !s.isGathered(h) || !s.IsStandby(h) || j.MayBeLeased()
	}
	return true
}

// isAnnouncedElsewhere reports whether a valid announcement names another owner than this node or its leader.
func (s *Shard) isAnnouncedElsewhere(now int64, c *table.Copies) bool {
	return c.Location() != table.LocationUnknown && c.Node() != nodeset.Self && c.Node() != s.View().Leader && c.Until() > now
}

// shareWithLeader makes the leader a holder of a job that it must not queue, and reports whether to offer the job.
func (s *Shard) shareWithLeader(h uint32, fx *model.Effects) bool {
	leader := s.View().Leader
	staysHere := s.Slot(h).Retry() == 0 && !s.movesToLeader(h)
	if staysHere || s.IsExternal(h) {
		return false
	}
	var newHolder bool
	s.Reschedule(h, func() { newHolder = s.SetHolders(h, s.Holders(h).With(leader)) })
	if newHolder {
		s.JournalStateAndHolders(h, false, fx)
	}
	return true
}

// movesToLeader reports whether this node has an at-most-once job outside its queue, which the leader must count.
func (s *Shard) movesToLeader(h uint32) bool {
	j, v := s.Slot(h), s.View()
	if j.Retry() > 0 || !s.UsedAsList(s.JobQueue(j)) || !s.Follows(v.Leader) || v.Leaving || v.LeaderEnds {
		return false
	}
	return j.State() == table.StateDead || j.IsActive() && !s.HandedOver(h)
}

// moveToLeader sends the leader a copy of such a job. completeDrain goes on.
func (s *Shard) moveToLeader(now int64, h uint32, fx *model.Effects) {
	c, leader := s.Copies(h), s.View().Leader
	s.Reschedule(h, func() { c.StartDrain(now + drainWait) })
	s.SetPending(h, s.Pending(h).With(leader))
	c.NoteGiven(leader)
	s.sendCopy(now, h, nodeset.Of(leader), fx)
}

// inheritUnqueued is called when another node has left a job to some holders, among them this node. If that is a delivered or dequeued
// at-most-once job, this node owns it now.
func (s *Shard) inheritUnqueued(h uint32, holders nodeset.Set, fx *model.Effects) {
	switch c := s.Copies(h); {
	case !s.HandedOver(h):
		return
	case s.Slot(h).State() == table.CopySpent:
		s.Reschedule(h, func() {
			s.BecomeSpent(h, s.Slot(h))
			c.Schedule(0)
			c.SetOwn(table.LocationLeased)
		})
	case c.Handovers() == 0 && holders.Len() == 1:
		s.takeBack(h)
		s.Reschedule(h, func() { c.SetOwn(table.LocationUnknown) })
	default:
		return
	}
	s.JournalStateAndHolders(h, false, fx)
}

// leaveToLeader notes that an element waits at the leader from now on.
func (s *Shard) leaveToLeader(now int64, h uint32, fx *model.Effects) {
	j, leader := s.Slot(h), s.View().Leader
	queued := j.State() == table.StateQueued
	if queued {
		s.TakeFromQueue(now, h, j)
	}
	var newHolder bool
	s.Reschedule(h, func() {
		c := s.AddCopies(h)
		newHolder = s.SetHolders(h, s.Holders(h).With(leader))
		queued = queued || j.State() == table.StateLocating
		c.ForgetStandby()
		j.BecomeCopy(table.CopyQueued, now+j.RetryMillis())
		c.NoteLocation(table.LocationQueued, leader, j.Due())
		c.Unmark(table.FlagUnlocated)
		c.Mark(table.FlagUnclaimed)
	})
	switch {
	case newHolder:
		s.JournalStateAndHolders(h, false, fx)
	case queued:
		s.JournalState(h, false, fx)
	}
}

// Wanted is called at the leader with ids that a follower offers. It appends those to wanted that this node lacks, or has with an earlier body.
//
// Invariant: the follower becomes a holder of each job that the leader knows, so it hears of the acknowledgement.
func (s *Shard) Wanted(now int64, from uint16, ids, wanted []jobid.ID, fx *model.Effects) []jobid.ID {
	for i := range ids {
		s.Expect(&ids[i])
	}
	for i := range ids {
		if s.HasRemovals() {
			s.deleteIfExpired(now, s.Handle(&ids[i]), fx)
		}
		switch h := s.Handle(&ids[i]); {
		case h == 0, s.isStale(h):
			wanted = append(wanted, ids[i])
		case s.Slot(h).State() == table.StateAcked:
			s.answerAcked(now, h, nodeset.Of(from), from, fx)
		default:
			s.shareImport(h, from, fx)
			s.AddHolders(h, nodeset.Of(from), fx)
			if s.Slot(h).LeaderServes() && !s.isGathered(h) {
				s.markOwnerless(now, h) // Claim passes it over, but the follower may have left it to this node
			}
		}
	}
	return wanted
}

// SendWanted sends the leader copies of the first few of these elements, and returns of how many. They must be in this shard.
// It writes nothing to the AOF.
func (s *Shard) SendWanted(now int64, ids []jobid.ID, fx *model.Effects) (done int) {
	leader, room := s.View().Leader, bulkBytes
	if s.Follows(leader) {
		room = min(room, max(1, s.links().Room(leader))) // a link that overflows is closed, and the gathering begins again
	}
	for ; done < len(ids) && len(fx.Outbox.Buf) < room; done++ {
		if s.Follows(leader) && s.Lives(&ids[done]) {
			s.copyToLeader(now, s.Handle(&ids[done]), fx)
		}
	}
	return done
}

// copyToLeader sends the leader a job after shareWithLeader or leaveToLeader.
func (s *Shard) copyToLeader(now int64, h uint32, fx *model.Effects) {
	switch leader := s.View().Leader; {
	case !s.Holders(h).Has(leader):
	case s.movesToLeader(h):
		s.moveToLeader(now, h, fx)
	case s.Slot(h).Retry() > 0:
		if !s.leaderHolds(h) { // no longer, so this is an ordinary copy, which is not repeated while its answer is pending
			s.SetPending(h, s.Pending(h).With(leader))
		}
		s.Copies(h).NoteGiven(leader)
		s.sendCopy(now, h, nodeset.Of(leader), fx)
	}
}

// Claim queues the elements of a stage of which the leader only holds a copy. It visits up to n jobs from position pos on (0 at
// first), and returns the position to continue from, -1 at the end. ServeLists must follow the last call.
//
// missing counts the jobs of queues with limits that another node still has. If the leader served now, later jobs would overtake them.
func (s *Shard) Claim(now, pos int64, n int, stage wire.Stage, fx *model.Effects) (next int64, missing int) {
	if !s.HasLeaderJobs() || !s.View().Role.Leads() {
		return -1, 0
	}
	if s.View().Deferred != "" && !stage.IsFirst() { // the elements only change their node, which WATCH must not notice
		defer s.SetListsHere(s.ListsAreHere())
		s.SetListsHere(false)
	}
	next = s.WalkStage(stage, pos, n, func(h uint32) {
		switch j, needed := s.Slot(h), s.isNeededUnderLimits(now, h); {
		case needed && s.isAbandoned(h) && !s.awaitsOwner(h):
			s.Copies(h).Mark(table.FlagUnclaimed)
			s.timeIsUp(now, h, j, fx)
		case needed && s.holdsUpStage(h, stage):
			missing++
		case !j.LeaderServes() || !s.IsStandby(h) || j.State() == table.StateSetAside:
		case !s.isGathered(h) || j.MayBeLeased():
			s.markIfOwnerGone(now, h)
		case s.dropIfExpired(now, h, fx):
		default:
			s.QueueGathered(now, h, j)
			s.JournalState(h, false, fx)
		}
	})
	return next, missing
}

// isNeededUnderLimits reports whether a new leader has only a copy of a job that belongs in a queue with limits. If the owner has failed,
// the leader takes the job without asking its holders. Their offers have named all leases and acknowledgements, and none of them delivers
// from that queue.
func (s *Shard) isNeededUnderLimits(now int64, h uint32) bool {
	j := s.Slot(h)
	switch {
	case !s.JobQueue(j).Limited(), s.isGathered(h), s.RoleFor(s.JobQueue(j)) != model.Elect:
		return false
	case j.State() != table.CopyQueued, !s.IsStandby(h), s.IsRejoining(now), now >= j.Expires(), planted.Is(planted.NoTakeover):
		return false
	}
	return !s.isHeldByPause(h)
}

// holdsUpStage reports whether a stage waits for a needed job. It does not for new ones, because some are always on their way from
// followers. An owner without a link may be restarting or cut off, so only large queues wait for it.
func (s *Shard) holdsUpStage(h uint32, stage wire.Stage) bool {
	isNew := s.FromClusterTime(s.Slot(h).Created()/1e6) > s.View().TookOverAt
	delaysSmallQueues := stage.IsFirst() && s.awaitsOwner(h)
	return !isNew && !delaysSmallQueues
}

// ServeLists gives claimed elements to about n waiting consumers. more says that the caller must call it again.
func (s *Shard) ServeLists(now int64, n int, fx *model.Effects) (more bool) {
	s.SetListsHere(true)
	return s.serveUnserved(now, n, fx)
}

// needsHandover reports whether an offer is not enough for a queued job. If it was delivered before, the leader may know of an old lease.
func (s *Shard) needsHandover(h uint32) bool {
	return !s.isGathered(h) || s.Slot(h).WasDelivered() || planted.Is(planted.KeptMisplaced)
}
