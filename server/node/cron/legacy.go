package cron

import (
	"errors"
	"fmt"
	"strings"
	"time"

	gocron "github.com/netresearch/go-cron"
)

// Version 0.2 stored expressions that mean something else to Parse: it needs both fields of days to match, and each blank
// ends a field. Versions up to 0.7 stored a schedule in its form if that had the same meaning.

var legacyParser = gocron.MustNewParser(gocron.SecondOptional | gocron.Minute | gocron.Hour | gocron.Dom | gocron.Month | gocron.Dow |
	gocron.Descriptor | gocron.Extended)

var errLegacy = errors.New("it is no expression that this version knows")

// ParseLegacy reads an expression as version 0.2 does. If Parse would not agree, the result has a warning.
func ParseLegacy(text string) (*Times, error) {
	w, err := parseLegacy(text)
	if err == nil {
		var now *Times
		now, w.ambiguous = parseCrontab(text)
		w.outdated = now != nil && !now.Equal(w)
	}
	return w, err
}

func parseLegacy(text string) (*Times, error) {
	if zone, word, ok := strings.Cut(text, "@"); ok {
		word, d, _ := strings.Cut(strings.ToLower(strings.TrimSpace(word)), " ")
		text = strings.TrimSpace(zone + "@" + word + " " + strings.Join(strings.Fields(d), ""))
	}
	zone := time.Local
	if hasZone(text) {
		prefix, rest, _ := strings.Cut(text, " ")
		_, name, _ := strings.Cut(prefix, "=")
		if strings.HasPrefix(name, `"`) || strings.HasPrefix(name, "'") {
			name = unquote(name)
		}
		zone = loadZone(name)
		if zone == nil {
			return nil, fmt.Errorf("%s is no time zone that this node knows", quote(name))
		}
		text = strings.TrimSpace(rest)
	}
	if d, _ := time.ParseDuration(strings.TrimPrefix(text, "@every ")); d%time.Second != 0 || hasZone(text) {
		return nil, errLegacy // the library would round the interval, or take a second zone
	}
	parsed, _ := legacyParser.Parse(text)
	switch s := parsed.(type) {
	case *gocron.SpecSchedule:
		w := &Times{}
		minutes := ""
		if line := strings.Fields(text); len(line) >= 5 {
			minutes = line[len(line)-5]
		}
		w.setCalendar(s, zone, false, minutes)
		return w, nil
	case gocron.ConstantDelaySchedule:
		return &Times{every: s.Delay}, nil
	case gocron.AlignedSchedule:
		return &Times{every: s.Interval, aligned: true}, nil
	}
	return nil, errLegacy
}

func hasZone(text string) bool {
	return strings.HasPrefix(text, "TZ=") || strings.HasPrefix(text, "CRON_TZ=")
}
