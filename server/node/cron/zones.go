package cron

import (
	"path"
	"regexp"
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // not every machine and image has the time zones
)

// zones has each time zone that was loaded, by name. One takes several kilobytes, so all schedules share it. There are
// only as many as the time zone database has.
var zones sync.Map

var zoneName = regexp.MustCompile(`^[\w/+:-]{1,64}$`)

// loadZone returns a time zone, or nil if there is none with that name.
func loadZone(name string) *time.Location {
	if !zoneName.MatchString(name) {
		return nil
	}
	name = path.Clean(name) // the system's database is a directory, where Europe//Berlin is the same file
	if zone, ok := zones.Load(name); ok {
		return zone.(*time.Location)
	}
	name = strings.Clone(name) // it is a part of a longer text
	zone, err := time.LoadLocation(name)
	if err != nil {
		return nil
	}
	shared, _ := zones.LoadOrStore(name, zone)
	return shared.(*time.Location)
}

var wordStart = regexp.MustCompile(`(^|[/_-])[a-z]`)

// guessZone returns the time zone with a name that may have the wrong case, such as europe/berlin or utc, or nil.
func guessZone(name string) *time.Location {
	if zone := loadZone(name); zone != nil {
		return zone
	}
	if zone := loadZone(strings.ToUpper(name)); zone != nil {
		return zone
	}
	return loadZone(wordStart.ReplaceAllStringFunc(strings.ToLower(name), strings.ToUpper))
}
