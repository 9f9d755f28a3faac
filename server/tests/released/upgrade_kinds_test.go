//go:build integration

package released

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Each mix of versions adds two jobs of each kind that its TTL does not show, and finishes one of them.
func TestUpgradeKeepsJobsOfEachKind(t *testing.T) {
	t.Parallel()
	old := releasedBinary(t)
	nodes := startCluster(t, withLogAndTubes, old, old, old)
	require.Equal(t, ok, nodes[0].dial(t).Do("QSET", "ttl-*", "TTL", "86400"))
	queues := []string{"ttl-list", "ttl-moved", "ttl-tube", "endless"}
	kept := 0
	for _, program := range []string{servertest.Binary(t), old} {
		for _, n := range nodes {
			n.restart(t, program)
			nodes.awaitLinks(t)
			c := n.dial(t)
			tube := dialTubes(t, c)
			tube.do(t, "use ttl-tube")
			for range 2 {
				c.Do("RPUSH", "ttl-list", "a", "b")
				c.Do("LMOVE", "ttl-list", "ttl-moved", "LEFT", "RIGHT")
				c.Do("ADDJOB", "endless", "c", "0", "TTL", "4294967295")
				tube.do(t, "put 0 0 600 1 | d")
			}
			kept++
			for _, queue := range queues {
				awaitReply(t, c, fmt.Sprintf(":%d\r\n", kept+1), "LLEN", queue)
				require.True(t, strings.HasPrefix(c.Do("LPOP", queue), "$1"), queue)
			}
		}
	}
	c := nodes[0].dial(t)
	for _, queue := range queues {
		require.Len(t, servertest.Decode(t, c.Do("LPOP", queue, "100")), kept, queue)
	}
	awaitEmpty(t, nodes.dial(t), queues...)
}
