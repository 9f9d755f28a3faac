package publish_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/store/wire"
)

// Released nodes send and read these bytes.
func TestPinnedMessages(t *testing.T) {
	t.Parallel()
	const (
		zero  = "\x00\x00\x00\x00\x00\x00\x00\x00"
		seven = "\x07\x00\x00\x00\x00\x00\x00\x00"
	)
	c := nodetest.NewCluster(t, 2)
	sender := c.Nodes[0]
	messages := c.Nodes[1].Record(wire.KindPublish)
	counts := c.Nodes[1].Record(wire.KindSubscribers)
	sender.Peers.Bus.EachSubscription = func(begin func(), yield func(pattern bool, name string, clients int) bool) {
		begin()
		for _, name := range []string{"news", "n*"} {
			yield(name == "n*", name, 7)
		}
	}
	sender.Publisher.Upkeep()
	sender.Publisher.Publish([]byte("news"), []byte("text"))
	sender.Receive(c.Nodes[1].Self.NodeID(), 1, byte(wire.KindSubscribers), []byte("\x03"+seven))
	c.Run(time.Second)
	require.Equal(t, []string{"\x04newstext"}, *messages)
	require.Equal(t, []string{"\x00" + zero, "\x01" + seven + "news", "\x02" + seven + "n*", "\x04" + seven}, *counts)
}
