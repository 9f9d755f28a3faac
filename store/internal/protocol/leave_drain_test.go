package protocol_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A leaving node has asked others to hold an at-most-once job, and has not told them to queue it. Commands must not
// queue these copies, because the job could be delivered twice. Such a copy can be evicted, and its node can still be
// given the job.
func TestCopyOfAtMostOnce(t *testing.T) {
	t.Parallel()
	setup := func() (m *storetest.Mesh, id jobid.ID) {
		m = storetest.NewMesh(t, 3)
		n := m.Nodes[0]
		id, _ = n.Add(m.Spec("q", "once", 1, 1, 0))
		n.S.Table.View().Departure = model.Leaves
		m.UpdateViews()
		m.CutLinks[[2]int{1, 0}] = true
		m.CutLinks[[2]int{2, 0}] = true
		for range 10 { // by then both were asked, and their answers were lost
			n.Apply(func(s *protocol.Shard) { s.Leaving.Drain(m.Now, model.WholeWalk(), &n.Fx) })
			m.UpdateViews()
			n.StopsHearing(id)
			m.Pass(2500)
		}
		m.UpdateViews()
		require.Equal(t, []string{"queued", "active", "active"}, m.States(id))
		return m, id
	}
	m, id := setup()
	m.Nodes[1].Apply(func(s *protocol.Shard) { require.False(t, s.Enqueue(m.Now, &id, &m.Nodes[1].Fx), "ENQUEUE") })
	m.Nodes[1].Apply(func(s *protocol.Shard) { require.False(t, s.Nack(m.Now, &id, nil, &m.Nodes[1].Fx), "NACK") })
	m.Nodes[1].Apply(func(s *protocol.Shard) { require.Equal(t, 1, s.Evict(m.Now, 10, &m.Nodes[1].Fx)) })
	m.Heal()
	m.Pass(1)
	m.Nodes[0].Apply(func(s *protocol.Shard) { s.Leaving.Drain(m.Now, model.WholeWalk(), &m.Nodes[0].Fx) })
	m.Pass(3000)
	m.Nodes[0].Apply(func(s *protocol.Shard) { s.Leaving.Drain(m.Now, model.WholeWalk(), &m.Nodes[0].Fx) })
	m.Pass(100)
	require.Equal(t, 1, m.CountInState(id, "queued"), m.States(id))
	var giver, taker *storetest.Node
	for i, st := range m.States(id) {
		if st == "queued" {
			giver = m.Nodes[i]
			taker = m.Nodes[3-i]
		}
	}
	require.NotZero(t, giver.Num)
	copied := m.States(id)[taker.Num]
	require.Empty(t, taker.Fetch("q", 1))
	m.Pass(100)
	require.Equal(t, []string{"once"}, taker.Fetch("q", 1), "from node %d to node %d, where it was %q", giver.Num, taker.Num, copied)
	require.Empty(t, giver.Fetch("q", 1))

	m, id = setup() // the same after a restart
	n := m.Nodes[1]
	storetest.RestartFromLog(n, model.Trust{Complete: true}, storetest.LogSnapshot(n)...)
	n.Apply(func(s *protocol.Shard) { require.False(t, s.Enqueue(m.Now, &id, &n.Fx)) })
}

// When a node has left, there are as many copies of its jobs as before.
func TestDrainLosesNoCopy(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 4)
	var ids []jobid.ID
	for i := range 40 {
		retry := 300
		r := 1 + i%3
		if i%5 == 0 {
			retry = 0
			r = 1
		}
		sp := m.Spec("q", fmt.Sprint(i), r, r, retry)
		if i%7 == 0 {
			sp.Delay = 30
		}
		id, _ := m.Nodes[0].Add(sp)
		ids = append(ids, id)
	}
	m.Pass(50)
	m.Nodes[0].S.SetView(&model.View{Departure: model.Leaves})
	m.UpdateViews()
	for range 5 {
		m.Nodes[0].Apply(func(s *protocol.Shard) { s.Leaving.Drain(m.Now, model.WholeWalk(), &m.Nodes[0].Fx) })
		m.Pass(20)
	}
	require.Zero(t, m.Nodes[0].S.Jobs())
	for i, id := range ids {
		want := 1 + i%3
		if i%5 == 0 {
			want = 1
		}
		require.Equal(t, want, m.CountInState(id, "active")+m.CountInState(id, "queued"), "%d %v", i, m.States(id))
		queued := 1
		if i%7 == 0 {
			queued = 0
		}
		require.Equal(t, queued, m.CountInState(id, "queued"), "%d", i)
	}
	m.Pass(31_000)
	for _, id := range ids {
		require.Equal(t, 1, m.CountInState(id, "queued"))
	}
}

