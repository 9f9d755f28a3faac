package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// Holders that refuse the new job keep the old one, however it was removed, and whatever they ask.
func TestRemovalWaitsForTheAddition(t *testing.T) {
	t.Parallel()
	for name, remove := range map[string]func(*protocol.Shard, unit.Millis, *jobid.ID, *model.Effects) bool{
		"ACKJOB": (*protocol.Shard).Ack, "FASTACK": (*protocol.Shard).FastAck, "deletion": (*protocol.Shard).Discard,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := storetest.NewMesh(t, 3)
			n := m.Nodes[0]
			old, _ := n.Add(m.Spec("old", "body", 3, 3, 300))
			m.Pass(5)
			m.RefuseCopies(true, 1, 2)
			n.Replace(func() {
				n.Apply(func(s *protocol.Shard) { require.True(t, remove(s, m.Now, &old, &n.Fx)) })
				n.Add(m.Spec("new", "body", 3, 1, 300))
			})
			m.Run(20_000)
			require.Equal(t, []string{"acked", "active", "active"}, m.States(old))
			m.RefuseCopies(false, 1, 2)
			m.Connect(1, 2)
			m.Run(20_000)
			require.Equal(t, map[string]int{"new": 3}, m.Where())
			require.Equal(t, 3, m.JobCount())
		})
	}
}

func TestRemovalWaitsAfterARestart(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	n := m.Nodes[0]
	old, _ := n.Add(m.Spec("old", "body", 2, 2, 300))
	m.Pass(5)
	m.RefuseCopies(true, 1)
	records := storetest.LogSnapshot(n)
	n.S.Table.Attach(n.S.Table.FirstSegment(), n.S.Table.FirstSegment())
	n.Replace(func() {
		n.S.Ack(m.Now, &old, &n.Fx)
		_, err := n.S.Add(m.Now, m.Spec("new", "body", 2, 1, 300), &n.Fx)
		require.NoError(t, err)
		records = append(records, storetest.RecordsIn(&n.Fx.Journal)...)
	})
	n.ApplyEffects()
	storetest.RestartFromLog(n, model.Trust{Complete: true}, records...)
	m.Connect(0)
	m.Run(20_000)
	require.Equal(t, []string{"acked", "active"}, m.States(old))
	m.RefuseCopies(false, 1)
	m.Connect(1)
	m.Run(20_000)
	require.Equal(t, map[string]int{"new": 2}, m.Where())
	require.Equal(t, 2, m.JobCount())
}

// The other holder is down while the node stops. A third node keeps the removal for it, but only if it takes the new job.
func TestRemovalWaitsWhileTheNodeStops(t *testing.T) {
	t.Parallel()
	for _, refuses := range []bool{true, false} {
		m := storetest.NewMesh(t, 3)
		n := m.Nodes[0]
		m.Fail(2)
		old, _ := n.Add(m.Spec("old", "body", 2, 2, 300))
		m.Pass(5)
		m.Connect(2)
		m.Fail(1)
		m.RefuseCopies(refuses, 2)
		n.Replace(func() {
			n.Ack(old)
			n.Add(m.Spec("new", "body", 2, 1, 300))
		})
		n.Fetch("new", 1) // so it is not handed over
		n.S.Table.View().Departure = model.Stops
		n.Apply(func(s *protocol.Shard) {
			s.Leaving.Retire(m.Now, model.WholeWalk(), model.Retirement{KeepsJobs: true, FirstRound: true}, &n.Fx)
		})
		m.Pass(10)
		m.Fail(0)
		m.Connect(1)
		m.Run(10_000)
		require.Equal(t, refuses, m.Nodes[1].S.Table.Lives(&old))
	}
}

func TestAckOfAnUnknownJobWaitsForTheAddition(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	old, _ := m.Nodes[1].Add(m.Spec("old", "body", 1, 1, 300))
	m.RefuseCopies(true, 1)
	n := m.Nodes[0]
	n.Replace(func() {
		n.Ack(old)
		n.Add(m.Spec("new", "body", 2, 1, 300))
	})
	m.Run(5000)
	require.Equal(t, []string{"", "queued"}, m.States(old))
	require.Equal(t, []string{"body"}, n.Fetch("new", 1))
	n.Apply(func(*protocol.Shard) { n.Purge("new", model.Purgeable) })
	m.Run(100)
	require.Equal(t, []string{"", ""}, m.States(old), "the new job has ended")
}

