package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// A node that was named as a holder, but has no copy, must not be the one that counts a dead job.
func TestDeadJobIsCountedByNodeWithCopy(t *testing.T) {
	t.Parallel()
	const jobs = 20
	m := newMesh(t, 2)
	n := m.nodes[0]
	other := nodeset.Of(n.numberOf(1))
	n.s.CountDeadWith(other, 0, 1)
	for range jobs {
		id, _ := n.add(m.spec("q", "b", 1, 1, 300))
		require.True(t, n.bury(id))
		n.apply(func(s *Shard) { s.learnHolders(s.index.Find(&id), nodeset.Self, other, &n.fx) })
	}
	m.pass(100)
	require.EqualValues(t, jobs, n.s.lookup([]byte("q")).deadHere)
}

// A holder that has denied having a copy takes part again once it confirms one. Otherwise two nodes count the job.
func TestDeadJobIsCountedOnceAfterLateCopy(t *testing.T) {
	t.Parallel()
	const jobs = 20
	m := newMesh(t, 2)
	a, b := m.nodes[0], m.nodes[1]
	a.s.CountDeadWith(nodeset.Of(a.numberOf(1)), 0, 1)
	b.s.CountDeadWith(nodeset.Of(b.numberOf(0)), 0, 1)
	for i := range jobs {
		id, _ := a.add(m.spec("q", "b", 2, 2, 300))
		m.pass(100)
		require.True(t, a.bury(id))
		m.pass(100)
		a.apply(func(s *Shard) {
			s.onDropped(m.now, a.numberOf(1), &wire.Dropped{ID: id, Asked: true}, &a.fx)
			if i%2 == 0 {
				s.onGotJob(m.now, a.numberOf(1), &wire.GotJob{ID: id}, &a.fx)
			} else { // the copy came from a third node
				s.sendUpdate(s.index.Find(&id), nodeset.Of(a.numberOf(1)), &a.fx)
			}
		})
		m.pass(100)
	}
	require.EqualValues(t, jobs, a.s.lookup([]byte("q")).deadHere+b.s.lookup([]byte("q")).deadHere)
}
