package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// saveLogs returns what the AOFs of all nodes have.
func (m *mesh) saveLogs() (logs [][][]byte) {
	for _, n := range m.nodes {
		logs = append(logs, logSnapshot(n))
	}
	return logs
}

// restartAll starts nodes with their AOFs, at the same moment. The other nodes stay down.
func (m *mesh) restartAll(logs [][][]byte, nodes ...int) {
	for i := range m.nodes {
		m.nodes[i].alive = false
	}
	m.inFlight = nil
	for _, i := range nodes {
		restartFromLog(m.nodes[i], Trust{Complete: true, Peers: true}, logs[i]...)
		m.nodes[i].s.view.Complete = true
	}
	m.connect(nodes...)
}

// requireQueuedOnce lets time pass, and checks that no job is in two queues. In the end each is in one.
func (m *mesh) requireQueuedOnce(ids []jobid.ID, ms int64) {
	m.t.Helper()
	for end := m.now + ms; m.now < end; {
		m.run(10)
		for _, id := range ids {
			require.LessOrEqual(m.t, m.countInState(id, "queued"), 1, "%v", m.states(id))
		}
	}
	for _, id := range ids {
		require.Equal(m.t, 1, m.countInState(id, "queued"), "%v", m.states(id))
	}
}

// All nodes were down. The holders of each job find out that none of them has it, and one queues it at once. They all
// locate at the same time, also over slow links.
func TestAllNodesRestart(t *testing.T) {
	t.Parallel()
	for _, delay := range []int64{0, 30, 150} {
		m := newMesh(t, 4)
		ids := m.addMany(60, 3, 300)
		m.run(5000)
		logs := m.saveLogs()
		m.extraDelay = map[[2]int]int64{}
		for from := range m.nodes {
			for to := range m.nodes {
				m.extraDelay[[2]int{from, to}] = delay
			}
		}
		m.restartAll(logs, 0, 1, 2, 3)
		m.requireQueuedOnce(ids, 1000)
		m.sent = map[wire.Kind]int{}
		m.run(60_000)
		require.Zero(t, m.sent[wire.KindWillQueue], "locating is over")
	}
}

// A consumer had a job when all nodes restarted. It may still work: no node queues the job before the lease ends. A
// delayed job keeps its delay.
func TestLeaseAndDelayOutlastRestartOfAll(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	ids := m.addMany(20, 3, 20)
	for i := range 10 {
		sp := m.spec("late", "b", 3, 3, 300)
		sp.Delay = 20
		id, _ := m.nodes[i%3].add(sp)
		ids = append(ids, id)
	}
	m.pass(50)
	for _, id := range ids[:20] {
		j, _ := m.nodes[0].s.Get(&id)
		require.Len(t, m.nodes[0].fetch(j.Queue, 1), 1)
	}
	due := m.now + 20_000
	m.run(7000)
	m.restartAll(m.saveLogs(), 0, 1, 2)
	for m.now < due-100 {
		m.run(50)
		for _, id := range ids {
			require.Zero(t, m.countInState(id, "queued"), "%d ms too early: %v", due-m.now, m.states(id))
		}
	}
	m.requireQueuedOnce(ids, 2000)
}

// A node says that it has given a job to another one, and stops. The job never arrives there. After its start, what the
// other holder has heard does not keep the job out of the queue.
func TestLocatingAfterAFailedHandOver(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	m.fail(2)
	ids := m.addMany(1, 2, 300)
	logs := m.saveLogs()
	m.restartAll(logs, 1, 2)
	holder, index := m.nodes[1], meshIndex{m, 1}
	giver, _ := index.Number(m.nodes[0].id)
	taker, _ := index.Number(m.nodes[2].id)
	holder.apply(func(s *Shard) {
		require.NoError(t, s.Receive(m.now, giver, wire.Wrap(&wire.Queued{Location: wire.Location{ID: ids[0], Node: taker, Number: 9, Left: 300_000}}), &holder.fx))
	})
	m.run(1000)
	restartFromLog(m.nodes[0], Trust{Complete: true, Peers: true}, logs[0]...)
	m.nodes[0].s.view.Complete = true
	m.connect(0)
	m.requireQueuedOnce(ids, 1000)
}

