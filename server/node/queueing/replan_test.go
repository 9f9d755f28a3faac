package queueing_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
)

// waitEnds is a model.Adder that collects its calls.
type waitEnds []error

func (w *waitEnds) Added(err error) { *w = append(*w, err) }

// addUnanswered adds a job at the first of two nodes. Its messages are lost.
func addUnanswered(t *testing.T, spec model.Spec) (*nodetest.Cluster, jobid.ID, *waitEnds) {
	c := nodetest.NewCluster(t, 2)
	ends := &waitEnds{}
	c.Run(5 * time.Second)
	spec.Queue = []byte("q")
	spec.Retry = 300
	spec.TTL = 3600
	spec.Adder = ends
	id, waits, err := c.Nodes[0].Queues.Add(&spec, queueing.AwaitsCopies, &shards.AOFPos{})
	require.NoError(t, err)
	require.True(t, waits)
	c.Wire = nil
	return c, id, ends
}

func TestWaitForCopiesEndsAsANewOneWould(t *testing.T) {
	t.Parallel()
	changes := map[string]func(n, peer *nodetest.Node){
		"failed": func(n, peer *nodetest.Node) {
			peer.Cut = true
			peer.Refuses = true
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
			spec   model.Spec
			end    error
			queued int
		}{
			{model.Spec{}, nil, 1},
			{model.Spec{Unique: []byte("key")}, nil, 1},
			{model.Spec{Repl: 2}, model.ErrTooFewNodes, 0},
			{model.Spec{Sync: 2, Unique: []byte("key")}, model.ErrTooFewNodes, 0},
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
	c, _, ends := addUnanswered(t, model.Spec{})
	c.Nodes[1].Congested = true
	c.Run(3 * time.Second)
	require.Empty(t, *ends)
}

func TestJobThatKeepsWaitingOutlastsALackOfNodes(t *testing.T) {
	t.Parallel()
	c, id, ends := addUnanswered(t, model.Spec{Repl: 2})
	c.Nodes[0].Queues.KeepWaiting(&id)
	peer := c.Nodes[1]
	peer.Cut = true
	peer.Stopped = true
	c.Nodes[0].SetPeers([]peers.Peer{{ID: peer.Self.ID(), Failed: true}})
	c.Run(2 * c.Timeout)
	c.Nodes[0].SetPeers([]peers.Peer{{ID: peer.Self.ID()}})
	peer.Cut = false
	peer.Stopped = false
	peer.Resets = 1
	c.Run(c.Timeout)
	require.Equal(t, waitEnds{nil}, *ends)
}
