package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Gathering is a shard's part in collecting the elements of lists at a new leader. An element is any job whose kind the leader serves.
// The leader gathers whenever a node comes or goes, so this covers a crash, a handover, the end of a partition and an upgrade. It
// sends 24 bytes for each element, whereas a takeover needs a question and an announcement. server/node/leader drives the steps.
//
// It guarantees:
//
//   - The leader serves a queue only when it has each element that a follower holds. So no later element overtakes it.
//   - An element that a follower has offered is in no queue there, and the leader does not queue one that a consumer has.
//   - Each follower that offers an element becomes its holder, and hears of its end.
//
// The main race is with an element that returns to its queue between the offer and the leader's last step:
//
//	follower                                              leader
//	Offer: takes x out of its queue;  <---------------    GATHER
//	a consumer still has y
//	the ids x and y, and LEASED y  ------------------>    Wanted: it lacks x
//	SendWanted: a copy of x  ------------------------>
//	y comes back. The offer is made, so Passing
//	hands it over  ---------------------------------->    queues y
//	                                                      QueueElements, when all have answered: queues x
//	                                                      Serve
//
// The leader also gets a copy of every other job of a queue that it serves, and hears of all leases (leader_sharing.go). An at-most-once job has
// no copies, so it moves to the leader, in the same way as from a node that leaves. Jobs that ADDJOB has added take the usual ways: a
// takeover, and then a handover. Under limits, QueueElements also takes those of a node that has failed.
//
// With a backlog, these steps are repeated in stages, small queues first; see queues/stages.go.
type Gathering struct {
	shard *Shard

	phase       gatherPhase
	leaderRules map[nodeset.Node]uint64 // for each node that has led: the latest Rules.Revision that it knows
}

// gatherPhase says what becomes of a job that enters a list here.
type gatherPhase uint8

const (
	keepsElements  gatherPhase = iota // it stays: this node leads or is alone, or its offer will take the job
	passesElements                    // it goes to the leader at once: this node has made its offer
)

// passesOn reports whether the jobs that enter a list go to the leader at once.
func (g *Gathering) passesOn() bool { return g.phase == passesElements }

// changeView is called before the table gets another View. An offer counts until the leader changes.
func (g *Gathering) changeView(next *model.View) {
	last := g.shard.Table.View()
	keepsJoining := next.Role == model.Joining && last.Role == model.Joining && next.Leader == last.Leader
	if next.Role == model.Follower {
		g.phase = passesElements
	} else if !keepsJoining {
		g.phase = keepsElements
	}
}

// Offer goes on with the answer to a question of the leader. It appends the jobs to offer to ids. Passing.Step must follow the last
// call.
//
// Invariant: an element that is offered for the leader's queue is in no queue here. The leader may claim it long after the offer, so
// one that returns to its queue meanwhile is passed on.
func (g *Gathering) Offer(now unit.Millis, cursor *model.Cursor, question *wire.Gather, ids []jobid.ID, fx *model.Effects) []jobid.ID {
	s := g.shard
	s.Queues.SetListsHere(false)
	if cursor.AtStart() && question.Stage.IsFirst() {
		s.Queues.ResetSharing()
		s.Queues.SetUnoffered(question.Stage.Later)
	}
	hasNothing := cursor.AtStart() && !s.Queues.HasLists() && !s.Queues.AnyHasExpiry()
	if hasNothing || !s.Queues.Follows(s.Table.View().Leader) || planted.Is(planted.NoGather) {
		g.endOffer(question.Stage)
		if !s.Queues.Follows(s.Table.View().Leader) {
			g.phase = keepsElements
		}
		cursor.Finish()
		return ids
	}
	leader := nodeset.Of(s.Table.View().Leader)
	for h := range s.Queues.WalkStage(question.Stage, cursor) {
		if s.deleteIfDetached(now, h, fx) && !s.Table.InUse(h) { // its Removal has stalled
			continue
		}
		j := s.Table.Slot(h)
		q := s.Queues.JobQueue(j)
		if q.HasExpiry() && j.State() != jobstate.Acked {
			g.offerList(now, q, j, question, fx)
		}
		switch {
		case j.State() == jobstate.Queued && g.needsHandover(h):
			s.Passing.noteMisplaced(q)
		case !s.leaderHolds(h):
		case j.State() == jobstate.Acked:
			s.notePastElement(now, j.ID())
			if question.Step == wire.AskAgain || !leader.In(s.Table.Confirmed(h)) {
				s.sendAcked(now, h, leader, fx)
			}
		case s.reportBusy(now, h, leader, fx):
			c := s.Table.Copies(h)
			leaderHasIt := j.Retry() > 0 && question.Step == wire.AskMisplaced && c != nil && leader.Has(c.Owner())
			if !leaderHasIt && s.shareWithLeader(h, fx) {
				ids = append(ids, *j.ID())
			}
		case j.State() == jobstate.Queued || question.Step == wire.AskAll || !s.Table.Copies(h).QueuedAt(s.Table.View().Leader):
			g.leaveToLeader(now, h, fx)
			ids = append(ids, *j.ID())
			if q.Total() > 1 {
				g.offerList(now, q, j, question, fx)
			}
		}
	}
	if cursor.Done() {
		g.endOffer(question.Stage)
	}
	return ids
}

