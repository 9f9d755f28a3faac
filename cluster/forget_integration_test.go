//go:build integration

package cluster

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// withForgottenNode returns two nodes that have forgotten a third one, which is stopped.
func withForgottenNode(t *testing.T) (a, b, gone *testNode) {
	t.Helper()
	nodes := startHastyNodes(t, 3)
	mesh(t, nodes)
	nodes[2].stop()
	for _, n := range nodes[:2] {
		require.NoError(t, n.Forget(nodes[2].id()))
	}
	return nodes[0], nodes[1], nodes[2]
}

func (n *testNode) startJoining(other *testNode) {
	n.options.Join = []string{fmt.Sprintf("127.0.0.1:%d@%d", other.options.ClientPort, other.BusPort())}
	n.start()
}

func (n *testNode) hasForgotten(other *testNode) bool {
	id := other.id()
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.peers[id] != nil && n.peers[id].forgotten()
}

func TestForgottenNodeIsRemovedUntilMeet(t *testing.T) {
	t.Parallel()
	a, b, gone := withForgottenNode(t)
	a.stop()
	a.start()
	gone.startJoining(a)
	eventually(t, "told", gone.Removed)
	require.True(t, a.hasForgotten(gone) && b.hasForgotten(gone), "join is no MEET")
	gone.stop()
	gone.start()
	eventually(t, "still removed", gone.Removed)
	settled(t, []*testNode{a, b, gone}, gone.id())

	late := newHastyNode(t, nil)
	late.startJoining(a)
	eventually(t, "a new node keeps it out", func() bool { return late.hasForgotten(gone) && meshed([]*testNode{a, b, late}) })

	b.stop()
	gone.meet(a)
	eventually(t, "met", func() bool { return !gone.Removed() && late.sees(gone.id()) })
	gone.stop()
	gone.start()
	b.start()
	eventually(t, "also at a node that missed the MEET", func() bool { return meshed([]*testNode{a, b, late, gone}) })
	require.False(t, gone.Removed())
}

func TestForgetOutlivesTheNodesThatGotIt(t *testing.T) {
	t.Parallel()
	a, b, gone := withForgottenNode(t)
	eventually(t, "gossip has given it up", func() bool {
		return a.gossip.Load().list.NumMembers() == 2 && b.gossip.Load().list.NumMembers() == 2
	})
	late := newHastyNode(t, nil)
	late.startJoining(a)
	eventually(t, "adopted", func() bool { return late.hasForgotten(gone) })
	a.stop()
	b.stop()
	gone.startJoining(late)
	eventually(t, "told", gone.Removed)

	late.stop()
	gone.stop()
	require.True(t, gone.start().Removed(), "without any peer to say so")
	require.NoError(t, gone.Reset(true))
	require.False(t, gone.Removed())
}
