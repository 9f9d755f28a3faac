package protocol

import (
	"cmp"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// When a job dies, comes back or gets another priority, the node where that happens tells the other holders (UPDATE).
// They answer with what they know (GOTUPDATE). A death or return is repeated until all holders have confirmed it,
// because a holder that does not know would deliver the job, or never deliver it again.

// informMax is the longest time between two attempts to inform holders, in milliseconds. After a partition they agree
// within it.
const informMax = 30_000

// announceUpdate begins to tell the holders of a job that it died or came back.
func (s *Shard) announceUpdate(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	if s.Table.Others(h).Empty() || planted.Is(planted.UntoldDeath) {
		return
	}
	s.informHolders(now, h, nodeset.Of(nodeset.Self), fx)
}

// informHolders begins to tell the holders of a job that it died or came back, except those that know.
func (s *Shard) informHolders(now unit.Millis, h jobid.Handle, know nodeset.Set, fx *model.Effects) {
	s.Table.StartInforming(h, know)
	s.informNext(now, h, s.Table.Attributes(h), fx)
}

// informLater prepares to tell the other holders what the node from has told this one. That node tells them too, but it
// may be lost before all know. The job must not be scheduled.
func (s *Shard) informLater(now unit.Millis, h jobid.Handle, from nodeset.Node) {
	s.Table.StopInforming(h)
	if know := nodeset.Of(nodeset.Self, from); !s.Table.Others(h).In(know) {
		s.Table.StartInforming(h, know)
		s.Table.ScheduleInforming(h, now+4*collectFirst+s.Table.Jitter())
	}
}

// informAgain prepares to tell nodes again that a job died or came back, if they hold it. They have restarted, and may
// have lost what they confirmed, or this node did not know them as holders.
func (s *Shard) informAgain(now unit.Millis, h jobid.Handle, nodes nodeset.Set) {
	j := s.Table.Slot(h)
	a := s.Table.Attributes(h)
	if a == nil || a.Generation() == 0 || j.Retry() == 0 || j.State() == jobstate.Acked || s.Table.Others(h).And(nodes).Empty() {
		return
	}
	know := s.Table.Informed(h)
	informing := s.Table.IsInforming(h)
	span := uint64(ackSoon) // they never heard of it
	if !informing {
		know = s.Table.Others(h)
		span = resumeSpan
	}
	s.Queues.Reschedule(h, func() {
		s.Table.StartInforming(h, know.Minus(nodes).With(nodeset.Self))
		s.Table.ScheduleInforming(h, now+unit.Millis(s.Table.Random()%span))
	})
}

// informInTurn is informNext for a timer. A whole backlog may have died or come back at the same time; see package pace.
func (s *Shard) informInTurn(now unit.Millis, h jobid.Handle, a *table.Attributes, fx *model.Effects) {
	if at := s.updatePace.Turn(now); at > now {
		s.Queues.Reschedule(h, func() { s.Table.ScheduleInforming(h, at) })
		return
	}
	s.informNext(now, h, a, fx)
}

// informNext tells the holders that have not confirmed a death or return yet. When all have, it ends.
func (s *Shard) informNext(now unit.Millis, h jobid.Handle, a *table.Attributes, fx *model.Effects) {
	if a.InformTries() >= giveUpTries {
		s.Table.SetInformed(h, s.Table.Informed(h).Or(s.Table.Others(h).Minus(s.Table.View().Known)))
	}
	silent := s.Table.Others(h).Minus(s.Table.Informed(h))
	s.Queues.Reschedule(h, func() {
		if silent.Empty() {
			s.Table.StopInforming(h)
		} else {
			s.Table.ScheduleInforming(h, now+min(collectPause(a.InformTries()), informMax)+s.Table.Jitter())
			a.CountInformTry()
		}
	})
	s.sendUpdate(h, silent, fx)
	if a.InformTries() > 1 {
		s.sendFailure(h, silent, atOnce, fx)
	}
}

// sendUpdate sends the attributes of a job.
func (s *Shard) sendUpdate(h jobid.Handle, to nodeset.Set, fx *model.Effects) {
	s.sendAfterAOF(to, new(s.updateOf(h)), fx)
}

func (s *Shard) updateOf(h jobid.Handle) wire.Update {
	j := s.Table.Slot(h)
	return wire.Update{ID: *j.ID(), Counts: j.Counts(), Attributes: s.Table.AttributesOf(h), Holders: s.Table.Holders(h)}
}

// onUpdate applies and answers an UPDATE.
//
// Invariant: holders that this node knows and the sender does not are told by this node.
func (s *Shard) onUpdate(now unit.Millis, from nodeset.Node, m *wire.Update, fx *model.Effects) {
	if !s.mergeReport(now, from, &report{id: m.ID, attributes: m.Attributes, counts: &m.Counts}, fx) {
		return
	}
	h := s.Table.Handle(&m.ID)
	switch {
	case h == 0:
		s.send(nodeset.Of(from), &wire.GotUpdate{ID: m.ID}, fx)
	case s.Table.Slot(h).State() == jobstate.Acked:
		s.answerAcked(now, h, nodeset.Of(from), from, fx)
	default:
		s.sendAfterAOF(nodeset.Of(from), &wire.GotUpdate{Update: s.updateOf(h), Known: true}, fx)
		if s.Table.Slot(h).Retry() == 0 {
			return // an at-most-once job has one holder
		}
		knew := s.Table.Others(h)
		told := m.Holders.With(from)
		s.learnHolders(h, from, told, fx)
		know := s.Table.Informed(h).With(nodeset.Self).With(from)
		switch more := knew.Minus(told).Minus(know); {
		case !more.Empty() && generationOf(m.Attributes) == 0: // a priority is told once
			s.sendUpdate(h, more, fx)
		case !more.Empty():
			s.informHolders(now, h, know, fx) // also those that the sender knows: it may be lost before it has told them
		case !s.Table.Informed(h).Empty():
			s.Table.SetInformed(h, know)
		}
	}
}

// onGotUpdate is called when a node answers an UPDATE.
//
// Invariant: a holder counts as informed only if it has this node's generation, or does not know the job.
func (s *Shard) onGotUpdate(now unit.Millis, from nodeset.Node, m *wire.GotUpdate, fx *model.Effects) {
	h := s.Table.Handle(&m.ID)
	if h == 0 {
		return
	}
	if m.Known {
		s.mergeReport(now, from, &report{id: m.ID, attributes: m.Attributes, counts: &m.Counts}, fx)
	} else if s.Table.Slot(h).State() != jobstate.Acked {
		s.sendCheck(h, s.Table.Confirmed(h).And(nodeset.Of(from)), fx)
	}
	if m.Known && s.Table.Slot(h).State() == jobstate.Dead && s.Table.Pending(h).Has(from) { // it has a copy by now, and may be the one that counts the job
		s.learnHolders(h, from, nodeset.Of(from), fx)
	}
	know := s.Table.Informed(h)
	informing := s.Table.IsInforming(h)
	behind := m.Known && generationOf(m.Attributes) != s.Table.Generation(h)
	if !informing || behind {
		return
	}
	if s.Table.Slot(h).Retry() > 0 && m.Known {
		s.learnHolders(h, from, m.Holders, fx)
	}
	s.Table.SetInformed(h, know.With(from))
	if s.Table.Others(h).In(s.Table.Informed(h)) {
		s.informNext(now, h, s.Table.Attributes(h), fx)
	}
}

// generationOf returns the generation of a job with these attributes, which may be nil.
func generationOf(a *wire.Attributes) uint32 {
	if a == nil {
		return 0
	}
	return a.Generation
}

// report is what a message says about the attributes of its job.
type report struct {
	id          jobid.ID
	attributes  *wire.Attributes // nil: the sender knows of none
	counts      *wire.Counts     // nil: the message has none
	copy        *wire.Copy       // nil: the message does not bring the job
	freshReason bool             // a failure has just caused it, so its reason is the latest
	enqueued    bool             // a command has queued the job, so no lease has run out
	newFailures bool             // set by mergeReport: the sender has counted more failed deliveries than this node had
}

// mergeReport takes over attributes from a message that are newer than those here. It returns false if the sender is
// behind, and sends it an UPDATE then.
//
// Invariant: the generation of a job never falls, and what a message says about a job's location counts only within it.
func (s *Shard) mergeReport(now unit.Millis, from nodeset.Node, r *report, fx *model.Effects) (current bool) {
	if s.Queues.HasLimiters() && r.counts != nil {
		s.noteReportedFailure(now, r)
	}
	if r.attributes == nil && !s.Table.HasAttributes() {
		return true
	}
	h := s.Table.Handle(&r.id)
	if h == 0 || s.Table.Slot(h).State() == jobstate.Acked {
		return true
	}
	if r.copy != nil && r.attributes != nil {
		s.mergeCopy(now, r.copy, fx)
	}
	s.compareRevision(from, h, table.RevisionOf(r.attributes), fx)
	if r.attributes != nil {
		s.Queues.ReceiveYield(now, h, r.attributes.Yield, fx)
		if s.Table.SetHistory(h, r.attributes.History) {
			s.Table.JournalHistory(h, fx)
		}
	}
	own := s.Table.Generation(h)
	its := generationOf(r.attributes)
	switch {
	case its > own:
		s.adoptGeneration(now, h, from, r, fx)
	case its < own:
		if s.Table.Slot(h).Retry() > 0 {
			s.Queues.AddHolders(h, nodeset.Of(from), fx)
		}
		s.sendUpdate(h, nodeset.Of(from), fx)
		return false
	case r.attributes != nil:
		s.mergeAttributes(h, r, fx)
	}
	return true
}

// noteReportedFailure tells the breaker if a delivery by another node has failed: one from before the limits, or by an earlier leader.
func (s *Shard) noteReportedFailure(now unit.Millis, r *report) {
	h := s.Table.Handle(&r.id)
	if h == 0 || generationOf(r.attributes) < s.Table.Generation(h) {
		return
	}
	died := table.IsDead(generationOf(r.attributes)) && !s.hasCrashedTooOften(h) // BURY raises no count, and the breaker ignores crashes
	a := s.Table.Attributes(h)
	backsOff := r.freshReason && !r.enqueued && a != nil && r.attributes != nil && r.attributes.Tries > a.Tries() // a lapsed lease raises no count
	if j := s.Table.Slot(h); died || backsOff || r.counts.Nacks > j.Counts().Nacks || r.counts.Redeliveries > j.Counts().Redeliveries && !r.enqueued {
		s.Queues.NoteOutcome(now, h, queues.Failed)
	}
}

// adoptGeneration takes over the attributes of a later generation.
func (s *Shard) adoptGeneration(now unit.Millis, h jobid.Handle, from nodeset.Node, r *report, fx *model.Effects) {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	wasKicked := r.attributes.Generation/2 > s.Table.Generation(h)/2
	if diedAgain := (r.attributes.Generation+1)/2 > (s.Table.Generation(h)+1)/2; diedAgain && r.attributes.WithoutReason {
		s.Table.ForgetExpiry(h) // as die has done at the sender; otherwise holders without a reason would adopt this one
	}
	var a *table.Attributes
	s.Queues.Reorder(h, func() {
		a = s.Table.AddAttributes(h)
		priority := a.Priority()
		changes := a.PriorityChanges()
		s.Queues.SetAttributes(h, r.attributes)
		if changes > a.PriorityChanges() {
			a.Reprioritize(priority, changes)
		}
		a.DiscardTry()
		s.informLater(now, h, from)
		switch {
		case r.counts != nil:
			j.ResetCounts(*r.counts)
		case !table.IsDead(a.Generation()): // the counts began again when the job came back
			j.ResetCounts(wire.Counts{})
		}
	})
	switch dead := table.IsDead(a.Generation()); {
	case j.State() == jobstate.WaitRepl, j.IsSpent():
	case dead && j.State() != jobstate.Dead:
		s.Queues.MarkDead(now, h)
		s.end(h, wire.Died, noDeathHere, fx)
	case !dead && j.State() == jobstate.Dead:
		s.Queues.Revive(now, h)
	case !dead:
		s.forgetLocation(now, h, j, c)
	}
	if c != nil && wasKicked && j.IsActive() && j.Retry() > 0 {
		c.OnRevived(from)
	}
	if wasKicked {
		s.catchUpOnExpiry(now, h, fx)
		s.renewTTL(now, h, fx)
	}
	s.Table.JournalStateAndAttributes(h, table.Awaited, fx)
}

// catchUpOnExpiry is called when a job was put back without this node knowing of its death. If it has expired while this node was down, the
// other holders have extended its TTL for ONEXPIRE dead. With a shorter one here, this node would make it die again.
func (s *Shard) catchUpOnExpiry(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	j := s.Table.Slot(h)
	if s.Table.IsRejoining(now) && j.Expires() <= now+ownership.RejoinTime && s.Queues.KeepsExpired(h, j, s.Queues.JobQueue(j).Rules()) {
		s.extendTTL(h, now+expiredKept, fx)
	}
}

// forgetLocation is called when a job died and came back without this node knowing. Nobody knows where the job is now.
func (s *Shard) forgetLocation(now unit.Millis, h jobid.Handle, j *table.Slot, c *table.Copies) {
	if j.Retry() == 0 || c == nil {
		return
	}
	if j.State() == jobstate.Queued {
		s.Queues.TakeFromQueue(now, h, j)
	}
	s.Queues.Reschedule(h, func() { s.Table.BecomeUnplaced(now, h) })
}

// mergeAttributes takes over newer attributes of the same generation.
func (s *Shard) mergeAttributes(h jobid.Handle, r *report, fx *model.Effects) {
	its := r.attributes
	a := s.Table.AddAttributes(h) // even the defaults say something: WITHTRIES has begun to count
	was := *a
	if its.Extended() { // this copy may have come from version 0.2, or the job may have died at two nodes
		s.Table.SetExtension(h, a, max(s.Table.KeepOf(h), its.Keep), max(a.DiedAt(), its.DiedAt))
	}
	r.newFailures = its.Tries > a.Tries()
	latest := r.newFailures || r.freshReason || len(s.Table.Reason(h)) == 0
	newReason := latest && len(its.Reason) > 0 && s.Table.AdoptReason(h, its)
	if r.newFailures { // that node may have counted this very delivery, and a try too few is better than an early death
		a.DiscardTry()
	}
	a.RaiseTries(its.Tries)
	a.AdoptBackoff(its.BackoffFirst, its.BackoffMax) // see applyDefaultBackoff
	if cmp.Or(cmp.Compare(its.PriorityChanges, a.PriorityChanges()), cmp.Compare(a.Priority(), its.Priority)) > 0 {
		s.Queues.SetPriority(h, its.Priority, its.PriorityChanges)
	}
	if *a != was || newReason {
		s.Table.JournalStateAndAttributes(h, table.NotAwaited, fx)
	}
}

// resumeSpan is the time over which Resume spreads the work, in milliseconds.
const resumeSpan = 2000
