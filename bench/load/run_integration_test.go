//go:build integration

package load_test

import (
	"bytes"
	"context"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/bench/load"
	"github.com/disqo/disqo/server/tests/servertest"
)

// The load generator shares the machine with the broker, so it must not allocate memory for each job. This test is not
// parallel, because it counts the allocations of the process.
func TestRunAllocatesNothing(t *testing.T) {
	p := servertest.Exec(t)
	const jobs = 20_000
	for _, phase := range load.Phases {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		r, err := load.Run(context.Background(), load.Options{Addrs: []string{p.Addr}, Jobs: jobs, Rate: 20_000}, phase)
		require.NoError(t, err)
		runtime.ReadMemStats(&after)
		require.Less(t, after.Mallocs-before.Mallocs, uint64(jobs/10), phase)
		require.Positive(t, r.CPU)
	}
}

func TestPhases(t *testing.T) {
	t.Parallel()
	for _, depth := range []int{1, 16} {
		s := servertest.Start(t)
		o := load.Options{Addrs: []string{s.Addr}, Jobs: 4991, Depth: depth, Producers: 4, Consumers: 4, Idle: 3, Rate: 20_000, Progress: &bytes.Buffer{}}
		for _, phase := range load.Phases {
			r, err := load.Run(context.Background(), o, phase)
			require.NoError(t, err)
			require.GreaterOrEqual(t, r.Jobs, 4991)
			require.Less(t, r.Jobs, 4991+depth, "rounded up to whole batches")
			require.Positive(t, r.Rate())
			left := "0"
			if phase == "produce" {
				left = map[int]string{1: "4991", 16: "4992"}[depth]
			}
			require.Equal(t, left, s.Dial(t).Info("jobs", "registered_jobs"), phase)
			for is, l := range map[bool]load.Latency{phase != "consume": r.Add, phase != "produce": r.Ack, phase == "deliver": r.Deliver} {
				if is {
					require.Positive(t, l.Count)
					require.GreaterOrEqual(t, l.P99, l.P50)
					require.GreaterOrEqual(t, l.Max, l.P999)
				}
			}
		}
	}
}
