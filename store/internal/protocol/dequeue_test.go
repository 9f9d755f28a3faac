package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

// DEQUEUE takes a job with a DELAY that has just been queued. Its node still owns it, and does not take it for a copy in its delay.
func TestNodeOwnsADelayedJobThatItHasDequeued(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	n := m.Nodes[0]
	spec := m.Spec("q", "job", 2, 2, 25)
	spec.Delay = 4
	id, _ := n.Add(spec)
	m.Pass(100)
	n.Apply(func(s *protocol.Shard) {
		require.True(t, s.Enqueue(m.Now, &id, &n.Fx))
		require.True(t, s.Queues.Dequeue(m.Now, &id, &n.Fx))
	})
	_, seen, _ := n.S.Queues.Replica(&id)
	require.Equal(t, model.Delayed, seen.State)
	require.True(t, seen.Own)
	require.True(t, protocol.Owns(n.S, n.S.Table.Handle(&id)))
}

// A delivery does not reach its consumer, and DEQUEUE takes the job before the holders have heard that it is back. They must not count
// the old lease as a try.
func TestReturnedDeliveryIsNoTryAfterDequeue(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	n := m.Nodes[0]
	id := m.AddWithMaxTries(0, 1, 0)
	require.Len(t, n.Fetch("q", 1), 1)
	m.Pass(3000)
	n.Apply(func(s *protocol.Shard) {
		j := s.Table.Slot(s.Table.Handle(&id))
		require.True(t, s.Return(m.Now, &id, j.Due(), j.DeliverySeq(), &n.Fx))
		r, _, err := s.Run(m.Now, &wire.Request{Op: wire.OpDequeue}, &wire.Target{ID: id}, nil, &n.Fx)
		require.NoError(t, err)
		require.NotZero(t, r.Value)
	})
	m.Pass(4500)
	require.Zero(t, m.CountInState(id, "dead"))
	require.Zero(t, m.CountInState(id, "queued"), "it stays out for its RETRY")
	m.Pass(2000)
	require.Equal(t, 1, m.CountInState(id, "queued"))
}
