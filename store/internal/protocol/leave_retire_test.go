package protocol_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// If a node stops, others deliver its queued jobs at once, and only once.
func TestRetireGivesQueuedJobsAway(t *testing.T) {
	t.Parallel()
	for _, keeps := range []bool{true, false} {
		m := storetest.NewMesh(t, 4)
		var bodies []string
		for i := range 30 {
			retry := 300
			r := 1 + i%4
			if i%5 == 0 {
				retry = 0
				r = 1
			}
			bodies = append(bodies, fmt.Sprint(i))
			m.Nodes[0].Add(m.Spec("q", bodies[i], r, r, retry))
		}
		m.Pass(50)
		m.Nodes[0].Retire(keeps)
		var got []string
		for _, n := range m.Nodes[1:] {
			got = append(got, n.Fetch("q", 100)...)
		}
		require.ElementsMatch(t, bodies, got, keeps)
	}
}

// A node stops while its consumers have jobs. Until a lease ends, no node queues the job. Then one does, also if no
// other node held the job before.
func TestRetireTellsOfLeases(t *testing.T) {
	t.Parallel()
	for _, keeps := range []bool{true, false} {
		m := storetest.NewMesh(t, 3)
		n := m.Nodes[0]
		lone, _ := n.Add(m.Spec("q", "lone", 1, 1, 5))
		held, _ := n.Add(m.Spec("q", "held", 2, 2, 5))
		m.Pass(4000)
		require.Len(t, n.Fetch("q", 2), 2)
		records := storetest.LogSnapshot(n)
		n.Retire(keeps)
		m.Pass(4800)
		require.Zero(t, m.CountInState(held, "queued"))
		require.Zero(t, m.CountInState(lone, "queued"))
		if keeps {
			n.Alive = true
			storetest.RestartFromLog(n, model.Trust{Complete: true}, records...)
		}
		m.Pass(1500 + ownership.RejoinTime)
		require.Equal(t, 1, m.CountInState(held, "queued"), "%v", m.States(held))
		require.Equal(t, 1, m.CountInState(lone, "queued"), "%v", m.States(lone))
	}
}

// Node a gave a job to node b and got it back. Then it gave the job to node c, and b did not hear of that. When a
// stops, it tells b where the job is.
func TestRetireTellsWhereJobsAre(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	a := m.Nodes[0]
	b := m.Nodes[1]
	c := m.Nodes[2]
	id, _ := a.Add(m.Spec("q", "b", 1, 1, 4))
	move := func(from, to int) {
		m.MoveJob("q", from, to)
		m.Pass(2)
	}
	move(0, 1)
	move(1, 0)
	b.S.Table.View().Ready = b.S.Table.View().Ready.Without(2)
	m.Partition([]int{0}, []int{1})
	move(0, 2) // node b is not told
	m.Heal()
	a.Retire(true)
	m.Pass(3000)
	require.Equal(t, []string{"b"}, c.Fetch("q", 1))
	m.Pass(3500)
	require.Equal(t, []string{"down", "active", "active"}, m.States(id))
}

// A delayed job becomes due when its node has handed everything over, and sends nothing any more. The job stays there,
// though another node needs it. An at-most-once job would be lost on the way.
func TestRetiredNodeKeepsJobsThatBecomeDue(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	n := m.Nodes[0]
	sp := m.Spec("q", "b", 1, 1, 0)
	sp.Delay = 1
	id, _ := n.Add(sp)
	m.Nodes[1].Block("q")
	m.Pass(5)
	n.S.Table.View().Departure = model.Stops
	m.Pass(1000)
	require.Equal(t, []string{"queued", ""}, m.States(id))
	m.RequestJob("q", 0, 1)
	m.Pass(5)
	require.Equal(t, []string{"queued", ""}, m.States(id))
}