// The link to a holder is up, but the gossip still says that it leaves. The locating goes on as soon as that is over.
func TestLocatingWhenGossipIsLate(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	ids := m.addMany(20, 3, 300)
	m.restartAll(m.saveLogs(), 0, 1, 2)
	m.nodes[2].s.view.Leaving = true
	m.updateViews()
	m.run(5000)
	m.nodes[2].s.view.Leaving = false
	m.updateViews()
	m.requireQueuedOnce(ids, 300)
}

// A node makes a new copy of a job that it still locates. The receiver must not take the job for a delayed one.
func TestCopyWhileLocating(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	m.fail(2)
	sp := m.spec("q", "b", 3, 2, 1)
	sp.Delay = 1
	n := m.nodes[0]
	id, _ := n.add(sp)
	m.run(1200)
	m.restartAll(m.saveLogs(), 0, 1, 2)
	n.apply(func(s *Shard) { s.retryCopies(m.now, s.index.Find(&id), &n.fx) })
	m.requireQueuedOnce([]jobid.ID{id}, 1000)
}

// After a partition, both holders had the jobs in their queues. The AOF of the first one has only that it added them.
func TestLocatingOfTwoNodesThatHadTheJob(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	var ids []jobid.ID
	for range 20 {
		id, _ := m.nodes[0].add(m.spec("q", "b", 2, 2, 30))
		ids = append(ids, id)
	}
	added := logSnapshot(m.nodes[0])
	m.pass(5)
	m.partition([]int{0}, []int{1})
	m.pass(31_000)
	m.heal()
	m.restartAll([][][]byte{added, logSnapshot(m.nodes[1])}, 0, 1)
	m.requireQueuedOnce(ids, 1000)
}

// Two nodes had the jobs in their queues. The first one asks, and then has no link to a holder for a moment. The holders
// that have answered wait for it, so it must not give way to the second node, which gets no answer from them.
func TestLocatingThatWaitsForALink(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	ids := m.addMany(20, 4, 30)
	m.partition([]int{0, 2, 3}, []int{1})
	m.pass(31_000)
	m.restartAll(m.saveLogs(), 0, 1, 2, 3)
	locating := func(node int) {
		n := m.nodes[node]
		n.apply(func(s *Shard) { s.Locate(m.now, 1<<20, &n.fx) })
	}
	locating(0)
	m.fail(3)
	m.pass(800)
	locating(0)
	m.heal()
	m.connect(3)
	locating(1)
	m.requireQueuedOnce(ids, 300)
}

// A holder does not come back with the others. A consumer there may have the job, so they wait until RETRY is over.
func TestLocatingWithoutAHolder(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	ids := m.addMany(20, 3, 10)
	m.restartAll(m.saveLogs(), 0, 1)
	for range 90 {
		m.run(100)
		for _, id := range ids {
			require.Zero(t, m.countInState(id, "queued"), "%v", m.states(id))
		}
	}
	m.requireQueuedOnce(ids, 3000)
}

// A node that ran all the time has the job. It says so, and the others do not queue it.
func TestLocatingFindsTheJob(t *testing.T) {
	t.Parallel()
	for _, leased := range []bool{true, false} {
		m := newMesh(t, 3)
		id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 20))
		m.pass(100)
		if leased {
			require.Len(t, m.nodes[0].fetch("q", 1), 1)
		}
		for i := 1; i < 3; i++ {
			restartFromLog(m.nodes[i], Trust{Complete: true, Peers: true}, logSnapshot(m.nodes[i])...)
		}
		m.connect(1, 2)
		for range 190 {
			m.run(100)
			require.Equal(t, leased, m.states(id)[0] == "active")
			require.Equal(t, []string{"active", "active"}, m.states(id)[1:])
		}
	}
}

// A node delivered a job, and its AOF lacks that. After a restart it locates the job. The others know of the
// lease, so the node does not queue the job before that ends.
func TestLocatingForALeaseThatItsNodeForgot(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 20))
	m.pass(100)
	old := logSnapshot(m.nodes[0])
	require.Len(t, m.nodes[0].fetch("q", 1), 1)
	due := m.now + 20_000
	m.askLocation(id, 1, 0)
	m.pass(100)
	restartFromLog(m.nodes[0], Trust{Complete: true, Peers: true}, old...)
	m.connect(0)
	for m.now < due-100 {
		m.run(50)
		require.Zero(t, m.countInState(id, "queued"), "%d ms too early: %v", due-m.now, m.states(id))
	}
	m.requireQueuedOnce([]jobid.ID{id}, 3000)
}

