//go:build integration

package cluster

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/seed"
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

func noneRemoved(nodes []*testNode) bool { return !slices.ContainsFunc(nodes, (*testNode).Removed) }

func TestOneForgetReachesAll(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 5)
	mesh(t, nodes)
	for _, n := range nodes[1:] {
		n.stop()
	}
	for _, n := range nodes[2:] {
		require.NoError(t, nodes[0].Forget(n.id()))
	}
	for _, n := range nodes[1:] {
		n.start()
	}
	for _, n := range nodes[2:] {
		eventually(t, "removed, although most are", n.Removed)
	}
	eventually(t, "the member that was away knows it", func() bool { return meshed(nodes[:2]) && noneRemoved(nodes[:2]) })
}

func TestForgetAtANodeThatJoinedLater(t *testing.T) {
	t.Parallel()
	nodes := startHastyNodes(t, 2)
	mesh(t, nodes)
	a := nodes[0]
	id := nodes[1].id()
	nodes[1].stop()
	eventually(t, "failed", func() bool { m, _ := a.find(id); return m.Failed })
	late := newHastyNode(t, nil)
	late.startJoining(a)
	eventually(t, "accepted", func() bool { return late.Forget(id) == nil })
	eventually(t, "forgotten", func() bool { return meshed([]*testNode{a, late}) })
}

// The FORGETs that split a cluster may come in any order.
func TestSplitAndMeet(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 5)
	mesh(t, nodes)
	var pairs [][2]int
	for i := range 6 {
		pairs = append(pairs, [2]int{i % 2, 2 + i/2}, [2]int{2 + i/2, i % 2})
	}
	seed.Rand(t).Shuffle(len(pairs), func(i, j int) { pairs[i], pairs[j] = pairs[j], pairs[i] })
	t.Log("order:", pairs)
	for _, pair := range pairs {
		require.NoError(t, nodes[pair[0]].Forget(nodes[pair[1]].id()))
	}
	split := func() bool { return meshed(nodes[:2]) && meshed(nodes[2:]) && noneRemoved(nodes) }
	eventually(t, "two clusters", split)

	nodes = append(nodes, newNode(t, nil))
	nodes[5].startJoining(nodes[4])
	eventually(t, "a new node joins one of them", func() bool { return split() && nodes[0].hasForgotten(nodes[5]) })

	nodes[0].meet(nodes[2])
	eventually(t, "one cluster", func() bool { return meshed(nodes) && noneRemoved(nodes) })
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
