package store

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// retire lets a node hand its work over, and stops it. keeps says that its AOF keeps the jobs.
func (n *meshNode) retire(keeps bool) {
	n.s.view.Leaving, n.s.view.Ending = true, true
	n.mesh.updateViews()
	for first, left := true, 1; left > 0; first = false {
		n.apply(func(s *Shard) { _, left = s.Retire(n.mesh.now, 0, 1<<20, keeps, first, &n.fx) })
		n.mesh.pass(10)
	}
	n.alive = false
	n.mesh.updateViews()
}

// If a node stops, others deliver its queued jobs at once, and only once.
func TestRetireGivesQueuedJobsAway(t *testing.T) {
	t.Parallel()
	for _, keeps := range []bool{true, false} {
		m := newMesh(t, 4)
		var bodies []string
		for i := range 30 {
			retry, r := 300, 1+i%4
			if i%5 == 0 {
				retry, r = 0, 1
			}
			bodies = append(bodies, fmt.Sprint(i))
			m.nodes[0].add(m.spec("q", bodies[i], r, r, retry))
		}
		m.pass(50)
		m.nodes[0].retire(keeps)
		var got []string
		for _, n := range m.nodes[1:] {
			got = append(got, n.fetch("q", 100)...)
		}
		require.ElementsMatch(t, bodies, got, keeps)
	}
}

// A node stops while its consumers have jobs. Until a lease ends, no node queues the job. Then one does, also if no
// other node held the job before.
func TestRetireTellsOfLeases(t *testing.T) {
	t.Parallel()
	for _, keeps := range []bool{true, false} {
		m := newMesh(t, 3)
		n := m.nodes[0]
		lone, _ := n.add(m.spec("q", "lone", 1, 1, 5))
		held, _ := n.add(m.spec("q", "held", 2, 2, 5))
		m.pass(4000)
		require.Len(t, n.fetch("q", 2), 2)
		records := logSnapshot(n)
		n.retire(keeps)
		m.pass(4800)
		require.Zero(t, m.countInState(held, "queued"))
		require.Zero(t, m.countInState(lone, "queued"))
		if keeps {
			n.alive = true
			restartFromLog(n, Trust{Complete: true}, records...)
		}
		m.pass(1500 + rejoinTime)
		require.Equal(t, 1, m.countInState(held, "queued"), "%v", m.states(held))
		require.Equal(t, 1, m.countInState(lone, "queued"), "%v", m.states(lone))
	}
}

// Node a gave a job to node b and got it back. Then it gave the job to node c, and b did not hear of that. When a
// stops, it tells b where the job is.
func TestRetireTellsWhereJobsAre(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	a, b, c := m.nodes[0], m.nodes[1], m.nodes[2]
	id, _ := a.add(m.spec("q", "b", 1, 1, 4))
	move := func(from, to int) {
		m.moveJob("q", from, to)
		m.pass(2)
	}
	move(0, 1)
	move(1, 0)
	b.s.view.Linked = b.s.view.Linked.Without(2)
	m.partition([]int{0}, []int{1})
	move(0, 2) // node b is not told
	m.heal()
	a.retire(true)
	m.pass(3000)
	require.Equal(t, []string{"b"}, c.fetch("q", 1))
	m.pass(3500)
	require.Equal(t, []string{"down", "active", "active"}, m.states(id))
}

// A delayed job becomes due when its node has handed everything over, and sends nothing any more. The job stays there,
// though another node needs it. An at-most-once job would be lost on the way.
func TestRetiredNodeKeepsJobsThatBecomeDue(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n := m.nodes[0]
	sp := m.spec("q", "b", 1, 1, 0)
	sp.Delay = 1
	id, _ := n.add(sp)
	m.nodes[1].block("q")
	m.pass(5)
	n.s.view.Leaving, n.s.view.Ending = true, true
	m.pass(1000)
	require.Equal(t, []string{"queued", ""}, m.states(id))
	m.requestJob("q", 0, 1)
	m.pass(5)
	require.Equal(t, []string{"queued", ""}, m.states(id))
}

// A delayed job becomes due at a node that is about to stop, and goes to a node without a copy. The other holder is
// told. Otherwise it would ask the stopped node, and then queue the job.
func TestRetireTellsOfJobsThatBecameDue(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	other, got := 1, 2
	sp := m.spec("q", "b", 2, 2, 4)
	sp.Delay = 1
	id, _ := m.nodes[0].add(sp)
	m.pass(990)
	m.nodes[0].s.view.Leaving, m.nodes[0].s.view.Ending = true, true
	m.pass(20)
	if m.states(id)[got] == "active" {
		other, got = got, other
	}
	m.nodes[0].s.refusers = m.nodes[0].s.others(m.nodes[0].s.index.Find(&id))
	m.nodes[0].retire(true)
	m.pass(10_000)
	require.Equal(t, 1, m.countInState(id, "queued"), "%v", m.states(id))
	require.Equal(t, []string{"b"}, m.nodes[got].fetch("q", 1))
	m.pass(3000)
	require.Empty(t, m.nodes[other].fetch("q", 1))
	require.Zero(t, m.countInState(id, "queued"), "%v", m.states(id))
	m.pass(2000)
	require.Equal(t, 1, m.countInState(id, "queued"), "%v", m.states(id))
}

