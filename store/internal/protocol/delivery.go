package protocol

import (
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// This file moves jobs into their queues and out to consumers.

// endWait removes a waiting consumer that is served or gives up. The request of a list ends with its last waiter. Otherwise the
// next leader would hand an element over for nobody, and list commands would miss it until it is back.
func (s *Shard) endWait(q *queues.Queue, t *queues.Ticket, fx *model.Effects) {
	s.Leave(q, t)
	if !q.HasRequest() || q.Waiters() > 0 || s.View().Role == model.Standalone {
		return
	}
	if s.UsedAsList(q) || t.How().Side != 0 || t.Move() != nil {
		s.cancelRequest(q, fx)
	}
}

// serveWaiters delivers jobs of a queue to its waiting consumers, and then to other nodes that asked for some. After
// each change a queue has no job to deliver or no waiting consumer, unless the Effects say that it is still to be served, or it
// has a limiter.
func (s *Shard) serveWaiters(now int64, q *queues.Queue, fx *model.Effects) {
	if fx.Postpone && !planted.Is(planted.EarlyServe) {
		if q.Waiters() > 0 || len(s.demand) > 0 || s.passesOn {
			q.MarkUnserved()
			fx.Unserved = append(fx.Unserved, q.Name())
		}
		return
	}
	q.MarkServed()
	if q.Limited() {
		defer s.ArmLimiter(now, q)
	}
	for q.Waiters() > 0 && s.Deliverable(now, q) {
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
	case s.passesOn && s.hasMisplaced(q):
		s.passToLeader(now, q, fx)
	case len(s.demand) > 0 && q.IsLive():
		s.serveDemand(now, q, fx)
	}
}

// serveUnserved serves the waiting consumers of up to n queues that are marked as unserved, and reports whether more may be left.
func (s *Shard) serveUnserved(now int64, n int, fx *model.Effects) (more bool) {
	unserved := s.UnservedQueues(n)
	for _, q := range unserved {
		s.serveWaiters(now, q, fx)
	}
	return len(unserved) == n
}

// deliver ends the wait of a consumer whose claim was taken. The queue must have a job.
func (s *Shard) deliver(now int64, q *queues.Queue, how model.FetchOptions, w model.Waiter, fx *model.Effects) {
	for more, bytes := how.More, how.MoreBytes; ; more-- {
		j := s.pop(now, q, how, fx)
		w.Deliver(j)
		bytes -= len(j.Body)
		if more == 0 || bytes <= 0 || !q.Offers(how.Side) || !s.Deliverable(now, q) {
			break
		}
	}
	fx.Wakes = append(fx.Wakes, w)
}

// pop delivers the next job to a consumer. The queue must have one. The lease begins.
func (s *Shard) pop(now int64, q *queues.Queue, how model.FetchOptions, fx *model.Effects) *model.Job {
	if q.IsUndecided() {
		s.decideByPop(now, q, how.Side, fx)
	}
	h := s.TakeNext(now, q, how.Side, fx)
	if fx.Exchange != 0 { // a popped element ends only when its reply is sent
		s.noteExchanged(now, h, fx)
	}
	if q.Limited() {
		s.recordRate(now, q, fx)
	}
	return s.lease(now, q, h, &how, fx)
}

// lease delivers a job that has just left the order of its queue. A pop gets only a PopView.
func (s *Shard) lease(now int64, q *queues.Queue, h uint32, how *model.FetchOptions, fx *model.Effects) *model.Job {
	j := s.Slot(h)
	s.BeginDelivery(now, q, h, j)
	if how.Tries && s.Attributes(h) == nil {
		s.AddAttributes(h).RaiseTries(j.Counts().Nacks) // of the earlier failures, only these are known
	}
	if how.Consumer != 0 || s.History(h) != nil {
		s.trackDelivery(now, h, how.Consumer, fx)
	}
	s.Reschedule(h, func() {
		s.BecomeDelivered(planted.Clock(now), h, j)
		if a := s.Attributes(h); a != nil {
			a.BeginTry()
			s.EndYield(h, fx)
		}
	})
	if q.Len() == 0 && !how.Pulls {
		s.requestJobs(now, q, true, fx)
	}
	if j.Retry() > 0 || !planted.Is(planted.UnloggedOnce) {
		s.JournalState(h, j.Retry() == 0, fx)
	}
	var token int64
	if how.Token || s.HasTokens() {
		token = s.NewToken(now, j.ID(), how, fx)
	}
	switch {
	case j.Retry() > 0 && s.Copies(h) != nil && token != 0:
		s.sendLeased(now, h, s.Others(h), false, fx)
	case how.Side == 0: // after a crash, a pop that is not acknowledged is undone
		s.announceSoon(now, h)
	}
	var view *model.Job
	if how.Side == 0 {
		view = s.JobView(h)
	} else {
		view = s.PopView(h, j)
	}
	view.Token = token
	if s.Observer() != nil {
		s.Observer().Delivers(view, *how)
	}
	return view
}

// trackDelivery adds a delivery to the history of a job. A consumer with a name begins one.
func (s *Shard) trackDelivery(now int64, h uint32, to wire.Consumer, fx *model.Effects) {
	if to != 0 {
		s.Track(h)
	}
	s.AddToHistory(now, h, fx, func(history *wire.History) { history.Consumer, history.Deliveries = to, history.Deliveries+1 })
}

// cause is why a job enters its queue. It decides what is counted, and whether other nodes are told.
type cause uint8

const (
	byTimer    cause = iota // the end of a delay or lease
	byClient                // ENQUEUE
	byFreeNack              // a consumer gave the job back or ended its delay, and that is no failure
	byNack                  // a consumer failed to do the job
	byReturn                // the delivery did not reach its consumer; does not count as a delivery
	byMove                  // another node gave the job to this one; does not count as a delivery
	byTakeover              // no other holder has the job, and no consumer is known to have had it; does not count either
)

// enqueue puts an active job into its queue. It returns false if the job is queued already, or must not be delivered
// again.
func (s *Shard) enqueue(now int64, h uint32, j *table.Slot, why cause, fx *model.Effects) bool {
	switch {
	case !j.Returns():
		return false
	case table.IsDead(s.Generation(h)): // it died while another node had it
		s.MarkDead(now, h)
		s.JournalStateAndAttributes(h, true, fx)
		return true
	}
	again, c, a := j.State() != table.StateDelayed, s.Copies(h), s.Attributes(h)
	switch {
	case why == byNack:
		j.CountNack()
		s.CountJobEvent(j, queues.EventNacked)
	case j.State() == table.StateBackingOff: // counted when the delivery failed
	case why <= byClient && again:
		j.CountRedelivery()
		if why == byTimer {
			s.CountJobEvent(j, queues.EventRetried)
		}
	}
	if why != byTimer && why <= byNack {
		c.PreferClient()
	}
	overdue := c != nil && c.WaitsForAnswer() // the retry clocks of the other holders are about to end too
	q := s.PutInQueue(now, h, j)
	s.reviewPassedExpiry(now, q, fx)
	if why == byReturn {
		s.CountEvent(q, queues.EventReturned)
	}
	asked := c != nil && c.Asked() != table.AskNever
	othersMayExpectIt := again || asked || why == byNack || why == byFreeNack
	// A leader that is gathering would claim an element that is said to be queued here, though a consumer may get it first.
	// So the others hear of that lease at once, and of the queue only if a client's command must reach them.
	inPassing := why <= byNack && s.Follows(s.View().Leader) && s.isGathered(h)
	others := s.Others(h)
	switch {
	case others.Empty(), inPassing && why == byTimer:
	case why <= byNack && othersMayExpectIt:
		s.sendQueued(h, others, why != byTimer, fx)
	case why == byTakeover, why == byMove && s.Requeued(h), why == byMove && overdue:
		s.sendQueued(h, others, false, fx)
	case why != byTimer:
		s.announceSoon(now, h)
	}
	if a != nil && why <= byNack {
		s.JournalStateAndAttributes(h, true, fx)
	} else {
		s.JournalState(h, true, fx)
	}
	if why == byMove { // the caller goes on with endMove
		return true
	}
	s.serveWaiters(now, q, fx)
	if inPassing && j.State() != table.StateQueued {
		s.announce(now, others, h, fx)
	}
	return true
}

// addPlain adds a job whose key, if it has one, is free. Unless the job waits for copies, waiting consumers are served.
func (s *Shard) addPlain(now int64, spec *model.Spec, fx *model.Effects) (waits bool, err error) {
	q, waits, err := s.add(now, spec, fx)
	if err == nil && !waits {
		s.serveWaiters(now, q, fx)
	}
	return waits, err
}

// add creates a job unless its queue refuses it. The caller must serve the queue's waiting consumers.
func (s *Shard) add(now int64, spec *model.Spec, fx *model.Effects) (q *queues.Queue, waits bool, err error) {
	q = s.Lookup(spec.Queue)
	if q != nil {
		if q.IsSet() && !spec.IsMember() {
			return nil, false, model.ErrWrongType
		}
		if spec.MaxLen > 0 && q.IsLive() && q.Len() >= spec.MaxLen {
			return nil, false, model.ErrMaxLen
		}
		if q.Pause()&model.PauseIn != 0 && !spec.PrecedesPause() {
			return nil, false, model.ErrPaused
		}
	}
	if s.Full() {
		return nil, false, model.ErrFull
	}
	if spec.Tracked && s.IsNumberTaken(&spec.ID) {
		return nil, false, model.ErrNumberTaken
	}
	if q == nil {
		if q, err = s.Intern(spec.Queue); err != nil {
			return nil, false, err
		}
	}
	if q.HasExpiry() && s.isServedHere(q, spec) {
		s.beginAnew(now, q, fx)
	}
	if q.Rules() != nil {
		if err := s.Admit(q, spec); err != nil {
			s.ReleaseQueue(q)
			return nil, false, err
		}
		s.FollowOrder(q, spec)
	}
	h, j := s.NewJob(now, q.Num(), spec)
	s.SetKind(h, j, spec.Kind())
	s.SetDefaultRepl(h, spec.DefaultRepl)
	added := j.Created()
	switch {
	case spec.Restored != nil:
		s.restoreSlot(now, h, spec, fx)
	case spec.Place != nil:
		spec.Place(h)
	case spec.Side != 0 || q.IsProvisional():
		if s.PlacePushed(now, q, j, spec.Side, fx) {
			s.announceTurn(now, q, fx)
		}
	}
	s.NoteAdded(h, j, added)
	if spec.Attributes != nil {
		s.SetAttributes(h, spec.Attributes)
	}
	if spec.Tracked {
		s.Track(h)
	}
	if spec.Repl > 1 || spec.External {
		waits = !s.startCopies(now, h, j, spec, fx)
	}
	if j.Due() == 0 && j.State() != table.StateWaitRepl {
		s.InsertQueued(now, h, j, q)
	} else {
		s.InsertJob(h, j, q)
	}
	s.JournalJob(h, fx)
	s.awaitCopies(j.ID(), fx.Replacement, fx)
	if fx.Exchange != 0 {
		s.idWatcher.Added(now, fx.Exchange, *j.ID())
	}
	if j.State() == table.StateDelayed && s.isForLeader(h, s.View().Leader) && s.mayPass(now) {
		s.shareJob(now, h, fx)
	}
	return q, waits, nil
}

// isServedHere reports whether this node serves the list of a new job. Only such a node gets pushes.
func (s *Shard) isServedHere(q *queues.Queue, spec *model.Spec) bool {
	return spec.Side != 0 || s.RoleFor(q).Decides()
}
