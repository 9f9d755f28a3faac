package protocol

import (
	"cmp"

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

// These methods do what commands of clients ask for.

// Add adds a job. If other nodes should hold the job too, it asks them. waits says that the producer must wait for
// them: the Adder will be told, and the job is queued then. Otherwise Add queues the job, or starts its DELAY. Add
// refuses with ErrMaxLen, ErrPaused, ErrTooManyQueues, ErrFull or a *RuleError.
//
// If the key of the job belongs to another one, the error is *Taken, here or for the Adder.
func (s *Shard) Add(now unit.Millis, spec *model.Spec, fx *model.Effects) (waits bool, err error) {
	if s.Table.Observer() != nil {
		s.Table.Observer().Adds(*spec)
	}
	if len(spec.Unique) > 0 {
		return s.Claims.begin(now, spec, fx)
	}
	return s.addPlain(now, spec, fx)
}

// GiveUp ends the wait of a producer for copies; its Adder is not told. The job is withdrawn; see also
// copy_recall.go. ok is false if the producer does not wait any more, or if enough nodes hold the job: then it is added.
// Otherwise confirmed is the number of nodes that hold the job, and silent has those that were asked and did not answer.
// The job of a model.Keeper stays, and its wait for a key goes on.
func (s *Shard) GiveUp(now unit.Millis, id *jobid.ID, fx *model.Effects) (confirmed int, silent nodeset.Set, ok bool) {
	if s.Claims.has(id) {
		silent, ok = s.Claims.giveUp(now, id, fx)
		return 0, silent, ok
	}
	h := s.Table.Handle(id)
	if s.Table.Is(id, jobstate.WaitRepl) && s.lowerSync(h) {
		s.checkCopies(now, h, fx)
	}
	if !s.Table.Is(id, jobstate.WaitRepl) {
		return 0, silent, false
	}
	if s.canHandOut(h) {
		s.handOut(now, h, fx)
		return 0, silent, false
	}
	adder := s.adders[h]
	delete(s.adders, h)
	have := s.Table.Confirmed(h)
	silent = s.Table.Pending(h).Minus(s.refusing(now))
	s.withdrawUnlessKept(now, h, adder, fx)
	if c := s.Claims.adding(id); c != nil {
		s.Claims.drop(now, c, fx)
	}
	return have.Len(), silent, true
}

// Fetch delivers up to n jobs of a queue to yield, until yield returns false. It makes the queue live.
func (s *Shard) Fetch(now unit.Millis, name []byte, how model.FetchOptions, n int, fx *model.Effects, yield func(*model.Job) bool) (int, error) {
	if how.Side != 0 && !s.Table.View().SharesLists() && s.Queues.Lookup(name) == nil {
		return 0, nil // programs look into many lists that do not exist
	}
	if !s.Queues.MayName(name) {
		return 0, nil
	}
	q, err := s.Queues.Intern(name)
	if err != nil {
		return 0, err
	}
	s.Queues.MakeLive(q, now)
	if how.Side.OfSet() || q.IsSet() {
		return s.popMembers(now, q, how, n, fx, yield)
	}
	if q.Pause()&model.PauseOut != 0 {
		return 0, nil
	}
	if err := q.CheckPop(how.Side); err != nil {
		return 0, err
	}
	got := 0
	for got < n && s.Queues.Deliverable(now, q) {
		got++
		if !yield(s.pop(now, q, how, fx)) {
			break
		}
	}
	if got == 0 && !how.Pulls && !(how.Waits && q.LeaveRequestToWait()) {
		q.NoteAppetite(n)
		s.requestJobs(now, q, consumerWaits, fx)
	}
	return got, nil
}

// Block puts w at the end of a queue's line. If a job came meanwhile, it delivers that at once.
// The ticket is nil if the claim of w is taken, here or elsewhere: then w need not wait for further queues. Block
// refuses with ErrTooManyQueues or ErrNoMemory.
func (s *Shard) Block(now unit.Millis, name []byte, how model.FetchOptions, w model.Waiter, fx *model.Effects) (*queues.Ticket, error) {
	if !s.Queues.MayName(name) {
		return nil, model.ErrNoMemory
	}
	q, err := s.Queues.Intern(name)
	if err != nil {
		return nil, err
	}
	s.Queues.KeepLive(q, now)
	if how.Move == nil && s.Queues.Deliverable(now, q) && q.Offers(how.Side) {
		if w.Claim() {
			s.deliver(now, q, how, w, fx)
		}
		return nil, nil
	}
	how.Since = cmp.Or(how.Since, now)
	t := s.Queues.Wait(q, w, how)
	if s.Queues.HasJobToDeliver(q) {
		s.serveWaiters(now, q, fx)
	} else {
		q.NoteAppetite(1 + how.More)
		s.requestJobs(now, q, consumerWaits, fx)
	}
	return t, nil
}

// Serve gives the jobs of a queue to those who wait for them; see Effects.Postpone.
func (s *Shard) Serve(now unit.Millis, name []byte, fx *model.Effects) {
	if q := s.Queues.Lookup(name); q != nil && q.IsUnserved() {
		s.serveWaiters(now, q, fx)
	}
}

// Unblock takes a ticket out of its line, if it still stands there.
func (s *Shard) Unblock(t *queues.Ticket, fx *model.Effects) {
	if t.Queue() != nil {
		s.endWait(t.Queue(), t, fx)
	}
}

// Ack acknowledges a job: it is done. It reports whether the job was known and not yet acknowledged. If other nodes
// hold the job, the acknowledgement is kept, without the body, until they know. That of an unknown job is kept for a
// while too, for nodes that know it.
func (s *Shard) Ack(now unit.Millis, id *jobid.ID, fx *model.Effects) bool {
	ok, _ := s.AckDelivery(now, id, 0, fx)
	return ok
}

// AckDelivery acknowledges the delivery with a token, or any delivery if token is 0. It does nothing if there was a later one. It
// refuses with ErrTooManyAcks.
func (s *Shard) AckDelivery(now unit.Millis, id *jobid.ID, token int64, fx *model.Effects) (bool, error) {
	return s.ackJob(now, s.Table.Handle(id), id, token, fx)
}

// ackJob is AckDelivery after the look-up. h is 0 if the job is unknown.
func (s *Shard) ackJob(now unit.Millis, h jobid.Handle, id *jobid.ID, token int64, fx *model.Effects) (bool, error) {
	if h == 0 {
		return false, s.addOrphanAck(now, id, token, fx)
	}
	if token != 0 && s.Table.Outdated(id, token) {
		return false, nil
	}
	j := s.Table.Slot(h)
	if j.State() == jobstate.Acked {
		tries := s.Table.Copies(h).Tries()
		s.collect(now, h, fx)
		if s.Table.Handle(id) == h {
			s.Table.Copies(h).LimitTries(tries) // repeated commands must not use up the tries
		}
		return false, nil
	}
	outcome := model.EventDone
	if s.bringsFailure(id) {
		outcome = model.EventFailed
	}
	s.Queues.EndRun(now, h, j, outcome)
	s.Queues.CountJobEvent(j, model.EventAcked)
	s.acknowledge(now, h, j, fx)
	return true, nil
}

// AckWithResult acknowledges a delivery with a result of up to MaxResult bytes. Those who wait for the job get it, and with KEEP
// it is kept.
func (s *Shard) AckWithResult(now unit.Millis, id *jobid.ID, token int64, result []byte, fx *model.Effects) (bool, error) {
	if result == nil {
		result = []byte{}
	}
	s.beginEnding(id, &wire.End{At: now, Result: result})
	defer s.stopEnding()
	return s.AckDelivery(now, id, token, fx)
}

// AckFailed acknowledges a delivery whose job has failed for good. Up to MaxTrace bytes of the reason are kept.
func (s *Shard) AckFailed(now unit.Millis, id *jobid.ID, token int64, b Blame, fx *model.Effects) (bool, error) {
	if !s.Table.Is(id, jobstate.Acked) { // the first acknowledgement counts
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
func (s *Shard) FastAck(now unit.Millis, id *jobid.ID, fx *model.Effects) bool {
	h := s.Table.Handle(id)
	live := h != 0 && s.Table.Slot(h).State() != jobstate.Acked
	if fx.Replacement != nil || s.Table.IsWithheld(id) || s.Table.Is(id, jobstate.Dead) {
		s.Ack(now, id, fx)
		return live
	}
	if h == 0 {
		s.dropOrphanAck(id)
		s.recentEnds.NoteUnknown(now)
		s.sendAfterAOF(s.Table.View().Known, &wire.DelJob{ID: *id}, fx)
		return false
	}
	if live {
		s.Queues.EndRun(now, h, s.Table.Slot(h), model.EventDone)
	}
	s.Queues.NoteOutcome(now, h, queues.Succeeded)
	s.finishAs(now, h, wire.Acknowledged, fx)
	s.end(h, wire.Done, noDeathHere, fx)
	s.notifyAdder(h, nil, fx)
	to := s.Table.Others(h)
	if s.Table.HandedOver(h) { // the receiver may have passed it on, and forgotten it
		to = to.Or(s.Table.View().Known)
	}
	s.sendAfterAOF(to, &wire.DelJob{ID: *id, Cutoff: s.Table.CutoffOf(h)}, fx)
	s.drop(now, h, fx)
	return live
}

// Delete removes a job from this node, in whatever state, and reports whether it was known. If that ends a job with
// KEEP, it is a finished one then.
func (s *Shard) Delete(now unit.Millis, id *jobid.ID, fx *model.Effects) bool {
	wasFinished := s.Table.DeleteFinished(id, fx)
	h := s.Table.Handle(id)
	if h != 0 && s.Table.Others(h).Empty() {
		s.finishAs(now, h, wire.Deleted, fx)
	}
	s.Table.FreeKey(id, fx)
	if h == 0 {
		return wasFinished
	}
	if s.Table.Others(h).Empty() {
		s.end(h, wire.Gone, noDeathHere, fx)
	}
	s.drop(now, h, fx)
	return true
}

// FreeKeptKey frees the unique key that FOR keeps of a job that has ended.
func (s *Shard) FreeKeptKey(id *jobid.ID, fx *model.Effects) {
	if !s.Table.Lives(id) {
		s.Table.FreeKey(id, fx)
	}
}

// Discard deletes a job at all its holders, as a purge does. It returns false for unknown and acknowledged jobs.
func (s *Shard) Discard(now unit.Millis, id *jobid.ID, fx *model.Effects) bool {
	if f := s.Table.Finished().Find(id); f != nil {
		s.recallFinished(f, fx)
		return s.Table.DeleteFinished(id, fx)
	}
	h := s.Table.Handle(id)
	if h == 0 || s.Table.Slot(h).State() == jobstate.Acked {
		return false
	}
	if s.markDiscarded(now, h, fx) {
		s.collectInTurn(now, h, fx)
	}
	return true
}

// Enqueue puts an active job back into its queue and ends its DELAY or lease. It returns false for unknown jobs, queued
// ones, and at-most-once jobs that were delivered.
func (s *Shard) Enqueue(now unit.Millis, id *jobid.ID, fx *model.Effects) bool {
	h := s.Table.Handle(id)
	if h != 0 && s.Table.History(h) != nil && s.Queues.PhaseOf(h) == model.Delayed {
		s.Table.AddToHistory(now, h, fx, table.CountKick)
		return s.enqueue(now, h, s.Table.Slot(h), ownership.ByFreeNack, fx)
	}
	return h != 0 && s.enqueue(now, h, s.Table.Slot(h), ownership.ByEnqueue, fx)
}

// dequeue takes a job out of its queue. It first announces the job, because announceSoon may be pending, and would say nothing afterwards.
// A holder that still knows an earlier lease would count it as a try.
func (s *Shard) dequeue(now unit.Millis, id *jobid.ID, fx *model.Effects) bool {
	h := s.Table.Handle(id)
	if h != 0 && s.Table.Slot(h).State() == jobstate.Queued && s.Table.Slot(h).Retry() > 0 {
		s.announce(now, s.Table.Others(h), h, fx)
	}
	return s.Queues.Dequeue(now, id, fx)
}

// Return takes a delivery back that did not reach its consumer. lease and turn are NextQueue and Turn of the delivered
// view. If the job has moved on since then, Return does nothing. The delivery does not count as a try, and an
// at-most-once job counts as not delivered.
func (s *Shard) Return(now unit.Millis, id *jobid.ID, lease unit.Millis, turn uint8, fx *model.Effects) bool {
	h := s.Table.Handle(id)
	if h == 0 {
		return false
	}
	j := s.Table.Slot(h)
	if !j.WithConsumer() || j.Due() != lease || j.DeliverySeq() != turn {
		return false
	}
	if s.Table.Observer() != nil {
		s.Table.Observer().Returns(*id)
	}
	if j.IsSpent() {
		s.takeBack(h)
	}
	s.Table.AddToHistory(now, h, fx, table.UncountDelivery)
	return s.enqueue(now, h, j, ownership.ByReturn, fx)
}

// GiveBack undoes a delivery that did not reach its consumer, even if an earlier leader has made it.
//
// Invariant: the delivery does not count as a try, and a later delivery keeps its lease, here or at a follower.
func (s *Shard) GiveBack(now unit.Millis, id *jobid.ID, lease unit.Millis, turn uint8, fx *model.Effects) {
	if s.Return(now, id, lease, turn, fx) {
		return
	}
	h := s.Table.Handle(id)
	if h == 0 || !s.Table.IsStandby(h) || !s.Table.Slot(h).MayBeLeased() {
		return
	}
	if owner := s.Table.Copies(h).Owner(); s.Table.View().Role.Leads() && s.Table.View().Gathered.Has(owner) { // only that follower knows which delivery it has
		s.send(nodeset.Of(owner), &wire.GiveBack{ID: *id, Lease: lease, Turn: turn}, fx)
		return
	}
	if s.Table.Observer() != nil {
		s.Table.Observer().Returns(*id)
	}
	s.Table.AddToHistory(now, h, fx, table.UncountDelivery)
	s.enqueue(now, h, s.Table.Slot(h), ownership.ByFreeNack, fx)
}

// Nack gives a job back that its consumer failed to do; how may be nil. The job is queued again, at once or after a
// delay or back-off, or it dies. Nack returns false for unknown, queued and dead jobs, for those that back off already,
// and for at-most-once jobs that were delivered.
func (s *Shard) Nack(now unit.Millis, id *jobid.ID, how *Refusal, fx *model.Effects) bool {
	h := s.Table.Handle(id)
	if h == 0 || planted.Is(planted.DroppedNack) {
		return false
	}
	if planted.Is(planted.DeletingNack) {
		return s.Discard(now, id, fx)
	}
	return s.nack(now, h, how, fx)
}

// Crash gives a job back because the connection that held it has ended. It returns false where Nack does.
func (s *Shard) Crash(now unit.Millis, id *jobid.ID, worker string, fx *model.Effects) bool {
	h := s.Table.Handle(id)
	return h != 0 && !planted.Is(planted.DroppedNack) && s.crash(now, h, worker, fx)
}

// Bury makes an active or queued job dead. It returns false for other jobs, and for at-most-once jobs that were delivered.
func (s *Shard) Bury(now unit.Millis, id *jobid.ID, b Blame, fx *model.Effects) bool {
	h := s.Table.Handle(id)
	if h == 0 {
		return false
	}
	j := s.Table.Slot(h)
	if deliverable := j.State() == jobstate.Queued || j.Returns(); !deliverable || s.Table.Generation(h) >= lastGeneration {
		return false
	}
	s.noteFailure(now, h, b, fx)
	s.failDelivery(now, h, j)
	if !s.deleteIfDisplaced(now, h, fx) {
		s.die(now, h, fx)
	}
	return true
}

// Kick puts up to n dead jobs of a queue back, the oldest first. It takes only jobs that come after a place (zero at first),
// and returns the place of the last one. So a job that dies again meanwhile is not taken twice.
func (s *Shard) Kick(now unit.Millis, name []byte, after model.Place, n int, fx *model.Effects) (done int, last model.Place) {
	q := s.Queues.Lookup(name)
	if q == nil {
		return 0, after
	}
	var list []jobid.Handle
	last = after
	s.Queues.ScanDeadAfter(q, after, func(h jobid.Handle, p model.Place) bool {
		if s.Table.Attributes(h).Generation() < lastGeneration {
			list = append(list, h)
			last = p
		}
		return len(list) < n
	})
	for _, h := range list {
		s.kick(now, h, fx)
	}
	return len(list), last
}

// KickJob puts a dead job back, and reports whether it was dead.
func (s *Shard) KickJob(now unit.Millis, id *jobid.ID, fx *model.Effects) bool {
	h := s.Table.Handle(id)
	if h == 0 || s.Table.Slot(h).State() != jobstate.Dead || s.Table.Generation(h) >= lastGeneration {
		return false
	}
	s.kick(now, h, fx)
	return true
}

// Promote changes the priority of a job, and tells the other holders once. It returns false for unknown and
// acknowledged jobs.
func (s *Shard) Promote(id *jobid.ID, priority uint32, fx *model.Effects) bool {
	h := s.Table.Handle(id)
	if h == 0 || s.Table.Slot(h).State() == jobstate.Acked {
		return false
	}
	a := s.Table.AddAttributes(h)
	s.Queues.SetPriority(h, priority, table.Saturate(a.PriorityChanges()))
	s.Table.JournalStateAndAttributes(h, table.Awaited, fx)
	s.sendUpdate(h, s.Table.Others(h), fx)
	return true
}

// OrphanAck returns until when the acknowledgement of a job is kept that is not known here. ok is false if there is
// none.
func (s *Shard) OrphanAck(id *jobid.ID) (expires unit.Millis, ok bool) {
	if o := s.orphanAcks[*id]; o != nil {
		return o.etime, true
	}
	return 0, false
}

// GiveBackToLeader asks the node that serves the lists to undo a delivery. If there is no link to it, this node does so.
func (s *Shard) GiveBackToLeader(now unit.Millis, id *jobid.ID, lease unit.Millis, turn uint8, fx *model.Effects) {
	if leader := s.Table.View().Leader; s.Queues.Follows(leader) && s.Table.View().Connected.Has(leader) {
		s.send(nodeset.Of(leader), &wire.GiveBack{ID: *id, Lease: lease, Turn: turn}, fx)
	} else {
		s.GiveBack(now, id, lease, turn, fx)
	}
}
