package node_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/consumers"
	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

// After lost messages, a job backs off at the connection's node and is leased at another one. Both own it.
func TestLeaseAtASecondOwnerEndsWithItsConnection(t *testing.T) {
	for _, end := range []consumers.End{consumers.Crashed, consumers.Excused} {
		c := nodetest.NewCluster(t, 3)
		c.Run(5 * time.Second)
		leasing := c.Nodes[0]
		connected := c.Nodes[1]
		id := leasing.Add("q", 0)
		c.Run(time.Second)

		name := connected.Consumers.Open()
		token := int64(0)
		held := model.FetchOptions{Token: true, Tie: &wire.Tie{Consumer: name}}
		_, err := leasing.Queues.Fetch([][]byte{[]byte("q")}, held, 1, &shards.AOFPos{}, func(j *model.Job) bool {
			token = j.Token
			return true
		})
		require.NoError(t, err)
		c.Run(time.Second)

		nack := &wire.Request{Op: wire.OpNack, Delay: 200, TakeOver: true, Jobs: []wire.Target{{ID: id}}}
		tally, _ := connected.OwnerCalls.Run(nack, nil, &shards.AOFPos{})
		require.Equal(t, 1, tally.Sum)
		c.Wire = nil
		c.Run(3 * time.Second)
		require.True(t, leasing.Shards.HasDelivery(&id, token))

		connected.Consumers.Close(name, end, "worker")
		c.Run(2 * time.Second)
		from, _ := connected.Peers.Index.Number(peers.ParseID(leasing.Self.ID()))
		listed := wire.LeaseCheck{{ID: id, Token: token, Tie: *held.Tie}}
		require.NoError(t, connected.Consumers.Receive(from, listed.Append(nil)))
		c.Run(time.Second)
		require.False(t, leasing.Shards.HasDelivery(&id, token))
	}
}
