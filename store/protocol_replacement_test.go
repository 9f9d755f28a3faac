package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/replacement"
)

// replace makes changes as one Replacement.
func (n *meshNode) replace(changes func()) {
	r := replacement.New()
	n.fx.Replacement = r
	changes()
	if n.fx.Replacement = nil; r.Close() {
		n.apply(func(s *Shard) { s.Release(n.mesh.now, r.Settle(), &n.fx) })
	}
}

func (m *mesh) refuseCopies(full bool, nodes ...int) {
	for _, i := range nodes {
		m.nodes[i].refusesCopies = full
	}
}

// Holders that refuse the new job keep the old one, however it was removed, and whatever they ask.
func TestRemovalWaitsForTheAddition(t *testing.T) {
	t.Parallel()
	for name, remove := range map[string]func(*Shard, int64, *jobid.ID, *Effects) bool{
		"ACKJOB": (*Shard).Ack, "FASTACK": (*Shard).FastAck, "deletion": (*Shard).Discard,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newMesh(t, 3)
			n := m.nodes[0]
			old, _ := n.add(m.spec("old", "body", 3, 3, 300))
			m.pass(5)
			m.refuseCopies(true, 1, 2)
			n.replace(func() {
				n.apply(func(s *Shard) { require.True(t, remove(s, m.now, &old, &n.fx)) })
				n.add(m.spec("new", "body", 3, 1, 300))
			})
			m.run(20_000)
			require.Equal(t, []string{"acked", "active", "active"}, m.states(old))
			m.refuseCopies(false, 1, 2)
			m.connect(1, 2)
			m.run(20_000)
			require.Equal(t, map[string]int{"new": 3}, m.where())
			require.Equal(t, 3, m.jobCount())
		})
	}
}

func TestRemovalWaitsAfterARestart(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n := m.nodes[0]
	old, _ := n.add(m.spec("old", "body", 2, 2, 300))
	m.pass(5)
	m.refuseCopies(true, 1)
	records := logSnapshot(n)
	n.s.Attach(n.s.since, n.s.since)
	n.replace(func() {
		n.s.Ack(m.now, &old, &n.fx)
		_, err := n.s.Add(m.now, m.spec("new", "body", 2, 1, 300), &n.fx)
		require.NoError(t, err)
		records = append(records, recordsIn(&n.fx.Journal)...)
	})
	n.applyEffects()
	restartFromLog(n, Trust{Complete: true}, records...)
	m.connect(0)
	m.run(20_000)
	require.Equal(t, []string{"acked", "active"}, m.states(old))
	m.refuseCopies(false, 1)
	m.connect(1)
	m.run(20_000)
	require.Equal(t, map[string]int{"new": 2}, m.where())
	require.Equal(t, 2, m.jobCount())
}

// The other holder is down while the node stops. A third node keeps the removal for it, but only if it takes the new job.
func TestRemovalWaitsWhileTheNodeStops(t *testing.T) {
	t.Parallel()
	for _, refuses := range []bool{true, false} {
		m := newMesh(t, 3)
		n := m.nodes[0]
		m.fail(2)
		old, _ := n.add(m.spec("old", "body", 2, 2, 300))
		m.pass(5)
		m.connect(2)
		m.fail(1)
		m.refuseCopies(refuses, 2)
		n.replace(func() {
			n.ack(old)
			n.add(m.spec("new", "body", 2, 1, 300))
		})
		n.fetch("new", 1) // so it is not handed over
		n.s.view.Leaving, n.s.view.Ending = true, true
		n.apply(func(s *Shard) { s.Retire(m.now, 0, 1000, true, true, &n.fx) })
		m.pass(10)
		m.fail(0)
		m.connect(1)
		m.run(10_000)
		require.Equal(t, refuses, m.nodes[1].s.lives(&old))
	}
}

func TestAckOfAnUnknownJobWaitsForTheAddition(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	old, _ := m.nodes[1].add(m.spec("old", "body", 1, 1, 300))
	m.refuseCopies(true, 1)
	n := m.nodes[0]
	n.replace(func() {
		n.ack(old)
		n.add(m.spec("new", "body", 2, 1, 300))
	})
	m.run(5000)
	require.Equal(t, []string{"", "queued"}, m.states(old))
	require.Equal(t, []string{"body"}, n.fetch("new", 1))
	n.apply(func(*Shard) { n.purge("new", Purgeable) })
	m.run(100)
	require.Equal(t, []string{"", ""}, m.states(old), "the new job has ended")
}