// A leaving node has asked another one to take over a job, which is then acknowledged here. The other node hears of
// that.
func TestAckReachesNodeThatWasAskedToTakeOver(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	n := m.Nodes[0]
	id, _ := n.Add(m.Spec("q", "b", 1, 1, 5))
	n.S.Table.View().Departure = model.Leaves
	m.UpdateViews()
	n.Apply(func(s *protocol.Shard) { s.Leaving.Drain(m.Now, model.WholeWalk(), &n.Fx) })
	require.Equal(t, []string{"b"}, n.Fetch("q", 1)) // before the other node answers
	n.Ack(id)
	m.Pass(20_000)
	require.Empty(t, m.Nodes[1].Fetch("q", 1), "it was acknowledged, and no message was lost")
	require.Zero(t, m.JobCount())
}

// The delay of a job ends in the millisecond in which another node takes the job over from a leaving one, before a timer
// has noticed. That node queues it.
func TestDrainWhenADelayEnds(t *testing.T) {
	t.Parallel()
	for _, retry := range []int{0, 300} {
		for before := range unit.Millis(20) {
			m := storetest.NewMesh(t, 2)
			n := m.Nodes[0]
			sp := m.Spec("q", "b", 1, 1, retry)
			sp.Delay = 3
			id, _ := n.Add(sp)
			n.S.Table.View().Departure = model.Leaves
			m.UpdateViews()
			m.Pass(3000 - before)
			n.Apply(func(s *protocol.Shard) { s.Leaving.Drain(m.Now, model.WholeWalk(), &n.Fx) })
			m.Pass(1000)
			require.Equal(t, []string{"", "queued"}, m.States(id), "RETRY %d, %d ms before", retry, before)
		}
	}
}

// The delay of a job ends in a pause, so its node tries again after RETRY. That is when the other holder would queue it.
// Before that, the node hands the job over. Only one node queues it.
func TestDrainOfAJobThatAPauseDelayed(t *testing.T) {
	t.Parallel()
	for before := unit.Millis(0); before < 1500; before += 25 {
		m := storetest.NewMesh(t, 3)
		n := m.Nodes[0]
		for range 10 {
			sp := m.Spec("q", "b", 2, 2, 16)
			sp.Delay = 3
			n.Add(sp)
		}
		n.Apply(func(s *protocol.Shard) {
			require.NoError(t, s.SetPause(m.Now, []byte("q"), model.PauseIn, false, &n.Fx))
		})
		m.Pass(4000)
		n.Apply(func(s *protocol.Shard) { require.NoError(t, s.SetPause(m.Now, []byte("q"), 0, false, &n.Fx)) })
		n.S.Table.View().Departure = model.Leaves
		m.UpdateViews()
		m.Pass(15_000 - before)
		n.Apply(func(s *protocol.Shard) { s.Leaving.Drain(m.Now, model.WholeWalk(), &n.Fx) })
		delivered := 0
		for range 300 {
			m.Pass(10)
			delivered += len(m.Nodes[1].Fetch("q", 10)) + len(m.Nodes[2].Fetch("q", 10))
		}
		require.Equal(t, 10, delivered, "%d ms before", before)
	}
}

// A node hands over its copy of a delayed job that another node will queue. Only that one does.
func TestDrainOfACopyOfADelayedJob(t *testing.T) {
	t.Parallel()
	for before := range unit.Millis(20) {
		m := storetest.NewMesh(t, 3)
		sp := m.Spec("q", "b", 2, 2, 300)
		sp.Delay = 3
		id, _ := m.Nodes[0].Add(sp)
		m.Pass(100)
		n := m.Nodes[1]
		if n.S.Table.Handle(&id) == 0 {
			n = m.Nodes[2]
		}
		n.S.Table.View().Departure = model.Leaves
		m.UpdateViews()
		m.Pass(2900 - before)
		n.Apply(func(s *protocol.Shard) { s.Leaving.Drain(m.Now, model.WholeWalk(), &n.Fx) })
		for range 1000 {
			require.LessOrEqual(t, m.CountInState(id, "queued"), 1, "%d ms before: %v", before, m.States(id))
			m.Pass(1)
		}
		require.Equal(t, 1, m.CountInState(id, "queued"))
	}
}

