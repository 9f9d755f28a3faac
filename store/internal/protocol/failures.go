package protocol

import (
	"fmt"

	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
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
}

// revises reports whether the job gets another body or TTL. r may be nil.
func (r *Refusal) revises() bool { return r != nil && (r.Body != nil || r.TTL > 0) }

// nack gives an active job back that its consumer failed to do. how may be nil.
func (s *Shard) nack(now int64, h uint32, how *Refusal, fx *model.Effects) bool {
	j := s.Slot(h)
	if !j.Returns() {
		return false
	}
	failed, hasDelay := how == nil || !how.Free, how != nil && how.Delay >= 0
	needsAttributes := how != nil && (how.Delay > 0 || how.Yield || len(how.Reason) > 0)
	if j.State() == table.StateBackingOff && !hasDelay {
		return false
	}
	if failed {
		s.applyDefaultBackoff(h, j)
	}
	a := s.Attributes(h)
	if needsAttributes {
		a = s.AddAttributes(h)
	}
	s.AddToHistory(now, h, fx, func(history *wire.History) {
		history.Nacks, history.Delay = history.Nacks+1, 0
		if hasDelay {
			history.Delay = uint32(how.Delay)
		}
	})
	if how.revises() {
		s.revise(now, h, how, fx)
		a = s.Attributes(h)
	}
	if how != nil {
		s.noteFailure(now, h, how.Blame, fx)
	}
	if failed {
		s.failDelivery(now, h, j)
	}
	if how != nil && how.Yield {
		s.YieldPlace(now, h, fx)
	}
	restsGroup := how != nil && how.Group
	switch {
	case how != nil && how.Free && how.Delay > 0:
		s.postpone(now, h, how.Delay*1000, restsGroup, fx)
		return true
	case how != nil && how.Free:
		return s.enqueue(now, h, j, byFreeNack, fx)
	case a == nil:
		return s.enqueue(now, h, j, byNack, fx)
	}
	tries := a.Tries() + 1
	if a.CountFailure() {
		tries = a.Tries()
	}
	wait := s.BackoffTime(a, tries)
	if hasDelay {
		wait = how.Delay * 1000
	}
	if wait == 0 && !a.Exhausted() {
		return s.enqueue(now, h, j, byNack, fx)
	}
	j.CountNack()
	s.CountJobEvent(j, queues.EventNacked)
	s.Copies(h).PreferClient()
	s.dieOrBackOff(now, h, wait, restsGroup, fx)
	return true
}

// failDelivery is called when a consumer reports a failure, for the statistics and the breaker.
func (s *Shard) failDelivery(now int64, h uint32, j *table.Slot) {
	if j.IsActive() && j.State() != table.StateBackingOff {
		s.EndRun(now, h, j, queues.EventFailed)
	}
	s.NoteOutcome(now, h, false)
}

// postpone lets a job with attributes wait for some milliseconds, and counts no try.
func (s *Shard) postpone(now int64, h uint32, wait int64, restsGroup bool, fx *model.Effects) {
	s.Attributes(h).DiscardTry()
	s.Copies(h).PreferClient()
	s.leaveTimeToRun(now, h, wait, fx)
	s.backOff(now, h, wait, restsGroup, fx)
}

// timeIsUp queues an active job whose lease, delay or back-off has ended. If it was a lease, the delivery has failed.
func (s *Shard) timeIsUp(now int64, h uint32, j *table.Slot, fx *model.Effects) {
	s.NoteOutcome(now, h, false)
	if j.State() == table.StateLeased {
		s.CountJobEvent(j, queues.EventFailed)
		s.NoteLapse(h)
		if planted.Is(planted.NoRequeue) {
			s.Reschedule(h, func() { j.Retime(j.Expires()) })
			return
		}
	}
	a := s.attributesWhenDue(h, j)
	if a.Uncounted() {
		s.AddToHistory(now, h, fx, table.CountTimeout)
	}
	if c := s.Copies(h); c != nil && c.Is(table.FlagUnclaimed) && !a.Uncounted() {
		s.enqueue(now, h, j, byTakeover, fx)
		return
	}
	if a == nil || !j.Returns() || planted.Is(planted.UncountedTry) || !a.CountFailure() {
		s.enqueue(now, h, j, byTimer, fx)
		return
	}
	wait := s.BackoffTime(a, a.Tries())
	if wait == 0 && !a.Exhausted() {
		s.enqueue(now, h, j, byTimer, fx)
		return
	}
	if a.Exhausted() {
		s.noteFailure(now, h, Blame{Reason: fmt.Appendf(nil, "not acknowledged within %d s", j.Retry())}, fx)
	}
	j.CountRedelivery()
	s.CountJobEvent(j, queues.EventRetried)
	s.dieOrBackOff(now, h, wait, false, fx)
}

