package store

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// A leaving node has asked others to hold an at-most-once job, and has not told them to queue it. Commands must not
// queue these copies, because the job could be delivered twice. Such a copy can be evicted, and its node can still be
// given the job.
func TestCopyOfAtMostOnce(t *testing.T) {
	t.Parallel()
	setup := func() (m *mesh, id jobid.ID) {
		m = newMesh(t, 3)
		n := m.nodes[0]
		id, _ = n.add(m.spec("q", "once", 1, 1, 0))
		n.s.view.Leaving = true
		m.updateViews()
		m.cutLinks[[2]int{1, 0}], m.cutLinks[[2]int{2, 0}] = true, true
		for range 10 { // by then both were asked, and their answers were lost
			n.apply(func(s *Shard) { s.Drain(m.now, 0, 100, &n.fx) })
			m.updateViews()
			n.stopsHearing(id)
			m.pass(2500)
		}
		m.updateViews()
		require.Equal(t, []string{"queued", "active", "active"}, m.states(id))
		return m, id
	}
	m, id := setup()
	m.nodes[1].apply(func(s *Shard) { require.False(t, s.Enqueue(m.now, &id, &m.nodes[1].fx), "ENQUEUE") })
	m.nodes[1].apply(func(s *Shard) { require.False(t, s.Nack(m.now, &id, nil, &m.nodes[1].fx), "NACK") })
	m.nodes[1].apply(func(s *Shard) { require.Equal(t, 1, s.Evict(m.now, 10, &m.nodes[1].fx)) })
	m.heal()
	m.pass(1)
	m.nodes[0].apply(func(s *Shard) { s.Drain(m.now, 0, 100, &m.nodes[0].fx) })
	m.pass(3000)
	m.nodes[0].apply(func(s *Shard) { s.Drain(m.now, 0, 100, &m.nodes[0].fx) })
	m.pass(100)
	require.Equal(t, 1, m.countInState(id, "queued"), m.states(id))
	var giver, taker *meshNode
	for i, st := range m.states(id) {
		if st == "queued" {
			giver, taker = m.nodes[i], m.nodes[3-i]
		}
	}
	require.NotZero(t, giver.num)
	copied := m.states(id)[taker.num]
	require.Empty(t, taker.fetch("q", 1))
	m.pass(100)
	require.Equal(t, []string{"once"}, taker.fetch("q", 1), "from node %d to node %d, where it was %q", giver.num, taker.num, copied)
	require.Empty(t, giver.fetch("q", 1))

	m, id = setup() // the same after a restart
	n := m.nodes[1]
	restartFromLog(n, Trust{Complete: true}, logSnapshot(n)...)
	n.apply(func(s *Shard) { require.False(t, s.Enqueue(m.now, &id, &n.fx)) })
}

// When a node has left, there are as many copies of its jobs as before.
func TestDrainLosesNoCopy(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	var ids []jobid.ID
	for i := range 40 {
		retry, r := 300, 1+i%3
		if i%5 == 0 {
			retry, r = 0, 1
		}
		sp := m.spec("q", fmt.Sprint(i), r, r, retry)
		if i%7 == 0 {
			sp.Delay = 30
		}
		id, _ := m.nodes[0].add(sp)
		ids = append(ids, id)
	}
	m.pass(50)
	m.nodes[0].s.SetView(&View{Leaving: true})
	m.updateViews()
	for range 5 {
		m.nodes[0].apply(func(s *Shard) { s.Drain(m.now, 0, 1000, &m.nodes[0].fx) })
		m.pass(20)
	}
	require.Zero(t, m.nodes[0].s.Jobs())
	for i, id := range ids {
		want := 1 + i%3
		if i%5 == 0 {
			want = 1
		}
		require.Equal(t, want, m.countInState(id, "active")+m.countInState(id, "queued"), "%d %v", i, m.states(id))
		queued := 1
		if i%7 == 0 {
			queued = 0
		}
		require.Equal(t, queued, m.countInState(id, "queued"), "%d", i)
	}
	m.pass(31_000)
	for _, id := range ids {
		require.Equal(t, 1, m.countInState(id, "queued"))
	}
}

// A leaving node has asked another one to take over a job, which is then acknowledged here. The other node hears of
// that.
func TestAckReachesNodeThatWasAskedToTakeOver(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n := m.nodes[0]
	id, _ := n.add(m.spec("q", "b", 1, 1, 5))
	n.s.view.Leaving = true
	m.updateViews()
	n.apply(func(s *Shard) { s.Drain(m.now, 0, 100, &n.fx) })
	require.Equal(t, []string{"b"}, n.fetch("q", 1)) // before the other node answers
	n.ack(id)
	m.pass(20_000)
	require.Empty(t, m.nodes[1].fetch("q", 1), "it was acknowledged, and no message was lost")
	require.Zero(t, m.jobCount())
}

