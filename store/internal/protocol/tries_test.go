package protocol_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// A job does not get an extra try because the node that has delivered it is away when the lease ends.
func TestHolderCountsTheLeaseOfAFailedNode(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	spec := m.Spec("q", "job", 3, 3, 2)
	spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, MaxTries: 1}
	id, _ := m.Nodes[0].Add(spec)
	m.Pass(10)
	require.Len(t, m.Nodes[0].Fetch("q", 1), 1)
	m.Pass(500)
	m.Kill(0)
	m.Pass(10_000)
	require.Equal(t, []string{"dead", "dead"}, m.States(id)[1:])
}

// A delivery does not record the job's attributes, and still counts after a restart.
func TestLeaseCountsAfterARestart(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 1)
	n := m.Nodes[0]
	spec := m.Spec("q", "job", 1, 1, 2)
	spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, MaxTries: 1}
	id, _ := n.Add(spec)
	require.Len(t, n.Fetch("q", 1), 1)
	n.S.Table.Attributes(n.S.Table.Handle(&id)).DiscardTry() // as they were recorded
	storetest.RestartFromLog(n, model.Trust{Complete: true}, storetest.LogSnapshot(n)...)
	m.Pass(10_000)
	require.Equal(t, []string{"dead"}, m.States(id))
}

// A holder counts a lease in place of a node that is cut off. That node hears of it while its consumer still works, and does not count again.
func TestLeaseThatAHolderHasCountedCountsOnce(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id := m.AddWithMaxTries(0, 2, 0)
	m.Fail(2)
	owner := m.Nodes[0]
	require.Len(t, owner.Fetch("q", 1), 1)
	m.Pass(1000)
	m.Partition([]int{0}, []int{1})
	for range 8 {
		owner.Apply(func(s *protocol.Shard) {
			_, err := s.WorkingOn(m.Now, &id, 0, &owner.Fx)
			require.NoError(t, err)
		})
		m.Pass(1000)
	}
	require.EqualValues(t, 1, m.Attributes(id, 1).Tries)
	m.Heal()
	m.Nodes[1].Apply(func(s *protocol.Shard) {
		protocol.Announce(s, m.Now, s.Table.Others(s.Table.Handle(&id)), s.Table.Handle(&id), &m.Nodes[1].Fx)
	})
	m.Pass(20_000)
	require.Zero(t, m.CountInState(id, "dead"))
	require.EqualValues(t, 1, m.Attributes(id, 0).Tries)
}

// A consumer renews a lease that has ended and was counted. Its NACK at a holder is about the same delivery.
func TestTakeoverCountsNoTryThatTheOwnerHasCounted(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id := m.AddWithMaxTries(0, 2, 0)
	run := func(n *storetest.Node, op wire.Op) {
		n.Apply(func(s *protocol.Shard) {
			r, _, err := s.Run(m.Now, &wire.Request{Op: op, Delay: -1, TakeOver: true}, &wire.Target{ID: id}, nil, &n.Fx)
			require.NoError(t, err)
			require.NotZero(t, r.Value)
		})
		m.Pass(200)
	}
	require.Len(t, m.Nodes[0].Fetch("q", 1), 1)
	m.Pass(10_000)
	run(m.Nodes[0], wire.OpWorking)
	require.EqualValues(t, 1, m.Attributes(id, 1).Tries)
	m.Kill(0)
	run(m.Nodes[1], wire.OpNack)
	require.EqualValues(t, 1, m.Attributes(id, 1).Tries)
	require.Zero(t, m.CountInState(id, "dead"))
}

// A holder counts the lease of a failed node during a pause too. Afterwards, a node that does not know of the lease may queue the job.
func TestHolderCountsALeaseThatEndsInAPause(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id := m.AddWithMaxTries(0, 2, 0)
	require.Len(t, m.Nodes[0].Fetch("q", 1), 1)
	m.PauseAt(0, "q", model.PauseIn)
	m.Pass(500)
	m.Kill(0)
	m.Pass(20_000)
	require.Zero(t, m.CountInState(id, "queued"))
	for node := 1; node < 3; node++ {
		require.EqualValues(t, 1, m.Attributes(id, node).Tries)
	}
}

