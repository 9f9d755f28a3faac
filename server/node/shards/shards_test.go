package shards_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/node/shards"
)

func TestMemoryLevels(t *testing.T) {
	t.Parallel()
	n := nodetest.NewNode(t, node.Options{MaxMemory: 1 << 20})
	once := nodetest.Spec("once", strings.Repeat("x", 1000))
	for range 300 {
		once.Retry = 0
		nodetest.Add(t, n, once)
	}
	require.Len(t, nodetest.Fetch(t, n, 300, "once"), 300)
	for range 300 {
		nodetest.Add(t, n, nodetest.Spec("q", strings.Repeat("x", 100)))
	}
	require.Zero(t, n.Shards.MemoryLevel())
	n.Shards.SetMaxMemory(n.Shards.Used() * 100 / 80)
	_, _, err := n.Queues.Add(nodetest.Spec("q", "x"), queueing.AwaitsCopies, &shards.AOFPos{})
	var short *replication.Shortage
	require.ErrorAs(t, err, &short)
	require.Equal(t, "I'm out of memory", short.Reason)
	require.Equal(t, 1, n.Shards.MemoryLevel())
	jobs := n.Shards.Jobs()
	n.Shards.SetMaxMemory(n.Shards.Used())
	require.Equal(t, 2, n.Shards.MemoryLevel())
	n.Shards.SetNoEviction(true)
	require.False(t, n.Shards.EvictDelivered())
	n.Shards.SetNoEviction(false)
	require.True(t, n.Shards.EvictDelivered())
	require.Less(t, n.Shards.Jobs(), jobs)
	require.Equal(t, jobs-300, n.Shards.QueueLen([]byte("q")), "only delivered at-most-once jobs went")
	n.Shards.SetMaxMemory(1)
	require.False(t, n.Shards.EvictDelivered())
	require.Equal(t, jobs-300, n.Shards.Jobs())
	n.Shards.SetMaxMemory(0)
	require.Zero(t, n.Shards.MemoryLevel())
}
