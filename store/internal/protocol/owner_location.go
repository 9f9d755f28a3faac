package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// An announcement says which node has a job: QUEUED, or LEASED with the time that is left. A holder passes on what it heard
// about a third node. owner_announce.go sends announcements, and this file decides what a received one changes. PROTOCOL.md has the rules.
//
// When this node hears that another one has the job:
//
//   - If the job is queued here, it gives way to a newer announcement that is fresh. It answers an older one with QUEUED (resolveConflict).
//   - If the job is leased here, it answers QUEUED with a newer LEASED, and extends its lease to the end of a later one (outlastLease).
//   - That lease ends instead if a client has said NACK or ENQUEUE at the other node, unless this node has counted that failure already.
//   - Otherwise it sets the retry clock of its copy by the announcement (acceptLocation).

// announcement is a received QUEUED, LEASED or WORKING.
type announcement struct {
	*wire.Location
	from        nodeset.Node
	kind        table.Location
	holders     nodeset.Set
	byClient    bool
	backingOff  bool
	uncounted   bool
	newFailures bool // the sender has counted more failed deliveries than this node had
}

// firstHand reports whether the sender speaks of itself.
func (a *announcement) firstHand() bool { return a.from == a.Node }

// bringsNews reports whether an announcement follows from something that this node has not counted yet. WORKING and NACK FREE count
// nothing, so only their number shows that they are new.
func (a *announcement) bringsNews(j *table.Slot, c *table.Copies) bool {
	return a.Counts.Nacks > j.Counts().Nacks || a.Counts.Redeliveries > j.Counts().Redeliveries || model.Later(a.Number, c.Number())
}

// takesBack reports whether the job is said to be with no consumer.
func (a *announcement) takesBack() bool { return a.kind == table.LocationQueued || a.backingOff }

// endsEarlierDelivery reports whether a node has taken a job back without knowing of its latest delivery, for example in a partition.
func (a *announcement) endsEarlierDelivery(j *table.Slot) bool {
	return a.takesBack() && a.Counts.Redeliveries < j.Counts().Redeliveries
}

// concernsThirdNode reports whether the job was last known to be at a node that the sender may not know. An announcement
// that a client has caused is passed on to that node. That is needed after a holder has taken over.
func (a *announcement) concernsThirdNode(now unit.Millis, c *table.Copies) bool {
	return c.Node() != nodeset.Self && c.Node() != a.from && c.Node() != a.Node && (c.Until() > now || c.Is(table.FlagUnclaimed))
}

// onQueued is called when a job is in the queue of another node.
//
// Invariant: an announcement of an earlier generation changes no location. receiveLocation has the rule for the others.
func (s *Shard) onQueued(now unit.Millis, from nodeset.Node, m *wire.Queued, fx *model.Effects) {
	r := &report{id: m.ID, attributes: m.Attributes, counts: &m.Counts, freshReason: m.ByClient, enqueued: m.ByClient}
	if s.mergeReport(now, from, r, fx) {
		s.receiveLocation(now, &announcement{
			Location: &m.Location, from: from, kind: table.LocationQueued, byClient: m.ByClient, newFailures: r.newFailures,
		}, fx)
	}
}

// onLeased is called when a consumer of another node has a job, or the job backs off there.
//
// Invariant: a lease at another node ends one here only if a client has caused it since, or this one is about to end.
func (s *Shard) onLeased(now unit.Millis, from nodeset.Node, m *wire.Leased, fx *model.Effects) {
	r := &report{id: m.ID, attributes: m.Attributes}
	if m.BackingOff {
		r.counts = &m.Counts
		r.freshReason = true
	}
	if s.mergeReport(now, from, r, fx) {
		s.receiveLocation(now, &announcement{
			Location: &m.Location, from: from, kind: table.LocationLeased, holders: m.Holders, byClient: m.ByClient, backingOff: m.BackingOff,
			uncounted: m.Uncounted, newFailures: r.newFailures,
		}, fx)
	}
	if m.Progress != nil || s.Table.HasProgress() {
		s.followProgress(from, m)
	}
	if m.BackingOff && s.Table.Lives(&m.ID) {
		s.Queues.DropEndedTie(s.Table.Handle(&m.ID))
	}
}

