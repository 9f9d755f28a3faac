package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// addWithMaxTries adds a job and waits until three nodes hold it. It dies after so many failed deliveries; 0: never.
// The back-off is in seconds, and does not grow.
func (m *mesh) addWithMaxTries(node int, maxTries uint16, backoff uint32) jobid.ID {
	spec := m.spec("q", "b", 3, 3, 5)
	spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, MaxTries: maxTries, BackoffFirst: backoff, BackoffMax: backoff}
	id, _ := m.nodes[node].add(spec)
	m.pass(100)
	return id
}

func (n *meshNode) bury(id jobid.ID) (ok bool) {
	n.apply(func(s *Shard) { ok = s.Bury(n.mesh.now, &id, Blame{Reason: []byte("why")}, &n.fx) })
	return ok
}

func (n *meshNode) kick(id jobid.ID) (ok bool) {
	n.apply(func(s *Shard) { ok = s.KickJob(n.mesh.now, &id, &n.fx) })
	return ok
}

func (n *meshNode) nack(id jobid.ID, how *Refusal) (ok bool) {
	n.apply(func(s *Shard) { ok = s.Nack(n.mesh.now, &id, how, &n.fx) })
	return ok
}

func (m *mesh) attributes(id jobid.ID, node int) wire.Attributes {
	j, ok := m.nodes[node].s.Get(&id)
	require.True(m.t, ok)
	if j.Attributes == nil {
		return wire.Attributes{Priority: wire.DefaultPriority}
	}
	t := *j.Attributes
	t.Reason = append([]byte{}, t.Reason...)
	return t
}

var allDead = []string{"dead", "dead", "dead"}

// A job that fails too often is dead at all its holders, with the same reason and number of tries. Only one KICK can
// put it back.
func TestDeathReachesAllHolders(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id := m.addWithMaxTries(0, 2, 0)
	n := m.nodes[0]
	require.Equal(t, []string{"b"}, n.fetch("q", 1))
	m.pass(7000)
	require.Equal(t, []string{"queued", "active", "active"}, m.states(id))
	for k := range 3 {
		require.EqualValues(t, 1, m.attributes(id, k).Tries, k)
	}
	require.Equal(t, []string{"b"}, n.fetch("q", 1))
	require.True(t, n.nack(id, &Refusal{Delay: -1, Blame: Blame{Reason: []byte("full")}}))
	m.pass(10)
	require.Equal(t, allDead, m.states(id))
	for k := range 3 {
		require.Equal(t, "full", string(m.attributes(id, k).Reason), k)
		require.EqualValues(t, 2, m.attributes(id, k).Tries, k)
	}
	m.pass(10_000)
	for k := range 3 {
		require.Empty(t, m.nodes[k].s.informed, "each node knows that all others know")
	}
	m.pass(100_000)
	require.Equal(t, allDead, m.states(id))
	require.True(t, m.nodes[2].kick(id))
	m.pass(10)
	require.Equal(t, []string{"active", "active", "queued"}, m.states(id))
	require.False(t, m.nodes[1].kick(id))
	for k := range 3 {
		require.Zero(t, m.attributes(id, k).Tries)
		require.EqualValues(t, 2, m.attributes(id, k).Generation)
	}
	m.pass(100_000)
	require.Equal(t, 1, m.countInState(id, "queued"))
	require.Equal(t, []string{"b"}, m.nodes[2].fetch("q", 1))
	require.True(t, m.nodes[1].ack(id))
	m.pass(5000)
	require.Zero(t, m.jobCount())
}

