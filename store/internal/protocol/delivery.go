package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// This file moves jobs into their queues and out to consumers.

// endWait removes a waiting consumer that is served or gives up. The request of a list ends with its last waiter. Otherwise the
// next leader would hand an element over for nobody, and list commands would miss it until it is back.
func (s *Shard) endWait(q *queues.Queue, t *queues.Ticket, fx *model.Effects) {
	s.Queues.Leave(q, t)
	if !q.HasRequest() || q.Waiters() > 0 || s.Table.View().Role == model.Standalone {
		return
	}
	if s.Queues.UsedAsList(q) || t.How().Side != 0 || t.Move() != nil {
		s.cancelRequest(q, fx)
	}
}

// serveWaiters delivers jobs of a queue to its waiting consumers, and then to other nodes that asked for some. After
// each change a queue has no job to deliver or no waiting consumer, unless the Effects say that it is still to be served, or it
// has a limiter.
func (s *Shard) serveWaiters(now unit.Millis, q *queues.Queue, fx *model.Effects) {
	if fx.Postpone && !planted.Is(planted.EarlyServe) {
		if q.Waiters() > 0 || len(s.demand) > 0 || s.Gathering.passesOn() {
			q.MarkUnserved()
			fx.Unserved = append(fx.Unserved, q.Name())
		}
		return
	}
	q.MarkServed()
	if q.Limited() {
		defer s.Queues.ArmLimiter(now, q)
	}
	for q.Waiters() > 0 && s.Queues.Deliverable(now, q) {
		t := q.NextWaiter()
		if t == nil {
			break
		}
		if t.Move() != nil { // that needs a second shard
			q.MarkUnserved()
			fx.Movers = append(fx.Movers, t)
			return
		}
		s.endWait(q, t, fx)
		if t.Waiter().Claim() || planted.Is(planted.DoubleHandOff) {
			s.deliver(now, q, *t.How(), t.Waiter(), fx)
		}
	}
	switch {
	case s.Gathering.passesOn() && s.Passing.hasMisplaced(q):
		s.Passing.passSome(now, q, fx)
	case len(s.demand) > 0 && q.IsLive():
		s.serveDemand(now, q, fx)
	}
}

// serveUnserved serves the waiting consumers of up to n queues that are marked as unserved, and reports whether more may be left.
func (s *Shard) serveUnserved(now unit.Millis, n int, fx *model.Effects) (more bool) {
	unserved := s.Queues.UnservedQueues(n)
	for _, q := range unserved {
		s.serveWaiters(now, q, fx)
	}
	return len(unserved) == n
}

// deliver ends the wait of a consumer whose claim was taken. The queue must have a job.
func (s *Shard) deliver(now unit.Millis, q *queues.Queue, how model.FetchOptions, w model.Waiter, fx *model.Effects) {
	for more, bytes := how.More, how.MoreBytes; ; more-- {
		j := s.pop(now, q, how, fx)
		w.Deliver(j)
		bytes -= len(j.Body)
		if more == 0 || bytes <= 0 || !q.Offers(how.Side) || !s.Queues.Deliverable(now, q) {
			break
		}
	}
	fx.Wakes = append(fx.Wakes, w)
}

// pop delivers the next job to a consumer. The queue must have one. The lease begins.
func (s *Shard) pop(now unit.Millis, q *queues.Queue, how model.FetchOptions, fx *model.Effects) *model.Job {
	if q.IsUndecided() {
		s.decideByPop(now, q, how.Side, fx)
	}
	h := s.Queues.TakeNext(now, q, how.Side, fx)
	if fx.Exchange != 0 { // a popped element ends only when its reply is sent
		s.noteExchanged(now, h, fx)
	}
	if q.Limited() {
		s.recordRate(now, q, fx)
	}
	return s.lease(now, q, h, &how, fx)
}

