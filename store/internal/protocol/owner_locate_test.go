package protocol_test

import (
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

// requireQueuedOnce lets time pass, and checks that no job is in two queues. In the end each is in one.
func requireQueuedOnce(m *storetest.Mesh, ids []jobid.ID, ms unit.Millis) {
	m.T.Helper()
	for end := m.Now + ms; m.Now < end; {
		m.Run(10)
		for _, id := range ids {
			require.LessOrEqual(m.T, m.CountInState(id, "queued"), 1, "%v", m.States(id))
		}
	}
	for _, id := range ids {
		require.Equal(m.T, 1, m.CountInState(id, "queued"), "%v", m.States(id))
	}
}

// All nodes were down. The holders of each job find out that none of them has it, and one queues it at once. They all
// locate at the same time, also over slow links.
func TestAllNodesRestart(t *testing.T) {
	t.Parallel()
	for _, delay := range []unit.Millis{0, 30, 150} {
		m := storetest.NewMesh(t, 4)
		ids := m.AddMany(60, 3, 300)
		m.Run(5000)
		logs := m.SaveLogs()
		m.ExtraDelay = map[[2]int]unit.Millis{}
		for from := range m.Nodes {
			for to := range m.Nodes {
				m.ExtraDelay[[2]int{from, to}] = delay
			}
		}
		m.RestartAll(logs, 0, 1, 2, 3)
		requireQueuedOnce(m, ids, 1000)
		m.Sent = map[wire.Kind]int{}
		m.Run(60_000)
		require.Zero(t, m.Sent[wire.KindWillQueue], "locating is over")
	}
}

// A consumer had a job when all nodes restarted. It may still work: no node queues the job before the lease ends. A
// delayed job keeps its delay.
func TestLeaseAndDelayOutlastRestartOfAll(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	ids := m.AddMany(20, 3, 20)
	for i := range 10 {
		sp := m.Spec("late", "b", 3, 3, 300)
		sp.Delay = 20
		id, _ := m.Nodes[i%3].Add(sp)
		ids = append(ids, id)
	}
	m.Pass(50)
	for _, id := range ids[:20] {
		j, _ := m.Nodes[0].S.Queues.Get(&id)
		require.Len(t, m.Nodes[0].Fetch(j.Queue, 1), 1)
	}
	due := m.Now + 20_000
	m.Run(7000)
	m.RestartAll(m.SaveLogs(), 0, 1, 2)
	for m.Now < due-100 {
		m.Run(50)
		for _, id := range ids {
			require.Zero(t, m.CountInState(id, "queued"), "%d ms too early: %v", due-m.Now, m.States(id))
		}
	}
	requireQueuedOnce(m, ids, 2000)
}

// A node says that it has given a job to another one, and stops. The job never arrives there. After its start, what the
// other holder has heard does not keep the job out of the queue.
func TestLocatingAfterAFailedHandOver(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	m.Fail(2)
	ids := m.AddMany(1, 2, 300)
	logs := m.SaveLogs()
	m.RestartAll(logs, 1, 2)
	holder := m.Nodes[1]
	index := storetest.MeshIndex{Mesh: m, Self: 1}
	giver, _ := index.Number(m.Nodes[0].ID)
	taker, _ := index.Number(m.Nodes[2].ID)
	holder.Apply(func(s *protocol.Shard) {
		require.NoError(t, s.Receive(m.Now, giver, wire.Wrap(&wire.Queued{ID: ids[0], Node: taker, Number: 9, Left: 300_000}), &holder.Fx))
	})
	m.Run(1000)
	storetest.RestartFromLog(m.Nodes[0], model.Trust{Complete: true, Peers: true}, logs[0]...)
	m.Nodes[0].S.Table.View().Complete = true
	m.Connect(0)
	requireQueuedOnce(m, ids, 1000)
}

// The link to a holder is up, but the gossip still says that it leaves. The locating goes on as soon as that is over.
func TestLocatingWhenGossipIsLate(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	ids := m.AddMany(20, 3, 300)
	m.RestartAll(m.SaveLogs(), 0, 1, 2)
	m.Nodes[2].S.Table.View().Departure = model.Leaves
	m.UpdateViews()
	m.Run(5000)
	m.Nodes[2].S.Table.View().Departure = model.Stays
	m.UpdateViews()
	requireQueuedOnce(m, ids, 300)
}

// A node makes a new copy of a job that it still locates. The receiver must not take the job for a delayed one.
func TestCopyWhileLocating(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	m.Fail(2)
	sp := m.Spec("q", "b", 3, 2, 1)
	sp.Delay = 1
	n := m.Nodes[0]
	id, _ := n.Add(sp)
	m.Run(1200)
	m.RestartAll(m.SaveLogs(), 0, 1, 2)
	n.Apply(func(s *protocol.Shard) { protocol.RetryCopies(s, m.Now, s.Table.Handle(&id), &n.Fx) })
	requireQueuedOnce(m, []jobid.ID{id}, 1000)
}

// After a partition, both holders had the jobs in their queues. The AOF of the first one has only that it added them.
func TestLocatingOfTwoNodesThatHadTheJob(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	var ids []jobid.ID
	for range 20 {
		id, _ := m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 30))
		ids = append(ids, id)
	}
	added := storetest.LogSnapshot(m.Nodes[0])
	m.Pass(5)
	m.Partition([]int{0}, []int{1})
	m.Pass(31_000)
	m.Heal()
	m.RestartAll([][][]byte{added, storetest.LogSnapshot(m.Nodes[1])}, 0, 1)
	requireQueuedOnce(m, ids, 1000)
}

