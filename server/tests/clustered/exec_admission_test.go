//go:build integration

package clustered

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExecMovesTasksInAFullCluster(t *testing.T) {
	t.Parallel()
	for _, size := range []int{3, 5} {
		s := cluster(t, size)
		s.leader()
		all := strconv.Itoa(size)
		var ids []string
		for i, c := range s.c {
			requireReplies(t, c, "2", fmt.Sprintf("ZADD later 1 a%d 1 b%d", i, i))
			ids = append(ids, c.Job("jobs", "x", "REPLICATE", "1"))
		}
		for range 50 {
			s.c[0].Job("backlog", strings.Repeat("x", 100_000), "REPLICATE", all)
		}
		for _, c := range s.c {
			configSet(t, c, "maxmemory", strconv.Itoa(infoNumber(t, c, "used_memory")*100/79))
		}
		for i, c := range s.c {
			require.Contains(t, fmt.Sprint(do(t, c, "MULTI", "ZREM later none", "LPUSH list x", "EXEC")), "OOM")
			requireReplies(t, c, fmt.Sprintf("OK QUEUED QUEUED [%d 1]", 2*i+1), "MULTI", "LPUSH list x", fmt.Sprint("ZREM later a", i), "EXEC")
			requireReplies(t, c, fmt.Sprintf("OK QUEUED QUEUED [1 %d]", 2*i+2), "MULTI", "ACKJOB "+ids[i], "LPUSH list x", "EXEC")
			require.Contains(t, fmt.Sprint(do(t, c, "MULTI", fmt.Sprint("ZREM later b", i), "ADDJOB due x 0 REPLICATE "+all, "EXEC")), "[1 D-")
		}
		requireReplies(t, s.c[0], "0", "ZCARD later")
	}
}

// The follower refuses its copy when the task has left the set already.
func TestReplacingJobStaysWithoutCopies(t *testing.T) {
	t.Parallel()
	leader, followers := cluster(t, 2).roles()
	requireReplies(t, leader, "1", "ZADD later 1 task")
	configSet(t, followers[0], "max-queues", "1")
	require.Regexp(t, "NOREPL.*the job is kept", fmt.Sprint(do(t, leader, "MULTI", "ZREM later task", "ADDJOB due task 0 REPLICATE 2", "EXEC")))
	requireReplies(t, leader, "1", "QLEN due")
	require.Equal(t, 1, infoNumber(t, leader, "refusals_peers"))
}

func TestCopyBeyondItsShareNamesTheQueue(t *testing.T) {
	t.Parallel()
	s := cluster(t, 2)
	c, others := s.roles()
	for range 50 {
		others[0].Job("large", strings.Repeat("x", 100_000), "REPLICATE", "1")
	}
	for _, each := range s.c {
		configSet(t, each, "maxmemory-fair", "yes")
	}
	configSet(t, others[0], "maxmemory", strconv.Itoa(infoNumber(t, others[0], "admission_used")*100/70))
	s.eventually("the error names the queue", func() bool {
		return strings.HasPrefix(c.Do("ADDJOB", "large", "x", "0", "REPLICATE", "2"), `-OOM no room in the queue "large"`)
	})
	require.Positive(t, infoNumber(t, c, "refusals_large_queues"))
}