// If another node takes over the copy of a delayed job, the delay stays the same.
func TestMovedCopyKeepsItsDelay(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	sp := m.spec("q", "b", 2, 2, 1)
	sp.Delay = 20
	id, _ := m.nodes[0].add(sp)
	m.pass(1000)
	for _, n := range m.nodes[1:] {
		if _, ok := n.s.Get(&id); ok {
			n.retire(false)
			break
		}
	}
	m.nodes[0].alive = false
	m.updateViews()
	m.pass(18_500)
	require.Zero(t, m.countInState(id, "queued"), "%v", m.states(id))
	m.pass(3000)
	require.Equal(t, 1, m.countInState(id, "queued"), "%v", m.states(id))
}

// The only holder of a job stops while a consumer has it. The job is acknowledged at another node, and its lease ends.
// When the holder is back, it hears of the acknowledgement before it queues the job.
func TestAckWhileOnlyHolderIsStopped(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	n := m.nodes[0]
	id, _ := n.add(m.spec("q", "lone", 1, 1, 5))
	require.Len(t, n.fetch("q", 1), 1)
	records := logSnapshot(n)
	n.retire(true)
	m.pass(1000)
	require.False(t, m.nodes[1].ack(id))
	m.pass(13_000) // the pauses between the attempts have grown
	n.alive = true
	restartFromLog(n, Trust{Complete: true, Peers: true}, records...)
	for range 10 {
		m.pass(100)
		require.Empty(t, n.fetch("q", 1))
	}
	require.Zero(t, m.jobCount(), "it hears of that within a second")
}

// A node that stops waits for answers. If another node refuses a job, a third one gets it. That also works if the
// answer is late. The node that refused is not asked again.
func TestRetireAsksAnotherNode(t *testing.T) {
	t.Parallel()
	for _, keeps := range []bool{true, false} {
		m := newMesh(t, 4)
		a, full := m.nodes[0], m.nodes[1]
		m.extraDelay = map[[2]int]int64{{0, 1}: 15, {1, 0}: 15}
		full.apply(func(s *Shard) {
			require.NoError(t, s.SetPause(m.now, []byte("q"), PauseIn|PauseOut, false, &full.fx))
		})
		for range 30 {
			a.add(m.spec("q", "x", 1, 1, 300))
		}
		m.pass(100)
		m.sent = map[wire.Kind]int{}
		a.retire(keeps)
		require.LessOrEqual(t, m.sent[wire.KindYourJob]+m.sent[wire.KindReplJob], 60)
		require.Len(t, append(m.nodes[2].fetch("q", 100), m.nodes[3].fetch("q", 100)...), 30)
	}
}

// A copy of a new job is on its way over a slow link when its sender stops. The job is acknowledged after that, and does
// not come back with the copy.
func TestRetireWaitsForCopiesOnTheirWay(t *testing.T) {
	t.Parallel()
	for slow := 1; slow < 4; slow++ {
		m := newMesh(t, 4)
		m.extraDelay = map[[2]int]int64{{0, slow}: 300}
		id, _ := m.nodes[0].add(m.spec("q", "body", 3, 2, 2))
		m.pass(60)
		m.nodes[0].retire(false)
		m.nodes[slow%3+1].ack(id)
		m.pass(10_000)
		require.Zero(t, m.countInState(id, "queued"), "%v", m.states(id))
	}
}

// If a node fails before it has answered, the stopping node takes the jobs back and gives them to another one.
func TestRetireTakesUnansweredJobsBack(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	a := m.nodes[0]
	for range 20 {
		a.add(m.spec("q", "x", 1, 1, 300))
	}
	a.s.view.Leaving, a.s.view.Ending = true, true
	a.apply(func(s *Shard) { s.Retire(m.now, 0, 1000, true, true, &a.fx) })
	m.fail(1)
	m.pass(5)
	require.Less(t, m.nodes[2].s.Len([]byte("q")), 20)
	a.retire(true)
	require.Len(t, m.nodes[2].fetch("q", 100), 20)
}

