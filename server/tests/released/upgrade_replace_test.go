//go:build integration

package released

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The release reads what REPLACE has left behind.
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

	for _, n := range nodes {
		n.restart(t, releasedBinary(t))
		nodes.awaitLinks(t)
	}
	c = nodes[0].dial(t)
	require.Equal(t, ":1\r\n", c.Do("ACKJOB", running))
	fetched := c.Do("GETJOB", "COUNT", "10", "FROM", "q")
	require.Contains(t, fetched, latestJob)
	require.NotContains(t, fetched, deleted)
	require.Equal(t, ":1\r\n", c.Do("ACKJOB", latestJob))
	awaitEmpty(t, nodes.dial(t), "q")
}
