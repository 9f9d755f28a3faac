package ownercall_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/server/node/ownercall"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

func TestNoHolderSaysDeadAfterAKick(t *testing.T) {
	for name, kick := range map[string]func(*nodetest.Node, jobid.ID) *ownercall.Call{
		"KICK": func(n *nodetest.Node, _ jobid.ID) *ownercall.Call {
			_, err := n.Queues.Kick([]byte("q"), 1, func() {}, &shards.AOFPos{})
			require.NoError(t, err)
			return n.OwnerCalls.Barrier(func() {})
		},
		"KICKJOB": func(n *nodetest.Node, id jobid.ID) *ownercall.Call {
			_, call := n.OwnerCalls.Run(&wire.Request{Op: wire.OpKick, Jobs: []wire.Target{{ID: id}}}, func() {}, &shards.AOFPos{})
			return call
		},
	} {
		for at := range 3 {
			c := nodetest.NewCluster(t, 3)
			id := c.Nodes[0].Add("q", 0)
			c.Run(time.Second)
			_, err := nodetest.BuryHere(c.Nodes[0].Node, &id, "why")
			require.NoError(t, err)
			c.Run(time.Second)

			call := kick(c.Nodes[at], id)
			for !call.Step(&shards.AOFPos{}) {
				c.Run(100 * time.Millisecond)
			}
			for _, n := range c.Nodes {
				require.True(t, n.Shards.Get(&id, func(j *model.Job) { require.NotEqual(t, model.Dead, j.State, "%s at node %d", name, at) }))
			}
		}
	}
}

func TestBarrierWaitsOnlyBrieflyForASilentNode(t *testing.T) {
	for _, silent := range []bool{false, true} {
		c := nodetest.NewCluster(t, 3)
		c.Run(5 * time.Second)
		call := c.Nodes[0].OwnerCalls.Barrier(func() {})
		require.False(t, call.Step(&shards.AOFPos{}))
		if silent {
			c.Wire = nil
		}
		c.Run(100 * time.Millisecond)
		require.Equal(t, !silent, call.Step(&shards.AOFPos{}))
		c.Run(200 * time.Millisecond)
		require.True(t, call.Step(&shards.AOFPos{}))
		require.NoError(t, call.Err)
	}
}

func TestLongKickLetsTheHoldersCatchUp(t *testing.T) {
	const jobs = 1100
	name := []byte("q")
	for _, asTube := range []bool{false, true} {
		n := nodetest.NewCluster(t, 1).Nodes[0]
		for range jobs {
			id := n.AddAlone("q")
			_, err := nodetest.BuryHere(n.Node, &id, "why")
			require.NoError(t, err)
		}
		var waitsAt []int
		await := func() { waitsAt = append(waitsAt, n.Shards.QueueLen(name)) }
		var kicked int
		var err error
		if asTube {
			kicked, err = n.Queues.ChangeFirst(name, model.Dead, jobs, wire.OpKick, await, &shards.AOFPos{})
		} else {
			kicked, err = n.Queues.Kick(name, jobs, await, &shards.AOFPos{})
		}
		require.NoError(t, err)
		require.Equal(t, jobs, kicked)
		require.Equal(t, []int{1024}, waitsAt)
	}
}

// Jobs that different nodes add in the same millisecond have equal creation times. A batch may end between them.
func TestKickTakesAllJobsOfTheSameAge(t *testing.T) {
	t.Parallel()
	c, n, _ := nodetest.ElectedCluster(t)
	var ids []jobid.ID
	for range shards.FetchBatch {
		for _, producer := range c.Nodes {
			ids = append(ids, producer.Add("q", 0))
		}
	}
	c.Run(time.Second)
	for i := range ids {
		_, err := nodetest.BuryHere(c.Nodes[i%len(c.Nodes)].Node, &ids[i], "why")
		require.NoError(t, err)
	}
	c.Run(time.Second)
	kicked, err := n.Queues.Kick([]byte("q"), len(ids), func() {}, &shards.AOFPos{})
	require.NoError(t, err)
	require.Equal(t, len(ids), kicked)
}
