package leader_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/config/rules"
	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// Two followers hold the elements that a new leader lacks. Only one of them sends each.
func TestLeaderGathersEachElementOnce(t *testing.T) {
	t.Parallel()
	const elements = 20
	c := nodetest.NewCluster(t, 4)
	c.Run(10 * time.Second)
	leader := c.Nodes[slices.IndexFunc(c.Nodes, func(m *nodetest.Node) bool { return m.Leader.Leads() })]
	push := &queueing.Push{Queue: []byte("list"), Side: model.Right, Retry: 300}
	push.Bodies = slices.Repeat([][]byte{make([]byte, nodetest.LargeBody)}, elements)
	_, _, err := leader.Queues.Push(push, &shards.AOFPos{})
	require.NoError(t, err)
	c.Run(5 * time.Second)

	spare := preferSpare(c, leader)
	leader.Stopped = true
	leader.Refuses = true
	c.Bytes = 0
	c.Run(20 * time.Second)
	require.True(t, spare.Leader.Leads())
	require.Equal(t, elements, spare.Shards.Jobs())
	require.Less(t, c.Bytes, elements*nodetest.LargeBody*11/10)
}

// preferSpare makes a node without jobs the successor of the leader, and returns it.
func preferSpare(c *nodetest.Cluster, leader *nodetest.Node) *nodetest.Node {
	spare := c.Nodes[slices.IndexFunc(c.Nodes, func(m *nodetest.Node) bool { return m.Shards.Jobs() == 0 })]
	for _, m := range c.Nodes {
		if m != spare && m != leader {
			m.AddAlone("ballast")
			m.Shards.SetMaxMemory(1) // so it is less fit to lead
		}
	}
	c.Run(time.Second)
	return spare
}

// The element has ended before its push is repeated at a leader that has never held it.
func TestNewLeaderKnowsPastElements(t *testing.T) {
	t.Parallel()
	for name, untilCrash := range map[string]time.Duration{"acknowledged": 0, "forgotten": time.Second} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := nodetest.NewCluster(t, 4)
			c.Run(10 * time.Second)
			push := func(m *nodetest.Node, triedAt unit.Millis) {
				p := &queueing.Push{Queue: []byte("q"), Side: model.Right, Retry: 300, Bodies: [][]byte{{1}}}
				p.Mark = &queueing.PushMark{TriedAt: triedAt}
				_, _, err := m.Queues.Push(p, &shards.AOFPos{})
				require.NoError(t, err)
			}
			leader := c.Nodes[slices.IndexFunc(c.Nodes, func(m *nodetest.Node) bool { return m.Leader.Leads() })]
			began := c.Now
			push(leader, 0)
			c.Run(time.Second)
			spare := preferSpare(c, leader)
			require.Equal(t, 1, leader.Poll(50*time.Millisecond, true))
			c.Run(untilCrash)
			leader.Stopped = true
			leader.Refuses = true
			c.Run(3 * time.Second)
			require.True(t, spare.Leader.Leads())
			push(spare, began)
			require.Zero(t, spare.Poll(time.Second, true))
		})
	}
}

func TestLeaderThatKeepsStallingResigns(t *testing.T) {
	t.Parallel()
	c, leader, followers := nodetest.ElectedCluster(t)
	for range 16 {
		leader.Stopped = !leader.Stopped
		c.Run(900 * time.Millisecond)
	}
	require.False(t, leader.Leader.Leads())
	require.True(t, followers[0].Leader.Leads() || followers[1].Leader.Leads())
}

const orderedJobs = 40

// stalledHandover returns a node that has resigned, and its successor. A full link keeps the jobs of an ORDERED queue from the successor.
func stalledHandover(t *testing.T) (c *nodetest.Cluster, old, next *nodetest.Node) {
	c = nodetest.NewCluster(t, 2)
	c.Run(8 * time.Second)
	old = c.Nodes[0]
	next = c.Nodes[1]
	if next.Leader.Leads() {
		old, next = next, old
	}
	options, err := rules.Parse([]string{"ORDERED"})
	require.NoError(t, err)
	require.NoError(t, old.Rules.Set(&rules.Setting{Pattern: "q", Options: options}, &shards.AOFPos{}))
	old.AddBacklog(orderedJobs, 1, 1, 300)
	next.Waiting = peers.BulkBacklog + 1
	old.Departure.SetLeaving(true)
	c.Run(500 * time.Millisecond)
	require.True(t, next.Leader.Leads())
	return c, old, next
}

// A new job would overtake those that the successor still lacks.
func TestLatePongsDoNotEndAHandover(t *testing.T) {
	t.Parallel()
	for i, name := range []string{"old leader", "successor"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, old, next := stalledHandover(t)
			slow := []*nodetest.Node{old, next}[i]
			slow.SlowSince = c.Now
			c.Run(1500 * time.Millisecond)
			slow.Waiting = 0
			c.Run(500 * time.Millisecond)
			require.NotZero(t, next.Leader.VacantSince(), "it serves with %d jobs", next.Shards.Jobs())

			slow.SlowSince = 0
			next.Waiting = 0
			c.Run(500 * time.Millisecond)
			require.Zero(t, next.Leader.VacantSince())
			require.Equal(t, orderedJobs, next.Shards.Jobs())
		})
	}
}

func TestSuccessorDoesNotWaitForAnAbsentNode(t *testing.T) {
	t.Parallel()
	c, old, next := stalledHandover(t)
	old.SlowSince = c.Now
	c.Run(4 * time.Second)
	require.Zero(t, next.Leader.VacantSince())
}

// No timer brings a dead job back to the leader, where clients look for it.
func TestFlushedLeaderGathersAgain(t *testing.T) {
	t.Parallel()
	c, leader, _ := nodetest.ElectedCluster(t)
	require.NoError(t, nodetest.Push(leader.Node, "q", 1, 1))
	c.Run(time.Second)
	buried, err := nodetest.BuryHere(leader.Node, &leader.Fetch("q", 1)[0], "why")
	require.NoError(t, err)
	require.True(t, buried)
	c.Run(time.Minute)

	require.NoError(t, leader.Flush(&shards.AOFPos{}))
	c.Run(time.Second)
	require.Zero(t, leader.Shards.Jobs(), "there is time to flush the other nodes")
	c.Run(6 * time.Second)
	require.Equal(t, 1, leader.Shards.Jobs())
}
