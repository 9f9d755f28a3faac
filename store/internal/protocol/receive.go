package protocol

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Receive does what a message of another node says. It keeps no reference to the message. An error says why this node did
// not take a job or a pause: ErrPaused, ErrFull or ErrTooManyQueues.
//
// Package node handles some messages itself: it calls ReceiveMoved and PurgeLater for them. For the others, each
// handler states its invariant.
func (s *Shard) Receive(now unit.Millis, from nodeset.Node, e wire.Envelope, fx *model.Effects) error {
	if s.Queues.HasRemovals() {
		s.deleteIfDetached(now, s.Table.Handle(&e.ID), fx)
	}
	if s.Table.HasImported() && !s.screenForImport(now, from, &e, fx) {
		return nil
	}
	if e.Token == 0 && !s.Table.HasTokens() {
		return s.dispatch(now, from, e.Message, fx)
	}
	known := s.Table.TokenOf(e.ID)
	s.Table.SetToken(&e.ID, e.Token, wire.TieIn(e.Message), fx)
	err := s.dispatch(now, from, e.Message, fx)
	switch {
	case e.Token == known:
	case s.Table.Lives(&e.ID):
		s.spreadToken(from, &e, known, fx)
	default:
		s.Table.DropToken(&e.ID)
	}
	return err
}

// spreadToken is called when a message has another token than this node knew. A node announces a delivery only to the holders
// that it knows, and the job may just have got another one.
//
// Invariant: a node that has the job learns its latest token, from the node that made the token or from the one that gave
// it the job.
func (s *Shard) spreadToken(from nodeset.Node, e *wire.Envelope, known int64, fx *model.Effects) {
	leased, isLeased := e.Message.(*wire.Leased)
	switch senderHasJob := isLeased || e.Kind == wire.KindQueued; {
	case e.Token < known && senderHasJob:
		s.sendToken(e.ID, nodeset.Of(from), fx)
	case e.Token > known && isLeased:
		s.sendToken(e.ID, s.Table.Others(s.Table.Handle(&e.ID)).Minus(leased.Holders).Without(from), fx)
	}
}