// lease delivers a job that has just left the order of its queue. A pop gets only a PopView.
func (s *Shard) lease(now unit.Millis, q *queues.Queue, h jobid.Handle, how *model.FetchOptions, fx *model.Effects) *model.Job {
	j := s.Table.Slot(h)
	s.Queues.BeginDelivery(now, q, h, j)
	if how.Tries && s.Table.Attributes(h) == nil {
		s.Table.AddAttributes(h).RaiseTries(j.Counts().Nacks) // of the earlier failures, only these are known
	}
	if how.Consumer != 0 || s.Table.History(h) != nil {
		s.trackDelivery(now, h, how.Consumer, fx)
	}
	s.Queues.Reschedule(h, func() {
		s.Table.BecomeDelivered(planted.Clock(now), h, j)
		if a := s.Table.Attributes(h); a != nil {
			a.BeginTry()
			s.Queues.EndYield(h, fx)
		}
	})
	if q.Len() == 0 && !how.Pulls {
		s.requestJobs(now, q, lastJobTaken, fx)
	}
	if j.Retry() > 0 || !planted.Is(planted.UnloggedOnce) {
		s.Table.JournalState(h, j.Retry() == 0, fx)
	}
	var token int64
	if how.Token || s.Table.HasTokens() {
		token = s.Table.NewToken(now, j.ID(), how, fx)
	}
	switch {
	case j.Retry() > 0 && s.Table.Copies(h) != nil && token != 0:
		s.sendLeased(now, h, s.Table.Others(h), causedByNode, fx)
	case how.Side == 0: // after a crash, a pop that is not acknowledged is undone
		s.announceSoon(now, h)
	}
	var view *model.Job
	if how.Side == 0 {
		view = s.Table.JobView(h)
	} else {
		view = s.Table.PopView(h, j)
	}
	view.Token = token
	if s.Table.Observer() != nil {
		s.Table.Observer().Delivers(view, *how)
	}
	return view
}

// trackDelivery adds a delivery to the history of a job. A consumer with a name begins one.
func (s *Shard) trackDelivery(now unit.Millis, h jobid.Handle, to wire.Consumer, fx *model.Effects) {
	if to != 0 {
		s.Table.Track(h)
	}
	s.Table.AddToHistory(now, h, fx, func(history *wire.History) {
		history.Consumer = to
		history.Deliveries++
	})
}

// enqueue puts an active job into its queue. It returns false if the job is queued already, or must not be delivered
// again.
func (s *Shard) enqueue(now unit.Millis, h jobid.Handle, j *table.Slot, why ownership.Cause, fx *model.Effects) bool {
	switch {
	case !j.Returns():
		return false
	case why != ownership.ByHandover && s.deleteIfDisplaced(now, h, fx): // endMove does it after a move
		return true
	case table.IsDead(s.Table.Generation(h)): // it died while another node had it
		s.Queues.MarkDead(now, h)
		s.Table.JournalStateAndAttributes(h, table.Awaited, fx)
		return true
	}
	a := s.Table.Attributes(h)
	switch {
	case why == ownership.ByNack:
		j.CountNack()
		s.Queues.CountJobEvent(j, model.EventNacked)
	case j.State() == jobstate.BackingOff: // counted when the delivery failed
	case (why == ownership.ByTimer || why == ownership.ByEnqueue) && j.State() != jobstate.Delayed:
		j.CountRedelivery()
		if why == ownership.ByTimer {
			s.Queues.CountJobEvent(j, model.EventRetried)
		}
	}
	if why.IsCommand() {
		s.Table.EndTie(j.ID(), fx)
	}
	endsDelivery := why == ownership.ByTimer || why.IsCommand()
	inPassing := endsDelivery && s.Queues.Follows(s.Table.View().Leader) && s.isGathered(h)
	urgency := ownership.NoNeed
	if c := s.Table.Copies(h); c != nil {
		urgency = c.BeforeQueued(ownership.Requeue{Cause: why, From: j.State(), QueuedBefore: s.Table.Requeued(h), ForLeader: inPassing})
	}
	q := s.Queues.PutInQueue(now, h, j)
	s.reviewPassedExpiry(now, q, fx)
	if why == ownership.ByReturn {
		s.Queues.CountEvent(q, model.EventReturned)
	}
	others := s.Table.Others(h)
	switch {
	case others.Empty():
	case urgency == ownership.AtOnce:
		s.sendQueued(h, others, why.IsCommand(), fx)
	case urgency == ownership.Soon:
		s.announceSoon(now, h)
	}
	if a != nil && endsDelivery {
		s.Table.JournalStateAndAttributes(h, table.Awaited, fx)
	} else {
		s.Table.JournalState(h, table.Awaited, fx)
	}
	if why == ownership.ByHandover { // the caller goes on with endMove
		return true
	}
	s.serveWaiters(now, q, fx)
	if inPassing && j.State() != jobstate.Queued { // a leader that is gathering must hear of the lease at once
		s.announce(now, others, h, fx)
	}
	return true
}