// A lease ends while its node is down. It counts once, whether or not another holder was there to count it.
func TestLeaseThatEndsDuringARestartCountsOnce(t *testing.T) {
	t.Parallel()
	for _, down := range [][]int{{0}, {0, 1, 2}} {
		m := storetest.NewMesh(t, 3)
		id := m.AddWithMaxTries(0, 2, 0)
		require.Len(t, m.Nodes[0].Fetch("q", 1), 1)
		m.Pass(500)
		log := storetest.LogSnapshot(m.Nodes[0])
		m.Kill(down...)
		m.Pass(10_000)
		storetest.RestartFromLog(m.Nodes[0], model.Trust{Complete: true, Peers: true}, log...)
		m.Connect(0)
		m.Pass(20_000)
		require.Equal(t, 1, m.CountInState(id, "queued"), "down: %v", down)
		require.EqualValues(t, 1, m.Attributes(id, 0).Tries, "down: %v", down)
	}
}

// A node without an AOF stops, and leaves a lease or a back-off to the only other holder, which then restarts. The try counts once.
func TestInheritedLeaseCountsAfterARestart(t *testing.T) {
	t.Parallel()
	for _, nacked := range []bool{false, true} {
		m := storetest.NewMesh(t, 2)
		owner := m.Nodes[0]
		successor := m.Nodes[1]
		spec := m.Spec("q", "job", 1, 1, 5)
		spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, MaxTries: 2, BackoffFirst: 5, BackoffMax: 5}
		id, _ := owner.Add(spec)
		require.Len(t, owner.Fetch("q", 1), 1)
		if nacked {
			require.True(t, owner.Nack(id, nil))
		}
		owner.Retire(false)
		storetest.RestartFromLog(successor, model.Trust{Complete: true, Peers: true}, storetest.LogSnapshot(successor)...)
		m.Pass(20_000)
		require.Equal(t, "queued", m.States(id)[1], "nacked: %t", nacked)
		require.EqualValues(t, 1, m.Attributes(id, 1).Tries, "nacked: %t", nacked)
	}
}

// A consumer renews a lease that has ended and was counted, and then its node restarts.
func TestCountedLeaseDoesNotCountAgainAfterARestart(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 1)
	n := m.Nodes[0]
	spec := m.Spec("q", "job", 1, 1, 2)
	spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, MaxTries: 2}
	id, _ := n.Add(spec)
	require.Len(t, n.Fetch("q", 1), 1)
	m.Pass(3000)
	n.Apply(func(s *protocol.Shard) {
		_, err := s.WorkingOn(m.Now, &id, 0, &n.Fx)
		require.NoError(t, err)
	})
	storetest.RestartFromLog(n, model.Trust{Complete: true}, storetest.LogSnapshot(n)...)
	m.Pass(10_000)
	require.Equal(t, []string{"queued"}, m.States(id))
	require.EqualValues(t, 1, m.Attributes(id, 0).Tries)
}

// Two nodes without an AOF stop in turn during one lease.
func TestLeaseThatIsInheritedTwiceCounts(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	spec := m.Spec("q", "job", 1, 1, 20)
	spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, MaxTries: 1}
	id, _ := m.Nodes[0].Add(spec)
	require.Len(t, m.Nodes[0].Fetch("q", 1), 1)
	m.Nodes[0].Retire(false)
	m.Nodes[slices.Index(m.States(id), "active")].Retire(false)
	m.Pass(60_000)
	require.Equal(t, 1, m.CountInState(id, "dead"))
}

// The last holder owns the lease of a node that has stopped or was forgotten.
func TestLastHolderOwnsTheLease(t *testing.T) {
	t.Parallel()
	for _, forgotten := range []bool{false, true} {
		m := storetest.NewMesh(t, 2)
		owner := m.Nodes[0]
		last := m.Nodes[1]
		id, _ := owner.Add(m.Spec("q", "job", 2, 2, 20))
		m.Pass(5)
		require.Len(t, owner.Fetch("q", 1), 1)
		m.Pass(500)
		if forgotten {
			m.Kill(0)
			last.Apply(func(s *protocol.Shard) { s.Forget(m.Now, last.NumberOf(0), model.WholeWalk(), &last.Fx) })
		} else {
			owner.Retire(false)
		}
		h := last.S.Table.Handle(&id)
		require.True(t, last.S.Table.Slot(h).WithConsumer(), "forgotten: %t", forgotten)
		m.Pass(25_000)
		require.Equal(t, "queued", m.States(id)[1], "forgotten: %t", forgotten)
	}
}

