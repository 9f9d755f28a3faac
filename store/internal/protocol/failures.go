package protocol

import (
	"fmt"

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

// A delivery fails when its consumer says NACK, or when its lease ends. A job with a back-off then waits before it is
// queued again, longer each time. A job with MAXTRIES dies after so many failures. A dead job is not delivered. It
// stays until its TTL ends or somebody puts it back.
//
// The generation of a job says whether it is dead: each death and each return raises it by one, and odd means dead.
// What nodes say about a job counts only within its generation. The node that raises it tells the other holders.
//
// Only the node that made a delivery counts its failure, or the holder that takes its place. The highest count is valid for all.
// That holder cannot know if the consumer has given the job back for free in the meantime.

// Refusal is how a consumer gives a job back.
type Refusal struct {
	Delay int64  // seconds until the job is queued again; negative: as its back-off says, or at once if it is free
	Free  bool   // the delivery does not count as a failure
	Group bool   // the whole group of the job waits for the delay
	Yield bool   // the job gives up its place
	Body  []byte // replaces that of the job; nil: none does
	TTL   uint32 // seconds from now for which the job lives at least
	Blame

	SentAt unit.Millis // see wire.Command
}

// revises reports whether the job gets another body or TTL. r may be nil.
func (r *Refusal) revises() bool { return r != nil && (r.Body != nil || r.TTL > 0) }

// nack gives an active job back that its consumer failed to do. how may be nil.
func (s *Shard) nack(now unit.Millis, h jobid.Handle, how *Refusal, fx *model.Effects) bool {
	j := s.Table.Slot(h)
	if !j.Returns() {
		return false
	}
	failed := how == nil || !how.Free
	hasDelay := how != nil && how.Delay >= 0
	needsAttributes := how != nil && (how.Delay > 0 || how.Yield || len(how.Reason) > 0)
	if j.State() == jobstate.BackingOff && !hasDelay {
		return false
	}
	if failed && s.Table.IsDisplaced(h) {
		s.failDelivery(now, h, j)
	}
	if s.deleteIfDisplaced(now, h, fx) {
		return true
	}
	if failed {
		s.Queues.ApplyDefaultBackoff(h, j)
	}
	a := s.Table.Attributes(h)
	if needsAttributes {
		a = s.Table.AddAttributes(h)
	}
	s.Table.AddToHistory(now, h, fx, func(history *wire.History) {
		history.Nacks++
		history.Delay = 0
		if hasDelay {
			history.Delay = uint32(how.Delay)
		}
	})
	if how.revises() {
		s.revise(now, h, how, fx)
		a = s.Table.Attributes(h)
	}
	if how != nil {
		s.noteFailure(now, h, how.Blame, fx)
	}
	if failed {
		s.failDelivery(now, h, j)
	}
	if how != nil && how.Yield {
		s.Queues.YieldPlace(now, h, fx)
	}
	restsGroup := how != nil && how.Group
	switch {
	case how != nil && how.Free && how.Delay > 0:
		s.postpone(now, h, unit.Millis(how.Delay*1000), restsGroup, fx)
		return true
	case how != nil && how.Free:
		return s.enqueue(now, h, j, ownership.ByFreeNack, fx)
	case a == nil:
		return s.enqueue(now, h, j, ownership.ByNack, fx)
	}
	tries := a.Tries() + 1
	if a.CountFailure() {
		tries = a.Tries()
	}
	wait := s.Table.BackoffTime(a, tries)
	if hasDelay {
		wait = unit.Millis(how.Delay * 1000)
	}
	if wait == 0 && !a.Exhausted() {
		return s.enqueue(now, h, j, ownership.ByNack, fx)
	}
	j.CountNack()
	s.Queues.CountJobEvent(j, model.EventNacked)
	s.Table.NoteCommand(h)
	s.dieOrBackOff(now, h, wait, restsGroup, fx)
	return true
}

// failDelivery is called when a consumer reports a failure, for the statistics and the breaker.
func (s *Shard) failDelivery(now unit.Millis, h jobid.Handle, j *table.Slot) {
	if j.IsActive() && j.State() != jobstate.BackingOff {
		s.Queues.EndRun(now, h, j, model.EventFailed)
	}
	s.Queues.NoteOutcome(now, h, queues.Failed)
}

// postpone lets a job with attributes wait for some milliseconds, and counts no try.
func (s *Shard) postpone(now unit.Millis, h jobid.Handle, wait unit.Millis, restsGroup bool, fx *model.Effects) {
	s.Table.Attributes(h).DiscardTry()
	s.Table.NoteCommand(h)
	s.leaveTimeToRun(now, h, wait, fx)
	s.backOff(now, h, wait, restsGroup, fx)
}

// timeIsUp queues an active job whose lease, delay or back-off has ended. If it was a lease, the delivery has failed.
func (s *Shard) timeIsUp(now unit.Millis, h jobid.Handle, j *table.Slot, fx *model.Effects) {
	s.Queues.NoteOutcome(now, h, queues.Failed)
	if j.State() == jobstate.Leased {
		s.Queues.CountJobEvent(j, model.EventFailed)
		s.Table.NoteLapse(h)
		if planted.Is(planted.NoRequeue) {
			s.Queues.Reschedule(h, func() { j.Retime(j.Expires()) })
			return
		}
	}
	if s.deleteIfDisplaced(now, h, fx) {
		return
	}
	a := s.Queues.AttributesWhenDue(h, j)
	if a.Uncounted() {
		s.Table.AddToHistory(now, h, fx, table.CountTimeout)
	}
	if c := s.Table.Copies(h); c != nil && c.IsUndelivered() && !a.Uncounted() {
		s.enqueue(now, h, j, ownership.ByTakeover, fx)
		return
	}
	if a == nil || !j.Returns() || planted.Is(planted.UncountedTry) || !a.CountFailure() {
		s.enqueue(now, h, j, ownership.ByTimer, fx)
		return
	}
	wait := s.Table.BackoffTime(a, a.Tries())
	if wait == 0 && !a.Exhausted() {
		s.enqueue(now, h, j, ownership.ByTimer, fx)
		return
	}
	if a.Exhausted() {
		s.noteFailure(now, h, Blame{Reason: fmt.Appendf(nil, "not acknowledged within %d s", j.Retry())}, fx)
	}
	j.CountRedelivery()
	s.Queues.CountJobEvent(j, model.EventRetried)
	s.dieOrBackOff(now, h, wait, groupGoesOn, fx)
}

// dieOrBackOff handles a failed job that is not queued at once.
func (s *Shard) dieOrBackOff(now unit.Millis, h jobid.Handle, wait unit.Millis, restsGroup bool, fx *model.Effects) {
	if s.Table.Attributes(h).Exhausted() {
		s.die(now, h, fx)
	} else {
		s.leaveTimeToRun(now, h, wait, fx)
		s.backOff(now, h, wait, restsGroup, fx)
	}
}

// groupGoesOn is a value of the argument restsGroup.
const groupGoesOn = false

// backOff lets an active job wait after a failure.
func (s *Shard) backOff(now unit.Millis, h jobid.Handle, wait unit.Millis, restsGroup bool, fx *model.Effects) {
	s.Queues.Reschedule(h, func() { s.Table.BecomeBackingOff(h, min(now+wait, model.MaxTime-1), restsGroup) })
	s.Queues.DropEndedTie(h)
	s.Table.JournalStateAndAttributes(h, table.Awaited, fx)
	if s.Table.Copies(h) != nil {
		s.sendLeased(now, h, s.Table.Others(h), causedByClient, fx)
	}
}

// leaseReplaced is called when another node has a job now that a consumer of this node had. If the consumer said NACK
// there, the delivery by this node has failed, and is counted here.
func (s *Shard) leaseReplaced(now unit.Millis, h jobid.Handle, nacked bool, by nodeset.Node, fx *model.Effects) {
	a := s.Table.Attributes(h)
	switch {
	case !a.Uncounted():
	case !nacked:
		a.DiscardTry()
	case a.CountFailure() && a.Exhausted():
		s.die(now, h, fx)
	default:
		s.Table.JournalStateAndAttributes(h, table.NotAwaited, fx)
		s.sendUpdate(h, nodeset.Of(by), fx)
	}
}

// die makes a job dead, and tells its holders.
func (s *Shard) die(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	a := s.Table.AddAttributes(h)
	a.NextGeneration()
	s.Table.ForgetExpiry(h)
	s.Table.SetExtension(h, a, s.Table.KeepOf(h), now)
	s.Table.AddToHistory(now, h, fx, func(history *wire.History) { history.Deaths++ })
	s.Queues.MarkDead(now, h)
	s.Queues.CountJobEvent(s.Table.Slot(h), model.EventDied)
	s.Table.JournalStateAndAttributes(h, table.Awaited, fx)
	s.end(h, wire.Died, diedHere, fx)
	s.announceUpdate(now, h, fx)
}

// lastGeneration is the highest generation from which a job can die or come back. Another node may send any number.
const lastGeneration = 1<<32 - 3

// kick puts a dead job back into its queue.
func (s *Shard) kick(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	s.Table.AddToHistory(now, h, fx, table.CountKick)
	s.putBack(now, h, fx)
}

// putBack queues a dead job with a new generation and no failures, and tells its holders. Its history does not change.
func (s *Shard) putBack(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	j := s.Table.Slot(h)
	a := s.Table.Attributes(h)
	if s.Table.Observer() != nil {
		s.Table.Observer().Kicks(*j.ID())
	}
	s.Table.NoteReturn(h, a)
	s.Queues.Revive(now, h)
	s.renewTTL(now, h, fx)
	s.Queues.CountJobEvent(j, model.EventKicked)
	s.Table.NoteCommand(h)
	q := s.Queues.PutInQueue(now, h, j)
	s.reviewPassedExpiry(now, q, fx)
	s.Table.JournalStateAndAttributes(h, table.Awaited, fx)
	s.announceUpdate(now, h, fx)
	if others := s.Table.Others(h); !others.Empty() {
		s.sendQueued(h, others, causedByClient, fx)
	}
	s.serveWaiters(now, q, fx)
}

// renewTTL is called at each holder when it learns that a job was put back.
func (s *Shard) renewTTL(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	if j := s.Table.Slot(h); j.Expires() < now+j.TTLAfterKick() {
		s.extendTTL(h, now+j.TTLAfterKick(), fx)
	}
}

// CheckRefusal returns an error if NACK GROUP or BODY cannot work for a job.
func (s *Shard) CheckRefusal(id *jobid.ID, how *Refusal) error {
	if h := s.Table.Handle(id); how != nil && how.Group && s.Table.Lives(id) {
		if r := s.Queues.JobQueue(s.Table.Slot(h)).Rules(); r == nil || !r.Groups.Fair {
			return model.RuleErrorf("the groups of this queue do not take turns, so none can rest: leave out GROUP, or say QSET queue FAIR")
		}
	}
	if h := s.Table.Handle(id); how != nil && how.Body != nil && h != 0 && s.Table.Slot(h).IsActive() {
		return s.checkBody(h, how.Body)
	}
	return nil
}
