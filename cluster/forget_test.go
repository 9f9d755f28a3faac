package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// withForgottenNode returns two nodes that have forgotten a third one, which is stopped.
func withForgottenNode(t *testing.T) (a, b, gone *testNode) {
	t.Helper()
	nodes := startNodes(t, 3)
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

	late := newNode(t, nil)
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
	late := newNode(t, nil)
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

func TestForgottenByMost(t *testing.T) {
	t.Parallel()
	forgot, keeps, dead := &peer{forgotEpoch: 1}, &peer{alive: true}, &peer{}
	require.True(t, peerTable{"a": forgot, "b": dead}.mostHaveForgotten())
	require.True(t, peerTable{"a": forgot, "b": forgot, "c": keeps}.mostHaveForgotten())
	require.False(t, peerTable{"a": forgot, "b": keeps}.mostHaveForgotten())
	require.False(t, peerTable{"a": {forgotEpoch: 1, hidden: true}}.mostHaveForgotten(), "they have forgotten each other")
}

func TestTombstonesAreBounded(t *testing.T) {
	t.Parallel()
	r := peerTable{}
	for i := range int64(tombstonesMax + 1) {
		r.hide(newID(), false, 1, time.UnixMilli(i))
	}
	r.trimTombstones()
	list := r.tombstones()
	require.Len(t, list, tombstonesMax)
	require.EqualValues(t, 1, list[tombstonesMax-1].at, "the oldest one is dropped")

	m := message{kind: msgForgotten, nonce: tombstonesPerMessage, id: newID(), meta: meta{low: 1, high: 1}, tombstones: list[:tombstonesPerMessage]}
	require.Less(t, len(m.encode()), userBytesMax-512, "the largest meta fits too")
	m.nonce = 1 << 63
	_, err := decodeMessage(m.encode())
	require.ErrorIs(t, err, errMeta)
}
