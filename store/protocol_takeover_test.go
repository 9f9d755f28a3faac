package store

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// clusterCounts returns how many jobs of a queue the nodes that run count as queued, delayed and leased.
func (m *mesh) clusterCounts(queue string) (sum Inherited) {
	for _, n := range m.nodes {
		if st, ok := n.s.Stat(m.now, []byte(queue), true); ok && n.alive {
			sum.Queued += st.Len + st.Inherited.Queued
			sum.Delayed += st.Counts.Jobs[ClassDelayed] + st.Inherited.Delayed
			sum.Leased += st.Leased + st.Inherited.Leased
		}
	}
	return sum
}

// One holder gets the whole backlog, by priority and age. That does not count as a further delivery.
func TestBacklogIsTakenOverInOrder(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	var late, urgent []string
	var id jobid.ID
	for i := range 40 {
		spec := m.spec("q", fmt.Sprint(i), 3, 3, 300)
		if i%4 == 3 {
			spec.Attributes, urgent = &wire.Attributes{Priority: 1}, append(urgent, string(spec.Body))
		} else {
			late = append(late, string(spec.Body))
		}
		id, _ = m.nodes[0].add(spec)
	}
	m.pass(10)
	m.kill(0)
	for range 50 {
		require.Equal(t, Inherited{Queued: 40}, m.clusterCounts("q"))
		m.pass(10)
	}
	successor := m.nodes[1]
	if m.states(id)[2] == "queued" {
		successor = m.nodes[2]
	}
	require.Zero(t, successor.get(id).Redeliveries)
	require.Equal(t, append(urgent, late...), successor.fetch("q", 99))
}

func TestWaitingConsumerGetsTheFirstOwnerlessJob(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	for i := range 600 {
		m.nodes[0].add(m.spec("q", fmt.Sprint(i), 2, 2, 300))
	}
	m.pass(10)
	m.kill(0)
	m.nodes[1].block("q")
	m.pass(500)
	require.Equal(t, []string{"1", "2"}, m.nodes[1].fetch("q", 2))
}

// The holders hear of a delivery, unless the job is done at once. The consumer keeps the job, and renews at any holder.
func TestLeaseOutlastsItsNode(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	quick, _ := m.nodes[0].add(m.spec("q", "quick", 3, 3, 10))
	slow, _ := m.nodes[0].add(m.spec("q", "slow", 3, 3, 10))
	m.pass(10)
	m.nodes[0].fetch("q", 2)
	m.pass(60)
	m.nodes[0].ack(quick)
	m.pass(100)
	require.Equal(t, 2, m.sent[wire.KindLeased])
	m.kill(0)
	require.Equal(t, Inherited{Leased: 1}, m.clusterCounts("q"))
	m.requireNotQueued(slow, 9000)
	m.nodes[2].apply(func(s *Shard) { require.NoError(t, errorOf(s.WorkingOn(m.now, &slow, 0, &m.nodes[2].fx))) })
	m.requireNotQueued(slow, 9900)
	m.pass(1500)
	require.Equal(t, Inherited{Queued: 1}, m.clusterCounts("q"))
}

// A copy that is made while a consumer has the job is not taken over, also after a restart of its node.
func TestNewCopyOfLeasedJobIsNotTakenOver(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	m.fail(1)
	id, _ := m.nodes[0].add(m.spec("q", "b", 2, 1, 30))
	m.nodes[0].fetch("q", 1)
	m.pass(200)
	m.nodes[1].alive = true
	m.updateViews()
	m.pass(2000)
	require.Equal(t, []string{"active", "active"}, m.states(id))
	m.restartAll(m.saveLogs(), 1)
	m.kill(0)
	m.requireNotQueued(id, 27_000)
	m.pass(5000)
	require.Equal(t, 1, m.countInState(id, "queued"))
}

func TestOwnerlessJobKeepsItsDelay(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	spec := m.spec("q", "b", 3, 3, 300)
	spec.Delay = 20
	id, _ := m.nodes[0].add(spec)
	m.pass(10)
	m.kill(0)
	require.Equal(t, Inherited{Delayed: 1}, m.clusterCounts("q"))
	m.requireNotQueued(id, 19_900)
	m.pass(1100)
	require.Equal(t, 1, m.countInState(id, "queued"))
}

