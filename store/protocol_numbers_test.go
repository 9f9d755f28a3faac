package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/wire"
)

// If an announcement is older than the latest one about the same node, it changes nothing.
func TestOldAnnouncementIsIgnored(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 20))
	m.pass(5)
	n := m.nodes[1]
	h := n.s.index.Find(&id)
	c := n.s.slots.copies(h)
	say := func(from uint16, message wire.Message) {
		n.apply(func(s *Shard) { _ = s.Receive(m.now, from, wire.Wrap(message), &n.fx) })
	}
	say(1, &wire.Leased{Location: wire.Location{ID: id, Node: 1, Number: 9, Left: 3000}}) // from node 0 itself
	require.Equal(t, locationLeased, c.location)
	say(2, &wire.Queued{Location: wire.Location{ID: id, Node: 1, Number: 8, Left: 20_000}}) // an older announcement, from node 2
	require.Equal(t, locationLeased, c.location)
	require.LessOrEqual(t, c.until, m.now+3000)
}

// Each announcement of a node about itself has a higher number than the one before, also if the node has heard from others
// meanwhile. So a node that gets it from a third node accepts it.
func TestOwnAnnouncementsHaveHigherNumbers(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 10))
	m.pass(5)
	for range 20 { // node 2 asks, and node 0 answers that it has the job queued
		m.nodes[0].apply(func(s *Shard) {
			_ = s.Receive(m.now, 2, wire.Wrap(&wire.WillQueue{ID: id}), &m.nodes[0].fx)
		})
	}
	m.pass(5)
	m.partition([]int{0}, []int{2})
	m.nodes[0].apply(func(s *Shard) { s.Dequeue(m.now, &id, &m.nodes[0].fx) })
	queuedElsewhere := func(s *Shard) { // node 2 says that it has the job queued
		_ = s.Receive(m.now, 2, wire.Wrap(&wire.Queued{Location: wire.Location{ID: id, Node: 2, Number: 1, Left: 10_000}, ByClient: true}), &m.nodes[0].fx)
	}
	m.nodes[0].apply(queuedElsewhere)
	m.nodes[0].apply(func(s *Shard) { _, _ = s.WorkingOn(m.now, &id, 0, &m.nodes[0].fx) })
	m.pass(5)
	n := m.nodes[1]
	n.apply(func(s *Shard) { _ = s.Receive(m.now, 2, wire.Wrap(&wire.WillQueue{ID: id}), &n.fx) })
	m.pass(5)
	c := m.nodes[2].s.slots.copies(m.nodes[2].s.index.Find(&id))
	who, _ := m.nodes[2].s.limits.Nodes.Number(m.nodes[0].id)
	require.Equal(t, who, c.node)
	require.Equal(t, locationLeased, c.location, "node 2 is told that a consumer of node 0 has the job")
}

// A restarted node knows no numbers. The question of another node tells it the latest one, so its answer is newer. If a
// node makes an announcement with an old number, it gets the newer announcement as an answer.
func TestNumbersAfterARestart(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 10))
	m.pass(5)
	n := m.nodes[0]
	require.Len(t, n.fetch("q", 1), 1)
	for range 50 { // this raises the number that the others know
		n.apply(func(s *Shard) { _, _ = s.WorkingOn(m.now, &id, 0, &n.fx) })
		m.pass(1)
	}
	known := m.copiesAt(id, 1).number
	restartFromLog(n, Trust{Complete: true}, logSnapshot(n)...)
	m.updateViews()
	m.pass(2)
	c := m.copiesAt(id, 0)
	require.Zero(t, c.number)
	require.Equal(t, locationLeased, c.location)
	m.pass(9_700)
	require.Zero(t, m.countInState(id, "queued"))
	m.pass(1_500)
	require.Equal(t, []string{"queued", "active", "active"}, m.states(id))
	m.pass(11_000)
	require.Equal(t, []string{"queued", "active", "active"}, m.states(id))
	require.Greater(t, c.number, known, "it was asked and has answered")
	require.Equal(t, c.number, m.copiesAt(id, 1).number)

	m = newMesh(t, 2)
	id, _ = m.nodes[0].add(m.spec("q", "b", 2, 2, 10))
	m.pass(5)
	m.partition([]int{0}, []int{1})
	m.nodes[0].apply(func(s *Shard) {
		for range 5 {
			s.Dequeue(m.now, &id, &m.nodes[0].fx)
			s.Enqueue(m.now, &id, &m.nodes[0].fx)
		}
	})
	m.nodes[1].apply(func(s *Shard) { require.True(t, s.Enqueue(m.now, &id, &m.nodes[1].fx)) })
	require.Equal(t, []string{"queued", "queued"}, m.states(id))
	m.heal()
	m.nodes[1].apply(func(s *Shard) {
		h := s.index.Find(&id)
		s.sendQueued(h, s.others(h), false, &m.nodes[1].fx)
	})
	m.pass(5)
	require.Equal(t, []string{"queued", "active"}, m.states(id))
}

