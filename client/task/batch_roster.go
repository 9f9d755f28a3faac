package task

import (
	"slices"
	"sort"
	"sync"
	"time"
)

// A roster is full above these limits, and takes no more batches at twice as much.
const (
	rosterBatches = 5000
	rosterBytes   = 128 << 20
	taskBytes     = 100 // for the ID of each task, and the notes about it
)

// roster has the batches that a follower follows, and says whose round is next. It is safe for concurrent use.
type roster struct {
	mu     sync.Mutex
	byID   map[string]*entry
	due    []*entry // those in no round, the earliest first
	bytes  int
	closed bool
}

type entry struct {
	batch *followed
	bytes int
	due   time.Time
}

// weight estimates the memory of a batch, in bytes.
func (s *batchState) weight() int {
	bytes := taskBytes * s.Total
	for _, p := range s.Parts {
		for _, body := range p.Bodies {
			bytes += len(body)
		}
	}
	return bytes
}

// put makes a batch due at once, in place of an earlier delivery, unless there is no room. It returns false if the roster is closed.
func (r *roster) put(b *followed) (open bool) {
	e := &entry{batch: b, bytes: b.state.weight(), due: time.Now()}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return false
	}
	if earlier := r.byID[b.id]; earlier != nil {
		r.drop(earlier)
	}
	if len(r.byID) < 2*rosterBatches && r.bytes < 2*rosterBytes {
		r.byID[b.id] = e
		r.bytes += e.bytes
		r.enqueue(e)
	}
	return true
}

// take returns the batch that has been due longest, or nil and the time until one is due. That is at most the limit.
func (r *roster) take(limit time.Duration) (b *followed, wait time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.due) == 0 {
		return nil, limit
	}
	first := r.due[0]
	if wait := time.Until(first.due); wait > 0 {
		return nil, min(wait, limit)
	}
	r.due = slices.Delete(r.due, 0, 1)
	return first.batch, 0
}

// giveBack plans the next round of a batch that was taken. A full roster forgets an idle batch, which the broker then delivers again.
func (r *roster) giveBack(b *followed, after roundEnd) {
	bytes := b.state.weight()
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.entryOf(b)
	if e == nil {
		return
	}
	r.bytes += bytes - e.bytes
	e.bytes = bytes
	full := len(r.byID) > rosterBatches || r.bytes > rosterBytes
	if full && after == idle && !b.unsaved {
		r.drop(e)
		return
	}
	e.due = time.Now().Add(b.pause(after, len(r.byID)))
	r.enqueue(e)
}

// forget removes a batch, but not a later delivery of it.
func (r *roster) forget(b *followed) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.entryOf(b); e != nil {
		r.drop(e)
	}
}

func (r *roster) size() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.byID)
}

func (r *roster) all() (batches []*followed) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.byID {
		batches = append(batches, e.batch)
	}
	return batches
}

// close makes put refuse all further batches.
func (r *roster) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
}

// The callers of the remaining methods hold mu.

func (r *roster) entryOf(b *followed) *entry {
	if e := r.byID[b.id]; e != nil && e.batch == b {
		return e
	}
	return nil
}

func (r *roster) enqueue(e *entry) {
	place := sort.Search(len(r.due), func(i int) bool { return r.due[i].due.After(e.due) })
	r.due = slices.Insert(r.due, place, e)
}

func (r *roster) drop(e *entry) {
	delete(r.byID, e.batch.id)
	r.bytes -= e.bytes
	if i := slices.Index(r.due, e); i >= 0 {
		r.due = slices.Delete(r.due, i, i+1)
	}
}
