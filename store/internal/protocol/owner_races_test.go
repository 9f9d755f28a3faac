package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// The exploration in package ownership has a model of the shard. These tests repeat some of its races with real ones.

func receiveFrom(n *storetest.Node, sender int, m wire.Message) {
	n.Apply(func(s *protocol.Shard) {
		require.NoError(n.T, s.Receive(n.Mesh.Now, n.NumberOf(sender), wire.Wrap(m), &n.Fx))
	})
}

// requireOneQueue lets three seconds pass, in which the job is never in two queues, and then is in one.
func requireOneQueue(m *storetest.Mesh, id jobid.ID) {
	for range 3000 {
		m.Pass(1)
		require.LessOrEqual(m.T, m.CountInState(id, "queued"), 1)
	}
	require.Equal(m.T, 1, m.CountInState(id, "queued"))
}

// The announcement of a NACK at an earlier owner is slow. It arrives between a handover and its refusal.
func TestLateCommandDoesNotEndAHandover(t *testing.T) {
	t.Parallel()
	m, id := jobInState(t, jobstate.Queued)
	giver := m.Nodes[0]
	old := wire.Location{ID: id, Node: giver.NumberOf(2), Left: 60_000}
	giver.Apply(func(s *protocol.Shard) {
		protocol.HandOver(s, m.Now, s.Table.Handle(&id), giver.NumberOf(1), &giver.Fx)
	})
	receiveFrom(giver, 2, &wire.Queued{Location: old, ByClient: true})
	m.Pass(10)
	require.Equal(t, "queued", m.States(id)[0])
}

// thawAndLocate lets node 0 ask where its jobs are.
func thawAndLocate(m *storetest.Mesh) {
	m.Nodes[0].Apply(func(s *protocol.Shard) {
		s.Thaw(m.Now, model.AnyRetry)
		s.Locate(m.Now, 1<<20, &m.Nodes[0].Fx)
	})
}

// A holder denies having the job, and then takes it over. The last denial arrives too late for the holder to hear of the result.
func TestTakeoverWithdrawsADenial(t *testing.T) {
	t.Parallel()
	m, id := jobInState(t, jobstate.Queued)
	m.Pass(100 - m.Now%100)
	m.ExtraDelay = map[[2]int]unit.Millis{{2, 0}: 350, {0, 1}: 90}
	thawAndLocate(m)
	m.Pass(95)
	takeOverNow(m.Nodes[1], id)
	requireOneQueue(m, id)
}

// A node that locates a job is handed that job, and refuses it. The giver has denied having it meanwhile.
func TestRefusalEndsLocating(t *testing.T) {
	t.Parallel()
	m, id := jobInState(t, jobstate.Queued)
	giver := m.Nodes[1]
	m.Partition([]int{0}, []int{1, 2})
	giver.Apply(func(s *protocol.Shard) { s.Enqueue(m.Now, &id, &giver.Fx) })
	m.Pass(10)
	m.Heal()
	thawAndLocate(m)
	m.InFlight = nil
	giver.Apply(func(s *protocol.Shard) {
		protocol.HandOver(s, m.Now, s.Table.Handle(&id), giver.NumberOf(0), &giver.Fx)
	})
	denial := &wire.Absent{ID: id, Number: m.CopiesAt(id, 1).Number()}
	receiveFrom(m.Nodes[0], 2, denial)
	m.Pass(1)
	receiveFrom(m.Nodes[0], 1, denial)
	requireOneQueue(m, id)
}

// Two nodes have a job queued, and one hands it to the other. That one has begun to locate the job, and refuses it. Its earlier
// announcement has a higher number than the handover, and reaches the giver just before the refusal.
func TestRefusalAfterAHigherNumber(t *testing.T) {
	t.Parallel()
	m, id := jobInState(t, jobstate.Queued)
	giver := m.Nodes[1]
	m.Partition([]int{0}, []int{1, 2})
	takeOverNow(giver, id)
	m.Pass(1000)
	require.Equal(t, []string{"queued", "queued", "active"}, m.States(id))
	m.Heal()
	thawAndLocate(m)
	m.InFlight = nil
	giver.Apply(func(s *protocol.Shard) {
		protocol.HandOver(s, m.Now, s.Table.Handle(&id), giver.NumberOf(0), &giver.Fx)
	})
	receiveFrom(giver, 0, &wire.Queued{ID: id, Node: giver.NumberOf(0), Number: m.CopiesAt(id, 1).Number() + 1, Left: 60_000})
	requireOneQueue(m, id)
	require.Equal(t, 1, m.Sent[wire.KindRefused])
}

// A node refuses a job, and then accepts it from another holder. The first giver hears of that before the refusal, and leaves the job there.
func TestRefusalAfterAnotherHandover(t *testing.T) {
	t.Parallel()
	m, id := jobInState(t, jobstate.Queued)
	giver := m.Nodes[0]
	other := m.Nodes[2]
	giver.Apply(func(s *protocol.Shard) {
		protocol.HandOver(s, m.Now, s.Table.Handle(&id), giver.NumberOf(1), &giver.Fx)
	})
	m.InFlight = nil
	refusal := &wire.Refused{ID: id, Handover: 1, HoldsCopy: true, Number: m.CopiesAt(id, 0).Number()}
	other.Apply(func(s *protocol.Shard) { require.True(t, s.Enqueue(m.Now, &id, &other.Fx)) })
	m.MoveJob("q", 2, 1)
	m.Pass(1000)
	require.Equal(t, []string{"active", "queued", "active"}, m.States(id))
	receiveFrom(giver, 1, refusal)
	requireOneQueue(m, id)
	require.Equal(t, "queued", m.States(id)[1])
}

