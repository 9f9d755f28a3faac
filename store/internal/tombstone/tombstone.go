// Package tombstone remembers jobs that a node has forgotten, or has told others that it lacks. A message about such a job can still
// arrive, and its handler must recognize it. A tombstone that was evicted causes a duplicate at worst.
package tombstone

import (
	"slices"

	"github.com/disqo/disqo/store/jobid"
)

// Cause says why a job has a tombstone.
type Cause uint8

// The causes.
const (
	AckedEarly  Cause = iota // the job has ended, and a copy may still be on its way here
	TakenOver                // the question of a takeover found no copy here; the detail is the number of the doubted location
	DroppedCopy              // this node has left the job to others, because its copy was surplus
	DeniedCopy               // a holder has asked for a copy that this node did not have; it may still be on its way
	numCauses
)

// The details of a tombstone whose cause is AckedEarly.
const (
	AckSeen = iota
	HandoverRefused
)

// perCause is how many tombstones of one cause a shard keeps. Each cause has its own limit, so that a frequent one does not
// evict the rare ones.
const perCause = 1024

// Stone is what is remembered of a job.
type Stone struct {
	job    [8]byte // random bytes of its id
	cause  Cause
	detail uint8
}

// Of returns the tombstone of a job.
func Of(id *jobid.ID, why Cause, detail uint8) Stone {
	return Stone{job: [8]byte(id[8:]), cause: why, detail: detail}
}

// Set has the latest tombstones of a shard. The zero value is empty.
type Set struct {
	count map[Stone]uint16   // how often each is in byAge
	byAge [numCauses][]Stone // the oldest first
}

// Has reports whether the set has a tombstone.
func (t *Set) Has(stone Stone) bool { return t.count[stone] > 0 }

// HasAny reports whether the set has any tombstone of a cause.
func (t *Set) HasAny(why Cause) bool { return len(t.byAge[why]) > 0 }

// Add remembers a tombstone, and evicts the oldest one of its cause if there are too many.
func (t *Set) Add(stone Stone) {
	if t.count == nil {
		t.count = map[Stone]uint16{}
	}
	list := t.byAge[stone.cause]
	if len(list) == perCause {
		oldest := list[0]
		list = list[1:]
		t.count[oldest]--
		if t.count[oldest] == 0 {
			delete(t.count, oldest)
		}
	}
	t.byAge[stone.cause] = append(list, stone)
	t.count[stone]++
}

// Remove forgets a tombstone, however often it was added.
func (t *Set) Remove(stone Stone) {
	if t.Has(stone) {
		delete(t.count, stone)
		t.byAge[stone.cause] = slices.DeleteFunc(t.byAge[stone.cause], func(other Stone) bool { return other == stone })
	}
}
