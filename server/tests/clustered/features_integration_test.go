//go:build integration

package clustered

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// A schedule adds one job each second, and counts no run that added none. When a node is killed, another one goes on.
// Runs may be left out only until it has taken over.
func TestScheduleOfCluster(t *testing.T) {
	t.Parallel()
	nodes, c := startNodes(t, "--cluster-node-timeout", "1000")
	require.Equal(t, "+OK\r\n", c[0].Do("SCHEDULE", "tick", "* * * * * *", "q", "b", "1000", "RETRY", "60"))
	survivor := c[2] // has a copy of each job
	runs := waitForRuns(t, survivor, 0)
	require.Len(t, runs, int(runs[len(runs)-1]-runs[0]+1), "a run is missing: %v", runs)
	for _, n := range nodes[:2] {
		n.Kill(t)
		waitForRuns(t, survivor, time.Now().Unix())
	}

	schedule := servertest.Decode(t, survivor.Do("SCHEDULES")).([]any)[0].([]any)
	field := func(name string) int64 { return schedule[slices.Index(schedule, any(name))+1].(int64) }
	runs = runsWithJob(t, survivor)
	require.Equal(t, field("runs"), int64(slices.Index(runs, field("last"))+1), "jobs of the counted runs: %v of %v", runs, schedule)
}
