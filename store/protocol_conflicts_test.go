package store

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// queuedOnBothSides returns two nodes that have each queued the same job while they were cut off.
func queuedOnBothSides(t *testing.T) (*mesh, jobid.ID) {
	m := newMesh(t, 2)
	id, _ := m.nodes[0].add(m.spec("q", "a", 2, 2, 60))
	m.pass(10)
	m.partition([]int{0}, []int{1})
	m.pass(62_000)
	require.Equal(t, []string{"queued", "queued"}, m.states(id))
	return m, id
}

// A node does not ask about a job in its queue. So without a word over the new link, both would deliver the job.
func TestJobLeavesSecondQueueAfterPartition(t *testing.T) {
	t.Parallel()
	m, id := queuedOnBothSides(t)
	m.heal()
	m.connect(1)
	m.pass(10)
	require.ElementsMatch(t, []string{"queued", "active"}, m.states(id))
}

// The same holds if a consumer has got the job from the node that queued it again.
func TestLeasedJobLeavesQueueAfterPartition(t *testing.T) {
	t.Parallel()
	m, id := queuedOnBothSides(t)
	require.Equal(t, []string{"a"}, m.nodes[1].fetch("q", 1))
	m.heal()
	m.connect(1)
	m.pass(10)
	require.Equal(t, []string{"active", "active"}, m.states(id))
}

// A node with a full disk drops what it hears about the location of a job. It asks for that again when it has space.
func TestDroppedLocationIsAskedForAgain(t *testing.T) {
	t.Parallel()
	m, id := queuedOnBothSides(t)
	n := m.nodes[0]
	other, _ := meshIndex{m, 0}.Number(m.nodes[1].id)
	n.apply(func(s *Shard) {
		s.Refuse(m.now, other, &wire.Queued{Location: wire.Location{ID: id, Node: other}}, &n.fx)
	})
	require.Equal(t, nodeset.Of(other), n.s.Missed())
}

// Each node on the way of a job knows only the next one. ENQUEUE at the first one must reach the last one.
func TestEnqueueFollowsJobThroughHandovers(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	id, _ := m.nodes[0].add(m.spec("q", "a", 1, 1, 60))
	for from := range 3 {
		m.moveJob("q", from, from+1)
		m.pass(10)
	}
	require.Equal(t, []string{"active", "active", "active", "queued"}, m.states(id))
	m.nodes[0].apply(func(s *Shard) { require.True(t, s.Enqueue(m.now, &id, &m.nodes[0].fx)) })
	m.pass(20)
	require.Equal(t, 1, m.countInState(id, "queued"))
}

// The node that gets ENQUEUE may hand the job on before it hears that a third node has it. So the third one gives way.
func TestEnqueueTakesJobFromUnknownNode(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	id, _ := m.nodes[0].add(m.spec("q", "a", 1, 1, 60))
	for from := range 2 {
		m.moveJob("q", from, from+1)
		m.pass(10)
	}
	m.nodes[0].apply(func(s *Shard) { require.True(t, s.Enqueue(m.now, &id, &m.nodes[0].fx)) })
	m.moveJob("q", 0, 3)
	m.pass(20)
	require.Equal(t, []string{"active", "active", "active", "queued"}, m.states(id))
}

// A holder that hears another one's question just before it asks itself must not queue the job at the same time.
func TestHoldersAskRightAfterEachOther(t *testing.T) {
	t.Parallel()
	for _, order := range [][]int{{1, 2}, {2, 1}} {
		m := newMesh(t, 3)
		id, _ := m.nodes[0].add(m.spec("q", "a", 3, 3, 60))
		m.pass(10)
		m.fail(0)
		for i, n := range order {
			s := m.nodes[n].s
			h := s.index.Find(&id)
			s.reschedule(h, func() { s.slots.get(h).qtime, s.slots.copies(h).node = m.now+1000+5*int64(i), nodeset.Self })
		}
		m.pass(900)
		m.extraDelay = map[[2]int]int64{{1, 2}: 20, {2, 1}: 20}
		m.pass(110)
		require.Equal(t, 1, m.countInState(id, "queued"), "node %d asks first", order[0])
	}
}

// The winner of a tie has asked only the node that had the job, when it hears the loser's question. Its own messages are late,
// and the loser's QUEUED is slow.
func TestWinnerOfATieAnswersAtOnce(t *testing.T) {
	t.Parallel()
	m, id, winner, loser := rivals(t)
	loser.hasAskedOne(id, 300)
	winner.hasAskedOne(id, 365)
	m.extraDelay = map[[2]int]int64{{winner.num, loser.num}: 200}
	m.pass(100)
	m.extraDelay[[2]int{loser.num, winner.num}] = 100
	m.pass(270)
	require.Equal(t, "queued", m.states(id)[winner.num])
	require.Equal(t, "active", m.states(id)[loser.num])
}

