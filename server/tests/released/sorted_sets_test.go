//go:build integration

package released

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

const sortedSetScript = `
ZADD s 3 c 1 a 2.5 b -inf first 9 last
ZADD s NX 7 a 4 d
ZADD s XX GT CH 5 d
ZADD s INCR 1 d
ZADD s nan x
ZINCRBY s 0.5 a
TYPE s
ZCARD s
ZCOUNT s (1.5 +inf
ZSCORE s b
ZMSCORE s a none
ZRANK s b
ZREVRANK s b
ZRANK s none
ZRANGE s 0 -1 WITHSCORES
ZRANGE s 9 2 BYSCORE REV LIMIT 1 2
ZREVRANGE s 0 1
ZRANGEBYSCORE s 1 3 WITHSCORES
ZREVRANGEBYSCORE s 3 1 LIMIT 0 1
QPEEK s 1
LPUSH s x
ADDJOB s x 0
GETJOB NOHANG FROM s
ZPOPMIN s
ZPOPMAX s 1
ZMPOP 2 none s MIN COUNT 1
BZPOPMIN s 1
BZPOPMAX s 1
ZSCAN s 0
BZMPOP 1 1 s MAX
BZPOPMIN s 0.01
ZPOPMIN s
ZADD s 1 a 2 b 3 c
ZREM s a none
ZREMRANGEBYRANK s 0 0
ZREMRANGEBYSCORE s -inf +inf
EXISTS s
RPUSH l a
ZADD l 1 a
`

func mixedSortedSets(t *testing.T, nodes []*servertest.Client) mixedSteps {
	require.Equal(t, ":3\r\n", nodes[2].Do("ZADD", "ranked", "1", "raised", "2", "removed", "0", "popped"))
	return mixedSteps{
		act: func(t *testing.T, origin *servertest.Client) {
			require.Equal(t, one, origin.Do("ZADD", "ranked", "2.5", "added"))
			require.Equal(t, "11", servertest.Decode(t, origin.Do("ZINCRBY", "ranked", "10", "raised")))
			require.Equal(t, one, origin.Do("ZREM", "ranked", "removed"))
			require.Contains(t, origin.Do("ZPOPMIN", "ranked"), "popped")
		},
		check: func(t *testing.T, _, other *servertest.Client) {
			awaitReply(t, other, string(servertest.Command("added", "2.5", "raised", "11")), "ZRANGE", "ranked", "0", "-1", "WITHSCORES")
		},
		finish: func(t *testing.T, nodes []*servertest.Client) {
			require.Contains(t, nodes[2].Do("BZPOPMAX", "ranked", "20"), "raised")
			require.Contains(t, nodes[0].Do("BZPOPMIN", "ranked", "20"), "added")
			awaitEmpty(t, nodes, "ranked")
		},
	}
}