// A node that is back with a delayed job counts it again, and its first successor does not.
func TestDelayedJobReturnsWithItsNode(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	spec := m.spec("q", "b", 3, 3, 300)
	spec.Delay = 20
	id, _ := m.nodes[0].add(spec)
	m.pass(10)
	logs := m.saveLogs()
	m.kill(0)
	m.restartAll(logs, 0)
	m.connect(1, 2)
	m.run(1000)
	require.Equal(t, Inherited{Delayed: 1}, m.clusterCounts("q"))
	m.run(20_000)
	require.Equal(t, []string{"queued", "active", "active"}, m.states(id))
}

// Whichever holder is the first successor, the other one steps in if it does nothing.
func TestBackupTakesOverFromIdleFirstSuccessor(t *testing.T) {
	t.Parallel()
	for _, busy := range []int{1, 2} {
		m := newMesh(t, 3)
		id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 300))
		m.pass(10)
		m.fail(0)
		m.nodes[busy].apply(func(s *Shard) { s.FindOwnerless(m.now, 0, 99, nodeset.Set{}) })
		m.pass(1600)
		require.Equal(t, "queued", m.states(id)[busy])
		require.Equal(t, 1, m.countInState(id, "queued"))
	}
}

// A backlog that is paused in, to be drained, does not hide when its node dies.
func TestTakeoverIntoPausedQueue(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	id, _ := m.nodes[0].add(m.spec("q", "b", 2, 2, 300))
	m.pass(10)
	m.pauseAt(0, "q", PauseIn)
	m.pass(10)
	m.kill(0)
	m.pass(500)
	require.Equal(t, []string{"down", "queued"}, m.states(id))
}

func TestPurgeDeletesOwnerlessJobs(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	spec := m.spec("q", "b", 2, 2, 300)
	spec.Delay = 100
	id, _ := m.nodes[0].add(spec)
	m.pass(10)
	m.kill(0)
	n := m.nodes[1]
	n.apply(func(*Shard) { n.purge("q", ClassDelayed.Of()) })
	require.Equal(t, []string{"down", "acked"}, m.states(id))
}

// A job is given to a node, and lost with the link. It does not wait for its RETRY.
func TestHandoverIsLostWithItsLink(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	id, _ := m.nodes[0].add(m.spec("q", "b", 2, 2, 300))
	m.pass(10)
	m.nodes[0].apply(func(s *Shard) { s.handOver(m.now, s.index.Find(&id), 1, &m.nodes[0].fx) })
	m.inFlight = nil
	m.connect(1)
	m.pass(1600)
	require.Equal(t, []string{"queued", "active"}, m.states(id))
}

// The audit finds a job that its node has forgotten or taken out of the queue.
func TestAuditFindsJobThatNoNodeHas(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(*Shard, int64, *jobid.ID, *Effects) bool{"deleted": (*Shard).Delete, "dequeued": (*Shard).Dequeue} {
		m := newMesh(t, 2)
		id, _ := m.nodes[0].add(m.spec("q", "b", 2, 2, 10))
		m.pass(10)
		n := m.nodes[0]
		n.apply(func(s *Shard) {
			require.True(t, lose(s, m.now, &id, &n.fx))
			if h := s.index.Find(&id); h != 0 {
				s.reschedule(h, func() { s.slots.get(h).qtime = m.now + 300_000 })
			}
		})
		m.pass(12_000)
		require.Equal(t, "queued", m.states(id)[1], name)
	}
}

// A node that does not answer for a while keeps its jobs, however short their RETRY is.
func TestSlowNodeKeepsItsJobs(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 1))
	m.pass(10)
	m.nodes[0].alive, m.nodes[0].silent = false, true
	m.requireNotQueued(id, 10_000)
}

