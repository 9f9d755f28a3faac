package protocol_test

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// queuedOnBothSides returns two nodes that have each queued the same job while they were cut off.
func queuedOnBothSides(t *testing.T) (*storetest.Mesh, jobid.ID) {
	m := storetest.NewMesh(t, 2)
	id, _ := m.Nodes[0].Add(m.Spec("q", "a", 2, 2, 60))
	m.Pass(10)
	m.Partition([]int{0}, []int{1})
	m.Pass(62_000)
	require.Equal(t, []string{"queued", "queued"}, m.States(id))
	return m, id
}

// A node does not ask about a job in its queue. So without a word over the new link, both would deliver the job.
func TestJobLeavesSecondQueueAfterPartition(t *testing.T) {
	t.Parallel()
	m, id := queuedOnBothSides(t)
	m.Heal()
	m.Connect(1)
	m.Pass(10)
	require.ElementsMatch(t, []string{"queued", "active"}, m.States(id))
}

// The same holds if a consumer has got the job from the node that queued it again.
func TestLeasedJobLeavesQueueAfterPartition(t *testing.T) {
	t.Parallel()
	m, id := queuedOnBothSides(t)
	require.Equal(t, []string{"a"}, m.Nodes[1].Fetch("q", 1))
	m.Heal()
	m.Connect(1)
	m.Pass(10)
	require.Equal(t, []string{"active", "active"}, m.States(id))
}

// A node with a full disk drops what it hears about the location of a job. It asks for that again when it has space.
func TestDroppedLocationIsAskedForAgain(t *testing.T) {
	t.Parallel()
	m, id := queuedOnBothSides(t)
	n := m.Nodes[0]
	other, _ := storetest.MeshIndex{Mesh: m, Self: 0}.Number(m.Nodes[1].ID)
	n.Apply(func(s *protocol.Shard) {
		s.Refuse(m.Now, other, &wire.Queued{ID: id, Node: other}, &n.Fx)
	})
	require.Equal(t, nodeset.Of(other), n.S.Missed())
}

// Each node on the way of a job knows only the next one. ENQUEUE at the first one must reach the last one.
func TestEnqueueFollowsJobThroughHandovers(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 4)
	id, _ := m.Nodes[0].Add(m.Spec("q", "a", 1, 1, 60))
	for from := range 3 {
		m.MoveJob("q", from, from+1)
		m.Pass(10)
	}
	require.Equal(t, []string{"active", "active", "active", "queued"}, m.States(id))
	m.Nodes[0].Apply(func(s *protocol.Shard) { require.True(t, s.Enqueue(m.Now, &id, &m.Nodes[0].Fx)) })
	m.Pass(20)
	require.Equal(t, 1, m.CountInState(id, "queued"))
}

// The node that gets ENQUEUE may hand the job on before it hears that a third node has it. So the third one gives way.
func TestEnqueueTakesJobFromUnknownNode(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 4)
	id, _ := m.Nodes[0].Add(m.Spec("q", "a", 1, 1, 60))
	for from := range 2 {
		m.MoveJob("q", from, from+1)
		m.Pass(10)
	}
	m.Nodes[0].Apply(func(s *protocol.Shard) { require.True(t, s.Enqueue(m.Now, &id, &m.Nodes[0].Fx)) })
	m.MoveJob("q", 0, 3)
	m.Pass(20)
	require.Equal(t, []string{"active", "active", "active", "queued"}, m.States(id))
}

// A holder that hears another one's question just before it asks itself must not queue the job at the same time.
func TestHoldersAskRightAfterEachOther(t *testing.T) {
	t.Parallel()
	for _, order := range [][]int{{1, 2}, {2, 1}} {
		m := storetest.NewMesh(t, 3)
		id, _ := m.Nodes[0].Add(m.Spec("q", "a", 3, 3, 60))
		m.Pass(10)
		m.Fail(0)
		for i, n := range order {
			s := m.Nodes[n].S
			h := s.Table.Handle(&id)
			s.Queues.Reschedule(h, func() {
				s.Table.Slot(h).Retime(m.Now + 1000 + 5*unit.Millis(i))
				presumeOwner(s.Table.Copies(h), nodeset.Self)
			})
		}
		m.Pass(900)
		m.ExtraDelay = map[[2]int]unit.Millis{{1, 2}: 20, {2, 1}: 20}
		m.Pass(110)
		require.Equal(t, 1, m.CountInState(id, "queued"), "node %d asks first", order[0])
	}
}

