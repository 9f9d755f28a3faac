package node

import (
	"path/filepath"

	"github.com/disqo/disqo/aof"
)

// LogPlace says where the files of a log are, before it is opened.
type LogPlace struct {
	Present   bool     // its directory has some
	Expected  bool     // it had a complete log: see ExpectLog
	Misplaced []string // its parent and its subdirectories, if they have some
	Nearby    []string // other directories below its parent that have some; only looked for if a new log would begin
}

func (o *LogOptions) fs() aof.FS {
	if o.FS == nil {
		return aof.OS()
	}
	return o.FS
}

// LogPresent reports whether the directory has files of a log.
func LogPresent(o LogOptions) (bool, error) { return aof.Present(o.fs(), o.Dir) }

// FindLog looks for the files of a log in its directory, and where a restore may have put them by mistake.
func FindLog(o LogOptions) (p LogPlace, err error) {
	fs, parent := o.fs(), filepath.Dir(o.Dir)
	if p.Present, err = LogPresent(o); err != nil {
		return p, err
	}
	p.Expected = aof.Expected(fs, o.Dir)
	if there, _ := aof.Present(fs, parent); there {
		p.Misplaced = []string{parent}
	}
	p.Misplaced = append(p.Misplaced, aof.Below(fs, o.Dir)...)
	if beginsLog := !p.Present && !o.ReadOnce; beginsLog && p.Misplaced == nil {
		p.Nearby = aof.Below(fs, parent)
	}
	return p, nil
}

// ExpectLog records on disk whether the directory should have a log, so that a later start notices its loss. StopLog
// clears that.
func ExpectLog(o LogOptions, expected bool) error { return aof.SetExpected(o.fs(), o.Dir, expected) }
