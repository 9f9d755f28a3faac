//go:build integration

package clustered

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestExecMovesTasksInAFullCluster(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		for _, size := range []int{3, 5} {
			s := cluster(t, size)
			s.leader()
			all := strconv.Itoa(size)
			var ids []string
			for i, c := range s.c {
				c.Expect("2", fmt.Sprintf("ZADD later 1 a%d 1 b%d", i, i))
				ids = append(ids, c.Job("jobs", "x", "REPLICATE", "1"))
			}
			for range 50 {
				s.c[0].Job("backlog", strings.Repeat("x", 100_000), "REPLICATE", all)
			}
			for _, c := range s.c {
				c.ConfigSet("maxmemory", strconv.Itoa(c.InfoNumber("used_memory")*100/79))
			}
			for i, c := range s.c {
				require.Contains(t, fmt.Sprint(c.Pipeline("MULTI", "ZREM later none", "LPUSH list x", "EXEC")), "OOM")
				c.Expect(fmt.Sprintf("OK QUEUED QUEUED [%d 1]", 2*i+1), "MULTI", "LPUSH list x", fmt.Sprint("ZREM later a", i), "EXEC")
				c.Expect(fmt.Sprintf("OK QUEUED QUEUED [1 %d]", 2*i+2), "MULTI", "ACKJOB "+ids[i], "LPUSH list x", "EXEC")
				require.Contains(t, fmt.Sprint(c.Pipeline("MULTI", fmt.Sprint("ZREM later b", i), "ADDJOB due x 0 REPLICATE "+all, "EXEC")), "[1 D-")
			}
			s.c[0].Expect("0", "ZCARD later")
		}
	})
}
