package errand_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/errand"
	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// A command that went to all nodes could meet its job twice, or be answered by a holder that has just heard of it from the owner.
func TestRoundThatAsksAllChangesNothing(t *testing.T) {
	const roundTrip = 100 * time.Millisecond
	c := nodetest.NewCluster(t, 4)
	owner := c.Nodes[0]
	id := owner.Add("q", 0)
	c.Run(time.Second)
	require.Equal(t, []jobid.ID{id}, owner.Fetch("q", 1))

	_, e := c.Nodes[1].Errands.Run(&wire.Order{Command: wire.Command{Op: wire.OpNack, Delay: -1}, Jobs: []wire.Target{{ID: id}}}, func() {}, &shards.AOFPos{})
	e.ForgetHint() // it has no idea where the job is
	require.False(t, e.Step(&shards.AOFPos{}))
	c.Run(roundTrip)
	require.Zero(t, owner.Shards.QueueLen([]byte("q")))

	require.False(t, e.Step(&shards.AOFPos{}))
	c.Run(roundTrip)
	require.True(t, e.Step(&shards.AOFPos{}))
	require.Equal(t, errand.Tally{Sum: 1}, e.Tally)
	require.Equal(t, 1, owner.Shards.QueueLen([]byte("q")))
}

// A holder that is full would refuse to queue the job.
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

		_, e := c.Nodes[0].Errands.Run(&wire.Order{Command: wire.Command{Op: wire.OpKick}, Jobs: []wire.Target{{ID: id}}}, func() {}, &shards.AOFPos{})
		for !e.Step(&shards.AOFPos{}) {
			c.Run(100 * time.Millisecond)
		}
		require.Equal(t, errand.Tally{Sum: 1}, e.Tally)
		require.Equal(t, 1, c.Nodes[roomy].Shards.QueueLen([]byte("q")))
	}
}

func TestUnreachableJobDoesNotStopTheCommand(t *testing.T) {
	c := nodetest.NewCluster(t, 4)
	c.Run(5 * time.Second)
	owner := c.Nodes[0]
	single := nodetest.Add(t, owner.Node, &store.Spec{Queue: []byte("q"), Retry: 300, TTL: 3600, Repl: 1, Sync: 1})
	copied := owner.Add("q", 0)
	c.Run(time.Second)
	require.Len(t, owner.Fetch("q", 2), 2)
	c.Run(time.Second)
	owner.Stopped, owner.Cut = true, true
	stranger := c.Nodes[slices.IndexFunc(c.Nodes, func(n *nodetest.Node) bool { return n.Shards.Sum((*store.Shard).Jobs) == 0 })]

	nack := &wire.Order{Command: wire.Command{Op: wire.OpNack, Delay: -1}, Jobs: []wire.Target{{ID: single}, {ID: copied}}}
	_, e := stranger.Errands.Run(nack, func() {}, &shards.AOFPos{})
	for !e.Step(&shards.AOFPos{}) {
		c.Run(100 * time.Millisecond)
	}
	require.Equal(t, errand.Tally{Sum: 1, Unknown: 1, Err: errand.ErrOwnerSilent}, e.Tally)
}

func TestNodeWithoutACopyReturnsHeldJobs(t *testing.T) {
	c := nodetest.NewCluster(t, 2)
	c.Run(5 * time.Second)
	owner := c.Nodes[0]
	var held []wire.Target
	for range 2 {
		id := nodetest.Add(t, owner.Node, &store.Spec{Queue: []byte("q"), Retry: 300, TTL: 3600, Repl: 1, Sync: 1})
		held = append(held, wire.Target{ID: id})
	}
	require.Len(t, owner.Fetch("q", 2), 2)
	owner.Errands.Run(&wire.Order{Command: wire.Command{Op: wire.OpNack, Delay: 60}, Jobs: held[:1]}, nil, &shards.AOFPos{})

	c.Nodes[1].Errands.ReturnCrashed(held, "worker")
	c.Run(time.Second)
	require.Equal(t, []jobid.ID{held[1].ID}, owner.Fetch("q", 1))
	require.Zero(t, owner.Shards.QueueLen([]byte("q")), "the other job keeps its delay")
}