// A leaving node keeps a job while a consumer has it, also if no other node holds the job.
func TestDrainKeepsLeasedJob(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	n := m.Nodes[0]
	id, _ := n.Add(m.Spec("q", "b", 1, 1, 60))
	require.Len(t, n.Fetch("q", 1), 1)
	n.S.Table.View().Departure = model.Leaves
	m.UpdateViews()
	n.Apply(func(s *protocol.Shard) { s.Leaving.Drain(m.Now, model.WholeWalk(), &n.Fx) })
	m.Pass(100)
	require.Equal(t, []string{"active", ""}, m.States(id))
	n.Ack(id)
	require.Zero(t, m.JobCount())
}

// A leaving node is handing a job over when it gives the job to a node that asks. That node refuses. The job comes back
// and is handed over again.
func TestDrainAfterRefusal(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	n := m.Nodes[0]
	id, _ := n.Add(m.Spec("q", "once", 1, 1, 0))
	n.S.Table.View().Departure = model.Leaves
	m.UpdateViews()
	m.Partition([]int{0}, []int{1, 2})
	n.Apply(func(s *protocol.Shard) { s.Leaving.Drain(m.Now, model.WholeWalk(), &n.Fx) })
	n.Apply(func(s *protocol.Shard) {
		_ = s.Receive(m.Now, 2, wire.Wrap(&wire.NeedJobs{Queue: []byte("q"), Count: 1}), &n.Fx)
		_ = s.Receive(m.Now, 2, wire.Wrap(&wire.Refused{ID: id, Handover: 1}), &n.Fx)
	})
	require.Equal(t, "queued", m.States(id)[0])
	m.Heal()
	for range 10 {
		m.Pass(2500)
		n.Apply(func(s *protocol.Shard) { s.Leaving.Drain(m.Now, model.WholeWalk(), &n.Fx) })
	}
	require.Equal(t, "", m.States(id)[0])
	require.Equal(t, 1, m.CountInState(id, "queued"))
}

// Each attempt asks a random node, so a job that most nodes refuse needs many.
func TestDrainFindsTheOnlyNodeThatTakesAJob(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 5)
	for _, n := range m.Nodes[1:4] {
		n.Apply(func(s *protocol.Shard) {
			require.NoError(t, s.SetPause(m.Now, []byte("q"), model.PauseIn, false, &n.Fx))
		})
	}
	n := m.Nodes[0]
	ids := make([]jobid.ID, 100)
	for i := range ids {
		ids[i], _ = n.Add(m.Spec("q", "b", 1, 1, 300))
	}
	n.S.Table.View().Departure = model.Leaves
	m.UpdateViews()
	for range 150 {
		n.Apply(func(s *protocol.Shard) { s.Leaving.Drain(m.Now, model.WholeWalk(), &n.Fx) })
		m.Pass(100)
	}
	for _, id := range ids {
		require.Equal(t, []string{"", "", "", "", "queued"}, m.States(id))
	}
}

// A node has an orphan ack. It asks a node that does not know the job, and then the node that leaves or stops. Between
// the two questions, the second node has handed the job over to the first. So the first must hear of the
// acknowledgement too.
func TestAckDuringHandOver(t *testing.T) {
	t.Parallel()
	for _, ending := range []bool{true, false} {
		m := storetest.NewMesh(t, 3)
		x := m.Nodes[0]
		taker := m.Nodes[1]
		asker := m.Nodes[2]
		sp := m.Spec("q", "b", 1, 1, 3)
		sp.Delay = 2
		id, _ := x.Add(sp)
		ask := func(n *storetest.Node) {
			num, _ := n.S.Table.Limits().Nodes.Number(asker.ID)
			n.Apply(func(s *protocol.Shard) { _ = s.Receive(m.Now, num, wire.Wrap(&wire.OrphanAck{ID: id}), &n.Fx) })
		}
		ask(taker)
		m.Partition([]int{0}, []int{2}) // so that node 1 takes the job over
		x.S.Table.View().Departure = model.Leaves
		if ending {
			x.S.Table.View().Departure = model.Stops
		}
		m.UpdateViews()
		x.S.Table.View().Ready = nodeset.Of(x.NumberOf(1))
		for first := true; x.S.Jobs() > 0; first = false {
			x.Apply(func(s *protocol.Shard) {
				if ending {
					s.Leaving.Retire(m.Now, model.WholeWalk(), model.Retirement{FirstRound: first}, &x.Fx)
				} else {
					s.Leaving.Drain(m.Now, model.WholeWalk(), &x.Fx)
				}
			})
			m.Pass(10)
		}
		m.Heal()
		ask(x)
		m.Pass(20)
		x.Alive = false
		m.UpdateViews()
		m.Pass(10_000)
		require.Zero(t, m.CountInState(id, "queued"), "%v", m.States(id))
	}
}

