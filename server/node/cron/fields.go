package cron

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	gocron "github.com/netresearch/go-cron"
)

// field is a field of a line.
type field struct {
	name      string
	low, high int
	names     []string // of the values from low on
	takes     string   // for the text of an error
}

// The positions of the fields.
const (
	second = iota
	minute
	hour
	day
	month
	weekday
)

var fields = [...]field{
	second: {name: "second", high: 59, takes: "0 to 59"},
	minute: {name: "minute", high: 59, takes: "0 to 59"},
	hour:   {name: "hour", high: 23, takes: "0 to 23"},
	day:    {name: "day of the month", low: 1, high: 31, takes: "1 to 31, L, L-2, LW and 15W"},
	month: {name: "month", low: 1, high: 12, takes: "1 to 12 and JAN to DEC", names: strings.Fields(
		"january february march april may june july august september october november december")},
	weekday: {name: "day of the week", high: 6, takes: "0 to 7 (both are Sunday), SUN to SAT, FRI#2 and FRI#L", names: strings.Fields(
		"sunday monday tuesday wednesday thursday friday saturday")},
}

// all returns the set of all values of the field.
func (f *field) all() uint64 { return 1<<(f.high+1) - 1<<f.low }

var lineParser = gocron.MustNewParser(gocron.Second | gocron.Minute | gocron.Hour | gocron.Dom | gocron.Month | gocron.Dow |
	gocron.Extended | gocron.LenientSteps)

// parseLine reads five or six fields.
func parseLine(text string, zone *time.Location) (*Times, error) {
	typed := splitLine(text)
	line := typed
	switch len(typed) {
	case 5:
		line = append([]string{"0"}, typed...)
	case 6:
	default:
		return nil, fmt.Errorf("a line has 5 fields (minute, hour, day of the month, month, day of the week), "+
			"or 6 with the seconds first, and no year or command; this one has %d", len(typed))
	}
	w := &Times{fullDay: strings.Contains(strings.ToLower(line[weekday]), "day")}
	spelled := make([]string, len(line))
	for at, text := range line {
		var err error
		if spelled[at], err = w.checkField(at, text); err != nil {
			if len(typed) == 6 {
				err = fmt.Errorf("%w (the first of 6 fields is the second)", err)
			}
			return nil, err
		}
	}
	parsed, err := lineParser.Parse(strings.Join(spelled, " "))
	if err != nil { // each field is right by itself
		return nil, errors.New("its lists are too long")
	}
	// Cron looks only at the first character: */2 counts as unrestricted, too.
	either := !strings.ContainsAny(line[day][:1]+line[weekday][:1], "*?")
	w.setCalendar(parsed.(*gocron.SpecSchedule), zone, either, line[minute])
	return w, nil
}

// splitLine splits a line into fields. A blank next to a comma or a hyphen does not end a field, if there is a value on
// both sides.
func splitLine(text string) []string {
	for joined := ""; joined != text; { // matches overlap
		joined = text
		text = spaced.ReplaceAllString(text, "$1$2$3$4")
	}
	return strings.Fields(text)
}

var (
	spaced  = regexp.MustCompile(`(\w)(?: ([,-]) ?|([,-]) )(\w)`)
	letters = regexp.MustCompile(`[a-z]{3,}`)
	// The library reads some malformed items, such as *-5, as something else.
	plainItem   = regexp.MustCompile(`^(?:[*?]|\d+(?:-\d+)?)(?:/\d{1,9})?$`)
	specialItem = [len(fields)]*regexp.Regexp{day: regexp.MustCompile(`^(l|lw|l-\d+|\d+w)$`), weekday: regexp.MustCompile(`^\d+#(\d+|l)$`)}
	lastWeekday = regexp.MustCompile(`^(\d)l$`) // as Quartz writes it
)

// checkField checks a field, and returns it as the library wants it.
func (w *Times) checkField(at int, text string) (string, error) {
	f := &fields[at]
	typed := strings.Split(text, ",")
	items := make([]string, len(typed))
	for i := range typed {
		item := letters.ReplaceAllStringFunc(strings.ToLower(typed[i]), f.number)
		if at == weekday {
			item = lastWeekday.ReplaceAllString(item, "$1#l")
		}
		switch {
		case item == "":
			return "", fmt.Errorf("a value is missing next to a comma in the %s, %s", f.name, quote(text))
		case item[0] == '?' && at != day && at != weekday: // a line that ends with a year would be read with shifted fields
			return "", fmt.Errorf("? is only for the two fields of days, and here it is the %s", f.name)
		case !validItem(at, item):
			return "", fmt.Errorf("%s is no %s: that field takes %s, with lists, ranges and steps as in 1,2 and 1-5 and */2",
				quote(typed[i]), f.name, f.takes)
		}
		if _, step, ok := strings.Cut(item, "/"); ok {
			n, _ := strconv.Atoi(step)
			w.longStep = w.longStep || n > f.high-f.low+1
		}
		items[i] = item
	}
	return strings.Join(items, ","), nil
}

// number returns the number for a name, or for its first three or more letters. It returns other words as they are.
func (f *field) number(word string) string {
	if i := slices.IndexFunc(f.names, func(name string) bool { return strings.HasPrefix(name, word) }); i >= 0 {
		return strconv.Itoa(f.low + i)
	}
	return word
}

// validItem reports whether an item of a list is right for the field at a position.
func validItem(at int, item string) bool {
	if item == "*" {
		return true
	}
	isSpecial := specialItem[at] != nil && specialItem[at].MatchString(item)
	if !plainItem.MatchString(item) && !isSpecial {
		return false
	}
	_, err := lineParser.Parse(strings.Repeat("* ", at) + item + strings.Repeat(" *", weekday-at))
	return err == nil
}

// setCalendar takes over what the library has parsed, in one form for each meaning. either says that one of the two fields
// of days is enough. minutes is that field as it was typed.
func (w *Times) setCalendar(c *gocron.SpecSchedule, zone *time.Location, either bool, minutes string) {
	for at, set := range sets(c) {
		*set &= fields[at].all() // without the library's mark for a *
	}
	oneHasAllDays := c.Dom == fields[day].all() || c.Dow == fields[weekday].all()
	if either && oneHasAllDays {
		c.Dom = fields[day].all()
		c.Dow = fields[weekday].all()
		either = false
	}
	c.DomConstraints = distinct(c.DomConstraints, func(d gocron.DomConstraint) int { return int(d.Type)<<8 + d.N })
	c.DowConstraints = distinct(c.DowConstraints, func(d gocron.DowConstraint) int { return d.Weekday<<8 + d.N })
	c.Location = time.UTC
	c.DowOrDom = either
	c.MaxSearchYears = searchYears
	w.calendar = c
	w.zone = zone
	w.periodic = strings.HasPrefix(minutes, "*") || c.Hour == fields[hour].all()
}

// sets returns the values of each field, as bits.
func sets(c *gocron.SpecSchedule) [len(fields)]*uint64 {
	return [...]*uint64{&c.Second, &c.Minute, &c.Hour, &c.Dom, &c.Month, &c.Dow}
}

// distinct returns a sorted copy of a list without repetitions.
func distinct[T comparable](list []T, key func(T) int) []T {
	slices.SortFunc(list, func(a, b T) int { return cmp.Compare(key(a), key(b)) })
	return slices.Clone(slices.Compact(list))
}
