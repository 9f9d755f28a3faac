//go:build integration

package released

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// A node of 0.5 gets a progress text as the owner of a job, or as a holder. It would not spare a finished job.
func TestMixedClusterTakesProgress(t *testing.T) {
	t.Parallel()
	inBothDirections(t, oldestPeer, func(t *testing.T, origin, other string) {
		nodes := startCluster(t, withLog, origin, other).dial(t)
		id := nodes[0].Job("q", "body", "REPLICATE", "2", "RETRY", "600")
		job := servertest.Decode(t, nodes[0].Do("GETJOB", "WITHTOKEN", "FROM", "q")).([]any)[0].([]any)
		delivery := fmt.Sprintf("%s:%d", id, job[len(job)-1])
		var replies []string
		for _, c := range nodes {
			replies = append(replies, c.Do("WORKING", delivery, "PROGRESS", "42%"))
			require.Regexp(t, "^-(BADID|ERR DELJOB UNFINISHED is refused)", c.Do("DELJOB", id, "UNFINISHED", "CLUSTER"))
		}
		require.ElementsMatch(t, []string{":600\r\n", "-ERR wrong number of arguments for 'working' command\r\n"}, replies)
		for _, c := range nodes {
			require.Nil(t, c.Fields("SHOW", id, "FULL", "CLUSTER")["reason"])
			require.Equal(t, "0", c.Info("cluster", "link_messages_unknown"))
		}
	})
}
