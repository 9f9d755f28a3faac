package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/wire"
)

// A job does not get an extra try because the node that has delivered it is away when the lease ends.
func TestHolderCountsTheLeaseOfAFailedNode(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	spec := m.spec("q", "job", 3, 3, 2)
	spec.Attributes = &Attributes{Priority: DefaultPriority, MaxTries: 1}
	id, _ := m.nodes[0].add(spec)
	m.pass(10)
	require.Len(t, m.nodes[0].fetch("q", 1), 1)
	m.pass(500)
	m.kill(0)
	m.pass(10_000)
	require.Equal(t, []string{"dead", "dead"}, m.states(id)[1:])
}

// A delivery does not log the job's attributes, and still counts after a restart.
func TestLeaseCountsAfterARestart(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 1)
	n, spec := m.nodes[0], m.spec("q", "job", 1, 1, 2)
	spec.Attributes = &Attributes{Priority: DefaultPriority, MaxTries: 1}
	id, _ := n.add(spec)
	require.Len(t, n.fetch("q", 1), 1)
	n.s.slots.attributes(n.s.index.Find(&id)).flags &^= attrDelivered // as they were logged
	restartFromLog(n, Trust{Complete: true}, logSnapshot(n)...)
	m.pass(10_000)
	require.Equal(t, []string{"dead"}, m.states(id))
}

// A holder counts a lease in place of a node that is cut off. That node hears of it while its consumer still works, and does not count again.
func TestLeaseThatAHolderHasCountedCountsOnce(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id := m.addWithMaxTries(0, 2, 0)
	m.fail(2)
	owner := m.nodes[0]
	require.Len(t, owner.fetch("q", 1), 1)
	m.pass(1000)
	m.partition([]int{0}, []int{1})
	for range 8 {
		owner.apply(func(s *Shard) {
			_, err := s.Working(m.now, &id, &owner.fx)
			require.NoError(t, err)
		})
		m.pass(1000)
	}
	require.EqualValues(t, 1, m.attributes(id, 1).Tries)
	m.heal()
	m.nodes[1].apply(func(s *Shard) { s.announce(m.now, s.others(s.index.Find(&id)), s.index.Find(&id), &m.nodes[1].fx) })
	m.pass(20_000)
	require.Zero(t, m.countInState(id, "dead"))
	require.EqualValues(t, 1, m.attributes(id, 0).Tries)
}

// A consumer renews a lease that has ended and was counted. Its NACK at a holder is about the same delivery.
func TestTakeoverCountsNoTryThatTheOwnerHasCounted(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id := m.addWithMaxTries(0, 2, 0)
	run := func(n *meshNode, op wire.Op) {
		n.apply(func(s *Shard) {
			r, _, err := s.Run(m.now, &wire.Order{Command: wire.Command{Op: op, Delay: -1}, TakeOver: true}, &wire.Target{ID: id}, nil, &n.fx)
			require.NoError(t, err)
			require.NotZero(t, r.Value)
		})
		m.pass(200)
	}
	require.Len(t, m.nodes[0].fetch("q", 1), 1)
	m.pass(10_000)
	run(m.nodes[0], wire.OpWorking)
	require.EqualValues(t, 1, m.attributes(id, 1).Tries)
	m.kill(0)
	run(m.nodes[1], wire.OpNack)
	require.EqualValues(t, 1, m.attributes(id, 1).Tries)
	require.Zero(t, m.countInState(id, "dead"))
}
