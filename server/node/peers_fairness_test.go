package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store"
)

// backlogs returns a cluster whose first node has 10 old jobs of "q". The second one has 100 younger ones.
func backlogs(t *testing.T, size int) *testCluster {
	c := newTestCluster(t, size)
	for i, jobs := range []int{10, 100} {
		c.run(3 * time.Second)
		for range jobs {
			c.nodes[i].add("q", 0)
		}
	}
	return c
}

// consume lets a consumer at the second node take a job every 100 ms for two seconds. It returns how many jobs the first
// node has left.
func (c *testCluster) consume(take func(m *testNode)) int {
	for range 20 {
		take(c.nodes[1])
		c.run(100 * time.Millisecond)
	}
	return c.nodes[0].QueueLen([]byte("q"))
}

func fetchOne(m *testNode) { m.fetch("q", 1) }

func TestOlderJobsComeForFetches(t *testing.T) {
	t.Parallel()
	c := backlogs(t, 3)
	require.Zero(t, c.consume(fetchOne))
}

func TestOlderJobsComeForMoves(t *testing.T) {
	t.Parallel()
	require.Zero(t, backlogs(t, 3).consume(func(m *testNode) {
		moved, err := m.Move(&store.Move{From: []byte("q"), Side: store.Right, To: []byte("p"), ToSide: store.Left}, func(*store.Job) {}, &LogPos{})
		require.NoError(t, err)
		require.True(t, moved)
	}))
}

func TestOlderJobsWaitForRoomInTheLink(t *testing.T) {
	t.Parallel()
	c := backlogs(t, 3)
	c.nodes[1].waiting = earlierOutbox
	require.Equal(t, 10, c.consume(fetchOne))
	c.nodes[1].waiting = 0
	require.Zero(t, c.consume(fetchOne))
}
