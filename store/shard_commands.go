package store

import (
	"cmp"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// These methods do what commands of clients ask for.

// Add adds a job. If other nodes should hold the job too, it asks them. waits says that the producer must wait for
// them: the Adder will be told, and the job is queued then. Otherwise Add queues the job, or starts its DELAY. Add
// refuses with ErrMaxLen, ErrPaused, ErrTooManyQueues, ErrFull or a *RuleError.
//
// If the key of the job belongs to another one, the error is *Taken, here or for the Adder.
func (s *Shard) Add(now int64, spec *Spec, fx *Effects) (waits bool, err error) {
	if s.observer != nil {
		s.observer.Adds(*spec)
	}
	if len(spec.Unique) > 0 {
		return s.addUnique(now, spec, fx)
	}
	return s.addPlain(now, spec, fx)
}

// GiveUp ends the wait of a producer for copies; its Adder is not told. The job is acknowledged, so that all holders
// forget it. ok is false if the producer does not wait any more, or if enough nodes hold the job: then it is added.
// Otherwise confirmed is the number of nodes that hold the job, and silent has those that were asked and did not answer.
func (s *Shard) GiveUp(now int64, id *jobid.ID, fx *Effects) (confirmed int, silent nodeset.Set, ok bool) {
	if c := s.claims.byID[*id]; c != nil {
		s.dropClaim(now, c, fx)
		return 0, c.waiting, true
	}
	h := s.index.Find(id)
	if h == 0 {
		return 0, silent, false
	}
	j := s.slots.get(h)
	if j.state != stateWaitRepl {
		return 0, silent, false
	}
	if s.canHandOut(h) {
		s.handOut(now, h, fx)
		return 0, silent, false
	}
	delete(s.adders, h)
	have := s.confirmed(h)
	silent = s.pending(h).Minus(s.refusing(now))
	s.discard(now, h, fx)
	return have.Len(), silent, true
}

// Fetch delivers up to n jobs of a queue to yield, until yield returns false. It makes the queue live.
func (s *Shard) Fetch(now int64, name []byte, how Taking, n int, fx *Effects, yield func(*Job) bool) (int, error) {
	if how.Side != 0 && !s.view.sharesLists() && s.lookup(name) == nil {
		return 0, nil // programs look into many lists that do not exist
	}
	if !s.MayName(name) {
		return 0, nil
	}
	q, err := s.intern(name)
	if err != nil {
		return 0, err
	}
	if s.makeLive(q, now); how.Side.OfSet() || q.isSet() {
		return s.popMembers(now, q, how, n, fx, yield)
	}
	if q.pause&PauseOut != 0 {
		return 0, nil
	}
	if err := q.checkPop(how.Side); err != nil {
		return 0, err
	}
	got := 0
	for got < n && s.deliverable(now, q) {
		got++
		if !yield(s.pop(now, q, how, fx)) {
			break
		}
	}
	if got == 0 {
		s.requestJobs(now, q, false, fx)
	}
	return got, nil
}

// Block puts w at the end of a queue's line. If a job came meanwhile, it delivers that at once.
// The ticket is nil if the claim of w is taken, here or elsewhere: then w need not wait for further queues. Block
// refuses with ErrTooManyQueues or ErrNoMemory.
func (s *Shard) Block(now int64, name []byte, how Taking, w Waiter, fx *Effects) (*Ticket, error) {
	if !s.MayName(name) {
		return nil, ErrNoMemory
	}
	q, err := s.intern(name)
	if err != nil {
		return nil, err
	}
	s.makeLive(q, now)
	q.atime = now
	if how.Move == nil && s.deliverable(now, q) && q.offers(how.Side) {
		if w.Claim() {
			s.deliver(now, q, how, w, fx)
		}
		return nil, nil
	}
	how.Since = cmp.Or(how.Since, now)
	t := s.wait(q, w, how)
	if s.hasJobToDeliver(q) {
		s.serveWaiters(now, q, fx)
	} else {
		s.requestJobs(now, q, false, fx)
	}
	return t, nil
}

// Serve gives the jobs of a queue to those who wait for them; see Effects.Postpone.
func (s *Shard) Serve(now int64, name []byte, fx *Effects) {
	if q := s.lookup(name); q != nil && q.unserved {
		s.serveWaiters(now, q, fx)
	}
}

// Unblock takes a ticket out of its line, if it still stands there.
func (s *Shard) Unblock(t *Ticket, fx *Effects) {
	if t.queue != nil {
		s.endWait(t.queue, t, fx)
	}
}

// Ack acknowledges a job: it is done. It reports whether the job was known and not yet acknowledged. If other nodes
// hold the job, the acknowledgement is kept, without the body, until they know. That of an unknown job is kept for a
// while too, for nodes that know it.
func (s *Shard) Ack(now int64, id *jobid.ID, fx *Effects) bool {
	ok, _ := s.AckDelivery(now, id, 0, fx)
	return ok
}

// AckDelivery is Ack for the delivery with a token, or any delivery if token is 0. It does nothing if there was a later
// one. It refuses with ErrTooManyAcks.
func (s *Shard) AckDelivery(now int64, id *jobid.ID, token int64, fx *Effects) (bool, error) {
	h := s.index.Find(id)
	if h == 0 {
		return false, s.addOrphanAck(now, id, token, fx)
	}
	if token != 0 && s.Outdated(id, token) {
		return false, nil
	}
	j := s.slots.get(h)
	if j.state == stateAcked {
		tries := s.slots.copies(h).tries
		if s.collect(now, h, fx); s.index.Find(id) == h {
			s.slots.copies(h).tries = tries // repeated commands must not use up the tries
		}
		return false, nil
	}
	outcome := EventDone
	if s.bringsFailure(id) {
		outcome = EventFailed
	}
	s.endRun(now, h, j, outcome)
	s.countJobEvent(j, EventAcked)
	s.acknowledge(now, h, j, fx)
	return true, nil
}

// AckWithResult is AckDelivery with a result of up to MaxResult bytes. Those who wait for the job get it, and with KEEP it is
// kept.
func (s *Shard) AckWithResult(now int64, id *jobid.ID, token int64, result []byte, fx *Effects) (bool, error) {
	if result == nil {
		result = []byte{}
	}
	s.beginEnding(id, &wire.End{At: now, Result: result})
	defer s.stopEnding()
	return s.AckDelivery(now, id, token, fx)
}

// AckFailed is AckDelivery for a job that has failed for good. Up to MaxTrace bytes of the reason are kept.
func (s *Shard) AckFailed(now int64, id *jobid.ID, token int64, b Blame, fx *Effects) (bool, error) {
	if !s.is(id, stateAcked) { // the first acknowledgement counts
		s.beginEnding(id, &wire.End{Fate: wire.Failed, At: now, Result: wire.CutText(b.Reason, wire.MaxTrace), Worker: b.Worker})
		defer s.stopEnding()
	}
	return s.AckDelivery(now, id, token, fx)
}

// FastAck deletes a job, and tells its holders once to do the same, or all nodes if it is not known here. A node that
// does not get the message keeps the job. FastAck reports whether the job was known, and not acknowledged.
//
// It is Ack if this node must remember the end: a message that is sent only once cannot be withheld, and each holder of a dead job
// would run commands for it until the message arrives.
func (s *Shard) FastAck(now int64, id *jobid.ID, fx *Effects) bool {
	h := s.index.Find(id)
	live := h != 0 && s.slots.get(h).state != stateAcked
	if fx.Replacement != nil || s.isWithheld(id) || s.is(id, stateDead) {
		s.Ack(now, id, fx)
		return live
	}
	if h == 0 {
		s.dropOrphanAck(id)
		s.recentEnds.NoteUnknown(now)
		s.sendAfterAOF(s.view.Known, &wire.DelJob{ID: *id}, fx)
		return false
	}
	if live {
		s.endRun(now, h, s.slots.get(h), EventDone)
	}
	s.noteOutcome(now, h, true)
	s.finishAs(now, h, wire.Acknowledged, fx)
	s.end(h, wire.Done, false, fx)
	s.notifyAdder(h, nil, fx)
	to := s.others(h)
	if s.handedOver(h) { // the receiver may have passed it on, and forgotten it
		to = to.Or(s.view.Known)
	}
	s.sendAfterAOF(to, &wire.DelJob{ID: *id}, fx)
	s.drop(now, h, fx)
	return live
}

// Delete removes a job from this node, in whatever state, and reports whether it was known. If that ends a job with
// KEEP, it is a finished one then.
func (s *Shard) Delete(now int64, id *jobid.ID, fx *Effects) bool {
	wasFinished := s.deleteFinished(id, fx)
	h := s.index.Find(id)
	if h != 0 && s.others(h).Empty() {
		s.finishAs(now, h, wire.Deleted, fx)
	}
	if s.freeKey(id, fx); h == 0 {
		return wasFinished
	}
	if s.others(h).Empty() {
		s.end(h, wire.Gone, false, fx)
	}
	s.drop(now, h, fx)
	return true
}

// Discard deletes a job at all its holders, as a purge does. It returns false for unknown and acknowledged jobs.
func (s *Shard) Discard(now int64, id *jobid.ID, fx *Effects) bool {
	if f := s.finished.Find(id); f != nil {
		s.recallFinished(f, fx)
		return s.deleteFinished(id, fx)
	}
	h := s.index.Find(id)
	if h == 0 || s.slots.get(h).state == stateAcked {
		return false
	}
	if s.markDiscarded(now, h, fx) {
		s.collectInTurn(now, h, fx)
	}
	return true
}

// Enqueue puts an active job back into its queue and ends its DELAY or lease. It returns false for unknown jobs, queued
// ones, and at-most-once jobs that were delivered.
func (s *Shard) Enqueue(now int64, id *jobid.ID, fx *Effects) bool {
	h := s.index.Find(id)
	if h != 0 && s.slots.history(h) != nil && s.phaseOf(h) == Delayed {
		s.addToHistory(now, h, fx, countKick)
		return s.enqueue(now, h, s.slots.get(h), byFreeNack, fx)
	}
	return h != 0 && s.enqueue(now, h, s.slots.get(h), byClient, fx)
}

// Return takes a delivery back that did not reach its consumer. lease and turn are NextQueue and Turn of the delivered
// view. If the job has moved on since then, Return does nothing. The delivery does not count as a try, and an
// at-most-once job counts as not delivered.
func (s *Shard) Return(now int64, id *jobid.ID, lease int64, turn uint8, fx *Effects) bool {
	h := s.index.Find(id)
	if h == 0 {
		return false
	}
	j := s.slots.get(h)
	if !j.withConsumer() || j.qtime != lease || j.flags>>seqShift != turn {
		return false
	}
	if s.observer != nil {
		s.observer.Returns(*id)
	}
	if j.isSpent() {
		s.takeBack(h)
	}
	s.addToHistory(now, h, fx, uncountDelivery)
	return s.enqueue(now, h, j, byReturn, fx)
}

// GiveBack is Return for a delivery that may be that of an earlier leader.
//
// Invariant: the delivery does not count as a try, and a later delivery keeps its lease, here or at a follower.
func (s *Shard) GiveBack(now int64, id *jobid.ID, lease int64, turn uint8, fx *Effects) {
	if s.Return(now, id, lease, turn, fx) {
		return
	}
	h := s.index.Find(id)
	if h == 0 || !s.isStandby(h) || !s.slots.get(h).mayBeLeased() {
		return
	}
	if owner := s.slots.copies(h).node; s.view.Role.leads() && s.view.Gathered.Has(owner) { // only that follower knows which delivery it has
		s.send(nodeset.Of(owner), &wire.GiveBack{ID: *id, Lease: lease, Turn: turn}, fx)
		return
	}
	if s.observer != nil {
		s.observer.Returns(*id)
	}
	s.addToHistory(now, h, fx, uncountDelivery)
	s.enqueue(now, h, s.slots.get(h), byFreeNack, fx)
}

// Dequeue takes a job out of its queue without delivering it. An at-least-once job comes back after its retry time.
func (s *Shard) Dequeue(now int64, id *jobid.ID, fx *Effects) bool {
	h := s.index.Find(id)
	if h == 0 {
		return false
	}
	j := s.slots.get(h)
	if j.state != stateQueued {
		return false
	}
	next := nextPeriod(j.qtime, j.retry, now)
	s.takeFromQueue(now, h, j)
	s.reschedule(h, func() {
		j.retime(next)
		s.becomeIdle(h)
	})
	s.journalState(h, true, fx)
	return true
}

// Nack gives a job back that its consumer failed to do; how may be nil. The job is queued again, at once or after a
// delay or back-off, or it dies. Nack returns false for unknown, queued and dead jobs, for those that back off already,
// and for at-most-once jobs that were delivered.
func (s *Shard) Nack(now int64, id *jobid.ID, how *Refusal, fx *Effects) bool {
	h := s.index.Find(id)
	if h == 0 || planted.Is(planted.DroppedNack) {
		return false
	}
	return s.nack(now, h, how, fx)
}

// Crash gives a job back because the connection that held it has ended. It returns false where Nack does.
func (s *Shard) Crash(now int64, id *jobid.ID, worker string, fx *Effects) bool {
	h := s.index.Find(id)
	return h != 0 && !planted.Is(planted.DroppedNack) && s.crash(now, h, worker, fx)
}

// Bury makes an active or queued job dead. It returns false for other jobs, and for at-most-once jobs that were delivered.
func (s *Shard) Bury(now int64, id *jobid.ID, b Blame, fx *Effects) bool {
	h := s.index.Find(id)
	if h == 0 {
		return false
	}
	j := s.slots.get(h)
	if deliverable := j.state == stateQueued || j.returns(); !deliverable || s.generation(h) >= lastGeneration {
		return false
	}
	s.noteFailure(now, h, b, fx)
	s.failDelivery(now, h, j)
	s.die(now, h, fx)
	return true
}

// Kick puts up to n dead jobs of a queue back, the oldest first. It takes only jobs that were created after a time, in
// nanoseconds, and returns the creation time of the last one. So a job that dies again meanwhile is not taken twice.
func (s *Shard) Kick(now int64, name []byte, after int64, n int, fx *Effects) (done int, last int64) {
	q := s.lookup(name)
	if q == nil || q.dead == nil {
		return 0, after
	}
	var list []uint32
	q.dead.Scan(func(h uint32) bool {
		if s.slots.get(h).ctime > after && s.slots.attributes(h).generation < lastGeneration {
			list = append(list, h)
		}
		return len(list) < n
	})
	for _, h := range list {
		after = s.slots.get(h).ctime
		s.kick(now, h, fx)
	}
	return len(list), after
}

// KickJob puts a dead job back, and reports whether it was dead.
func (s *Shard) KickJob(now int64, id *jobid.ID, fx *Effects) bool {
	h := s.index.Find(id)
	if h == 0 || s.slots.get(h).state != stateDead || s.generation(h) >= lastGeneration {
		return false
	}
	s.kick(now, h, fx)
	return true
}

// Promote changes the priority of a job, and tells the other holders once. It returns false for unknown and
// acknowledged jobs.
func (s *Shard) Promote(id *jobid.ID, priority uint32, fx *Effects) bool {
	h := s.index.Find(id)
	if h == 0 || s.slots.get(h).state == stateAcked {
		return false
	}
	a := s.addAttributes(h)
	s.setPriority(h, priority, saturate(a.priorityChanges))
	s.journalStateAndAttributes(h, true, fx)
	s.sendUpdate(h, s.others(h), fx)
	return true
}

// OrphanAck returns until when the acknowledgement of a job is kept that is not known here. ok is false if there is
// none.
func (s *Shard) OrphanAck(id *jobid.ID) (expires int64, ok bool) {
	if o := s.orphanAcks[*id]; o != nil {
		return o.etime, true
	}
	return 0, false
}

// LeasedFrom returns the queue of a job if a consumer of this node still has it from the delivery with that
// Job.DeliverySeq.
func (s *Shard) LeasedFrom(id *jobid.ID, seq uint8) (queue string, ok bool) {
	h := s.index.Find(id)
	if h == 0 {
		return "", false
	}
	j := s.slots.get(h)
	if j.flags>>seqShift != seq || !j.withConsumer() {
		return "", false
	}
	return s.queues[j.queue].name, true
}

// GiveBackToLeader is GiveBack at the node that serves the lists, or here if there is no link to it.
func (s *Shard) GiveBackToLeader(now int64, id *jobid.ID, lease int64, turn uint8, fx *Effects) {
	if leader := s.view.Leader; s.follows(leader) && s.view.Current.Has(leader) {
		s.send(nodeset.Of(leader), &wire.GiveBack{ID: *id, Lease: lease, Turn: turn}, fx)
	} else {
		s.GiveBack(now, id, lease, turn, fx)
	}
}
