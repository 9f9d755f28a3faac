package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

var allDead = []string{"dead", "dead", "dead"}

// A job that fails too often is dead at all its holders, with the same reason and number of tries. Only one KICK can
// put it back.
func TestDeathReachesAllHolders(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id := m.AddWithMaxTries(0, 2, 0)
	n := m.Nodes[0]
	require.Equal(t, []string{"b"}, n.Fetch("q", 1))
	m.Pass(7000)
	require.Equal(t, []string{"queued", "active", "active"}, m.States(id))
	for k := range 3 {
		require.EqualValues(t, 1, m.Attributes(id, k).Tries, k)
	}
	require.Equal(t, []string{"b"}, n.Fetch("q", 1))
	require.True(t, n.Nack(id, &protocol.Refusal{Delay: -1, Reason: []byte("full")}))
	m.Pass(10)
	require.Equal(t, allDead, m.States(id))
	for k := range 3 {
		require.Equal(t, "full", string(m.Attributes(id, k).Reason), k)
		require.EqualValues(t, 2, m.Attributes(id, k).Tries, k)
	}
	m.Pass(10_000)
	for k := range 3 {
		for h := range m.Nodes[k].S.Table.Handles {
			require.False(t, m.Nodes[k].S.Table.IsInforming(h), "each node knows that all others know")
		}
	}
	m.Pass(100_000)
	require.Equal(t, allDead, m.States(id))
	require.True(t, m.Nodes[2].Kick(id))
	m.Pass(10)
	require.Equal(t, []string{"active", "active", "queued"}, m.States(id))
	require.False(t, m.Nodes[1].Kick(id))
	for k := range 3 {
		require.Zero(t, m.Attributes(id, k).Tries)
		require.EqualValues(t, 2, m.Attributes(id, k).Generation)
	}
	m.Pass(100_000)
	require.Equal(t, 1, m.CountInState(id, "queued"))
	require.Equal(t, []string{"b"}, m.Nodes[2].Fetch("q", 1))
	require.True(t, m.Nodes[1].Ack(id))
	m.Pass(5000)
	require.Zero(t, m.JobCount())
}

// A job is buried on one side of a partition and delivered on the other. When the partition ends, the job is dead
// everywhere. But if it was also kicked, it is alive everywhere.
func TestDeathAndPartition(t *testing.T) {
	t.Parallel()
	for _, kicked := range []bool{false, true} {
		m := storetest.NewMesh(t, 3)
		id := m.AddWithMaxTries(0, 0, 0)
		require.Equal(t, []string{"b"}, m.Nodes[0].Fetch("q", 1))
		m.Partition([]int{0, 1}, []int{2})
		require.True(t, m.Nodes[1].Bury(id))
		m.Pass(10_000)
		require.Equal(t, []string{"dead", "dead", "queued"}, m.States(id))
		require.Equal(t, []string{"b"}, m.Nodes[2].Fetch("q", 1), "node 2 does not know that the job is dead")
		if kicked {
			require.True(t, m.Nodes[0].Kick(id))
			m.Pass(1000)
		}
		m.Heal()
		m.Pass(200_000)
		if !kicked {
			require.Equal(t, allDead, m.States(id))
			continue
		}
		require.Equal(t, 1, m.CountInState(id, "queued"))
		require.Equal(t, 2, m.CountInState(id, "active"))
		for k := range 3 {
			require.EqualValues(t, 2, m.Attributes(id, k).Generation)
		}
	}
}

// A node buries a job and restarts while no other node can hear it. When the partition ends, it tells the others.
func TestDeathSurvivesRestart(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id := m.AddWithMaxTries(0, 0, 0)
	m.Partition([]int{0}, []int{1, 2})
	require.True(t, m.Nodes[0].Bury(id))
	storetest.RestartFromLog(m.Nodes[0], model.Trust{Complete: true}, storetest.LogSnapshot(m.Nodes[0])...)
	m.UpdateViews()
	m.Pass(1000)
	require.Equal(t, "dead", m.States(id)[0])
	m.Heal()
	m.Pass(200_000)
	require.Equal(t, allDead, m.States(id))
}

