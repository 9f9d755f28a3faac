package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMeetOfTwo(t *testing.T) {
	t.Parallel()
	a := startNode(t, nil)
	b := startNode(t, nil)
	require.Empty(t, a.Members()[0].Host, "the node does not know its address yet")
	require.True(t, a.Members()[0].Self)
	a.meet(b)
	eventually(t, "both see each other", func() bool { return meshed([]*testNode{a, b}) })
	require.Equal(t, Member{ID: a.id(), Host: "127.0.0.1", Port: a.options.ClientPort, BusPort: a.BusPort(), Version: versionHigh}, b.Members()[1])
	require.Equal(t, "127.0.0.1", a.Members()[0].Host)
	eventually(t, "told", func() bool { return a.changes.Load() > 0 && b.changes.Load() > 0 })
	eventually(t, "messages in both directions", func() bool {
		sent, received := a.Stats()
		return sent > 0 && received > 0
	})
}

func TestLeavingIsSeen(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	mesh(t, nodes)
	id := nodes[0].id()
	require.NoError(t, nodes[0].SetLeaving(true))
	require.True(t, nodes[0].Members()[0].Leaving)
	for _, n := range nodes[1:] {
		eventually(t, "leaving", func() bool { m, _ := n.find(id); return m.Leaving })
	}
	nodes[0].stop()
	nodes[0].start()
	require.True(t, nodes[0].Members()[0].Leaving, "it is on disk")
	require.NoError(t, nodes[0].SetLeaving(false))
	for _, n := range nodes[1:] {
		eventually(t, "not leaving", func() bool { m, ok := n.find(id); return ok && !m.Leaving && n.sees(id) })
	}
}
