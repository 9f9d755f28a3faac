package node

import (
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// addAlone adds a job of which no other node gets a copy.
func (m *testNode) addAlone(queue string) store.ID {
	id, _, err := m.Add(&store.Spec{Queue: []byte(queue), Body: []byte("b"), Retry: 300, TTL: 86400, Repl: 1, Sync: 1}, false, &LogPos{})
	require.NoError(m.c.t, err)
	return id
}

// find begins a lookup. The result gets one element when that has ended.
func (m *testNode) find(id store.ID) *[][]string {
	var results [][]string
	require.NoError(m.c.t, m.WhenFound(&id, func(queues []string) error {
		results = append(results, queues)
		return nil
	}))
	return &results
}

// sameHash returns another name with the hash of a queue.
func sameHash(queue string) string {
	for i := 0; ; i++ {
		if name := "mail:" + strconv.Itoa(i); store.Hash16([]byte(name)) == store.Hash16([]byte(queue)) {
			return name
		}
	}
}

func TestLookup(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	n, holder := c.nodes[0], c.nodes[2]
	n.addAlone(sameHash("billing"))
	id := holder.addAlone("billing")
	unknown := id
	unknown[5]++
	found, notFound := n.find(id), n.find(unknown)
	c.run(2 * time.Second)
	require.Equal(t, [][]string{{"billing"}}, *found)
	require.Equal(t, [][]string{nil}, *notFound)
	require.Empty(t, n.lookups.byID)

	holder.stopped = true
	found = n.find(id)
	c.run(time.Minute)
	require.Empty(t, *found, "the silence of a node is no answer")
	holder.stopped = false
	c.run(500 * time.Millisecond)
	require.Equal(t, [][]string{{"billing"}}, *found)
}

// Each node may be asked at a moment when it does not have a job that changes its node.
func TestLookupAsksTwice(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 2)
	n, peer := c.nodes[0], c.nodes[1]
	id := peer.addAlone("q")
	l, err := n.lookUp(&id, false)
	require.NoError(t, err)
	c.wire = nil
	number := n.peers.senders.Load().All[nodeID(peer.ID())].number
	for range 2 { // a repeated answer does not count for the next round
		n.receiveFound(number, &wire.Found{ID: id, Round: 1})
	}
	require.True(t, n.foundSoFar(l).Open)
	c.run(time.Second)
	require.Equal(t, Found{Queues: []string{"q"}}, n.foundSoFar(l))
}

func TestFailedActionOfLookupRunsAgain(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 2)
	id, calls := c.nodes[1].addAlone("q"), 0
	require.NoError(t, c.nodes[0].WhenFound(&id, func([]string) error {
		if calls++; calls < 3 {
			return errors.New("no space")
		}
		return nil
	}))
	c.run(5 * time.Second)
	require.Equal(t, 3, calls)
	require.Empty(t, c.nodes[0].lookups.byID)
	require.Zero(t, c.nodes[0].lookups.deferred)
}

func TestLookupsAreBounded(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	n := c.nodes[0]
	id, other := c.nodes[1].addAlone("q"), c.nodes[2].addAlone("q")
	c.nodes[1].stopped = true
	for range deferredMax {
		n.find(id)
	}
	require.ErrorIs(t, n.WhenFound(&id, nil), ErrTooManyLookups)
	l, err := n.lookUp(&other, false)
	require.NoError(t, err)
	c.run(time.Second)
	require.Equal(t, Found{Queues: []string{"q"}}, n.foundSoFar(l), "jobs of nodes that are up are still found")
	c.now += deferLasts
	c.run(time.Second)
	require.Empty(t, n.lookups.byID)
	require.Zero(t, n.lookups.deferred)
}