// The new job is replaced or moved in its turn, before it has a copy.
func TestRemovalWaitsForLaterAdditions(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	n := m.Nodes[0]
	first, _ := n.Add(m.Spec("q", "body", 3, 3, 300))
	m.Pass(5)
	m.RefuseCopies(true, 1, 2)
	latest := first
	for range 3 {
		n.Replace(func() {
			n.Ack(latest)
			latest, _ = n.Add(m.Spec("q", "body", 3, 1, 300))
		})
	}
	require.True(t, n.Move("q", "moved"))
	m.Run(5000)
	require.Equal(t, []string{"acked", "active", "active"}, m.States(first))
	m.RefuseCopies(false, 1, 2)
	m.Connect(1, 2)
	m.Run(20_000)
	require.Equal(t, map[string]int{"moved": 3}, m.Where())
}

// A node that reaches no peer replaces two jobs again and again.
func TestReplacementsAtALoneNode(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	n := m.Nodes[0]
	var ids [2]jobid.ID
	for i := range ids {
		ids[i], _ = n.Add(m.Spec("q", "body", 2, 2, 300))
	}
	m.Pass(5)
	first := ids[0]
	m.Kill(1)
	for range 100 {
		n.Replace(func() {
			for i := range ids {
				n.Ack(ids[i])
				ids[i], _ = n.Add(m.Spec("q", "body", 2, 1, 300))
			}
		})
	}
	m.RefuseCopies(true, 1)
	m.Connect(1)
	m.Run(10_000)
	require.True(t, m.Nodes[1].S.Table.Lives(&first))
	m.RefuseCopies(false, 1)
	m.Connect(1)
	m.Run(20_000)
	require.Equal(t, map[string]int{"q": 4}, m.Where())
	require.Equal(t, 4, m.JobCount())
}

// A job that is added and removed by the same Replacement holds nothing up.
func TestReplacementDoesNotWaitForItself(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	n := m.Nodes[0]
	old, _ := n.Add(m.Spec("q", "body", 2, 2, 300))
	m.Pass(5)
	m.RefuseCopies(true, 1)
	n.Replace(func() {
		n.Ack(old)
		brief, _ := n.Add(m.Spec("q", "body", 2, 1, 300))
		n.Ack(brief)
	})
	m.Run(100)
	require.Zero(t, m.JobCount())
}

// Only the first moves leave an id that waits for a dead holder. That holder keeps it until the job has another copy.
func TestRotationWithADeadHolder(t *testing.T) {
	t.Parallel()
	for nodes := 2; nodes <= 3; nodes++ {
		m := storetest.NewMesh(t, nodes)
		n := m.Nodes[0]
		last := nodes - 1
		first, _ := n.Add(m.Spec("ring", "body", nodes, nodes, 300))
		m.Pass(5)
		m.Kill(last)
		for range 1000 {
			require.True(t, n.Move("ring", "ring"))
			m.Pass(5)
		}
		require.LessOrEqual(t, n.S.Jobs(), 3, "the element and its first ids")
		m.RefuseCopies(true, last)
		m.Connect(last)
		m.Run(10_000)
		require.Equal(t, nodes == 2, m.Nodes[last].S.Table.Lives(&first), "it has the only other copy")
		m.RefuseCopies(false, last)
		m.Connect(last)
		m.Run(20_000)
		require.Equal(t, map[string]int{"ring": nodes}, m.Where())
		require.Equal(t, nodes, m.JobCount())
	}
}

// A job is replaced by one with the same key, at a node without a copy. The claim must not wait for the withheld acknowledgement.
func TestReplacementWithTheSameKey(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	first := m.Nodes[1].AddUnique(m.Unique("key", 1, 0))
	m.Run(100)
	n := m.Nodes[0]
	old := first()
	next := m.Unique("key", 2, 0)
	var added func() jobid.ID
	n.Replace(func() {
		n.Apply(func(s *protocol.Shard) { _, _ = s.AckDelivery(m.Now, &old, 1, &n.Fx) })
		added = n.AddUnique(next)
	})
	m.Run(5000)
	require.Equal(t, next.ID, added())
}