// takeOverNow lets a holder begin a takeover, whoever is the first successor.
func takeOverNow(n *storetest.Node, id jobid.ID) {
	n.Apply(func(s *protocol.Shard) {
		d := protocol.Decision(s, n.Mesh.Now, s.Table.Handle(&id))
		d.OnOwnerless()
		d.OnTurn()
		protocol.CarryOut(s, s.Table.Handle(&id), &d, &n.Fx)
	})
}

// Two holders take over the job of a node that has lost its data. One of them has heard a later announcement of that node, which the
// other one doubts. Each gets that part once, so that it wins the tie once.
func TestRivalsWithDifferentNumbers(t *testing.T) {
	t.Parallel()
	for _, first := range []int{1, 2} {
		m, id := jobInState(t, jobstate.Queued)
		informed := m.Nodes[first]
		receiveFrom(informed, 0, &wire.Queued{ID: id, Node: informed.NumberOf(0), Number: 5, Left: 60_000})
		m.Nodes[0].Start()
		m.UpdateViews()
		takeOverNow(informed, id)
		m.Pass(2)
		takeOverNow(m.Nodes[3-first], id)
		requireOneQueue(m, id)
	}
}

// A holder begins to adopt a lease just after it has heard its rival ask. Only one of them adopts it.
func TestAdoptionBeginsAfterTheQuestionOfARival(t *testing.T) {
	t.Parallel()
	for _, first := range []int{1, 2} {
		m, id := jobInState(t, jobstate.Leased)
		m.Pass(100 - m.Now%100)
		m.Fail(0)
		takeOverNow(m.Nodes[first], id)
		m.Pass(2)
		takeOverNow(m.Nodes[3-first], id)
		m.Pass(2 * ownership.AskAllBefore)
		m.RequireOneOwner(t, id, jobstate.Leased)
	}
}

// A holder was away when its rival asked, and its own retry clock ends just afterwards.
func TestRetryBeginsAfterTheQuestionOfARival(t *testing.T) {
	t.Parallel()
	m, id, winner, loser := rivals(t)
	m.Pass(100 - m.Now%100)
	takeOverNow(winner, id)
	m.InFlight = nil
	hasAskedOne(loser, id, 300)
	requireOneQueue(m, id)
}

// The successor has missed the last announcements of the lost owner. The job then reaches the holder that has heard them, by way of a third.
func TestSuccessorCountsOnFromTheLatestNumber(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 4)
	id, _ := m.Nodes[0].Add(m.Spec("q", "job", 4, 4, 60))
	m.Pass(10)
	informed := m.Nodes[3]
	receiveFrom(informed, 0, &wire.Queued{ID: id, Node: informed.NumberOf(0), Number: 10, Left: 60_000})
	m.Fail(0)
	m.CopiesAt(id, 3).OnSetAside() // so it believes any new owner
	takeOverNow(m.Nodes[1], id)
	m.Pass(400)
	m.MoveJob("q", 1, 2)
	m.Pass(5)
	m.MoveJob("q", 2, 3)
	m.Pass(5)
	require.Equal(t, "queued", m.States(id)[3])
}

// A holder has adopted a lease in a partition, and the job backs off there when it runs out. The owner has delivered the job again since.
func TestBackOffOfAnEarlierDeliveryEndsNoLease(t *testing.T) {
	t.Parallel()
	m, id := jobInState(t, jobstate.Leased)
	owner := m.Nodes[0]
	old := wire.Location{ID: id, Node: owner.NumberOf(1), Number: m.CopiesAt(id, 0).Number() + 2, Left: 1000, Counts: wire.Counts{Redeliveries: 1}}
	require.True(t, owner.Nack(id, &protocol.Refusal{Free: true}))
	require.Len(t, owner.Fetch("q", 1), 1)
	receiveFrom(owner, 1, &wire.Leased{Location: old, ByClient: true, BackingOff: true})
	m.Pass(10)
	require.Zero(t, m.RequireOneOwner(t, id, jobstate.Leased))
	require.Greater(t, owner.Get(id).NextQueue, m.Now+5000)
}

// After a partition, the giver asks about its handover, and hears an old announcement of a node that has given way since.
func TestOlderOwnerDoesNotEndAHandover(t *testing.T) {
	t.Parallel()
	m, id := jobInState(t, jobstate.Queued)
	giver := m.Nodes[0]
	old := wire.Location{ID: id, Node: giver.NumberOf(2), Number: m.CopiesAt(id, 0).Number(), Left: 60_000}
	giver.Apply(func(s *protocol.Shard) {
		protocol.HandOver(s, m.Now, s.Table.Handle(&id), giver.NumberOf(1), &giver.Fx)
	})
	takeOverNow(giver, id)
	receiveFrom(giver, 2, &wire.Queued{Location: old})
	m.Pass(10)
	require.Equal(t, "queued", m.States(id)[0])
}
