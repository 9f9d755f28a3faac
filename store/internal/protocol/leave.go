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

// Leaving gives the jobs of a shard to other nodes before this one goes. server/node/departure drives it in rounds. The phase belongs to
// the whole node, and is in View.Departure:
//
//	Stays ---> Leaves   Drain gives away each copy, except while a consumer has the job.
//	  |          |
//	  +-----> Stops     Retire does the same without an AOF. With one, it gives away only what others could deliver meanwhile, and
//	                    LeaveCopies copies what no staying node holds. TakeBack ends it. See leave_retire.go and leave_stopping.go.
//
// It guarantees:
//
//   - A copy stays here until another node has confirmed that it holds the job.
//   - Each holder that can be reached hears of the new one. So the acknowledgement gets there too.
//   - If a holder of an acknowledged job cannot be reached, another node keeps the acknowledgement for it.
//
// The main race is with the acknowledgement of a job whose copy is on its way:
//
//	A, which leaves                  B, the owner                     C
//	REPLJOB  ----------------------------------------------------->   holds a copy
//	HOLDERS: also C  -------------   ACKJOB, before that arrives
//	still has the job  <-----------  SETACK, to A only
//	SETACK, behind the copy  ------------------------------------->   ends its copy
//
// If A had dropped its copy at once, nobody would tell C, and the job would run again.
type Leaving struct {
	shard *Shard

	drainedAt  unit.Millis           // when this node has last left a job with RETRY above 0 to others, or 0
	lastCopies map[jobid.ID]lastCopy // the copies that LeaveCopies has asked for
}

// hasDrainedSince reports whether this node may have left some job with RETRY above 0 to others since a time, and a message about that
// may still come.
func (l *Leaving) hasDrainedSince(now, since unit.Millis) bool {
	return l.drainedAt != 0 && l.drainedAt >= since && now < l.drainedAt+2*collectMax
}

// Drain asks other nodes to take over the copies of this one, which leaves the cluster. A copy stays here until another
// node has confirmed it (GOTJOB). A job that a consumer has stays until it is acknowledged or comes back. A job that
// can never be delivered again is dropped.
func (l *Leaving) Drain(now unit.Millis, cursor *model.Cursor, fx *model.Effects) {
	s := l.shard
	if cursor.AtStart() {
		s.drainOrphanAcks(fx)
	}
	for h := range s.Table.Walk(cursor) {
		l.drainJob(now, h, fx)
	}
}

// The times of a drain, in milliseconds.
const (
	drainWait  = 2000 // for a node to take a copy
	drainPause = 200  // after a refusal
)

// drainJob asks another node to take over this node's copy of a job. The job stays here until that node confirms.
func (l *Leaving) drainJob(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	s := l.shard
	j := s.Table.Slot(h)
	switch {
	case j.State() == jobstate.Acked:
		l.drainAcked(now, h, fx)
		return
	case j.State() == jobstate.WaitRepl, s.Queues.IsDetached(h), s.awaited(h) && !s.Table.View().IsStopping():
		return
	case s.Table.HandedOver(h): // the answer may say that the job is this node's
		return
	case j.IsSpent():
		s.Table.NoteKeyEnded(h)
		s.drop(now, h, fx)
		return
	}
	c := s.Table.AddCopies(h)
	delayed := s.Table.Class(h) == model.ClassDelayed
	staysWithConsumer := j.IsBusy(now) && !delayed && !s.Table.View().IsStopping()
	if staysWithConsumer || l.staysForHolders(h) || c.Is(table.FlagDraining) || len(fx.Outbox.Buf) >= model.MaxOutbox {
		return
	}
	to := s.pickNodes(now, 1, s.Table.Holders(h))
	switch {
	case c.Is(table.FlagSpreading) && !to.Empty() && !s.Table.View().IsStopping():
		return // the job must get all its copies first
	case to.Empty():
		to = s.Table.Others(h).And(s.Table.View().Available()).Minus(s.refusing(now))
		if !to.Empty() {
			to = nodeset.Of(s.Table.AnyOf(to))
		}
	}
	if s.withRoom(to, fx).Empty() {
		return
	}
	s.Queues.Reschedule(h, func() {
		c.Unmark(table.FlagSpreading)
		c.StartDrain(now + drainWait)
	})
	held := s.Table.ProbableHolders(h)
	s.Queues.AddHolders(h, to, fx)
	s.Queues.SetPending(h, s.Table.Pending(h).Or(to)) // a late GOTJOB of another holder must not end the wait for this copy
	c.NoteGiven(to.At(0))
	to = to.Minus(s.Table.Sent(h))
	// Another holder that leaves at the same time needs to know the new one.
	s.send(s.Table.Others(h).Minus(to), &wire.Holders{ID: *j.ID(), Holders: s.Table.Holders(h)}, fx)
	s.offerCopy(now, h, to, held, fx)
}

