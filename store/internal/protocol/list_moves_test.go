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

// All nodes that hold a job give it the new queue.
func TestMoveWithCopies(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	m.Nodes[0].Add(m.Spec("a", "body", 3, 3, 300))
	m.Pass(5)
	clear(m.Sent)
	require.True(t, m.Nodes[0].Move("a", "b"))
	require.False(t, m.Nodes[0].Move("a", "b"))
	m.Pass(10)
	require.Equal(t, map[string]int{"b": 3}, m.Where())
	require.Equal(t, map[wire.Kind]int{wire.KindMoved: 2, wire.KindGotJob: 2, wire.KindGotAck: 2, wire.KindDelJob: 2}, m.Sent)
	require.Equal(t, 3, m.JobCount())
	require.Equal(t, []string{"body"}, m.Nodes[0].Fetch("b", 2))
}

// A node moves a job and is lost. One of the others has heard of it, both, or none. The job is in one queue.
func TestMoveByNodeThatIsLost(t *testing.T) {
	t.Parallel()
	for heard, queue := range map[string]string{"none": "a", "one": "b", "both": "b"} {
		t.Run(heard, func(t *testing.T) {
			t.Parallel()
			m := storetest.NewMesh(t, 3)
			m.Nodes[0].Add(m.Spec("a", "body", 3, 3, 2))
			m.Pass(5)
			switch heard {
			case "none":
				m.Partition([]int{0}, []int{1, 2})
			case "one":
				m.Partition([]int{0}, []int{2})
			}
			m.Nodes[0].Move("a", "b")
			m.Pass(1)
			m.Fail(0)
			m.Run(10_000)
			require.Equal(t, map[string]int{queue: 2}, m.Where())
			got := 0
			for range 20 {
				for _, n := range m.Nodes[1:] {
					for _, q := range []string{"a", "b"} {
						if len(n.Fetch(q, 1)) > 0 {
							require.Equal(t, queue, q)
							got++
						}
					}
				}
				m.Run(10)
			}
			require.Equal(t, 1, got)
		})
	}
}

// A holder has missed several moves. It gives up the first id only for the last one.
func TestHolderThatMissedMovesKeepsItsCopy(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	a := m.Nodes[0]
	b := m.Nodes[1]
	a.Add(m.Spec("a", "body", 2, 2, 300))
	m.Pass(5)
	m.Partition([]int{0}, []int{1})
	b.Silent = true
	a.Silent = true
	require.True(t, a.Move("a", "b") && a.Move("b", "c"))
	m.Pass(800) // the next copy is sent later than the next acknowledgement
	m.Heal()
	for range 5000 {
		m.Pass(1)
		require.Equal(t, 2, m.Where()["a"]+m.Where()["b"]+m.Where()["c"])
	}
	require.Equal(t, map[string]int{"c": 2}, m.Where())
}

// A job that has waited for three copies keeps three, although one holder misses its moves.
func TestMissedMovesKeepAllCopies(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	a := m.Nodes[0]
	a.Add(m.Spec("a", "body", 3, 3, 300))
	m.Pass(5)
	m.Fail(2)
	require.True(t, a.Move("a", "b") && a.Move("b", "c"))
	m.Pass(800)
	require.True(t, a.S.Table.Withholds(), "two copies must not be enough to end the third")
	m.Nodes[2].Alive = true
	m.UpdateViews()
	m.Connect(2)
	for range 5000 {
		m.Pass(1)
		require.GreaterOrEqual(t, m.Where()["a"]+m.Where()["b"]+m.Where()["c"], 3)
	}
	require.Equal(t, map[string]int{"c": 3}, m.Where())
}

