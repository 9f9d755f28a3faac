//go:build !invariants

package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/store"
)

// directLinks are links that allocate nothing.
type directLinks struct {
	*testNode
	id      store.NodeID
	network *directNetwork
}

type directNetwork struct {
	nodes  map[store.NodeID]*testNode
	frames []byte
	posts  []directPost
}

type directPost struct {
	from, to   store.NodeID
	begin, end int // in frames
}

func (l directLinks) Post(to store.NodeID, frame []byte, _ replication.LogWait) bool {
	n := l.network
	n.posts = append(n.posts, directPost{l.id, to, len(n.frames), len(n.frames) + len(frame)})
	n.frames = append(n.frames, frame...)
	return true
}

func (l directLinks) PostBatched(to store.NodeID, frame []byte, wait replication.LogWait) bool {
	return l.Post(to, frame, wait)
}

// deliver delivers all frames, and those that they cause.
func (n *directNetwork) deliver() {
	for i := 0; i < len(n.posts); i++ {
		p := n.posts[i]
		frame := n.frames[p.begin:p.end]
		n.nodes[p.to].receive(p.from, 1, frame[replication.FrameOverhead-1], frame[replication.FrameOverhead:])
	}
	n.posts, n.frames = n.posts[:0], n.frames[:0]
}

// replicatedCycle returns the life of a job with three copies, at all nodes.
func replicatedCycle(t testing.TB) (life func()) {
	c := newTestCluster(t, 3)
	c.run(10 * time.Second)
	network := &directNetwork{nodes: map[store.NodeID]*testNode{}}
	for _, m := range c.nodes {
		id := nodeID(m.ID())
		network.nodes[id], m.peers.links = m, directLinks{m, id, network}
	}
	first, queues, body := c.nodes[0], [][]byte{[]byte("queue")}, make([]byte, 128)
	var spec store.Spec
	var id store.ID
	var logged LogPos
	take := func(j *Job) bool { id = j.ID; return true }
	add := func() {
		spec = store.Spec{Queue: queues[0], Body: body, Retry: 300, TTL: 3600, Repl: 3, Sync: 2}
		_, _, _ = first.Add(&spec, false, &logged)
		network.deliver()
	}
	add() // the queue is never empty
	t.Cleanup(func() {
		for _, m := range c.nodes {
			require.Equal(t, 1, m.Jobs())
		}
		require.NotZero(t, id)
	})
	return func() {
		add()
		_, _ = first.Fetch(queues, store.Taking{}, 1, &logged, take)
		_, _ = first.AckAll([]Delivered{{ID: id}}, &logged)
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