// A job is buried on one side of a partition and delivered on the other. When the partition ends, the job is dead
// everywhere. But if it was also kicked, it is alive everywhere.
func TestDeathAndPartition(t *testing.T) {
	t.Parallel()
	for _, kicked := range []bool{false, true} {
		m := newMesh(t, 3)
		id := m.addWithMaxTries(0, 0, 0)
		require.Equal(t, []string{"b"}, m.nodes[0].fetch("q", 1))
		m.partition([]int{0, 1}, []int{2})
		require.True(t, m.nodes[1].bury(id))
		m.pass(10_000)
		require.Equal(t, []string{"dead", "dead", "queued"}, m.states(id))
		require.Equal(t, []string{"b"}, m.nodes[2].fetch("q", 1), "node 2 does not know that the job is dead")
		if kicked {
			require.True(t, m.nodes[0].kick(id))
			m.pass(1000)
		}
		m.heal()
		m.pass(200_000)
		if !kicked {
			require.Equal(t, allDead, m.states(id))
			continue
		}
		require.Equal(t, 1, m.countInState(id, "queued"))
		require.Equal(t, 2, m.countInState(id, "active"))
		for k := range 3 {
			require.EqualValues(t, 2, m.attributes(id, k).Generation)
		}
	}
}

// A node buries a job and restarts while no other node can hear it. When the partition ends, it tells the others.
func TestDeathSurvivesRestart(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id := m.addWithMaxTries(0, 0, 0)
	m.partition([]int{0}, []int{1, 2})
	require.True(t, m.nodes[0].bury(id))
	restartFromLog(m.nodes[0], Trust{Complete: true}, logSnapshot(m.nodes[0])...)
	m.updateViews()
	m.pass(1000)
	require.Equal(t, "dead", m.states(id)[0])
	m.heal()
	m.pass(200_000)
	require.Equal(t, allDead, m.states(id))
}

// A consumer says NACK at another node than the one that delivered the job. The delivering node counts that once. So
// the job does not die too early.
func TestDeliveringNodeCountsTries(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id := m.addWithMaxTries(0, 2, 0)
	require.Equal(t, []string{"b"}, m.nodes[0].fetch("q", 1))
	require.True(t, m.nodes[1].nack(id, nil))
	m.pass(10)
	require.Equal(t, []string{"active", "queued", "active"}, m.states(id))
	require.EqualValues(t, 1, m.attributes(id, 0).Tries)
	require.EqualValues(t, 1, m.attributes(id, 1).Tries)
	require.Equal(t, []string{"b"}, m.nodes[1].fetch("q", 1))
	require.True(t, m.nodes[2].nack(id, nil))
	m.pass(10)
	require.Equal(t, allDead, m.states(id))
}

// A lease ends, and its delivery counts as failed. Then a NACK for that delivery arrives late. It does not count
// against the next delivery.
func TestLateNack(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	spec := m.spec("q", "b", 2, 2, 5)
	spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, MaxTries: 2}
	id, _ := m.nodes[0].add(spec)
	m.pass(100)
	require.Equal(t, []string{"b"}, m.nodes[0].fetch("q", 1))
	m.pass(4000)
	m.extraDelay = map[[2]int]int64{{1, 0}: 3000}
	require.True(t, m.nodes[1].nack(id, nil))
	m.pass(1500)
	require.EqualValues(t, 1, m.attributes(id, 0).Tries, "the lease has ended")
	require.Equal(t, []string{"b"}, m.nodes[0].fetch("q", 1))
	m.pass(2000)
	require.EqualValues(t, 1, m.attributes(id, 0).Tries)
	require.NotContains(t, m.states(id), "dead")
}

// Two nodes have the same job queued, because their messages take too long. One delivers it, gets a NACK, and counts
// that. This does not count against the delivery of the other node.
func TestNackOfDeliveryByAnotherNode(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	spec := m.spec("q", "b", 2, 2, 5)
	spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, MaxTries: 2}
	id, _ := m.nodes[0].add(spec)
	m.pass(100)
	m.extraDelay = map[[2]int]int64{{1, 0}: 20_000, {0, 1}: 20_000}
	m.nodes[1].apply(func(s *Shard) { s.markOwnerless(m.now, s.index.Find(&id)) })
	m.pass(7000)
	require.Equal(t, []string{"queued", "queued"}, m.states(id), "they have not heard each other yet")
	require.Equal(t, []string{"b"}, m.nodes[1].fetch("q", 1))
	require.True(t, m.nodes[1].nack(id, &Refusal{Delay: 60}))
	m.pass(19_000)
	require.Equal(t, []string{"b"}, m.nodes[0].fetch("q", 1))
	m.pass(2000)
	require.EqualValues(t, 1, m.attributes(id, 0).Tries)
	require.NotContains(t, m.states(id), "dead")
}

