//go:build integration

package clustered

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// With five nodes, two hold no copy.
func TestSortedSetAtAnyNode(t *testing.T) {
	t.Parallel()
	s := cluster(t, 5)
	s.leader()
	for i, c := range s.c {
		set, next, far := fmt.Sprint("s", i), s.c[(i+1)%5], s.c[(i+3)%5]
		requireReplies(t, c, "3", "ZADD "+set+" 1 a 2 b 3 c")
		requireReplies(t, far, "zset 6", "TYPE "+set, "ZINCRBY "+set+" 5 a")
		require.Contains(t, next.Do("LLEN", set), "-WRONGTYPE")
		requireReplies(t, next, "1", "ZREM "+set+" b")
		requireReplies(t, far, "0 [c 3 a 6]", "ZREM "+set+" b", "ZPOPMIN "+set+" 9")
	}
	s.waitEmpty()
}

// The leader is killed while a client moves tasks from a sorted set to a list.
func TestSortedSetThroughAFailover(t *testing.T) {
	t.Parallel()
	list := startProcesses(t, 3)
	s := dialAll(t, list)
	var tasks []any
	var moves strings.Builder
	for i := range 50 {
		tasks = append(tasks, fmt.Sprint(i))
		requireReplies(t, s.c[0], "1", fmt.Sprint("ZADD later 1 ", i))
		fmt.Fprintf(&moves, "MULTI\r\nZREM later %d\r\nLPUSH ready %d\r\nEXEC\r\n", i, i)
	}
	requireReplies(t, s.c[0], "2 1 OK 3.5", "ZADD first 1 a 2 b", "EXPIREAT first 4000000000", "RENAME first s", "ZINCRBY s 2.5 a")
	leader := 0
	s.eventually("a node leads", func() bool {
		leader = slices.Index(s.ids, s.c[0].ClusterInfo("cluster_leader"))
		return leader >= 0
	})
	s.c[leader].Send(moves.String())
	s.c[leader].Raw()
	list[leader].Kill(t)

	c := s.c[(leader+1)%3]
	s.eventually("the successor has the set", func() bool {
		return fmt.Sprint(do(t, c, "ZRANGE s 0 -1 WITHSCORES", "EXPIRETIME s", "EXISTS first")) == "[[b 2 a 3.5] 4000000000 0]"
	})
	s.eventually("each task is in the set or the list", func() bool {
		later, _ := do(t, c, "ZRANGE later 0 -1")[0].([]any)
		ready, _ := do(t, c, "LRANGE ready 0 -1")[0].([]any)
		return !slices.ContainsFunc(tasks, func(task any) bool { return !slices.Contains(later, task) && !slices.Contains(ready, task) })
	})
}

// ZADD asks the followers for their jobs, also in a paused queue and for a limited user.
func TestSortedSetBesideTheJobsOfAFollower(t *testing.T) {
	t.Parallel()
	s := cluster(t, 3)
	leader := s.leader()
	owner, c := s.c[(leader+1)%3], s.c[(leader+2)%3]
	id := owner.Job("q", "later", "REPLICATE", "1", "DELAY", "3600")
	requireReplies(t, c, "out OK OK", "PAUSE q out bcast", "ACL SETUSER ann on nopass ~q +@produce", "AUTH ann x")
	require.Contains(t, c.Do("ZADD", "q", "1", "m"), "-WRONGTYPE")
	configSet(t, owner, "maxmemory", "1")
	require.Contains(t, c.Do("ZADD", "q", "1", "m"), "-WRONGTYPE", "a full follower answers too")
	requireReplies(t, owner, "1", "ACKJOB "+id)
	requireReplies(t, c, "1", "ZADD q 1 m")
}