// The same, if the holder hears of the second move first, and takes no copy for the last queue.
func TestHolderThatMissedMovesAndRefusesACopyKeepsItsOwn(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	m.Lead(0)
	a := m.Nodes[0]
	b := m.Nodes[1]
	a.Add(m.Spec("a", "body", 2, 2, 300))
	b.Apply(func(s *protocol.Shard) {
		require.NoError(t, s.SetPause(m.Now, []byte("c"), model.PauseIn, false, &b.Fx))
	})
	m.Pass(5)
	m.Partition([]int{0}, []int{1})
	b.Silent = true
	a.Silent = true
	require.True(t, a.Move("a", "b"))
	m.Pass(4000) // by now, the first move is repeated only after long pauses
	require.True(t, a.Move("b", "c"))
	m.Heal()
	for range 300 {
		m.Pass(100)
		require.Equal(t, 2, m.Where()["a"]+m.Where()["b"]+m.Where()["c"])
	}
	require.Equal(t, map[string]int{"c": 2}, m.Where())
	require.Equal(t, 2, m.JobCount(), "the old ids are forgotten")
}

// Jobs move around while messages are delayed. None is lost, and none is in two queues.
func TestRandomMovesBetweenQueues(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 4)
	const jobs, queues = 20, 3
	for i := range jobs {
		m.Nodes[i%4].Add(m.Spec("q0", fmt.Sprint(i), 3, 3, 300))
	}
	m.Pass(5)
	m.ExtraDelay = map[[2]int]unit.Millis{}
	for from := range m.Nodes {
		for to := range m.Nodes {
			m.ExtraDelay[[2]int{from, to}] = unit.Millis(m.Rnd.Int64N(50))
		}
	}
	for range 1000 {
		m.Nodes[m.Rnd.IntN(4)].Move(fmt.Sprint("q", m.Rnd.IntN(queues)), fmt.Sprint("q", m.Rnd.IntN(queues)))
		m.Pass(unit.Millis(m.Rnd.Int64N(60)))
	}
	m.Run(30_000)
	seen := map[string]bool{}
	for _, n := range m.Nodes {
		for q := range queues {
			for _, body := range n.Fetch(fmt.Sprint("q", q), jobs) {
				require.False(t, seen[body], "twice")
				seen[body] = true
			}
		}
	}
	require.Len(t, seen, jobs)
}

// A job is moved and then buried. A holder hears of the burial first, when it does not know the new id yet.
func TestBurialOvertakesAMove(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	n := m.Nodes[0]
	n.Add(m.Spec("a", "body", 2, 2, 300))
	m.Pass(5)
	m.Partition([]int{0}, []int{1})
	require.True(t, n.Move("a", "b"))
	m.Heal()
	var id jobid.ID
	n.S.Queues.ScanJobs(0, 1e6, func(j *model.Job) bool {
		if j.Queue == "b" {
			id = j.ID
		}
		return true
	})
	require.True(t, n.Bury(id))
	m.Pass(5)
	n.Apply(func(s *protocol.Shard) { protocol.Collect(s, m.Now, 1, &n.Fx) }) // repeats MOVED before a copy is sent
	m.Pass(5)
	require.Equal(t, []string{"dead", "dead"}, m.States(id))
}

// A node that stops gives a job away, gets no answer, and gives it to another node, which moves it. The first gift
// arrives after that.
func TestMoveBeforeALateGift(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	m.Fail(2)
	n := m.Nodes[0]
	n.Add(m.Spec("a", "body", 2, 2, 300))
	m.Pass(5)
	m.Connect(2)
	m.ExtraDelay = map[[2]int]unit.Millis{{0, 1}: 15_000}
	n.S.Table.View().Departure = model.Stops
	for round := range 12 {
		n.Apply(func(s *protocol.Shard) {
			s.Leaving.Retire(m.Now, model.WholeWalk(), model.Retirement{KeepsJobs: true, FirstRound: round == 0}, &n.Fx)
		})
		m.Pass(1100)
	}
	require.True(t, m.Nodes[2].Move("a", "b"))
	m.Pass(40_000)
	require.Zero(t, m.Where()["a"])
}

