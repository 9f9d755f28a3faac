package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A node that was named as a holder, but has no copy, must not be the one that counts a dead job.
func TestDeadJobIsCountedByNodeWithCopy(t *testing.T) {
	t.Parallel()
	const jobs = 20
	m := newMesh(t, 2)
	n := m.nodes[0]
	other := SetOf(n.numberOf(1))
	n.s.CountDeadWith(other, 0, 1)
	for range jobs {
		id, _ := n.add(m.spec("q", "b", 1, 1, 300))
		require.True(t, n.bury(id))
		n.apply(func(s *Shard) { s.learnHolders(s.index.Find(&id), Self, other, &n.fx) })
	}
	m.pass(100)
	require.EqualValues(t, jobs, n.s.lookup([]byte("q")).deadHere)
}