// The delay of a job ends in the millisecond in which another node takes the job over from a leaving one, before a timer
// has noticed. That node queues it.
func TestDrainWhenADelayEnds(t *testing.T) {
	t.Parallel()
	for _, retry := range []int{0, 300} {
		for before := range int64(20) {
			m := newMesh(t, 2)
			n := m.nodes[0]
			sp := m.spec("q", "b", 1, 1, retry)
			sp.Delay = 3
			id, _ := n.add(sp)
			n.s.view.Leaving = true
			m.updateViews()
			m.pass(3000 - before)
			n.apply(func(s *Shard) { s.Drain(m.now, 0, 100, &n.fx) })
			m.pass(1000)
			require.Equal(t, []string{"", "queued"}, m.states(id), "RETRY %d, %d ms before", retry, before)
		}
	}
}

// The delay of a job ends in a pause, so its node tries again after RETRY. That is when the other holder would queue it.
// Before that, the node hands the job over. Only one node queues it.
func TestDrainOfAJobThatAPauseDelayed(t *testing.T) {
	t.Parallel()
	for before := int64(0); before < 1500; before += 25 {
		m := newMesh(t, 3)
		n := m.nodes[0]
		for range 10 {
			sp := m.spec("q", "b", 2, 2, 16)
			sp.Delay = 3
			n.add(sp)
		}
		n.apply(func(s *Shard) { require.NoError(t, s.SetPause(m.now, []byte("q"), PauseIn, false, &n.fx)) })
		m.pass(4000)
		n.apply(func(s *Shard) { require.NoError(t, s.SetPause(m.now, []byte("q"), 0, false, &n.fx)) })
		n.s.view.Leaving = true
		m.updateViews()
		m.pass(15_000 - before)
		n.apply(func(s *Shard) { s.Drain(m.now, 0, 100, &n.fx) })
		delivered := 0
		for range 300 {
			m.pass(10)
			delivered += len(m.nodes[1].fetch("q", 10)) + len(m.nodes[2].fetch("q", 10))
		}
		require.Equal(t, 10, delivered, "%d ms before", before)
	}
}

// A node hands over its copy of a delayed job that another node will queue. Only that one does.
func TestDrainOfACopyOfADelayedJob(t *testing.T) {
	t.Parallel()
	for before := range int64(20) {
		m := newMesh(t, 3)
		sp := m.spec("q", "b", 2, 2, 300)
		sp.Delay = 3
		id, _ := m.nodes[0].add(sp)
		m.pass(100)
		n := m.nodes[1]
		if n.s.index.Find(&id) == 0 {
			n = m.nodes[2]
		}
		n.s.view.Leaving = true
		m.updateViews()
		m.pass(2900 - before)
		n.apply(func(s *Shard) { s.Drain(m.now, 0, 100, &n.fx) })
		for range 1000 {
			require.LessOrEqual(t, m.countInState(id, "queued"), 1, "%d ms before: %v", before, m.states(id))
			m.pass(1)
		}
		require.Equal(t, 1, m.countInState(id, "queued"))
	}
}

// A leaving node keeps a job while a consumer has it, also if no other node holds the job.
func TestDrainKeepsLeasedJob(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n := m.nodes[0]
	id, _ := n.add(m.spec("q", "b", 1, 1, 60))
	require.Len(t, n.fetch("q", 1), 1)
	n.s.view.Leaving = true
	m.updateViews()
	n.apply(func(s *Shard) { s.Drain(m.now, 0, 100, &n.fx) })
	m.pass(100)
	require.Equal(t, []string{"active", ""}, m.states(id))
	n.ack(id)
	require.Zero(t, m.jobCount())
}

// A leaving node is handing a job over when it gives the job to a node that asks. That node refuses. The job comes back
// and is handed over again.
func TestDrainAfterRefusal(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	n := m.nodes[0]
	id, _ := n.add(m.spec("q", "once", 1, 1, 0))
	n.s.view.Leaving = true
	m.updateViews()
	m.partition([]int{0}, []int{1, 2})
	n.apply(func(s *Shard) { s.Drain(m.now, 0, 100, &n.fx) })
	n.apply(func(s *Shard) {
		_ = s.Receive(m.now, 2, wire.Wrap(&wire.NeedJobs{Queue: []byte("q"), Count: 1}), &n.fx)
		_ = s.Receive(m.now, 2, wire.Wrap(&wire.Refused{ID: id, Handover: 1}), &n.fx)
	})
	require.Equal(t, "queued", m.states(id)[0])
	m.heal()
	for range 10 {
		m.pass(2500)
		n.apply(func(s *Shard) { s.Drain(m.now, 0, 100, &n.fx) })
	}
	require.Equal(t, "", m.states(id)[0])
	require.Equal(t, 1, m.countInState(id, "queued"))
}