// A holder that was cut off moves a job whose producer still waits. The producer is not told that enough nodes hold it.
func TestMoveWhileProducerWaits(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	m.Fail(2)
	id, _ := m.Nodes[0].Add(m.Spec("a", "body", 3, 3, 1))
	m.Nodes[0].S.KeepWaiting(&id)
	m.Pass(5)
	m.Partition([]int{0}, []int{1})
	m.Pass(2000)
	m.Heal()
	require.True(t, m.Nodes[1].Move("a", "b"))
	m.Pass(10)
	require.Equal(t, map[jobid.ID]error{id: model.ErrRemoved}, m.Nodes[0].Added)
}

// A node has dropped its surplus copy of a moved job. It must not take the job for finished.
func TestSurplusCopyOfAMovedJob(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	old, _ := m.Nodes[0].Add(m.Spec("a", "body", 3, 3, 300))
	m.Pass(5)
	m.Partition([]int{0}, []int{2})
	require.True(t, m.Nodes[0].Move("a", "b"))
	m.Pass(5)
	n := m.Nodes[1]
	n.Apply(func(s *protocol.Shard) {
		id, _ := s.Table.Successor(&old)
		protocol.DropCopy(s, m.Now, s.Table.Handle(&id), &n.Fx)
		s.TellMoved(m.Now, s, &model.Moved{Old: old, New: id, To: nodeset.Of(n.NumberOf(2))}, &n.Fx)
	})
	m.Pass(5)
	require.Equal(t, map[string]int{"a": 1, "b": 1}, m.Where())
}

// A node has left jobs to others, and stays after all. That does not keep it from telling a holder about a later move.
func TestMoveAfterLeavingWasCancelled(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	n := m.Nodes[0]
	n.S.SetDrainedAt(m.Now)
	old, _ := n.Add(m.Spec("a", "body", 2, 2, 300))
	m.Pass(5)
	m.Partition([]int{0}, []int{1})
	require.True(t, n.Move("a", "b"))
	m.Pass(5)
	n.Apply(func(s *protocol.Shard) { // as if the job had ended, or was moved again, and all holders knew that
		id, _ := s.Table.Successor(&old)
		protocol.Drop(s, m.Now, s.Table.Handle(&id), &n.Fx)
	})
	m.Heal()
	m.Pass(5000)
	require.Empty(t, m.Where())
}

// A former leader gives an at-most-once job to the next one. That does not keep it from telling a holder that a moved job has ended.
func TestMovedJobEndsBeforeAnotherGoesToTheLeader(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	n := m.Nodes[0]
	once, _ := n.Add(m.Spec("q", "once", 1, 1, 0))
	require.Len(t, n.Fetch("q", 1), 1)
	n.Push("q")
	old, _ := n.Add(m.Spec("a", "body", 2, 2, 300))
	m.Pass(5)
	holder, leader := m.HolderAndStranger(old)
	m.Partition([]int{0}, []int{holder.Num})
	require.True(t, n.Move("a", "b"))
	n.Apply(func(s *protocol.Shard) { // as if the job had ended, and all holders of its new id knew that
		id, _ := s.Table.Successor(&old)
		protocol.Drop(s, m.Now, s.Table.Handle(&id), &n.Fx)
	})

	v := *n.S.Table.View()
	v.Role = model.Follower
	v.Leader = n.NumberOf(leader.Num)
	n.S.SetView(&v)
	n.Apply(func(s *protocol.Shard) {
		s.Gathering.Offer(m.Now, model.WholeWalk(), &wire.Gather{Step: wire.AskAll, Round: 1}, nil, &n.Fx)
		s.Gathering.SendWanted(m.Now, []jobid.ID{once}, &n.Fx)
	})
	m.Pass(5)
	require.True(t, leader.S.Table.Lives(&once))
	require.False(t, n.S.Table.Lives(&once))
	require.True(t, holder.S.Table.Lives(&old))

	m.Heal()
	m.Pass(5000)
	require.Equal(t, []string{"", "", ""}, m.States(old))
}

