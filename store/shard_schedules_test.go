package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// After a partition, two nodes may run a schedule at the same moment, each for another time. Then both know the same
// last run.
func TestNodesAgreeOnTheLastRun(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	first := m.nodes[0]
	first.apply(func(s *Shard) { require.True(t, s.SetSchedule(m.now, "name", "text", 1000, &first.fx)) })
	m.pass(10)
	for i, ran := range []int64{3000, 5000} {
		n := m.nodes[i]
		n.apply(func(s *Shard) { s.NoteRun("name", ran, &n.fx) })
	}
	m.pass(10)
	for _, n := range m.nodes {
		known := n.s.ScheduleOf("name")
		require.Equal(t, int64(5000), known.Ran)
		require.Equal(t, uint32(1), known.Runs)
	}
}