// A node that has let another one queue a job says nothing to a third one for a moment.
func TestOneNodeMayQueueWhatAllLocate(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 300))
	m.pass(100)
	m.restartAll(m.saveLogs(), 0, 1, 2)
	n := m.nodes[0]
	ask := func(from uint16) int {
		m.sent = map[wire.Kind]int{}
		n.apply(func(s *Shard) {
			require.NoError(t, s.Receive(m.now, from, wire.Wrap(&wire.WillQueue{Locate: true, ID: id}), &n.fx))
		})
		return m.sent[wire.KindAbsent]
	}
	require.Equal(t, 1, ask(1))
	require.Equal(t, 1, ask(1))
	require.Equal(t, 0, ask(2))
	m.now += locateWait
	require.Equal(t, 1, ask(2))
}

// A holder never got its copy. If its AOF is complete, it says that it does not know the job, and the others need not
// wait for it. Otherwise it may have forgotten an acknowledgement, and they do.
func TestLocatingWithAHolderWithoutCopy(t *testing.T) {
	t.Parallel()
	for _, complete := range []bool{true, false} {
		m := newMesh(t, 3)
		m.partition([]int{0, 1}, []int{2})
		id, _ := m.nodes[0].add(m.spec("q", "b", 3, 2, 10))
		m.pass(20)
		require.Equal(t, []string{"queued", "active", ""}, m.states(id))
		m.heal()
		m.restartAll(m.saveLogs(), 0, 1, 2)
		m.nodes[2].s.view.Complete = complete
		m.run(1000)
		if !complete {
			require.Zero(t, m.countInState(id, "queued"))
			m.run(12_000)
		}
		require.Equal(t, 1, m.countInState(id, "queued"), "%v", m.states(id))
		m.run(5000)
		require.Equal(t, 3, m.copiesOf(id), "%v", m.states(id))
	}
}

// All nodes stop at the same time. One of them gives its jobs to another one that does not read them any more. After
// the start, the jobs are in a queue.
func TestJobsGivenToStoppingNodesAreFound(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	ids := m.addMany(20, 2, 300)
	m.run(5000)
	m.partition([]int{0}, []int{1})
	n := m.nodes[0]
	n.s.view.Leaving, n.s.view.Ending = true, true
	n.apply(func(s *Shard) { s.Retire(m.now, 0, 1000, true, true, &n.fx) })
	require.Zero(t, m.countInState(ids[0], "queued"))
	n.apply(func(s *Shard) { require.Negative(t, s.TakeBack(m.now, 0, 1000, &n.fx)) })
	m.heal()
	m.restartAll(m.saveLogs(), 0, 1)
	m.requireQueuedOnce(ids, 1000)
}

// A job has had its delay, and is handed over just before all nodes restart. To the giver it looks delayed then, because its
// retry clock has only just begun. It must answer all the same.
func TestLocatingForAJobThatHadADelay(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	sp := m.spec("q", "body", 2, 2, 1)
	sp.Delay = 1
	n := m.nodes[0]
	id, _ := n.add(sp)
	m.pass(1100)
	n.apply(func(s *Shard) { s.handOver(m.now, s.index.Find(&id), n.numberOf(1), &n.fx) })
	m.pass(5)
	m.restartAll(m.saveLogs(), 0, 1)
	m.requireQueuedOnce([]jobid.ID{id}, 1000)
}

// A backup has the copy of a job that the other holders have finished since.
func TestRestoredCopyWithLimitsGetsAnOwner(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 300))
	m.pass(10)
	restored := m.nodes[2]
	backup := logSnapshot(restored)
	m.nodes[0].apply(func(s *Shard) { s.Ack(m.now, &id, &m.nodes[0].fx) })
	m.pass(1000)
	restartFromLog(restored, Trust{}, backup...)
	restored.s.SetRulebook(m.now, sameRules{&Rules{Active: 1}}, everyQueue)
	m.updateViews()
	m.run(10_000)
	require.Equal(t, 1, m.countInState(id, "queued"))
}
