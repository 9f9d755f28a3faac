package schedule

import (
	"log/slog"
	"time"

	"github.com/disqo/disqo/cluster/admission"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// missedAfter is in milliseconds. A run is missed if the node was not up until so long after it.
const missedAfter = 60_000

// state is what a listing shows of a schedule.
type state struct {
	settings.Schedule // shares the memory of its strings with the store
	parsed
	next    unit.Millis // the time of the next run, or never
	failure error       // why the last attempt of that run has failed here
}

// entry is a schedule with the plan of this node. It stays the same object as long as the times stay the same.
type entry struct {
	state
	due      unit.Millis // when this node acts
	index    int32       // in the queue; -1: it is not there
	failures uint8       // how often the next run has failed here
	run      *run        // in flight, or nil
}

// Changed must be called when a stored schedule was set, was deleted or has run, here or at another node. The caller must
// hold no lock of the store.
func (s *Scheduler) Changed(name string) {
	s.mu.Lock() // before the store is read, so that the last caller plans with the latest state
	stored := s.node.Stored(name)
	e, restore, isNew := s.follow(stored)
	var planned state
	var r *run
	if e != nil {
		planned = e.state
		r = e.run
	}
	s.updateDue()
	s.mu.Unlock()
	if r != nil {
		r.cancelIfOvertaken()
	}
	switch {
	case restore:
		s.restoreProgress(stored, planned.Schedule)
	case isNew && planned.times == nil:
		s.warnings.Say(slog.LevelWarn, admission.Known(name), "a schedule cannot be read; "+
			"correct what the warning names, see docs/reference/schedules.md", "schedule", name,
			"warning", s.cache.unreadable(stored.Text))
	case isNew && s.warning(planned.times) != "":
		s.warnings.Say(slog.LevelWarn, admission.Known(name), "a schedule may not mean what it seems to; "+
			"correct what the warning names, see docs/reference/schedules.md", "schedule", name,
			"warning", s.warning(planned.times))
	}
}

// follow makes the plan agree with a stored schedule. e is nil if that is deleted. restore says that the store has lost
// progress that e still has. isNew says that the schedule is new, or has other times. The caller holds the mutex.
func (s *Scheduler) follow(stored settings.Schedule) (e *entry, restore, isNew bool) {
	wall := s.node.SystemTime()
	e, _ = s.byName.Get(stored.Name)
	var p parsed
	if e != nil && e.Text == stored.Text {
		p = e.parsed
	} else if stored.Text != "" {
		p, _ = s.cache.parse(stored.Text) // an unreadable one is listed, and can be deleted
	}
	if e != nil && e.Text != stored.Text && !sameTimes(e.times, p.times) {
		s.queue.put(e, never)
		s.byName.Delete(e.Name)
		e = nil
	}
	switch {
	case stored.Text == "":
		return nil, false, false
	case e == nil:
		if s.byName.Len() == 0 { // so CheckClock has not watched the clock
			s.ahead = wall - s.node.Now()
			s.awake = min(s.awake, wall)
		}
		e = &entry{Schedule: stored, parsed: p, index: -1}
		s.byName.Set(e.Name, e)
		s.plan(e, wall, wall)
		return e, false, true
	}
	restore = stored.At != e.At && furtherThan(e.Schedule, stored) && !planted.Is(planted.ResetSchedule)
	if restore {
		stored.Ran = e.Ran
		stored.Runs = e.Runs
	}
	if skips := stored.Skips.Later(e.Skips); stored.At != e.At && skips != stored.Skips {
		restore = true
		stored.Skips = skips
	}
	changed := stored.Ran != e.Ran || stored.Text != e.Text
	e.Schedule = stored
	e.parsed = p
	if changed {
		s.plan(e, wall, s.awake)
	}
	return e, restore, false
}

// furtherThan reports whether a has more of the history of a schedule than b, which was declared later with the same
// times. Before the first run, Ran is the time of the declaration, and the first one counts.
func furtherThan(a, b settings.Schedule) bool {
	if b.Runs == 0 {
		return a.Runs > 0 || a.Ran < b.Ran
	}
	return a.Runs >= b.Runs && a.Ran > b.Ran
}

// restoreProgress is called when a schedule was declared again at a node that did not know all of its runs, or not the
// schedule itself. It sends all nodes the progress that this one had, unless the store has changed since stored was read.
func (s *Scheduler) restoreProgress(stored, had settings.Schedule) {
	if had.Runs == 0 && had.Ran < stored.Ran { // the other nodes take an earlier time only from a later declaration
		had.At++
	}
	// Without space in the AOF, another node does it.
	_ = s.node.Update(had.Name, len(had.Text), true, func(t Table, now unit.Millis, fx *model.Effects) {
		if t.ScheduleOf(had.Name) == stored {
			t.AmendSchedule(had, fx)
		}
	})
}

// plan finds the time of the next run. A run is missed if it was long before awake. So one that waits behind others, or
// for its retry, is never missed. The caller holds the mutex.
func (s *Scheduler) plan(e *entry, wall, awake unit.Millis) {
	from := e.Ran
	if wall < from && e.after(wall, e.after(wall, wall)) <= from {
		// The clock was set back. A schedule that runs more often than once in the repeated time goes on; another one would
		// run twice at the same time.
		from = wall
	}
	next := e.after(from, from)
	if skipped := e.Skips.At; e.Skips.Cause == wire.SkipMissed && next <= skipped && skipped <= wall {
		next = e.after(from, skipped) // a run that is stored as missed stays so
	}
	if next < awake-missedAfter && !e.catchesUp(next, awake) {
		next = e.after(from, awake)
	}
	e.next = next
	e.failures = 0
	e.failure = nil
	s.queue.put(e, next)
}

// catchesUp reports whether one job makes up for the runs that were missed from first until awake.
func (st *state) catchesUp(first, awake unit.Millis) bool {
	if st.catchUp != CatchUpIfNearer {
		return st.catchUp == CatchUpAlways
	}
	last := unit.Millis(st.times.Last(time.UnixMilli(int64(first)), time.UnixMilli(int64(awake))).UnixMilli())
	return awake-last <= st.after(first, awake)-awake
}

// after returns the first time after t for a schedule that ran at last, never if there is none.
func (st *state) after(last, t unit.Millis) unit.Millis {
	if t == never || st.times == nil {
		return never
	}
	next := st.times.Next(time.UnixMilli(int64(last)), time.UnixMilli(int64(t)))
	if next.IsZero() {
		return never
	}
	return unit.Millis(next.UnixMilli())
}
