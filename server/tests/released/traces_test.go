//go:build integration

package released

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// A node of 0.3 gets the beginning of a long reason, also as the leader, and opens an AOF with traces.
func TestTracesAcrossVersions(t *testing.T) {
	t.Parallel()
	old, current := releasedBinary(t, latest), servertest.Binary(t)
	nodes := startCluster(t, withLog, old, current)
	c := nodes[1].dial(t)
	require.Equal(t, "+OK\r\n", c.Do("QSET", "limited", "ACTIVE", "5"))
	require.Regexp(t, "^-OLDNODE ", c.Do("QSET", "q", "MAXCRASHES", "5"))
	require.Regexp(t, "^-OLDNODE ", c.Do("JSCAN", "SEARCH", "x", "CLUSTER"))
	require.Contains(t, c.Do("QTIMES", "q", "CLUSTER"), "waiting-p50")
	reason := "KeyError\n" + strings.Repeat("x", 8000)
	beginning := "$512\r\n" + reason[:512] + "\r\n"
	var ids []string // those of q first
	for _, queue := range []string{"q", "limited"} {
		for _, command := range [][]string{{"NACK", "", "DELAY", "500", "REASON"}, {"BURY", "", "REASON"}} {
			id := c.Job(queue, "b", "REPLICATE", "2")
			require.Contains(t, c.Do("GETJOB", "FROM", queue), id)
			command[1], ids = id, append(ids, id)
			require.Equal(t, ":1\r\n", c.Do(append(command, reason)...))
		}
	}
	shows := func(n *node, text string, ids []string) {
		c := n.dial(t)
		for _, id := range ids {
			servertest.Until(t, "the node shows the reason", upgradeWithin, func() bool { return strings.Contains(c.Do("SHOW", id, "FULL"), text) })
		}
	}
	shows(nodes[0], beginning, ids)
	shows(nodes[1], reason[:512], ids) // the leader, which may be the old node, owns the jobs of the limited queue
	nodes[1].restart(t, current)
	shows(nodes[1], reason, ids[:2])
	nodes[1].restart(t, old)
	shows(nodes[1], beginning, ids)
}