// A consumer says NACK at another node than the one that delivered the job. The delivering node counts that once. So
// the job does not die too early.
func TestDeliveringNodeCountsTries(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id := m.AddWithMaxTries(0, 2, 0)
	require.Equal(t, []string{"b"}, m.Nodes[0].Fetch("q", 1))
	require.True(t, m.Nodes[1].Nack(id, nil))
	m.Pass(10)
	require.Equal(t, []string{"active", "queued", "active"}, m.States(id))
	require.EqualValues(t, 1, m.Attributes(id, 0).Tries)
	require.EqualValues(t, 1, m.Attributes(id, 1).Tries)
	require.Equal(t, []string{"b"}, m.Nodes[1].Fetch("q", 1))
	require.True(t, m.Nodes[2].Nack(id, nil))
	m.Pass(10)
	require.Equal(t, allDead, m.States(id))
}

// A lease ends, and its delivery counts as failed. Then a NACK for that delivery arrives late. It does not count
// against the next delivery.
func TestLateNack(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	spec := m.Spec("q", "b", 2, 2, 5)
	spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, MaxTries: 2}
	id, _ := m.Nodes[0].Add(spec)
	m.Pass(100)
	require.Equal(t, []string{"b"}, m.Nodes[0].Fetch("q", 1))
	m.Pass(4000)
	m.ExtraDelay = map[[2]int]unit.Millis{{1, 0}: 3000}
	require.True(t, m.Nodes[1].Nack(id, nil))
	m.Pass(1500)
	require.EqualValues(t, 1, m.Attributes(id, 0).Tries, "the lease has ended")
	require.Equal(t, []string{"b"}, m.Nodes[0].Fetch("q", 1))
	m.Pass(2000)
	require.EqualValues(t, 1, m.Attributes(id, 0).Tries)
	require.NotContains(t, m.States(id), "dead")
}

// Two nodes have the same job queued, because their messages take too long. One delivers it, gets a NACK, and counts
// that. This does not count against the delivery of the other node.
func TestNackOfDeliveryByAnotherNode(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	spec := m.Spec("q", "b", 2, 2, 5)
	spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, MaxTries: 2}
	id, _ := m.Nodes[0].Add(spec)
	m.Pass(100)
	m.ExtraDelay = map[[2]int]unit.Millis{{1, 0}: 20_000, {0, 1}: 20_000}
	m.Nodes[1].Apply(func(s *protocol.Shard) { protocol.MarkOwnerless(s, m.Now, s.Table.Handle(&id)) })
	m.Pass(7000)
	require.Equal(t, []string{"queued", "queued"}, m.States(id), "they have not heard each other yet")
	require.Equal(t, []string{"b"}, m.Nodes[1].Fetch("q", 1))
	require.True(t, m.Nodes[1].Nack(id, &protocol.Refusal{Delay: 60}))
	m.Pass(19_000)
	require.Equal(t, []string{"b"}, m.Nodes[0].Fetch("q", 1))
	m.Pass(2000)
	require.EqualValues(t, 1, m.Attributes(id, 0).Tries)
	require.NotContains(t, m.States(id), "dead")
}

// The node that buried a job is lost before all holders have heard of it. The holders that know tell the others.
func TestDeathIsForwardedIfItsNodeIsLost(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id := m.AddWithMaxTries(0, 0, 0)
	m.Partition([]int{0, 1}, []int{2})
	require.True(t, m.Nodes[0].Bury(id))
	m.Pass(10)
	m.Nodes[0].Alive = false
	m.UpdateViews()
	m.Pass(20_000)
	require.Equal(t, "queued", m.States(id)[2])
	m.Heal()
	m.Pass(60_000)
	require.Equal(t, []string{"dead", "dead"}, m.States(id)[1:])
}