// The new job is replaced or moved in its turn, before it has a copy.
func TestRemovalWaitsForLaterAdditions(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	n := m.nodes[0]
	first, _ := n.add(m.spec("q", "body", 3, 3, 300))
	m.pass(5)
	m.refuseCopies(true, 1, 2)
	latest := first
	for range 3 {
		n.replace(func() {
			n.ack(latest)
			latest, _ = n.add(m.spec("q", "body", 3, 1, 300))
		})
	}
	require.True(t, n.move("q", "moved"))
	m.run(5000)
	require.Equal(t, []string{"acked", "active", "active"}, m.states(first))
	m.refuseCopies(false, 1, 2)
	m.connect(1, 2)
	m.run(20_000)
	require.Equal(t, map[string]int{"moved": 3}, m.where())
}

// A node that reaches no peer replaces two jobs again and again.
func TestReplacementsAtALoneNode(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n := m.nodes[0]
	var ids [2]jobid.ID
	for i := range ids {
		ids[i], _ = n.add(m.spec("q", "body", 2, 2, 300))
	}
	m.pass(5)
	first := ids[0]
	m.kill(1)
	for range 100 {
		n.replace(func() {
			for i := range ids {
				n.ack(ids[i])
				ids[i], _ = n.add(m.spec("q", "body", 2, 1, 300))
			}
		})
	}
	m.refuseCopies(true, 1)
	m.connect(1)
	m.run(10_000)
	require.True(t, m.nodes[1].s.lives(&first))
	m.refuseCopies(false, 1)
	m.connect(1)
	m.run(20_000)
	require.Equal(t, map[string]int{"q": 4}, m.where())
	require.Equal(t, 4, m.jobCount())
}

// A job that is added and removed by the same Replacement holds nothing up.
func TestReplacementDoesNotWaitForItself(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n := m.nodes[0]
	old, _ := n.add(m.spec("q", "body", 2, 2, 300))
	m.pass(5)
	m.refuseCopies(true, 1)
	n.replace(func() {
		n.ack(old)
		brief, _ := n.add(m.spec("q", "body", 2, 1, 300))
		n.ack(brief)
	})
	m.run(100)
	require.Zero(t, m.jobCount())
}

// Only the first moves leave an id that waits for a dead holder. That holder keeps it until the job has another copy.
func TestRotationWithADeadHolder(t *testing.T) {
	t.Parallel()
	for nodes := 2; nodes <= 3; nodes++ {
		m := newMesh(t, nodes)
		n, last := m.nodes[0], nodes-1
		first, _ := n.add(m.spec("ring", "body", nodes, nodes, 300))
		m.pass(5)
		m.kill(last)
		for range 1000 {
			require.True(t, n.move("ring", "ring"))
			m.pass(5)
		}
		require.LessOrEqual(t, n.s.Jobs(), 3, "the element and its first ids")
		m.refuseCopies(true, last)
		m.connect(last)
		m.run(10_000)
		require.Equal(t, nodes == 2, m.nodes[last].s.lives(&first), "it has the only other copy")
		m.refuseCopies(false, last)
		m.connect(last)
		m.run(20_000)
		require.Equal(t, map[string]int{"ring": nodes}, m.where())
		require.Equal(t, nodes, m.jobCount())
	}
}

// A job is replaced by one with the same key, at a node without a copy. The claim must not wait for the withheld acknowledgement.
func TestReplacementWithTheSameKey(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	first := m.nodes[1].addUnique(m.unique("key", 1, 0))
	m.run(100)
	n, old, next := m.nodes[0], first(), m.unique("key", 2, 0)
	var added func() jobid.ID
	n.replace(func() {
		n.apply(func(s *Shard) { _, _ = s.AckDelivery(m.now, &old, 1, &n.fx) })
		added = n.addUnique(next)
	})
	m.run(5000)
	require.Equal(t, next.ID, added())
}
