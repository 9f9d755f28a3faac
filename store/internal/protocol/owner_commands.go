package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A command that changes a job runs at the job's owner: the node that has it queued, delayed or leased. Other holders only say what
// they know. If no node owns the job, the client's node chooses a holder to take over; see server/node/ownercall/call.go. That is also
// how a dead job is changed, because it is alike at all its holders.

// Run runs a command for one job if this node owns it, or takes it over. refused is why it cannot now, or nil. hint is the
// node that a holder takes for the owner, or Self.
func (s *Shard) Run(now unit.Millis, o *wire.Request, t *wire.Target, refused error, fx *model.Effects) (r wire.Result, hint nodeset.Node, err error) {
	if s.Queues.HasRemovals() && refused == nil {
		s.deleteIfDetached(now, s.Table.Handle(&t.ID), fx)
	}
	h := s.Table.Handle(&t.ID)
	if t.HasSeq && s.Table.Superseded(&t.ID, t.Seq) {
		return wire.Result{Role: wire.Owner}, nodeset.Self, nil
	}
	switch owns := h != 0 && s.owns(h); {
	case !owns && !o.TakeOver && !planted.Is(planted.LocalCommand):
		r, hint = s.disown(h, t)
		return r, hint, nil
	case h != 0 && s.comesTooLate(h, o.Op, t):
		if s.Table.Observer() != nil {
			s.Table.Observer().Runs(o.Command, *t, s.Table.Lives(&t.ID))(0)
		}
		return wire.Result{Role: wire.Owner}, nodeset.Self, nil
	case o.Op == wire.OpLook && o.Round == 0 && h != 0 && s.Table.IsWithheld(&t.ID): // it has come here since the client's EXEC removed it
		return wire.Result{Role: wire.Owner, Value: 1}, nodeset.Self, nil
	case refused != nil:
		return r, nodeset.Self, refused
	case h != 0 && !owns && o.TakeOver && o.Op == wire.OpDequeue:
		s.Queues.QueueInPlaceOfOwner(now, h)
	}
	r.Role = wire.Owner
	if s.Table.Observer() == nil {
		r.Value, err = s.execute(now, &o.Command, t, fx)
		return r, nodeset.Self, err
	}
	done := s.Table.Observer().Runs(o.Command, *t, s.Table.Lives(&t.ID))
	r.Value, err = s.execute(now, &o.Command, t, fx)
	done(r.Value)
	return r, nodeset.Self, err
}

// KeepsAck reports whether this node has no copy of a job, but an acknowledgement that ends it whatever its holders know.
func (s *Shard) KeepsAck(id *jobid.ID) bool { return s.orphanAcks[*id] != nil && !s.mayBeAcked(*id) }

// MissesHolder reports whether this node has an at-least-once job, and does not count another node among its holders.
func (s *Shard) MissesHolder(id *jobid.ID, node nodeset.Node) bool {
	h := s.Table.Handle(id)
	return h != 0 && !id.AtMostOnce() && !s.Table.Holders(h).Has(node)
}

// MeetHolder is called when such a node says that it has a copy.
func (s *Shard) MeetHolder(now unit.Millis, id *jobid.ID, node nodeset.Node, fx *model.Effects) {
	s.onHolders(now, node, id, nodeset.Of(node), fx)
}

// owns reports whether this node decides what a command does to a job. Each node that knows of its end does.
func (s *Shard) owns(h jobid.Handle) bool {
	j := s.Table.Slot(h)
	return ownership.RunsCommands(j.State(), j.Retry() == 0, s.Table.Others(h).Empty())
}

// disown returns what a node says that does not own a job. h is 0 if it does not know the job.
func (s *Shard) disown(h jobid.Handle, t *wire.Target) (r wire.Result, hint nodeset.Node) {
	r.Lapsed = t.HasSeq && s.Table.HasLapsed(&t.ID, t.Seq)
	if h == 0 {
		return r, nodeset.Self
	}
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	r.Role = wire.Holder
	r.Generation = s.Table.Generation(h)
	r.Unfit = s.isOutdated(h)
	r.Serves = s.Table.View().Role.Leads() && s.Queues.UsedAsList(s.Queues.JobQueue(j))
	switch others := s.Table.Others(h); {
	case j.Retry() == 0 && !others.Empty():
		hint = others.At(0)
	case j.State() != jobstate.Dead:
		r.Number = c.Number()
		hint = c.Owner()
	}
	r.Expects = hint != nodeset.Self && s.answers(hint)
	return r, hint
}

