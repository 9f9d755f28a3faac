package schedule

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/unique"
)

// A run is done when its job has its copies, or when another job has its key. Only then is it counted and announced to the
// other nodes. If it fails, this node announces nothing, so the next node takes over. Each node retries until one succeeds.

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

// run is an attempt to add the job of a schedule. It implements store.Adder.
type run struct {
	s        *Scheduler
	entry    *entry
	stored   settings.Schedule // the schedule when the run began
	at       int64             // the time of the run
	upTo     int64             // the time of the last run that it stands for
	deadline int64             // by the node's clock
	id       jobid.ID          // of its job
	adder    store.Adder       // that of the job's spec, or nil
	gone     bool              // its job did not wait any more at the deadline

	// These are under Scheduler.mu.
	waiting jobid.ID // its job, if that waits
	ended   bool
	err     error
}

// Run finishes the runs that have ended, and starts some that are due. now is the node's time. If more runs are due, so is
// the next call.
func (s *Scheduler) Run(now int64) {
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
	now, wall := s.node.Now(), s.node.SystemTime()
	isDue := len(s.queue) > 0 && s.queue[0].due <= wall
	mayStart := now >= s.notBefore && len(s.running) < runsInFlight
	if !isDue || !mayStart {
		return nil
	}
	e := s.queue[0]
	// The nodes also take turns for a run that became due while they waited for their peers.
	delay := int64(s.node.Rank(e.Name, e.queue)) * failoverStep
	turn := max(e.next, s.notBefore-now+wall) + delay
	switch {
	case s.node.Suspended(): // the job might be left half added
		s.queue.put(e, wall+failoverStep)
		return nil
	case turn > wall:
		s.queue.put(e, min(turn, wall+failoverStep)) // the rank may fall meanwhile
		return nil
	}
	r := &run{s: s, entry: e, stored: e.Schedule, at: e.next, upTo: e.next, deadline: now + runTimeout}
	// A node that is only busy makes each run. After a stall or a failure, one stands for all, so that there is no burst.
	if overdue := e.next < max(s.awake, wall-missedAfter) && !planted.Is(planted.Burst); overdue || e.failures > 0 {
		r.upTo = e.times.Last(time.UnixMilli(e.next), time.UnixMilli(wall-delay)).UnixMilli()
	}
	s.queue.put(e, never)
	e.run, s.running = r, append(s.running, r)
	return r
}

// start adds the job.
func (r *run) start() {
	s, waits := r.s, false
	text, _ := decode(r.stored.Text) // it was read when it was planned
	spec, err := s.options.Job(text.Add)
	if err == nil {
		if len(spec.Unique) == 0 {
			spec.Unique, spec.For = runKey(r.stored.Name, r.at), uint32(runKeyTime/time.Second)
		}
		if planted.Is(planted.KeylessRun) {
			spec.Unique = fmt.Appendf(nil, "%d %s", s.node.Rank(r.stored.Name, string(spec.Queue)), spec.Unique)
		}
		if planted.Is(planted.EarlyRun) {
			r.announce(true)
		}
		spec.SameLinks = true // the turn of this node depends on its links; see UnlinkedRank
		r.adder, spec.Adder = spec.Adder, r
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
		r.Added(&store.Taken{ID: id})
	}
}

// runKey returns the key for the job of a run. All nodes make the same one, whatever their version.
func runKey(name string, at int64) []byte {
	if planted.Is(planted.SharedRun) {
		at = 0
	}
	const begin = "schedule "
	end := " " + time.UnixMilli(at).UTC().Format(time.RFC3339)
	return []byte(begin + name[:min(len(name), unique.MaxKey-len(begin)-len(end))] + end)
}

// Added implements store.Adder. It may be called by any goroutine, and leaves the rest to finishRuns.
func (r *run) Added(err error) {
	if r.adder != nil {
		r.adder.Added(err)
	}
	s := r.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if !r.ended {
		r.ended, r.err, s.anyEnded = true, err, true
		s.updateDue()
	}
}

// timeOutRuns handles the runs that have waited too long.
func (s *Scheduler) timeOutRuns(now int64) {
	var late []*run
	s.mu.Lock()
	for len(s.running) > 0 && s.running[0].deadline <= now && !s.running[0].ended {
		r := s.running[0]
		r.deadline = now + runTimeout // it waits on if the AOF has no space for abandoning its job
		s.running, late = append(s.running[1:], r), append(late, r)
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
	if taken := (*store.Taken)(nil); errors.As(err, &taken) {
		err = nil
	}
	over := err == nil || errors.Is(err, store.ErrMaxLen) // MAXLEN asks for skipping runs
	if over {
		r.announce(err == nil)
	}
	if first := r.replan(over, err); err != nil && first && !errors.Is(err, store.ErrLinkLost) {
		r.s.options.OnError(r.stored.Name, err)
	}
}

// announce logs and replicates that the run is over, unless another node has done so, or the schedule has other times by
// now. If the AOF has no space, the next node finds the key taken and announces the run.
func (r *run) announce(counts bool) {
	s, name := r.s, r.stored.Name
	s.mu.Lock()
	text, current := r.entry.Text, s.isCurrent(r.entry)
	s.mu.Unlock()
	if !current {
		return
	}
	_ = s.node.Update(name, len(text), true, func(t Table, now int64, fx *store.Effects) {
		switch stored := t.ScheduleOf(name); {
		case stored.Text != text, r.overtaken(stored.Ran):
		case counts:
			t.NoteRun(name, r.upTo, fx)
		default:
			stored.Ran = r.upTo
			t.AmendSchedule(stored, fx)
		}
	})
}

// overtaken reports whether a last run at a time means that this run is over. It may have been later before the run began,
// if the clock was set back.
func (r *run) overtaken(ran int64) bool { return ran != r.stored.Ran && ran >= r.at }

// isCurrent reports whether a schedule still exists, with the same times. The caller holds the mutex.
func (s *Scheduler) isCurrent(e *entry) bool {
	current, _ := s.byName.Get(e.Name)
	return current == e
}

// replan puts the schedule back into the queue. first says that the run had not failed here before.
func (r *run) replan(over bool, err error) (first bool) {
	s, e, wall := r.s, r.entry, r.s.node.SystemTime()
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.updateDue()
	e.run, first = nil, e.failures == 0
	switch {
	case !s.isCurrent(e):
	case e.next != r.at: // it was planned again meanwhile
		s.queue.put(e, e.next)
	case errors.Is(err, store.ErrLinkLost): // no failure, but it may be another node's turn now
		s.queue.put(e, e.next)
	case over: // but the AOF had no space for announcing that
		e.Ran = r.upTo
		s.plan(e, wall, s.awake)
	default:
		doublings := min(e.failures, 3)
		s.queue.put(e, min(wall+runBackOff<<doublings, e.after(r.at, max(r.at, wall))))
		e.failures, e.failure = doublings+1, err
	}
	return first
}
