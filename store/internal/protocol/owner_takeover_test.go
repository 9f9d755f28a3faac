package protocol_test

import (
	"fmt"
	"slices"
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

// clusterCounts returns how many jobs of a queue the nodes that run count as queued, delayed and leased.
func clusterCounts(m *storetest.Mesh, queue string) (sum model.Inherited) {
	for _, n := range m.Nodes {
		if st, ok := n.S.Queues.Stat(m.Now, []byte(queue), model.AllQueues); ok && n.Alive {
			sum.Queued += int32(st.Len) + st.Inherited.Queued
			sum.Delayed += int32(st.Counts.Jobs[model.ClassDelayed]) + st.Inherited.Delayed
			sum.Leased += int32(st.Leased) + st.Inherited.Leased
		}
	}
	return sum
}

// One holder gets the whole backlog, by priority and age. That does not count as a further delivery.
func TestBacklogIsTakenOverInOrder(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	var late, urgent []string
	var id jobid.ID
	for i := range 40 {
		spec := m.Spec("q", fmt.Sprint(i), 3, 3, 300)
		if i%4 == 3 {
			spec.Attributes = &wire.Attributes{Priority: 1}
			urgent = append(urgent, string(spec.Body))
		} else {
			late = append(late, string(spec.Body))
		}
		id, _ = m.Nodes[0].Add(spec)
	}
	m.Pass(10)
	m.Kill(0)
	for range 50 {
		require.Equal(t, model.Inherited{Queued: 40}, clusterCounts(m, "q"))
		m.Pass(10)
	}
	successor := m.Nodes[1]
	if m.States(id)[2] == "queued" {
		successor = m.Nodes[2]
	}
	require.Zero(t, successor.Get(id).Redeliveries)
	require.Equal(t, append(urgent, late...), successor.Fetch("q", 99))
}

func TestWaitingConsumerGetsTheFirstOwnerlessJob(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	for i := range 600 {
		m.Nodes[0].Add(m.Spec("q", fmt.Sprint(i), 2, 2, 300))
	}
	m.Pass(10)
	m.Kill(0)
	m.Nodes[1].Block("q")
	m.Pass(500)
	require.Equal(t, []string{"1", "2"}, m.Nodes[1].Fetch("q", 2))
}

// The holders hear of a delivery, unless the job is done at once. The consumer keeps the job, and renews at any holder.
func TestLeaseOutlastsItsNode(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	quick, _ := m.Nodes[0].Add(m.Spec("q", "quick", 3, 3, 10))
	slow, _ := m.Nodes[0].Add(m.Spec("q", "slow", 3, 3, 10))
	m.Pass(10)
	m.Nodes[0].Fetch("q", 2)
	m.Pass(60)
	m.Nodes[0].Ack(quick)
	m.Pass(100)
	require.Equal(t, 2, m.Sent[wire.KindLeased])
	m.Kill(0)
	require.Equal(t, model.Inherited{Leased: 1}, clusterCounts(m, "q"))
	m.RequireNotQueued(slow, 9000)
	m.Nodes[2].Apply(func(s *protocol.Shard) {
		require.NoError(t, storetest.ErrorOf(s.WorkingOn(m.Now, &slow, 0, &m.Nodes[2].Fx)))
	})
	m.RequireNotQueued(slow, 9900)
	m.Pass(1500)
	require.Equal(t, model.Inherited{Queued: 1}, clusterCounts(m, "q"))
}

// A copy that is made while a consumer has the job is not taken over, also after a restart of its node.
func TestNewCopyOfLeasedJobIsNotTakenOver(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	m.Fail(1)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 2, 1, 30))
	m.Nodes[0].Fetch("q", 1)
	m.Pass(200)
	m.Nodes[1].Alive = true
	m.UpdateViews()
	m.Pass(2000)
	require.Equal(t, []string{"active", "active"}, m.States(id))
	m.RestartAll(m.SaveLogs(), 1)
	m.Kill(0)
	m.RequireNotQueued(id, 27_000)
	m.Pass(5000)
	require.Equal(t, 1, m.CountInState(id, "queued"))
}