// All nodes that know of a death leave the cluster while another holder is down. The nodes that took over the job tell
// that holder when it is back.
func TestDeathIsToldAfterItsHoldersLeave(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 5)
	id := m.AddWithMaxTries(0, 0, 0)
	away := 0
	for k, state := range m.States(id) {
		if k > 0 && state != "" {
			away = k
		}
	}
	m.Nodes[away].Alive = false
	m.UpdateViews()
	require.True(t, m.Nodes[0].Bury(id))
	m.Pass(10)
	for k, state := range m.States(id) {
		if state != "dead" || k == away {
			continue
		}
		n := m.Nodes[k]
		n.S.Table.View().Departure = model.Leaves
		m.UpdateViews()
		for i := 0; m.States(id)[k] != ""; i++ {
			require.Less(t, i, 1000, "the job must be handed over")
			n.Apply(func(s *protocol.Shard) { s.Leaving.Drain(m.Now, model.WholeWalk(), &n.Fx) })
			m.Pass(10)
		}
	}
	m.Nodes[away].Alive = true
	require.Equal(t, "active", m.States(id)[away])
	require.Equal(t, 2, m.CountInState(id, "dead"))
	m.UpdateViews()
	m.Pass(60_000)
	require.Equal(t, 3, m.CountInState(id, "dead"), "%v", m.States(id))
}

// A holder has confirmed a death, and then loses the end of its AOF. If the other nodes know that it has restarted,
// they tell it again soon. Otherwise it hears of the death only later.
func TestRestartedHolderIsToldOfDeathAgain(t *testing.T) {
	t.Parallel()
	for _, known := range []bool{false, true} {
		m := storetest.NewMesh(t, 3)
		id := m.AddWithMaxTries(0, 0, 0)
		before := storetest.LogSnapshot(m.Nodes[2])
		require.True(t, m.Nodes[0].Bury(id))
		m.Pass(100)
		require.Equal(t, allDead, m.States(id))
		m.Partition([]int{0, 1}, []int{2})
		storetest.RestartFromLog(m.Nodes[2], model.Trust{}, before...)
		m.UpdateViews()
		m.Pass(20_000)
		require.Equal(t, []string{"dead", "dead", "queued"}, m.States(id))
		m.Heal()
		if known {
			number, _ := storetest.MeshIndex{Mesh: m, Self: 0}.Number(m.Nodes[2].ID)
			m.Nodes[0].Apply(func(s *protocol.Shard) { s.Resume(m.Now, model.WholeWalk(), nodeset.Of(number)) })
		}
		m.Pass(5000)
		require.Equal(t, known, m.States(id)[2] == "dead")
	}
}

// KICK sets the counts of a job to zero. Other holders do the same, whichever message tells them of the KICK first.
func TestCountsBeginAgainAfterKick(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 300))
	m.Pass(100)
	for range 3 {
		require.Equal(t, []string{"b"}, m.Nodes[0].Fetch("q", 1))
		require.True(t, m.Nodes[0].Nack(id, nil))
		m.Pass(10)
	}
	require.True(t, m.Nodes[0].Bury(id))
	m.Pass(10)
	m.Partition([]int{0}, []int{1})
	require.True(t, m.Nodes[0].Kick(id))
	m.Heal()
	require.Equal(t, []string{"b"}, m.Nodes[0].Fetch("q", 1))
	m.Nodes[0].Apply(func(s *protocol.Shard) { _, _ = s.WorkingOn(m.Now, &id, 0, &m.Nodes[0].Fx) })
	m.Pass(10)
	j, _ := m.Nodes[1].S.Queues.Get(&id)
	require.Zero(t, int(j.Nacks)+int(j.Redeliveries))
	require.EqualValues(t, 2, j.Attributes.Generation)
}

