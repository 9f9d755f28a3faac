package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

var someTie = wire.Tie{Consumer: wire.NewConsumer(7, 1), Stream: 2, Place: 3}

func TestATiedLeaseIsGivenBackOnce(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	id := r.Add(r.Spec("q", "x"))
	token := r.S.Lease(r.Now, &id, model.FetchOptions{Token: true, Tie: &someTie}, &r.Fx).Token
	require.Equal(t, []wire.TiedLease{{ID: id, Token: token, Tie: someTie}}, r.S.Queues.TiedLeases(10))

	undo := &wire.Command{Op: wire.OpNack, Undone: true}
	target := &wire.Target{ID: id, Token: token}
	require.True(t, protocol.EndTiedLease(r.S, r.Now, undo, target, &r.Fx))
	require.Equal(t, model.Queued, r.Get(id).State)

	_, err := r.S.WorkingOn(r.Now, &id, token, &r.Fx)
	require.NoError(t, err)
	r.S.Table.SetToken(&id, token, someTie, &r.Fx) // a late announcement
	require.Empty(t, r.S.Queues.TiedLeases(10))
	require.False(t, protocol.EndTiedLease(r.S, r.Now, undo, target, &r.Fx), "the worker has come back")
}

func TestTheNextDeliveryEndsATie(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	id := r.Add(r.Spec("q", "x"))
	r.S.Lease(r.Now, &id, model.FetchOptions{Token: true, Tie: &someTie}, &r.Fx)
	require.True(t, r.Nack(id, nil))
	require.Len(t, r.Fetch("q", 1), 1)
	require.Empty(t, r.S.Queues.TiedLeases(10))
}

// WORKING from any connection can lease a queued job. The connection that had the job before must not end that lease.
func TestACommandThatQueuesAJobEndsItsTie(t *testing.T) {
	t.Parallel()
	commands := map[string]func(*protocol.Shard, unit.Millis, *jobid.ID, *model.Effects) bool{
		"ENQUEUE": (*protocol.Shard).Enqueue,
		"NACK": func(s *protocol.Shard, now unit.Millis, id *jobid.ID, fx *model.Effects) bool {
			return s.Nack(now, id, nil, fx)
		},
	}
	for name, giveBack := range commands {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m, id, token := meshWithTiedLease(t)
			owner := m.Nodes[0]
			owner.Apply(func(s *protocol.Shard) { require.True(t, giveBack(s, m.Now, &id, &owner.Fx)) })
			m.Pass(100)
			renewAtOwner(t, m, id)
			for _, n := range m.Nodes {
				require.Empty(t, n.S.Queues.TiedLeases(10))
			}
			crash := &wire.Command{Op: wire.OpNack, Crashed: true}
			require.False(t, protocol.EndTiedLease(owner.S, m.Now, crash, &wire.Target{ID: id, Token: token}, &owner.Fx))
		})
	}
}

// The other holders do not hear of DEQUEUE. If only the owner dropped the tie, a cluster would not act as a single node does.
func TestHoldersAgreeOnTheTieOfADequeuedJob(t *testing.T) {
	t.Parallel()
	m, id, token := meshWithTiedLease(t)
	owner := m.Nodes[0]
	m.Pass(6000) // the lease expires
	owner.Apply(func(s *protocol.Shard) { require.True(t, s.Queues.Dequeue(m.Now, &id, &owner.Fx)) })
	require.Empty(t, owner.S.Queues.TiedLeases(10))
	renewAtOwner(t, m, id)
	for _, n := range m.Nodes {
		require.Equal(t, []wire.TiedLease{{ID: id, Token: token, Tie: someTie}}, n.S.Queues.TiedLeases(10))
	}
}

// meshWithTiedLease returns two holders of a job with RETRY 5, which the first one has leased to someTie.
func meshWithTiedLease(t *testing.T) (m *storetest.Mesh, id jobid.ID, token int64) {
	m = storetest.NewMesh(t, 2)
	owner := m.Nodes[0]
	id, _ = owner.Add(m.Spec("q", "job", 2, 2, 5))
	m.Pass(100)
	owner.Apply(func(s *protocol.Shard) {
		token = s.Lease(m.Now, &id, model.FetchOptions{Token: true, Tie: &someTie}, &owner.Fx).Token
	})
	m.Pass(200)
	require.Equal(t, someTie, m.Nodes[1].S.Table.TieOf(&id))
	return m, id, token
}

func renewAtOwner(t *testing.T, m *storetest.Mesh, id jobid.ID) {
	owner := m.Nodes[0]
	owner.Apply(func(s *protocol.Shard) {
		_, err := s.WorkingOn(m.Now, &id, 0, &owner.Fx)
		require.NoError(t, err)
	})
	m.Pass(100)
}
