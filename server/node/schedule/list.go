package schedule

import (
	"cmp"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/disqo/disqo/server/node/cron"
)

const (
	listingMax   = 64 << 20 // bytes of the schedules that one call lists
	listingEach  = 120      // bytes that it counts for each, besides name and text
	listingBatch = 1024     // schedules that it visits before it releases the mutex for a moment
)

// ErrListTooLong is the error of List for a result that is too large for one reply.
var ErrListTooLong = fmt.Errorf("these schedules have more than %d MiB, which is the limit for one reply: "+
	"list them in parts, with COUNT n and AFTER name", listingMax>>20)

// List returns up to count schedules in the order of their names, which are greater than after, and their number. It skips
// those whose queue is not visible.
func (s *Scheduler) List(after string, count int, visible func(queue string) bool) (iter.Seq[*Schedule], int, error) {
	var found []state
	size := 0
	for more := true; more && len(found) < count; {
		left := listingBatch
		s.mu.Lock()
		s.byName.Ascend(after+"\x00", func(name string, e *entry) bool {
			after = name
			if visible(e.queue) {
				found = append(found, e.state)
				size += listingEach + len(name) + len(e.Text)
			}
			left--
			return left > 0 && len(found) < count
		})
		s.mu.Unlock()
		more = left == 0
		if size > listingMax {
			return nil, 0, ErrListTooLong
		}
	}
	return func(yield func(*Schedule) bool) {
		for i := range found {
			if !yield(s.describe(&found[i])) {
				return
			}
		}
	}, len(found), nil
}

// Get returns the schedule with a name as List does, or nil.
func (s *Scheduler) Get(name string) *Schedule {
	st, ok := s.stateOf(name)
	if !ok {
		return nil
	}
	return s.describe(&st)
}

func (s *Scheduler) stateOf(name string) (st state, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e, ok := s.byName.Get(name)
	if ok {
		st = e.state
	}
	return st, ok
}

// Has reports whether there is a schedule with a name.
func (s *Scheduler) Has(name string) bool { return s.node.Stored(name).Text != "" }

func (s *Scheduler) describe(st *state) *Schedule {
	text, _ := decode(st.Text) // the warning has the error
	out := &Schedule{Name: st.Name, When: cmp.Or(text.Cron, text.When), CatchUp: text.catchUp(), Add: text.Add, Runs: st.Runs}
	if st.next != never {
		out.Next = time.UnixMilli(int64(st.next))
	}
	if st.Runs > 0 {
		out.Last = time.UnixMilli(int64(st.Ran))
	}
	out.Skips = st.withMissed(st.Skips, st.next, s.node.SystemTime()) // the next run stores them
	switch {
	case st.times == nil:
		out.Warning = s.cache.unreadable(st.Text)
	case st.failure != nil:
		out.Warning = "this node could not add the job of the next run, and tries again: " +
			strings.TrimPrefix(st.failure.Error(), "store: ")
	default:
		out.Warning = s.warning(st.times)
	}
	return out
}

// warning says why times may not be what a client of this node expects, or is "".
func (s *Scheduler) warning(times *cron.Times) string {
	warning := times.Warning()
	zone := times.ImpliedZone()
	if warning != "" || !times.NeedsZone() || zone.Agrees(s.cache.local, time.UnixMilli(int64(s.node.SystemTime()))) {
		return warning
	}
	return "it runs in the time zone " + zone.Name + ", in which it was first declared, and this node has another one; " +
		"name the zone that is meant, as in 'CRON_TZ=Europe/Berlin 0 9 * * *'"
}