func TestOwnerlessJobKeepsItsDelay(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	spec := m.Spec("q", "b", 3, 3, 300)
	spec.Delay = 20
	id, _ := m.Nodes[0].Add(spec)
	m.Pass(10)
	m.Kill(0)
	require.Equal(t, model.Inherited{Delayed: 1}, clusterCounts(m, "q"))
	m.RequireNotQueued(id, 19_900)
	m.Pass(1100)
	require.Equal(t, 1, m.CountInState(id, "queued"))
}

// A node that is back with a delayed job counts it again, and its first successor does not.
func TestDelayedJobReturnsWithItsNode(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	spec := m.Spec("q", "b", 3, 3, 300)
	spec.Delay = 20
	id, _ := m.Nodes[0].Add(spec)
	m.Pass(10)
	logs := m.SaveLogs()
	m.Kill(0)
	m.RestartAll(logs, 0)
	m.Connect(1, 2)
	m.Run(1000)
	require.Equal(t, model.Inherited{Delayed: 1}, clusterCounts(m, "q"))
	m.Run(20_000)
	require.Equal(t, []string{"queued", "active", "active"}, m.States(id))
}

// Whichever holder is the first successor, the other one steps in if it does nothing.
func TestBackupTakesOverFromIdleFirstSuccessor(t *testing.T) {
	t.Parallel()
	for _, busy := range []int{1, 2} {
		m := storetest.NewMesh(t, 3)
		id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 300))
		m.Pass(10)
		m.Fail(0)
		m.Nodes[busy].Apply(func(s *protocol.Shard) { s.Takeover.Find(m.Now, model.WholeWalk(), nodeset.Set{}) })
		m.Pass(1600)
		require.Equal(t, "queued", m.States(id)[busy])
		require.Equal(t, 1, m.CountInState(id, "queued"))
	}
}

// A backlog that is paused in, to be drained, does not hide when its node dies.
func TestTakeoverIntoPausedQueue(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 300))
	m.Pass(10)
	m.PauseAt(0, "q", model.PauseIn)
	m.Pass(10)
	m.Kill(0)
	m.Pass(500)
	require.Equal(t, []string{"down", "queued"}, m.States(id))
}

func TestPurgeDeletesOwnerlessJobs(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	spec := m.Spec("q", "b", 2, 2, 300)
	spec.Delay = 100
	id, _ := m.Nodes[0].Add(spec)
	m.Pass(10)
	m.Kill(0)
	n := m.Nodes[1]
	n.Apply(func(*protocol.Shard) { n.Purge("q", model.ClassDelayed.Of()) })
	require.Equal(t, []string{"down", "acked"}, m.States(id))
}

// A job is given to a node, and lost with the link. It does not wait for its RETRY.
func TestHandoverIsLostWithItsLink(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 300))
	m.Pass(10)
	m.Nodes[0].Apply(func(s *protocol.Shard) { protocol.HandOver(s, m.Now, s.Table.Handle(&id), 1, &m.Nodes[0].Fx) })
	m.InFlight = nil
	m.Connect(1)
	m.Pass(1600)
	require.Equal(t, []string{"queued", "active"}, m.States(id))
}

// The audit finds a job that its node has forgotten or taken out of the queue.
func TestAuditFindsJobThatNoNodeHas(t *testing.T) {
	t.Parallel()
	dequeue := func(s *protocol.Shard, now unit.Millis, id *jobid.ID, fx *model.Effects) bool {
		return s.Queues.Dequeue(now, id, fx)
	}
	for name, lose := range map[string]func(*protocol.Shard, unit.Millis, *jobid.ID, *model.Effects) bool{"deleted": (*protocol.Shard).Delete, "dequeued": dequeue} {
		m := storetest.NewMesh(t, 2)
		id, _ := m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 10))
		m.Pass(10)
		n := m.Nodes[0]
		n.Apply(func(s *protocol.Shard) {
			require.True(t, lose(s, m.Now, &id, &n.Fx))
			if h := s.Table.Handle(&id); h != 0 {
				s.Queues.Reschedule(h, func() { s.Table.Slot(h).Retime(m.Now + 300_000) })
			}
		})
		m.Pass(12_000)
		require.Equal(t, "queued", m.States(id)[1], name)
	}
}