// A node that only looks for holders of a new job hears that one of them has moved it. It takes the new id like a holder.
// Otherwise it would tell the others that the job is finished.
func TestMoveWhileAnExternalNodeWaits(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 4)
	m.Partition([]int{3}, []int{0, 1, 2})
	sp := m.Spec("a", "body", 3, 3, 300)
	sp.External = true
	id, _ := m.Nodes[0].Add(sp)
	m.Pass(5)
	n := m.Nodes[1]
	n.Apply(func(s *protocol.Shard) {
		protocol.Enqueue(s, m.Now, s.Table.Handle(&id), s.Table.Slot(s.Table.Handle(&id)), ownership.ByHandover, &n.Fx)
	})
	m.Partition([]int{1}, []int{2})
	require.True(t, n.Move("a", "b"))
	m.Pass(5)
	m.Nodes[0].Apply(func(s *protocol.Shard) { protocol.Collect(s, m.Now, s.Table.Handle(&id), &m.Nodes[0].Fx) })
	m.Pass(5)
	require.Equal(t, map[string]int{"b": 3}, m.Where())
}

// MOVED is repeated because its answer was lost. The receiver has confirmed the new id, and still counts as a copy.
func TestRepeatedMoveKeepsConfirmedCopies(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	n := m.Nodes[0]
	old, _ := n.Add(m.Spec("a", "body", 2, 2, 300))
	m.Pass(5)
	n.Move("a", "b")
	next, _ := n.S.Table.Successor(&old)
	n.Apply(func(s *protocol.Shard) {
		protocol.OnGotJob(s, m.Now, n.NumberOf(1), &wire.GotJob{ID: next}, &n.Fx)
		s.TellMoved(m.Now, s, &model.Moved{Old: old, New: next, To: nodeset.Of(n.NumberOf(1))}, &n.Fx)
	})
	require.Equal(t, 2, n.S.Table.Confirmed(n.S.Table.Handle(&next)).Len())
}

// A holder that knows neither id gets the body with a handover, and not again when its answer to MOVED arrives.
func TestMissedMoveCrossesAHandover(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	n := m.Nodes[0]
	old, _ := n.Add(m.Spec("a", "body", 2, 2, 300))
	m.Pass(5)
	m.Nodes[1].Apply(func(s *protocol.Shard) { s.Delete(m.Now, &old, &m.Nodes[1].Fx) })
	n.Move("a", "b")
	next, _ := n.S.Table.Successor(&old)
	n.Apply(func(s *protocol.Shard) { protocol.HandOver(s, m.Now, s.Table.Handle(&next), n.NumberOf(1), &n.Fx) })
	m.Pass(2)
	i := slices.IndexFunc(m.InFlight, func(l storetest.NetworkMessage) bool { return l.Kind == wire.KindReplJob })
	require.NotContains(t, string(m.InFlight[i].Data), "body")
}

// A holder hears the node that moves a job, but its answers are lost. It never keeps the job under two ids.
func TestSilentHolderHearsOfAMoveWithItsCopy(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{2, 3} {
		for _, pause := range []unit.Millis{0, 300} {
			m := storetest.NewMesh(t, nodes)
			n := m.Nodes[0]
			n.Add(m.Spec("a", "body", nodes, nodes, 300))
			m.Pass(5)
			m.CutLinks[[2]int{1, 0}] = true
			n.S.Table.View().Ready = n.S.Table.View().Ready.Without(n.NumberOf(1))
			require.True(t, n.Move("a", "b"))
			m.Pass(pause)
			require.True(t, n.Move("b", "c"))
			m.Pass(300)
			require.Equal(t, map[string]int{"c": nodes}, m.Where(), "%d ms between the moves", pause)
		}
	}
}