// The node that buried a job is lost before all holders have heard of it. The holders that know tell the others.
func TestDeathIsForwardedIfItsNodeIsLost(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id := m.addWithMaxTries(0, 0, 0)
	m.partition([]int{0, 1}, []int{2})
	require.True(t, m.nodes[0].bury(id))
	m.pass(10)
	m.nodes[0].alive = false
	m.updateViews()
	m.pass(20_000)
	require.Equal(t, "queued", m.states(id)[2])
	m.heal()
	m.pass(60_000)
	require.Equal(t, []string{"dead", "dead"}, m.states(id)[1:])
}

// All nodes that know of a death leave the cluster while another holder is down. The nodes that took over the job tell
// that holder when it is back.
func TestDeathIsToldAfterItsHoldersLeave(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 5)
	id := m.addWithMaxTries(0, 0, 0)
	away := 0
	for k, state := range m.states(id) {
		if k > 0 && state != "" {
			away = k
		}
	}
	m.nodes[away].alive = false
	m.updateViews()
	require.True(t, m.nodes[0].bury(id))
	m.pass(10)
	for k, state := range m.states(id) {
		if state != "dead" || k == away {
			continue
		}
		n := m.nodes[k]
		n.s.view.Leaving = true
		m.updateViews()
		for i := 0; m.states(id)[k] != ""; i++ {
			require.Less(t, i, 1000, "the job must be handed over")
			n.apply(func(s *Shard) { s.Drain(m.now, 0, 100, &n.fx) })
			m.pass(10)
		}
	}
	m.nodes[away].alive = true
	require.Equal(t, "active", m.states(id)[away])
	require.Equal(t, 2, m.countInState(id, "dead"))
	m.updateViews()
	m.pass(60_000)
	require.Equal(t, 3, m.countInState(id, "dead"), "%v", m.states(id))
}

// A holder has confirmed a death, and then loses the end of its AOF. If the other nodes know that it has restarted,
// they tell it again soon. Otherwise it hears of the death only later.
func TestRestartedHolderIsToldOfDeathAgain(t *testing.T) {
	t.Parallel()
	for _, known := range []bool{false, true} {
		m := newMesh(t, 3)
		id := m.addWithMaxTries(0, 0, 0)
		before := logSnapshot(m.nodes[2])
		require.True(t, m.nodes[0].bury(id))
		m.pass(100)
		require.Equal(t, allDead, m.states(id))
		m.partition([]int{0, 1}, []int{2})
		restartFromLog(m.nodes[2], Trust{}, before...)
		m.updateViews()
		m.pass(20_000)
		require.Equal(t, []string{"dead", "dead", "queued"}, m.states(id))
		m.heal()
		if known {
			number, _ := meshIndex{m, 0}.Number(m.nodes[2].id)
			m.nodes[0].apply(func(s *Shard) { s.Resume(m.now, 0, 1<<20, nodeset.Of(number)) })
		}
		m.pass(5000)
		require.Equal(t, known, m.states(id)[2] == "dead")
	}
}