// A node that does not answer for a while keeps its jobs, however short their RETRY is.
func TestSlowNodeKeepsItsJobs(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 1))
	m.Pass(10)
	m.Nodes[0].Alive = false
	m.Nodes[0].Silent = true
	m.RequireNotQueued(id, 10_000)
}

// After a freeze, a node delivers only what the others have not taken over.
func TestThawedNodeAsksFirst(t *testing.T) {
	t.Parallel()
	for _, takenOver := range []bool{true, false} {
		m := storetest.NewMesh(t, 3)
		n := m.Nodes[0]
		shared, _ := n.Add(m.Spec("q", "shared", 3, 3, 300))
		n.Add(m.Spec("q", "alone", 1, 1, 300))
		m.Pass(10)
		n.Silent = !takenOver
		m.Kill(0)
		m.Pass(20_000)
		n.Alive = true
		m.UpdateViews()
		n.Apply(func(s *protocol.Shard) { s.Thaw(m.Now, model.AnyRetry) })
		require.Equal(t, []string{"alone"}, n.Fetch("q", 9))
		m.Run(300)
		require.Equal(t, 1, m.CountInState(shared, "queued"))
		require.Equal(t, takenOver, m.States(shared)[0] != "queued")
	}
}

// A node does not wait for the answers of holders that were removed while it located a job.
func TestLastHolderEndsLocating(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	n := m.Nodes[0]
	id, _ := n.Add(m.Spec("q", "b", 2, 2, 300))
	m.Pass(10)
	m.Fail(1)
	n.Apply(func(s *protocol.Shard) { s.Thaw(m.Now, model.AnyRetry) })
	n.Apply(func(s *protocol.Shard) { s.Forget(m.Now, n.NumberOf(1), model.WholeWalk(), &n.Fx) })
	m.Kill(1)
	m.Run(ownership.RejoinTime + 1000)
	require.Equal(t, "queued", m.States(id)[0])
}

// Two nodes have a job in their queues, and their announcements cross. The one that wins is thawed meanwhile.
func TestThawedNodeDoesNotGiveWayToOlderAnnouncement(t *testing.T) {
	t.Parallel()
	for thawed := range 2 {
		m, id := queuedOnBothSides(t)
		m.Heal()
		m.Connect(1)
		m.Nodes[thawed].Apply(func(s *protocol.Shard) { s.Thaw(m.Now, model.AnyRetry) })
		m.Run(1000)
		require.Equal(t, 1, m.CountInState(id, "queued"), "node %d", thawed)
	}
}

// The first successor dies before it has taken over. The next holder counts the job at once, and does not wait for it.
func TestFirstSuccessorDiesToo(t *testing.T) {
	t.Parallel()
	for _, next := range []int{1, 2} {
		m := storetest.NewMesh(t, 3)
		id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 300))
		m.Pass(10)
		m.Kill(0)
		m.Kill(next)
		require.Equal(t, model.Inherited{Queued: 1}, clusterCounts(m, "q"))
		m.Pass(500)
		require.Equal(t, 1, m.CountInState(id, "queued"))
	}
}

// A list that is taken over keeps its direction, also if a consumer has looked into it at the first successor before.
func TestOwnerlessListKeepsItsDirection(t *testing.T) {
	t.Parallel()
	for _, side := range []model.Side{model.Left, model.Right} {
		m := storetest.NewMesh(t, 2)
		m.Nodes[1].Apply(func(s *protocol.Shard) {
			q, _ := s.Queues.Intern([]byte("q"))
			s.Queues.MakeLive(q, m.Now)
			s.Queues.TakesLast(q, side, &m.Nodes[1].Fx)
		})
		for _, body := range []string{"old", "new"} {
			spec := m.Spec("q", body, 2, 1, 300)
			spec.Side = side
			spec.TTL = model.Forever
			m.Nodes[0].Add(spec)
		}
		m.Pass(10)
		m.Kill(0)
		m.Pass(500)
		require.Equal(t, "new", string(m.Nodes[1].TakeAs("q", model.FetchOptions{Side: side}).Body))
	}
}

