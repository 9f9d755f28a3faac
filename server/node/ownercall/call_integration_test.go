//go:build integration

package ownercall_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/server/node/ownercall"
	"github.com/disqo/disqo/server/node/shards"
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

	_, call := c.Nodes[1].OwnerCalls.Run(&wire.Request{Op: wire.OpNack, Delay: -1, Jobs: []wire.Target{{ID: id}}}, func() {}, &shards.AOFPos{})
	call.ForgetHint() // it has no idea where the job is
	require.False(t, call.Step(&shards.AOFPos{}))
	c.Run(roundTrip)
	require.Zero(t, owner.Shards.QueueLen([]byte("q")))

	require.False(t, call.Step(&shards.AOFPos{}))
	c.Run(roundTrip)
	require.True(t, call.Step(&shards.AOFPos{}))
	require.Equal(t, ownercall.Tally{Sum: 1}, call.Tally)
	require.Equal(t, 1, owner.Shards.QueueLen([]byte("q")))
}