// KICK sets the counts of a job to zero. Other holders do the same, whichever message tells them of the KICK first.
func TestCountsBeginAgainAfterKick(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	id, _ := m.nodes[0].add(m.spec("q", "b", 2, 2, 300))
	m.pass(100)
	for range 3 {
		require.Equal(t, []string{"b"}, m.nodes[0].fetch("q", 1))
		require.True(t, m.nodes[0].nack(id, nil))
		m.pass(10)
	}
	require.True(t, m.nodes[0].bury(id))
	m.pass(10)
	m.partition([]int{0}, []int{1})
	require.True(t, m.nodes[0].kick(id))
	m.heal()
	require.Equal(t, []string{"b"}, m.nodes[0].fetch("q", 1))
	m.nodes[0].apply(func(s *Shard) { _, _ = s.WorkingOn(m.now, &id, 0, &m.nodes[0].fx) })
	m.pass(10)
	j, _ := m.nodes[1].s.Get(&id)
	require.Zero(t, int(j.Nacks)+int(j.Redeliveries))
	require.EqualValues(t, 2, j.Attributes.Generation)
}

// A job backs off at one node. No other node queues it earlier, however short its RETRY is. If a client queues it at
// another node, all hear of that.
func TestBackOffDelaysJobOnce(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id := m.addWithMaxTries(0, 0, 60)
	require.Equal(t, []string{"b"}, m.nodes[0].fetch("q", 1))
	require.True(t, m.nodes[0].nack(id, nil))
	m.pass(53_000)
	require.Zero(t, m.countInState(id, "queued"))
	m.pass(14_000)
	require.Equal(t, []string{"queued", "active", "active"}, m.states(id))

	require.Equal(t, []string{"b"}, m.nodes[0].fetch("q", 1))
	require.True(t, m.nodes[1].nack(id, &Refusal{Delay: 30}))
	m.pass(29_000)
	require.Zero(t, m.countInState(id, "queued"))
	m.pass(3_000)
	require.Equal(t, []string{"active", "queued", "active"}, m.states(id))

	require.Equal(t, []string{"b"}, m.nodes[1].fetch("q", 1))
	require.True(t, m.nodes[1].nack(id, &Refusal{Delay: 1000}))
	m.pass(20_000)
	m.nodes[2].apply(func(s *Shard) { require.True(t, s.Enqueue(m.now, &id, &m.nodes[2].fx)) })
	m.pass(20_000)
	require.Equal(t, []string{"active", "active", "queued"}, m.states(id))
	for k := range 3 {
		require.False(t, m.attributes(id, k).BackingOff, k)
	}

	require.Equal(t, []string{"b"}, m.nodes[2].fetch("q", 1))
	require.True(t, m.nodes[2].nack(id, &Refusal{Delay: 50}))
	m.pass(10)
	m.nodes[2].alive = false // the node that would queue the job is lost
	m.updateViews()
	m.pass(48_000)
	require.Zero(t, m.countInState(id, "queued"))
	m.pass(10_000)
	require.Equal(t, 1, m.countInState(id, "queued"))
}

func TestPromoteReachesAllHolders(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 5))
	m.pass(100)
	m.nodes[1].apply(func(s *Shard) { require.True(t, s.Promote(&id, 7, &m.nodes[1].fx)) })
	m.pass(10)
	for k := range 3 {
		require.EqualValues(t, 7, m.attributes(id, k).Priority, k)
	}
	m.nodes[0].apply(func(s *Shard) { require.True(t, s.Promote(&id, 9, &m.nodes[0].fx)) })
	m.pass(10)
	for k := range 3 {
		require.EqualValues(t, 9, m.attributes(id, k).Priority, k)
	}
}

// A purge deletes the jobs that this node holds, also at their other holders. Jobs that only other nodes hold stay.
func TestPurgeReachesOtherHolders(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	for k := range 3 {
		for range 5 {
			m.nodes[k].add(m.spec("q", "b", 2, 2, 5))
		}
	}
	m.pass(100)
	n := m.nodes[0]
	n.apply(func(*Shard) { require.Positive(t, n.purge("q", Purgeable)) })
	m.pass(5000)
	require.Zero(t, n.s.Jobs())
	left := m.jobCount()
	require.Positive(t, left, "jobs that only other nodes hold stay")
}