// receiveLocation handles an announcement of the job's present generation.
//
// Invariant: a job leaves this node's queue only for a newer announcement that is fresh: it comes from the node that has
// the job, or a client has just caused it. So of two nodes that both have the job queued, exactly one gives way.
func (s *Shard) receiveLocation(now unit.Millis, a *announcement, fx *model.Effects) {
	h := s.Table.Handle(&a.ID)
	if h == 0 {
		return
	}
	if a.Node == nodeset.Self {
		if c := s.Table.Copies(h); c != nil && c.Node() == nodeset.Self {
			c.Observe(a.Number) // see remindOwner
		}
		s.recallOwnLease(now, h, a, fx)
		return
	}
	j := s.Table.Slot(h)
	if j.State() == jobstate.WaitRepl {
		s.onGotJob(now, a.from, &wire.GotJob{ID: a.ID}, fx) // a node that has the job queued also holds it
		h = s.Table.Handle(&a.ID)
		if h == 0 || j.State() == jobstate.WaitRepl {
			return
		}
	}
	if j.State() == jobstate.Acked {
		s.answerAcked(now, h, nodeset.Of(a.from), a.from, fx)
		return
	}
	stranger := !a.firstHand() && !s.Table.Holders(h).Has(a.Node)
	s.learnHolders(h, a.from, a.holders.With(a.Node), fx)
	if j.State() == jobstate.Dead {
		return
	}
	s.remindOwner(h, a, fx)
	s.returnLease(now, h, a, fx)
	// More NACKs mean that the consumer of this node's delivery said NACK at the other node. That is not so if the message
	// is about an earlier delivery, or about one by another node, which has counted the failure.
	nacked := a.Counts.Nacks > j.Counts().Nacks && a.Counts.Redeliveries >= j.Counts().Redeliveries && !a.newFailures
	switch c := s.Table.Copies(h); {
	case !j.IsBusy(now):
	case !a.bringsNews(j, c), a.endsEarlierDelivery(j) && s.countsForLimits(j):
		a.byClient = false // the lease here began after that command
	// The commands may as well concern deliveries on the other side of a partition, so a leader frees no slot on a guess.
	case a.firstHand() && table.FollowsClient(a.Number, c.Number()) && !s.countsForLimits(j):
		a.byClient = true // this node was away when the client ended or took over its lease
	}
	wasHere := s.Table.Copies(h).Node() == nodeset.Self
	hadLease := j.State() == jobstate.Leased
	if a.kind == table.LocationQueued {
		s.queuedElsewhere(now, h, a, fx)
	} else {
		s.leasedElsewhere(now, h, a, fx)
	}
	if a.takesBack() && hadLease && j.State() != jobstate.Leased {
		s.Table.NoteLapse(h)
	}
	if s.Table.Copies(h).Node() != nodeset.Self && j.IsActive() {
		if wasHere {
			s.leaseReplaced(now, h, nacked, a.Node, fx)
		}
		s.followDelivery(h, a)
	}
	if stranger && j.IsActive() && s.Table.Copies(h).WaitsForAnswer() {
		s.ask(now, h, nodeset.Of(a.Node), fx) // the answer seemed outdated, but that node was not asked
	}
}

// remindOwner returns an announcement with the latest number if its sender has lost that in a restart. Otherwise the job's next owners
// would count on from there, and seem to be overruled by an old command.
func (s *Shard) remindOwner(h jobid.Handle, a *announcement, fx *model.Effects) {
	if c := s.Table.Copies(h); a.firstHand() && c.Node() == a.Node && table.FollowsClient(c.Number(), a.Number) {
		s.sendLatestNumber(h, a.Left, fx)
	}
}

// sendLatestNumber tells the node that this one takes for the owner of a job from which number to count on.
func (s *Shard) sendLatestNumber(h jobid.Handle, left unit.Millis, fx *model.Effects) {
	owner := s.Table.Copies(h).Node()
	s.send(nodeset.Of(owner), &wire.Queued{Location: s.locationOf(h, owner, left, s.Table.AttributesWithoutReason(h))}, fx)
}

