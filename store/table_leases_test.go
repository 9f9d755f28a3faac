package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
)

// While a process stands still, it hears no consumer. If a lease ended in that time, it goes on afterwards with what
// was left of it, but for a second at least. A DELAY ends on time.
func TestLeasesOutliveAStall(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	leased := func(retry uint32) jobid.ID {
		s := r.spec("q", "leased")
		s.Retry = retry
		id := r.add(s)
		require.Len(t, r.fetch("q", 1), 1)
		return id
	}
	long, short, held := leased(10), leased(3), leased(300)
	require.True(t, r.nack(held, &Refusal{Delay: 4}))
	s := r.spec("q", "delayed")
	s.Delay = 5
	delayed := r.add(s)
	r.now += 2900
	from := r.now
	r.now += 20_000
	r.s.Stalled(from, r.now)
	state := func(ids ...jobid.ID) (list []State) {
		for i := range ids {
			list = append(list, r.get(ids[i]).State)
		}
		return list
	}
	r.pass(0)
	require.Equal(t, []State{Active, Active, Queued, Queued}, state(long, short, held, delayed))
	_, err := r.s.WorkingOn(r.now, &short, 0, &r.fx)
	require.NoError(t, err)
	r.pass(2)
	require.Equal(t, []State{Active, Active}, state(long, short), "the consumer has said WORKING")
	r.pass(1)
	require.Equal(t, []State{Active, Queued}, state(long, short))
	r.pass(4)
	require.Equal(t, Active, r.get(long).State)
	r.pass(1)
	require.Equal(t, Queued, r.get(long).State)
}

func TestALeaseEndsAlthoughTheProcessKeepsStalling(t *testing.T) {
	t.Parallel()
	for _, runs := range []int64{100, 700, stallGrace} {
		r := newTestShard(t)
		s := r.spec("q", "x")
		s.Retry = 3
		id := r.add(s)
		require.Len(t, r.fetch("q", 1), 1)
		for ran := int64(0); ran <= 3000+stallGrace; ran += runs {
			from := r.now + runs
			r.now = from + 2000
			r.s.Stalled(from, r.now)
			r.pass(0)
		}
		require.Equal(t, Queued, r.get(id).State, "the process runs for %d ms at a time", runs)
	}
}