// The winner of a draw has asked only the node that had the job, when it hears the loser's question. Its own messages are late,
// and the loser's QUEUED is slow.
func TestWinnerOfATieAnswersAtOnce(t *testing.T) {
	t.Parallel()
	m, id, winner, loser := rivals(t)
	hasAskedOne(loser, id, 300)
	hasAskedOne(winner, id, 365)
	m.ExtraDelay = map[[2]int]unit.Millis{{winner.Num, loser.Num}: 200}
	m.Pass(100)
	m.ExtraDelay[[2]int{loser.Num, winner.Num}] = 100
	m.Pass(270)
	require.Equal(t, "queued", m.States(id)[winner.Num])
	require.Equal(t, "active", m.States(id)[loser.Num])
}

// The job is in the queue of a node that the other side of the partition gets to know only afterwards.
func TestJobLeavesQueueOfNewHolder(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	m.Fail(2)
	id, _ := m.Nodes[0].Add(m.Spec("q", "a", 2, 2, 60))
	m.Pass(10)
	m.Connect(2)
	m.Partition([]int{0, 2}, []int{1})
	m.MoveJob("q", 0, 2)
	m.Fail(0)
	m.Pass(62_000)
	require.Equal(t, []string{"down", "queued", "queued"}, m.States(id))
	m.Heal()
	m.Connect(1)
	m.Run(500)
	require.Equal(t, 1, m.CountInState(id, "queued"))
}

// After a restart the numbers of a job begin anew, so a holder may take every answer about a third node for outdated. It
// must ask that node itself before it queues the job.
func TestHolderAsksNodesThatAnswersName(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 4)
	m.Fail(2, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "a", 2, 2, 60))
	m.Pass(10)
	m.Connect(2, 3)
	m.Pass(30_000)
	m.MoveJob("q", 0, 2)
	m.Pass(10)
	m.MoveJob("q", 2, 3)
	m.Pass(10)
	require.Equal(t, []string{"a"}, m.Nodes[3].Fetch("q", 1))
	s := m.Nodes[1].S
	setNumber(s.Table.Copies(s.Table.Handle(&id)), 100)
	for range 350 {
		m.Pass(100)
		require.Zero(t, m.CountInState(id, "queued"))
	}
	j, _ := s.Queues.Get(&id)
	require.Zero(t, j.Redeliveries)
}

// Two holders ask at the same time, and the loser of the draw waits. Then the winner passes on what it knew, which is about
// to expire. That does not end the wait.
func TestOldAnswerDoesNotEndDeferral(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 10))
	m.Pass(10)
	m.Fail(0)
	m.Partition([]int{1}, []int{2})
	loser := m.Nodes[1]
	if protocol.WinsTie(loser.S, nodeset.Self, 2, &id) {
		loser = m.Nodes[2]
	}
	const gone, winner = 1, 2 // their numbers at either node
	for !loser.S.Table.Copies(loser.S.Table.Handle(&id)).WaitsForAnswer() {
		m.Pass(10)
	}
	loser.Apply(func(s *protocol.Shard) {
		_ = s.Receive(m.Now, winner, wire.Wrap(&wire.WillQueue{ID: id, Number: 9}), &loser.Fx)
		_ = s.Receive(m.Now, winner, wire.Wrap(&wire.Queued{ID: id, Node: gone, Number: 9, Left: 1}), &loser.Fx)
	})
	m.Pass(2*ownership.AskAllBefore + 100)
	require.Equal(t, "active", m.States(id)[loser.Num])
	m.Pass(ownership.YieldMax)
	require.Equal(t, "queued", m.States(id)[loser.Num])
}

