//go:build integration

package leader_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/leader"
	"github.com/disqo/disqo/server/node/nodetest"
)

// A follower that has come during a pass may have delivered an element. So the leader queues nothing before it has asked that one, too.
func TestPassWithoutAFollowerClaimsNothing(t *testing.T) {
	t.Parallel()
	c, m, _ := nodetest.ElectedCluster(t)
	for try := range leader.GatherTries + 1 {
		require.Equal(t, try == leader.GatherTries, m.Leader.EndRoundWithOneFollower(), "it does not begin again forever")
	}
	c.Run(time.Second)
	require.False(t, m.Leader.IsGathering())
	require.Zero(t, m.Leader.PassesGivenUp())
}
