package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/stats"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// requireStats checks what each node says about a queue. The counts of jobs that came and left are not compared.
func (c *testCluster) requireStats(queue string, want stats.Queue) {
	c.t.Helper()
	nodes := 0
	for _, m := range c.nodes {
		if !m.stopped {
			nodes++
		}
	}
	for i, m := range c.nodes {
		if m.stopped {
			continue
		}
		got, n, ok := m.stats.Queue([]byte(queue))
		got.Oldest, got.In, got.Out, got.InRate, got.OutRate = 0, 0, 0, 0, 0
		require.Equal(c.t, want, got, "node %d", i)
		if ok {
			require.Equal(c.t, nodes, n, "node %d", i)
		}
	}
}

// ownStat returns what a node itself has of a queue.
func (m *testNode) ownStat(queue string) store.QueueStat {
	st, _ := statsNode{m.Node}.OneQueue([]byte(queue))
	return st
}

// All nodes know the totals. A job with copies counts once, in whatever state it is.
func TestStatsOfCluster(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 5)
	a, b := c.nodes[0], c.nodes[1]
	c.run(5 * time.Second)
	for range 10 {
		a.add("q", 0)
		b.add("q", 0)
	}
	for range 3 {
		c.nodes[2].add("q", 3600)
	}
	c.run(time.Second)
	ids := a.fetch("q", 9)
	for _, id := range ids[:7] {
		ok, err := a.buryHere(&id, "no")
		require.True(t, ok)
		require.NoError(t, err)
	}
	c.run(4 * time.Second)
	c.requireStats("q", stats.Queue{Queued: 11, Active: 2, Delayed: 3, Dead: 7})
	ticket, err := b.Block([][]byte{[]byte("other")}, store.Taking{}, consumer{})
	require.NoError(t, err)
	c.run(4 * time.Second)
	c.requireStats("other", stats.Queue{Consumers: 1})

	a.stopped = true // its queued jobs are at no living node until their retry time, but dead jobs have other holders
	c.run(10 * time.Second)
	c.requireStats("q", stats.Queue{Queued: 10, Delayed: 3, Dead: 7})
	a.stopped = false
	c.run(10 * time.Second)
	c.requireStats("q", stats.Queue{Queued: 11, Active: 2, Delayed: 3, Dead: 7})

	b.Unblock(ticket)
	for _, m := range c.nodes {
		require.NoError(t, m.Flush(&LogPos{}))
	}
	c.run(10 * time.Minute)
	for _, m := range c.nodes {
		_, _, ok := m.stats.Queue([]byte("q"))
		require.False(t, ok)
		all, _ := m.stats.Queues()
		require.Empty(t, all)
	}
}

// A node has lost its jobs in a restart, and the others still name it as a holder. It gets its copies again, and each
// dead job is counted once.
func TestStatsAfterRestart(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	c.run(5 * time.Second)
	for range 20 {
		id := c.nodes[0].add("q", 0)
		c.run(time.Second)
		ok, err := c.nodes[0].buryHere(&id, "")
		require.True(t, ok)
		require.NoError(t, err)
	}
	c.run(4 * time.Second)
	c.requireStats("q", stats.Queue{Dead: 20})
	m := c.nodes[1]
	m.start(m.ID(), 7)
	m.Node.SetPeers([]Peer{{ID: c.nodes[0].ID()}, {ID: c.nodes[2].ID()}})
	c.run(20 * time.Second)
	require.Equal(t, 20, m.Jobs())
	c.requireStats("q", stats.Queue{Dead: 20})
}

// Rates count each job once, also if another node takes it to a consumer. Unchanged statistics are sent rarely.
func TestStatsOfMovedJobs(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	c.run(5 * time.Second)
	for range 10 {
		for range 5 {
			c.nodes[0].add("q", 0)
		}
		ticket, err := c.nodes[1].Block([][]byte{[]byte("q")}, store.Taking{}, consumer{}) // gets one, and some for later
		require.NoError(t, err)
		c.run(time.Second)
		c.nodes[1].Unblock(ticket)
		for _, m := range c.nodes {
			_, err = m.Fetch([][]byte{[]byte("q")}, store.Taking{}, 100, &LogPos{}, func(*Job) bool { return true })
			require.NoError(t, err)
		}
	}
	for _, m := range c.nodes {
		q, _, _ := m.stats.Queue([]byte("q"))
		require.EqualValues(t, 5, q.InRate)
		require.InDelta(t, 5, q.OutRate, 1)
	}
	c.run(5 * time.Second)
	require.NotZero(t, c.nodes[1].ownStat("q").Leased)
	for _, m := range c.nodes {
		q, _, _ := m.stats.Queue([]byte("q"))
		require.Equal(t, stats.Queue{Active: 50, In: 50, Out: 50}, q)
	}
	before := c.sent
	c.run(30 * time.Second)
	require.LessOrEqual(t, c.sent-before, 3*3*3)
}

// A job is deleted from the queue of the node that took it, and the node that gave it is gone. No count is negative.
func TestStatsOfADeletedImport(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	c.run(5 * time.Second)
	id := c.nodes[0].add("q", 0)
	c.run(time.Second)
	_, err := c.nodes[1].Fetch([][]byte{[]byte("q")}, store.Taking{}, 1, &LogPos{}, func(*Job) bool { return true })
	require.NoError(t, err)
	c.run(2 * time.Second)
	require.EqualValues(t, 1, c.nodes[1].ownStat("q").Counts.Jobs[ClassQueued])
	c.nodes[0].stopped = true
	_, err = c.nodes[1].Delete(&id, &LogPos{})
	require.NoError(t, err)
	c.run(40 * time.Second)
	q, _, _ := c.nodes[1].stats.Queue([]byte("q"))
	require.Zero(t, q)
	all, _ := c.nodes[1].stats.Queues()
	require.Zero(t, all["q"])
}

func TestMalformedStats(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 2)
	c.nodes[0].receive(nodeID(c.nodes[1].ID()), 1, byte(wire.KindStats), []byte{10, 2, 'q'})
	invalid, _ := c.nodes[0].BadMessages()
	require.EqualValues(t, 1, invalid)
}