// NACK FREE counts nothing, but ends a lease at another node as every NACK does.
func TestFreeNackEndsLeaseElsewhere(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	id, _ := m.Nodes[0].Add(m.Spec("q", "a", 2, 2, 60))
	m.Pass(10)
	require.Equal(t, []string{"a"}, m.Nodes[0].Fetch("q", 1))
	n := m.Nodes[1]
	n.Apply(func(s *protocol.Shard) {
		require.True(t, s.Nack(m.Now, &id, &protocol.Refusal{Delay: -1, Free: true}, &n.Fx))
	})
	m.Pass(10)
	require.Equal(t, []string{"active", "queued"}, m.States(id))
	s := m.Nodes[0].S
	require.NotEqual(t, nodeset.Node(nodeset.Self), s.Table.Copies(s.Table.Handle(&id)).Owner(), "the lease goes on")
}

// The node that delivered a job is away when its consumer gives it back. It must not go on with the lease.
func TestLeaseEndsWhileItsNodeIsAway(t *testing.T) {
	t.Parallel()
	for name, how := range map[string]protocol.Refusal{"NACK": {Delay: -1}, "FREE": {Delay: -1, Free: true}, "DELAY": {Delay: 5}} {
		for _, restarts := range []bool{false, true} {
			m := storetest.NewMesh(t, 3)
			id, _ := m.Nodes[0].Add(m.Spec("q", "a", 3, 3, 300))
			m.Pass(10)
			require.Equal(t, []string{"a"}, m.Nodes[0].Fetch("q", 1))
			m.Pass(1000)
			m.Partition([]int{0}, []int{1, 2})
			require.True(t, m.Nodes[1].Nack(id, &how))
			m.Pass(1000)
			m.Heal()
			if restarts {
				storetest.RestartFromLog(m.Nodes[0], model.Trust{Complete: true, Peers: true}, storetest.LogSnapshot(m.Nodes[0])...)
			}
			m.Connect(0)
			m.Pass(7000)
			require.Equal(t, []string{"active", "queued", "active"}, m.States(id), "%s, restart: %v", name, restarts)
		}
	}
}

// A node that has restarted announces a job with low numbers. The other holders still wait for the end of its lease.
func TestLeaseWithLowerNumberIsRespected(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	id, _ := m.Nodes[0].Add(m.Spec("q", "a", 2, 2, 60))
	m.Pass(61_000)
	own := m.Nodes[0].S
	other := m.Nodes[1].S
	setNumber(own.Table.Copies(own.Table.Handle(&id)), 0)
	setNumber(other.Table.Copies(other.Table.Handle(&id)), 100)
	m.Pass(30_000)
	m.Nodes[0].Apply(func(s *protocol.Shard) {
		_, err := s.Fetch(m.Now, []byte("q"), model.FetchOptions{Token: true}, 1, &m.Nodes[0].Fx, func(*model.Job) bool { return true })
		require.NoError(t, err)
	})
	m.Pass(10)
	m.Fail(0)
	m.Pass(59_000)
	require.Equal(t, []string{"down", "active"}, m.States(id))
}

// A fault has left a job in two queues. One of the two nodes leaves it to a third one, which has just heard of the other.
func TestSecondQueueMovesOn(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 10))
	m.Pass(10)
	n := m.Nodes[2]
	n.Apply(func(s *protocol.Shard) {
		there := wire.Location{ID: id, Node: 1, Number: 5, Left: 10_000, Counts: wire.Counts{Redeliveries: 1}}
		_ = s.Receive(m.Now, 1, wire.Wrap(&wire.Queued{Location: there}), &n.Fx)
		_ = s.Receive(m.Now, 2, wire.Wrap(&wire.Enqueue{ID: id, Number: 5}), &n.Fx)
	})
	m.Pass(10)
	require.Equal(t, []string{"active", "active", "queued"}, m.States(id))
}

// A job has moved twice when its former consumer says WORKING at the first node, which does not know the last one.
func TestWorkingReachesAnUnknownHolder(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 1, 1, 10))
	m.MoveJob("q", 0, 1)
	m.Pass(10)
	m.MoveJob("q", 1, 2)
	m.Pass(10)
	require.Equal(t, []string{"active", "active", "queued"}, m.States(id))
	n := m.Nodes[0]
	n.Apply(func(s *protocol.Shard) { require.NoError(t, storetest.ErrorOf(s.WorkingOn(m.Now, &id, 0, &n.Fx))) })
	m.Pass(10)
	require.Zero(t, m.CountInState(id, "queued"))
}

