package clustered

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The jobs have one to three holders, and some are postponed after they were copied.
func TestDelayedJobsByDueTime(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		all := make([]any, 120)
		var retrying []any
		for i := range all {
			c := s.c[i%3]
			place := i * 37 % len(all)
			delay := fmt.Sprint(1000 + 100*place)
			copies := fmt.Sprint(1 + i/3%3)
			if place%4 != 0 {
				all[place] = c.Job("q", "x", "REPLICATE", copies, "DELAY", delay)
				continue
			}
			id := c.Job("q", "x", "REPLICATE", copies, "RETRY", "5000")
			require.Contains(t, c.Do("GETJOB", "FROM", "q"), id)
			require.Equal(t, ":1\r\n", c.Do("NACK", id, "DELAY", delay))
			all[place] = id
		}
		for place := 0; place < len(all); place += 4 {
			retrying = append(retrying, all[place])
		}
		s.c[0].Job("q", "queued")
		s.c[0].Job("other", "x", "DELAY", "500")
		for i, count := range []string{"1", "7", "1000"} {
			require.Equal(t, all, scanAll(t, s.c[i], "JSCAN", "QUEUE", "q", "SOONEST", "COUNT", count, "CLUSTER"), count)
		}
		require.Equal(t, retrying, scanAll(t, s.c[0], "JSCAN", "STATE", "retrying", "SOONEST", "COUNT", "7", "CLUSTER"))
		scheduled := slices.DeleteFunc(slices.Clone(all), func(id any) bool { return slices.Contains(retrying, id) })
		require.Equal(t, scheduled, scanAll(t, s.c[1], "JSCAN", "QUEUE", "q", "STATE", "scheduled", "SOONEST", "BUSYLOOP", "CLUSTER"))
	})
}

// The clocks of the copies differ by more than those of these jobs.
func TestJobsThatAreDueTogetherAreListedOnce(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		var ids []any
		for i := range 90 {
			ids = append(ids, s.c[i%3].Job("q", "x", "REPLICATE", "3", "DELAY", "1000"))
		}
		require.ElementsMatch(t, ids, scanAll(t, s.c[0], "JSCAN", "SOONEST", "COUNT", "4", "CLUSTER"))
	})
}

func TestSoonestRefusesOtherJobsAndOrders(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		c := cluster(t, 1).c[0]
		require.Regexp(t, "^-ERR SOONEST lists delayed jobs only", c.Do("JSCAN", "SOONEST", "STATE", "dead"))
		require.Regexp(t, "^-ERR SOONEST sorts", c.Do("JSCAN", "SOONEST", "SEARCH", "x"))
		require.Regexp(t, "^-ERR SOONEST sorts", c.Do("JSCAN", "SOONEST", "REPLY", "reasons"))
		require.Regexp(t, "^-ERR give either LATEST or SOONEST", c.Do("JSCAN", "SOONEST", "LATEST"))
	})
}

func TestSoonestListsTheJobsOfALostNode(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		ids := make([]any, 9)
		for i := range slices.Backward(ids) {
			ids[i] = s.c[i%3].Job("q", "x", "DELAY", fmt.Sprint(1000+100*i))
		}
		require.Equal(t, ids, scanAll(t, s.c[1], "JSCAN", "SOONEST", "COUNT", "2"))
		s.nodes[0].Kill(t)
		listed := func() []any {
			return servertest.Decode(t, s.c[1].Do("JSCAN", "SOONEST", "BUSYLOOP")).([]any)[1].([]any)
		}
		require.ElementsMatch(t, ids, listed())
		s.eventually("its jobs have new owners", func() bool { return slices.Equal(ids, listed()) })
	})
}
