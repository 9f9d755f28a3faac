package cron

import (
	"fmt"
	"math/bits"
	"strconv"
	"strings"

	gocron "github.com/netresearch/go-cron"
)

// spell writes the times in the plainest way.
func (w *Times) spell() string {
	c := w.calendar
	switch {
	case w.aligned:
		return "@every_aligned " + w.every.String()
	case c == nil:
		return "@every " + w.every.String()
	}
	var items [len(fields)][]string
	for _, d := range c.DomConstraints {
		n := strconv.Itoa(d.N)
		items[day] = append(items[day], [...]string{
			gocron.DomLast: "L", gocron.DomLastOffset: "L-" + n, gocron.DomLastWeekday: "LW", gocron.DomNearestWeekday: n + "W",
		}[d.Type])
	}
	for _, d := range c.DowConstraints {
		items[weekday] = append(items[weekday], strings.Replace(fmt.Sprintf("%d#%d", d.Weekday, d.N), "-1", "L", 1))
	}
	var line []string
	if !w.NeedsZone() {
		line = append(line, "CRON_TZ="+w.zone.String())
	}
	for at, set := range sets(c) {
		switch {
		case at == second && *set == 1:
		case *set == fields[at].all():
			line = append(line, "*")
		default:
			line = append(line, strings.Join(append(ranges(*set), items[at]...), ","))
		}
	}
	return strings.Join(line, " ")
}

// ranges returns the values of a set as numbers and ranges.
func ranges(set uint64) (items []string) {
	for set != 0 {
		first := bits.TrailingZeros64(set)
		last := first + bits.TrailingZeros64(^(set >> first)) - 1
		item := strconv.Itoa(first)
		if last > first {
			item += "-" + strconv.Itoa(last)
		}
		items = append(items, item)
		set = set >> (last + 1) << (last + 1)
	}
	return items
}