// addPlain adds a job whose key, if it has one, is free. Unless the job waits for copies, waiting consumers are served.
func (s *Shard) addPlain(now unit.Millis, spec *model.Spec, fx *model.Effects) (waits bool, err error) {
	q, waits, err := s.add(now, spec, fx)
	if err == nil && !waits {
		s.serveWaiters(now, q, fx)
	}
	return waits, err
}

// reachesMaxLen reports whether a queue is too long for the MAXLEN of a new job.
func reachesMaxLen(q *queues.Queue, spec *model.Spec) bool {
	return spec.MaxLen > 0 && q.IsLive() && q.Len() >= spec.MaxLen
}

// add creates a job unless its queue refuses it. The caller must serve the queue's waiting consumers.
func (s *Shard) add(now unit.Millis, spec *model.Spec, fx *model.Effects) (q *queues.Queue, waits bool, err error) {
	q = s.Queues.Lookup(spec.Queue)
	if q != nil {
		if q.IsSet() && !spec.IsMember() {
			return nil, false, model.ErrWrongType
		}
		if reachesMaxLen(q, spec) {
			return nil, false, model.ErrMaxLen
		}
		if q.Pause()&model.PauseIn != 0 && !spec.PrecedesPause() {
			return nil, false, model.ErrPaused
		}
	}
	if s.Table.Full() {
		return nil, false, model.ErrFull
	}
	if spec.Tracked && s.Table.IsNumberTaken(&spec.ID) {
		return nil, false, model.ErrNumberTaken
	}
	if q == nil {
		if q, err = s.Queues.Intern(spec.Queue); err != nil {
			return nil, false, err
		}
	}
	if q.HasExpiry() && s.isServedHere(q, spec) {
		s.beginAnew(now, q, fx)
	}
	if q.Rules() != nil {
		if err := s.Queues.Admit(q, spec); err != nil {
			s.Queues.ReleaseQueue(q)
			return nil, false, err
		}
		s.Queues.FollowOrder(q, spec)
	}
	h, j := s.Table.NewJob(now, q.Num(), spec)
	s.Table.SetKind(h, j, spec.Kind())
	s.Table.SetDefaultRepl(h, spec.DefaultRepl)
	added := j.Created()
	switch {
	case spec.Restored != nil:
		s.restoreSlot(now, h, spec, fx)
	case spec.Place != nil:
		spec.Place(h)
	case spec.Side != 0 || q.IsProvisional():
		if s.Queues.PlacePushed(now, q, j, spec.Side, fx) {
			s.announceTurn(now, q, fx)
		}
	}
	s.Table.NoteAdded(h, j, added)
	if spec.Attributes != nil {
		s.Queues.SetAttributes(h, spec.Attributes)
	}
	if spec.Tracked {
		s.Table.Track(h)
	}
	if spec.Repl > 1 || spec.External {
		waits = !s.startCopies(now, h, j, spec, fx)
	}
	if j.Due() == 0 && j.State() != jobstate.WaitRepl {
		s.Queues.InsertQueued(now, h, j, q)
	} else {
		s.Queues.InsertJob(h, j, q)
	}
	s.Table.JournalJob(h, fx)
	s.awaitCopies(j.ID(), fx.Replacement, fx)
	if fx.Exchange != 0 {
		s.idWatcher.Added(now, fx.Exchange, *j.ID())
	}
	if j.State() == jobstate.Delayed && s.isForLeader(h, s.Table.View().Leader) && s.Passing.mayPass(now) {
		s.Passing.shareJob(now, h, fx)
	}
	return q, waits, nil
}

// isServedHere reports whether this node serves the list of a new job. Only such a node gets pushes.
func (s *Shard) isServedHere(q *queues.Queue, spec *model.Spec) bool {
	return spec.Side != 0 || s.Queues.RoleFor(q).Decides()
}
