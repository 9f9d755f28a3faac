package node

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store"
)

// A node sends new copies no faster than its limit, also if single jobs are larger than what it may send at a time.
func TestRepairRate(t *testing.T) {
	t.Parallel()
	const jobs, size, rate = 100, 100 << 10, 1 << 20
	c := newTestCluster(t, 4)
	for _, m := range c.nodes {
		m.SetRepair(time.Second, rate)
	}
	c.run(5 * time.Second)
	for i := range jobs {
		_, _, err := c.nodes[0].Add(&store.Spec{Queue: fmt.Append(nil, "q", i), Body: make([]byte, size), Retry: 300, TTL: 3600, Repl: 4, Sync: 1}, false, &LogPos{})
		require.NoError(t, err)
	}
	c.run(5 * time.Second)
	m := c.nodes[3] // it loses its jobs
	m.start(m.ID(), 9)
	m.Node.SetPeers([]Peer{{ID: c.nodes[0].ID()}, {ID: c.nodes[1].ID()}, {ID: c.nodes[2].ID()}})
	until := func(count int) int64 {
		for end := c.now + 60_000; m.Jobs() < count; c.run(50 * time.Millisecond) {
			require.Less(t, c.now, end)
		}
		return c.now
	}
	took := -until(1) + until(jobs)
	const sent = jobs * size / 3 // by each of the others, if they share the work
	require.Greater(t, took, int64((sent-20*size)*1000/rate), "milliseconds; the limit is checked after some jobs")
	require.Less(t, took, int64(10_000))
}

// A node returns without its jobs. It gets them back, also if the link to it is in trouble while the others ask.
func TestRepairOverABadLink(t *testing.T) {
	t.Parallel()
	for name, trouble := range map[string]func(c *testCluster, m *testNode){
		"congested": func(c *testCluster, m *testNode) {
			m.congested = true
			c.run(time.Second)
			m.congested = false
		},
		"reset": func(c *testCluster, m *testNode) {
			for range 20 {
				c.run(50 * time.Millisecond)
				c.wire = nil
			}
			m.resets++
		},
	} {
		c := newTestCluster(t, 2)
		c.run(5 * time.Second)
		n, m := c.nodes[0], c.nodes[1]
		_, _, err := n.Add(twoCopies(), false, &LogPos{})
		require.NoError(t, err)
		c.run(5 * time.Second)
		m.start(m.ID(), 9)
		m.Node.SetPeers([]Peer{{ID: n.ID()}})
		n.updateView()
		trouble(c, m)
		c.run(10 * time.Second)
		require.Equal(t, 1, m.Jobs(), name)
	}
}
