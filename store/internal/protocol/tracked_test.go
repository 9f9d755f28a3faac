package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// If an announcement is older than the latest one about the same node, it changes nothing.
func TestOldAnnouncementIsIgnored(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 20))
	m.Pass(5)
	n := m.Nodes[1]
	h := n.S.Table.Handle(&id)
	c := n.S.Table.Copies(h)
	say := func(from nodeset.Node, message wire.Message) {
		n.Apply(func(s *protocol.Shard) { _ = s.Receive(m.Now, from, wire.Wrap(message), &n.Fx) })
	}
	say(1, &wire.Leased{ID: id, Node: 1, Number: 9, Left: 3000}) // from node 0 itself
	require.Equal(t, ownership.OnLease, c.Location())
	say(2, &wire.Queued{ID: id, Node: 1, Number: 8, Left: 20_000}) // an older announcement, from node 2
	require.Equal(t, ownership.OnLease, c.Location())
	require.LessOrEqual(t, c.Until(), m.Now+3000)
}

// Each announcement of a node about itself has a higher number than the one before, also if the node has heard from others
// meanwhile. So a node that gets it from a third node accepts it.
func TestOwnAnnouncementsHaveHigherNumbers(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 10))
	m.Pass(5)
	for range 20 { // node 2 asks, and node 0 answers that it has the job queued
		m.Nodes[0].Apply(func(s *protocol.Shard) {
			_ = s.Receive(m.Now, 2, wire.Wrap(&wire.WillQueue{ID: id}), &m.Nodes[0].Fx)
		})
	}
	m.Pass(5)
	m.Partition([]int{0}, []int{2})
	m.Nodes[0].Apply(func(s *protocol.Shard) { s.Queues.Dequeue(m.Now, &id, &m.Nodes[0].Fx) })
	queuedElsewhere := func(s *protocol.Shard) { // node 2 says that it has the job queued
		_ = s.Receive(m.Now, 2, wire.Wrap(&wire.Queued{ID: id, Node: 2, Number: 1, Left: 10_000, ByClient: true}), &m.Nodes[0].Fx)
	}
	m.Nodes[0].Apply(queuedElsewhere)
	m.Nodes[0].Apply(func(s *protocol.Shard) { _, _ = s.WorkingOn(m.Now, &id, 0, &m.Nodes[0].Fx) })
	m.Pass(5)
	n := m.Nodes[1]
	n.Apply(func(s *protocol.Shard) { _ = s.Receive(m.Now, 2, wire.Wrap(&wire.WillQueue{ID: id}), &n.Fx) })
	m.Pass(5)
	c := m.Nodes[2].S.Table.Copies(m.Nodes[2].S.Table.Handle(&id))
	who, _ := m.Nodes[2].S.Table.Limits().Nodes.Number(m.Nodes[0].ID)
	require.Equal(t, who, c.Owner())
	require.Equal(t, ownership.OnLease, c.Location(), "node 2 is told that a consumer of node 0 has the job")
}

// A restarted node knows no numbers. The question of another node tells it the latest one, so its answer is newer. If a
// node makes an announcement with an old number, it gets the newer announcement as an answer.
func TestNumbersAfterARestart(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 10))
	m.Pass(5)
	n := m.Nodes[0]
	require.Len(t, n.Fetch("q", 1), 1)
	for range 50 { // this raises the number that the others know
		n.Apply(func(s *protocol.Shard) { _, _ = s.WorkingOn(m.Now, &id, 0, &n.Fx) })
		m.Pass(1)
	}
	known := m.CopiesAt(id, 1).Number()
	storetest.RestartFromLog(n, model.Trust{Complete: true}, storetest.LogSnapshot(n)...)
	m.UpdateViews()
	m.Pass(2)
	c := m.CopiesAt(id, 0)
	require.Zero(t, c.Number())
	require.Equal(t, ownership.OnLease, c.Location())
	m.Pass(9_700)
	require.Zero(t, m.CountInState(id, "queued"))
	m.Pass(1_500)
	require.Equal(t, []string{"queued", "active", "active"}, m.States(id))
	m.Pass(11_000)
	require.Equal(t, []string{"queued", "active", "active"}, m.States(id))
	require.Greater(t, c.Number(), known, "it was asked and has answered")
	require.Equal(t, c.Number(), m.CopiesAt(id, 1).Number())

	m = storetest.NewMesh(t, 2)
	id, _ = m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 10))
	m.Pass(5)
	m.Partition([]int{0}, []int{1})
	m.Nodes[0].Apply(func(s *protocol.Shard) {
		for range 5 {
			s.Queues.Dequeue(m.Now, &id, &m.Nodes[0].Fx)
			s.Enqueue(m.Now, &id, &m.Nodes[0].Fx)
		}
	})
	m.Nodes[1].Apply(func(s *protocol.Shard) { require.True(t, s.Enqueue(m.Now, &id, &m.Nodes[1].Fx)) })
	require.Equal(t, []string{"queued", "queued"}, m.States(id))
	m.Heal()
	m.Nodes[1].Apply(func(s *protocol.Shard) {
		h := s.Table.Handle(&id)
		protocol.SendQueued(s, h, s.Table.Others(h), false, &m.Nodes[1].Fx)
	})
	m.Pass(5)
	require.Equal(t, []string{"queued", "active"}, m.States(id))
}

