package store

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/wire"
)

// TestMessagesPerJob counts the messages for a job, with 3 nodes and with 100. There must not be more than in Disque.
// The comments have the numbers of Disque.
func TestMessagesPerJob(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{3, 100} {
		m := newMesh(t, nodes)
		const jobs = 200
		for i := range jobs {
			n := m.nodes[m.rnd.IntN(nodes)]
			id, _ := n.add(m.spec("q", fmt.Sprint(i), 3, 2, 30))
			m.pass(3)
			require.Len(t, n.fetch("q", 1), 1)
			require.True(t, n.ack(id))
			m.pass(5)
		}
		require.Zero(t, m.jobCount())
		want := map[wire.Kind]int{
			wire.KindReplJob: 2 * jobs, wire.KindGotJob: 2 * jobs, // 2(R-1)
			wire.KindSetAck: 2 * jobs, wire.KindGotAck: 2 * jobs, wire.KindDelJob: 2 * jobs, // 3(R-1), and no broadcast
		}
		require.Equal(t, want, m.sent, "%d nodes", nodes)

		// While a job waits in its queue, the audit of each holder asks about it at most once in each RETRY. In Disque the
		// first holder that asks sends R-1 WILLQUEUE, and there are R-1 QUEUED.
		m.nodes[0].add(m.spec("q", "waits", 3, 3, 30))
		m.pass(10)
		clear(m.sent)
		m.pass(300_000)
		require.LessOrEqual(t, m.sent[wire.KindHolders], 11*2)
		require.LessOrEqual(t, m.sent[wire.KindWillQueue], 11*2)
		require.LessOrEqual(t, m.sent[wire.KindQueued], 11*4)
		require.LessOrEqual(t, m.sent[wire.KindAbsent], 11)
		require.LessOrEqual(t, len(m.sent), 4, "%d nodes: %v", nodes, m.sent)
		t.Log(nodes, "nodes, 300 s in the queue, RETRY 30:", m.sent)
	}
}

// If a consumer waits at a node without jobs, the node tells all others once. Disque sends N-1 NEEDJOBS after 0, 4, 12
// and 28 s, and then every 30 s.
func TestMessagesOfAnIdleConsumer(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{3, 100} {
		m := newMesh(t, nodes)
		n := m.nodes[1]
		n.apply(func(s *Shard) {
			_, err := s.Block(m.now, []byte("q"), Taking{}, &testWaiter{}, &n.fx)
			require.NoError(t, err)
		})
		for range 3000 {
			m.pass(100)
			n.apply(func(s *Shard) { s.RequestForWaiters(m.now, &n.fx) })
		}
		require.Equal(t, map[wire.Kind]int{wire.KindNeedJobs: nodes - 1}, m.sent, "in 300 s")
	}
}
