package cron

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"
)

// Zone is the time zone of a node. It never changes.
type Zone struct {
	// Name means the same at all nodes. It is a name such as Europe/Berlin, or a rule of POSIX such as JST-9. It is "" if the
	// system has neither for its zone.
	Name string
	// Unknown is the value of TZ if the node could not read it. The zone is UTC then.
	Unknown string

	location *time.Location
}

const systemZoneFile = "/etc/localtime"

// LocalZone returns the zone of this node.
var LocalZone = sync.OnceValue(func() *Zone {
	if tz, ok := os.LookupEnv("TZ"); ok {
		return ZoneOf(tz)
	}
	if zone := ZoneOf(systemZoneFile); zone.Unknown == "" {
		return zone
	}
	if system := (&Zone{location: time.Local}); !system.Agrees(ZoneOf("UTC"), time.Now()) { // as on Windows
		return system
	}
	return ZoneOf("UTC")
})

// ZoneOf returns the zone that a value of the variable TZ means: a name, a rule of POSIX, or the path of a file.
func ZoneOf(tz string) *Zone {
	name := strings.TrimPrefix(unquote(tidy(tz)), ":")
	switch {
	case name == "":
		name = "UTC"
	case name == "localtime":
		name = nameOfZoneFile(systemZoneFile)
	case filepath.IsAbs(name):
		name = nameOfZoneFile(name)
	}
	zone, err := LoadZone(name, "")
	if err != nil {
		return &Zone{Name: "UTC", Unknown: fmt.Sprintf("%.64s", tz), location: time.UTC}
	}
	return zone
}

// LoadZone returns the zone of another node, from its exported fields.
func LoadZone(name, unknown string) (*Zone, error) {
	location := guessZone(name)
	if location == nil {
		location = zoneWithRule(name)
	}
	if location == nil || location == time.Local {
		return nil, fmt.Errorf("%s is no time zone that this node knows", quote(name))
	}
	return &Zone{Name: location.String(), Unknown: unknown, location: location}, nil
}

// Warning says why the zone may not be the one that the operator wants, or is "".
func (z *Zone) Warning() string {
	switch {
	case z.Unknown != "":
		return "TZ=" + z.Unknown + " is no known time zone, so UTC applies; " + adviceTZ
	case reversedSign.MatchString(z.Name):
		return "in TZ=" + z.Name + ", + means west of Greenwich and - means east; " + adviceTZ
	case z.Name == "":
		return "the system's time zone has no name, so each node uses its own zone; " + adviceTZ
	}
	return ""
}

// reversedSign matches rules that people read with the opposite sign.
var reversedSign = regexp.MustCompile(`^(?i:UTC|GMT)[+-]0?[1-9]`)

const adviceTZ = "start the node with a name such as TZ=Europe/Berlin, and declare its schedules again"

// Agrees reports whether the clocks of two zones show the same, judged by one moment of each week of a year.
func (z *Zone) Agrees(other *Zone, from time.Time) bool {
	if z.Name == other.Name {
		return true
	}
	for week := range 53 {
		if t := from.AddDate(0, 0, 7*week); offset(t.In(z.location)) != offset(t.In(other.location)) {
			return false
		}
	}
	return true
}

// nameOfZoneFile returns the name of the zone in a TZif file. For a copy outside the database it returns the current rule,
// which is the file's last line. It returns "" if there is neither.
func nameOfZoneFile(file string) string {
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() || info.Size() > 1<<20 {
		return ""
	}
	data, err := os.ReadFile(file)
	text := strings.TrimSuffix(string(data), "\n")
	if err != nil || !strings.HasPrefix(text, "TZif") {
		return ""
	}
	rule := text[strings.LastIndexByte(text, '\n')+1:]
	target, _ := filepath.EvalSymlinks(file)
	_, name, _ := strings.Cut(filepath.ToSlash(target), "/zoneinfo/")
	name = strings.TrimPrefix(strings.TrimPrefix(name, "posix/"), "right/")
	switch {
	case rule == "UTC0":
		return "UTC"
	case strings.HasSuffix(name, "UTC"): // mounting the host's /etc/localtime into a container covers the target of the link
		return rule
	case loadZone(name) == nil:
		return rule
	}
	return name
}

// zoneWithRule returns the zone for a rule such as CET-1CEST,M3.5.0,M10.5.0/3, or nil. Package time reads such rules only at
// the end of a TZif file, so this makes a file with nothing else.
func zoneWithRule(rule string) *time.Location {
	if !ruleStart.MatchString(rule) {
		return nil
	}
	const (
		counts   = "\x00\x00\x00\x01\x00\x00\x00\x01" // the last two: one type of local time, one byte of abbreviations
		nameless = "\x00\x00\x00\x00\x00\x00\x00"     // that type, which applies if the rule is invalid
	)
	block := "TZif2" + strings.Repeat("\x00", 15+4*4) + counts + nameless
	location, err := time.LoadLocationFromTZData(rule, []byte(block+block+"\n"+rule+"\n"))
	if err != nil {
		return nil
	}
	if abbreviation, _ := time.Unix(0, 0).In(location).Zone(); abbreviation == "" {
		return nil
	}
	return location
}

// ruleStart is stricter than package time, which would take a misspelt Ect/GMT+3 for a rule.
var ruleStart = regexp.MustCompile(`^([A-Za-z]{3,6}|<[\w+-]{3,6}>)[+-]?\d[!-~]{0,64}$`)
