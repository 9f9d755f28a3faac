// Package replacement counts the additions of a command that are not safe yet, and keeps the removals that wait for them. These may be
// in several shards, so this is the one state that shards share. protocol/list_replacement.go says what it is for.
package replacement

import (
	"slices"
	"sync/atomic"

	"github.com/disqo/disqo/store/jobid"
)

// Replacement belongs to one goroutine until Close. NoteSafe, IsSafe and Closed may be called from any.
type Replacement struct {
	AllCopies bool // an addition is safe only with REPLICATE copies; set it before Await

	removed []jobid.ID   // only the owner appends, until Close
	unsafe  atomic.Int64 // additions that lack copies, and one more until Close
	closed  atomic.Bool
	watched bool

	// earlier has the Replacements that wait for this one, because it has removed a job of theirs that no other node holds.
	earlier []*Replacement
}

// New returns an empty Replacement.
func New() *Replacement {
	r := &Replacement{}
	r.unsafe.Store(1)
	return r
}

// Await notes an addition that lacks copies. It must not be called after Close.
func (r *Replacement) Await() { r.unsafe.Add(1) }

// NoteSafe is called once for each Await, and reports whether the Replacement is safe now.
func (r *Replacement) NoteSafe() (safe bool) { return r.unsafe.Add(-1) == 0 }

// LacksCopies reports whether an addition so far is not safe yet. It must not be called after Close.
func (r *Replacement) LacksCopies() bool { return r.unsafe.Load() > 1 }

// Withhold notes a removal. It must not be called after Close.
func (r *Replacement) Withhold(id jobid.ID) { r.removed = append(r.removed, id) }

// Removals returns how many removals are noted. It must not be called after Close.
func (r *Replacement) Removals() int { return len(r.removed) }

// Inherit takes the place of an addition that closed Replacements wait for. It must not be called after Close.
func (r *Replacement) Inherit(earlier []*Replacement) { r.earlier = append(r.earlier, earlier...) }

// Watch says that removals wait for IsSafe. It must not be called after Close.
func (r *Replacement) Watch() { r.watched = true }

// IsSafe reports whether a watched Replacement is closed, and all its additions are safe.
func (r *Replacement) IsSafe() bool { return r.unsafe.Load() == 0 }

// Closed reports whether Close was called.
func (r *Replacement) Closed() bool { return r.closed.Load() }

// Close says that the last change is made, and reports whether all additions are safe already. If they are not, a
// later NoteSafe says so. In both cases, call Settle then.
func (r *Replacement) Close() (safe bool) {
	r.skipRelays()
	r.closed.Store(true)
	return r.unsafe.Add(-1) == 0
}

// skipRelays takes over from earlier Replacements that only pass the wait on. Otherwise a node that reaches no peer would keep
// one for each time that it replaces a job.
func (r *Replacement) skipRelays() {
	todo := r.earlier
	waits := map[*Replacement]int64{}
	for r.earlier = nil; len(todo) > 0; todo = todo[1:] {
		e := todo[0]
		waits[e]++
		if waits[e] == 1 {
			r.earlier = append(r.earlier, e)
		} else {
			e.unsafe.Add(-1) // it needs to wait only once
		}
		if len(e.removed) == 0 && !e.watched && e.unsafe.Load() == 1 {
			todo = append(todo, e.earlier...)
			e.earlier = nil
			waits[e] = -1
		}
	}
	r.earlier = slices.DeleteFunc(r.earlier, func(e *Replacement) bool { return waits[e] < 0 })
}

// Settle is called once, when a Replacement is safe. It returns the removals that are withheld no longer.
func (r *Replacement) Settle() (removed []jobid.ID) {
	for safe := []*Replacement{r}; len(safe) > 0; safe = safe[1:] {
		removed = append(removed, safe[0].removed...)
		for _, e := range safe[0].earlier {
			if e.unsafe.Add(-1) == 0 {
				safe = append(safe, e)
			}
		}
	}
	return removed
}
