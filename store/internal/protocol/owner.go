package protocol

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// A command that changes a job runs at the job's owner: the node that has it queued, delayed or leased. Other holders only say what
// they know. If no node owns the job, the client's node chooses a holder to take over; see server/node/ownercall/call.go. That is also
// how a dead job is changed, because it is alike at all its holders.

// Run runs a command for one job if this node owns it, or takes it over. refused is why it cannot now, or nil. hint is the
// node that a holder takes for the owner, or Self.
func (s *Shard) Run(now int64, o *wire.Request, t *wire.Target, refused error, fx *model.Effects) (r wire.Result, hint uint16, err error) {
	if s.HasRemovals() && refused == nil {
		s.deleteIfDetached(now, s.Handle(&t.ID), fx)
	}
	h := s.Handle(&t.ID)
	if t.HasSeq && s.Superseded(&t.ID, t.Seq) {
		return wire.Result{Role: wire.Owner}, nodeset.Self, nil
	}
	switch owns := h != 0 && s.owns(h); {
	case !owns && !o.TakeOver && !planted.Is(planted.LocalCommand):
		r, hint = s.disown(h, t)
		return r, hint, nil
	case h != 0 && s.comesTooLate(h, o.Op, t):
		if s.Observer() != nil {
			s.Observer().Runs(o.Command, *t, s.Lives(&t.ID))(0)
		}
		return wire.Result{Role: wire.Owner}, nodeset.Self, nil
	case o.Op == wire.OpLook && o.Round == 0 && h != 0 && s.IsWithheld(&t.ID): // it has come here since the client's EXEC removed it
		return wire.Result{Role: wire.Owner, Value: 1}, nodeset.Self, nil
	case refused != nil:
		return r, nodeset.Self, refused
	case h != 0 && !owns && o.TakeOver && o.Op == wire.OpDequeue:
		s.QueueInPlaceOfOwner(now, h)
	}
	r.Role = wire.Owner
	if s.Observer() == nil {
		r.Value, err = s.execute(now, &o.Command, t, fx)
		return r, nodeset.Self, err
	}
	done := s.Observer().Runs(o.Command, *t, s.Lives(&t.ID))
	r.Value, err = s.execute(now, &o.Command, t, fx)
	done(r.Value)
	return r, nodeset.Self, err
}

// KeepsAck reports whether this node has no copy of a job, but an acknowledgement that ends it whatever its holders know.
func (s *Shard) KeepsAck(id *jobid.ID) bool { return s.orphanAcks[*id] != nil && !s.mayBeAcked(*id) }

// MissesHolder reports whether this node has an at-least-once job, and does not count another node among its holders.
func (s *Shard) MissesHolder(id *jobid.ID, node uint16) bool {
	h := s.Handle(id)
	return h != 0 && !id.AtMostOnce() && !s.Holders(h).Has(node)
}

// MeetHolder is called when such a node says that it has a copy.
func (s *Shard) MeetHolder(now int64, id *jobid.ID, node uint16, fx *model.Effects) {
	s.onHolders(now, node, id, nodeset.Of(node), fx)
}

// owns reports whether this node decides what a command does to a job. Each node that knows of its end does.
func (s *Shard) owns(h uint32) bool {
	j := s.Slot(h)
	if j.Retry() == 0 {
		return j.IsOwn()
	}
	hasOneOwner := j.State() != table.StateDead
	return j.IsOwn() && hasOneOwner || s.Others(h).Empty()
}

// disown returns what a node says that does not own a job. h is 0 if it does not know the job.
func (s *Shard) disown(h uint32, t *wire.Target) (r wire.Result, hint uint16) {
	r.Lapsed = t.HasSeq && s.HasLapsed(&t.ID, t.Seq)
	if h == 0 {
		return r, nodeset.Self
	}
	j, c := s.Slot(h), s.Copies(h)
	r.Role, r.Generation, r.Unfit = wire.Holder, s.Generation(h), s.isStale(h)
	r.Serves = s.View().Role.Leads() && s.UsedAsList(s.JobQueue(j))
	switch others := s.Others(h); {
	case j.Retry() == 0 && !others.Empty():
		hint = others.At(0)
	case j.State() != table.StateDead:
		r.Number, hint = c.Number(), c.Node()
	}
	r.Expects = hint != nodeset.Self && s.answers(hint)
	return r, hint
}

// comesTooLate reports whether a consumer means an earlier delivery than the latest one.
func (s *Shard) comesTooLate(h uint32, op wire.Op, t *wire.Target) bool {
	if t.Token != 0 {
		return op != wire.OpAck && s.Outdated(&t.ID, t.Token) // AckDelivery knows better
	}
	return t.Lapsed && s.DeliveredAgain(h, t.HasSeq)
}

// execute runs a command for one job here, and returns Result.Value.
func (s *Shard) execute(now int64, c *wire.Command, t *wire.Target, fx *model.Effects) (value uint32, err error) {
	id, changed := &t.ID, false
	if s.HasHistoriesOrScores() && !fitsMembers(c.Op) && s.Lives(id) && s.IsMember(s.Handle(id)) {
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
		how := &Refusal{Delay: c.Delay, Free: c.Free, Group: c.Group, Yield: c.Yield, Body: c.Body, TTL: c.TTL, Blame: Blame{c.Text, c.Worker}}
		err = s.CheckRefusal(id, how)
		changed = err == nil && s.Nack(now, id, how, fx)
	case wire.OpBury:
		changed = s.Bury(now, id, Blame{c.Text, c.Worker}, fx)
	case wire.OpWorking:
		return s.WorkingOn(now, id, t.Token, fx)
	case wire.OpKick:
		changed = s.KickJob(now, id, fx)
	case wire.OpEnqueue:
		changed = s.Enqueue(now, id, fx)
	case wire.OpDequeue:
		changed = s.Dequeue(now, id, fx)
	case wire.OpPromote:
		err = s.CheckPriority(id)
		changed = err == nil && s.Promote(id, c.Priority, fx)
	case wire.OpDiscard:
		changed = s.Discard(now, id, fx)
	case wire.OpLook:
		changed = s.Lives(id)
	}
	if changed {
		value = 1
	}
	return value, err
}

// endTiedLease gives back a job that its connection does not have any more, or never got. Repeating it does no harm.
func (s *Shard) endTiedLease(now int64, c *wire.Command, t *wire.Target, fx *model.Effects) bool {
	if t.ID.AtMostOnce() || planted.Is(planted.OrphanedLease) || !s.Untie(&t.ID, t.Token, fx) {
		return false
	}
	if c.Crashed {
		return s.Crash(now, &t.ID, c.Worker, fx)
	}
	h := s.Handle(&t.ID)
	s.AddToHistory(now, h, fx, table.UncountDelivery)
	return s.enqueue(now, h, s.Slot(h), byFreeNack, fx)
}

// fitsMembers reports whether a command may name a member of a sorted set by its id. An operator can only delete one.
func fitsMembers(op wire.Op) bool {
	return op == wire.OpAck || op == wire.OpFastAck || op == wire.OpDiscard || op == wire.OpLook
}
