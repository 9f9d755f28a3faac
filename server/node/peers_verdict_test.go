package node_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cluster/quorum"
	"github.com/disqo/disqo/cluster/verdict"
	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store/model"
)

// separate breaks the links between a node and others.
func separate(m *nodetest.Node, others ...*nodetest.Node) {
	for _, o := range others {
		m.Cluster.Broken[[2]*nodetest.Node{m, o}] = m.Cluster.Now
		m.Cluster.Broken[[2]*nodetest.Node{o, m}] = m.Cluster.Now
	}
}

func addWithRetry(m *nodetest.Node, queue string, retry uint32) {
	_, _, err := m.Queues.Add(&model.Spec{Queue: []byte(queue), Retry: retry, TTL: 3600, Repl: 3, Sync: 1}, queueing.AwaitsCopies, &shards.AOFPos{})
	require.NoError(m.Cluster.T, err)
	m.Cluster.Run(500 * time.Millisecond)
}

func queued(queue string, nodes ...*nodetest.Node) (sum int) {
	for _, m := range nodes {
		sum += m.Shards.QueueLen([]byte(queue))
	}
	return sum
}

func TestOneBrokenLinkMovesNothing(t *testing.T) {
	t.Parallel()
	c, leader, followers := nodetest.ElectedCluster(t)
	addWithRetry(leader, "q", 2)
	separate(leader, followers[0])
	c.Run(2 * time.Minute)
	require.Equal(t, verdict.Alive, followers[0].Peers.State(leader.Self.ID()).Verdict)
	require.Zero(t, queued("q", followers...))
	require.False(t, followers[0].Leader.Leads())
	require.Contains(t, followers[0].Peers.Unready(), "cannot reach the leader")
	require.Empty(t, leader.Peers.Unready()+followers[1].Peers.Unready())
	clear(c.Broken)
	c.Run(time.Second)
	require.Empty(t, followers[0].Peers.Unready())
}

func TestSilentNodeLosesTheLeadFirstAndItsJobsByTheirRetry(t *testing.T) {
	t.Parallel()
	c, leader, followers := nodetest.ElectedCluster(t)
	c.Timeout = 15 * time.Second
	for _, retry := range []uint32{2, 6, 300} {
		addWithRetry(leader, "q", retry)
	}
	separate(leader, followers...)
	for moved, wait := range []time.Duration{3000, 1500, 4000, 8000} {
		c.Run(wait * time.Millisecond)
		require.Equal(t, moved, queued("q", followers...))
		require.Equal(t, moved > 0, followers[0].Leader.Leads() || followers[1].Leader.Leads())
		require.Equal(t, moved == 0 || moved == 3, leader.Leader.Leads())
		require.Empty(t, leader.Peers.Unready(), "it may be the last survivor")
	}
}

func TestMinorityStopsBeforeTheOthersTakeOver(t *testing.T) {
	t.Parallel()
	c, leader, followers := nodetest.ElectedCluster(t)
	for _, m := range c.Nodes {
		m.Peers.SetRule(quorum.Always)
		require.False(t, m.Peers.LacksMajority(), "switching it on interrupts nothing")
	}
	addWithRetry(leader, "q", 2)
	for _, lasts := range []int{25, 200} {
		separate(leader, followers...)
		for range lasts {
			c.Run(100 * time.Millisecond)
			require.LessOrEqual(t, queued("q", c.Nodes...), 1)
		}
		require.Equal(t, peers.NoMajority, leader.Peers.Unready())
		require.False(t, leader.Leader.Leads())
		clear(c.Broken)
		c.Run(4 * time.Second)
		require.Empty(t, leader.Peers.Unready())
		require.Equal(t, 1, queued("q", c.Nodes...))
	}
}
