package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// DEQUEUE takes a job with a DELAY that has just been queued. Its node still owns it, and does not take it for a copy in its delay.
func TestNodeOwnsADelayedJobThatItHasDequeued(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n, spec := m.nodes[0], m.spec("q", "job", 2, 2, 25)
	spec.Delay = 4
	id, _ := n.add(spec)
	m.pass(100)
	n.apply(func(s *Shard) {
		require.True(t, s.Enqueue(m.now, &id, &n.fx))
		require.True(t, s.Dequeue(m.now, &id, &n.fx))
	})
	_, seen, _ := n.s.Sight(&id)
	require.Equal(t, Delayed, seen.State)
	require.True(t, seen.Own)
	require.True(t, n.s.owns(n.s.index.Find(&id)))
}
