//go:build integration

package processes

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// With appendonly yes and appendfsync always, jobs survive if all nodes are killed at once. All copies are there, and
// each job is delivered once. Acknowledged jobs do not come back, and at-most-once jobs do not come again.
func TestAllKilled(t *testing.T) {
	t.Parallel()
	directives := []string{"--appendonly", "yes", "--appendfsync", "always", "--aof-segment-size", "1mb"}
	s := cluster(t, 3, directives...)
	const n = 100
	s.c[0].Send(servertest.AddJobs(n, "q", "REPLICATE", "3", "RETRY", "8"))
	left := map[string]bool{}
	for range n {
		left[servertest.JobID(t, s.c[0].Raw())] = true
	}
	for _, j := range servertest.DecodeJobs(t, s.c[0].Do("GETJOB", "COUNT", "20", "FROM", "q")) {
		require.Equal(t, ":1\r\n", s.c[0].Do("ACKJOB", j.ID))
		delete(left, j.ID)
	}
	for _, j := range servertest.DecodeJobs(t, s.c[0].Do("GETJOB", "COUNT", "20", "FROM", "q")) {
		require.True(t, left[j.ID], "an acknowledged job is delivered")
	}
	delayed := s.c[1].Job("q", "delayed", "REPLICATE", "3", "DELAY", "1", "RETRY", "8")
	left[delayed] = true
	once := s.c[0].Job("once", "b", "REPLICATE", "1", "RETRY", "0")
	spent := s.c[0].Job("spent", "b", "REPLICATE", "1", "RETRY", "0")
	require.Equal(t, spent, s.c[0].GetOne("spent").ID)
	for _, c := range s.c {
		require.Equal(t, "+OK\r\n", c.Do("CLUSTER", "SAVECONFIG"), "the node must know the others after its restart")
	}
	ids := s.ids()
	var all sync.WaitGroup
	for _, p := range s.nodes {
		all.Go(func() { _ = p.Cmd.Process.Kill() })
	}
	all.Wait()
	for i, p := range s.nodes {
		p.ExitCode(t)
		s.restart(i)
	}
	require.Equal(t, ids, s.ids())
	servertest.Whole(t, s.c...)
	for id := range left {
		for _, c := range s.c {
			require.Contains(t, []any{"active", "queued"}, c.Fields("SHOW", id)["state"])
		}
	}
	seen := map[string]bool{}
	s.eventually("all remaining jobs are delivered", func() bool {
		for _, j := range servertest.DecodeJobs(t, s.c[1].Do("GETJOB", "NOHANG", "COUNT", "100", "FROM", "q")) {
			require.True(t, left[j.ID], "an acknowledged or unknown job is delivered")
			require.False(t, seen[j.ID], "twice")
			seen[j.ID] = true
			require.Equal(t, ":1\r\n", s.c[1].Do("ACKJOB", j.ID))
		}
		return len(seen) == len(left)
	})
	require.Equal(t, once, s.c[2].GetOne("once").ID, "an at-most-once job that was not delivered")
	s.c[2].Do("ACKJOB", once)
	for _, c := range s.c {
		c.GetNone("spent")
	}
	s.c[0].Do("ACKJOB", spent)
	for _, c := range s.c {
		s.eventually("the node holds nothing", func() bool { return c.InfoNumber("registered_jobs") == 0 })
	}
}

// The leader is killed while a client moves tasks from a sorted set to a list.
func TestSortedSetThroughAFailover(t *testing.T) {
	t.Parallel()
	s := cluster(t, 3)
	var tasks []any
	var moves strings.Builder
	for i := range 50 {
		tasks = append(tasks, fmt.Sprint(i))
		s.c[0].Expect("1", fmt.Sprint("ZADD later 1 ", i))
		fmt.Fprintf(&moves, "MULTI\r\nZREM later %d\r\nLPUSH ready %d\r\nEXEC\r\n", i, i)
	}
	s.c[0].Expect("2 1 OK 3.5", "ZADD first 1 a 2 b", "EXPIREAT first 4000000000", "RENAME first s", "ZINCRBY s 2.5 a")
	leader := s.leader()
	s.c[leader].Send(moves.String())
	s.c[leader].Raw()
	s.nodes[leader].Kill(t)

	c := s.c[(leader+1)%3]
	s.eventually("the successor has the set", func() bool {
		return fmt.Sprint(c.Pipeline("ZRANGE s 0 -1 WITHSCORES", "EXPIRETIME s", "EXISTS first")) == "[[b 2 a 3.5] 4000000000 0]"
	})
	s.eventually("each task is in the set or the list", func() bool {
		later, _ := c.Pipeline("ZRANGE later 0 -1")[0].([]any)
		ready, _ := c.Pipeline("LRANGE ready 0 -1")[0].([]any)
		return !slices.ContainsFunc(tasks, func(task any) bool { return !slices.Contains(later, task) && !slices.Contains(ready, task) })
	})
}