// A node has an orphan ack. It asks a node that does not know the job, and then the node that leaves or stops. Between
// the two questions, the second node has handed the job over to the first. So the first must hear of the
// acknowledgement too.
func TestAckDuringHandOver(t *testing.T) {
	t.Parallel()
	for _, ending := range []bool{true, false} {
		m := newMesh(t, 3)
		x, taker, asker := m.nodes[0], m.nodes[1], m.nodes[2]
		sp := m.spec("q", "b", 1, 1, 3)
		sp.Delay = 2
		id, _ := x.add(sp)
		ask := func(n *meshNode) {
			num, _ := n.s.limits.Nodes.Number(asker.id)
			n.apply(func(s *Shard) { _ = s.Receive(m.now, num, wire.Wrap(&wire.OrphanAck{ID: id}), &n.fx) })
		}
		ask(taker)
		m.partition([]int{0}, []int{2}) // so that node 1 takes the job over
		x.s.view.Leaving, x.s.view.Ending = true, ending
		m.updateViews()
		x.s.view.Linked = nodeset.Of(x.numberOf(1))
		for first := true; x.s.Jobs() > 0; first = false {
			x.apply(func(s *Shard) {
				if ending {
					s.Retire(m.now, 0, 1000, false, first, &x.fx)
				} else {
					s.Drain(m.now, 0, 1000, &x.fx)
				}
			})
			m.pass(10)
		}
		m.heal()
		ask(x)
		m.pass(20)
		x.alive = false
		m.updateViews()
		m.pass(10_000)
		require.Zero(t, m.countInState(id, "queued"), "%v", m.states(id))
	}
}

// A leaving node gives up on a node that never got its copy, and then stays. It makes the copy after all.
func TestStayingNodeChecksSilentHolders(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n := m.nodes[0]
	m.partition([]int{0}, []int{1})
	id, _ := n.add(m.spec("q", "b", 2, 1, 300))
	n.s.view.Leaving = true
	m.updateViews()
	n.apply(func(s *Shard) { s.Drain(m.now, 0, 100, &n.fx) })
	m.pass(drainWait + 100)
	m.heal()
	n.s.view.Leaving = false
	m.updateViews()
	m.run(10_000)
	require.Equal(t, 2, m.copiesOf(id))
}

// A node that stops sends its copy to one holder, and gets a late confirmation from the other. It must stay a holder until
// its copy has arrived, or that brings the finished job back.
func TestDrainWaitsForItsOwnCopy(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	n := m.nodes[0]
	m.extraDelay = map[[2]int]int64{{1, 0}: 20}
	var ids []jobid.ID
	for range 20 {
		id, _ := n.add(m.spec("q", "body", 3, 2, 300))
		ids = append(ids, id)
	}
	m.pass(5)
	m.extraDelay[[2]int{0, 2}] = 500
	n.s.view.Leaving, n.s.view.Ending = true, true
	n.apply(func(s *Shard) { s.Retire(m.now, 0, 1<<20, false, true, &n.fx) })
	for _, id := range ids {
		require.True(t, m.nodes[1].ack(id))
	}
	m.pass(5000)
	require.Empty(t, m.where())
}

// Each holder of a job that backs off leaves in turn. The job comes back at its time, which is long after its RETRY.
func TestBackOffMovesWithTheJob(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 5)
	first := m.nodes[0]
	id, _ := first.add(m.spec("q", "body", 2, 2, 3))
	m.pass(10)
	first.fetch("q", 1)
	first.apply(func(s *Shard) { require.True(t, s.Nack(m.now, &id, &Refusal{Delay: 40}, &first.fx)) })
	due := m.now + 40_000
	for range 3 {
		n := m.nodes[slices.Index(m.states(id), "active")]
		n.s.view.Leaving = true
		m.updateViews()
		n.apply(func(s *Shard) { s.drainJob(m.now, s.index.Find(&id), &n.fx) })
		m.run(1000)
		require.False(t, n.s.lives(&id))
		m.kill(n.num)
		m.run(7000)
		require.NotContains(t, m.states(id), "queued")
	}
	m.run(due - 1000 - m.now)
	require.NotContains(t, m.states(id), "queued")
	m.run(2000)
	require.Contains(t, m.states(id), "queued")
}

// A node leaves on the smaller side of a partition, while the job is acknowledged on the other side. No copy may outlast that.
func TestLeavingWithoutAMajority(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 2, 2, 60))
	m.pass(10)
	leaver, stranger := m.holderAndStranger(id)
	m.partition([]int{0}, []int{1, 2})
	near := nodeset.Of(leaver.numberOf(stranger.num))
	leaver.s.SetView(&View{Known: leaver.s.view.Known, Reachable: near, Linked: near, Leaving: true, ByMajority: true, Minority: true})
	leaver.apply(func(s *Shard) { s.Drain(m.now, 0, 100, &leaver.fx) })
	m.pass(10)
	require.True(t, m.nodes[0].ack(id))
	m.heal()
	m.connect(0)
	m.pass(5000)
	require.Zero(t, m.jobCount())
}