// A delayed job becomes due at a node that is about to stop, and goes to a node without a copy. The other holder is
// told. Otherwise it would ask the stopped node, and then queue the job.
func TestRetireTellsOfJobsThatBecameDue(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	other := 1
	got := 2
	sp := m.Spec("q", "b", 2, 2, 4)
	sp.Delay = 1
	id, _ := m.Nodes[0].Add(sp)
	m.Pass(990)
	m.Nodes[0].S.Table.View().Departure = model.Stops
	m.Pass(20)
	if m.States(id)[got] == "active" {
		other, got = got, other
	}
	m.Nodes[0].S.SetRefusers(m.Nodes[0].S.Table.Others(m.Nodes[0].S.Table.Handle(&id)))
	m.Nodes[0].Retire(true)
	m.Pass(10_000)
	require.Equal(t, 1, m.CountInState(id, "queued"), "%v", m.States(id))
	require.Equal(t, []string{"b"}, m.Nodes[got].Fetch("q", 1))
	m.Pass(3000)
	require.Empty(t, m.Nodes[other].Fetch("q", 1))
	require.Zero(t, m.CountInState(id, "queued"), "%v", m.States(id))
	m.Pass(2000)
	require.Equal(t, 1, m.CountInState(id, "queued"), "%v", m.States(id))
}

// If another node takes over the copy of a delayed job, the delay stays the same.
func TestMovedCopyKeepsItsDelay(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 4)
	sp := m.Spec("q", "b", 2, 2, 1)
	sp.Delay = 20
	id, _ := m.Nodes[0].Add(sp)
	m.Pass(1000)
	for _, n := range m.Nodes[1:] {
		if _, ok := n.S.Queues.Get(&id); ok {
			n.Retire(false)
			break
		}
	}
	m.Nodes[0].Alive = false
	m.UpdateViews()
	m.Pass(18_500)
	require.Zero(t, m.CountInState(id, "queued"), "%v", m.States(id))
	m.Pass(3000)
	require.Equal(t, 1, m.CountInState(id, "queued"), "%v", m.States(id))
}

// The only holder of a job stops while a consumer has it. The job is acknowledged at another node, and its lease ends.
// When the holder is back, it hears of the acknowledgement before it queues the job.
func TestAckWhileOnlyHolderIsStopped(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	n := m.Nodes[0]
	id, _ := n.Add(m.Spec("q", "lone", 1, 1, 5))
	require.Len(t, n.Fetch("q", 1), 1)
	records := storetest.LogSnapshot(n)
	n.Retire(true)
	m.Pass(1000)
	require.False(t, m.Nodes[1].Ack(id))
	m.Pass(13_000) // the pauses between the attempts have grown
	n.Alive = true
	storetest.RestartFromLog(n, model.Trust{Complete: true, Peers: true}, records...)
	for range 10 {
		m.Pass(100)
		require.Empty(t, n.Fetch("q", 1))
	}
	require.Zero(t, m.JobCount(), "it hears of that within a second")
}

// A node that stops waits for answers. If another node refuses a job, a third one gets it. That also works if the
// answer is late. The node that refused is not asked again.
func TestRetireAsksAnotherNode(t *testing.T) {
	t.Parallel()
	for _, keeps := range []bool{true, false} {
		m := storetest.NewMesh(t, 4)
		a := m.Nodes[0]
		full := m.Nodes[1]
		m.ExtraDelay = map[[2]int]unit.Millis{{0, 1}: 15, {1, 0}: 15}
		full.Apply(func(s *protocol.Shard) {
			require.NoError(t, s.SetPause(m.Now, []byte("q"), model.PauseIn|model.PauseOut, false, &full.Fx))
		})
		for range 30 {
			a.Add(m.Spec("q", "x", 1, 1, 300))
		}
		m.Pass(100)
		m.Sent = map[wire.Kind]int{}
		a.Retire(keeps)
		require.LessOrEqual(t, m.Sent[wire.KindYourJob]+m.Sent[wire.KindReplJob], 60)
		require.Len(t, append(m.Nodes[2].Fetch("q", 100), m.Nodes[3].Fetch("q", 100)...), 30)
	}
}

