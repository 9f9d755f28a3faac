package store

import (
	"testing"

	"github.com/stretchr/testify/require"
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
