//go:build integration

package released

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Version 0.5 reads what REPLACE has left behind. While one of its nodes runs, REPLACE is refused.
func TestReplaceAndGoingBack(t *testing.T) {
	t.Parallel()
	current := servertest.Binary(t)
	nodes := startCluster(t, withLog, current, current, current)
	c := nodes[0].dial(t)
	add := func(body string) string { return c.Job("q", body, "UNIQUE", "key", "REPLACE", "REPLICATE", "3") }
	running := add("running")
	require.Contains(t, c.Do("GETJOB", "FROM", "q"), running)
	deleted := add("deleted")
	latestJob := add("latest")

	old := releasedBinary(t, oldestPeer)
	for i, n := range nodes {
		n.restart(t, old)
		nodes.awaitLinks(t)
		if i == 0 {
			require.Regexp(t, "^-ERR.*version 0.5", nodes[1].dial(t).Do(strings.Fields("ADDJOB q b 0 UNIQUE key REPLACE")...))
		}
	}
	c = nodes[0].dial(t)
	require.Equal(t, ":1\r\n", c.Do("ACKJOB", running))
	fetched := c.Do("GETJOB", "COUNT", "10", "FROM", "q")
	require.Contains(t, fetched, latestJob)
	require.NotContains(t, fetched, deleted)
	require.Equal(t, ":1\r\n", c.Do("ACKJOB", latestJob))
	awaitEmpty(t, nodes.dial(t), "q")
}