// recallOwnLease is called when a job is said to be at this node, which may have lost it and know only the copy that the sender has just
// returned. Then a delivery has yet to count here too, and a back-off goes on. The other holders expect that, so they would not answer a question.
func (s *Shard) recallOwnLease(now unit.Millis, h jobid.Handle, a *announcement, fx *model.Effects) {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	own := s.Table.Attributes(h)
	if !s.Table.IsStandby(h) || own == nil || c.Location() != table.LocationUnknown || c.Node() != a.from || c.Number() != a.Number {
		return
	}
	own.NoteDelivery(a.uncounted, a.Attributes)
	if !a.backingOff || j.State() != jobstate.CopyBackingOff {
		return
	}
	s.Queues.Reschedule(h, func() { s.Table.BecomeBackingOff(h, min(now+a.Left, model.MaxTime-1), own.RestsGroup()) })
	s.journalLocation(h, fx)
	s.announceSoon(now, h) // or the holder that is about to adopt the job would do so
}

func (s *Shard) leasedElsewhere(now unit.Millis, h jobid.Handle, a *announcement, fx *model.Effects) {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	j.RaiseCounts(a.Counts)
	switch own := j.IsBusy(now); {
	case !a.byClient && own && j.State() == jobstate.BackingOff && table.FollowsClient(c.Number(), a.Number): // a client has ended that lease
	case !a.byClient && own && c.Asked() < table.AskedAll: // the own lease counts until this node asks
		s.outlastLease(now, h, a, fx)
		// If the sender has only adopted the lease, this makes it give way. The number stays lower, so it gets no answer of this kind.
		if a.firstHand() && model.Later(a.Number, c.Number()) {
			s.sendLeased(now, h, nodeset.Of(a.from), causedByNode, fx)
		}
	case !a.byClient && a.backingOff && s.Queues.JobQueue(j).Limited() && j.State() == jobstate.Leased: // an old back-off must not free the slot
	case j.State() == jobstate.Queued:
		s.resolveConflict(now, h, a, fx)
	default:
		if a.byClient && a.concernsThirdNode(now, c) && s.isNewer(h, a) {
			s.send(nodeset.Of(c.Node()), &wire.Leased{Location: *a.Location, Holders: a.holders, ByClient: true, BackingOff: a.backingOff}, fx)
		}
		s.acceptLocation(now, h, a, own && a.firstHand(), fx)
	}
}

// outlastLease is called when consumers of this node and of another one both have a job. The lease here lasts as long as the
// later of the two, because the other node may have stopped when this one asks.
func (s *Shard) outlastLease(now unit.Millis, h jobid.Handle, a *announcement, fx *model.Effects) {
	j := s.Table.Slot(h)
	until := min(now+min(a.Left, j.RetryMillis()), model.MaxTime-1)
	if a.firstHand() && !a.backingOff && until > j.Due()+table.AskAllBefore { // a smaller difference may be the message's delay
		s.Queues.Reschedule(h, func() { j.Prolong(until) })
		s.Table.JournalState(h, table.NotAwaited, fx)
	}
}

func (s *Shard) queuedElsewhere(now unit.Millis, h jobid.Handle, a *announcement, fx *model.Effects) {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	// An earlier leader may have missed that an element was given back. It must not take it out of the list again.
	givenBack := a.firstHand() && model.Later(a.Number, c.Number()) && j.IsBusy(now) && !s.Table.View().Role.Leads() && s.isGathered(h)
	forced := a.byClient || givenBack
	j.RaiseCounts(a.Counts)
	switch {
	case !forced && j.IsBusy(now):
		if a.firstHand() {
			s.reannounceLease(now, h, a.Number, nodeset.Of(a.from), fx)
		}
	case j.State() == jobstate.Queued:
		s.resolveConflict(now, h, a, fx)
	case a.byClient && !a.firstHand() && !j.IsBusy(now) && model.Later(c.Number(), a.Number):
		// The job has moved on since that command. This node may have dequeued it, or wait for the answer to a handover.
	case !forced && s.namesDoubtedOwner(h, a):
		c.Observe(a.Number) // so that the sender believes the new owner
	default:
		ownLease := j.State().In(jobstate.AnyBusy)
		switch {
		case c.Node() == nodeset.Self:
			s.Queues.Reschedule(h, func() {
				c.DoubtLocation()
				if ownLease { // it has ended
					j.BecomeSetAside(j.Due())
				}
			})
		case forced && a.concernsThirdNode(now, c): // acceptLocation keeps this from going in circles
			s.send(nodeset.Of(c.Node()), &wire.Queued{Location: *a.Location, ByClient: true}, fx)
		}
		s.acceptLocation(now, h, a, forced, fx)
		if ownLease {
			s.Table.JournalState(h, table.NotAwaited, fx) // or the lease would be back after a restart
		}
	}
}