// The job is in the queue of a node that the other side of the partition gets to know only afterwards.
func TestJobLeavesQueueOfNewHolder(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	m.fail(2)
	id, _ := m.nodes[0].add(m.spec("q", "a", 2, 2, 60))
	m.pass(10)
	m.connect(2)
	m.partition([]int{0, 2}, []int{1})
	m.moveJob("q", 0, 2)
	m.fail(0)
	m.pass(62_000)
	require.Equal(t, []string{"down", "queued", "queued"}, m.states(id))
	m.heal()
	m.connect(1)
	m.run(500)
	require.Equal(t, 1, m.countInState(id, "queued"))
}

// After a restart the numbers of a job begin anew, so a holder may take every answer about a third node for outdated. It
// must ask that node itself before it queues the job.
func TestHolderAsksNodesThatAnswersName(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	m.fail(2, 3)
	id, _ := m.nodes[0].add(m.spec("q", "a", 2, 2, 60))
	m.pass(10)
	m.connect(2, 3)
	m.pass(30_000)
	m.moveJob("q", 0, 2)
	m.pass(10)
	m.moveJob("q", 2, 3)
	m.pass(10)
	require.Equal(t, []string{"a"}, m.nodes[3].fetch("q", 1))
	s := m.nodes[1].s
	s.slots.copies(s.index.Find(&id)).number = 100
	for range 350 {
		m.pass(100)
		require.Zero(t, m.countInState(id, "queued"))
	}
	j, _ := s.Get(&id)
	require.Zero(t, j.Redeliveries)
}

// Two holders ask at the same time, and the loser of the tie waits. Then the winner passes on what it knew, which is about
// to expire. That does not end the wait.
func TestOldAnswerDoesNotEndDeferral(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 10))
	m.pass(10)
	m.fail(0)
	m.partition([]int{1}, []int{2})
	loser := m.nodes[1]
	if loser.s.winsTie(nodeset.Self, 2, &id) {
		loser = m.nodes[2]
	}
	const gone, winner = 1, 2 // their numbers at either node
	for !loser.s.slots.copies(loser.s.index.Find(&id)).waitsForAnswer() {
		m.pass(10)
	}
	loser.apply(func(s *Shard) {
		_ = s.Receive(m.now, winner, wire.Wrap(&wire.WillQueue{ID: id, Number: 9}), &loser.fx)
		_ = s.Receive(m.now, winner, wire.Wrap(&wire.Queued{Location: wire.Location{ID: id, Node: gone, Number: 9, Left: 1}}), &loser.fx)
	})
	m.pass(2*askAllBefore + 100)
	require.Equal(t, "active", m.states(id)[loser.num])
	m.pass(deferMax)
	require.Equal(t, "queued", m.states(id)[loser.num])
}

// NACK FREE counts nothing, but ends a lease at another node as every NACK does.
func TestFreeNackEndsLeaseElsewhere(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	id, _ := m.nodes[0].add(m.spec("q", "a", 2, 2, 60))
	m.pass(10)
	require.Equal(t, []string{"a"}, m.nodes[0].fetch("q", 1))
	n := m.nodes[1]
	n.apply(func(s *Shard) { require.True(t, s.Nack(m.now, &id, &Refusal{Delay: -1, Free: true}, &n.fx)) })
	m.pass(10)
	require.Equal(t, []string{"active", "queued"}, m.states(id))
	s := m.nodes[0].s
	require.NotEqual(t, uint16(nodeset.Self), s.slots.copies(s.index.Find(&id)).node, "the lease goes on")
}

// The node that delivered a job is away when its consumer gives it back. It must not go on with the lease.
func TestLeaseEndsWhileItsNodeIsAway(t *testing.T) {
	t.Parallel()
	for name, how := range map[string]Refusal{"NACK": {Delay: -1}, "FREE": {Delay: -1, Free: true}, "DELAY": {Delay: 5}} {
		for _, restarts := range []bool{false, true} {
			m := newMesh(t, 3)
			id, _ := m.nodes[0].add(m.spec("q", "a", 3, 3, 300))
			m.pass(10)
			require.Equal(t, []string{"a"}, m.nodes[0].fetch("q", 1))
			m.pass(1000)
			m.partition([]int{0}, []int{1, 2})
			require.True(t, m.nodes[1].nack(id, &how))
			m.pass(1000)
			if m.heal(); restarts {
				restartFromLog(m.nodes[0], Trust{Complete: true, Peers: true}, logSnapshot(m.nodes[0])...)
			}
			m.connect(0)
			m.pass(7000)
			require.Equal(t, []string{"active", "queued", "active"}, m.states(id), "%s, restart: %v", name, restarts)
		}
	}
}

