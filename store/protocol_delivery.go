package store

import (
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// This file moves jobs into their queues and out to consumers.

// endWait is leave for a consumer that is served or gives up. The request of a list ends with its last waiter. Otherwise
// the next leader would hand an element over for nobody, and list commands would miss it until it is back.
func (s *protocol) endWait(q *queue, t *Ticket, fx *Effects) {
	if s.leave(q, t); q.imports == nil || q.waiters.len > 0 || s.view.Role == Standalone {
		return
	}
	if s.isList(q) || t.how.Side != 0 || t.how.Move != nil {
		s.cancelRequest(q, fx)
	}
}

// serveWaiters delivers jobs of a queue to its waiting consumers, and then to other nodes that asked for some. After
// each change a queue has no job to deliver or no waiting consumer, unless the Effects say that it is still to be served, or it
// has a limiter.
func (s *protocol) serveWaiters(now int64, q *queue, fx *Effects) {
	if fx.Postpone && !planted.Is(planted.EarlyServe) {
		if q.waiters.first != nil || len(s.demand) > 0 || s.passesOn {
			q.unserved, fx.Unserved = true, append(fx.Unserved, q.name)
		}
		return
	}
	q.unserved = false
	if q.limiter != nil {
		defer s.armLimiter(now, q.limiter)
	}
	for q.waiters.first != nil && s.deliverable(now, q) {
		t := q.nextWaiter()
		if t == nil {
			break
		}
		if t.how.Move != nil { // that needs a second shard
			q.unserved, fx.Movers = true, append(fx.Movers, t)
			return
		}
		s.endWait(q, t, fx)
		if t.waiter.Claim() || planted.Is(planted.DoubleHandOff) {
			s.deliver(now, q, t.how, t.waiter, fx)
		}
	}
	switch {
	case s.passesOn && s.hasMisplaced(q):
		s.passToLeader(now, q, fx)
	case len(s.demand) > 0 && q.live:
		s.serveDemand(now, q, fx)
	}
}

// serveUnserved serves the waiting consumers of up to n queues that are marked as unserved, and reports whether more may be left.
func (s *protocol) serveUnserved(now int64, n int, fx *Effects) (more bool) {
	var unserved []*queue
	for q := s.waited; q != nil; q = q.waitedNext {
		if q.unserved && s.hasJobToDeliver(q) && len(unserved) < n {
			unserved = append(unserved, q)
		}
	}
	for _, q := range unserved {
		s.serveWaiters(now, q, fx)
	}
	return len(unserved) == n
}

// deliver ends the wait of a consumer whose claim was taken. The queue must have a job.
func (s *protocol) deliver(now int64, q *queue, how Taking, w Waiter, fx *Effects) {
	for more, bytes := how.More, how.MoreBytes; ; more-- {
		j := s.pop(now, q, how, fx)
		w.Deliver(j)
		if bytes -= len(j.Body); more == 0 || bytes <= 0 || !q.offers(how.Side) || !s.deliverable(now, q) {
			break
		}
	}
	fx.Wakes = append(fx.Wakes, w)
}

// pop delivers the next job to a consumer. The queue must have one. The lease begins.
func (s *protocol) pop(now int64, q *queue, how Taking, fx *Effects) *Job {
	return s.lease(now, q, s.takeNext(now, q, how.Side, fx), &how, fx)
}

// lease delivers a job that has just left the order of its queue.
func (s *protocol) lease(now int64, q *queue, h uint32, how *Taking, fx *Effects) *Job {
	j := s.slots.get(h)
	s.noteChange(q, j)
	s.endWaiting(now, q, h, j)
	if how.Tries && s.slots.attributes(h) == nil {
		s.addAttributes(h).tries = j.nacks // of the earlier failures, only these are known
	}
	if how.Consumer != 0 || s.slots.annexes > 0 {
		s.trackDelivery(now, h, how.Consumer, fx)
	}
	s.reschedule(h, func() {
		s.becomeDelivered(planted.Clock(now), h, j)
		if a := s.slots.attributes(h); a != nil {
			a.flags |= attrDelivered
			s.endYield(h, fx)
		}
	})
	q.atime = now
	s.countEvent(q, EventLeft)
	s.countEvent(q, EventDelivered)
	if q.jobs.Len() == 0 {
		s.requestJobs(now, q, true, fx)
	}
	if j.retry > 0 || !planted.Is(planted.UnloggedOnce) {
		s.journalState(h, j.retry == 0, fx)
	}
	token := s.newToken(now, &j.id, how, fx)
	switch {
	case j.retry > 0 && s.slots.copies(h) != nil && token != 0:
		s.sendLeased(now, h, s.others(h), false, fx)
	case how.Side == 0: // after a crash, a pop that is not acknowledged is undone
		s.announceSoon(now, h)
	}
	view := s.jobView(h)
	if view.Token = token; s.observer != nil {
		s.observer.Delivers(view, *how)
	}
	return view
}

// trackDelivery adds a delivery to the history of a job. A consumer with a name begins one.
func (s *protocol) trackDelivery(now int64, h uint32, to wire.Consumer, fx *Effects) {
	if to != 0 {
		s.track(h)
	}
	s.addToHistory(now, h, fx, func(history *wire.History) { history.Consumer, history.Deliveries = to, history.Deliveries+1 })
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
func (s *protocol) enqueue(now int64, h uint32, j *slot, why cause, fx *Effects) bool {
	switch {
	case !j.returns():
		return false
	case isDead(s.generation(h)): // it died while another node had it
		s.markDead(now, h)
		s.journalStateAndAttributes(h, true, fx)
		return true
	}
	again, c, a := j.state != stateDelayed, s.slots.copies(h), s.slots.attributes(h)
	switch {
	case why == byNack:
		j.nacks = saturate(j.nacks)
		s.countJobEvent(j, EventNacked)
	case j.state == stateBackingOff: // counted when the delivery failed
	case why <= byClient && again:
		j.redeliveries = saturate(j.redeliveries)
		if why == byTimer {
			s.countJobEvent(j, EventRetried)
		}
	}
	if why != byTimer && why <= byNack {
		c.preferClient()
	}
	q := s.putInQueue(now, h, j)
	if why == byReturn {
		s.countEvent(q, EventReturned)
	}
	asked := c != nil && c.asked != askNever
	othersMayExpectIt := again || asked || why == byNack || why == byFreeNack
	// A leader that is gathering would claim an element that is said to be queued here, though a consumer may get it first.
	// So the others hear of that lease at once, and of the queue only if a client's command must reach them.
	inPassing := why <= byNack && s.follows(s.view.Leader) && s.isGathered(h)
	others := s.others(h)
	switch {
	case others.Empty(), inPassing && why == byTimer:
	case why <= byNack && othersMayExpectIt:
		s.sendQueued(h, others, why != byTimer, fx)
	case why == byTakeover, why == byMove && s.requeued(h):
		s.sendQueued(h, others, false, fx)
	case why != byTimer:
		s.announceSoon(now, h)
	}
	if a != nil && why <= byNack {
		s.journalStateAndAttributes(h, true, fx)
	} else {
		s.journalState(h, true, fx)
	}
	if why == byMove { // the caller goes on with endMove
		return true
	}
	if s.serveWaiters(now, q, fx); inPassing && j.state != stateQueued {
		s.announce(now, others, h, fx)
	}
	return true
}

// saturate returns n + 1, or n if that is the maximum.
func saturate(n uint16) uint16 {
	if n == ^uint16(0) {
		return n
	}
	return n + 1
}

// addPlain is Add for a job whose key, if it has one, is free.
func (s *protocol) addPlain(now int64, spec *Spec, fx *Effects) (waits bool, err error) {
	q, waits, err := s.add(now, spec, fx)
	if err == nil && !waits {
		s.serveWaiters(now, q, fx)
	}
	return waits, err
}

// add is Add, but leaves the queue's waiting consumers to the caller.
func (s *protocol) add(now int64, spec *Spec, fx *Effects) (q *queue, waits bool, err error) {
	q = s.lookup(spec.Queue)
	if q != nil {
		if q.isSet() && !spec.isMember() {
			return nil, false, ErrWrongType
		}
		if spec.MaxLen > 0 && q.live && q.jobs.Len() >= spec.MaxLen {
			return nil, false, ErrMaxLen
		}
		if q.pause&PauseIn != 0 {
			return nil, false, ErrPaused
		}
	}
	if s.full() {
		return nil, false, ErrFull
	}
	if spec.Tracked && s.isNumberTaken(&spec.ID) {
		return nil, false, ErrNumberTaken
	}
	if q == nil {
		if q, err = s.intern(spec.Queue); err != nil {
			return nil, false, err
		}
	}
	if q.list.expiry != nil && s.isServedHere(spec) {
		s.beginAnew(now, q, fx)
	}
	if q.ruled != nil {
		if err := s.admit(q, spec); err != nil {
			s.releaseQueue(q)
			return nil, false, err
		}
		if q.ruled.Ordered() {
			s.followGroup(q.limiter, groupOf(spec.Attributes))
		}
	}
	h, j := s.slots.alloc()
	s.fill(now, j, q, spec)
	s.slots.setKind(h, j, spec.kind())
	s.slots.setDefaultRepl(h, spec.DefaultRepl)
	switch {
	case spec.place != nil:
		spec.place(j)
	case spec.Side != 0:
		s.placePush(now, q, j, spec.Side, fx)
	}
	if spec.Attributes != nil {
		s.setAttributes(h, spec.Attributes)
	}
	if spec.Tracked {
		s.track(h)
	}
	if spec.Repl > 1 || spec.External {
		waits = !s.startCopies(now, h, j, spec, fx)
	}
	if j.qtime == 0 && j.state != stateWaitRepl {
		s.insertQueued(now, h, j, q)
	} else {
		s.insert(h, j, q)
	}
	s.journalJob(h, fx)
	s.awaitCopies(&j.id, fx.Replacement, fx)
	if j.state == stateDelayed && s.isForLeader(h, s.view.Leader) && s.mayPass(now) {
		s.shareJob(now, h, fx)
	}
	return q, waits, nil
}

// isServedHere reports whether this node serves the list of a new job. Only such a node gets pushes.
func (s *protocol) isServedHere(spec *Spec) bool {
	return spec.Side != 0 || s.view.Role.decides()
}
