package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// runHere runs a command for the node's copy of a job, and reports whether that has changed.
func (n *Node) runHere(op wire.Op, id *store.ID, logged *LogPos) (bool, error) {
	t, _ := n.Run(&wire.Order{Command: wire.Command{Op: op, Delay: -1}, TakeOver: true, Jobs: []wire.Target{{ID: *id}}}, nil, logged)
	return t.Sum > 0, t.Err
}

func (n *Node) buryHere(id *store.ID, reason string) (bool, error) {
	t, _ := n.Run(&wire.Order{Command: wire.Command{Op: wire.OpBury, Text: []byte(reason)}, TakeOver: true, Jobs: []wire.Target{{ID: *id}}}, nil, &LogPos{})
	return t.Sum > 0, t.Err
}

// A command that went to all nodes could meet its job twice, or be answered by a holder that has just heard of it from the owner.
func TestRoundThatAsksAllChangesNothing(t *testing.T) {
	const roundTrip = 100 * time.Millisecond
	c := newTestCluster(t, 4)
	owner := c.nodes[0]
	id := owner.add("q", 0)
	c.run(time.Second)
	require.Equal(t, []store.ID{id}, owner.fetch("q", 1))

	_, e := c.nodes[1].Run(&wire.Order{Command: wire.Command{Op: wire.OpNack, Delay: -1}, Jobs: []wire.Target{{ID: id}}}, func() {}, &LogPos{})
	e.jobs[0].next = store.Self // it has no idea where the job is
	require.False(t, e.Step(&LogPos{}))
	c.run(roundTrip)
	require.Zero(t, owner.QueueLen([]byte("q")))

	require.False(t, e.Step(&LogPos{}))
	c.run(roundTrip)
	require.True(t, e.Step(&LogPos{}))
	require.Equal(t, Tally{Sum: 1}, e.Tally)
	require.Equal(t, 1, owner.QueueLen([]byte("q")))
}

// A holder that is full would refuse to queue the job.
func TestHolderWithMemoryKicksADeadJob(t *testing.T) {
	for roomy := range 3 {
		c := newTestCluster(t, 3)
		id := c.nodes[0].add("q", 0)
		c.run(time.Second)
		_, err := c.nodes[0].buryHere(&id, "why")
		require.NoError(t, err)
		c.run(time.Second)
		c.nodes[(roomy+1)%3].SetMaxMemory(1)
		c.nodes[(roomy+2)%3].SetMaxMemory(1)

		_, e := c.nodes[0].Run(&wire.Order{Command: wire.Command{Op: wire.OpKick}, Jobs: []wire.Target{{ID: id}}}, func() {}, &LogPos{})
		for !e.Step(&LogPos{}) {
			c.run(100 * time.Millisecond)
		}
		require.Equal(t, Tally{Sum: 1}, e.Tally)
		require.Equal(t, 1, c.nodes[roomy].QueueLen([]byte("q")))
	}
}