// A node that has restarted announces a job with low numbers. The other holders still wait for the end of its lease.
func TestLeaseWithLowerNumberIsRespected(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	id, _ := m.nodes[0].add(m.spec("q", "a", 2, 2, 60))
	m.pass(61_000)
	own, other := m.nodes[0].s, m.nodes[1].s
	own.slots.copies(own.index.Find(&id)).number = 0
	other.slots.copies(other.index.Find(&id)).number = 100
	m.pass(30_000)
	m.nodes[0].apply(func(s *Shard) {
		_, err := s.Fetch(m.now, []byte("q"), Taking{Token: true}, 1, &m.nodes[0].fx, func(*Job) bool { return true })
		require.NoError(t, err)
	})
	m.pass(10)
	m.fail(0)
	m.pass(59_000)
	require.Equal(t, []string{"down", "active"}, m.states(id))
}

// A fault has left a job in two queues. One of the two nodes leaves it to a third one, which has just heard of the other.
func TestSecondQueueMovesOn(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 10))
	m.pass(10)
	n := m.nodes[2]
	n.apply(func(s *Shard) {
		there := wire.Location{ID: id, Node: 1, Number: 5, Left: 10_000, Counts: wire.Counts{Redeliveries: 1}}
		_ = s.Receive(m.now, 1, wire.Wrap(&wire.Queued{Location: there}), &n.fx)
		_ = s.Receive(m.now, 2, wire.Wrap(&wire.Enqueue{ID: id, Number: 5}), &n.fx)
	})
	m.pass(10)
	require.Equal(t, []string{"active", "active", "queued"}, m.states(id))
}

// A job has moved twice when its former consumer says WORKING at the first node, which does not know the last one.
func TestWorkingReachesAnUnknownHolder(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 1, 1, 10))
	m.moveJob("q", 0, 1)
	m.pass(10)
	m.moveJob("q", 1, 2)
	m.pass(10)
	require.Equal(t, []string{"active", "active", "queued"}, m.states(id))
	n := m.nodes[0]
	n.apply(func(s *Shard) { require.NoError(t, errorOf(s.WorkingOn(m.now, &id, 0, &n.fx))) })
	m.pass(10)
	require.Zero(t, m.countInState(id, "queued"))
}

// A holder waits for the winner of a tie, and a third one asks just before that wait ends. Only one of them queues the job.
func TestQuestionAtTheEndOfADeferral(t *testing.T) {
	t.Parallel()
	for seed := range 60 {
		m, late := newMesh(t, 4), int64(250+seed%3*250)
		m.nodes[0].rnd = rand.New(rand.NewPCG(uint64(seed), 4))
		m.extraDelay = map[[2]int]int64{{1, 2}: 20, {2, 1}: 20}
		id, _ := m.nodes[0].add(m.spec("q", "b", 4, 4, 10))
		m.pass(10)
		m.fail(0, 3)
		a, b := m.nodes[1], m.nodes[2]
		h := a.s.index.Find(&id)
		a.s.reschedule(h, func() { a.s.slots.copies(h).asked, a.s.slots.get(h).qtime = askedAll, m.now+askAllBefore })
		for other := range a.s.others(h).Without(2).Each {
			a.s.deferTo(m.now, h, other)
		}
		h = b.s.index.Find(&id)
		b.s.reschedule(h, func() { b.s.slots.get(h).qtime = m.now + askOneBefore + late })
		for range 400 {
			m.pass(10)
			require.LessOrEqual(t, m.countInState(id, "queued"), 1, "seed %d", seed)
		}
		require.Equal(t, 1, m.countInState(id, "queued"))
	}
}

// Holders keep asking while their queue is paused. When the pause ends, the loser of the tie still gives way.
func TestDeferralAfterALongPause(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 1))
	m.pass(10)
	m.pauseAt(0, "q", PauseIn)
	m.pass(10)
	m.fail(0)
	m.partition([]int{1}, []int{2})
	loser := m.nodes[1]
	if loser.s.winsTie(nodeset.Self, 2, &id) {
		loser = m.nodes[2]
	}
	for !loser.s.slots.copies(loser.s.index.Find(&id)).waitsForAnswer() {
		m.pass(10)
	}
	for round := range 3 * maxDeferrals {
		if round == 3*maxDeferrals-1 {
			loser.apply(func(s *Shard) { require.NoError(t, s.SetPause(m.now, []byte("q"), 0, false, &loser.fx)) })
		}
		loser.apply(func(s *Shard) { _ = s.Receive(m.now, 2, wire.Wrap(&wire.WillQueue{ID: id, Number: 9}), &loser.fx) })
		require.GreaterOrEqual(t, loser.get(id).NextQueue, m.now+3*askAllBefore, "round %d", round)
		m.pass(2 * askAllBefore)
	}
}

