//go:build !invariants

package node_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
)

// directLinks are links that allocate nothing.
type directLinks struct {
	nodetest.Links
	id      nodeset.ID
	network *directNetwork
}

type directNetwork struct {
	nodes  map[nodeset.ID]*nodetest.Node
	frames []byte
	posts  []directPost
	run    [][]byte
}

type directPost struct {
	from, to   nodeset.ID
	begin, end int // in frames
}

func (l directLinks) Post(to nodeset.ID, frame []byte, _ replication.LogWait) bool {
	n := l.network
	n.posts = append(n.posts, directPost{l.id, to, len(n.frames), len(n.frames) + len(frame)})
	n.frames = append(n.frames, frame...)
	return true
}

func (l directLinks) PostBatched(to nodeset.ID, frame []byte, wait replication.LogWait) bool {
	return l.Post(to, frame, wait)
}

// deliver delivers all frames, and those that they cause.
func (n *directNetwork) deliver() {
	for i := 0; i < len(n.posts); i++ {
		p := n.posts[i]
		frame := n.frames[p.begin:p.end]
		n.run = append(n.run[:0], frame[replication.FrameOverhead:])
		n.nodes[p.to].Receive(p.from, 1, frame[replication.FrameOverhead-1], n.run...)
	}
	n.posts, n.frames = n.posts[:0], n.frames[:0]
}

// replicatedCycle returns the life of a job with three copies, at all nodes.
func replicatedCycle(t testing.TB) (life func()) {
	c := nodetest.NewCluster(t, 3)
	c.Run(10 * time.Second)
	network := &directNetwork{nodes: map[nodeset.ID]*nodetest.Node{}}
	for _, m := range c.Nodes {
		id := m.Self.NodeID()
		network.nodes[id], m.Peers.Links = m, directLinks{nodetest.Links{Node: m}, id, network}
	}
	first, queues, body := c.Nodes[0], [][]byte{[]byte("queue")}, make([]byte, 128)
	var spec store.Spec
	var id jobid.ID
	var logged shards.AOFPos
	take := func(j *store.Job) bool { id = j.ID; return true }
	add := func() {
		spec = store.Spec{Queue: queues[0], Body: body, Retry: 300, TTL: 3600, Repl: 3, Sync: 2}
		_, _, _ = first.Queues.Add(&spec, false, &logged)
		network.deliver()
	}
	add() // the queue is never empty
	t.Cleanup(func() {
		for _, m := range c.Nodes {
			require.Equal(t, 1, m.Shards.Jobs())
		}
		require.NotZero(t, id)
	})
	return func() {
		add()
		_, _ = first.Queues.Fetch(queues, store.Taking{}, 1, &logged, take)
		_, _ = first.Queues.AckAll([]queueing.Delivered{{ID: id}}, &logged)
		network.deliver()
	}
}

func BenchmarkReplicatedCycle(b *testing.B) {
	life := replicatedCycle(b)
	b.ReportAllocs()
	for b.Loop() {
		life()
	}
}

func TestReplicatedCycleAllocatesNothing(t *testing.T) {
	life := replicatedCycle(t)
	require.Zero(t, testing.AllocsPerRun(1000, life))
}