// A job backs off at one node. No other node queues it earlier, however short its RETRY is. If a client queues it at
// another node, all hear of that.
func TestBackOffDelaysJobOnce(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id := m.AddWithMaxTries(0, 0, 60)
	require.Equal(t, []string{"b"}, m.Nodes[0].Fetch("q", 1))
	require.True(t, m.Nodes[0].Nack(id, nil))
	m.Pass(53_000)
	require.Zero(t, m.CountInState(id, "queued"))
	m.Pass(14_000)
	require.Equal(t, []string{"queued", "active", "active"}, m.States(id))

	require.Equal(t, []string{"b"}, m.Nodes[0].Fetch("q", 1))
	require.True(t, m.Nodes[1].Nack(id, &protocol.Refusal{Delay: 30}))
	m.Pass(29_000)
	require.Zero(t, m.CountInState(id, "queued"))
	m.Pass(3_000)
	require.Equal(t, []string{"active", "queued", "active"}, m.States(id))

	require.Equal(t, []string{"b"}, m.Nodes[1].Fetch("q", 1))
	require.True(t, m.Nodes[1].Nack(id, &protocol.Refusal{Delay: 1000}))
	m.Pass(20_000)
	m.Nodes[2].Apply(func(s *protocol.Shard) { require.True(t, s.Enqueue(m.Now, &id, &m.Nodes[2].Fx)) })
	m.Pass(20_000)
	require.Equal(t, []string{"active", "active", "queued"}, m.States(id))
	for k := range 3 {
		require.False(t, m.Attributes(id, k).BackingOff, k)
	}

	require.Equal(t, []string{"b"}, m.Nodes[2].Fetch("q", 1))
	require.True(t, m.Nodes[2].Nack(id, &protocol.Refusal{Delay: 50}))
	m.Pass(10)
	m.Nodes[2].Alive = false // the node that would queue the job is lost
	m.UpdateViews()
	m.Pass(48_000)
	require.Zero(t, m.CountInState(id, "queued"))
	m.Pass(10_000)
	require.Equal(t, 1, m.CountInState(id, "queued"))
}

func TestPromoteReachesAllHolders(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 5))
	m.Pass(100)
	m.Nodes[1].Apply(func(s *protocol.Shard) { require.True(t, s.Promote(&id, 7, &m.Nodes[1].Fx)) })
	m.Pass(10)
	for k := range 3 {
		require.EqualValues(t, 7, m.Attributes(id, k).Priority, k)
	}
	m.Nodes[0].Apply(func(s *protocol.Shard) { require.True(t, s.Promote(&id, 9, &m.Nodes[0].Fx)) })
	m.Pass(10)
	for k := range 3 {
		require.EqualValues(t, 9, m.Attributes(id, k).Priority, k)
	}
}

// A purge deletes the jobs that this node holds, also at their other holders. Jobs that only other nodes hold stay.
func TestPurgeReachesOtherHolders(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	for k := range 3 {
		for range 5 {
			m.Nodes[k].Add(m.Spec("q", "b", 2, 2, 5))
		}
	}
	m.Pass(100)
	n := m.Nodes[0]
	n.Apply(func(*protocol.Shard) { require.Positive(t, n.Purge("q", model.Purgeable)) })
	m.Pass(5000)
	require.Zero(t, n.S.Jobs())
	left := m.JobCount()
	require.Positive(t, left, "jobs that only other nodes hold stay")
}

