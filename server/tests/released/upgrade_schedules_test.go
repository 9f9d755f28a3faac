//go:build integration

package released

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Schedules run with each mix of the latest release and this version. Each run that is counted has added a job, and no
// schedule adds more jobs than were due. There is no other load, which would make 0.2 hang more often.
func TestUpgradeWhileSchedulesRun(t *testing.T) {
	t.Parallel()
	old := releasedBinary(t, latest)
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
			n.stopOrKill(t, old)
			n.start(t, program)
			nodes.awaitLinks(t)
			for !runsGoOn(t, nodes.dial(t)) {
				require.True(t, nodes.restartReleased(t, old), "the schedules have stopped, and no released node hangs")
			}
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

// runsGoOn reports whether each node hears of two more runs of each schedule in time.
func runsGoOn(t *testing.T, nodes []*servertest.Client) bool {
	t.Helper()
	before := map[string]int64{}
	for _, c := range nodes {
		for name, fields := range schedules(t, c) {
			before[name] = max(before[name], fields["runs"].(int64))
		}
	}
	return servertest.Within(upgradeWithin, func() bool {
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

// stopOrKill stops the node, and reports whether it had to be killed. Only the released program may need that: the timers
// of 0.2 can hang when a schedule falls due. Then it runs no schedules and does not stop.
func (n *node) stopOrKill(t *testing.T, released string) (hung bool) {
	t.Helper()
	err := n.Stop()
	if err != nil && n.program == released {
		require.ErrorContains(t, err, "ended with signal: killed")
		t.Logf("the released node at %s hung", n.Addr)
		return true
	}
	require.NoError(t, err)
	return false
}

// restartReleased restarts the nodes that run the released program, and reports whether one of them hung.
func (c cluster) restartReleased(t *testing.T, released string) (hung bool) {
	t.Helper()
	for _, n := range c {
		if n.program == released {
			hung = n.stopOrKill(t, released) || hung
			n.start(t, released)
			c.awaitLinks(t)
		}
	}
	return hung
}
