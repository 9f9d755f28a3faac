package protocol_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

// TestMessagesPerJob counts the messages for a job, with 3 nodes and with 100. There must not be more than in Disque.
// The comments have the numbers of Disque.
func TestMessagesPerJob(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{3, 100} {
		m := storetest.NewMesh(t, nodes)
		const jobs = 200
		for i := range jobs {
			n := m.Nodes[m.Rnd.IntN(nodes)]
			id, _ := n.Add(m.Spec("q", fmt.Sprint(i), 3, 2, 30))
			m.Pass(3)
			require.Len(t, n.Fetch("q", 1), 1)
			require.True(t, n.Ack(id))
			m.Pass(5)
		}
		require.Zero(t, m.JobCount())
		want := map[wire.Kind]int{
			wire.KindReplJob: 2 * jobs, wire.KindGotJob: 2 * jobs, // 2(R-1)
			wire.KindSetAck: 2 * jobs, wire.KindGotAck: 2 * jobs, wire.KindDelJob: 2 * jobs, // 3(R-1), and no broadcast
		}
		require.Equal(t, want, m.Sent, "%d nodes", nodes)

		// While a job waits in its queue, the audit of each holder asks about it at most once in each RETRY. In Disque the
		// first holder that asks sends R-1 WILLQUEUE, and there are R-1 QUEUED.
		m.Nodes[0].Add(m.Spec("q", "waits", 3, 3, 30))
		m.Pass(10)
		clear(m.Sent)
		m.Pass(300_000)
		require.LessOrEqual(t, m.Sent[wire.KindHolders], 11*2)
		require.LessOrEqual(t, m.Sent[wire.KindWillQueue], 11*2)
		require.LessOrEqual(t, m.Sent[wire.KindQueued], 11*4)
		require.LessOrEqual(t, m.Sent[wire.KindAbsent], 11)
		require.LessOrEqual(t, len(m.Sent), 4, "%d nodes: %v", nodes, m.Sent)
		t.Log(nodes, "nodes, 300 s in the queue, RETRY 30:", m.Sent)
	}
}

// If a consumer waits at a node without jobs, the node tells all others once. Disque sends N-1 NEEDJOBS after 0, 4, 12
// and 28 s, and then every 30 s.
func TestMessagesOfAnIdleConsumer(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{3, 100} {
		m := storetest.NewMesh(t, nodes)
		n := m.Nodes[1]
		n.Apply(func(s *protocol.Shard) {
			_, err := s.Block(m.Now, []byte("q"), model.FetchOptions{}, &storetest.Waiter{}, &n.Fx)
			require.NoError(t, err)
		})
		for range 3000 {
			m.Pass(100)
			n.Apply(func(s *protocol.Shard) { s.RequestForWaiters(m.Now, &n.Fx) })
		}
		require.Equal(t, map[wire.Kind]int{wire.KindNeedJobs: nodes - 1}, m.Sent, "in 300 s")
	}
}

// A node that has got a job by a handover introduces itself once to each holder, and they do not tell each other.
func TestMessagesOfANewHolder(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 9)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 300))
	m.Pass(10)
	stranger := m.Nodes[slices.Index(m.States(id), "")]
	stranger.Block("q")
	m.Pass(1000)
	require.Equal(t, 3, m.Sent[wire.KindHolders])
	requireAllCopiesCount(t, m, id)
}
