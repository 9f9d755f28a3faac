//go:build integration

package leader_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/nodetest"
)

func TestBusyLinkSlowsGatheringButDoesNotStopIt(t *testing.T) {
	t.Parallel()
	c, leader, followers := nodetest.ElectedCluster(t)
	lastStep := c.Now
	require.False(t, leader.Leader.PausesForFollowers(lastStep))
	followers[1].Unread = 1 << 20
	require.True(t, leader.Leader.PausesForFollowers(lastStep))
	c.Run(50 * time.Millisecond)
	require.False(t, leader.Leader.PausesForFollowers(lastStep))
}