// A holder waits for the winner of a draw, and a third one asks just before that wait ends. Only one of them queues the job.
func TestQuestionAtTheEndOfADeferral(t *testing.T) {
	t.Parallel()
	for seed := range 60 {
		m := storetest.NewMesh(t, 4)
		late := unit.Millis(250 + seed%3*250)
		m.Nodes[0].Rnd = rand.New(rand.NewPCG(uint64(seed), 4))
		m.ExtraDelay = map[[2]int]unit.Millis{{1, 2}: 20, {2, 1}: 20}
		id, _ := m.Nodes[0].Add(m.Spec("q", "b", 4, 4, 10))
		m.Pass(10)
		m.Fail(0, 3)
		a := m.Nodes[1]
		b := m.Nodes[2]
		h := a.S.Table.Handle(&id)
		a.S.Queues.Reschedule(h, func() {
			setAsked(a.S.Table.Copies(h), ownership.AskedAll)
			a.S.Table.Slot(h).Retime(m.Now + ownership.AskAllBefore)
		})
		for other := range a.S.Table.Others(h).Without(2).Each {
			a.Apply(func(s *protocol.Shard) { _ = s.Receive(m.Now, other, wire.Wrap(&wire.WillQueue{ID: id}), &a.Fx) })
		}
		h = b.S.Table.Handle(&id)
		b.S.Queues.Reschedule(h, func() { b.S.Table.Slot(h).Retime(m.Now + ownership.AskOwnerBefore + late) })
		for range 400 {
			m.Pass(10)
			require.LessOrEqual(t, m.CountInState(id, "queued"), 1, "seed %d", seed)
		}
		require.Equal(t, 1, m.CountInState(id, "queued"))
	}
}

// Holders keep asking while their queue is paused. When the pause ends, the loser of the draw still gives way.
func TestDeferralAfterALongPause(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 1))
	m.Pass(10)
	m.PauseAt(0, "q", model.PauseIn)
	m.Pass(10)
	m.Fail(0)
	m.Partition([]int{1}, []int{2})
	loser := m.Nodes[1]
	if protocol.WinsTie(loser.S, nodeset.Self, 2, &id) {
		loser = m.Nodes[2]
	}
	for !loser.S.Table.Copies(loser.S.Table.Handle(&id)).WaitsForAnswer() {
		m.Pass(10)
	}
	for round := range 3 * ownership.MaxYields {
		if round == 3*ownership.MaxYields-1 {
			loser.Apply(func(s *protocol.Shard) { require.NoError(t, s.SetPause(m.Now, []byte("q"), 0, false, &loser.Fx)) })
		}
		loser.Apply(func(s *protocol.Shard) {
			_ = s.Receive(m.Now, 2, wire.Wrap(&wire.WillQueue{ID: id, Number: 9}), &loser.Fx)
		})
		require.GreaterOrEqual(t, loser.Get(id).NextQueue, m.Now+3*ownership.AskAllBefore, "round %d", round)
		m.Pass(2 * ownership.AskAllBefore)
	}
}

// Consumers of two nodes have a job. The node with the later lease tells the other one, and stops.
func TestLaterOfTwoLeasesCounts(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	a := m.Nodes[0]
	b := m.Nodes[1]
	id, _ := a.Add(m.Spec("q", "x", 2, 2, 20))
	m.Pass(10)
	require.Len(t, a.Fetch("q", 1), 1)
	m.Partition([]int{0}, []int{1})
	m.Pass(10_000)
	b.Apply(func(s *protocol.Shard) { require.True(t, s.Enqueue(m.Now, &id, &b.Fx)) })
	require.Len(t, b.Fetch("q", 1), 1)
	m.Heal()
	m.Connect(1)
	m.Pass(10)
	m.Fail(1)
	m.Pass(19_000)
	require.Equal(t, []string{"active", "down"}, m.States(id))
	m.Pass(2000)
	require.Equal(t, []string{"queued", "down"}, m.States(id))
}

