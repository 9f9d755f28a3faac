package cron

import (
	"time"

	gocron "github.com/netresearch/go-cron"
)

// Times are the times at which a schedule runs. They never change, and are safe for concurrent use.
type Times struct {
	calendar *gocron.SpecSchedule // nil for an interval
	every    time.Duration        // the interval
	aligned  bool                 // the interval counts from 1970, not from the previous run
	periodic bool                 // the line follows the clock when that is put back, so it runs in both hours
	longStep bool                 // a step is longer than its field, as in */90 for minutes

	// Version 0.2 reads some expressions differently. At most one of these is set.
	outdated  bool   // these are the times of that version, and Parse would find others
	ambiguous error  // these are the times of that version, because the expression is no valid crontab for this reason
	earlier   *Times // these are the times of a crontab, and that version had other ones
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
	for {
		next := w.calendar.Next(t)
		if next.IsZero() || w.periodic {
			return next
		}
		end := repeatedUntil(next.In(w.calendar.Location))
		if !next.Before(end) {
			return next
		}
		t = end.Add(-time.Second)
	}
}

// repeatedUntil returns until when the clocks show times for the second time, after the last change before t.
func repeatedUntil(t time.Time) time.Time {
	change, _ := t.ZoneBounds()
	_, before := change.Add(-time.Second).In(t.Location()).Zone()
	_, after := t.Zone()
	return change.Add(time.Duration(before-after) * time.Second)
}

// Last returns the last time up to t, for a schedule that was due at first.
func (w *Times) Last(first, t time.Time) time.Time {
	switch second := w.Next(first, first); {
	case second.IsZero() || second.After(t):
		return first
	case w.calendar == nil:
		return w.Next(first, t).Add(-w.every)
	}
	return w.calendar.Prev(t.Truncate(time.Second).Add(time.Second))
}

// Equal reports whether two expressions select the same values, however they are spelled.
func (w *Times) Equal(other *Times) bool {
	return w.eitherDay() == other.eitherDay() && w.spell(false) == other.spell(false)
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
	case w.earlier != nil && w.earlier.namesBothDays():
		return w.difference() + "; write MON#1 for the first Monday of a month, or a weekday's full name if either day is meant"
	case w.earlier != nil:
		return w.difference() + "; write the one that is meant"
	case w.longStep:
		return "a step is longer than its field, so as in cron only the first value counts; for an interval, write @every, as in '@every 90m'"
	}
	return ""
}

// difference says what the expression means now, and what it meant to version 0.2.
func (w *Times) difference() string {
	return "it is read as in a crontab: " + w.meaning() + "; version 0.2 read it as " + w.earlier.meaning()
}

// meaning describes the times for a warning.
func (w *Times) meaning() string {
	switch text := "'" + w.spell(false) + "'"; {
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