func TestNodeHoldsTheJobsOfABackupOfAnotherNode(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 300))
	m.Pass(10)
	other := m.Nodes[1]
	if m.States(id)[2] == "" {
		other = m.Nodes[2]
	}
	storetest.RestartFromLog(other, model.Trust{Peers: true}, storetest.LogSnapshot(m.Nodes[0])...)
	require.Equal(t, 3, other.S.Table.Holders(other.S.Table.Handle(&id)).Len())
}

// A holder that has missed the owner's restart repeats the old location, and then dies.
func TestOutdatedLocationDoesNotEndATakeover(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "job", 3, 3, 300))
	m.Pass(10)
	m.Nodes[0].Start()
	m.UpdateViews()
	n := m.Nodes[1]
	outdated := &wire.Queued{ID: id, Node: n.NumberOf(0), Number: m.CopiesAt(id, 1).Number() + 1, Left: 300_000}
	n.Apply(func(s *protocol.Shard) {
		require.NoError(t, s.Receive(m.Now, n.NumberOf(0), wire.Wrap(&wire.Dropped{ID: id, Asked: true}), &n.Fx))
		require.NoError(t, s.Receive(m.Now, n.NumberOf(2), wire.Wrap(outdated), &n.Fx))
	})
	m.Nodes[2].Alive = false
	m.Pass(3000)
	require.Equal(t, []string{"job"}, n.Fetch("q", 1))
}

// Each of two holders takes itself for the first successor. The second one learns of the loss only after it has ignored the question of
// the first. The test runs in both orders, so that each of them wins the draw once.
func TestTakeoverBeginsAfterTheQuestionOfARival(t *testing.T) {
	t.Parallel()
	for _, first := range []int{1, 2} {
		second := 3 - first
		m := storetest.NewMesh(t, 3)
		id, _ := m.Nodes[0].Add(m.Spec("q", "job", 3, 3, 300))
		m.Pass(1000)
		m.Nodes[0].Start()
		m.UpdateViews()
		learnOfLoss := func(node, rival int) {
			n := m.Nodes[node]
			n.Apply(func(s *protocol.Shard) {
				for _, from := range []int{rival, 0} {
					require.NoError(t, s.Receive(m.Now, n.NumberOf(from), wire.Wrap(&wire.Dropped{ID: id, Asked: true}), &n.Fx))
				}
			})
		}
		learnOfLoss(first, second)
		m.Pass(110)
		require.Equal(t, ownership.AskedAll, m.CopiesAt(id, first).Phase())
		m.ExtraDelay = map[[2]int]unit.Millis{{first, second}: 200}
		learnOfLoss(second, first)

		var delivered []string
		for range 300 {
			m.Pass(10)
			delivered = slices.Concat(delivered, m.Nodes[1].Fetch("q", 1), m.Nodes[2].Fetch("q", 1))
		}
		require.Equal(t, []string{"job"}, delivered, "node %d asks first", first)
	}
}

// A holder hears of a handover before its receiver does. The receiver has no copy yet, so the holder takes the job over.
func TestTakeoverOvertakesHandover(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "job", 2, 2, 300))
	m.Pass(10)
	taker := slices.Index(m.States(id), "")
	holder := m.Nodes[3-taker]
	m.ExtraDelay = map[[2]int]unit.Millis{{0, taker}: 2000}
	m.MoveJob("q", 0, taker)
	moved := &wire.Queued{ID: id, Node: holder.NumberOf(taker), Number: m.CopiesAt(id, 0).Number(), Left: 300_000}
	holder.Apply(func(s *protocol.Shard) {
		require.NoError(t, s.Receive(m.Now, holder.NumberOf(0), wire.Wrap(moved), &holder.Fx))
	})
	m.Pass(1900)
	require.Empty(t, m.Nodes[taker].Fetch("q", 1))
	require.Equal(t, []string{"job"}, holder.Fetch("q", 1))
	m.Pass(110)
	require.Zero(t, m.CountInState(id, "queued"))
}