// A copy of a new job is on its way over a slow link when its sender stops. The job is acknowledged after that, and does
// not come back with the copy.
func TestRetireWaitsForCopiesOnTheirWay(t *testing.T) {
	t.Parallel()
	for slow := 1; slow < 4; slow++ {
		m := storetest.NewMesh(t, 4)
		m.ExtraDelay = map[[2]int]unit.Millis{{0, slow}: 300}
		id, _ := m.Nodes[0].Add(m.Spec("q", "body", 3, 2, 2))
		m.Pass(60)
		m.Nodes[0].Retire(false)
		m.Nodes[slow%3+1].Ack(id)
		m.Pass(10_000)
		require.Zero(t, m.CountInState(id, "queued"), "%v", m.States(id))
	}
}

// If a node fails before it has answered, the stopping node takes the jobs back and gives them to another one.
func TestRetireTakesUnansweredJobsBack(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	a := m.Nodes[0]
	for range 20 {
		a.Add(m.Spec("q", "x", 1, 1, 300))
	}
	a.S.Table.View().Departure = model.Stops
	a.Apply(func(s *protocol.Shard) {
		s.Leaving.Retire(m.Now, model.WholeWalk(), model.Retirement{KeepsJobs: true, FirstRound: true}, &a.Fx)
	})
	m.Fail(1)
	m.Pass(5)
	require.Less(t, m.Nodes[2].S.Queues.Len([]byte("q")), 20)
	a.Retire(true)
	require.Len(t, m.Nodes[2].Fetch("q", 100), 20)
}

// The disks of the other nodes are so slow that their answers take three seconds. Each job goes to one of them only.
func TestRetireWaitsForSlowDisks(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	a := m.Nodes[0]
	for range 20 {
		a.Add(m.Spec("q", "x", 1, 1, 300))
	}
	m.ExtraDelay = map[[2]int]unit.Millis{{1, 0}: 3000, {2, 0}: 3000}
	a.Retire(true)
	m.Pass(5)
	require.Len(t, append(m.Nodes[2].Fetch("q", 100), m.Nodes[1].Fetch("q", 100)...), 20)
}

// A node has just given an at-most-once job to another one when it stops. It does not forget the job before the other
// node answers, because that one may refuse it.
func TestRetireWaitsForReceiver(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	a := m.Nodes[0]
	b := m.Nodes[1]
	a.Add(m.Spec("q", "once", 1, 1, 0))
	num, _ := a.S.Table.Limits().Nodes.Number(b.ID)
	b.Apply(func(s *protocol.Shard) {
		require.NoError(t, s.SetPause(m.Now, []byte("q"), model.PauseIn|model.PauseOut, false, &b.Fx))
	})
	m.ExtraDelay = map[[2]int]unit.Millis{{0, 1}: 15, {1, 0}: 15}
	a.Apply(func(s *protocol.Shard) {
		_ = s.Receive(m.Now, num, wire.Wrap(&wire.NeedJobs{Queue: []byte("q"), Count: 1}), &a.Fx)
	})
	a.Retire(false)
	require.Equal(t, []string{"once"}, m.Nodes[2].Fetch("q", 1))
}

// All nodes stop at the same time, and one has not heard that the other one is gone. It keeps its at-most-once job.
func TestRetireKeepsAtMostOnceJobWithoutAnAnswer(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	n := m.Nodes[0]
	n.Add(m.Spec("q", "once", 1, 1, 0))
	m.Nodes[1].Alive = false
	n.S.Table.View().Departure = model.Stops
	n.Apply(func(s *protocol.Shard) {
		s.Leaving.Retire(m.Now, model.WholeWalk(), model.Retirement{KeepsJobs: true, FirstRound: true}, &n.Fx)
	})
	m.Pass(10)
	n.Apply(func(s *protocol.Shard) { s.Leaving.TakeBack(m.Now, model.WholeWalk(), &n.Fx) })
	storetest.RestartFromLog(n, model.Trust{Complete: true}, storetest.LogSnapshot(n)...)
	require.Equal(t, []string{"once"}, n.Fetch("q", 1))
}