// After a freeze, a node delivers only what the others have not taken over.
func TestThawedNodeAsksFirst(t *testing.T) {
	t.Parallel()
	for _, takenOver := range []bool{true, false} {
		m := newMesh(t, 3)
		n := m.nodes[0]
		shared, _ := n.add(m.spec("q", "shared", 3, 3, 300))
		n.add(m.spec("q", "alone", 1, 1, 300))
		m.pass(10)
		n.silent = !takenOver
		m.kill(0)
		m.pass(20_000)
		n.alive = true
		m.updateViews()
		n.apply(func(s *Shard) { s.Thaw(m.now, AnyRetry) })
		require.Equal(t, []string{"alone"}, n.fetch("q", 9))
		m.run(300)
		require.Equal(t, 1, m.countInState(shared, "queued"))
		require.Equal(t, takenOver, m.states(shared)[0] != "queued")
	}
}

// A node does not wait for the answers of holders that were removed while it located a job.
func TestLastHolderEndsLocating(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n := m.nodes[0]
	id, _ := n.add(m.spec("q", "b", 2, 2, 300))
	m.pass(10)
	m.fail(1)
	n.apply(func(s *Shard) { s.Thaw(m.now, AnyRetry) })
	n.apply(func(s *Shard) { s.Forget(m.now, n.numberOf(1), 0, 1000, &n.fx) })
	m.kill(1)
	m.run(rejoinTime + 1000)
	require.Equal(t, "queued", m.states(id)[0])
}

// A node that stops with an AOF does not send a long backlog to nodes that hold it anyway.
func TestLongBacklogIsLeftToTheTakeover(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	for range handOverMax + 2 {
		m.nodes[0].add(m.spec("q", "b", 2, 1, 300))
	}
	m.nodes[0].add(m.spec("q", "alone", 1, 1, 300))
	m.pass(10)
	m.nodes[0].retire(true)
	require.Equal(t, 1, m.sent[wire.KindYourJob])
	m.kill(0)
	m.pass(2000)
	require.Equal(t, handOverMax+3, m.nodes[1].s.Counts().Jobs[ClassQueued])
}

// Two nodes have a job in their queues, and their announcements cross. The one that wins is thawed meanwhile.
func TestThawedNodeDoesNotGiveWayToOlderAnnouncement(t *testing.T) {
	t.Parallel()
	for thawed := range 2 {
		m, id := queuedOnBothSides(t)
		m.heal()
		m.connect(1)
		m.nodes[thawed].apply(func(s *Shard) { s.Thaw(m.now, AnyRetry) })
		m.run(1000)
		require.Equal(t, 1, m.countInState(id, "queued"), "node %d", thawed)
	}
}

// The first successor dies before it has taken over. The next holder counts the job at once, and does not wait for it.
func TestFirstSuccessorDiesToo(t *testing.T) {
	t.Parallel()
	for _, next := range []int{1, 2} {
		m := newMesh(t, 3)
		id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 300))
		m.pass(10)
		m.kill(0)
		m.kill(next)
		require.Equal(t, Inherited{Queued: 1}, m.clusterCounts("q"))
		m.pass(500)
		require.Equal(t, 1, m.countInState(id, "queued"))
	}
}

// A list that is taken over keeps its direction, also if a consumer has looked into it at the first successor before.
func TestOwnerlessListKeepsItsDirection(t *testing.T) {
	t.Parallel()
	for _, side := range []Side{Left, Right} {
		m := newMesh(t, 2)
		m.nodes[1].apply(func(s *Shard) {
			q, _ := s.intern([]byte("q"))
			s.makeLive(q, m.now)
			s.takesLast(q, side, &m.nodes[1].fx)
		})
		for _, body := range []string{"old", "new"} {
			spec := m.spec("q", body, 2, 1, 300)
			spec.Side, spec.TTL = side, Forever
			m.nodes[0].add(spec)
		}
		m.pass(10)
		m.kill(0)
		m.pass(500)
		require.Equal(t, "new", string(m.nodes[1].takeAs("q", Taking{Side: side}).Body))
	}
}

func TestNodeHoldsTheJobsOfABackupOfAnotherNode(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 2, 2, 300))
	m.pass(10)
	other := m.nodes[1]
	if m.states(id)[2] == "" {
		other = m.nodes[2]
	}
	restartFromLog(other, Trust{Peers: true}, logSnapshot(m.nodes[0])...)
	require.Equal(t, 3, other.s.holders(other.s.index.Find(&id)).Len())
}
