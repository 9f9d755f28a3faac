package node

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store"
)

// loneBus cannot connect to any node.
func loneBus() *Bus {
	return &Bus{
		Dial:    func(context.Context, string) (net.Conn, error) { return nil, errors.New("no") },
		Address: func() (string, int, int) { return "", 1, 1 },
		Timeout: func() time.Duration { return time.Minute },
	}
}

// twoCopies is a job for two nodes.
func twoCopies() *store.Spec {
	return &store.Spec{Queue: []byte("q"), Body: []byte("b"), Retry: 300, TTL: 1000, Repl: 2}
}

func holdersOf(n *Node, id store.ID) (set store.Set) {
	n.byHash(id.Hash()).read(func(s *store.Shard) {
		if j, ok := s.Get(&id); ok {
			set = j.Holders
		}
	})
	return set
}

// If a node is forgotten and joins again at once, it stays a holder of new jobs.
func TestForgetThenMeet(t *testing.T) {
	t.Parallel()
	b := strings.Repeat("b", 40)
	n, err := New(Options{ID: strings.Repeat("a", 40), Bus: loneBus()})
	require.NoError(t, err)
	defer n.Close()
	n.SetPeers([]Peer{{ID: b}})
	n.SetPeers(nil) // CLUSTER FORGET b
	for range 5 {
		n.upkeep()
	}
	n.SetPeers([]Peer{{ID: b}}) // CLUSTER MEET
	id, _, err := n.Add(twoCopies(), true, &LogPos{})
	require.NoError(t, err)
	require.Equal(t, 2, holdersOf(n, id).Len())
	n.upkeep()
	require.Equal(t, 2, holdersOf(n, id).Len(), "b is a member, and was sent a copy")
}

// The node also forgets its last peer as a holder of jobs.
func TestForgetLastPeer(t *testing.T) {
	t.Parallel()
	b := strings.Repeat("b", 40)
	n, err := New(Options{ID: strings.Repeat("a", 40), Bus: loneBus()})
	require.NoError(t, err)
	defer n.Close()
	n.SetPeers([]Peer{{ID: b}})
	id, _, err := n.Add(twoCopies(), true, &LogPos{})
	require.NoError(t, err)
	n.SetPeers(nil)
	n.upkeep()
	require.Equal(t, 1, holdersOf(n, id).Len())
}

// A peer that has restarted gets no job for the consumers of its earlier process. Until its own link is up, it could not
// even refuse the job, and an at-most-once job would be lost.
func TestNoJobForARestartedPeer(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 2)
	n, peer := c.nodes[0], c.nodes[1]
	_, err := peer.Block([][]byte{[]byte("q")}, store.Taking{}, consumer{})
	require.NoError(t, err)
	c.run(time.Second)
	peer.boot++ // this node's link reaches the new process first
	n.updateView()
	n.addAlone("q")
	require.Equal(t, 1, n.QueueLen([]byte("q")))
}

// A peer whose outbox is half full gets no new copies, but it is still asked about keys.
func TestKeyAtACongestedPeer(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 2)
	c.run(3 * time.Second)
	for _, m := range c.nodes {
		spec := &store.Spec{Queue: []byte("q"), Body: []byte("b"), Retry: 300, TTL: 3600, Repl: 1, Unique: []byte("key")}
		_, _, err := m.Add(spec, false, &LogPos{})
		require.NoError(t, err)
		m.congested = true
		c.run(time.Second)
	}
	require.Equal(t, []int{1, 0}, []int{c.nodes[0].Jobs(), c.nodes[1].Jobs()})
}

// A node stops while its only peer leaves the cluster. That peer takes no job, but it learns of the lease.
func TestLeavingPeerHearsOfLeases(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	c.run(time.Second)
	_, _, err := a.Add(&store.Spec{Queue: []byte("q"), Body: []byte("b"), Retry: 10, TTL: 3600, Repl: 2, Sync: 1}, false, &LogPos{})
	require.NoError(t, err)
	c.run(5 * time.Second)
	a.fetch("q", 1)
	b.SetLeaving(true)
	a.Node.SetPeers([]Peer{{ID: b.ID(), Leaving: true}})
	a.Retire()
	a.HandOverSome()
	a.stopped = true
	c.run(9 * time.Second)
	require.Zero(t, b.QueueLen([]byte("q")))
	c.run(3 * time.Second)
	b.fetch("q", 1)
}
