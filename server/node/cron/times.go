package cron

import (
	"cmp"
	"sort"
	"time"

	gocron "github.com/netresearch/go-cron"
)

// Times are the times at which a schedule runs. They never change, and are safe for concurrent use.
type Times struct {
	Rewritten string // of an expression that ends in its time zone: the form with CRON_TZ=, which is stored and listed

	calendar *gocron.SpecSchedule // nil for an interval. It counts in UTC, which stands for what the clocks of the zone show
	zone     *time.Location       // that the expression names; time.Local if it names none
	implied  *Zone                // for an expression that names none; nil: that of this node
	every    time.Duration        // the interval
	aligned  bool                 // the interval counts from 1970, not from the previous run
	periodic bool                 // the line follows the clock when that is put back, so it runs in both hours
	longStep bool                 // a step is longer than its field, as in */90 for minutes
	fullDay  bool                 // a day of the week has its full name, which confirms that either field of days is enough

	// ParseLegacy reads some stored expressions as version 0.2 did. At most one of these is set.
	outdated  bool  // these are the times of that version, and Parse would find others
	ambiguous error // these are the times of that version, because the expression is no valid crontab for this reason
}

// searchYears is how far Next looks. A fifth Monday in February may be 40 years away.
const searchYears = 40

// Next returns the first time after t, for a schedule that has last run, or was declared, at last. last is not after t.
// The result is zero if there is no such time.
func (w *Times) Next(last, t time.Time) time.Time {
	switch {
	case w.aligned:
		return gocron.EveryAligned(w.every).Next(t)
	case w.calendar == nil: // runs that were left out do not shift the later ones
		last = last.Truncate(time.Second)
		return last.Add(t.Sub(last) / w.every * w.every).Add(w.every)
	}
	from := t.Truncate(time.Second).Add(time.Second).In(w.location())
	for {
		next := w.firstFrom(from)
		end := offsetEnd(from)
		switch {
		case next.IsZero():
			return next
		case end.IsZero() || next.Before(end):
			return next.In(t.Location())
		}
		from = end
	}
}

// firstFrom returns the first time at or after from, provided that the clocks do not change again.
func (w *Times) firstFrom(from time.Time) time.Time {
	change, _ := from.ZoneBounds()
	before := offset(change.Add(-time.Second).In(from.Location()))
	now := offset(from)
	settled := change.Add((now - before).Abs())
	switch {
	case !from.Before(settled):
	case now < before && !w.periodic: // the clocks show these times for the second time
		from = settled
	case now > before: // a skipped time runs when the clocks would have shown it
		skipped := w.match(from, before)
		regular := w.match(from, now)
		if skipped.Before(settled) && skipped.Before(regular) {
			return skipped
		}
	}
	return w.match(from, now)
}

// match returns the first time at or after from that matches on a clock with a fixed offset, or zero.
func (w *Times) match(from time.Time, offset time.Duration) time.Time {
	shown := w.calendar.Next(from.UTC().Add(offset - time.Second))
	if shown.IsZero() {
		return shown
	}
	return shown.Add(-offset)
}

// offset returns by how much the clocks are ahead of UTC.
func offset(t time.Time) time.Duration {
	_, seconds := t.Zone()
	return time.Duration(seconds) * time.Second
}

// offsetEnd returns a time after t before which the clocks do not change. It is zero if they never do.
func offsetEnd(t time.Time) time.Time {
	_, end := t.ZoneBounds()
	if !end.IsZero() && !end.After(t) { // for zones with a yearly rule, ZoneBounds ends a leap year a day early
		return end.Add(24 * time.Hour)
	}
	return end
}

// NeedsZone reports whether the times depend on a time zone that the expression does not name.
func (w *Times) NeedsZone() bool { return w.zone == time.Local }

// In returns the times in a zone, unless the expression names its own.
func (w *Times) In(zone *Zone) *Times {
	if !w.NeedsZone() {
		return w
	}
	moved := *w
	moved.implied = zone
	return &moved
}

// ImpliedZone returns the zone of an expression that needs one: that of In, or else that of this node.
func (w *Times) ImpliedZone() *Zone { return cmp.Or(w.implied, LocalZone()) }

// location returns the zone in which the times are meant. It is nil for an interval.
func (w *Times) location() *time.Location {
	if w.NeedsZone() {
		return w.ImpliedZone().location
	}
	return w.zone
}

// Last returns the last time up to t, for a schedule that was due at first.
func (w *Times) Last(first, t time.Time) time.Time {
	switch second := w.Next(first, first); {
	case second.IsZero() || second.After(t):
		return first
	case w.calendar == nil:
		return w.Next(first, t).Add(-w.every)
	}
	// A search with Next finds the same times as Next does when the clocks change.
	at := func(seconds int) time.Time { return first.Add(time.Duration(seconds) * time.Second) }
	return at(sort.Search(int(t.Unix()-first.Unix()), func(i int) bool { return w.Next(first, at(i)).After(t) }))
}

// Equal reports whether two expressions select the same values, however they are spelled.
func (w *Times) Equal(other *Times) bool {
	return w.eitherDay() == other.eitherDay() && w.spell() == other.spell() &&
		w.location().String() == other.location().String()
}

// eitherDay reports whether it is enough that the day of the month or the day of the week matches.
func (w *Times) eitherDay() bool { return w.calendar != nil && w.calendar.DowOrDom }

// Warning says how the expression differs from what its author has probably meant, or is "".
func (w *Times) Warning() string {
	switch {
	case w.outdated:
		return "it keeps the meaning that version 0.2 gave it: " + w.meaning() + "; if it is declared again, it is read as in a crontab"
	case w.ambiguous != nil:
		return "it keeps the meaning that version 0.2 gave it: " + w.meaning() + "; correct it, because " + w.ambiguous.Error()
	case w.eitherDay() && !w.fullDay:
		return "it is read as in a crontab: " + w.meaning() + "; write MON#1 for the first Monday of a month, or a weekday's full name if either day is meant"
	case w.longStep:
		return "a step is longer than its field, so as in cron only the first value counts; for an interval, write @every, as in '@every 90m'"
	case w.NeedsZone():
		return w.ImpliedZone().Warning()
	}
	return ""
}

// meaning describes the times for a warning.
func (w *Times) meaning() string {
	switch text := "'" + w.spell() + "'"; {
	case w.eitherDay():
		return text + ", where one field of days is enough"
	case w.namesBothDays():
		return text + ", where both fields of days must match"
	default:
		return text
	}
}

// namesBothDays reports whether the days of the month and the days of the week are both restricted.
func (w *Times) namesBothDays() bool {
	c := w.calendar
	return c != nil && c.Dom != fields[day].all() && c.Dow != fields[weekday].all()
}
