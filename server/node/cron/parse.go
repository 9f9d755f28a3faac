package cron

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"
	"unicode"
)

// MaxLen is the maximum length of an expression, in bytes.
const MaxLen = 1024

// Parse reads an expression: five fields as in a crontab, six with the seconds first, @daily and the like, or @every with
// a duration. CRON_TZ= or TZ= and a time zone may come before it, or a time zone after it. The text of an error is for the user.
func Parse(text string) (*Times, error) {
	if len(text) > MaxLen {
		return nil, fmt.Errorf("it has %d bytes, and may have %d", len(text), MaxLen)
	}
	w, err := parseCrontab(text)
	if err != nil {
		return parseZoneLast(text, err)
	}
	return w, nil
}

// parseZoneLast reads an expression that ends in a time zone. refusal says why the text has no other meaning.
func parseZoneLast(text string, refusal error) (*Times, error) {
	m := zoneSuffix.FindStringSubmatch(unquote(tidy(text)))
	if m == nil {
		return nil, refusal
	}
	zone := guessZone(m[2])
	switch _, errLine := parseCrontab(m[1]); {
	case zone == nil && errLine != nil:
		return nil, refusal
	case zone == nil:
		return nil, fmt.Errorf("%s is no time zone that this node knows, such as Europe/Berlin or UTC, and %w", quote(m[2]), refusal)
	case zonePrefix.MatchString(m[1]):
		return nil, errors.New("it has two time zones: keep only one")
	}
	text = "CRON_TZ=" + zone.String() + " " + m[1]
	w, err := Parse(text)
	if err == nil {
		w.Rewritten = text
	}
	return w, err
}

// parseCrontab parses a crontab line or a word such as @daily, with an optional time zone.
func parseCrontab(text string) (*Times, error) {
	text = unquote(tidy(text))
	zone := time.Local
	if m := zonePrefix.FindStringSubmatch(text); m != nil {
		zone = guessZone(unquote(m[1]))
		if zone == nil {
			return nil, fmt.Errorf("%s is no time zone that this node knows, such as Europe/Berlin or UTC", quote(m[1]))
		}
		text = unquote(m[2])
	}
	if strings.HasPrefix(text, "@") {
		return parseWord(text, zone)
	}
	return parseLine(text, zone)
}

var zonePrefix = regexp.MustCompile(`^(?i:CRON_TZ|TZ) ?= ?(\S*) ?(.*)$`)
var zoneSuffix = regexp.MustCompile(`^(.+) ([A-Za-z][\w/+-]*)$`)

// tidy undoes what editors and web pages do to a text that is copied from them. One blank is left between words.
func tidy(text string) string {
	return strings.Join(strings.Fields(strings.Map(func(r rune) rune {
		switch {
		case strings.ContainsRune("\u200b\ufeff", r): // invisible
			return -1
		case strings.ContainsRune("‘’“”„", r):
			return '"'
		case r == '−' || unicode.Is(unicode.Dash, r):
			return '-'
		}
		return r
	}, text)), " ")
}

// unquote removes the quotes around a text, which files of settings often leave in place.
func unquote(text string) string {
	if n := len(text); n >= 2 && text[0] == text[n-1] && strings.Contains("\"'`", text[:1]) {
		return strings.TrimSpace(text[1 : n-1])
	}
	return text
}

// quote returns a part of an expression for the text of an error.
func quote(part string) string { return fmt.Sprintf("'%.40s'", part) }

// words has the line that each word stands for.
var words = map[string]string{
	"@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *", "@monthly": "0 0 1 * *", "@weekly": "0 0 * * 0",
	"@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@hourly": "0 * * * *",
}

// maybeMonths matches durations that may be meant as months: many programs write M for them, and m for minutes.
var maybeMonths = regexp.MustCompile(`^([1-9]|1[0-2]) ?M$`)

// parseWord reads an expression that begins with @.
func parseWord(text string, zone *time.Location) (*Times, error) {
	typed, rest, _ := strings.Cut(text, " ")
	switch word := strings.ToLower(typed); {
	case word == "@every" || word == "@every_start" || word == "@every_aligned":
		if maybeMonths.MatchString(rest) && typed != strings.ToUpper(typed) {
			return nil, fmt.Errorf("%s may mean months or minutes: write m for minutes, or a line such as '0 0 1 * *'", quote(rest))
		}
		every, err := parseInterval(strings.ToLower(rest))
		if err != nil {
			return nil, err
		}
		return &Times{every: every, aligned: word == "@every_aligned"}, nil
	case word == "@reboot":
		return nil, errors.New("a schedule belongs to the cluster, whose nodes start at different times: add the job when your program starts")
	case words[word] == "":
		return nil, fmt.Errorf("%s is none of @hourly, @daily, @midnight, @weekly, @monthly, @yearly, @annually and @every", quote(typed))
	case rest != "":
		return nil, fmt.Errorf("nothing may follow %s", word)
	default:
		return parseLine(words[word], zone)
	}
}
