package queues

import (
	"math"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/unit"
)

// BREAKER lets a queue rest after some failures in a row, and then tries one job. The cause may be the service or the jobs, and only
// another job can tell which. So once a queue has rested, its breaker is wary of jobs that keep failing:
//
//   - After a failure, a job that has failed less often goes first. A success restores the order, so no job starves.
//   - A failure does not count while such a job is about to give a better answer.
//   - Every second trial takes a job from elsewhere in the queue, because bad jobs often come in a row.
//
// The order within an ORDERED group never changes.

// breaker is the state of BREAKER.
type breaker struct {
	until    unit.Millis  // the end of the rest, in milliseconds; 0: the queue is open
	failures uint32       // in a row
	trial    jobid.Handle // the job that is tried after the rest; 0: none
	trials   uint32       // since the last success
	witness  jobid.Handle // a job with a consumer that has failed no more often than those delivered after it; 0: none
	wary     bool         // the queue has rested before
	failing  bool         // it is wary, and the latest outcome was a failure

	// Leases that end together do so in any order, so all their jobs are judged by what was known at the first one.
	fewestAtLapse uint32      // the result of fewestFailures then
	lapsedAt      unit.Millis // the end of these leases
}

// The bounds of the search for the job with the fewest failures.
const (
	searchedInRow = 16   // jobs at the front of a line; behind them, the steps double
	searchedJobs  = 1024 // after so many, no further group is searched
)

// The values of the argument success.
const (
	Succeeded = true
	Failed    = false
)

// NoteOutcome tells the breaker that the consumer of a job has succeeded or failed. Call it before the job changes.
func (s *Registry) NoteOutcome(now unit.Millis, h jobid.Handle, success bool) {
	if s.limiters.inUse {
		s.tellBreaker(now, h, success)
	}
}

func (s *Registry) tellBreaker(now unit.Millis, h jobid.Handle, success bool) {
	g := s.queues[s.table.Slot(h).Queue()].limiter
	if g == nil || g.rules.Breaker.Count == 0 || s.table.StandingOf(h)&hasSlot == 0 || !s.table.View().Role.Decides() {
		return
	}
	b := &g.breaker
	r := g.rules.Breaker
	switch {
	case b.until != 0 && b.trial != h: // that delivery began before the rest
	case success:
		*b = breaker{wary: b.wary, witness: b.witness}
		s.alertWaiters(g)
	case b.wary && b.trial != h && s.isSuspect(now, g, h):
		b.failing = true
	case b.trial == h || b.failures+1 >= r.Count:
		*b = breaker{until: now + unit.Millis(r.Seconds)*1000, trials: b.trials, wary: true, failing: true}
		s.alertWaiters(g)
	default:
		b.failures++
		b.failing = b.wary
	}
}

// passBreaker tells a wary breaker that a job is delivered.
func (s *Registry) passBreaker(b *breaker, h jobid.Handle) {
	if b.until != 0 {
		b.trial = h
		b.trials++
	}
	if s.failures(h) <= s.failures(b.witness) {
		b.witness = h
	}
}

// failures returns how many deliveries of a job have failed. For the handle 0, it is more than any job has.
func (s *Registry) failures(h jobid.Handle) int {
	if h == 0 {
		return math.MaxInt32
	}
	j := s.table.Slot(h)
	return int(j.Counts().Nacks) + int(j.Counts().Redeliveries)
}

// isSuspect reports whether a job has failed more often than one that a consumer has, or can get next.
func (s *Registry) isSuspect(now unit.Millis, g *limiter, h jobid.Handle) bool {
	b := &g.breaker
	due := s.table.Slot(h).Due()
	if due > now {
		return s.fewestFailures(g) < s.failures(h)
	}
	if b.lapsedAt != due {
		b.lapsedAt = due
		b.fewestAtLapse = uint32(s.fewestFailures(g))
	}
	return int(b.fewestAtLapse) < s.failures(h)
}

// fewestFailures returns how often the best job has failed that a consumer has, or can get next.
func (s *Registry) fewestFailures(g *limiter) int {
	return s.failures(s.leastFailed(g, g.breaker.witness))
}

// chooseJob returns the job that an open limiter delivers. next is the one whose turn it is.
func (s *Registry) chooseJob(g *limiter, next jobid.Handle) jobid.Handle {
	switch b := &g.breaker; {
	case !b.failing:
		return next
	case b.trials%2 == 0:
		return s.leastFailed(g, next)
	default:
		// Multiples of the golden ratio spread evenly, however many there are. The first one is the end of the line.
		const golden = 0x9e3779b9
		n, jobAt := g.choices(g.turn)
		h, _ := jobAt(n - 1 - int(uint64(b.trials/2*golden)*uint64(n)>>32))
		return h
	}
}

// choices returns the jobs that may be delivered in the turn of a group, or those of the queue if its groups take no turns.
func (g *limiter) choices(grp *group) (n int, jobAt func(int) (jobid.Handle, bool)) {
	switch r := &g.rules.Groups; {
	case !r.Fair && g.queue.live:
		return g.queue.jobs.Len(), g.queue.jobs.GetAt
	case grp == nil:
		return 0, nil
	case r.Ordered || grp.line.many == nil:
		return 1, func(int) (jobid.Handle, bool) { return grp.line.end(atFront), true }
	}
	return grp.line.many.Len(), grp.line.many.GetAt
}

// leastFailed returns the job with the fewest failures in a sample of those that may be delivered, or best if none has fewer.
func (s *Registry) leastFailed(g *limiter, best jobid.Handle) jobid.Handle {
	for grp, seen := g.turn, 0; seen < searchedJobs && s.failures(best) > 0; grp = grp.after {
		n, jobAt := g.choices(grp)
		for i := 0; i < n && s.failures(best) > 0; i, seen = nextSample(i, n), seen+1 {
			if h, _ := jobAt(i); s.failures(h) < s.failures(best) {
				best = h
			}
		}
		if grp == nil || grp.after == g.turn {
			break
		}
	}
	return best
}

// nextSample returns the position after i in the sample of a line of n jobs. The sample includes the last job.
func nextSample(i, n int) int {
	if i < searchedInRow || i == n-1 {
		return i + 1
	}
	return min(2*i, n-1)
}
