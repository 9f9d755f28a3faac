package store

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// A job does not get an extra try because the node that has delivered it is away when the lease ends.
func TestHolderCountsTheLeaseOfAFailedNode(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	spec := m.spec("q", "job", 3, 3, 2)
	spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, MaxTries: 1}
	id, _ := m.nodes[0].add(spec)
	m.pass(10)
	require.Len(t, m.nodes[0].fetch("q", 1), 1)
	m.pass(500)
	m.kill(0)
	m.pass(10_000)
	require.Equal(t, []string{"dead", "dead"}, m.states(id)[1:])
}

// A delivery does not record the job's attributes, and still counts after a restart.
func TestLeaseCountsAfterARestart(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 1)
	n, spec := m.nodes[0], m.spec("q", "job", 1, 1, 2)
	spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, MaxTries: 1}
	id, _ := n.add(spec)
	require.Len(t, n.fetch("q", 1), 1)
	n.s.slots.attributes(n.s.index.Find(&id)).flags &^= attrDelivered // as they were recorded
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
			_, err := s.WorkingOn(m.now, &id, 0, &owner.fx)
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

// A holder counts the lease of a failed node during a pause too. Afterwards, a node that does not know of the lease may queue the job.
func TestHolderCountsALeaseThatEndsInAPause(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id := m.addWithMaxTries(0, 2, 0)
	require.Len(t, m.nodes[0].fetch("q", 1), 1)
	m.pauseAt(0, "q", PauseIn)
	m.pass(500)
	m.kill(0)
	m.pass(20_000)
	require.Zero(t, m.countInState(id, "queued"))
	for node := 1; node < 3; node++ {
		require.EqualValues(t, 1, m.attributes(id, node).Tries)
	}
}

// A lease ends while its node is down. It counts once, whether or not another holder was there to count it.
func TestLeaseThatEndsDuringARestartCountsOnce(t *testing.T) {
	t.Parallel()
	for _, down := range [][]int{{0}, {0, 1, 2}} {
		m := newMesh(t, 3)
		id := m.addWithMaxTries(0, 2, 0)
		require.Len(t, m.nodes[0].fetch("q", 1), 1)
		m.pass(500)
		log := logSnapshot(m.nodes[0])
		m.kill(down...)
		m.pass(10_000)
		restartFromLog(m.nodes[0], Trust{Complete: true, Peers: true}, log...)
		m.connect(0)
		m.pass(20_000)
		require.Equal(t, 1, m.countInState(id, "queued"), "down: %v", down)
		require.EqualValues(t, 1, m.attributes(id, 0).Tries, "down: %v", down)
	}
}

// A node without an AOF stops, and leaves a lease or a back-off to the only other holder, which then restarts. The try counts once.
func TestInheritedLeaseCountsAfterARestart(t *testing.T) {
	t.Parallel()
	for _, nacked := range []bool{false, true} {
		m := newMesh(t, 2)
		owner, successor, spec := m.nodes[0], m.nodes[1], m.spec("q", "job", 1, 1, 5)
		spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, MaxTries: 2, BackoffFirst: 5, BackoffMax: 5}
		id, _ := owner.add(spec)
		require.Len(t, owner.fetch("q", 1), 1)
		if nacked {
			require.True(t, owner.nack(id, nil))
		}
		owner.retire(false)
		restartFromLog(successor, Trust{Complete: true, Peers: true}, logSnapshot(successor)...)
		m.pass(20_000)
		require.Equal(t, "queued", m.states(id)[1], "nacked: %t", nacked)
		require.EqualValues(t, 1, m.attributes(id, 1).Tries, "nacked: %t", nacked)
	}
}

// A consumer renews a lease that has ended and was counted, and then its node restarts.
func TestCountedLeaseDoesNotCountAgainAfterARestart(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 1)
	n, spec := m.nodes[0], m.spec("q", "job", 1, 1, 2)
	spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, MaxTries: 2}
	id, _ := n.add(spec)
	require.Len(t, n.fetch("q", 1), 1)
	m.pass(3000)
	n.apply(func(s *Shard) {
		_, err := s.WorkingOn(m.now, &id, 0, &n.fx)
		require.NoError(t, err)
	})
	restartFromLog(n, Trust{Complete: true}, logSnapshot(n)...)
	m.pass(10_000)
	require.Equal(t, []string{"queued"}, m.states(id))
	require.EqualValues(t, 1, m.attributes(id, 0).Tries)
}

// Two nodes without an AOF stop in turn during one lease.
func TestLeaseThatIsInheritedTwiceCounts(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	spec := m.spec("q", "job", 1, 1, 20)
	spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, MaxTries: 1}
	id, _ := m.nodes[0].add(spec)
	require.Len(t, m.nodes[0].fetch("q", 1), 1)
	m.nodes[0].retire(false)
	m.nodes[slices.Index(m.states(id), "active")].retire(false)
	m.pass(60_000)
	require.Equal(t, 1, m.countInState(id, "dead"))
}

