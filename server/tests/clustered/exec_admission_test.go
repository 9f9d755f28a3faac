package clustered

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The follower refuses its copy when the task has left the set already.
func TestReplacingJobStaysWithoutCopies(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		leader, followers := cluster(t, 2).roles()
		leader.Expect("1", "ZADD later 1 task")
		followers[0].ConfigSet("max-queues", "1")
		require.Regexp(t, "NOREPL.*the job is kept", fmt.Sprint(leader.Pipeline("MULTI", "ZREM later task", "ADDJOB due task 0 REPLICATE 2", "EXEC")))
		leader.Expect("1", "QLEN due")
		require.Equal(t, 1, leader.InfoNumber("refusals_peers"))
	})
}

func TestCopyBeyondItsShareNamesTheQueue(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2)
		c, others := s.roles()
		for range 50 {
			others[0].Job("large", strings.Repeat("x", 100_000), "REPLICATE", "1")
		}
		others[0].ConfigSet("maxmemory", strconv.Itoa(others[0].InfoNumber("admission_used")*100/70))
		s.eventually("the error names the queue", func() bool {
			return strings.HasPrefix(c.Do("ADDJOB", "large", "x", "0", "REPLICATE", "2"), `-OOM no room in the queue "large"`)
		})
		require.Positive(t, c.InfoNumber("refusals_large_queues"))
	})
}
