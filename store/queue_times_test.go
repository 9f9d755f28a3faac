package store

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

// A job waits from the end of its delay, or from its return. WORKING does not shorten its run.
func TestTimesOfAQueue(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	spec := r.spec("q", "b")
	spec.Delay = 10
	id := r.add(spec)
	r.pass(10)
	r.pass(3)
	r.fetch("q", 1)
	r.pass(1)
	require.True(t, r.nack(id, nil))
	r.pass(0.1)
	r.fetch("q", 1)
	for range 3 {
		r.pass(20)
		require.NoError(t, errorOf(r.s.WorkingOn(r.now, &id, 0, &r.fx)))
	}
	require.True(t, r.s.Ack(r.now, &id, &r.fx))
	r.check()

	times, _ := r.s.TimesOf([]byte("q"))
	require.Equal(t, [Buckets]uint32{7: 1, 12: 1}, times.Waiting.Counts)
	require.EqualValues(t, 3100, times.Waiting.Sum)
	require.Equal(t, [Buckets]uint32{10: 1, 16: 1}, times.Running.Counts)
	require.EqualValues(t, 61_000, times.Running.Sum)
	require.Nil(t, r.s.slots.runs)
}

func TestHistogramForgetsAndNeverOverflows(t *testing.T) {
	t.Parallel()
	var h Histogram
	for now := int64(t0); now < t0+10*halveEvery; now += 100 {
		took := int64(1)
		if now < t0+halveEvery {
			took = 1 << 40
		}
		h.add(now-took, now)
	}
	require.EqualValues(t, 600, h.Counts[Buckets-1])
	require.Less(t, int(h.Recent[Buckets-1]), int(h.Recent[0])/100)

	h.Counts[0] = math.MaxUint32 - math.MaxUint16
	for range 3 * math.MaxUint16 {
		h.add(t0, t0)
	}
	require.Zero(t, h.Counts[Buckets-1], "all counts have begun again")
	require.Greater(t, int(h.Counts[0]), math.MaxUint16)
	require.Greater(t, int(h.Recent[0]), math.MaxUint16/3)
}