// In a partition, a delivery fails at one node while a consumer of another node has the job. That node hears of the failure
// first, and of its NACK later. It must not take that NACK for one of its own consumer.
func TestNackOfAnotherDeliveryIsCountedOnce(t *testing.T) {
	t.Parallel()
	for firstNews, heal := range map[string]func(*testing.T, *mesh){
		"LEASED": func(t *testing.T, m *mesh) {
			require.Len(t, m.nodes[0].fetch("q", 1), 1)
			m.heal()
			require.NotZero(t, m.nodes[1].take("q"))
			m.pass(10)
		},
		"WILLQUEUE": func(t *testing.T, m *mesh) {
			require.NotZero(t, m.nodes[1].take("q"))
			m.pass(3000)
			require.Len(t, m.nodes[0].fetch("q", 1), 1)
			m.heal()
			m.pass(3000)
		},
	} {
		t.Run(firstNews, func(t *testing.T) {
			m := newMesh(t, 3)
			id := m.addWithMaxTries(0, 2, 0)
			m.fail(2)
			m.partition([]int{0}, []int{1})
			m.pass(8000)
			other := m.nodes[1]
			require.Len(t, other.fetch("q", 1), 1)
			require.True(t, other.nack(id, nil))
			heal(t, m)
			require.True(t, other.nack(id, &Refusal{Delay: -1, Free: true}))
			m.pass(10)
			require.Zero(t, m.countInState(id, "dead"))
			require.EqualValues(t, 1, m.attributes(id, 0).Tries)
		})
	}
}

// A job is buried while the node that has it in its queue is forgotten. That node hears of it when it is met again.
func TestForgottenHolderHearsOfADeath(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	id, _ := m.nodes[0].add(m.spec("q", "b", 2, 2, 300))
	m.pass(10)
	n := m.nodes[1]
	forgotten, _ := meshIndex{m, 1}.Number(m.nodes[0].id)
	n.apply(func(s *Shard) { s.Forget(m.now, forgotten, 0, 1000, &n.fx) })
	require.True(t, n.bury(id))
	m.nodes[0].s.CheckCopies(m.now, m.nodes[0].s.view.Linked, nodeset.Set{})
	m.run(3000)
	require.Equal(t, []string{"dead", "dead"}, m.states(id))
}

// A holder hears of a death from a node that does not know all holders, and that node is lost before it has told those
// that it knows.
func TestDeathIsToldByAHolderThatKnowsMore(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	id, _ := m.nodes[0].add(m.spec("q", "b", 4, 4, 300))
	m.pass(10)
	n := m.nodes[1]
	unknown, _ := meshIndex{m, 1}.Number(m.nodes[3].id)
	n.apply(func(s *Shard) { s.removeHolder(m.now, s.index.Find(&id), unknown, &n.fx) })
	m.fail(3)
	m.partition([]int{1}, []int{0})
	require.True(t, n.bury(id))
	m.pass(1)
	m.fail(1)
	m.pass(10_000)
	require.Equal(t, []string{"dead", "down", "dead", "down"}, m.states(id))
}

// KICK comes shortly before the end of the TTL. The job can run, also if its node is lost then.
func TestKickRenewsTheTTL(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n, sp := m.nodes[0], m.spec("q", "body", 2, 2, 5)
	sp.TTL = 12
	id, _ := n.add(sp)
	m.pass(10)
	n.apply(func(s *Shard) { require.True(t, s.Bury(m.now, &id, Blame{}, &n.fx)) })
	m.pass(10_000)
	n.apply(func(s *Shard) { require.True(t, s.KickJob(m.now, &id, &n.fx)) })
	ends := m.now + n.s.slots.get(n.s.index.Find(&id)).ttlAfterKick()
	m.pass(10_000)
	m.kill(0)
	m.run(2000)
	successor := m.nodes[1]
	require.Equal(t, []string{"body"}, successor.fetch("q", 1))
	successor.apply(func(s *Shard) { require.NoError(t, errorOf(s.WorkingOn(m.now, &id, 0, &successor.fx))) })
	m.pass(ends + 10 - m.now)
	require.False(t, successor.s.lives(&id))
}