// comesTooLate reports whether a consumer means an earlier delivery than the latest one. An owner that was silent may get a command after
// another holder has taken over and run it. If it has heard by then that its lease has ended, it must not apply that to a later delivery.
func (s *Shard) comesTooLate(h jobid.Handle, op wire.Op, t *wire.Target) bool {
	if t.Token != 0 {
		return op != wire.OpAck && s.Table.Outdated(&t.ID, t.Token) // AckDelivery knows better
	}
	if t.HasSeq { // only the node that has delivered the job gets its number
		return t.Lapsed && s.Table.DeliveredAgain(h, table.LapsedHere)
	}
	return t.Lapsed && s.Table.DeliveredAgain(h, table.LapsedElsewhere)
}

// execute runs a command for one job here, and returns Result.Value.
func (s *Shard) execute(now unit.Millis, c *wire.Command, t *wire.Target, fx *model.Effects) (value uint32, err error) {
	id := &t.ID
	changed := false
	if s.Table.HasHistoriesOrScores() && !fitsMembers(c.Op) && s.Table.Lives(id) && s.Table.IsMember(s.Table.Handle(id)) {
		return 0, model.ErrWrongType
	}
	switch c.Op {
	case wire.OpAck:
		switch {
		case c.Failed:
			changed, err = s.AckFailed(now, id, t.Token, Blame{c.Text, c.Worker}, fx)
		case c.Text == nil:
			changed, err = s.AckDelivery(now, id, t.Token, fx)
		default:
			changed, err = s.AckWithResult(now, id, t.Token, c.Text, fx)
		}
	case wire.OpFastAck:
		changed = s.FastAck(now, id, fx)
	case wire.OpNack:
		if c.Crashed || c.Undone {
			changed = s.endTiedLease(now, c, t, fx)
			break
		}
		how := &Refusal{Delay: c.Delay, Free: c.Free, Group: c.Group, Yield: c.Yield, Body: c.Body, TTL: c.TTL, Blame: Blame{c.Text, c.Worker}, SentAt: c.SentAt}
		err = s.CheckRefusal(id, how)
		changed = err == nil && s.Nack(now, id, how, fx)
	case wire.OpBury:
		changed = s.Bury(now, id, Blame{c.Text, c.Worker}, fx)
	case wire.OpWorking:
		return s.working(now, id, t.Token, c, fx)
	case wire.OpKick:
		changed = s.KickJob(now, id, fx)
	case wire.OpEnqueue:
		changed = s.Enqueue(now, id, fx)
	case wire.OpDequeue:
		changed = s.dequeue(now, id, fx)
	case wire.OpPromote:
		err = s.Queues.CheckPriority(id)
		changed = err == nil && s.Promote(id, c.Priority, fx)
	case wire.OpDiscard:
		spared := c.Unfinished && !s.Queues.IsUnfinished(id)
		changed = !spared && s.Discard(now, id, fx)
	case wire.OpLook:
		changed = s.Table.Lives(id)
	}
	if changed {
		value = 1
	}
	return value, err
}

// endTiedLease gives back a job that its connection does not have any more, or never got. Repeating it does no harm.
func (s *Shard) endTiedLease(now unit.Millis, c *wire.Command, t *wire.Target, fx *model.Effects) bool {
	if t.ID.AtMostOnce() || planted.Is(planted.OrphanedLease) || !s.Table.Untie(&t.ID, t.Token, fx) {
		return false
	}
	if c.Crashed {
		return s.Crash(now, &t.ID, c.Worker, fx)
	}
	h := s.Table.Handle(&t.ID)
	s.Table.AddToHistory(now, h, fx, table.UncountDelivery)
	return s.enqueue(now, h, s.Table.Slot(h), ownership.ByFreeNack, fx)
}

// fitsMembers reports whether a command may name a member of a sorted set by its id. An operator can only delete one.
func fitsMembers(op wire.Op) bool {
	return op == wire.OpAck || op == wire.OpFastAck || op == wire.OpDiscard || op == wire.OpLook
}