// A job is acknowledged while its only holder is down, and then the node that got the ACKJOB stops too. Another node
// keeps the acknowledgement until the holder is back.
func TestRetireEntrustsAcks(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	n := m.Nodes[0]
	b := m.Nodes[1]
	id, _ := n.Add(m.Spec("q", "lone", 1, 1, 30))
	require.Len(t, n.Fetch("q", 1), 1)
	records := storetest.LogSnapshot(n)
	n.Retire(true)
	m.Pass(1000)
	require.False(t, b.Ack(id))
	m.Pass(3000)
	b.Retire(true)
	n.Alive = true
	storetest.RestartFromLog(n, model.Trust{Complete: true, Peers: true}, records...)
	m.Pass(60_000)
	require.Empty(t, n.Fetch("q", 1))
}

// A holder is down when its job is acknowledged at another node, which then stops. If the holder is back by then, the
// stopping node tells it. Otherwise a third node does that later.
func TestRetireTellsOfAcks(t *testing.T) {
	t.Parallel()
	for _, back := range []bool{true, false} {
		for _, keeps := range []bool{true, false} {
			m := storetest.NewMesh(t, 3)
			a := m.Nodes[0]
			id, _ := a.Add(m.Spec("q", "b", 2, 2, 30))
			m.Pass(100)
			b := m.Nodes[1]
			if _, ok := b.S.Queues.Get(&id); !ok {
				b = m.Nodes[2]
			}
			records := storetest.LogSnapshot(a)
			a.Retire(true)
			require.Equal(t, []string{"b"}, b.Fetch("q", 1))
			require.True(t, b.Ack(id))
			m.Pass(20_000)
			if back {
				a.Alive = true
				storetest.RestartFromLog(a, model.Trust{Complete: true, Peers: true}, records...)
			}
			b.Retire(keeps)
			if !back {
				a.Alive = true
				storetest.RestartFromLog(a, model.Trust{Complete: true, Peers: true}, records...)
			}
			m.Pass(60_000)
			require.Empty(t, a.Fetch("q", 1), "back %t, keeps %t: %v", back, keeps, m.States(id))
		}
	}
}

// If a node comes back, it hears of acknowledgements soon. The others do not wait until their next attempt is due.
func TestResumeTellsOfAcks(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	a := m.Nodes[0]
	b := m.Nodes[1]
	id, _ := a.Add(m.Spec("q", "b", 2, 2, 300))
	m.Pass(100)
	records := storetest.LogSnapshot(b)
	b.Alive = false
	m.UpdateViews()
	require.Equal(t, []string{"b"}, a.Fetch("q", 1))
	require.True(t, a.Ack(id))
	m.Pass(120_000)
	b.Alive = true
	storetest.RestartFromLog(b, model.Trust{Complete: true, Peers: true}, records...)
	m.Pass(protocol.AckSoon + 10)
	require.Zero(t, m.JobCount())
}

// A job dies while its other holder cannot be reached. When the node that knows stops, it tells the holder. So the
// holder does not deliver the job.
func TestRetireTellsOfDeaths(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	a := m.Nodes[0]
	b := m.Nodes[1]
	id, _ := a.Add(m.Spec("q", "b", 2, 2, 9))
	m.Pass(50)
	m.Partition([]int{0}, []int{1})
	require.True(t, a.Bury(id))
	m.Pass(5000) // the pauses between the attempts have grown
	m.Heal()
	a.Retire(true)
	j, ok := b.S.Queues.Get(&id)
	require.True(t, ok)
	require.Equal(t, model.Dead, j.State)
	m.Pass(20_000)
	require.Empty(t, b.Fetch("q", 1))
}