// The disks of the other nodes are so slow that their answers take three seconds. Each job goes to one of them only.
func TestRetireWaitsForSlowDisks(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	a := m.nodes[0]
	for range 20 {
		a.add(m.spec("q", "x", 1, 1, 300))
	}
	m.extraDelay = map[[2]int]int64{{1, 0}: 3000, {2, 0}: 3000}
	a.retire(true)
	m.pass(5)
	require.Len(t, append(m.nodes[2].fetch("q", 100), m.nodes[1].fetch("q", 100)...), 20)
}

// A node has just given an at-most-once job to another one when it stops. It does not forget the job before the other
// node answers, because that one may refuse it.
func TestRetireWaitsForReceiver(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	a, b := m.nodes[0], m.nodes[1]
	a.add(m.spec("q", "once", 1, 1, 0))
	num, _ := a.s.limits.Nodes.Number(b.id)
	b.apply(func(s *Shard) {
		require.NoError(t, s.SetPause(m.now, []byte("q"), PauseIn|PauseOut, false, &b.fx))
	})
	m.extraDelay = map[[2]int]int64{{0, 1}: 15, {1, 0}: 15}
	a.apply(func(s *Shard) {
		_ = s.Receive(m.now, num, wire.Wrap(&wire.NeedJobs{Queue: []byte("q"), Count: 1}), &a.fx)
	})
	a.retire(false)
	require.Equal(t, []string{"once"}, m.nodes[2].fetch("q", 1))
}

// All nodes stop at the same time, and one has not heard that the other one is gone. It keeps its at-most-once job.
func TestRetireKeepsAtMostOnceJobWithoutAnAnswer(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n := m.nodes[0]
	n.add(m.spec("q", "once", 1, 1, 0))
	m.nodes[1].alive = false
	n.s.view.Leaving, n.s.view.Ending = true, true
	n.apply(func(s *Shard) { s.Retire(m.now, 0, 1000, true, true, &n.fx) })
	m.pass(10)
	n.apply(func(s *Shard) { s.TakeBack(m.now, 0, 1000, &n.fx) })
	restartFromLog(n, Trust{Complete: true}, logSnapshot(n)...)
	require.Equal(t, []string{"once"}, n.fetch("q", 1))
}

// A job is acknowledged while its only holder is down, and then the node that got the ACKJOB stops too. Another node
// keeps the acknowledgement until the holder is back.
func TestRetireEntrustsAcks(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	n, b := m.nodes[0], m.nodes[1]
	id, _ := n.add(m.spec("q", "lone", 1, 1, 30))
	require.Len(t, n.fetch("q", 1), 1)
	records := logSnapshot(n)
	n.retire(true)
	m.pass(1000)
	require.False(t, b.ack(id))
	m.pass(3000)
	b.retire(true)
	n.alive = true
	restartFromLog(n, Trust{Complete: true, Peers: true}, records...)
	m.pass(60_000)
	require.Empty(t, n.fetch("q", 1))
}

// A holder is down when its job is acknowledged at another node, which then stops. If the holder is back by then, the
// stopping node tells it. Otherwise a third node does that later.
func TestRetireTellsOfAcks(t *testing.T) {
	t.Parallel()
	for _, back := range []bool{true, false} {
		for _, keeps := range []bool{true, false} {
			m := newMesh(t, 3)
			a := m.nodes[0]
			id, _ := a.add(m.spec("q", "b", 2, 2, 30))
			m.pass(100)
			b := m.nodes[1]
			if _, ok := b.s.Get(&id); !ok {
				b = m.nodes[2]
			}
			records := logSnapshot(a)
			a.retire(true)
			require.Equal(t, []string{"b"}, b.fetch("q", 1))
			require.True(t, b.ack(id))
			m.pass(20_000)
			if back {
				a.alive = true
				restartFromLog(a, Trust{Complete: true, Peers: true}, records...)
			}
			b.retire(keeps)
			if !back {
				a.alive = true
				restartFromLog(a, Trust{Complete: true, Peers: true}, records...)
			}
			m.pass(60_000)
			require.Empty(t, a.fetch("q", 1), "back %t, keeps %t: %v", back, keeps, m.states(id))
		}
	}
}

// If a node comes back, it hears of acknowledgements soon. The others do not wait until their next attempt is due.
func TestResumeTellsOfAcks(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	a, b := m.nodes[0], m.nodes[1]
	id, _ := a.add(m.spec("q", "b", 2, 2, 300))
	m.pass(100)
	records := logSnapshot(b)
	b.alive = false
	m.updateViews()
	require.Equal(t, []string{"b"}, a.fetch("q", 1))
	require.True(t, a.ack(id))
	m.pass(120_000)
	b.alive = true
	restartFromLog(b, Trust{Complete: true, Peers: true}, records...)
	m.pass(ackSoon + 10)
	require.Zero(t, m.jobCount())
}

