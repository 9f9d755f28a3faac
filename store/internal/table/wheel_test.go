package table

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/unit"
)

// The wheel fires each timer at its time and in order, as a sorted list would.
func TestWheelAgainstModel(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			t.Parallel()
			rnd := rand.New(rand.NewPCG(seed, 5))
			now := unit.Millis(1_700_000_000_000) + unit.Millis(rnd.Int64N(1<<20))
			var s slots
			w := wheel{slots: &s, cur: now}
			due := map[jobid.Handle]unit.Millis{}
			add := func() {
				h, j := s.alloc()
				j.id[0] = 1
				j.state = jobstate.Queued
				j.etime = now + unit.Millis(rnd.Int64N(1<<uint(1+rnd.IntN(40))))
				due[h] = j.etime
				w.start(h, w.slots.Slot(h))
			}
			for range 1_500 {
				for range rnd.IntN(4) {
					add()
				}
				if rnd.IntN(3) == 0 {
					for h := range due {
						w.stop(w.slots.Slot(h))
						delete(due, h)
						s.release(h)
						break
					}
				}
				now += unit.Millis(rnd.Int64N(1 << uint(1+rnd.IntN(24))))
				last := unit.Millis(0)
				for {
					more := w.advance(now, 1+rnd.IntN(5), func(h jobid.Handle) {
						at, ok := due[h]
						require.True(t, ok, "fired a stopped timer")
						require.LessOrEqual(t, at, now, "fired too early")
						require.GreaterOrEqual(t, w.cur, last)
						last = w.cur
						delete(due, h)
						s.release(h)
					})
					if !more {
						break
					}
				}
				first, ok := w.next()
				require.Equal(t, len(due) > 0, ok)
				for _, at := range due {
					if at <= now || first > at {
						require.Greater(t, at, now, "a due timer did not fire")
						require.LessOrEqual(t, first, at, "a timer is due before next")
					}
				}
			}
		})
	}
}

func TestTimersOfABacklogLetOtherQueuesGoFirst(t *testing.T) {
	t.Parallel()
	const backlog = 4 * queueShare
	var s slots
	w := wheel{slots: &s}
	for i := range backlog + 1 { // the last timer is of another queue
		h, j := s.alloc()
		j.id[0] = 1
		j.state = jobstate.Queued
		j.etime = unit.Millis(1 + i)
		j.queue = uint32(i / backlog)
		w.start(h, j)
	}
	var times []unit.Millis
	end := func(h jobid.Handle) {
		if j := s.Slot(h); j.queue == 0 {
			times = append(times, j.etime)
		} else {
			require.Less(t, len(times), 3*queueShare)
		}
		s.release(h)
	}
	for w.advance(backlog+1, 500, end) {
		if h := w.overdue.oldest; h != 0 { // a client deletes it
			w.stop(s.Slot(h))
			end(h)
		}
		require.NoError(t, w.verify())
		_, pending := w.next()
		require.Equal(t, s.live > 0, pending)
	}
	require.Zero(t, s.live)
	require.IsIncreasing(t, times)
	require.Zero(t, w.overdue)
}
