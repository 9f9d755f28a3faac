package persistence

import (
	"time"

	"github.com/disqo/disqo/aof"
)

// Info is what INFO shows about the AOF.
type Info struct {
	State        string // "off", "on", or "wait-rewrite" until all live records are in the AOF
	Rewriting    bool
	RewriteBegun time.Time
	LastRewrite  time.Duration // duration of the last rewrite, -1 if there was none
	LastFailed   bool          // the last rewrite failed
	Live         int64         // bytes of live records after the last rewrite, or when the AOF was opened
	Sizes        aof.Sizes
	Full         *aof.FullError // nil if the disk has space
	Err          error          // why the AOF failed
}

// Info returns the state and the statistics of the AOF.
func (a *AOF) Info() Info {
	j := a.current.Load()
	if j == nil {
		if last := a.last.Load(); last != nil {
			return Info{State: "off", LastRewrite: last.LastRewrite, LastFailed: last.LastFailed}
		}
		return Info{State: "off", LastRewrite: -1}
	}
	info := j.compactor.info()
	info.Sizes = j.sizes()
	info.Full = j.Log.Full()
	info.Err = j.Log.Err()
	return info
}

// Stall returns how long the disk has held up writes, and background work. elapsed is the time since the last call. It never waits
// for the disk.
func (a *AOF) Stall(w *aof.StallWatch, elapsed time.Duration) (blocking, background time.Duration) {
	if j := a.current.Load(); j != nil {
		return w.Look(j.Log, elapsed)
	}
	return w.Look(nil, elapsed)
}

// Starved is aof.Log.Starved for the present AOF, if there is one.
func (a *AOF) Starved() bool {
	j := a.current.Load()
	return j != nil && j.Log.Starved()
}

// KeepsJobs reports whether the node will have its jobs again after a restart, because its AOF has all of them.
func (a *AOF) KeepsJobs() bool {
	j := a.current.Load()
	return j != nil && !j.snapshot && j.compactor.complete()
}
