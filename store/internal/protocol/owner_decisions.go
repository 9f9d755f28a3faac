package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Package ownership decides who owns a job. This file tells it what this node knows, and carries out what it has decided:
//
//	d := s.decision(now, h)
//	d.OnQuestion(q)
//	s.carryOut(h, &d, fx)
//
// Nothing else may change the job's state in between.

// decision returns what package ownership needs to know about a job.
func (s *Shard) decision(now unit.Millis, h jobid.Handle) (d ownership.Decision) {
	j := s.Table.Slot(h)
	q := s.Queues.JobQueue(j)
	v := s.Table.View()
	holders, pending := s.Table.HoldersAndPending(h)
	d.Node = ownership.Node{Now: now, View: v, IDs: s.Table.Limits().Nodes, Chance: &s.Table, Rejoining: s.Table.IsRejoining(now)}
	d.Job = ownership.Job{
		ID: j.ID(), Retry: j.RetryMillis(), Others: holders.Without(nodeset.Self), Pending: pending, Counts: j.Counts(),
		HasDelay: j.HasDelay(), CanBackOff: s.Table.Attributes(h) != nil,
		Paused: q.Pause()&model.PauseIn != 0, Limited: q.Limited(), IsElement: j.LeaderServes(), IsGathered: s.isGathered(h),
	}
	d.State = j.State()
	d.Due = j.Due()
	d.Actions = s.spareActions[:0]
	c := s.Table.Copies(h)
	if c == nil {
		d.Knowledge = ownership.OfOwnJob(j.State())
		return d
	}
	d.Knowledge = c.Knowledge
	d.LacksBody = s.isOutdated(h)
	if len(s.locating.denied) > 0 {
		d.Search.Denied, d.Search.Open = s.locating.denied[h]
	}
	if len(v.Absent) > 0 {
		d.LeaderQueueAt = s.Gathering.absentThatKnow(q)
	}
	return d
}

// carryOut stores a decision, and does what it says.
func (s *Shard) carryOut(h jobid.Handle, d *ownership.Decision, fx *model.Effects) {
	s.carryOutFor(nil, h, d, fx)
}

// carryOutFor is carryOut for a decision about an announcement, to which its actions may refer.
func (s *Shard) carryOutFor(a *announcement, h jobid.Handle, d *ownership.Decision, fx *model.Effects) {
	s.storeDecision(h, d)
	s.spareActions = nil // an action may lead to further decisions
	for i := range d.Actions {
		s.act(d.Now, h, &d.Actions[i], a, fx)
	}
	s.spareActions = d.Actions
}

func (s *Shard) storeDecision(h jobid.Handle, d *ownership.Decision) {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	if j.State() == jobstate.Queued && d.State != jobstate.Queued {
		s.Queues.TakeFromQueue(d.Now, h, j)
	}
	if j.State() != d.State || j.Due() != d.Due || c != nil && c.Knowledge != d.Knowledge {
		s.Queues.Reschedule(h, func() { s.Table.Follow(h, &d.Record) })
	}
	s.locating.store(h, d.Search)
}

func (s *Shard) act(now unit.Millis, h jobid.Handle, do *ownership.Action, a *announcement, fx *model.Effects) {
	j := s.Table.Slot(h)
	switch do.Verb {
	case ownership.Ask:
		s.send(do.To, s.question(h, do), fx)
	case ownership.Announce:
		s.announce(now, do.To, h, fx)
	case ownership.AnnounceSoon:
		s.announceSoon(now, h)
	case ownership.Promise:
		s.sendQueued(h, do.To, causedByNode, fx)
	case ownership.Relay:
		s.relayLocation(now, h, do.To, fx)
	case ownership.Remind:
		l := s.locationOf(h, do.To.At(0), do.Left, s.Table.AttributesWithoutReason(h))
		l.Number = do.Number
		s.send(do.To, &wire.Queued{Location: l}, fx)
	case ownership.Deny:
		s.send(do.To, &wire.Absent{ID: *j.ID(), Number: s.Table.Copies(h).Number(), Holders: s.Table.Holders(h)}, fx)
	case ownership.CheckCopy:
		s.sendCheck(h, do.To, fx)
	case ownership.Log:
		s.Table.JournalState(h, table.NotAwaited, fx)
	case ownership.LogAwaited:
		s.Table.JournalState(h, table.Awaited, fx)
	case ownership.LogAttributes:
		s.journalLocation(h, fx)
	case ownership.Queue:
		if !s.expiresInstead(now, h) {
			s.enqueue(now, h, j, ownership.ByTakeover, fx)
		}
	case ownership.FallDue:
		if !s.expiresInstead(now, h) {
			s.timeIsUp(now, h, j, fx)
		}
	case ownership.FallDueInPause:
		s.fallDueInPause(now, h, j, fx)
	case ownership.DisownLease:
		j.NextDeliverySeq()
	case ownership.JoinLine, ownership.JoinBackupLine:
		s.Takeover.join(now, h, do.Verb == ownership.JoinLine)
	case ownership.AwaitSilence:
		s.Takeover.awaitSilence(now, h)
	case ownership.KeepLocating:
		s.locating.keepOn()
	default:
		s.actOnAnnouncement(now, h, do, a, fx)
	}
}

// journalLocation records which node has a job. That includes whether it backs off: then it takes no slot, and its try has counted.
func (s *Shard) journalLocation(h jobid.Handle, fx *model.Effects) {
	if s.Table.Attributes(h) != nil {
		s.Table.JournalStateAndAttributes(h, table.NotAwaited, fx)
	} else {
		s.Table.JournalState(h, table.NotAwaited, fx)
	}
}

// noteOwnerless is called when a job may be at no node.
func (s *Shard) noteOwnerless(now unit.Millis, h jobid.Handle) {
	d := s.decision(now, h)
	d.OnOwnerless()
	s.carryOut(h, &d, nil)
}

// checkOwner begins a takeover if the owner of a job has failed.
func (s *Shard) checkOwner(now unit.Millis, h jobid.Handle) {
	if v := s.Table.View(); v.Gone.Empty() && len(v.Absent) == 0 { // it runs for each copy
		return
	}
	d := s.decision(now, h)
	d.CheckOwner()
	s.carryOut(h, &d, nil)
}

// noteDenial is called when a node says that it does not have a job.
func (s *Shard) noteDenial(now unit.Millis, h jobid.Handle, from nodeset.Node) {
	d := s.decision(now, h)
	d.OnDenial(from)
	s.carryOut(h, &d, nil)
}