// Two nodes had the jobs in their queues. The first one asks, and then has no link to a holder for a moment. The holders
// that have answered wait for it, so it must not give way to the second node, which gets no answer from them.
func TestLocatingThatWaitsForALink(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 4)
	ids := m.AddMany(20, 4, 30)
	m.Partition([]int{0, 2, 3}, []int{1})
	m.Pass(31_000)
	m.RestartAll(m.SaveLogs(), 0, 1, 2, 3)
	locating := func(node int) {
		n := m.Nodes[node]
		n.Apply(func(s *protocol.Shard) { s.Locate(m.Now, 1<<20, &n.Fx) })
	}
	locating(0)
	m.Fail(3)
	m.Pass(800)
	locating(0)
	m.Heal()
	m.Connect(3)
	locating(1)
	requireQueuedOnce(m, ids, 300)
}

// A holder does not come back with the others. A consumer there may have the job, so they wait until RETRY is over.
func TestLocatingWithoutAHolder(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	ids := m.AddMany(20, 3, 10)
	m.RestartAll(m.SaveLogs(), 0, 1)
	for range 90 {
		m.Run(100)
		for _, id := range ids {
			require.Zero(t, m.CountInState(id, "queued"), "%v", m.States(id))
		}
	}
	requireQueuedOnce(m, ids, 3000)
}

// A node that ran all the time has the job. It says so, and the others do not queue it.
func TestLocatingFindsTheJob(t *testing.T) {
	t.Parallel()
	for _, leased := range []bool{true, false} {
		m := storetest.NewMesh(t, 3)
		id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 20))
		m.Pass(100)
		if leased {
			require.Len(t, m.Nodes[0].Fetch("q", 1), 1)
		}
		for i := 1; i < 3; i++ {
			storetest.RestartFromLog(m.Nodes[i], model.Trust{Complete: true, Peers: true}, storetest.LogSnapshot(m.Nodes[i])...)
		}
		m.Connect(1, 2)
		for range 190 {
			m.Run(100)
			require.Equal(t, leased, m.States(id)[0] == "active")
			require.Equal(t, []string{"active", "active"}, m.States(id)[1:])
		}
	}
}

// A node delivered a job, and its AOF lacks that. After a restart it locates the job. The others know of the
// lease, so the node does not queue the job before that ends.
func TestLocatingForALeaseThatItsNodeForgot(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 20))
	m.Pass(100)
	old := storetest.LogSnapshot(m.Nodes[0])
	require.Len(t, m.Nodes[0].Fetch("q", 1), 1)
	due := m.Now + 20_000
	m.AskLocation(id, 1, 0)
	m.Pass(100)
	storetest.RestartFromLog(m.Nodes[0], model.Trust{Complete: true, Peers: true}, old...)
	m.Connect(0)
	for m.Now < due-100 {
		m.Run(50)
		require.Zero(t, m.CountInState(id, "queued"), "%d ms too early: %v", due-m.Now, m.States(id))
	}
	requireQueuedOnce(m, []jobid.ID{id}, 3000)
}

