package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// This file receives announcements, and owner_announce.go sends them. ownership/announcement.go decides what they change.

// announcement is a received QUEUED, LEASED or WORKING.
type announcement struct {
	ownership.Announcement
	message     *wire.Location
	holders     nodeset.Set
	uncounted   bool
	newFailures bool // the sender has counted more failed deliveries than this node had
	nacked      bool // the consumer of this node's delivery has said NACK at the other node
}

func announcementOf(from nodeset.Node, m *wire.Location, where ownership.Location) announcement {
	return announcement{
		Announcement: ownership.Announcement{From: from, Owner: m.Node, Location: where, Number: m.Number, Left: m.Left, Counts: m.Counts},
		message:      m,
	}
}

// onQueued is called when a job is in the queue of another node.
//
// Invariant: an announcement of an earlier generation changes no location.
func (s *Shard) onQueued(now unit.Millis, from nodeset.Node, m *wire.Queued, fx *model.Effects) {
	r := &report{id: m.ID, attributes: m.Attributes, counts: &m.Counts, freshReason: m.ByClient, enqueued: m.ByClient}
	if !s.mergeReport(now, from, r, fx) {
		return
	}
	a := announcementOf(from, &m.Location, ownership.InQueue)
	a.ByClient = m.ByClient
	a.newFailures = r.newFailures
	s.receiveLocation(now, &a, fx)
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
		a := announcementOf(from, &m.Location, ownership.OnLease)
		a.ByClient = m.ByClient
		a.BackingOff = m.BackingOff
		a.holders = m.Holders
		a.uncounted = m.Uncounted
		a.newFailures = r.newFailures
		s.receiveLocation(now, &a, fx)
	}
	if m.Progress != nil || s.Table.HasProgress() {
		s.followProgress(from, m)
	}
	if m.BackingOff && s.Table.Lives(&m.ID) {
		s.Queues.DropEndedTie(s.Table.Handle(&m.ID))
	}
}

// receiveLocation handles an announcement of the job's present generation.
func (s *Shard) receiveLocation(now unit.Millis, a *announcement, fx *model.Effects) {
	id := &a.message.ID
	h := s.Table.Handle(id)
	if h == 0 {
		return
	}
	if a.Owner == nodeset.Self {
		d := s.decision(now, h)
		d.OnReminder(a.Announcement)
		s.carryOutFor(a, h, &d, fx)
		return
	}
	j := s.Table.Slot(h)
	if j.State() == jobstate.WaitRepl {
		s.onGotJob(now, a.From, &wire.GotJob{ID: *id}, fx) // a node that has the job queued also holds it
		h = s.Table.Handle(id)
		if h == 0 || j.State() == jobstate.WaitRepl {
			return
		}
	}
	if j.State() == jobstate.Acked {
		s.answerAcked(now, h, nodeset.Of(a.From), a.From, fx)
		return
	}
	a.NewHolder = !s.Table.Holders(h).Has(a.Owner)
	s.learnHolders(h, a.From, a.holders.With(a.Owner), fx)
	if j.State() == jobstate.Dead {
		return
	}
	// More NACKs may also be about an earlier delivery, or about one by another node, which has counted the failure.
	a.nacked = a.Counts.Nacks > j.Counts().Nacks && a.Counts.Redeliveries >= j.Counts().Redeliveries && !a.newFailures
	d := s.decision(now, h)
	d.OnAnnouncement(a.Announcement)
	j.RaiseCounts(a.Counts)
	s.carryOutFor(a, h, &d, fx)
}

// actOnAnnouncement carries out an action that refers to a received announcement.
func (s *Shard) actOnAnnouncement(now unit.Millis, h jobid.Handle, do *ownership.Action, a *announcement, fx *model.Effects) {
	own := s.Table.Attributes(h)
	theirs := a.message.Attributes
	switch do.Verb {
	case ownership.Forward:
		if a.Location == ownership.InQueue {
			s.send(do.To, &wire.Queued{Location: *a.message, ByClient: true}, fx)
		} else {
			s.send(do.To, &wire.Leased{Location: *a.message, Holders: a.holders, ByClient: true, BackingOff: a.BackingOff}, fx)
		}
	case ownership.CopyBackOff:
		s.Queues.Reschedule(h, func() { own.SetRestsGroup(theirs != nil && theirs.RestsGroup) })
	case ownership.CopyDelivery: // if the owner stops or fails, this node counts that delivery
		if own != nil {
			own.NoteDelivery(a.uncounted, theirs)
		}
	case ownership.NoteLapse:
		s.Table.NoteLapse(h)
	case ownership.EndDelivery:
		s.leaseReplaced(now, h, a.nacked, a.Owner, fx)
	}
}

// onDelayed is called when a node says that it will queue a job at the end of its delay.
//
// Invariant: the delay here stays as it is.
func (s *Shard) onDelayed(now unit.Millis, from nodeset.Node, m *wire.Delayed, fx *model.Effects) {
	s.onHolders(now, from, &m.ID, nodeset.Of(from), fx)
	h := s.Table.Handle(&m.ID)
	if h == 0 || s.Table.Copies(h) == nil || s.Table.Slot(h).Retry() == 0 {
		return
	}
	if a := s.Table.Attributes(h); a != nil && a.PriorityChanges() > 0 { // that is told only once, and the sender may have been away
		s.sendUpdate(h, nodeset.Of(from), fx)
	}
	d := s.decision(now, h)
	d.OnDelayed(from, m.Adopted)
	s.carryOut(h, &d, fx)
}
