package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The next process and the next leader get what is left of a burst or a slow rate: no more, and no less.
func TestRateOutlastsItsLeader(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		burst      uint32
		used, left int
	}{{10, 0, 11}, {10, 4, 7}, {10, 11, 0}, {0, 0, 1}, {0, 1, 0}} {
		for _, successor := range []int{0, 1} {
			m, rules := newMesh(t, 2), &Rules{Rate: Rate{1, 3600}, Burst: c.burst}
			deliver := func(n *meshNode, jobs int) int {
				for range jobs {
					n.add(m.spec("q", "x", 1, 1, 0))
				}
				return len(n.fetch("q", jobs))
			}
			first, next := m.nodes[0], m.nodes[successor]
			first.setRules(rules)
			first.s.view.Current = first.s.view.Linked
			require.Equal(t, c.used, deliver(first, c.used), "%+v", c)
			m.pass(10)
			if next == first {
				restartFromLog(first, Trust{Complete: true}, logSnapshot(first)...)
			}
			tookOver := m.now
			m.run(longestStart / 1e6)
			next.setRules(rules)
			next.s.view.TookOverAt = tookOver
			require.Equal(t, c.left, deliver(next, 20), "%+v at node %d", c, successor)
		}
	}
}
