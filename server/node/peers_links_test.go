package node

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

const largeBody = 100 << 10

// Two followers hold the elements that a new leader lacks. Only one of them sends each.
func TestLeaderGathersEachElementOnce(t *testing.T) {
	t.Parallel()
	const elements = 20
	c := newTestCluster(t, 4)
	c.run(10 * time.Second)
	leader := c.nodes[slices.IndexFunc(c.nodes, func(m *testNode) bool { return m.Leads() })]
	push := &Push{Spec: store.Spec{Queue: []byte("list"), Side: store.Right, Retry: 300}}
	push.Bodies = slices.Repeat([][]byte{make([]byte, largeBody)}, elements)
	_, _, err := leader.Push(push, &LogPos{})
	require.NoError(t, err)
	c.run(5 * time.Second)

	spare := c.nodes[slices.IndexFunc(c.nodes, func(m *testNode) bool { return m.Jobs() == 0 })]
	for _, m := range c.nodes {
		if m != spare && m != leader {
			m.SetMaxMemory(1) // so it is less fit to lead
		}
	}
	c.run(time.Second)
	leader.stopped, leader.refuses, c.bytes = true, true, 0
	c.run(20 * time.Second)
	require.True(t, spare.Leads())
	require.Equal(t, elements, spare.Jobs())
	require.Less(t, c.bytes, elements*largeBody*11/10)
}

// A follower that has come during a pass may have delivered an element. So the leader queues nothing before it has asked that one, too.
func TestPassWithoutAFollowerClaimsNothing(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	c.run(10 * time.Second)
	leader := c.nodes[slices.IndexFunc(c.nodes, func(m *testNode) bool { return m.Leads() })]
	g := &leader.lead.gather
	for try := range gatherTries + 1 {
		g.pass = &pass{step: wire.AskAll, round: &Round{}, asked: store.SetOf(g.answering.At(0))}
		leader.nextRound(g.pass)
		require.Equal(t, try == gatherTries, g.pass != nil, "it does not begin again forever")
	}
	c.run(time.Second)
	require.False(t, leader.IsGathering())
	require.Zero(t, g.givenUp)
}

// Repair waits while the link to the only node that needs copies is busy.
func TestRepairWaitsForRoom(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 2)
	c.meet(1)
	_, _, err := c.nodes[0].Add(&store.Spec{Queue: []byte("q"), Body: []byte("b"), Retry: 300, TTL: 3600}, false, &LogPos{})
	require.NoError(t, err)
	c.nodes[1].unread = 1 << 20
	c.meet(2)
	require.Zero(t, c.nodes[1].Jobs())
	require.Equal(t, 1, c.nodes[0].Copies().TooFew)
	c.nodes[1].unread = 0
	c.run(time.Second)
	require.Equal(t, 1, c.nodes[1].Jobs())
}

// A node that has started empty asks for finished jobs until it has them. Requests that cross the answer cause no second one.
func TestFinishedJobsAreSentOnce(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 2)
	c.run(5 * time.Second)
	keeper, empty := c.nodes[0], c.nodes[1]
	attributes := &store.Attributes{Priority: DefaultPriority, Keep: 3600}
	spec := &store.Spec{Queue: []byte("q"), Body: make([]byte, largeBody), Retry: 300, TTL: 3600, Attributes: attributes}
	id, _, err := keeper.Add(spec, false, &LogPos{})
	require.NoError(t, err)
	c.run(time.Second)
	keeper.applyUnlogged(keeper.byHash(id.Hash()), func(s *store.Shard, now int64, fx *store.Effects) { s.Ack(now, &id, fx) })
	c.run(time.Second)

	empty.start(empty.ID(), 9)
	empty.Node.SetPeers([]Peer{{ID: keeper.ID()}})
	c.bytes = 0
	for range 5 {
		c.run(time.Second)
		keeper.peers.catchUp.keys.noteWanted(1)
	}
	require.Equal(t, 1, c.bytes/largeBody)
}