// drainAcked leaves an acknowledgement to another node if only replaced holders have not confirmed it. They may never return, and
// the drain must end.
func (l *Leaving) drainAcked(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	s := l.shard
	pending := s.Table.Pending(h)
	onlyReplaced := !pending.Empty() && pending.In(s.Table.View().Replaced)
	if onlyReplaced && !s.Table.View().Available().Empty() && !s.Table.IsWithheld(s.Table.Slot(h).ID()) && len(fx.Outbox.Buf) < model.MaxOutbox {
		l.entrustAcked(now, h, fx)
		s.drop(now, h, fx)
	}
}

// staysForHolders reports whether the majority rule makes a leaving node keep its copy for now. A holder that it cannot reach would not hear of
// the new copy, so that would outlast an acknowledgement on the other side.
func (l *Leaving) staysForHolders(h jobid.Handle) bool {
	s := l.shard
	v := s.Table.View()
	if !v.ByMajority || v.IsStopping() {
		return false
	}
	unreached := s.Table.Others(h).And(v.Known).Minus(v.Responsive())
	if !v.Minority {
		unreached = unreached.And(v.Distant)
	}
	return !unreached.Empty()
}

// completeDrain is called when another node has confirmed that it holds a job. That node queues the job if it was
// queued here, and this one forgets it.
func (l *Leaving) completeDrain(now unit.Millis, h jobid.Handle, to nodeset.Node, fx *model.Effects) {
	s := l.shard
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	s.Queues.SetHolders(h, s.Table.Holders(h).With(to))
	if !s.Table.Pending(h).And(s.Table.View().Available()).Empty() {
		return // a copy is on its way: if the job is done before it arrives, only this node can tell the receiver
	}
	c.Unmark(table.FlagDraining)
	delayed := s.Table.Class(h) == model.ClassDelayed
	leased := j.IsBusy(now) && !delayed
	switch {
	case s.Queues.Follows(to) && s.movesToLeader(h):
	case !s.Table.View().IsLeaving(), leased && !s.Table.View().IsStopping(), l.staysForHolders(h):
		return
	case j.IsSpent(): // it was delivered meanwhile
		s.sendAfterAOF(s.Table.Others(h), &wire.DelJob{ID: *j.ID(), Deleted: true, Cutoff: s.Table.CutoffOf(h)}, fx)
		s.Table.NoteKeyEnded(h)
		s.drop(now, h, fx)
		return
	}
	deadAndAlone := j.State() == jobstate.Dead && j.Retry() == 0 // that node marks it as dead when it queues it
	queued := j.State() == jobstate.Queued || deadAndAlone
	if j.State() == jobstate.Queued {
		s.Queues.TakeFromQueue(now, h, j)
	}
	switch {
	case leased:
		s.sendLeased(now, h, s.Table.Others(h), causedByNode, fx)
	case queued || delayed:
		left := unit.Millis(0)
		if delayed {
			left = max(0, j.Due()-now)
		}
		s.sendAfterAOF(nodeset.Of(to), s.enqueueMessage(h, left), fx)
	}
	s.sendAfterAOF(s.Table.Others(h), &wire.Dropped{ID: *j.ID(), Holders: s.Table.Others(h)}, fx)
	if j.Retry() > 0 { // a node that stays also gives at-most-once jobs away, to each new leader
		l.drainedAt = now
	}
	s.Table.HandOverKey(now, j.ID())
	s.drop(now, h, fx)
}

// entrustAcked asks another node to keep the acknowledgement of a job, if a holder that does not know it cannot be reached.
func (l *Leaving) entrustAcked(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	s := l.shard
	if id := s.Table.Slot(h).ID(); !s.Table.Pending(h).In(s.Table.View().Available()) {
		s.entrustAck(id, ack{deleted: s.Table.WasDeleted(h), end: s.endOf(now, id), cutoff: s.Table.CutoffOf(h)}, fx)
	}
}
