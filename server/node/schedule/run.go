package schedule

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/unit"
)

// A run is done when its job has its copies, or when another job has its key. Only then is it counted and announced to the
// other nodes. If it fails, it stays due, so the next node takes over. Each node retries until one succeeds.

const (
	runsInFlight = 256         // runs that wait for their key or their copies
	runBatch     = 100         // runs that one call of Run starts, so that the node's other timers get their turn
	runBatchTime = 10          // milliseconds after which Run returns anyway
	runTimeout   = 5000        // milliseconds for which a run waits for its key and its copies
	runBackOff   = 1000        // milliseconds until the first retry of a failed run; doubles up to 8 times that
	runKeyTime   = time.Minute // how long the key of a run stays taken
	failoverStep = 2000        // milliseconds by which each further node runs a schedule later
)

var errRunTimeout = errors.New("the other nodes did not answer in time")

// run is an attempt to add the job of a schedule. It implements model.Adder.
type run struct {
	s        *Scheduler
	entry    *entry
	began    state       // the schedule when the run began
	at       unit.Millis // the time of the run
	upTo     unit.Millis // the time of the last run that it stands for
	deadline unit.Millis // by the node's clock
	id       jobid.ID    // of its job
	adder    model.Adder // that of the job's spec, or nil
	ownKey   bool        // the job has a UNIQUE key of the schedule, which earlier runs have used too
	gone     bool        // its job did not wait any more at the deadline

	// These are under Scheduler.mu.
	waiting jobid.ID // its job, if that waits
	ended   bool
	err     error
}

// Run finishes the runs that have ended, and starts some that are due. now is the node's time. If more runs are due, so is
// the next call.
func (s *Scheduler) Run(now unit.Millis) {
	if s.Due() > now {
		return
	}
	s.CheckClock()
	s.timeOutRuns(now)
	s.finishRuns()
	for i := 0; i < runBatch && s.Due() <= now && s.node.Now() < now+runBatchTime; i++ {
		if r := s.takeDueRun(); r != nil {
			r.start()
		}
		s.finishRuns()
		if i == runBatch-1 && planted.Is(planted.StuckSchedules) {
			s.notBefore = never
		}
	}
}

// takeDueRun returns the run of the first schedule if this node must start it now. Otherwise it plans when this node looks
// again.
func (s *Scheduler) takeDueRun() *run {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.updateDue()
	now := s.node.Now()
	wall := s.node.SystemTime()
	isDue := len(s.queue) > 0 && s.queue[0].due <= wall
	mayStart := now >= s.notBefore && len(s.running) < runsInFlight
	if !isDue || !mayStart {
		return nil
	}
	e := s.queue[0]
	// The nodes also take turns for a run that became due while they waited for their peers.
	delay := unit.Millis(s.node.Rank(e.Name, e.queue, e.order)) * failoverStep
	turn := max(e.next, s.notBefore-now+wall, s.catchUpTime(e, wall)) + delay
	switch {
	case s.node.Suspended(): // the job might be left half added
		s.queue.put(e, wall+failoverStep)
		return nil
	case turn > wall:
		s.queue.put(e, min(turn, wall+failoverStep)) // the rank may fall meanwhile
		return nil
	}
	r := &run{s: s, entry: e, began: e.state, at: e.next, upTo: e.next, deadline: now + runTimeout}
	// A node that is only busy makes each run. After a stall or a failure, one stands for all, so that there is no burst.
	if overdue := e.next < max(s.awake, wall-missedAfter) && !planted.Is(planted.Burst); overdue || e.failures > 0 {
		r.upTo = unit.Millis(e.times.Last(time.UnixMilli(int64(e.next)), time.UnixMilli(int64(wall-delay))).UnixMilli())
	}
	s.queue.put(e, never)
	e.run = r
	s.running = append(s.running, r)
	return r
}

