package store

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// specWithPriority describes a job with a priority.
func (r *testShard) specWithPriority(queue, body string, priority uint32) *Spec {
	spec := r.spec(queue, body)
	if priority != wire.DefaultPriority {
		spec.Attributes = &wire.Attributes{Priority: priority}
	}
	return spec
}

// Jobs are delivered by priority and then by age, also after their priorities have changed. QPEEK shows the same order.
func TestStrictPriority(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	r.checkRarely = true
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
		jobs = append(jobs, job{r.add(r.specWithPriority("q", fmt.Sprint(i), p)), i, p})
	}
	for range 1000 {
		j := &jobs[rnd.IntN(len(jobs))]
		j.priority = draw()
		require.True(t, r.s.Promote(&j.id, j.priority, &r.fx))
	}
	require.NoError(t, r.s.Verify(r.now))
	for range 500 {
		i := rnd.IntN(len(jobs))
		require.True(t, r.s.Ack(r.now, &jobs[i].id, &r.fx))
		jobs = slices.Delete(jobs, i, i+1)
	}
	st, _ := r.s.Stat(r.now, []byte("q"), false)
	require.Equal(t, r.get(jobs[0].id).Created, st.Oldest)
	slices.SortFunc(jobs, func(a, b job) int {
		return cmp.Or(cmp.Compare(a.priority, b.priority), cmp.Compare(a.number, b.number))
	})
	var want, peeked []string
	for _, j := range jobs {
		want = append(want, fmt.Sprint(j.number))
	}
	require.Equal(t, len(jobs), r.s.Len([]byte("q")))
	r.s.Peek([]byte("q"), 0, len(jobs), false, func(j *Job) bool {
		peeked = append(peeked, string(j.Body))
		return true
	})
	require.Equal(t, want, peeked)
	require.Equal(t, want, r.fetch("q", len(jobs)+1))
}

// If no job of a queue has a special priority, the queue has only one line, and its jobs take no memory for attributes.
func TestJobsWithoutAttributesTakeNoExtraMemory(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	id := r.add(r.spec("q", "b"))
	used := r.s.Used() + timesCost // of the queue
	require.Nil(t, r.s.slots.slabs[0].attributes)
	require.Nil(t, r.s.names["q"].jobs.special)
	r.fetch("q", 1)
	require.True(t, r.s.Nack(r.now, &id, nil, &r.fx))
	require.Nil(t, r.s.slots.slabs[0].attributes)
	require.Equal(t, used, r.s.Used())
	require.True(t, r.s.Promote(&id, 5, &r.fx))
	require.Equal(t, used+attributesSize, r.s.Used())
	require.LessOrEqual(t, attributesSize, 40)
}