// A node that has let another one queue a job says nothing to a third one for a moment.
func TestOneNodeMayQueueWhatAllLocate(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 300))
	m.Pass(100)
	m.RestartAll(m.SaveLogs(), 0, 1, 2)
	n := m.Nodes[0]
	ask := func(from nodeset.Node) int {
		m.Sent = map[wire.Kind]int{}
		n.Apply(func(s *protocol.Shard) {
			require.NoError(t, s.Receive(m.Now, from, wire.Wrap(&wire.WillQueue{Locate: true, ID: id}), &n.Fx))
		})
		return m.Sent[wire.KindAbsent]
	}
	require.Equal(t, 1, ask(1))
	require.Equal(t, 1, ask(1))
	require.Equal(t, 0, ask(2))
	m.Now += ownership.LocateWait
	require.Equal(t, 1, ask(2))
}

// A holder never got its copy. If its AOF is complete, it says that it does not know the job, and the others need not
// wait for it. Otherwise it may have forgotten an acknowledgement, and they do.
func TestLocatingWithAHolderWithoutCopy(t *testing.T) {
	t.Parallel()
	for _, complete := range []bool{true, false} {
		m := storetest.NewMesh(t, 3)
		m.Partition([]int{0, 1}, []int{2})
		id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 2, 10))
		m.Pass(20)
		require.Equal(t, []string{"queued", "active", ""}, m.States(id))
		m.Heal()
		m.RestartAll(m.SaveLogs(), 0, 1, 2)
		m.Nodes[2].S.Table.View().Complete = complete
		m.Run(1000)
		if !complete {
			require.Zero(t, m.CountInState(id, "queued"))
			m.Run(12_000)
		}
		require.Equal(t, 1, m.CountInState(id, "queued"), "%v", m.States(id))
		m.Run(5000)
		require.Equal(t, 3, m.CopiesOf(id), "%v", m.States(id))
	}
}

// All nodes stop at the same time. One of them gives its jobs to another one that does not read them any more. After
// the start, the jobs are in a queue.
func TestJobsGivenToStoppingNodesAreFound(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	ids := m.AddMany(20, 2, 300)
	m.Run(5000)
	m.Partition([]int{0}, []int{1})
	n := m.Nodes[0]
	n.S.Table.View().Departure = model.Stops
	n.Apply(func(s *protocol.Shard) {
		s.Leaving.Retire(m.Now, model.WholeWalk(), model.Retirement{KeepsJobs: true, FirstRound: true}, &n.Fx)
	})
	require.Zero(t, m.CountInState(ids[0], "queued"))
	n.Apply(func(s *protocol.Shard) { s.Leaving.TakeBack(m.Now, model.WholeWalk(), &n.Fx) })
	m.Heal()
	m.RestartAll(m.SaveLogs(), 0, 1)
	requireQueuedOnce(m, ids, 1000)
}

// A job has had its delay, and is handed over just before all nodes restart. To the giver it looks delayed then, because its
// retry clock has only just begun. It must answer all the same.
func TestLocatingForAJobThatHadADelay(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	sp := m.Spec("q", "body", 2, 2, 1)
	sp.Delay = 1
	n := m.Nodes[0]
	id, _ := n.Add(sp)
	m.Pass(1100)
	n.Apply(func(s *protocol.Shard) { protocol.HandOver(s, m.Now, s.Table.Handle(&id), n.NumberOf(1), &n.Fx) })
	m.Pass(5)
	m.RestartAll(m.SaveLogs(), 0, 1)
	requireQueuedOnce(m, []jobid.ID{id}, 1000)
}

// A backup has the copy of a job that the other holders have finished since.
func TestRestoredCopyWithLimitsGetsAnOwner(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 300))
	m.Pass(10)
	restored := m.Nodes[2]
	backup := storetest.LogSnapshot(restored)
	m.Nodes[0].Apply(func(s *protocol.Shard) { s.Ack(m.Now, &id, &m.Nodes[0].Fx) })
	m.Pass(1000)
	storetest.RestartFromLog(restored, model.Trust{}, backup...)
	restored.S.Queues.SetRulebook(m.Now, storetest.SameRules{Rules: &model.Rules{Active: 1}}, storetest.EveryQueue)
	m.UpdateViews()
	m.Run(10_000)
	require.Equal(t, 1, m.CountInState(id, "queued"))
}
