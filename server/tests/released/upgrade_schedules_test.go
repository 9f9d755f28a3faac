//go:build integration

package released

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Schedules run with each mix of the release and this version. Each run that is counted has added a job, and no
// schedule adds more jobs than were due.
func TestUpgradeWhileSchedulesRun(t *testing.T) {
	t.Parallel()
	old := releasedBinary(t)
	nodes := startCluster(t, withLog, old, old, old)
	began := time.Now()
	var names []string // so many that each node runs some
	for i := range 12 {
		names = append(names, fmt.Sprint("tick ", i))
		require.Equal(t, "+OK\r\n", nodes[0].dial(t).Do("SCHEDULE", names[i], "@every 1s", names[i], "run", "0"))
	}
	jobs := map[string]int64{}
	for _, program := range []string{servertest.Binary(t), old} {
		for _, n := range nodes {
			n.restart(t, program)
			nodes.awaitLinks(t)
			awaitRuns(t, nodes.dial(t))
			c := n.dial(t)
			for name, fields := range schedules(t, c) {
				for runs := fields["runs"].(int64); jobs[name] < runs; jobs[name]++ {
					require.Contains(t, c.Do("BLPOP", name, "20"), "run", "%s: %d runs have added %d jobs", name, runs, jobs[name])
				}
			}
		}
	}
	for _, name := range names {
		for _, c := range nodes.dial(t) {
			for c.Do("LPOP", name) != "$-1\r\n" {
				jobs[name]++
			}
		}
		require.LessOrEqual(t, jobs[name], int64(time.Since(began).Seconds())+1, name)
	}
}

// awaitRuns waits until each node has heard of two more runs of each schedule.
func awaitRuns(t *testing.T, nodes []*servertest.Client) {
	t.Helper()
	before := map[string]int64{}
	for _, c := range nodes {
		for name, fields := range schedules(t, c) {
			before[name] = max(before[name], fields["runs"].(int64))
		}
	}
	servertest.Until(t, "the schedules go on", upgradeWithin, func() bool {
		for _, c := range nodes {
			now := schedules(t, c)
			for name, runs := range before {
				if got, _ := now[name]["runs"].(int64); got < runs+2 {
					return false
				}
			}
		}
		return true
	})
}