// namesDoubtedOwner reports whether a third node says that an ownerless job is still at its last owner, which could say so itself.
// That must not end the takeover: the sender may have missed the owner's restart.
func (s *Shard) namesDoubtedOwner(h jobid.Handle, a *announcement) bool {
	c := s.Table.Copies(h)
	takesOver := c.Is(table.FlagUnclaimed) && (c.Asked() == table.InLine || c.WaitsForAnswer())
	return takesOver && !a.firstHand() && a.Node == c.Node() && s.answers(a.Node)
}

// resolveConflict is called when another node is said to have a job that is queued here. If the announcement is fresh and
// newer, the job leaves the queue here. Otherwise the other node is told that this one has it.
func (s *Shard) resolveConflict(now unit.Millis, h jobid.Handle, a *announcement, fx *model.Effects) {
	switch {
	case !a.firstHand() && !a.byClient: // it was not passed on at once, so the job may have left that node long ago
	case a.kind == table.LocationQueued && s.Table.View().Role.Leads() && s.allLeaveToLeader(h): // that node will leave it to this one
	case s.isNewer(h, a):
		s.Queues.TakeFromQueue(now, h, s.Table.Slot(h))
		s.acceptLocation(now, h, a, evenIfStale, fx)
		s.Table.JournalState(h, table.Awaited, fx)
	default:
		s.sendQueued(h, nodeset.Of(a.Node), causedByNode, fx)
	}
}

// allLeaveToLeader reports whether each holder knows that a job belongs at the leader. A mark does not prove that, because a node that
// was away has missed it.
func (s *Shard) allLeaveToLeader(h jobid.Handle) bool {
	j := s.Table.Slot(h)
	return j.LeaderServes() || s.Queues.JobQueue(j).Limited()
}

// isNewer reports whether an announcement replaces what this node knows about the location of a job.
func (s *Shard) isNewer(h jobid.Handle, a *announcement) bool {
	c := s.Table.Copies(h)
	asking := c.Node() != nodeset.Self && c.WaitsForAnswer()
	unsure := c.Location() == table.LocationUnknown || asking
	switch {
	case s.Table.Slot(h).State() == jobstate.Locating && a.kind == table.LocationQueued && !asking:
		return model.Later(a.Number, c.Number()) // otherwise that node may give way to what this one said before its freeze
	case a.firstHand() && unsure:
		return true
	case a.Number != c.Number():
		return model.Later(a.Number, c.Number())
	case c.Location() == table.LocationUnknown:
		return true
	case a.Node == c.Node():
		return a.firstHand() // the node itself may say that there is more time
	default:
		return s.winsDraw(a.Node, c.Node(), &a.ID)
	}
}

// winsDraw reports whether node a keeps a job and node b gives it up, if nothing else decides.
func (s *Shard) winsDraw(a, b nodeset.Node, id *jobid.ID) bool {
	return model.GreaterFor(s.Table.Limits().Nodes.ID(a), s.Table.Limits().Nodes.ID(b), id)
}

// evenIfStale is a value of the argument force.
const evenIfStale = true

