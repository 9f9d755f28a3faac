package queueing_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
)

// waitEnds is a store.Adder that collects its calls.
type waitEnds []error

func (w *waitEnds) Added(err error) { *w = append(*w, err) }

// addUnanswered adds a job at the first of two nodes. Its messages are lost.
func addUnanswered(t *testing.T, spec store.Spec) (*nodetest.Cluster, jobid.ID, *waitEnds) {
	c, ends := nodetest.NewCluster(t, 2), &waitEnds{}
	c.Run(5 * time.Second)
	spec.Queue, spec.Retry, spec.TTL, spec.Adder = []byte("q"), 300, 3600, ends
	id, waits, err := c.Nodes[0].Queues.Add(&spec, false, &shards.AOFPos{})
	require.NoError(t, err)
	require.True(t, waits)
	c.Wire = nil
	return c, id, ends
}

func TestWaitForCopiesEndsAsANewOneWould(t *testing.T) {
	t.Parallel()
	changes := map[string]func(n, peer *nodetest.Node){
		"failed": func(n, peer *nodetest.Node) {
			peer.Cut, peer.Refuses = true, true
			n.SetPeers([]peers.Peer{{ID: peer.Self.ID(), Failed: true}})
		},
		"frozen":    func(_, peer *nodetest.Node) { peer.SlowSince = peer.Cluster.Now },
		"forgotten": func(n, _ *nodetest.Node) { n.SetPeers(nil) },
		"replaced": func(n, peer *nodetest.Node) {
			peer.Cut = true
			n.SetPeers([]peers.Peer{{ID: peer.Self.ID(), Failed: true, Replaced: true}})
		},
	}
	for name, change := range changes {
		for i, add := range []struct {
			spec   store.Spec
			end    error
			queued int
		}{
			{store.Spec{}, nil, 1},
			{store.Spec{Unique: []byte("key")}, nil, 1},
			{store.Spec{Repl: 2}, store.ErrTooFewNodes, 0},
			{store.Spec{Sync: 2, Unique: []byte("key")}, store.ErrTooFewNodes, 0},
		} {
			c, _, ends := addUnanswered(t, add.spec)
			c.Nodes[1].Stopped = true
			change(c.Nodes[0], c.Nodes[1])
			c.Run(c.Timeout + 2*time.Second)
			require.Equal(t, waitEnds{add.end}, *ends, "%s, job %d", name, i)
			require.Equal(t, add.queued, c.Nodes[0].Shards.QueueLen([]byte("q")), "%s, job %d", name, i)
		}
	}
}

func TestCongestionDoesNotLowerSync(t *testing.T) {
	t.Parallel()
	c, _, ends := addUnanswered(t, store.Spec{})
	c.Nodes[1].Congested = true
	c.Run(3 * time.Second)
	require.Empty(t, *ends)
}

func TestUnattendedJobOutlastsALackOfNodes(t *testing.T) {
	t.Parallel()
	c, id, ends := addUnanswered(t, store.Spec{Repl: 2})
	c.Nodes[0].Queues.KeepWaiting(&id)
	peer := c.Nodes[1]
	peer.Cut, peer.Stopped = true, true
	c.Nodes[0].SetPeers([]peers.Peer{{ID: peer.Self.ID(), Failed: true}})
	c.Run(2 * c.Timeout)
	c.Nodes[0].SetPeers([]peers.Peer{{ID: peer.Self.ID()}})
	peer.Cut, peer.Stopped, peer.Resets = false, false, 1
	c.Run(c.Timeout)
	require.Equal(t, waitEnds{nil}, *ends)
}
