//go:build integration

package released

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// ZADD is refused until the last node of 0.3 is upgraded, whichever node leads. A transaction with it pops nothing.
func TestSortedSetBesideOldNode(t *testing.T) {
	t.Parallel()
	old, current := releasedBinary(t, latest), servertest.Binary(t)
	nodes := startCluster(t, withLog, old, current)
	require.Equal(t, one, nodes[0].dial(t).Do("RPUSH", "l", "x"))
	for _, n := range nodes {
		n.restart(t, n.program) // the other one leads now
		nodes.awaitLinks(t)
		c := nodes[1].dial(t)
		awaitReply(t, c, one, "LLEN", "l")
		replies := servertest.Each(c, []string{"LLEN l", "ZADD s 1 x", "MULTI", "LPOP l", "ZADD s 1 x", "EXEC", "LLEN l"}, strings.Fields)
		servertest.Replied(t, "-OLDNODE ...", replies[1])
		require.Contains(t, replies[5], "-OLDNODE ")
		require.Equal(t, one, replies[6])
	}
	nodes[0].restart(t, current)
	awaitReply(t, nodes[1].dial(t), one, "ZADD", "s", "1", "x")
}

// Version 0.3 loads a sorted set as a list. The scores stay in the log until it compacts that.
func TestSortedSetAfterGoingBack(t *testing.T) {
	t.Parallel()
	n := startNode(t, servertest.Binary(t), withLog)
	require.Equal(t, ":3\r\n", n.dial(t).Do("ZADD", "s", "3", "c", "1", "a", "2", "b"))
	n.restart(t, releasedBinary(t, latest))
	require.ElementsMatch(t, []string{"a", "b", "c"}, lrange(t, n.dial(t), "s"))
	require.Equal(t, one, n.dial(t).Do("LREM", "s", "1", "b"))
	n.restart(t, servertest.Binary(t))
	require.Equal(t, []any{"a", "1", "c", "3"}, servertest.Decode(t, n.dial(t).Do("ZRANGE", "s", "0", "-1", "WITHSCORES")))
}