// catchUpTime returns the earliest time for making up for missed runs, or 0 if the next run is no missed one. Other nodes may have made
// those runs while this one was down, and their keys are free again. So it waits until it has heard from a majority, but not beyond the
// next regular run. The caller holds the mutex.
func (s *Scheduler) catchUpTime(e *entry, wall unit.Millis) unit.Millis {
	if e.next >= s.awake-missedAfter {
		return 0
	}
	if !s.node.ReachesMajority() {
		s.informedAt = wall + failoverStep + startDelay // takeDueRun looks again within failoverStep
	}
	return min(s.informedAt, s.awake+majorityWait, e.after(e.next, s.awake))
}

// start adds the job.
func (r *run) start() {
	s := r.s
	waits := false
	text, _ := decode(r.began.Text) // it was read when it was planned
	spec, err := s.options.Job(text.Add)
	if err == nil {
		r.ownKey = len(spec.Unique) > 0
		if !r.ownKey {
			spec.Unique = runKey(r.began.Name, r.at)
			spec.For = uint32(runKeyTime / time.Second)
		}
		if planted.Is(planted.KeylessRun) {
			spec.Unique = fmt.Appendf(nil, "%d %s", s.node.Rank(r.began.Name, string(spec.Queue), r.began.order), spec.Unique)
		}
		if planted.Is(planted.EarlyRun) {
			r.announce(nil)
		}
		spec.SameLinks = true // the turn of this node depends on its links; see UnlinkedRank
		r.adder = spec.Adder
		spec.Adder = r
		r.id, waits, err = s.node.AddJob(spec)
	}
	if err != nil || !waits {
		r.Added(err)
	} else {
		s.mu.Lock()
		r.waiting = r.id
		s.mu.Unlock()
		r.cancelIfOvertaken()
	}
}

// cancelIfOvertaken ends a run that still waits for its key, if another node has made it. The key would not prevent a
// second job if it is the schedule's own UNIQUE key, and the first job is done.
func (r *run) cancelIfOvertaken() {
	r.s.mu.Lock()
	id := r.waiting
	needless := id != jobid.ID{} && !r.ended && r.overtaken(r.entry.Ran)
	r.s.mu.Unlock()
	if needless && r.s.node.CancelClaim(id) {
		r.Added(&model.Taken{ID: id})
	}
}

// runKey returns the key for the job of a run. All nodes make the same one, whatever their version.
func runKey(name string, at unit.Millis) []byte {
	if planted.Is(planted.SharedRun) {
		at = 0
	}
	const begin = "schedule "
	end := " " + time.UnixMilli(int64(at)).UTC().Format(time.RFC3339)
	return []byte(begin + name[:min(len(name), unique.MaxKey-len(begin)-len(end))] + end)
}

// Added implements model.Adder. It may be called by any goroutine, and leaves the rest to finishRuns.
func (r *run) Added(err error) {
	if r.adder != nil {
		r.adder.Added(err)
	}
	s := r.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if !r.ended {
		r.ended = true
		r.err = err
		s.anyEnded = true
		s.updateDue()
	}
}

// timeOutRuns handles the runs that have waited too long.
func (s *Scheduler) timeOutRuns(now unit.Millis) {
	var late []*run
	s.mu.Lock()
	for len(s.running) > 0 && s.running[0].deadline <= now && !s.running[0].ended {
		r := s.running[0]
		r.deadline = now + runTimeout // it waits on if the AOF has no space for abandoning its job
		s.running = append(s.running[1:], r)
		late = append(late, r)
	}
	s.updateDue()
	s.mu.Unlock()
	for _, r := range late {
		r.timeOut()
	}
}

// timeOut abandons the job of a run. If another node has counted the run, its copy of the job stays.
func (r *run) timeOut() {
	ok, err := r.s.node.AbandonJob(r.id)
	switch {
	case err != nil:
	case !ok && !r.gone: // Added is about to be called, unless the job was flushed
		r.gone = true
	default:
		r.Added(errRunTimeout)
	}
}

