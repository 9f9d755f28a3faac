package table_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// While a process stands still, it hears no consumer. If a lease ended in that time, it goes on afterwards with what
// was left of it, but for a second at least. A DELAY ends on time.
func TestLeasesOutliveAStall(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	leased := func(retry uint32) jobid.ID {
		s := r.Spec("q", "leased")
		s.Retry = retry
		id := r.Add(s)
		require.Len(t, r.Fetch("q", 1), 1)
		return id
	}
	long := leased(10)
	short := leased(3)
	held := leased(300)
	require.True(t, r.Nack(held, &protocol.Refusal{Delay: 4}))
	s := r.Spec("q", "delayed")
	s.Delay = 5
	delayed := r.Add(s)
	r.Now += 2900
	from := r.Now
	r.Now += 20_000
	r.S.Table.Stalled(from, r.Now)
	state := func(ids ...jobid.ID) (list []model.State) {
		for i := range ids {
			list = append(list, r.Get(ids[i]).State)
		}
		return list
	}
	r.Pass(0)
	require.Equal(t, []model.State{model.Active, model.Active, model.Queued, model.Queued}, state(long, short, held, delayed))
	_, err := r.S.WorkingOn(r.Now, &short, 0, &r.Fx)
	require.NoError(t, err)
	r.Pass(2)
	require.Equal(t, []model.State{model.Active, model.Active}, state(long, short), "the consumer has said WORKING")
	r.Pass(1)
	require.Equal(t, []model.State{model.Active, model.Queued}, state(long, short))
	r.Pass(4)
	require.Equal(t, model.Active, r.Get(long).State)
	r.Pass(1)
	require.Equal(t, model.Queued, r.Get(long).State)
}

func TestALeaseEndsAlthoughTheProcessKeepsStalling(t *testing.T) {
	t.Parallel()
	for _, runs := range []unit.Millis{100, 700, table.StallGrace} {
		r := storetest.NewShard(t)
		s := r.Spec("q", "x")
		s.Retry = 3
		id := r.Add(s)
		require.Len(t, r.Fetch("q", 1), 1)
		for ran := unit.Millis(0); ran <= 3000+table.StallGrace; ran += runs {
			from := r.Now + runs
			r.Now = from + 2000
			r.S.Table.Stalled(from, r.Now)
			r.Pass(0)
		}
		require.Equal(t, model.Queued, r.Get(id).State, "the process runs for %d ms at a time", runs)
	}
}