// A lease ends while the queue is paused in at all holders. They do not keep asking each other: a holder whose pause ends
// would give way until its time is up, and might then queue the job together with the next one.
func TestPausedHoldersDoNotKeepAsking(t *testing.T) {
	t.Parallel()
	for first := range 3 {
		m := storetest.NewMesh(t, 3)
		id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 1))
		m.Pass(10)
		require.Len(t, m.Nodes[0].Fetch("q", 1), 1)
		m.PauseAt(0, "q", model.PauseIn)
		m.Pass(6000)
		clear(m.Sent)
		m.Pass(5000)
		require.Zero(t, m.Sent[wire.KindWillQueue])
		require.Zero(t, m.CountInState(id, "queued"))
		n := m.Nodes[first]
		n.Apply(func(s *protocol.Shard) { require.NoError(t, s.SetPause(m.Now, []byte("q"), 0, false, &n.Fx)) })
		m.Pass(1500)
		require.Equal(t, "queued", m.States(id)[first])
	}
}

// rivals returns a job whose owner is silent, and its other two holders.
func rivals(t *testing.T) (m *storetest.Mesh, id jobid.ID, winner, loser *storetest.Node) {
	m = storetest.NewMesh(t, 3)
	id, _ = m.Nodes[0].Add(m.Spec("q", "a", 3, 3, 60))
	m.Pass(10)
	m.Nodes[0].Silent = true
	m.Fail(0)
	winner = m.Nodes[1]
	loser = m.Nodes[2]
	if !model.GreaterFor(winner.ID, loser.ID, &id) {
		winner, loser = loser, winner
	}
	return m, id, winner, loser
}

// hasAskedOne makes a job due at a node after so many milliseconds. The node has asked only the owner so far.
func hasAskedOne(n *storetest.Node, id jobid.ID, left unit.Millis) {
	s := n.S
	h := n.S.Table.Handle(&id)
	s.Queues.Reschedule(h, func() {
		s.Table.Slot(h).Retime(n.Mesh.Now + left)
		setAsked(s.Table.Copies(h), ownership.AskedOwner)
	})
}

// The winner of a draw has been waiting for the owner, so its turn comes long after the loser's question.
func TestWinnerOfATieAsksAgainInItsTurn(t *testing.T) {
	t.Parallel()
	for left := unit.Millis(300); left <= ownership.AskOwnerBefore+ownership.OwnerRecheck; left += 20 {
		m, id, winner, loser := rivals(t)
		m.ExtraDelay = map[[2]int]unit.Millis{{1, 2}: 40, {2, 1}: 40}
		hasAskedOne(loser, id, 300)
		hasAskedOne(winner, id, left)
		for range 200 {
			m.Pass(10)
			require.LessOrEqual(t, m.CountInState(id, "queued"), 1, "the winner's turn is after %d ms", left)
		}
		require.Equal(t, 1, m.CountInState(id, "queued"))
	}
}

// Holders keep asking while the owner is alive but cannot answer. When that ends, the loser of the draw still gives way.
func TestDeferralAfterWaitingForTheOwner(t *testing.T) {
	t.Parallel()
	m, id, winner, loser := rivals(t)
	m.Partition([]int{1}, []int{2})
	loser.S.Table.View().Distant = nodeset.Of(loser.NumberOf(0))
	hasAskedOne(loser, id, 300)
	ask := func(s *protocol.Shard) {
		_ = s.Receive(m.Now, loser.NumberOf(winner.Num), wire.Wrap(&wire.WillQueue{ID: id, Number: 9}), &loser.Fx)
	}
	for range 3 * ownership.MaxYields {
		loser.Apply(ask)
		m.Pass(2 * ownership.AskAllBefore)
	}
	m.UpdateViews()
	for range ownership.MaxYields - 1 {
		loser.Apply(ask)
		m.Pass(2 * ownership.AskAllBefore)
		require.Equal(t, "active", m.States(id)[loser.Num])
	}
}

// setNumber changes the number of the latest announcement that a node knows.