// finishRuns finishes the runs that have their result.
func (s *Scheduler) finishRuns() {
	var ended []*run
	s.mu.Lock()
	if s.anyEnded {
		s.anyEnded = false
		s.running = slices.DeleteFunc(s.running, func(r *run) bool {
			if r.ended {
				ended = append(ended, r)
			}
			return r.ended
		})
	}
	s.mu.Unlock()
	for _, r := range ended {
		r.finish()
	}
}

// finish counts a run that is done, or plans its retry.
func (r *run) finish() {
	err := r.err
	if errors.As(err, new(*model.Taken)) {
		err = nil
	}
	over := err == nil || errors.Is(err, model.ErrMaxLen) // MAXLEN asks for skipping runs
	switch {
	case over:
		r.announce(r.err)
	case !errors.Is(err, model.ErrLinkLost):
		r.announceFailure()
	}
	if first := r.replan(over, err); err != nil && first && !errors.Is(err, model.ErrLinkLost) {
		r.s.options.OnError(r.began.Name, err)
	}
}

// announce logs and replicates that the run is over. result is that of its job. If the AOF has no space, the next node finds the key
// taken and announces the run.
func (r *run) announce(result error) {
	wall := r.s.node.SystemTime()
	r.amend(mayUseReserve, func(stored *settings.Schedule) {
		stored.Skips = r.skipsWhenOver(stored.Skips, result, wall)
		stored.Ran = r.upTo
		if !errors.Is(result, model.ErrMaxLen) {
			stored.Runs++
		}
	})
	r.warnOfDeadJob(result)
}

// The values of the argument urgent of Store.Update.
const (
	mayUseReserve = true
	sparesReserve = false
)

// amend changes the stored schedule, unless another node has announced the run, or the schedule has other times by now.
func (r *run) amend(urgent bool, change func(stored *settings.Schedule)) {
	s := r.s
	name := r.began.Name
	s.mu.Lock()
	text := r.entry.Text
	current := s.isCurrent(r.entry)
	s.mu.Unlock()
	if !current {
		return
	}
	_ = s.node.Update(name, len(text), urgent, func(t Table, _ unit.Millis, fx *model.Effects) {
		stored := t.ScheduleOf(name)
		if stored.Text != text || r.overtaken(stored.Ran) {
			return
		}
		amended := stored
		change(&amended)
		if amended != stored {
			t.AmendSchedule(amended, fx)
		}
	})
}

// overtaken reports whether a last run at a time means that this run is over. It may have been later before the run began,
// if the clock was set back.
func (r *run) overtaken(ran unit.Millis) bool { return ran != r.began.Ran && ran >= r.at }

// isCurrent reports whether a schedule still exists, with the same times. The caller holds the mutex.
func (s *Scheduler) isCurrent(e *entry) bool {
	current, _ := s.byName.Get(e.Name)
	return current == e
}

// replan puts the schedule back into the queue. first says that the run had not failed here before.
func (r *run) replan(over bool, err error) (first bool) {
	s := r.s
	e := r.entry
	wall := r.s.node.SystemTime()
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.updateDue()
	e.run = nil
	first = e.failures == 0
	switch {
	case !s.isCurrent(e):
	case e.next != r.at: // it was planned again meanwhile
		s.queue.put(e, e.next)
	case errors.Is(err, model.ErrLinkLost): // no failure, but it may be another node's turn now
		s.queue.put(e, e.next)
	case over: // but the AOF had no space for announcing that
		e.Ran = r.upTo
		s.plan(e, wall, s.awake)
	default:
		doublings := min(e.failures, 3)
		s.queue.put(e, min(wall+runBackOff<<doublings, e.after(r.at, max(r.at, wall))))
		e.failures = doublings + 1
		e.failure = err
	}
	return first
}
