package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
)

// jobInState returns three nodes, of which the first owns a job. Unless that is queued, it is due in a minute.
func jobInState(t *testing.T, state jobstate.State) (*storetest.Mesh, jobid.ID) {
	m := storetest.NewMesh(t, 3)
	n := m.Nodes[0]
	spec := m.Spec("q", "b", 3, 3, 60)
	if state == jobstate.Delayed {
		spec.Delay = 60
	}
	id, _ := n.Add(spec)
	m.Pass(10)
	if state.In(jobstate.AnyBusy) {
		n.Fetch("q", 1)
	}
	if state == jobstate.BackingOff {
		n.Apply(func(s *protocol.Shard) { s.Nack(m.Now, &id, &protocol.Refusal{Delay: 60}, &n.Fx) })
	}
	m.Pass(200)
	return m, id
}

// Each node starts from the backup of a node that had only a copy.
func TestRestoredCopiesGetAnOwner(t *testing.T) {
	t.Parallel()
	for _, state := range []jobstate.State{jobstate.Queued, jobstate.Delayed, jobstate.Leased, jobstate.BackingOff} {
		m, id := jobInState(t, state)
		backup := storetest.LogSnapshot(m.Nodes[1])
		for _, n := range m.Nodes {
			storetest.RestartFromLog(n, model.Trust{Peers: true}, backup...)
		}
		m.Connect(0, 1, 2)
		m.Run(ownership.RejoinTime + 3000)
		m.RequireOneOwner(t, id, state)
	}
}

// The consumer has given the job back on the other side of a partition.
func TestAdoptedLeaseEndsWithThatOfTheFormerOwner(t *testing.T) {
	t.Parallel()
	m, id := jobInState(t, jobstate.Leased)
	m.Kill(0)
	m.Run(500)
	n := m.Nodes[0]
	n.Apply(func(s *protocol.Shard) { s.Nack(m.Now, &id, nil, &n.Fx) })
	m.InFlight = nil
	m.Connect(0)
	m.Run(500)
	require.Zero(t, m.RequireOneOwner(t, id, jobstate.Queued))
}

// The links of a frozen owner have stayed open, so it sees no reason to announce its jobs again.
func TestThawedOwnerObjectsToAnAdoption(t *testing.T) {
	t.Parallel()
	for _, state := range []jobstate.State{jobstate.Leased, jobstate.BackingOff} {
		m, id := jobInState(t, state)
		n := m.Nodes[1]
		n.Apply(func(s *protocol.Shard) {
			d := protocol.Decision(s, m.Now, s.Table.Handle(&id))
			d.OnOwnerless()
			d.OnTurn()
			d.Actions = nil // the other holders hear no question
			d.OnSilence(0)
			protocol.CarryOut(s, s.Table.Handle(&id), &d, &n.Fx)
		})
		require.True(t, n.S.Table.Is(&id, state))
		m.Run(500)
		require.Equal(t, 0, m.RequireOneOwner(t, id, state))
	}
}

// The owner is gone, but the last holder takes the lease to be at a node that only has a copy, and drops it.
func TestLeaseIsAdoptedWhenItsSupposedOwnerLeaves(t *testing.T) {
	t.Parallel()
	m, id := jobInState(t, jobstate.Leased)
	presumeOwner(m.CopiesAt(id, 2), m.Nodes[2].NumberOf(1))
	presumeOwner(m.CopiesAt(id, 1), m.Nodes[1].NumberOf(2))
	m.Kill(0)
	m.Run(500)
	n := m.Nodes[1]
	n.Apply(func(s *protocol.Shard) { protocol.DropCopy(s, m.Now, s.Table.Handle(&id), &n.Fx) })
	m.Run(2000)
	require.True(t, m.Nodes[2].S.Table.Is(&id, jobstate.Leased))
}
