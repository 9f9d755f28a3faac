//go:build integration

package released

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// NACK BODY and TTL are refused until the last node of 0.3 is upgraded. After going back, each node has the new body and TTL.
func TestNewBodyAcrossVersions(t *testing.T) {
	t.Parallel()
	old, current := releasedBinary(t, latest), servertest.Binary(t)
	nodes := startCluster(t, withLog, old, current)
	c := nodes[1].dial(t)
	id := c.Job("q", "first", "REPLICATE", "2", "TTL", "900", "RETRY", "600", "GROUP", "g", "UNIQUE", "k")
	require.Contains(t, c.Do("GETJOB", "FROM", "q"), id)
	nack := []string{"NACK", id, "DELAY", "500", "TTL", "95000", "BODY", "second"}
	require.Regexp(t, "^-OLDNODE ", c.Do(nack...))
	require.Regexp(t, "^-OLDNODE ", c.Do("NACK", id, "TTL", "95000"))
	nodes[0].Kill()
	servertest.Until(t, "the link is down", upgradeWithin, func() bool { return !c.Linked(1) })
	require.Regexp(t, "^-OLDNODE ", c.Do(nack...), "it may come back")
	require.Contains(t, c.Do("SHOW", id), "first")

	nodes[0].start(t, current)
	awaitReply(t, c, ":1\r\n", nack...)
	for _, c := range nodes.dial(t) {
		servertest.Until(t, "the holder has the body", upgradeWithin, func() bool { return revised.MatchString(c.Do("SHOW", id)) })
	}
	for _, program := range []string{old, current} {
		for _, n := range nodes {
			n.restart(t, program)
			nodes.awaitLinks(t)
			require.Regexp(t, revised, n.dial(t).Do("SHOW", id))
		}
	}
	c = nodes[0].dial(t)
	require.Equal(t, id, c.Job("q", "again", "UNIQUE", "k"))
	require.Equal(t, ":1\r\n", c.Do("ENQUEUE", id))
	require.Contains(t, c.Do("GETJOB", "FROM", "q"), "second")
}

var revised = regexp.MustCompile(`(?s)ttl\r\n:9\d{4}\r\n.*second`)
