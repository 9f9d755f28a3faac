package beanstalk

import (
	"container/heap"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
)

func TestReservationsKnowTheFirstEnd(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	r, ends := reservations{byJob: map[jobid.Number]int{}}, map[jobid.Number]int64{}
	for now := range int64(5000) {
		job, ttr := jobid.Number(random.IntN(50)), 1+random.Int64N(100)
		if i, has := r.byJob[job+1]; has {
			heap.Remove(&r, i)
			delete(ends, job+1)
		}
		r.begin(now, job, ttr)
		ends[job] = now + ttr
		maps.DeleteFunc(ends, func(_ jobid.Number, end int64) bool { return end <= now })
		require.Len(t, r.byJob, len(ends))
		require.Equal(t, slices.Min(slices.Collect(maps.Values(ends))), r.firstEnd(now))
	}
	require.Zero(t, r.firstEnd(6000))
}
