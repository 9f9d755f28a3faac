package store

import (
	"fmt"

	"github.com/disqo/disqo/store/jobid"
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
func (s *protocol) nack(now int64, h uint32, how *Refusal, fx *Effects) bool {
	j := s.slots.get(h)
	if !j.returns() {
		return false
	}
	a, hasDelay := s.slots.attributes(h), how != nil && how.Delay >= 0
	needsAttributes := how != nil && (how.Delay > 0 || how.Yield || len(how.Reason) > 0)
	switch {
	case j.state == stateBackingOff && !hasDelay:
		return false
	case needsAttributes:
		a = s.addAttributes(h)
	}
	s.addToHistory(now, h, fx, func(history *wire.History) {
		if history.Nacks, history.Delay = history.Nacks+1, 0; hasDelay {
			history.Delay = uint32(how.Delay)
		}
	})
	if how.revises() {
		s.revise(now, h, how, fx)
		a = s.slots.attributes(h)
	}
	if how != nil {
		s.noteFailure(now, h, how.Blame, fx)
	}
	if how == nil || !how.Free {
		s.failDelivery(now, h, j)
	}
	if how != nil && how.Yield {
		s.yield(now, h, fx)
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
	tries := a.tries + 1
	if a.countFailure() {
		tries = a.tries
	}
	wait := s.backoffTime(a, tries)
	if hasDelay {
		wait = how.Delay * 1000
	}
	if wait == 0 && !a.exhausted() {
		return s.enqueue(now, h, j, byNack, fx)
	}
	j.nacks = saturate(j.nacks)
	s.countJobEvent(j, EventNacked)
	s.slots.copies(h).preferClient()
	s.dieOrBackOff(now, h, wait, restsGroup, fx)
	return true
}

// failDelivery is called when a consumer reports a failure, for the statistics and the breaker.
func (s *protocol) failDelivery(now int64, h uint32, j *slot) {
	if j.isActive() && j.state != stateBackingOff {
		s.endRun(now, h, j, EventFailed)
	}
	s.noteOutcome(now, h, false)
}

// postpone lets a job with attributes wait for some milliseconds, and counts no try.
func (s *protocol) postpone(now int64, h uint32, wait int64, restsGroup bool, fx *Effects) {
	s.slots.attributes(h).flags &^= attrDelivered
	s.slots.copies(h).preferClient()
	s.leaveTimeToRun(now, h, wait, fx)
	s.backOff(now, h, wait, restsGroup, fx)
}

// timeIsUp queues an active job whose lease, delay or back-off has ended. If it was a lease, the delivery has failed.
func (s *protocol) timeIsUp(now int64, h uint32, j *slot, fx *Effects) {
	s.noteOutcome(now, h, false)
	if j.state == stateLeased {
		s.countJobEvent(j, EventFailed)
		s.noteLapse(h)
		if planted.Is(planted.NoRequeue) {
			s.reschedule(h, func() { j.retime(j.etime) })
			return
		}
	}
	a := s.slots.attributes(h)
	if a.uncounted() {
		s.addToHistory(now, h, fx, countTimeout)
	}
	if c := s.slots.copies(h); c != nil && c.flags&flagUnclaimed != 0 && !a.uncounted() {
		s.enqueue(now, h, j, byTakeover, fx)
		return
	}
	if a == nil || !j.returns() || planted.Is(planted.UncountedTry) || !a.countFailure() {
		s.enqueue(now, h, j, byTimer, fx)
		return
	}
	wait := s.backoffTime(a, a.tries)
	if wait == 0 && !a.exhausted() {
		s.enqueue(now, h, j, byTimer, fx)
		return
	}
	if a.exhausted() {
		s.noteFailure(now, h, Blame{Reason: fmt.Appendf(nil, "not acknowledged within %d s", j.retry)}, fx)
	}
	j.redeliveries = saturate(j.redeliveries)
	s.countJobEvent(j, EventRetried)
	s.dieOrBackOff(now, h, wait, false, fx)
}

// followDelivery notes whether the node that has a job has yet to count its delivery. If that node stops or fails, this one counts it.
func (s *protocol) followDelivery(h uint32, m *announcement) {
	a, c := s.slots.attributes(h), s.slots.copies(h)
	current := m.firstHand() || m.Number == c.number
	if a != nil && m.Node == c.node && current {
		a.noteDelivery(m)
	}
}

// noteDelivery takes over from an announcement whether a delivery has yet to count.
func (a *attributes) noteDelivery(m *announcement) {
	if a.flags &^= attrDelivered; m.uncounted && m.Attributes != nil && m.Attributes.Tries == a.tries {
		a.flags |= attrDelivered
	}
}

// dieOrBackOff handles a failed job that is not queued at once.
func (s *protocol) dieOrBackOff(now int64, h uint32, wait int64, restsGroup bool, fx *Effects) {
	if s.slots.attributes(h).exhausted() {
		s.die(now, h, fx)
	} else {
		s.leaveTimeToRun(now, h, wait, fx)
		s.backOff(now, h, wait, restsGroup, fx)
	}
}

// countFailure counts the delivery by this node as failed. It returns false if there was none.
func (a *attributes) countFailure() bool {
	if a.flags&attrDelivered == 0 {
		return false
	}
	a.flags &^= attrDelivered
	a.tries = saturate(a.tries)
	if planted.Is(planted.HastyDeath) {
		a.tries = saturate(a.tries)
	}
	return true
}

func (a *attributes) exhausted() bool { return a.maxTries > 0 && a.tries >= a.maxTries }

// backoffTime returns how long a job waits after so many failed deliveries, in milliseconds. The time doubles after
// each, and varies by a tenth.
func (s *protocol) backoffTime(a *attributes, tries uint16) int64 {
	if a.backoffFirst == 0 {
		return 0
	}
	wait := a.backoffSeconds(tries)
	return wait*900 + int64(s.random()%uint64(wait*200+1))
}

// backoffSeconds returns the back-off after so many failures, without jitter.
func (a *attributes) backoffSeconds(tries uint16) int64 {
	wait := int64(a.backoffMax)
	if n := tries - 1; n < 32 {
		wait = min(wait, int64(a.backoffFirst)<<n)
	}
	return wait
}

// backOff lets an active job wait after a failure.
func (s *protocol) backOff(now int64, h uint32, wait int64, restsGroup bool, fx *Effects) {
	s.reschedule(h, func() { s.becomeBackingOff(h, min(now+wait, maxTime-1), restsGroup) })
	s.journalStateAndAttributes(h, true, fx)
	if s.slots.copies(h) != nil {
		s.sendLeased(now, h, s.others(h), true, fx)
	}
}

// leaseReplaced is called when another node has a job now that a consumer of this node had. If the consumer said NACK
// there, the delivery by this node has failed, and is counted here.
func (s *protocol) leaseReplaced(now int64, h uint32, nacked bool, by uint16, fx *Effects) {
	a := s.slots.attributes(h)
	switch {
	case a == nil || a.flags&attrDelivered == 0:
	case !nacked:
		a.flags &^= attrDelivered
	case a.countFailure() && a.exhausted():
		s.die(now, h, fx)
	default:
		s.journalStateAndAttributes(h, false, fx)
		s.sendUpdate(h, nodeset.Of(by), fx)
	}
}

// die makes a job dead, and tells its holders.
func (s *protocol) die(now int64, h uint32, fx *Effects) {
	a := s.addAttributes(h)
	a.generation++
	s.setExtension(h, a, s.keepOf(h), now)
	s.addToHistory(now, h, fx, func(history *wire.History) { history.Deaths++ })
	s.markDead(now, h)
	s.countJobEvent(s.slots.get(h), EventDied)
	s.journalStateAndAttributes(h, true, fx)
	s.end(h, wire.Died, true, fx)
	s.announceUpdate(now, h, fx)
}

// lastGeneration is the highest generation from which a job can die or come back. Another node may send any number.
const lastGeneration = 1<<32 - 3

// kick puts a dead job back into its queue.
func (s *protocol) kick(now int64, h uint32, fx *Effects) {
	s.addToHistory(now, h, fx, countKick)
	s.putBack(now, h, fx)
}

// putBack is kick without an entry in the job's history.
func (s *protocol) putBack(now int64, h uint32, fx *Effects) {
	j, a := s.slots.get(h), s.slots.attributes(h)
	if s.observer != nil {
		s.observer.Kicks(j.id)
	}
	a.generation++
	s.setExtension(h, a, s.keepOf(h), 0)
	a.tries, j.nacks, j.redeliveries = 0, 0, 0
	s.revive(now, h)
	s.renewTTL(now, h, fx)
	s.countJobEvent(j, EventKicked)
	s.slots.copies(h).preferClient()
	q := s.putInQueue(now, h, j)
	s.journalStateAndAttributes(h, true, fx)
	s.announceUpdate(now, h, fx)
	if others := s.others(h); !others.Empty() {
		s.sendQueued(h, others, true, fx)
	}
	s.serveWaiters(now, q, fx)
}

// ttlAfterKick returns how long a job lives at least after KICK, in milliseconds: its TTL in the minutes that its id has.
func (j *slot) ttlAfterKick() int64 { return max(1, int64(j.id.TTLMinutes())) * 60_000 }

// renewTTL is called at each holder when it learns that a job was put back.
func (s *protocol) renewTTL(now int64, h uint32, fx *Effects) {
	if j := s.slots.get(h); j.etime < now+j.ttlAfterKick() {
		s.extendTTL(h, now+j.ttlAfterKick(), fx)
	}
}

// CheckRefusal returns an error if NACK GROUP or BODY cannot work for a job.
func (s *protocol) CheckRefusal(id *jobid.ID, how *Refusal) error {
	if h := s.index.Find(id); how != nil && how.Group && s.lives(id) {
		if r := s.queues[s.slots.get(h).queue].rules(); r == nil || !r.Groups.Fair {
			return refusal("the groups of this queue do not take turns, so none can rest: leave out GROUP, or say QSET queue FAIR")
		}
	}
	if h := s.index.Find(id); how != nil && how.Body != nil && h != 0 && s.slots.get(h).isActive() {
		return s.checkBody(h, how.Body)
	}
	return nil
}