// endOffer lets the jobs of a stage that are still queued here go to the leader one by one, and those that are queued later.
func (g *Gathering) endOffer(stage wire.Stage) {
	s := g.shard
	g.phase = passesElements
	s.Queues.SetUnoffered(stage.Later)
	if stage.IsFirst() || !s.Queues.Follows(s.Table.View().Leader) {
		return
	}
	for q := range s.Queues.AllQueues {
		s.Passing.noteMisplaced(q)
	}
}

// NoteLeaderRules is called before an offer, with the latest Rules.Revision. The leader gathers whenever queues get limits, so it knows
// these rules.
func (g *Gathering) NoteLeaderRules(leader nodeset.Node, revision uint64) {
	if g.leaderRules == nil {
		g.leaderRules = map[nodeset.Node]uint64{}
	}
	g.leaderRules[leader] = revision
}

// offerList tells the leader about the list of a job, once in each round.
func (g *Gathering) offerList(now unit.Millis, q *queues.Queue, j *table.Slot, question *wire.Gather, fx *model.Effects) {
	s := g.shard
	if q.OfferOnce(question.Round) {
		s.sendList(now, q, *j.ID(), nodeset.Of(s.Table.View().Leader), fx)
	}
}

// leaveToLeader notes that an element waits at the leader from now on.
func (g *Gathering) leaveToLeader(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	s := g.shard
	j := s.Table.Slot(h)
	leader := s.Table.View().Leader
	queued := j.State() == jobstate.Queued || j.State() == jobstate.Locating
	if j.State() == jobstate.Queued {
		s.Queues.TakeFromQueue(now, h, j)
	}
	var newHolder bool
	s.Queues.Reschedule(h, func() {
		s.Table.AddCopies(h)
		newHolder = s.Queues.SetHolders(h, s.Table.Holders(h).With(leader))
	})
	d := s.decision(now, h)
	d.LeaveToLeader()
	s.carryOut(h, &d, fx)
	switch {
	case newHolder:
		s.Table.JournalStateAndHolders(h, table.NotAwaited, fx)
	case queued:
		s.Table.JournalState(h, table.NotAwaited, fx)
	}
}

// Wanted is called at the leader with ids that a follower offers. It appends those to wanted that this node lacks, or has with an earlier body.
//
// Invariant: the follower becomes a holder of each job that the leader knows, so it hears of the acknowledgement.
func (g *Gathering) Wanted(now unit.Millis, from nodeset.Node, ids, wanted []jobid.ID, fx *model.Effects) []jobid.ID {
	s := g.shard
	for i := range ids {
		s.Table.Expect(&ids[i])
	}
	for i := range ids {
		if s.Queues.HasRemovals() {
			s.deleteIfExpired(now, s.Table.Handle(&ids[i]), fx)
		}
		switch h := s.Table.Handle(&ids[i]); {
		case h == 0, s.isOutdated(h):
			wanted = append(wanted, ids[i])
		case s.Table.Slot(h).State() == jobstate.Acked:
			s.answerAcked(now, h, nodeset.Of(from), from, fx)
		default:
			s.shareImport(h, from, fx)
			if s.Queues.AddHolders(h, nodeset.Of(from), fx) {
				s.informAgain(now, h, nodeset.Of(from))
			}
			if s.Table.Slot(h).LeaderServes() && !s.isGathered(h) {
				s.noteOwnerless(now, h) // QueueElements passes it over, but the follower may have left it to this node
			}
		}
	}
	return wanted
}

// SendWanted sends the leader copies of the first few of these elements, and returns of how many. They must be in this shard.
// It writes nothing to the AOF.
func (g *Gathering) SendWanted(now unit.Millis, ids []jobid.ID, fx *model.Effects) (done int) {
	s := g.shard
	leader := s.Table.View().Leader
	room := bulkBytes
	if s.Queues.Follows(leader) {
		room = min(room, max(1, s.links().Room(leader))) // a link that overflows is closed, and the gathering begins again
	}
	for ; done < len(ids) && len(fx.Outbox.Buf) < room; done++ {
		if s.Queues.Follows(leader) && s.Table.Lives(&ids[done]) {
			s.copyToLeader(now, s.Table.Handle(&ids[done]), fx)
		}
	}
	return done
}

