package protocol_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/wire"
)

// newBacklog returns a mesh whose first node has jobs with three copies. Their bodies are their numbers.
func newBacklog(t *testing.T, nodes, jobs int) *storetest.Mesh {
	t.Parallel()
	m := storetest.NewMesh(t, nodes)
	for i := range jobs {
		m.Nodes[0].Add(m.Spec("q", fmt.Sprintf("%04d", i), 3, 3, 300))
	}
	m.Pass(10)
	m.Bodies = 0
	return m
}

// takeInTurn lets a worker at each of some nodes take a job, and returns their bodies.
func takeInTurn(m *storetest.Mesh, nodes ...int) (bodies []string) {
	for _, i := range nodes {
		w := m.Nodes[i].Block("q")
		m.Pass(3)
		require.True(m.T, w.Claimed, "node %d", i)
		job, _ := m.Nodes[i].S.Queues.Get(&w.ID)
		bodies = append(bodies, string(job.Body))
	}
	return bodies
}

func queuedAt(m *storetest.Mesh, node int) int { return m.Nodes[node].S.Queues.Len([]byte("q")) }

func sweepFor(m *storetest.Mesh, ms int) {
	for range ms / 100 {
		m.Pass(100)
		for _, n := range m.Nodes {
			n.Apply(func(s *protocol.Shard) { s.Sweep(m.Now, 300_000, 10, &n.Fx) })
		}
	}
}

// With a worker at each node, a job moves once, and mostly to a node that has its body.
func TestJobsMoveOnceAndToHolders(t *testing.T) {
	const rounds = 40
	m := newBacklog(t, 9, 1000)
	for range rounds {
		takeInTurn(m, 1, 2, 3, 4, 5, 6, 7, 8)
	}
	require.Equal(t, 1000-queuedAt(m, 0), m.Sent[wire.KindYourJob])
	require.Less(t, m.Bodies, 10)
}

func TestOnlyTakerGetsJobsInOrder(t *testing.T) {
	m := newBacklog(t, 9, 200)
	require.True(t, slices.IsSorted(takeInTurn(m, slices.Repeat([]int{4}, 200)...)))
}

// Jobs that have come for a worker go to an idle one as soon as it stops taking them.
func TestStockMovesOnWhenItsWorkerStalls(t *testing.T) {
	m := newBacklog(t, 3, 40)
	for range 10 {
		takeInTurn(m, 1)
	}
	require.Positive(t, queuedAt(m, 1))
	m.Nodes[0].Fetch("q", 40)
	w := m.Nodes[2].Block("q")
	m.Pass(10)
	require.False(t, w.Claimed)
	m.Pass(200)
	require.True(t, w.Claimed)
}

// The end of a backlog must not wait long at a node whose fast workers have stopped.
func TestStockOfFastWorkersMovesOnSoon(t *testing.T) {
	m := newBacklog(t, 3, 2020)
	for range 20 {
		m.Nodes[0].Fetch("q", 100)
		m.Pass(1)
	}
	w := m.Nodes[1].Block("q")
	m.Pass(5)
	require.True(t, w.Claimed)
}

func TestSlowWorkerGetsNoJobInAdvance(t *testing.T) {
	m := newBacklog(t, 3, 40)
	for range 5 {
		takeInTurn(m, 1)
		sweepFor(m, 1000)
		m.Nodes[1].Apply(func(s *protocol.Shard) { s.RequestEarlier(m.Now, s.Table.View().Available(), 10, &m.Nodes[1].Fx) })
		require.Zero(t, queuedAt(m, 1))
	}
}

// A node keeps the new jobs that its fast consumer is about to take, but not so that another worker stays idle.
func TestIdleWorkerGetsATurnBesideAFastOne(t *testing.T) {
	m := newBacklog(t, 3, 20)
	m.Nodes[0].Fetch("q", 20)
	w := m.Nodes[1].Block("q")
	began := m.Now
	for ; !w.Claimed && m.Now < began+2000; m.Pass(10) {
		m.Nodes[0].Fetch("q", 1)
		m.Nodes[0].Add(m.Spec("q", "new", 1, 1, 300))
	}
	require.InDelta(t, 500, int64(m.Now-began), 30)
}

// Each giver would send a job, so a single slow worker asks one at first, and the others if that has none.
func TestSlowWorkerAsksOneGiverFirst(t *testing.T) {
	m := newBacklog(t, 3, 0)
	for _, giver := range []int{0, 2} {
		m.Nodes[giver].Add(m.Spec("q", "first", 1, 1, 300))
		takeInTurn(m, 1)
		m.Pass(1000)
		m.Nodes[1].Apply(func(s *protocol.Shard) { s.RequestEarlier(m.Now, s.Table.View().Available(), 10, &m.Nodes[1].Fx) })
	}
	id, _ := m.Nodes[0].Add(m.Spec("q", "second", 1, 1, 300))
	m.Pass(2000)
	w := m.Nodes[1].Block("q")
	m.Pass(100)
	require.False(t, w.Claimed, "node 2 gave last")
	m.Nodes[1].Apply(func(s *protocol.Shard) { s.RequestForWaiters(m.Now, &m.Nodes[1].Fx) })
	m.Pass(2)
	require.Equal(t, id, w.ID)
}
