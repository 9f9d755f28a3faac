package search

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
)

// LMOVE, RENAME, LSET and a new score give a job a new id, and so a new position. An export would miss a job that jumps behind its
// cursor, and meet one again that jumps ahead. So while an export runs, the node that replaces a job remembers its origin: the id
// that it had first. The job is exported at the position of that id.

const (
	exportsMax  = 32          // a further export displaces the one that has been idle for longest
	exportIdle  = 10 * 60_000 // milliseconds without a page after which an export is forgotten
	trackedMax  = 1 << 21     // replaced jobs of all exports, at about 200 bytes each
	bucketShift = 24          // of a position; a page reads only the buckets of its range
)

// successor is the job that has the place of an origin now.
type successor struct {
	id   jobid.ID
	size uint32
}

// tracker is the store.IDWatcher of all shards. Its mutex may be taken under that of a shard.
type tracker struct {
	running atomic.Bool // there are exports
	mu      sync.Mutex  // also guards the fields of the exports
	exports []*Export   // the one that was used last comes last
}

// Export is what this node remembers for one export.
type Export struct {
	searcher *Searcher
	token    uint64
	usedAt   int64
	tracking Tracking

	origins    map[jobid.ID]jobid.ID             // by the present id
	successors map[uint64]map[jobid.ID]successor // by the bucket of the origin, and the origin
}

// Tracking says what a node knows of the jobs that it has replaced during an export.
type Tracking struct {
	Whole    bool // it has watched without a break since the first page
	Replaced bool // there was such a job
}

// Export returns the export with a token, which begins here if it is unknown. first says that no job was exported yet.
func (sr *Searcher) Export(token uint64, first bool) *Export {
	t := &sr.tracker
	sr.watching.Do(func() {
		for _, sh := range sr.shards.All() {
			sr.shards.ApplyUnlogged(sh, func(s *store.Shard, _ int64, _ *store.Effects) { s.WatchIDs(t) })
		}
	})
	t.mu.Lock()
	defer t.mu.Unlock()
	e := &Export{
		searcher: sr, token: token, tracking: Tracking{Whole: first},
		origins: map[jobid.ID]jobid.ID{}, successors: map[uint64]map[jobid.ID]successor{},
	}
	if i := t.index(token); i >= 0 {
		e = t.exports[i]
		t.exports = slices.Delete(t.exports, i, i+1)
	} else if len(t.exports) == exportsMax {
		t.forget(0)
	}
	e.usedAt, t.exports = sr.clock.Now(), append(t.exports, e)
	t.running.Store(true)
	return e
}

// EndExport forgets an export.
func (sr *Searcher) EndExport(token uint64) {
	t := &sr.tracker
	t.mu.Lock()
	defer t.mu.Unlock()
	if i := t.index(token); i >= 0 {
		t.forget(i)
	}
}

func (t *tracker) index(token uint64) int {
	return slices.IndexFunc(t.exports, func(e *Export) bool { return e.token == token })
}

func (t *tracker) forget(i int) {
	t.exports[i].tracking.Whole = false
	t.exports = slices.Delete(t.exports, i, i+1)
	t.running.Store(len(t.exports) > 0)
}

// update changes each export, and forgets those for which there is no more time or space.
func (t *tracker) update(now int64, change func(*Export)) {
	if !t.running.Load() {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	tracked := 0
	for i, e := range slices.Backward(t.exports) {
		change(e)
		tracked += len(e.origins)
		if tracked > trackedMax || now-e.usedAt > exportIdle {
			t.forget(i)
		}
	}
}

// Replaced implements store.IDWatcher.
func (t *tracker) Replaced(now int64, old, next jobid.ID, size uint32) {
	t.update(now, func(e *Export) {
		origin, known := e.origins[old]
		if !known {
			origin = old
		}
		delete(e.origins, old)
		bucket := bucketOf(&origin)
		if e.successors[bucket] == nil {
			e.successors[bucket] = map[jobid.ID]successor{}
		}
		e.origins[next], e.successors[bucket][origin] = origin, successor{next, size}
		e.tracking.Replaced = true
	})
}

// Dropped implements store.IDWatcher.
func (t *tracker) Dropped(now int64, id jobid.ID) {
	t.update(now, func(e *Export) {
		if origin, known := e.origins[id]; known {
			delete(e.origins, id)
			delete(e.successors[bucketOf(&origin)], origin)
		}
	})
}

func bucketOf(id *jobid.ID) uint64 { return PositionOf(id) >> bucketShift }

// Tracking returns what the node knows so far.
func (e *Export) Tracking() Tracking {
	e.searcher.tracker.mu.Lock()
	defer e.searcher.tracker.mu.Unlock()
	return e.tracking
}

// presentID returns the id that the job with an origin has now.
func (e *Export) presentID(origin jobid.ID) jobid.ID {
	e.searcher.tracker.mu.Lock()
	defer e.searcher.tracker.mu.Unlock()
	if next, replaced := e.successors[bucketOf(&origin)][origin]; replaced {
		return next.id
	}
	return origin
}

// omitSuccessors marks the jobs that are exported at another position. The caller holds the lock under which it has found them.
func (e *Export) omitSuccessors(found []Entry) {
	e.searcher.tracker.mu.Lock()
	defer e.searcher.tracker.mu.Unlock()
	for i := range found {
		if _, is := e.origins[found[i].ID]; is {
			found[i].Claim = Omitted
		}
	}
}

// appendOrigins appends the replaced jobs from one position to just before another one.
func (e *Export) appendOrigins(found []Entry, from, to uint64) []Entry {
	e.searcher.tracker.mu.Lock()
	defer e.searcher.tracker.mu.Unlock()
	for bucket := from >> bucketShift; bucket<<bucketShift < to; bucket++ {
		for origin, next := range e.successors[bucket] {
			if at := PositionOf(&origin); at >= from && at < to {
				found = append(found, Entry{Position: at, ID: origin, Size: next.size + lineOverhead, Claim: Origin})
			}
		}
	}
	return found
}
