//go:build integration

package load_test

import (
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