// In a partition, a delivery fails at one node while a consumer of another node has the job. That node hears of the failure
// first, and of its NACK later. It must not take that NACK for one of its own consumer.
func TestNackOfAnotherDeliveryIsCountedOnce(t *testing.T) {
	t.Parallel()
	for firstNews, heal := range map[string]func(*testing.T, *storetest.Mesh){
		"LEASED": func(t *testing.T, m *storetest.Mesh) {
			require.Len(t, m.Nodes[0].Fetch("q", 1), 1)
			m.Heal()
			require.NotZero(t, m.Nodes[1].Take("q"))
			m.Pass(10)
		},
		"WILLQUEUE": func(t *testing.T, m *storetest.Mesh) {
			require.NotZero(t, m.Nodes[1].Take("q"))
			m.Pass(3000)
			require.Len(t, m.Nodes[0].Fetch("q", 1), 1)
			m.Heal()
			m.Pass(3000)
		},
	} {
		t.Run(firstNews, func(t *testing.T) {
			m := storetest.NewMesh(t, 3)
			id := m.AddWithMaxTries(0, 2, 0)
			m.Fail(2)
			m.Partition([]int{0}, []int{1})
			m.Pass(8000)
			other := m.Nodes[1]
			require.Len(t, other.Fetch("q", 1), 1)
			require.True(t, other.Nack(id, nil))
			heal(t, m)
			require.True(t, other.Nack(id, &protocol.Refusal{Delay: -1, Free: true}))
			m.Pass(10)
			require.Zero(t, m.CountInState(id, "dead"))
			require.EqualValues(t, 1, m.Attributes(id, 0).Tries)
		})
	}
}

// A job is buried while the node that has it in its queue is forgotten. That node hears of it when it is met again.
func TestForgottenHolderHearsOfADeath(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 300))
	m.Pass(10)
	n := m.Nodes[1]
	forgotten, _ := storetest.MeshIndex{Mesh: m, Self: 1}.Number(m.Nodes[0].ID)
	n.Apply(func(s *protocol.Shard) { s.Forget(m.Now, forgotten, model.WholeWalk(), &n.Fx) })
	require.True(t, n.Bury(id))
	m.Nodes[0].S.Repair.Check(m.Now, m.Nodes[0].S.Table.View().Available(), nodeset.Set{})
	m.Run(3000)
	require.Equal(t, []string{"dead", "dead"}, m.States(id))
}

// A holder hears of a death from a node that does not know all holders, and that node is lost before it has told those
// that it knows.
func TestDeathIsToldByAHolderThatKnowsMore(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 4)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 4, 4, 300))
	m.Pass(10)
	n := m.Nodes[1]
	unknown, _ := storetest.MeshIndex{Mesh: m, Self: 1}.Number(m.Nodes[3].ID)
	n.Apply(func(s *protocol.Shard) { protocol.RemoveHolder(s, m.Now, s.Table.Handle(&id), unknown, &n.Fx) })
	m.Fail(3)
	m.Partition([]int{1}, []int{0})
	require.True(t, n.Bury(id))
	m.Pass(1)
	m.Fail(1)
	m.Pass(10_000)
	require.Equal(t, []string{"dead", "down", "dead", "down"}, m.States(id))
}

// KICK comes shortly before the end of the TTL. The job can run, also if its node is lost then.
func TestKickRenewsTheTTL(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	n := m.Nodes[0]
	sp := m.Spec("q", "body", 2, 2, 5)
	sp.TTL = 12
	id, _ := n.Add(sp)
	m.Pass(10)
	n.Apply(func(s *protocol.Shard) { require.True(t, s.Bury(m.Now, &id, protocol.Blame{}, &n.Fx)) })
	m.Pass(10_000)
	n.Apply(func(s *protocol.Shard) { require.True(t, s.KickJob(m.Now, &id, &n.Fx)) })
	ends := m.Now + n.S.Table.Slot(n.S.Table.Handle(&id)).TTLAfterKick()
	m.Pass(10_000)
	m.Kill(0)
	m.Run(2000)
	successor := m.Nodes[1]
	require.Equal(t, []string{"body"}, successor.Fetch("q", 1))
	successor.Apply(func(s *protocol.Shard) {
		require.NoError(t, storetest.ErrorOf(s.WorkingOn(m.Now, &id, 0, &successor.Fx)))
	})
	m.Pass(ends + 10 - m.Now)
	require.False(t, successor.S.Table.Lives(&id))
}