// A back-off ends while its node is down. The node then becomes the last holder, and restarts again.
func TestBackOffThatEndsDuringARestartIsNoLease(t *testing.T) {
	t.Parallel()
	for tries, free := range []bool{true, false} {
		m := storetest.NewMesh(t, 2)
		n := m.Nodes[0]
		spec := m.Spec("q", "job", 2, 2, 5)
		spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, MaxTries: 5}
		id, _ := n.Add(spec)
		m.Pass(5)
		require.Len(t, n.Fetch("q", 1), 1)
		require.True(t, n.Nack(id, &protocol.Refusal{Delay: 2, Free: free}))
		log := storetest.LogSnapshot(n)
		m.Kill(0, 1)
		m.Pass(3000)
		storetest.RestartFromLog(n, model.Trust{Complete: true, Peers: true}, log...)
		n.Apply(func(s *protocol.Shard) { s.Forget(m.Now, n.NumberOf(1), model.WholeWalk(), &n.Fx) })
		storetest.RestartFromLog(n, model.Trust{Complete: true, Peers: true}, storetest.LogSnapshot(n)...)
		m.Connect(0)
		m.Pass(20_000)
		require.Equal(t, "queued", m.States(id)[0], "free: %t", free)
		require.EqualValues(t, tries, m.Attributes(id, 0).Tries, "free: %t", free)
	}
}

// During a replay too, only a job that a consumer has is marked as delivered.
func TestReplayMarksOnlyLeasesAsDelivered(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	n := m.Nodes[0]
	leased := m.AddWithMaxTries(0, 2, 0)
	queued := m.AddWithMaxTries(0, 2, 0)
	require.Len(t, n.Fetch("q", 1), 1)
	log := storetest.LogSnapshot(n)
	n.Start()
	for _, rec := range log {
		require.NoError(t, n.S.Replay(rec, 1))
	}
	require.True(t, n.S.Table.Attributes(n.S.Table.Handle(&leased)).Uncounted())
	require.False(t, n.S.Table.Attributes(n.S.Table.Handle(&queued)).Uncounted())
}

// Otherwise the holder would expect a consumer after its next restart, and leave the job out of its queue.
func TestHolderRecordsThatALeaseHasEndedInAPause(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	owner := m.Nodes[0]
	holder := m.Nodes[1]
	storetest.RestartFromLog(holder, model.Trust{Complete: true}, storetest.LogSnapshot(holder)...)
	m.Connect(1)
	id, _ := owner.Add(m.Spec("q", "job", 2, 2, 5))
	m.Pass(5)
	require.Len(t, owner.Fetch("q", 1), 1)
	m.Pass(500)
	var fx model.Effects
	h := holder.S.Table.Handle(&id)
	protocol.WaitForPause(holder.S, m.Now, h, holder.S.Table.Slot(h), &fx)
	require.Len(t, fx.Journal.Ends, 1)
}

// A node that gets its copy during a lease may be the one that counts it. It may also have made that delivery, and lost the job since.
func TestNewHolderCountsALease(t *testing.T) {
	t.Parallel()
	for _, emptied := range []int{0, 2} {
		m := storetest.NewMesh(t, 3)
		id := m.AddWithMaxTries(0, 2, 0)
		require.Len(t, m.Nodes[0].Fetch("q", 1), 1)
		m.Pass(500)
		m.Nodes[emptied].Apply(func(s *protocol.Shard) { s.Queues.ForgetJob(s.Table.Handle(&id)) })
		giver := m.Nodes[1]
		giver.Apply(func(s *protocol.Shard) {
			protocol.SendCopy(s, m.Now, s.Table.Handle(&id), nodeset.Of(giver.NumberOf(emptied)), &giver.Fx)
		})
		m.Pass(10)
		m.Kill(1, 2-emptied)
		m.Pass(10_000)
		require.EqualValues(t, 1, m.Attributes(id, emptied).Tries, "node %d", emptied)
	}
}