// A node that becomes a holder later gets the latest number with the job. So its announcements are newer than what the
// others know. That is tested with a job that a leaving node hands over, and with a NACK at the new holder.
func TestNewHolderLearnsNumbers(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 4)
	l := m.Nodes[0]
	id, _ := l.Add(m.Spec("q", "b", 2, 2, 2))
	m.Pass(20_000)
	l.S.Table.View().Departure = model.Leaves
	m.UpdateViews()
	l.Apply(func(s *protocol.Shard) { s.Leaving.Drain(m.Now, model.WholeWalk(), &l.Fx) })
	m.Pass(5)
	successor := 0
	third := 0
	for i, state := range m.States(id) {
		switch {
		case state == "queued":
			successor = i
		case state == "" && i > 0:
			third = i
		}
	}
	m.MoveJob("q", successor, third)
	m.Pass(200)
	require.Len(t, m.Nodes[third].Fetch("q", 1), 1)
	m.RequireNotQueued(id, 1950)

	m = storetest.NewMesh(t, 5)
	for _, n := range m.Nodes[2:] {
		n.Alive = false
	}
	m.UpdateViews()
	id, _ = m.Nodes[0].Add(m.Spec("q", "b", 3, 2, 10))
	m.Pass(5000)
	require.Len(t, m.Nodes[0].Fetch("q", 1), 1)
	for range 5 {
		m.Nodes[0].Apply(func(s *protocol.Shard) { _, _ = s.WorkingOn(m.Now, &id, 0, &m.Nodes[0].Fx) })
		m.Pass(100)
	}
	m.Nodes[2].Alive = true
	m.UpdateViews()
	m.Pass(5000)
	require.Equal(t, "active", m.States(id)[2])
	m.Nodes[3].Alive = true
	m.Nodes[4].Alive = true
	m.UpdateViews()
	m.Nack(id, 2)
	m.Pass(3000)
	m.MoveJob("q", 2, 3)
	m.Pass(5)
	m.MoveJob("q", 3, 4)
	m.Pass(500)
	require.Len(t, m.Nodes[4].Fetch("q", 1), 1)
	m.RequireNotQueued(id, 9900)
}

// Of two different numbers one is newer, however far apart they are. Otherwise two nodes could each take their own
// announcement for the newer one, and answer each other for ever.
func TestNumbersFarApart(t *testing.T) {
	t.Parallel()
	for _, apart := range []uint32{1, 1<<31 - 1, 1 << 31, 1<<31 + 1, 1<<32 - 1} {
		for _, a := range []uint32{0, 7, 1 << 31, 1<<32 - 1} {
			require.NotEqual(t, model.Later(a, a+apart), model.Later(a+apart, a), "%d and %d", a, a+apart)
		}
	}
}

// A restarted node gives a job away, and says so with a low number. A holder that hears only then where the job is asks
// the new node before it queues the job.
func TestJobGivenAwayAfterRestart(t *testing.T) {
	t.Parallel()
	for seed := range uint64(40) {
		m := storetest.NewMesh(t, 3)
		for i, n := range m.Nodes {
			n.S.Table.Seed(10*seed + uint64(i))
		}
		id, _ := m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 10))
		m.Pass(100)
		taker := 2
		if m.States(id)[2] != "" {
			taker = 1
		}
		n := m.Nodes[0]
		require.Len(t, n.Fetch("q", 1), 1)
		for range 3 {
			n.Apply(func(s *protocol.Shard) { _, _ = s.WorkingOn(m.Now, &id, 0, &n.Fx) })
			m.Pass(10)
		}
		storetest.RestartFromLog(n, model.Trust{Complete: true}, storetest.LogSnapshot(n)...)
		m.UpdateViews()
		m.Nack(id, 0)
		m.Pass(6000)
		m.MoveJob("q", 0, taker)
		m.Pass(10)
		require.Len(t, m.Nodes[taker].Fetch("q", 1), 1)
		m.RequireNotQueued(id, 9900)
	}
}

// A node that asks believes what another node says about itself, also if it has heard a higher number from a node that
// is lost.
func TestAnswerWithALowNumber(t *testing.T) {
	t.Parallel()
	for try := range 40 {
		m := storetest.NewMesh(t, 3)
		for range try {
			m.Nodes[0].NewID("q", false)
		}
		id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 10))
		m.Pass(100)
		again := 1
		if !model.GreaterFor(m.Nodes[1].ID, m.Nodes[2].ID, &id) {
			again = 2
		}
		n := m.Nodes[0]
		n.Fetch("q", 1)
		n.Apply(func(s *protocol.Shard) { _, _ = s.WorkingOn(m.Now, &id, 0, &n.Fx) })
		m.Pass(10)
		storetest.RestartFromLog(m.Nodes[again], model.Trust{Complete: true}, storetest.LogSnapshot(m.Nodes[again])...)
		m.UpdateViews()
		m.Pass(100)
		n.Alive = false
		m.UpdateViews()
		last := unit.Millis(0)
		for end := m.Now + 25_000; m.Now < end; m.Pass(1) {
			for _, n := range m.Nodes[1:] {
				if len(n.Fetch("q", 1)) > 0 {
					require.GreaterOrEqual(t, m.Now-last, unit.Millis(9000))
					last = m.Now
				}
			}
		}
	}
}

// The node that has a job loses its numbers in a restart, and queues the job when the lease ends. The other holder believes it,
// and does not ask again while the next consumer has the job.
func TestQueuedWithALowNumber(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	a := m.Nodes[0]
	b := m.Nodes[1]
	id, _ := a.Add(m.Spec("q", "x", 2, 2, 10))
	m.Pass(10)
	a.Take("q")
	m.Pass(10)
	setNumber(b.S.Table.Copies(b.S.Table.Handle(&id)), 100)
	m.Pass(10_100)
	require.Equal(t, []string{"queued", "active"}, m.States(id))
	m.Sent = map[wire.Kind]int{}
	m.Pass(5000)
	require.Zero(t, m.Sent[wire.KindWillQueue])
}
