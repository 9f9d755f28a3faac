package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/unit"
)

// After a partition, two nodes may run a schedule at the same moment, each for another time. Then both know the same
// last run.
func TestNodesAgreeOnTheLastRun(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	first := m.Nodes[0]
	first.Apply(func(s *protocol.Shard) { require.True(t, s.SetSchedule(m.Now, "name", "text", 1000, &first.Fx)) })
	m.Pass(10)
	for i, ran := range []unit.Millis{3000, 5000} {
		n := m.Nodes[i]
		n.Apply(func(s *protocol.Shard) {
			sc := s.ScheduleOf("name")
			sc.Ran = ran
			sc.Runs++
			s.AmendSchedule(sc, &n.Fx)
		})
	}
	m.Pass(10)
	for _, n := range m.Nodes {
		known := n.S.ScheduleOf("name")
		require.Equal(t, unit.Millis(5000), known.Ran)
		require.Equal(t, uint32(1), known.Runs)
	}
}