// A leaving node gives up on a node that never got its copy, and then stays. It makes the copy after all.
func TestStayingNodeChecksSilentHolders(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	n := m.Nodes[0]
	m.Partition([]int{0}, []int{1})
	id, _ := n.Add(m.Spec("q", "b", 2, 1, 300))
	n.S.Table.View().Departure = model.Leaves
	m.UpdateViews()
	n.Apply(func(s *protocol.Shard) { s.Leaving.Drain(m.Now, model.WholeWalk(), &n.Fx) })
	m.Pass(protocol.DrainWait + 100)
	m.Heal()
	n.S.Table.View().Departure = model.Stays
	m.UpdateViews()
	m.Run(10_000)
	require.Equal(t, 2, m.CopiesOf(id))
}

// A node that stops sends its copy to one holder, and gets a late confirmation from the other. It must stay a holder until
// its copy has arrived, or that brings the finished job back.
func TestDrainWaitsForItsOwnCopy(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	n := m.Nodes[0]
	m.ExtraDelay = map[[2]int]unit.Millis{{1, 0}: 20}
	var ids []jobid.ID
	for range 20 {
		id, _ := n.Add(m.Spec("q", "body", 3, 2, 300))
		ids = append(ids, id)
	}
	m.Pass(5)
	m.ExtraDelay[[2]int{0, 2}] = 500
	n.S.Table.View().Departure = model.Stops
	n.Apply(func(s *protocol.Shard) {
		s.Leaving.Retire(m.Now, model.WholeWalk(), model.Retirement{FirstRound: true}, &n.Fx)
	})
	for _, id := range ids {
		require.True(t, m.Nodes[1].Ack(id))
	}
	m.Pass(5000)
	require.Empty(t, m.Where())
}

// Each holder of a job that backs off leaves in turn. The job comes back at its time, which is long after its RETRY.
func TestBackOffMovesWithTheJob(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 5)
	first := m.Nodes[0]
	id, _ := first.Add(m.Spec("q", "body", 2, 2, 3))
	m.Pass(10)
	first.Fetch("q", 1)
	first.Apply(func(s *protocol.Shard) { require.True(t, s.Nack(m.Now, &id, &protocol.Refusal{Delay: 40}, &first.Fx)) })
	due := m.Now + 40_000
	for range 3 {
		n := m.Nodes[slices.Index(m.States(id), "active")]
		n.S.Table.View().Departure = model.Leaves
		m.UpdateViews()
		n.Apply(func(s *protocol.Shard) { protocol.DrainJob(&s.Leaving, m.Now, s.Table.Handle(&id), &n.Fx) })
		m.Run(1000)
		require.False(t, n.S.Table.Lives(&id))
		m.Kill(n.Num)
		m.Run(7000)
		require.NotContains(t, m.States(id), "queued")
	}
	m.Run(due - 1000 - m.Now)
	require.NotContains(t, m.States(id), "queued")
	m.Run(2000)
	require.Contains(t, m.States(id), "queued")
}

// A node leaves on the smaller side of a partition, while the job is acknowledged on the other side. No copy may outlast that.
func TestLeavingWithoutAMajority(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 60))
	m.Pass(10)
	leaver, stranger := m.HolderAndStranger(id)
	m.Partition([]int{0}, []int{1, 2})
	near := nodeset.Of(leaver.NumberOf(stranger.Num))
	leaver.S.SetView(&model.View{Known: leaver.S.Table.View().Known, Reachable: near, Ready: near, Departure: model.Leaves, ByMajority: true, Minority: true})
	leaver.Apply(func(s *protocol.Shard) { s.Leaving.Drain(m.Now, model.WholeWalk(), &leaver.Fx) })
	m.Pass(10)
	require.True(t, m.Nodes[0].Ack(id))
	m.Heal()
	m.Connect(0)
	m.Pass(5000)
	require.Zero(t, m.JobCount())
}