// acceptLocation notes where an active job is, and waits until the announcement has expired. It ignores a stale
// announcement, unless force is set. Acting on stale announcements would let two nodes ask each other again and again.
func (s *Shard) acceptLocation(now unit.Millis, h jobid.Handle, a *announcement, force bool, fx *model.Effects) {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	left := min(a.Left, j.RetryMillis())
	if a.backingOff {
		left = a.Left
	}
	until := min(now+left, model.MaxTime-4*table.AskOneBefore)
	stale := !force && !s.isNewer(h, a)
	senderHasJob := a.firstHand() && (a.kind == table.LocationLeased || a.Node == c.Node())
	if stale && senderHasJob && j.Retry() > 0 && c.Node() != nodeset.Self && !s.isOverruled(c, a) {
		// That node may have lost its numbers in a restart. If it stops now, it cannot answer a question.
		s.Queues.Reschedule(h, func() {
			j.Prolong(until + 2*table.AskOneBefore + s.Table.Jitter())
			c.ResumeClock()
			if a.kind == table.LocationLeased {
				c.Unmark(table.FlagUnclaimed)
				s.followOwner(h, a, j.Due())
			}
		})
		if a.kind == table.LocationLeased {
			s.journalLocation(h, fx)
		}
		s.Takeover.considerIfOwnerGone(now, h)
	}
	if j.Retry() == 0 || until <= now || stale {
		return
	}
	c.Observe(a.Number)
	c.Unmark(table.FlagUnlocated)
	// After a restart, this node must know whether a consumer has the job and whose it is, and that it is not delayed any more.
	mustLog := a.kind == table.LocationLeased || j.MayBeLeased() || j.State() == jobstate.Delayed
	atRest := c.Asked() == table.AskedNobody || c.Asked() == table.Resting
	confirms := atRest && c.Is(table.FlagUnclaimed) && a.Node == c.Node() // a third node repeats what the owner has said
	mayRest := a.firstHand() || confirms
	notBefore := unit.Millis(0)
	if c.Asked() == table.Deferred && !a.firstHand() {
		notBefore = j.Due() // the winner of the draw may be about to queue the job, whatever it knew before
	}
	s.Queues.Reschedule(h, func() {
		c.NoteLocation(a.kind, a.Node, until)
		c.ForgetStandby()
		if a.kind == table.LocationQueued && mayRest {
			c.Mark(table.FlagUnclaimed)
		}
		retryAt := max(notBefore, until+s.Table.Jitter())
		if a.kind == table.LocationLeased {
			retryAt += 2 * table.AskOneBefore // that node queues the job when the lease ends
		}
		s.followOwner(h, a, retryAt)
	})
	if mustLog {
		s.journalLocation(h, fx)
	}
	if notBefore == 0 {
		s.Takeover.considerIfOwnerGone(now, h)
	}
}

// isOverruled reports whether a client has moved a job to another node since what an announcement says, and that node answers. The
// sender will give way to it, and tell nobody.
func (s *Shard) isOverruled(c *table.Copies, a *announcement) bool {
	return c.Location() != table.LocationUnknown && c.Node() != a.Node && table.FollowsClient(c.Number(), a.Number) && s.answers(c.Node())
}

// followOwner gives a copy the state that an announcement names. Call it within Reschedule.
func (s *Shard) followOwner(h jobid.Handle, a *announcement, retryAt unit.Millis) {
	st := jobstate.CopyLeased
	switch own := s.Table.Attributes(h); {
	case a.kind == table.LocationQueued:
		st = jobstate.CopyQueued
	case a.backingOff && own != nil:
		st = jobstate.CopyBackingOff
		own.SetRestsGroup(a.Attributes != nil && a.Attributes.RestsGroup)
	}
	s.Table.Slot(h).BecomeCopy(st, retryAt)
}

// journalLocation records which node has a job. That includes whether it backs off: then it takes no slot, and its try has counted.
func (s *Shard) journalLocation(h jobid.Handle, fx *model.Effects) {
	if s.Table.Attributes(h) != nil {
		s.Table.JournalStateAndAttributes(h, table.NotAwaited, fx)
	} else {
		s.Table.JournalState(h, table.NotAwaited, fx)
	}
}

// chooseByID returns the node that wins the draw for a job against some others, so that all holders choose the same one. among must
// not be empty.
func (s *Shard) chooseByID(id *jobid.ID, among nodeset.Set) nodeset.Node {
	chosen := among.At(0)
	among.Each(func(n nodeset.Node) bool {
		if s.winsDraw(n, chosen, id) {
			chosen = n
		}
		return true
	})
	return chosen
}
