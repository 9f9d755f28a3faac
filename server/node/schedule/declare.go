package schedule

import (
	"errors"
	"time"

	"github.com/disqo/disqo/server/node/cron"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// CatchUp says whether a schedule adds one job for the runs that it has missed because no node was up.
type CatchUp uint8

// The values of CatchUp.
const (
	CatchUpIfNearer CatchUp = iota // it does, unless its next run is nearer than the last missed one
	CatchUpAlways
	CatchUpNever
)

// Schedule adds a job at certain times.
type Schedule struct {
	Name    string
	When    string // a cron expression
	CatchUp CatchUp
	Add     [][]byte // the arguments of ADDJOB; empty if this node cannot read them

	// List sets these, and Set ignores them.
	Next    time.Time // zero: never
	Last    time.Time // zero: there was no run yet
	Runs    uint32
	Skips   wire.Skips
	Warning string // why it may not run as its author expects; "": there is no reason
}

// WhenError is the error of Set for an expression that it does not accept.
type WhenError struct {
	Reason error // nil: the expression is right, but no time matches it
}

func (e *WhenError) Error() string {
	if e.Reason == nil {
		return "never comes"
	}
	return "is no time for a schedule: " + e.Reason.Error()
}

// Errors of Set.
var (
	ErrTooLong = errors.New("the job of a schedule is too long: it may have 44,000 bytes")
	ErrTooMany = errors.New("there are too many schedules: a node has room for about 4 million, " +
		"and one that was deleted counts for seven days")
)

// Guard is called before a schedule is replaced or deleted, with its queue. If it returns an error, nothing changes.
// The queue is "" if this node cannot read it. A nil guard allows everything.
type Guard func(queue string) error

// Set adds a schedule, or replaces the one with its name. If the times stay the same, so do Next, Last, Runs and Skips.
//
// The change is made through st, so that the caller can wait until it is in the AOF.
func (s *Scheduler) Set(st Store, sc *Schedule, guard Guard) error {
	times, err := cron.Parse(sc.When)
	if now := time.UnixMilli(int64(s.node.SystemTime())); err != nil || times.Next(now, now).IsZero() {
		return &WhenError{err}
	}
	times = s.inZone(times, st.Stored(sc.Name).Text)
	text, err := encode(sc, times)
	if err == nil {
		_, err = s.setText(st, sc.Name, text, times, guard)
	}
	return err
}

// inZone gives times without a zone that of this node. old is the stored text that they replace. If its expression is the same,
// its zone stays, unless that is in doubt: programs declare their schedules at each start, at any node, and a schedule that moved
// between zones would repeat or miss runs.
func (s *Scheduler) inZone(times *cron.Times, old string) *cron.Times {
	if was, err := s.cache.parse(old); err == nil {
		zone := was.times.ImpliedZone()
		if kept := times.In(zone); zone.Warning() == "" && kept.Equal(was.times) {
			return kept
		}
	}
	return times.In(s.cache.local)
}

// Delete deletes a schedule through st, and reports whether there was one.
func (s *Scheduler) Delete(st Store, name string, guard Guard) (existed bool, err error) {
	return s.setText(st, name, "", nil, guard)
}

// setText sets the text of a schedule, or deletes it if text is empty.
//
// An unchanged text is a change, too: it must win against an earlier one that this node has not received yet.
func (s *Scheduler) setText(st Store, name, text string, times *cron.Times, guard Guard) (existed bool, err error) {
	deletes := text == "" // that is urgent, because it helps a full disk

	for done := false; !done; { // again if somebody has changed the text meanwhile
		old := st.Stored(name).Text
		was := parsed{}
		existed = old != ""
		if existed {
			was, _ = s.cache.parse(old) // not under the lock, because it may load a time zone
		}
		switch {
		case !existed && deletes:
			return false, nil
		case existed && guard != nil:
			if err := guard(was.queue); err != nil {
				return false, err
			}
		}
		keepProgress := sameTimes(was.times, times)
		wall := s.node.SystemTime()
		skips := s.skipsOf(name, wall)
		room := true
		err = st.Update(name, len(text), deletes, func(t Table, now unit.Millis, fx *model.Effects) {
			stored := t.ScheduleOf(name)
			at := max(now, stored.At+2) // At+1 is for restoreProgress, which must not win against a client
			done = stored.Text == old
			switch {
			case !done:
			case keepProgress && !planted.Is(planted.ResetSchedule):
				if text != old { // another CatchUp must not bring back the runs that were skipped
					stored.Skips = stored.Skips.Later(skips)
				}
				stored.Text = text
				stored.At = at
				t.AmendSchedule(stored, fx)
			default:
				room = t.SetSchedule(at, name, text, wall, fx)
			}
		})
		switch {
		case err != nil:
			return false, err
		case !room:
			return false, ErrTooMany
		}
	}
	return existed, nil
}
