package clustered

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func askFields(t *testing.T, c *servertest.Client, command ...string) map[string]any {
	t.Helper()
	if reply := whole(t, c, command...); reply != nil {
		return fieldsOf(reply)
	}
	return nil
}

// Each node tells a failing queue from one with scheduled jobs, and knows why, since when and on which worker it fails.
func TestFailuresAreVisibleAtAnyNode(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		worker := s.c[1]
		require.Equal(t, "+OK\r\n", worker.Do("CLIENT", "SETNAME", "mailer-7"))
		scheduled := s.c[0].Job("q", "reminder", "DELAY", "600")
		postponed := s.c[0].Job("q", "not yet")
		require.Equal(t, postponed, worker.GetOne("q").ID)
		require.Equal(t, ":1\r\n", worker.Do("NACK", postponed, "FREE", "DELAY", "600"))
		var failed []any
		trace := "KeyError: 'to'\r\n" + strings.Repeat("é", 5000)
		for i := range 4 {
			id := s.c[0].Job("q", fmt.Sprint("mail ", i), "REPLICATE", "1")
			require.Equal(t, id, worker.GetOne("q").ID)
			require.Equal(t, ":1\r\n", worker.Do("NACK", id, "DELAY", "600", "REASON", trace))
			failed = append(failed, id)
		}
		for _, c := range s.c {
			s.eventually("the totals have the failures", func() bool {
				stat := askFields(t, c, "QSTAT", "q", "CLUSTER")
				return stat["delayed"] == int64(6) && stat["retrying"] == int64(4) && stat["failed"] == int64(4) && stat["failing-since"] != int64(0)
			})
			require.ElementsMatch(t, failed, scanAll(t, c, "JSCAN", "STATE", "retrying", "CLUSTER"))
			require.ElementsMatch(t, []any{scheduled, postponed}, scanAll(t, c, "JSCAN", "STATE", "scheduled", "CLUSTER"))
			require.ElementsMatch(t, failed, scanAll(t, c, "JSCAN", "SEARCH", "keyerror", "CLUSTER"))
			require.ElementsMatch(t, failed, scanAll(t, c, "JSCAN", "SEARCH", "MAILER-7", "CLUSTER"))
			require.ElementsMatch(t, failed, scanAll(t, c, "JSCAN", "REASON", "KeyError: 'to'", "CLUSTER"))
			require.Empty(t, scanAll(t, c, "JSCAN", "REASON", "KeyError", "CLUSTER"))
			job := askFields(t, c, "SHOW", failed[0].(string), "FULL", "CLUSTER")
			require.Equal(t, trace[:8<<10], job["reason"])
			require.Regexp(t, `^mailer-7 \(127\.0\.0\.\d+:\d+\)$`, job["failed-by"])
			require.Positive(t, job["failed-at"])
			times := askFields(t, c, "QTIMES", "q", "CLUSTER")
			require.Equal(t, []any{int64(5), int64(4)}, []any{times["waiting-samples"], times["running-samples"]})
		}
	})
}

func TestDeadJobsByErrorAndTime(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		var ids []string
		for i := range 120 {
			ids = append(ids, s.c[i%3].Job("q", "x", "REPLICATE", fmt.Sprint(1+i%3), "KEEP", "600"))
		}
		diedAt := map[any]int64{}
		for i, id := range slices.Backward(ids) {
			require.Equal(t, ":1\r\n", s.c[0].Do("BURY", id, "REASON", fmt.Sprint("Error ", i%2, "\nline ", i)))
			diedAt[id] = askFields(t, s.c[0], "SHOW", id, "FULL", "CLUSTER")["died-at"].(int64)
		}
		latest := scanAll(t, s.c[1], "JSCAN", "QUEUE", "q", "STATE", "dead", "LATEST", "COUNT", "7", "CLUSTER")
		require.ElementsMatch(t, ids, latest)
		require.True(t, slices.IsSortedFunc(latest, func(a, b any) int { return int(diedAt[b] - diedAt[a]) }))
		require.Equal(t, []any{"Error 0", int64(60), "Error 1", int64(60)}, scanAll(t, s.c[2], "JSCAN", "BUSYLOOP", "REPLY", "reasons", "CLUSTER"))
		require.Equal(t, ":1\r\n", s.c[2].Do("KICK", "q", "REASON", "Error 1\nline 1", "CLUSTER"))
		require.Equal(t, ":59\r\n", s.c[2].Do("KICK", "q", "REASON", "Error 1", "CLUSTER"))

		long := "Gave up\n" + strings.Repeat("x", 2000)
		require.Equal(t, ":1\r\n", s.c[1].Do("ACKJOB", ids[2], "FAILED", long))
		for _, c := range s.c {
			require.Equal(t, long, askFields(t, c, "SHOW", ids[2], "FULL", "CLUSTER")["reason"])
			require.Equal(t, []any{"dead", long[:512]}, servertest.Decode(t, c.Do("WAITJOB", ids[2], "0", "WITHRESULT")))
		}
	})
}

// The workers of a job are at different nodes, of which one holds no copy.
func TestJobThatKillsItsWorkersDies(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		require.Equal(t, "+OK\r\n", s.c[0].Do("QSET", "q", "MAXCRASHES", "3", "ACTIVE", "5"))
		id := s.c[0].Job("q", "poison", "REPLICATE", "2")
		for i, n := range s.nodes {
			worker := n.Dial(t)
			require.Contains(t, worker.Do("GETJOB", "HELD", "FROM", "q"), id)
			require.NoError(t, worker.Conn.Close())
			s.eventually("the crash is counted", func() bool { return askFields(t, s.c[0], "SHOW", id, "FULL", "CLUSTER")["crashes"] == int64(i+1) })
		}
		job := askFields(t, s.c[1], "SHOW", id, "FULL", "CLUSTER")
		require.Equal(t, []any{"dead", "lost its worker 3 times", int64(1), int64(0)}, []any{job["state"], job["reason"], job["crashed"], job["tries"]})
		require.Equal(t, ":1\r\n", s.c[2].Do("KICKJOB", id))
		require.EqualValues(t, 0, askFields(t, s.c[1], "SHOW", id, "FULL", "CLUSTER")["crashes"])
	})
}

func TestSearchReadsLongBodies(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		c := cluster(t, 1).c[0]
		var ids []any
		for _, at := range []int{0, 256<<10 - 3, 1 << 20} {
			ids = append(ids, c.Job("q", strings.Repeat("-", at)+"Needle"+strings.Repeat("-", 1<<20-at)))
		}
		c.Job("q", strings.Repeat("-", 1<<20))
		require.ElementsMatch(t, ids, scanAll(t, c, "JSCAN", "SEARCH", "nEEDLE"))
		require.ElementsMatch(t, ids, scanAll(t, c, "JSCAN", "SEARCH", "nEEDLE", "CLUSTER"))
		require.Empty(t, scanAll(t, c, "JSCAN", "MATCH", "*nEEDLE*"))
		require.Len(t, scanAll(t, c, "JSCAN", "LATEST", "COUNT", "1"), 4)
		c.Job("keyed", "body", "UNIQUE", "k")
		require.Len(t, scanAll(t, c, "JSCAN", "LATEST", "UNIQUE", "k"), 1)
		require.Regexp(t, "^-ERR LATEST sorts", c.Do("JSCAN", "LATEST", "SEARCH", "x"))
		require.Regexp(t, "^-ERR SEARCH takes", c.Do("JSCAN", "SEARCH", ""))
	})
}