// Consumers of two nodes have a job. The node with the later lease tells the other one, and stops.
func TestLaterOfTwoLeasesCounts(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	a, b := m.nodes[0], m.nodes[1]
	id, _ := a.add(m.spec("q", "x", 2, 2, 20))
	m.pass(10)
	require.Len(t, a.fetch("q", 1), 1)
	m.partition([]int{0}, []int{1})
	m.pass(10_000)
	b.apply(func(s *Shard) { require.True(t, s.Enqueue(m.now, &id, &b.fx)) })
	require.Len(t, b.fetch("q", 1), 1)
	m.heal()
	m.connect(1)
	m.pass(10)
	m.fail(1)
	m.pass(19_000)
	require.Equal(t, []string{"active", "down"}, m.states(id))
	m.pass(2000)
	require.Equal(t, []string{"queued", "down"}, m.states(id))
}

// A lease ends while the queue is paused in at all holders. They do not keep asking each other: a holder whose pause ends
// would give way until its patience is used up, and might then queue the job together with the next one.
func TestPausedHoldersDoNotKeepAsking(t *testing.T) {
	t.Parallel()
	for first := range 3 {
		m := newMesh(t, 3)
		id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 1))
		m.pass(10)
		require.Len(t, m.nodes[0].fetch("q", 1), 1)
		m.pauseAt(0, "q", PauseIn)
		m.pass(6000)
		clear(m.sent)
		m.pass(5000)
		require.Zero(t, m.sent[wire.KindWillQueue])
		require.Zero(t, m.countInState(id, "queued"))
		n := m.nodes[first]
		n.apply(func(s *Shard) { require.NoError(t, s.SetPause(m.now, []byte("q"), 0, false, &n.fx)) })
		m.pass(1500)
		require.Equal(t, "queued", m.states(id)[first])
	}
}

// rivals returns a job whose owner is silent, and its other two holders.
func rivals(t *testing.T) (m *mesh, id jobid.ID, winner, loser *meshNode) {
	m = newMesh(t, 3)
	id, _ = m.nodes[0].add(m.spec("q", "a", 3, 3, 60))
	m.pass(10)
	m.nodes[0].silent = true
	m.fail(0)
	if winner, loser = m.nodes[1], m.nodes[2]; !greaterFor(winner.id, loser.id, &id) {
		winner, loser = loser, winner
	}
	return m, id, winner, loser
}

// hasAskedOne makes a job due at a node after so many milliseconds. The node has asked only the owner so far.
func (n *meshNode) hasAskedOne(id jobid.ID, left int64) {
	s, h := n.s, n.s.index.Find(&id)
	s.reschedule(h, func() { s.slots.get(h).qtime, s.slots.copies(h).asked = n.mesh.now+left, askedOne })
}

// The winner of a tie has been waiting for the owner, so its turn comes long after the loser's question.
func TestWinnerOfATieAsksAgainInItsTurn(t *testing.T) {
	t.Parallel()
	for left := int64(300); left <= askOneBefore+ownerRecheck; left += 20 {
		m, id, winner, loser := rivals(t)
		m.extraDelay = map[[2]int]int64{{1, 2}: 40, {2, 1}: 40}
		loser.hasAskedOne(id, 300)
		winner.hasAskedOne(id, left)
		for range 200 {
			m.pass(10)
			require.LessOrEqual(t, m.countInState(id, "queued"), 1, "the winner's turn is after %d ms", left)
		}
		require.Equal(t, 1, m.countInState(id, "queued"))
	}
}

// Holders keep asking while the owner is alive but cannot answer. When that ends, the loser of the tie still gives way.
func TestDeferralAfterWaitingForTheOwner(t *testing.T) {
	t.Parallel()
	m, id, winner, loser := rivals(t)
	m.partition([]int{1}, []int{2})
	loser.s.view.Distant = nodeset.Of(loser.numberOf(0))
	loser.hasAskedOne(id, 300)
	ask := func(s *Shard) {
		_ = s.Receive(m.now, loser.numberOf(winner.num), wire.Wrap(&wire.WillQueue{ID: id, Number: 9}), &loser.fx)
	}
	for range 3 * maxDeferrals {
		loser.apply(ask)
		m.pass(2 * askAllBefore)
	}
	m.updateViews()
	for range maxDeferrals - 1 {
		loser.apply(ask)
		m.pass(2 * askAllBefore)
		require.Equal(t, "active", m.states(id)[loser.num])
	}
}
