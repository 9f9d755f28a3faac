package clustered

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// A producer that adds a unique job at another node gets the id of the first one, and hears there how the job ends.
func TestUniqueJobAndItsEndAtOtherNodes(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		c := cluster(t, 3).c
		id := strings.TrimSpace(c[0].Do("ADDJOB", "q", "b", "1000", "REPLICATE", "1", "UNIQUE", "k"))
		for range 2 {
			for _, other := range c {
				require.Equal(t, id, strings.TrimSpace(other.Do("ADDJOB", "q", "b", "1000", "UNIQUE", "k")))
			}
		}
		c[2].Send("PING\r\nWAITJOB " + id[1:] + " 20000\r\n")
		require.Equal(t, "+PONG\r\n", c[2].Raw(), "replies are sent when all commands that have arrived are begun")
		require.Contains(t, c[1].Do("GETJOB", "TIMEOUT", "9000", "FROM", "q"), id[1:])
		c[2].Silent(200 * time.Millisecond) // the job has moved, but not ended
		c[0].Do("ACKJOB", id[1:])
		require.Equal(t, "$4\r\ndone\r\n", c[2].Raw())
		servertest.Until(t, "the key is free", atOnce, func() bool {
			return strings.TrimSpace(c[1].Do("ADDJOB", "q", "b", "1000", "UNIQUE", "k")) != id
		})
	})
}

// waitForRuns waits for three runs in consecutive seconds after the Unix time since. It returns all runs.
func waitForRuns(t *testing.T, c *servertest.Client, since int64) (runs []int64) {
	t.Helper()
	const row = 3
	tick := time.NewTicker(100 * time.Millisecond) // each look reads all jobs
	defer tick.Stop()
	servertest.Until(t, "the schedule runs each second", 30*time.Second, func() bool {
		<-tick.C
		runs = runsWithJob(t, c)
		if len(runs) < row {
			return false
		}
		first := runs[len(runs)-row]
		last := runs[len(runs)-1]
		return first > since && last-first == row-1
	})
	return runs
}

var runKey = regexp.MustCompile(`schedule tick (\S+)`)

// runsWithJob returns the sorted Unix times of the runs whose jobs a node has. No run may have two.
func runsWithJob(t *testing.T, c *servertest.Client) (runs []int64) {
	t.Helper()
	for _, id := range servertest.Decode(t, c.Do("JSCAN", "0", "BUSYLOOP", "COUNT", "1000")).([]any)[1].([]any) {
		key := runKey.FindStringSubmatch(c.Do("SHOW", id.(string), "FULL"))
		require.NotNil(t, key)
		at, err := time.Parse(time.RFC3339, key[1])
		require.NoError(t, err)
		require.NotContains(t, runs, at.Unix(), "two jobs for one run")
		runs = append(runs, at.Unix())
	}
	slices.Sort(runs)
	return runs
}

// A schedule adds one job each second, and counts no run that added none. When a node is killed, another one goes on.
// Runs may be left out only until it has taken over.
func TestScheduleOfCluster(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3, "--cluster-node-timeout", "1000")
		c := s.c
		require.Equal(t, "+OK\r\n", c[0].Do("SCHEDULE", "tick", "* * * * * *", "q", "b", "1000", "RETRY", "60"))
		survivor := c[2] // has a copy of each job
		runs := waitForRuns(t, survivor, 0)
		require.Len(t, runs, int(runs[len(runs)-1]-runs[0]+1), "a run is missing: %v", runs)
		for i, n := range s.nodes[:2] {
			n.Kill(t)
			waitForRuns(t, survivor, time.Now().Unix())
			s.restart(i)
			s.awaitCanStop()
		}

		schedule := servertest.Decode(t, survivor.Do("SCHEDULES")).([]any)[0].([]any)
		field := func(name string) int64 { return schedule[slices.Index(schedule, any(name))+1].(int64) }
		runs = runsWithJob(t, survivor)
		require.Equal(t, field("runs"), int64(slices.Index(runs, field("last"))+1), "jobs of the counted runs: %v of %v", runs, schedule)
	})
}