// QueueElements queues the elements of a stage of which the leader only holds a copy. Serve must follow the last call.
//
// missing counts the needed jobs that another node still has. If the leader served now, later jobs would overtake them.
func (g *Gathering) QueueElements(now unit.Millis, cursor *model.Cursor, stage wire.Stage, fx *model.Effects) (missing int) {
	s := g.shard
	if !s.Queues.HasLeaderJobs() || !s.Table.View().Role.Leads() {
		cursor.Finish()
		return 0
	}
	if s.Table.View().Deferred != "" && !stage.IsFirst() { // the elements only change their node, which WATCH must not notice
		defer s.Queues.SetListsHere(s.Queues.ListsAreHere())
		s.Queues.SetListsHere(false)
	}
	for h := range s.Queues.WalkStage(stage, cursor) {
		j := s.Table.Slot(h)
		needed := g.isNeeded(now, h)
		if needed && g.takeNeeded(now, h, fx) {
			continue
		}
		switch {
		case needed && g.holdsUpStage(now, h, stage):
			missing++
		case !j.LeaderServes() || !s.Table.IsStandby(h) || j.State() == jobstate.SetAside:
		case !s.isGathered(h) || j.MayBeLeased():
			s.checkOwner(now, h)
		case s.dropIfExpired(now, h, fx):
		default:
			s.Queues.QueueGathered(now, h, j)
			s.Table.JournalState(h, table.NotAwaited, fx)
		}
	}
	return missing
}

// queueMoved is called when a former leader has moved an element that was queued here. If this node leads, it queues the new id at once,
// because the other one may not make its offer for some time.
func (g *Gathering) queueMoved(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	s := g.shard
	if h == 0 || !s.Table.View().Role.Leads() || !s.Table.IsStandby(h) || !s.isGathered(h) {
		return
	}
	j := s.Table.Slot(h)
	s.Queues.QueueGathered(now, h, j)
	s.Table.JournalState(h, table.NotAwaited, fx)
	s.serveWaiters(now, s.Queues.JobQueue(j), fx)
}

// isNeeded reports whether a new leader has only a copy of a job that belongs in its queue, and that no offer leaves to it: a job under
// limits, or an element whose delay is over.
func (g *Gathering) isNeeded(now unit.Millis, h jobid.Handle) bool {
	s := g.shard
	j := s.Table.Slot(h)
	switch {
	case !s.Queues.JobQueue(j).Limited() && !j.LeaderServes(), s.isGathered(h), s.Queues.RoleFor(s.Queues.JobQueue(j)) != model.Elect:
		return false
	case j.State() != jobstate.CopyQueued, !s.Table.IsStandby(h), s.Table.IsRejoining(now), now >= j.Expires(), planted.Is(planted.NoTakeover):
		return false
	}
	d := s.decision(now, h)
	return !d.IsHeldByPause()
}

// takeNeeded takes a needed job over if its owner has failed, and reports whether it has.
func (g *Gathering) takeNeeded(now unit.Millis, h jobid.Handle, fx *model.Effects) bool {
	d := g.shard.decision(now, h)
	takes := d.OnNeededByLeader()
	g.shard.carryOut(h, &d, fx)
	return takes
}

// holdsUpStage reports whether a stage waits for a needed job. It does not for new ones, because some are always on their way from
// followers. An owner without a link may be restarting or cut off, so only large queues wait for it.
func (g *Gathering) holdsUpStage(now unit.Millis, h jobid.Handle, stage wire.Stage) bool {
	s := g.shard
	isNew := s.Table.FromClusterTime(s.Table.Slot(h).Created().Millis()) > s.Table.View().TookOverAt
	d := s.decision(now, h)
	delaysSmallQueues := stage.IsFirst() && d.AwaitsOwner()
	return !isNew && !delaysSmallQueues
}

// Serve gives claimed elements to about n waiting consumers. more says that the caller must call it again.
func (g *Gathering) Serve(now unit.Millis, n int, fx *model.Effects) (more bool) {
	s := g.shard
	s.Queues.SetListsHere(true)
	return s.serveUnserved(now, n, fx)
}

// needsHandover reports whether an offer is not enough for a queued job. If it was delivered before, the leader may know of an old lease.
func (g *Gathering) needsHandover(h jobid.Handle) bool {
	s := g.shard
	return !s.isGathered(h) || s.Table.Slot(h).WasDelivered() || planted.Is(planted.KeptMisplaced)
}

// absentThatKnow returns the absent nodes which know that the leader serves a queue: they have its mark, or have served it under its limits.
func (g *Gathering) absentThatKnow(q *queues.Queue) (nodes nodeset.Set) {
	for node := range g.shard.Table.View().Absent {
		revision, hasLed := g.leaderRules[node]
		knowsLimits := hasLed && q.Limited() && q.Rules().Revision <= revision
		if knowsLimits || q.IsMarkedAt(node) {
			nodes = nodes.With(node)
		}
	}
	return nodes
}
