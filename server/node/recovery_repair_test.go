package node_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// A node sends new copies no faster than its limit, also if single jobs are larger than what it may send at a time.
func TestRepairRate(t *testing.T) {
	t.Parallel()
	const jobs, size, rate = 100, 100 << 10, 1 << 20
	c := nodetest.NewCluster(t, 4)
	for _, m := range c.Nodes {
		m.Recovery.SetRepair(time.Second, rate)
	}
	c.Run(5 * time.Second)
	for i := range jobs {
		_, _, err := c.Nodes[0].Queues.Add(&model.Spec{Queue: fmt.Append(nil, "q", i), Body: make([]byte, size), Retry: 300, TTL: 3600, Repl: 4, Sync: 1}, queueing.AwaitsCopies, &shards.AOFPos{})
		require.NoError(t, err)
	}
	c.Run(5 * time.Second)
	m := c.Nodes[3] // it loses its jobs
	m.Start(m.Self.ID(), 9)
	m.SetPeers([]peers.Peer{{ID: c.Nodes[0].Self.ID()}, {ID: c.Nodes[1].Self.ID()}, {ID: c.Nodes[2].Self.ID()}})
	until := func(count int) unit.Millis {
		for end := c.Now + 60_000; m.Shards.Jobs() < count; c.Run(50 * time.Millisecond) {
			require.Less(t, c.Now, end)
		}
		return c.Now
	}
	took := -until(1) + until(jobs)
	const sent = jobs * size / 3 // by each of the others, if they share the work
	require.Greater(t, took, unit.Millis((sent-20*size)*1000/rate), "milliseconds; the limit is checked after some jobs")
	require.Less(t, took, unit.Millis(10_000))
}

// A node returns without its jobs. It gets them back, also if the link to it is in trouble while the others ask.
func TestRepairOverABadLink(t *testing.T) {
	t.Parallel()
	for name, trouble := range map[string]func(c *nodetest.Cluster, m *nodetest.Node){
		"congested": func(c *nodetest.Cluster, m *nodetest.Node) {
			m.Congested = true
			c.Run(time.Second)
			m.Congested = false
		},
		"reset": func(c *nodetest.Cluster, m *nodetest.Node) {
			for range 20 {
				c.Run(50 * time.Millisecond)
				c.Wire = nil
			}
			m.Resets++
		},
	} {
		c := nodetest.NewCluster(t, 2)
		c.Run(5 * time.Second)
		n := c.Nodes[0]
		m := c.Nodes[1]
		_, _, err := n.Queues.Add(nodetest.TwoCopies(), queueing.AwaitsCopies, &shards.AOFPos{})
		require.NoError(t, err)
		c.Run(5 * time.Second)
		m.Start(m.Self.ID(), 9)
		m.SetPeers([]peers.Peer{{ID: n.Self.ID()}})
		n.UpdateView()
		trouble(c, m)
		c.Run(10 * time.Second)
		require.Equal(t, 1, m.Shards.Jobs(), name)
	}
}

// One of three nodes is frozen or killed while jobs are added. It has all copies five seconds after it is back, wherever the jobs
// are in their back-off by then.
func TestReturningNodeGetsItsCopiesSoon(t *testing.T) {
	t.Parallel()
	const step = 50 * time.Millisecond
	for _, killed := range []bool{false, true} {
		for away := 200 * time.Millisecond; away < 12*time.Second; away += away / 4 {
			c := nodetest.NewCluster(t, 3)
			c.Run(5 * time.Second)
			addFor := func(d time.Duration) {
				for ; d > 0; d -= step {
					c.Nodes[0].Add("q", 0)
					c.Nodes[1].Add("q", 0)
					c.Run(step)
				}
			}
			addFor(4 * step)
			m := c.Nodes[2]
			m.Stopped = true
			m.Refuses = killed
			addFor(away)
			m.Stopped = false
			m.Refuses = false
			m.Resets++
			if killed {
				m.Start(m.Self.ID(), 9)
				m.SetPeers([]peers.Peer{{ID: c.Nodes[0].Self.ID()}, {ID: c.Nodes[1].Self.ID()}})
			}
			addFor(time.Second)
			c.Run(4 * time.Second)
			require.Equal(t, c.Nodes[0].Shards.Jobs(), m.Shards.Jobs(), "away for %s, killed: %t", away, killed)
		}
	}
}

// The check after a new link copies nothing, so it need not keep the slow pace of the copies, unless that link is busy.
func TestCheckOfCopiesIsFastOnIdleLinks(t *testing.T) {
	t.Parallel()
	c := nodetest.NewCluster(t, 2)
	c.Run(5 * time.Second)
	owner := c.Nodes[0]
	owner.AddBacklog(50_000, 1, 2, 300)
	check := func() unit.Millis {
		began := c.Now
		c.Nodes[1].Resets++
		c.Run(200 * time.Millisecond)
		c.RunUntil(func() bool { return len(owner.Recovery.Unfinished()) == 0 })
		return c.Now - began
	}
	require.Less(t, check(), unit.Millis(500))
	c.Nodes[1].Unread = 1 << 20
	require.Greater(t, check(), unit.Millis(1000))
}
