package node

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/wire"
)

// A message goes once to each linked node.
func TestPublish(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	got := make([][]string, len(c.nodes))
	for i, m := range c.nodes {
		m.peers.bus.Published = func(channel, message []byte) { got[i] = append(got[i], string(channel)+": "+string(message)) }
	}
	c.nodes[2].stopped = true
	c.nodes[0].Publish([]byte("news"), []byte("one"))
	c.nodes[0].Publish(nil, nil)
	c.nodes[0].Publish([]byte("news"), []byte("two"))
	c.run(time.Second)
	require.Equal(t, [][]string{nil, {"news: one", ": ", "news: two"}, nil}, got)

	c.nodes[1].waiting = publishBacklog
	c.nodes[0].Publish([]byte("news"), []byte("three"))
	c.run(time.Second)
	require.Len(t, got[1], 3, "jobs must have space in the outbox")
	require.Equal(t, int64(1), c.nodes[0].Unpublished())
}

func TestMalformedPublish(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 2)
	for i, payload := range [][]byte{nil, {1}, {0x80}, {5, 'a', 'b'}, slices.Repeat([]byte{0xff}, 11)} {
		c.nodes[0].receive(nodeID(c.nodes[1].ID()), 1, byte(wire.KindPublish), payload)
		invalid, _ := c.nodes[0].BadMessages()
		require.Equal(t, int64(i+1), invalid)
	}
}

// A peer hears of all subscribers over a new link, and then of each change.
func TestSubscribersElsewhere(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 2)
	a, b, news := c.nodes[0], c.nodes[1], []byte("news")
	a.peers.bus.EachSubscription = func(begin func(), yield func(bool, string, int) bool) {
		begin()
		yield(false, "news", 2)
	}
	c.run(time.Second)
	require.Equal(t, 2, b.SubscribersElsewhere(news))
	a.TellSubscribers(true, "n*", 3)
	a.TellSubscribers(false, "news", 0)
	c.run(time.Second)
	require.Equal(t, 3, b.SubscribersElsewhere(news))
	require.Zero(t, b.SubscribersElsewhere([]byte("other")))
	b.resets++
	c.run(time.Second)
	require.Equal(t, 2, b.SubscribersElsewhere(news))

	b.receive(nodeID(a.ID()), 1, byte(wire.KindSubscribers), make([]byte, countHead-1))
	invalid, _ := b.BadMessages()
	require.Equal(t, int64(1), invalid)
}