// dispatch calls the handler of a message.
func (s *Shard) dispatch(now unit.Millis, from nodeset.Node, message wire.Message, fx *model.Effects) (err error) {
	switch m := message.(type) {
	case *wire.ReplJob:
		if m.Job.Imported {
			s.adoptImport(now, &m.Copy, fx)
		}
		if s.lacksBody(&m.Copy) {
			s.send(nodeset.Of(from), &wire.NeedBody{ID: m.ID}, fx)
			return nil
		}
		err = s.withKey(now, &m.Copy, fx, func() error { return s.onReplJob(now, from, m, fx) })
	case *wire.YourJob:
		if m.Job.Imported {
			s.adoptImport(now, &m.Copy, fx)
		}
		if s.lacksBody(&m.Copy) {
			s.send(nodeset.Of(from), &wire.NeedBody{ID: m.ID, Handover: m.Handover, OfYourJob: true}, fx)
			return nil
		}
		err = s.withKey(now, &m.Copy, fx, func() error { return s.onYourJob(now, from, m, fx) })
	case *wire.GotJob:
		s.onGotJob(now, from, m, fx)
		s.noteCopied(&m.ID, fx)
	case *wire.NeedBody:
		s.onNeedBody(now, from, m, fx)
	case *wire.Refused:
		s.onRefused(now, from, m, fx)
	case *wire.NeedJobs:
		s.onNeedJobs(now, from, m, fx)
	case *wire.NeedEarlier:
		s.onNeedEarlier(now, from, m)
	case *wire.Holders:
		s.onHolders(now, from, &m.ID, m.Holders, fx)
	case *wire.CheckCopy:
		s.compareImports(from, m, fx)
		s.onCheckCopy(now, from, &m.ID, fx)
	case *wire.Delayed:
		s.onDelayed(now, from, m, fx)
	case *wire.DoubtCopies:
		s.onDoubtCopies(now, from, m, fx)
	case *wire.Dropped:
		s.onDropped(now, from, m, fx)
	case *wire.Surplus:
		s.onSurplus(now, from, m, fx)
	case *wire.WillQueue:
		s.onWillQueue(now, from, m, fx)
	case *wire.Queued:
		s.onQueued(now, from, m, fx)
	case *wire.Leased:
		s.onLeased(now, from, m, fx)
	case *wire.Absent:
		s.onAbsent(now, from, m, fx)
	case *wire.Enqueue:
		s.onEnqueue(now, from, m, fx)
	case *wire.Update:
		s.onUpdate(now, from, m, fx)
	case *wire.GotUpdate:
		s.onGotUpdate(now, from, m, fx)
	case *wire.Revised:
		s.onRevised(now, from, m, fx)
	case *wire.HasRevision:
		s.onHasRevision(from, m, fx)
	case *wire.LastFailure:
		s.onLastFailure(from, m, fx)
	case *wire.SetAck:
		s.onSetAck(now, from, m, jobid.ID{}, fx)
	case *wire.OrphanAck:
		s.onOrphanAck(now, from, m, fx)
	case *wire.GotAck:
		s.onGotAck(now, from, m, fx)
	case *wire.DelJob:
		s.onDelJob(now, from, m, fx)
	case *wire.Claim:
		s.Claims.onClaim(now, from, m, fx)
	case *wire.Claimed:
		s.Claims.onClaimed(now, from, m, fx)
	case *wire.Watch:
		s.onWatch(now, from, &m.ID, fx)
	case *wire.Ended:
		s.onEnded(from, m, fx)
	case *wire.List:
		s.onList(now, from, m, fx)
	case *wire.GiveBack:
		s.GiveBack(now, &m.ID, m.Lease, m.Turn, fx)
	case *wire.Schedule:
		s.onEntry(now, from, settings.FromSchedule(m), fx)
	case *wire.RateUse:
		s.onEntry(now, from, settings.FromRateUse(m), fx)
	case *wire.Rules:
		s.onEntry(now, from, settings.FromRules(m), fx)
	case *wire.Pause:
		if err = s.onPause(now, from, m, fx); err != nil {
			s.NoteMissed(from)
		}
	}
	return err
}

// Refuse is called instead of Receive if this node has no memory or disk space for a message. It writes nothing to the AOF.
//
// Invariant: the sender of a job gets an answer, and a message that is sent only once is asked for again.
func (s *Shard) Refuse(now unit.Millis, from nodeset.Node, message wire.Message, fx *model.Effects) {
	switch m := message.(type) {
	case *wire.ReplJob:
		s.refuseCopy(now, from, &m.Copy, fx)
	case *wire.YourJob:
		s.refuseHandover(now, from, m, fx)
	case *wire.NeedJobs:
		s.dropDemand(from, demandKey(string(m.Queue)))
		s.noteDemand(now, from, m)
	case *wire.Pause, *wire.Schedule, *wire.Rules, *wire.RateUse, *wire.Queued, *wire.Leased, *wire.Delayed, *wire.List:
		s.NoteMissed(from)
	case *wire.Revised:
		s.refuseRevised(from, m, fx)
	case *wire.HasRevision:
		s.onHasRevision(from, m, fx)
	case *wire.WillQueue:
		if m.Audit { // this node cannot deliver the job either
			s.send(nodeset.Of(from), &wire.Absent{ID: m.ID, Number: m.Number}, fx)
		}
	case *wire.CheckCopy:
		if s.Table.Handle(&m.ID) == 0 {
			s.onCheckCopy(now, from, &m.ID, fx)
		}
	case *wire.GotJob:
		s.missGotJob(&m.ID, from)
	case *wire.NeedBody:
		s.markUnsent(&m.ID, from)
		s.Repair.Check(now, nodeset.Of(from), nodeset.Set{})
	case *wire.Dropped:
		s.markUnsent(&m.ID, from)
		s.Repair.Check(now, nodeset.Of(from), nodeset.Set{})
	case *wire.Watch:
		s.onWatch(now, from, &m.ID, fx)
	case *wire.Ended:
		s.onEnded(from, m, fx)
	}
}