// followDelivery notes whether the node that has a job has yet to count its delivery. If that node stops or fails, this one counts it.
func (s *Shard) followDelivery(h uint32, m *announcement) {
	a, c := s.Attributes(h), s.Copies(h)
	current := m.firstHand() || m.Number == c.Number()
	if a != nil && m.Node == c.Node() && current {
		a.NoteDelivery(m.uncounted, m.Attributes)
	}
}

// dieOrBackOff handles a failed job that is not queued at once.
func (s *Shard) dieOrBackOff(now int64, h uint32, wait int64, restsGroup bool, fx *model.Effects) {
	if s.Attributes(h).Exhausted() {
		s.die(now, h, fx)
	} else {
		s.leaveTimeToRun(now, h, wait, fx)
		s.backOff(now, h, wait, restsGroup, fx)
	}
}

// backOff lets an active job wait after a failure.
func (s *Shard) backOff(now int64, h uint32, wait int64, restsGroup bool, fx *model.Effects) {
	s.Reschedule(h, func() { s.BecomeBackingOff(h, min(now+wait, model.MaxTime-1), restsGroup) })
	s.JournalStateAndAttributes(h, true, fx)
	if s.Copies(h) != nil {
		s.sendLeased(now, h, s.Others(h), true, fx)
	}
}

// leaseReplaced is called when another node has a job now that a consumer of this node had. If the consumer said NACK
// there, the delivery by this node has failed, and is counted here.
func (s *Shard) leaseReplaced(now int64, h uint32, nacked bool, by uint16, fx *model.Effects) {
	a := s.Attributes(h)
	switch {
	case !a.Uncounted():
	case !nacked:
		a.DiscardTry()
	case a.CountFailure() && a.Exhausted():
		s.die(now, h, fx)
	default:
		s.JournalStateAndAttributes(h, false, fx)
		s.sendUpdate(h, nodeset.Of(by), fx)
	}
}

// die makes a job dead, and tells its holders.
func (s *Shard) die(now int64, h uint32, fx *model.Effects) {
	a := s.AddAttributes(h)
	a.NextGeneration()
	s.SetExtension(h, a, s.KeepOf(h), now)
	s.AddToHistory(now, h, fx, func(history *wire.History) { history.Deaths++ })
	s.MarkDead(now, h)
	s.CountJobEvent(s.Slot(h), queues.EventDied)
	s.JournalStateAndAttributes(h, true, fx)
	s.end(h, wire.Died, true, fx)
	s.announceUpdate(now, h, fx)
}

// lastGeneration is the highest generation from which a job can die or come back. Another node may send any number.
const lastGeneration = 1<<32 - 3

// kick puts a dead job back into its queue.
func (s *Shard) kick(now int64, h uint32, fx *model.Effects) {
	s.AddToHistory(now, h, fx, table.CountKick)
	s.putBack(now, h, fx)
}

// putBack queues a dead job with a new generation and no failures, and tells its holders. Its history does not change.
func (s *Shard) putBack(now int64, h uint32, fx *model.Effects) {
	j, a := s.Slot(h), s.Attributes(h)
	if s.Observer() != nil {
		s.Observer().Kicks(*j.ID())
	}
	s.NoteReturn(h, a)
	s.Revive(now, h)
	s.renewTTL(now, h, fx)
	s.CountJobEvent(j, queues.EventKicked)
	s.Copies(h).PreferClient()
	q := s.PutInQueue(now, h, j)
	s.reviewPassedExpiry(now, q, fx)
	s.JournalStateAndAttributes(h, true, fx)
	s.announceUpdate(now, h, fx)
	if others := s.Others(h); !others.Empty() {
		s.sendQueued(h, others, true, fx)
	}
	s.serveWaiters(now, q, fx)
}

// renewTTL is called at each holder when it learns that a job was put back.
func (s *Shard) renewTTL(now int64, h uint32, fx *model.Effects) {
	if j := s.Slot(h); j.Expires() < now+j.TTLAfterKick() {
		s.extendTTL(h, now+j.TTLAfterKick(), fx)
	}
}

// CheckRefusal returns an error if NACK GROUP or BODY cannot work for a job.
func (s *Shard) CheckRefusal(id *jobid.ID, how *Refusal) error {
	if h := s.Handle(id); how != nil && how.Group && s.Lives(id) {
		if r := s.JobQueue(s.Slot(h)).Rules(); r == nil || !r.Groups.Fair {
			return model.RuleErrorf("the groups of this queue do not take turns, so none can rest: leave out GROUP, or say QSET queue FAIR")
		}
	}
	if h := s.Handle(id); how != nil && how.Body != nil && h != 0 && s.Slot(h).IsActive() {
		return s.checkBody(h, how.Body)
	}
	return nil
}