// A job dies while its other holder cannot be reached. When the node that knows stops, it tells the holder. So the
// holder does not deliver the job.
func TestRetireTellsOfDeaths(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	a, b := m.nodes[0], m.nodes[1]
	id, _ := a.add(m.spec("q", "b", 2, 2, 9))
	m.pass(50)
	m.partition([]int{0}, []int{1})
	require.True(t, a.bury(id))
	m.pass(5000) // the pauses between the attempts have grown
	m.heal()
	a.retire(true)
	j, ok := b.s.Get(&id)
	require.True(t, ok)
	require.Equal(t, Dead, j.State)
	m.pass(20_000)
	require.Empty(t, b.fetch("q", 1))
}

// While a node stops, the only one that stays says that it has no copy of a job, because it was asked. It still gets all jobs.
func TestAnswerWhileStoppingIsNoRefusal(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n := m.nodes[0]
	first, _ := n.add(m.spec("q", "first", 1, 1, 300))
	second, _ := n.add(m.spec("q", "second", 1, 1, 300))
	n.s.view.Leaving, n.s.view.Ending = true, true
	m.updateViews()
	n.apply(func(s *Shard) {
		s.sendCheck(s.index.Find(&first), nodeset.Of(1), &n.fx)
		s.drainJob(m.now, s.index.Find(&first), &n.fx)
	})
	for range 5 {
		m.pass(10)
		n.apply(func(s *Shard) { s.Retire(m.now, 0, 99, false, false, &n.fx) })
	}
	m.pass(10)
	require.Equal(t, []string{"", "queued"}, m.states(first))
	require.Equal(t, []string{"", "queued"}, m.states(second))
}

// The only other node refuses a job that its consumers no longer need, just after this one has begun to stop. It still gets all jobs.
func TestStoppingNodeAsksAgainAfterAllHaveRefused(t *testing.T) {
	t.Parallel()
	for _, keeps := range []bool{false, true} {
		m := newMesh(t, 2)
		n := m.nodes[0]
		ids := m.addMany(2, 1, 300)
		n.apply(func(s *Shard) { s.handOver(m.now, s.index.Find(&ids[0]), n.numberOf(1), &n.fx) })
		n.s.view.Leaving, n.s.view.Ending = true, true
		m.updateViews()
		for round := range 20 {
			m.pass(refusedPause / 10)
			n.apply(func(s *Shard) { s.Retire(m.now, 0, 99, keeps, round == 0, &n.fx) })
		}
		for _, id := range ids {
			require.Equal(t, "queued", m.states(id)[1], "keeps: %t", keeps)
		}
	}
}

// A node that stops leaves a job to another holder (ENQUEUE), and has not heard that a third one has queued it meanwhile.
// The job stays at the third node, or with its consumer.
func TestOutdatedEnqueueIsIgnored(t *testing.T) {
	t.Parallel()
	for _, delayLeft := range []int64{0, 600} {
		for _, delivered := range []bool{false, true} {
			m := newMesh(t, 3)
			b, c := m.nodes[1], m.nodes[2]
			id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 5))
			m.pass(50)
			outdated := m.nodes[0].s.enqueueMessage(m.nodes[0].s.index.Find(&id), delayLeft)
			m.moveJob("q", 0, 2)
			m.pass(200)
			if delivered {
				require.Equal(t, []string{"b"}, c.fetch("q", 1))
				m.pass(200)
			}
			b.apply(func(s *Shard) { require.NoError(t, s.Receive(m.now, b.numberOf(0), wire.Wrap(outdated), &b.fx)) })
			m.pass(delayLeft)
			require.Empty(t, b.fetch("q", 1), "delay %d, delivered %t", delayLeft, delivered)
			m.pass(7000)
			require.Equal(t, 1, m.countInState(id, "queued"), "%v", m.states(id))
		}
	}
}

// Consumers at another node go on with a backlog while a node stops with its AOF. It does not wait for their acknowledgements,
// of which some are always on their way.
func TestRetireDoesNotWaitForLaterAcks(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	busy, n := m.nodes[0], m.nodes[1]
	var ids []jobid.ID
	for range 50 {
		id, _ := busy.add(m.spec("q", "b", 3, 3, 300))
		ids = append(ids, id)
	}
	m.pass(100)
	require.Len(t, busy.fetch("q", len(ids)), len(ids))
	n.s.view.Leaving, n.s.view.Ending = true, true
	m.updateViews()
	for round, id := range ids {
		n.apply(func(s *Shard) {
			_, left := s.Retire(m.now, 0, 1<<20, true, round == 0, &n.fx)
			require.Zero(t, left, "round %d", round)
		})
		require.True(t, busy.ack(id))
		m.pass(1)
	}
}
