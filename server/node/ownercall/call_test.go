package ownercall_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/server/node/ownercall"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A holder that is full is the last choice.
func TestHolderWithMemoryKicksADeadJob(t *testing.T) {
	for roomy := range 3 {
		c := nodetest.NewCluster(t, 3)
		id := c.Nodes[0].Add("q", 0)
		c.Run(time.Second)
		_, err := nodetest.BuryHere(c.Nodes[0].Node, &id, "why")
		require.NoError(t, err)
		c.Run(time.Second)
		c.Nodes[(roomy+1)%3].Shards.SetMaxMemory(1)
		c.Nodes[(roomy+2)%3].Shards.SetMaxMemory(1)

		_, call := c.Nodes[0].OwnerCalls.Run(&wire.Request{Op: wire.OpKick, Jobs: []wire.Target{{ID: id}}}, func() {}, &shards.AOFPos{})
		for !call.Step(&shards.AOFPos{}) {
			c.Run(100 * time.Millisecond)
		}
		require.Equal(t, ownercall.Tally{Sum: 1}, call.Tally)
		require.Equal(t, 1, c.Nodes[roomy].Shards.QueueLen([]byte("q")))
	}
}

func TestUnreachableJobDoesNotStopTheCommand(t *testing.T) {
	c := nodetest.NewCluster(t, 4)
	c.Run(5 * time.Second)
	owner := c.Nodes[0]
	single := nodetest.Add(t, owner.Node, &model.Spec{Queue: []byte("q"), Retry: 300, TTL: 3600, Repl: 1, Sync: 1})
	copied := owner.Add("q", 0)
	c.Run(time.Second)
	require.Len(t, owner.Fetch("q", 2), 2)
	c.Run(time.Second)
	owner.Stopped = true
	owner.Cut = true
	stranger := c.Nodes[slices.IndexFunc(c.Nodes, func(n *nodetest.Node) bool { return n.Shards.Sum((*store.Shard).Jobs) == 0 })]

	nack := &wire.Request{Op: wire.OpNack, Delay: -1, Jobs: []wire.Target{{ID: single}, {ID: copied}}}
	_, call := stranger.OwnerCalls.Run(nack, func() {}, &shards.AOFPos{})
	for !call.Step(&shards.AOFPos{}) {
		c.Run(100 * time.Millisecond)
	}
	require.Equal(t, ownercall.Tally{Sum: 1, Unknown: []jobid.ID{single}, Err: ownercall.ErrOwnerSilent}, call.Tally)
}

func TestNodeWithoutACopyReturnsHeldJobs(t *testing.T) {
	c := nodetest.NewCluster(t, 2)
	c.Run(5 * time.Second)
	owner := c.Nodes[0]
	var held []wire.Target
	for range 2 {
		id := nodetest.Add(t, owner.Node, &model.Spec{Queue: []byte("q"), Retry: 300, TTL: 3600, Repl: 1, Sync: 1})
		held = append(held, wire.Target{ID: id})
	}
	require.Len(t, owner.Fetch("q", 2), 2)
	owner.OwnerCalls.Run(&wire.Request{Op: wire.OpNack, Delay: 60, Jobs: held[:1]}, nil, &shards.AOFPos{})

	c.Nodes[1].OwnerCalls.ReturnCrashed(held, "worker")
	c.Run(time.Second)
	require.Equal(t, []jobid.ID{held[1].ID}, owner.Fetch("q", 1))
	require.Zero(t, owner.Shards.QueueLen([]byte("q")), "the other job keeps its delay")
}

func TestWorkingDoesNotDenyTheJobOfASilentNode(t *testing.T) {
	c := nodetest.NewCluster(t, 2)
	c.Run(5 * time.Second)
	n := c.Nodes[0]
	owner := c.Nodes[1]
	request := &wire.Request{Op: wire.OpWorking, Jobs: []wire.Target{{ID: owner.AddAlone("q")}}}
	working := func(meanwhile func()) error {
		_, call := n.OwnerCalls.Run(request, func() {}, &shards.AOFPos{})
		for !call.Step(&shards.AOFPos{}) {
			meanwhile()
			c.Run(100 * time.Millisecond)
		}
		return call.Err
	}
	owner.Stopped = true
	owner.Cut = true
	require.Equal(t, ownercall.ErrOwnerSilent, working(func() {}))
	c.Run(2 * c.Timeout)
	require.Equal(t, ownercall.ErrOwnerSilent, working(func() {}), "a node that is gone may return")

	owner.Stopped = false
	owner.Cut = false
	c.Run(c.Timeout)
	owner.Stopped = true
	owner.Cut = true
	began := c.Now
	require.Equal(t, model.ErrNoJob, working(func() { n.SetPeers(nil) }))
	require.Less(t, c.Now-began, unit.Millis(500), "a forgotten node is not awaited")
}