// The last holder owns the lease of a node that has stopped or was forgotten.
func TestLastHolderOwnsTheLease(t *testing.T) {
	t.Parallel()
	for _, forgotten := range []bool{false, true} {
		m := newMesh(t, 2)
		owner, last := m.nodes[0], m.nodes[1]
		id, _ := owner.add(m.spec("q", "job", 2, 2, 20))
		m.pass(5)
		require.Len(t, owner.fetch("q", 1), 1)
		m.pass(500)
		if forgotten {
			m.kill(0)
			last.apply(func(s *Shard) { s.Forget(m.now, last.numberOf(0), 0, 1000, &last.fx) })
		} else {
			owner.retire(false)
		}
		h := last.s.index.Find(&id)
		require.True(t, last.s.slots.get(h).withConsumer(), "forgotten: %t", forgotten)
		m.pass(25_000)
		require.Equal(t, "queued", m.states(id)[1], "forgotten: %t", forgotten)
	}
}

// A back-off ends while its node is down. The node then becomes the last holder, and restarts again.
func TestBackOffThatEndsDuringARestartIsNoLease(t *testing.T) {
	t.Parallel()
	for tries, free := range []bool{true, false} {
		m := newMesh(t, 2)
		n, spec := m.nodes[0], m.spec("q", "job", 2, 2, 5)
		spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, MaxTries: 5}
		id, _ := n.add(spec)
		m.pass(5)
		require.Len(t, n.fetch("q", 1), 1)
		require.True(t, n.nack(id, &Refusal{Delay: 2, Free: free}))
		log := logSnapshot(n)
		m.kill(0, 1)
		m.pass(3000)
		restartFromLog(n, Trust{Complete: true, Peers: true}, log...)
		n.apply(func(s *Shard) { s.Forget(m.now, n.numberOf(1), 0, 1000, &n.fx) })
		restartFromLog(n, Trust{Complete: true, Peers: true}, logSnapshot(n)...)
		m.connect(0)
		m.pass(20_000)
		require.Equal(t, "queued", m.states(id)[0], "free: %t", free)
		require.EqualValues(t, tries, m.attributes(id, 0).Tries, "free: %t", free)
	}
}

// During a replay too, only a job that a consumer has is marked as delivered.
func TestReplayMarksOnlyLeasesAsDelivered(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	n, leased, queued := m.nodes[0], m.addWithMaxTries(0, 2, 0), m.addWithMaxTries(0, 2, 0)
	require.Len(t, n.fetch("q", 1), 1)
	log := logSnapshot(n)
	n.start()
	for _, rec := range log {
		require.NoError(t, n.s.Replay(rec, 1))
	}
	require.True(t, n.s.slots.attributes(n.s.index.Find(&leased)).uncounted())
	require.False(t, n.s.slots.attributes(n.s.index.Find(&queued)).uncounted())
}

// Otherwise the holder would expect a consumer after its next restart, and leave the job out of its queue.
func TestHolderRecordsThatALeaseHasEndedInAPause(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	owner, holder := m.nodes[0], m.nodes[1]
	restartFromLog(holder, Trust{Complete: true}, logSnapshot(holder)...)
	m.connect(1)
	id, _ := owner.add(m.spec("q", "job", 2, 2, 5))
	m.pass(5)
	require.Len(t, owner.fetch("q", 1), 1)
	m.pass(500)
	var fx Effects
	h := holder.s.index.Find(&id)
	holder.s.waitForPause(h, holder.s.slots.get(h), &fx)
	require.Len(t, fx.Journal.Ends, 1)
}

// A node that gets its copy during a lease may be the one that counts it. It may also have made that delivery, and lost the job since.
func TestNewHolderCountsALease(t *testing.T) {
	t.Parallel()
	for _, emptied := range []int{0, 2} {
		m := newMesh(t, 3)
		id := m.addWithMaxTries(0, 2, 0)
		require.Len(t, m.nodes[0].fetch("q", 1), 1)
		m.pass(500)
		m.nodes[emptied].apply(func(s *Shard) { s.forget(s.index.Find(&id)) })
		giver := m.nodes[1]
		giver.apply(func(s *Shard) { s.sendCopy(m.now, s.index.Find(&id), nodeset.Of(giver.numberOf(emptied)), &giver.fx) })
		m.pass(10)
		m.kill(1, 2-emptied)
		m.pass(10_000)
		require.EqualValues(t, 1, m.attributes(id, emptied).Tries, "node %d", emptied)
	}
}