// While a node stops, the only one that stays says that it has no copy of a job, because it was asked. It still gets all jobs.
func TestAnswerWhileStoppingIsNoRefusal(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	n := m.Nodes[0]
	first, _ := n.Add(m.Spec("q", "first", 1, 1, 300))
	second, _ := n.Add(m.Spec("q", "second", 1, 1, 300))
	n.S.Table.View().Departure = model.Stops
	m.UpdateViews()
	n.Apply(func(s *protocol.Shard) {
		protocol.SendCheck(s, s.Table.Handle(&first), nodeset.Of(1), &n.Fx)
		protocol.DrainJob(&s.Leaving, m.Now, s.Table.Handle(&first), &n.Fx)
	})
	for range 5 {
		m.Pass(10)
		n.Apply(func(s *protocol.Shard) { s.Leaving.Retire(m.Now, model.WholeWalk(), model.Retirement{}, &n.Fx) })
	}
	m.Pass(10)
	require.Equal(t, []string{"", "queued"}, m.States(first))
	require.Equal(t, []string{"", "queued"}, m.States(second))
}

// The only other node refuses a job that its consumers no longer need, just after this one has begun to stop. It still gets all jobs.
func TestStoppingNodeAsksAgainAfterAllHaveRefused(t *testing.T) {
	t.Parallel()
	for _, keeps := range []bool{false, true} {
		m := storetest.NewMesh(t, 2)
		n := m.Nodes[0]
		ids := m.AddMany(2, 1, 300)
		n.Apply(func(s *protocol.Shard) { protocol.HandOver(s, m.Now, s.Table.Handle(&ids[0]), n.NumberOf(1), &n.Fx) })
		n.S.Table.View().Departure = model.Stops
		m.UpdateViews()
		for round := range 20 {
			m.Pass(queues.RefusedPause / 10)
			n.Apply(func(s *protocol.Shard) {
				s.Leaving.Retire(m.Now, model.WholeWalk(), model.Retirement{KeepsJobs: keeps, FirstRound: round == 0}, &n.Fx)
			})
		}
		for _, id := range ids {
			require.Equal(t, "queued", m.States(id)[1], "keeps: %t", keeps)
		}
	}
}

// A node that stops leaves a job to another holder (ENQUEUE), and has not heard that a third one has queued it meanwhile.
// The job stays at the third node, or with its consumer.
func TestOutdatedEnqueueIsIgnored(t *testing.T) {
	t.Parallel()
	for _, delayLeft := range []unit.Millis{0, 600} {
		for _, delivered := range []bool{false, true} {
			m := storetest.NewMesh(t, 3)
			b := m.Nodes[1]
			c := m.Nodes[2]
			id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 5))
			m.Pass(50)
			outdated := protocol.EnqueueMessage(m.Nodes[0].S, m.Nodes[0].S.Table.Handle(&id), delayLeft)
			m.MoveJob("q", 0, 2)
			m.Pass(200)
			if delivered {
				require.Equal(t, []string{"b"}, c.Fetch("q", 1))
				m.Pass(200)
			}
			b.Apply(func(s *protocol.Shard) {
				require.NoError(t, s.Receive(m.Now, b.NumberOf(0), wire.Wrap(outdated), &b.Fx))
			})
			m.Pass(delayLeft)
			require.Empty(t, b.Fetch("q", 1), "delay %d, delivered %t", delayLeft, delivered)
			m.Pass(7000)
			require.Equal(t, 1, m.CountInState(id, "queued"), "%v", m.States(id))
		}
	}
}

// Consumers at another node go on with a backlog while a node stops with its AOF. It does not wait for their acknowledgements,
// of which some are always on their way.
func TestRetireDoesNotWaitForLaterAcks(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	busy := m.Nodes[0]
	n := m.Nodes[1]
	var ids []jobid.ID
	for range 50 {
		id, _ := busy.Add(m.Spec("q", "b", 3, 3, 300))
		ids = append(ids, id)
	}
	m.Pass(100)
	require.Len(t, busy.Fetch("q", len(ids)), len(ids))
	n.S.Table.View().Departure = model.Stops
	m.UpdateViews()
	for round, id := range ids {
		n.Apply(func(s *protocol.Shard) {
			left := s.Leaving.Retire(m.Now, model.WholeWalk(), model.Retirement{KeepsJobs: true, FirstRound: round == 0}, &n.Fx)
			require.Zero(t, left, "round %d", round)
		})
		require.True(t, busy.Ack(id))
		m.Pass(1)
	}
}
