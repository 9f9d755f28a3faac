package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/nodeset"
)

// A node that gets its copy again over a new link is not late, so no other one is asked in its place.
func TestNewLinkCausesNoExtraCopy(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	m.partition([]int{0}, []int{1, 2, 3})
	id, _ := m.nodes[0].add(m.spec("q", "job", 2, 2, 60))
	m.pass(5)
	m.heal()
	m.pass(1000)
	require.Equal(t, 2, m.copiesOf(id))
}

// A holder that was away must confirm a new job again. It still has the body, so a handover does not carry it.
func TestHandoverToADoubtedHolderHasNoBody(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	m.extraDelay = map[[2]int]int64{{0, 2}: 10, {0, 3}: 10}
	n := m.nodes[0]
	id, _ := n.add(m.spec("q", "job", 4, 3, 60))
	m.pass(5)
	n.apply(func(s *Shard) {
		s.CheckCopies(m.now, nodeset.Of(n.numberOf(1)), nodeset.Set{})
		s.Repair(m.now, 1<<20, 1<<20, &n.fx)
	})
	m.pass(10)
	m.requestJob("q", 0, 1)
	m.pass(5)
	require.Equal(t, "queued", m.states(id)[1])
	require.Equal(t, 3, m.bodies)
}
