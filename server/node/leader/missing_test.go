package leader_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/config/rules"
	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/server/node/shards"
)

// unfinishedHandover returns a leader that has run out of time before it could pass on the ORDERED queue q, and its successor.
func unfinishedHandover(t *testing.T) (c *nodetest.Cluster, old, next *nodetest.Node) {
	c, old = clusterWith(t, 3, nil)
	options, err := rules.Parse([]string{"ORDERED"})
	require.NoError(t, err)
	require.NoError(t, old.Rules.Set(&rules.Setting{Pattern: "q", Options: options}, &shards.AOFPos{}))
	c.Run(time.Second)
	old.AddBacklog(orderedJobs, 1, 3, 300)
	resign(old)
	next = c.NextLeader(old)
	old.Departure.Retire()
	return c, old, next
}

func TestQueueWithLimitsWaitsForTheEndOfTheFormerLeader(t *testing.T) {
	t.Parallel()
	c, old, next := unfinishedHandover(t)
	next.AddAlone("q")
	c.Run(3 * time.Second)
	require.Empty(t, nodetest.Fetch(t, next.Node, 1, "q"), "the job would overtake the backlog")
	kill(old)
	stagesAt(t, next, lengths{"q": orderedJobs + 1})
	require.Equal(t, []string{"x"}, nodetest.Fetch(t, next.Node, 1, "q"))
}

func TestLeaderDoesNotWaitForMissingJobsForever(t *testing.T) {
	t.Parallel()
	c, _, next := unfinishedHandover(t)
	c.Run(7 * time.Second)
	require.Empty(t, next.Leader.Deferred())
}
