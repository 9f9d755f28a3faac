package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store"
)

// backlogCluster returns three nodes, of which the first has a backlog.
func backlogCluster(t *testing.T, jobs int, retry uint32) *testCluster {
	c := newTestCluster(t, 3)
	c.run(2 * time.Second)
	for range jobs {
		_, _, err := c.nodes[0].Add(&store.Spec{Queue: []byte("q"), Body: []byte("b"), Retry: retry, TTL: 3600, Repl: 3, Sync: 1}, false, &LogPos{})
		require.NoError(t, err)
	}
	c.run(10 * time.Second)
	return c
}

// queued returns the lengths of the queue at the nodes that run.
func (c *testCluster) queued() (sum int) {
	for _, m := range c.nodes {
		if !m.stopped {
			sum += m.QueueLen([]byte("q"))
		}
	}
	return sum
}

// requireTotal lets time pass, and checks the statistics of the cluster at the last node all the while.
func (c *testCluster) requireTotal(d time.Duration, jobs int) {
	for range d / (100 * time.Millisecond) {
		c.run(100 * time.Millisecond)
		total, _, _ := c.nodes[2].ClusterStats().Queue([]byte("q"))
		require.EqualValues(c.t, jobs, total.Queued)
	}
}

func TestBacklogOfKilledNodeIsTakenOver(t *testing.T) {
	t.Parallel()
	const jobs = 3 * takeoverMost
	c := backlogCluster(t, jobs, 300)
	c.other = 0
	c.nodes[0].stopped, c.nodes[0].refuses = true, true
	c.requireTotal(time.Second, jobs)
	require.Equal(t, jobs, c.queued())
	require.Less(t, c.other, jobs/20, "messages")
	c.requireTotal(10*time.Second, jobs)
}

// The node is back before its peers have noticed, but without its jobs. What it has said about them does not count any more.
func TestBacklogOfNodeThatRestartsEmptyIsTakenOver(t *testing.T) {
	t.Parallel()
	c := backlogCluster(t, 100, 300)
	m := c.nodes[0]
	m.start(m.ID(), 7)
	m.Node.SetPeers([]Peer{{ID: c.nodes[1].ID()}, {ID: c.nodes[2].ID()}})
	c.requireTotal(300*time.Millisecond, 100)
	total, _, _ := m.ClusterStats().Queue([]byte("q"))
	require.EqualValues(t, 100, total.Queued, "at the node that has just started")
	c.requireTotal(2*time.Second, 100)
	require.Equal(t, 100, c.queued())
	c.requireTotal(10*time.Second, 100)
}

func TestBacklogOfForgottenNodesIsTakenOver(t *testing.T) {
	t.Parallel()
	c := backlogCluster(t, 100, 300)
	c.nodes[0].stopped, c.nodes[1].stopped = true, true
	c.nodes[2].Node.SetPeers(nil)
	c.run(time.Second)
	require.Equal(t, 100, c.queued())
}

// The messages about a backlog do not grow with its length.
func TestIdleBacklogCostsFewMessages(t *testing.T) {
	t.Parallel()
	c := backlogCluster(t, 10_000, 1)
	c.other = 0
	c.run(10 * time.Second)
	require.Positive(t, c.other, "the patrol")
	require.Less(t, c.other, 10*1000)
	require.Equal(t, 10_000, c.nodes[0].QueueLen([]byte("q")))
}

// The first command after a freeze comes before the node has heard from its peers.
func TestFrozenNodeDeliversNothingThatWasTakenOver(t *testing.T) {
	t.Parallel()
	c := backlogCluster(t, 100, 300)
	m := c.nodes[0]
	m.stopped, m.refuses = true, true
	c.run(6 * time.Second)
	m.stopped, m.refuses = false, false
	got, err := m.Fetch([][]byte{[]byte("q")}, store.Taking{}, 1, &LogPos{}, func(*Job) bool { return true })
	require.NoError(t, err)
	require.Zero(t, got)
	for range 60 {
		c.run(100 * time.Millisecond)
		total, _, _ := m.ClusterStats().Queue([]byte("q"))
		require.EqualValues(t, 100, total.Queued)
	}
	require.Equal(t, 100, c.queued())
}