// A node that becomes a holder later gets the latest number with the job. So its announcements are newer than what the
// others know. That is tested with a job that a leaving node hands over, and with a NACK at the new holder.
func TestNewHolderLearnsNumbers(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	l := m.nodes[0]
	id, _ := l.add(m.spec("q", "b", 2, 2, 2))
	m.pass(20_000)
	l.s.view.Leaving = true
	m.updateViews()
	l.apply(func(s *Shard) { s.Drain(m.now, 0, 100, &l.fx) })
	m.pass(5)
	successor, third := 0, 0
	for i, state := range m.states(id) {
		switch {
		case state == "queued":
			successor = i
		case state == "" && i > 0:
			third = i
		}
	}
	m.moveJob("q", successor, third)
	m.pass(200)
	require.Len(t, m.nodes[third].fetch("q", 1), 1)
	m.requireNotQueued(id, 1950)

	m = newMesh(t, 5)
	for _, n := range m.nodes[2:] {
		n.alive = false
	}
	m.updateViews()
	id, _ = m.nodes[0].add(m.spec("q", "b", 3, 2, 10))
	m.pass(5000)
	require.Len(t, m.nodes[0].fetch("q", 1), 1)
	for range 5 {
		m.nodes[0].apply(func(s *Shard) { _, _ = s.WorkingOn(m.now, &id, 0, &m.nodes[0].fx) })
		m.pass(100)
	}
	m.nodes[2].alive = true
	m.updateViews()
	m.pass(5000)
	require.Equal(t, "active", m.states(id)[2])
	m.nodes[3].alive, m.nodes[4].alive = true, true
	m.updateViews()
	m.nack(id, 2)
	m.pass(3000)
	m.moveJob("q", 2, 3)
	m.pass(5)
	m.moveJob("q", 3, 4)
	m.pass(500)
	require.Len(t, m.nodes[4].fetch("q", 1), 1)
	m.requireNotQueued(id, 9900)
}

// Of two different numbers one is newer, however far apart they are. Otherwise two nodes could each take their own
// announcement for the newer one, and answer each other for ever.
func TestNumbersFarApart(t *testing.T) {
	t.Parallel()
	for _, apart := range []uint32{1, 1<<31 - 1, 1 << 31, 1<<31 + 1, 1<<32 - 1} {
		for _, a := range []uint32{0, 7, 1 << 31, 1<<32 - 1} {
			require.NotEqual(t, later(a, a+apart), later(a+apart, a), "%d and %d", a, a+apart)
		}
	}
}

// A restarted node gives a job away, and says so with a low number. A holder that hears only then where the job is asks
// the new node before it queues the job.
func TestJobGivenAwayAfterRestart(t *testing.T) {
	t.Parallel()
	for seed := range uint64(40) {
		m := newMesh(t, 3)
		for i, n := range m.nodes {
			n.s.seed = 10*seed + uint64(i)
		}
		id, _ := m.nodes[0].add(m.spec("q", "b", 2, 2, 10))
		m.pass(100)
		taker := 2
		if m.states(id)[2] != "" {
			taker = 1
		}
		n := m.nodes[0]
		require.Len(t, n.fetch("q", 1), 1)
		for range 3 {
			n.apply(func(s *Shard) { _, _ = s.WorkingOn(m.now, &id, 0, &n.fx) })
			m.pass(10)
		}
		restartFromLog(n, Trust{Complete: true}, logSnapshot(n)...)
		m.updateViews()
		m.nack(id, 0)
		m.pass(6000)
		m.moveJob("q", 0, taker)
		m.pass(10)
		require.Len(t, m.nodes[taker].fetch("q", 1), 1)
		m.requireNotQueued(id, 9900)
	}
}

// A node that asks believes what another node says about itself, also if it has heard a higher number from a node that
// is lost.
func TestAnswerWithALowNumber(t *testing.T) {
	t.Parallel()
	for try := 0; try < 40; try += stride {
		m := newMesh(t, 3)
		for range try {
			m.nodes[0].newID("q", false)
		}
		id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 10))
		m.pass(100)
		again := 1
		if !greaterFor(m.nodes[1].id, m.nodes[2].id, &id) {
			again = 2
		}
		n := m.nodes[0]
		n.fetch("q", 1)
		n.apply(func(s *Shard) { _, _ = s.WorkingOn(m.now, &id, 0, &n.fx) })
		m.pass(10)
		restartFromLog(m.nodes[again], Trust{Complete: true}, logSnapshot(m.nodes[again])...)
		m.updateViews()
		m.pass(100)
		n.alive = false
		m.updateViews()
		last := int64(0)
		for end := m.now + 25_000; m.now < end; m.pass(1) {
			for _, n := range m.nodes[1:] {
				if len(n.fetch("q", 1)) > 0 {
					require.GreaterOrEqual(t, m.now-last, int64(9000))
					last = m.now
				}
			}
		}
	}
}

// The node that has a job loses its numbers in a restart, and queues the job when the lease ends. The other holder believes it,
// and does not ask again while the next consumer has the job.
func TestQueuedWithALowNumber(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	a, b := m.nodes[0], m.nodes[1]
	id, _ := a.add(m.spec("q", "x", 2, 2, 10))
	m.pass(10)
	a.take("q")
	m.pass(10)
	b.s.slots.copies(b.s.index.Find(&id)).number = 100
	m.pass(10_100)
	require.Equal(t, []string{"queued", "active"}, m.states(id))
	m.sent = map[wire.Kind]int{}
	m.pass(5000)
	require.Zero(t, m.sent[wire.KindWillQueue])
}
