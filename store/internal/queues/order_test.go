package queues_test

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

// Jobs are delivered by priority and then by age, also after their priorities have changed. QPEEK shows the same order.
func TestStrictPriority(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	r.CheckRarely = true
	type job struct {
		id       jobid.ID
		number   int
		priority uint32
	}
	var jobs []job
	rnd := rand.New(rand.NewPCG(3, 4))
	draw := func() uint32 {
		switch rnd.IntN(4) {
		case 0:
			return wire.DefaultPriority
		case 1:
			return [...]uint32{0, 1, wire.DefaultPriority - 1, wire.DefaultPriority + 1, math.MaxUint32}[rnd.IntN(5)]
		}
		return rnd.Uint32N(2 * wire.DefaultPriority)
	}
	for i := range 5000 {
		p := draw()
		jobs = append(jobs, job{r.Add(r.SpecWithPriority("q", fmt.Sprint(i), p)), i, p})
	}
	for range 1000 {
		j := &jobs[rnd.IntN(len(jobs))]
		j.priority = draw()
		require.True(t, r.S.Promote(&j.id, j.priority, &r.Fx))
	}
	require.NoError(t, r.S.Verify(r.Now))
	for range 500 {
		i := rnd.IntN(len(jobs))
		require.True(t, r.S.Ack(r.Now, &jobs[i].id, &r.Fx))
		jobs = slices.Delete(jobs, i, i+1)
	}
	st, _ := r.S.Queues.Stat(r.Now, []byte("q"), model.LiveQueues)
	require.Equal(t, r.Get(jobs[0].id).Created, st.Oldest)
	slices.SortFunc(jobs, func(a, b job) int {
		return cmp.Or(cmp.Compare(a.priority, b.priority), cmp.Compare(a.number, b.number))
	})
	var want, peeked []string
	for _, j := range jobs {
		want = append(want, fmt.Sprint(j.number))
	}
	require.Equal(t, len(jobs), r.S.Queues.Len([]byte("q")))
	r.S.Queues.Peek([]byte("q"), 0, len(jobs), false, func(j *model.Job) bool {
		peeked = append(peeked, string(j.Body))
		return true
	})
	require.Equal(t, want, peeked)
	require.Equal(t, want, r.Fetch("q", len(jobs)+1))
}

// If no job of a queue has a special priority, the queue has only one line, and its jobs get no attributes.
func TestJobsWithoutAttributesTakeNoExtraMemory(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	id := r.Add(r.Spec("q", "b"))
	used := r.S.Table.Used() + queues.TimesCost // of the queue
	require.False(t, r.S.Table.HasAttributes())
	require.False(t, r.S.Queues.Named("q").HasPriorityLines())
	r.Fetch("q", 1)
	require.True(t, r.S.Nack(r.Now, &id, nil, &r.Fx))
	require.False(t, r.S.Table.HasAttributes())
	require.Equal(t, used, r.S.Table.Used())
	require.True(t, r.S.Promote(&id, 5, &r.Fx))
	require.True(t, r.S.Table.HasAttributes())
	require.Equal(t, used, r.S.Table.Used(), "the job has paid for its attributes when it was added")
	require.LessOrEqual(t, table.AttributesSize, 40)
}
