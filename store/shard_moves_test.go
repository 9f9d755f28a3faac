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

// move moves the next job of a queue to another one.
func (n *meshNode) move(from, to string) (moved bool) {
	n.apply(func(s *Shard) {
		m := &Move{From: []byte(from), Side: Right, To: []byte(to), ToSide: Left, NewID: func(_ uint32, once bool) jobid.ID { return n.newID(to, once) }}
		var err error
		moved, err = MoveJob(n.mesh.now, s, s, m, func(*Job) {}, &n.fx)
		require.NoError(n.t, err)
	})
	return moved
}

// where returns in which queues the living nodes hold a job.
func (m *mesh) where() map[string]int {
	found := map[string]int{}
	for _, n := range m.nodes {
		if n.alive {
			n.s.ScanJobs(0, 1e6, func(j *Job) bool {
				if j.State != Acked {
					found[j.Queue]++
				}
				return true
			})
		}
	}
	return found
}

// All nodes that hold a job give it the new queue.
func TestMoveWithCopies(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	m.nodes[0].add(m.spec("a", "body", 3, 3, 300))
	m.pass(5)
	clear(m.sent)
	require.True(t, m.nodes[0].move("a", "b"))
	require.False(t, m.nodes[0].move("a", "b"))
	m.pass(10)
	require.Equal(t, map[string]int{"b": 3}, m.where())
	require.Equal(t, map[wire.Kind]int{wire.KindMoved: 2, wire.KindGotJob: 2, wire.KindGotAck: 2, wire.KindDelJob: 2}, m.sent)
	require.Equal(t, 3, m.jobCount())
	require.Equal(t, []string{"body"}, m.nodes[0].fetch("b", 2))
}

// A node moves a job and is lost. One of the others has heard of it, both, or none. The job is in one queue.
func TestMoveByNodeThatIsLost(t *testing.T) {
	t.Parallel()
	for heard, queue := range map[string]string{"none": "a", "one": "b", "both": "b"} {
		t.Run(heard, func(t *testing.T) {
			t.Parallel()
			m := newMesh(t, 3)
			m.nodes[0].add(m.spec("a", "body", 3, 3, 2))
			m.pass(5)
			switch heard {
			case "none":
				m.partition([]int{0}, []int{1, 2})
			case "one":
				m.partition([]int{0}, []int{2})
			}
			m.nodes[0].move("a", "b")
			m.pass(1)
			m.fail(0)
			m.run(10_000)
			require.Equal(t, map[string]int{queue: 2}, m.where())
			got := 0
			for range 20 {
				for _, n := range m.nodes[1:] {
					for _, q := range []string{"a", "b"} {
						if len(n.fetch(q, 1)) > 0 {
							require.Equal(t, queue, q)
							got++
						}
					}
				}
				m.run(10)
			}
			require.Equal(t, 1, got)
		})
	}
}

// A holder has missed several moves. It gives up the first id only for the last one.
func TestHolderThatMissedMovesKeepsItsCopy(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	a, b := m.nodes[0], m.nodes[1]
	a.add(m.spec("a", "body", 2, 2, 300))
	m.pass(5)
	m.partition([]int{0}, []int{1})
	b.silent, a.silent = true, true
	require.True(t, a.move("a", "b") && a.move("b", "c"))
	m.pass(800) // the next copy is sent later than the next acknowledgement
	m.heal()
	for range 5000 {
		m.pass(1)
		require.Equal(t, 2, m.where()["a"]+m.where()["b"]+m.where()["c"])
	}
	require.Equal(t, map[string]int{"c": 2}, m.where())
}

// A job that has waited for three copies keeps three, although one holder misses its moves.
func TestMissedMovesKeepAllCopies(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	a := m.nodes[0]
	a.add(m.spec("a", "body", 3, 3, 300))
	m.pass(5)
	m.fail(2)
	require.True(t, a.move("a", "b") && a.move("b", "c"))
	m.pass(800)
	require.True(t, a.s.Withholds(), "two copies must not be enough to end the third")
	m.nodes[2].alive = true
	m.updateViews()
	m.connect(2)
	for range 5000 {
		m.pass(1)
		require.GreaterOrEqual(t, m.where()["a"]+m.where()["b"]+m.where()["c"], 3)
	}
	require.Equal(t, map[string]int{"c": 3}, m.where())
}

// The same, if the holder hears of the second move first, and takes no copy for the last queue.
func TestHolderThatMissedMovesAndRefusesACopyKeepsItsOwn(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	m.lead(0)
	a, b := m.nodes[0], m.nodes[1]
	a.add(m.spec("a", "body", 2, 2, 300))
	b.apply(func(s *Shard) { require.NoError(t, s.SetPause(m.now, []byte("c"), PauseIn, false, &b.fx)) })
	m.pass(5)
	m.partition([]int{0}, []int{1})
	b.silent, a.silent = true, true
	require.True(t, a.move("a", "b"))
	m.pass(4000) // by now, the first move is repeated only after long pauses
	require.True(t, a.move("b", "c"))
	m.heal()
	for range 300 {
		m.pass(100)
		require.Equal(t, 2, m.where()["a"]+m.where()["b"]+m.where()["c"])
	}
	require.Equal(t, map[string]int{"c": 2}, m.where())
	require.Equal(t, 2, m.jobCount(), "the old ids are forgotten")
}

// Jobs move around while messages are delayed. None is lost, and none is in two queues.
func TestRandomMovesBetweenQueues(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	const jobs, queues = 20, 3
	for i := range jobs {
		m.nodes[i%4].add(m.spec("q0", fmt.Sprint(i), 3, 3, 300))
	}
	m.pass(5)
	m.extraDelay = map[[2]int]int64{}
	for from := range m.nodes {
		for to := range m.nodes {
			m.extraDelay[[2]int{from, to}] = m.rnd.Int64N(50)
		}
	}
	for range 1000 {
		m.nodes[m.rnd.IntN(4)].move(fmt.Sprint("q", m.rnd.IntN(queues)), fmt.Sprint("q", m.rnd.IntN(queues)))
		m.pass(m.rnd.Int64N(60))
	}
	m.run(30_000)
	seen := map[string]bool{}
	for _, n := range m.nodes {
		for q := range queues {
			for _, body := range n.fetch(fmt.Sprint("q", q), jobs) {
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
	m := newMesh(t, 2)
	n := m.nodes[0]
	n.add(m.spec("a", "body", 2, 2, 300))
	m.pass(5)
	m.partition([]int{0}, []int{1})
	require.True(t, n.move("a", "b"))
	m.heal()
	var id jobid.ID
	n.s.ScanJobs(0, 1e6, func(j *Job) bool {
		if j.Queue == "b" {
			id = j.ID
		}
		return true
	})
	require.True(t, n.bury(id))
	m.pass(5)
	n.apply(func(s *Shard) { s.collect(m.now, 1, &n.fx) }) // repeats MOVED before a copy is sent
	m.pass(5)
	require.Equal(t, []string{"dead", "dead"}, m.states(id))
}

// A node that stops gives a job away, gets no answer, and gives it to another node, which moves it. The first gift
// arrives after that.
func TestMoveBeforeALateGift(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	m.fail(2)
	n := m.nodes[0]
	n.add(m.spec("a", "body", 2, 2, 300))
	m.pass(5)
	m.connect(2)
	m.extraDelay = map[[2]int]int64{{0, 1}: 15_000}
	n.s.view.Leaving, n.s.view.Ending = true, true
	for round := range 12 {
		n.apply(func(s *Shard) { s.Retire(m.now, 0, 1000, true, round == 0, &n.fx) })
		m.pass(1100)
	}
	require.True(t, m.nodes[2].move("a", "b"))
	m.pass(40_000)
	require.Zero(t, m.where()["a"])
}

// A holder that was cut off moves a job whose producer still waits. The producer is not told that enough nodes hold it.
func TestMoveWhileProducerWaits(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	m.fail(2)
	id, _ := m.nodes[0].add(m.spec("a", "body", 3, 3, 1))
	m.pass(5)
	m.partition([]int{0}, []int{1})
	m.pass(2000)
	m.heal()
	require.True(t, m.nodes[1].move("a", "b"))
	m.pass(10)
	require.Equal(t, map[jobid.ID]error{id: ErrRemoved}, m.nodes[0].added)
}

// A node has dropped its surplus copy of a moved job. It must not take the job for finished.
func TestSurplusCopyOfAMovedJob(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	old, _ := m.nodes[0].add(m.spec("a", "body", 3, 3, 300))
	m.pass(5)
	m.partition([]int{0}, []int{2})
	require.True(t, m.nodes[0].move("a", "b"))
	m.pass(5)
	n := m.nodes[1]
	n.apply(func(s *Shard) {
		id, _ := s.Successor(&old)
		s.dropCopy(m.now, s.index.Find(&id), &n.fx)
		TellMoved(m.now, s, s, &Moved{Old: old, New: id, To: nodeset.Of(n.numberOf(2))}, &n.fx)
	})
	m.pass(5)
	require.Equal(t, map[string]int{"a": 1, "b": 1}, m.where())
}

// A node has left jobs to others, and stays after all. That does not keep it from telling a holder about a later move.
func TestMoveAfterLeavingWasCancelled(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n := m.nodes[0]
	n.s.drainedAt = m.now
	old, _ := n.add(m.spec("a", "body", 2, 2, 300))
	m.pass(5)
	m.partition([]int{0}, []int{1})
	require.True(t, n.move("a", "b"))
	m.pass(5)
	n.apply(func(s *Shard) { // as if the job had ended, or was moved again, and all holders knew that
		id, _ := s.Successor(&old)
		s.drop(m.now, s.index.Find(&id), &n.fx)
	})
	m.heal()
	m.pass(5000)
	require.Empty(t, m.where())
}

// A node that only looks for holders of a new job hears that one of them has moved it. It takes the new id like a holder.
// Otherwise it would tell the others that the job is finished.
func TestMoveWhileAnExternalNodeWaits(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	m.partition([]int{3}, []int{0, 1, 2})
	sp := m.spec("a", "body", 3, 3, 300)
	sp.External = true
	id, _ := m.nodes[0].add(sp)
	m.pass(5)
	n := m.nodes[1]
	n.apply(func(s *Shard) { s.enqueue(m.now, s.index.Find(&id), s.slots.get(s.index.Find(&id)), byMove, &n.fx) })
	m.partition([]int{1}, []int{2})
	require.True(t, n.move("a", "b"))
	m.pass(5)
	m.nodes[0].apply(func(s *Shard) { s.collect(m.now, s.index.Find(&id), &m.nodes[0].fx) })
	m.pass(5)
	require.Equal(t, map[string]int{"b": 3}, m.where())
}

// MOVED is repeated because its answer was lost. The receiver has confirmed the new id, and still counts as a copy.
func TestRepeatedMoveKeepsConfirmedCopies(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n := m.nodes[0]
	old, _ := n.add(m.spec("a", "body", 2, 2, 300))
	m.pass(5)
	n.move("a", "b")
	next, _ := n.s.Successor(&old)
	n.apply(func(s *Shard) {
		s.onGotJob(m.now, n.numberOf(1), &wire.GotJob{ID: next}, &n.fx)
		TellMoved(m.now, s, s, &Moved{Old: old, New: next, To: nodeset.Of(n.numberOf(1))}, &n.fx)
	})
	require.Equal(t, 2, n.s.confirmed(n.s.index.Find(&next)).Len())
}

// A holder that knows neither id gets the body with a handover, and not again when its answer to MOVED arrives.
func TestMissedMoveCrossesAHandover(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n := m.nodes[0]
	old, _ := n.add(m.spec("a", "body", 2, 2, 300))
	m.pass(5)
	m.nodes[1].apply(func(s *Shard) { s.Delete(m.now, &old, &m.nodes[1].fx) })
	n.move("a", "b")
	next, _ := n.s.Successor(&old)
	n.apply(func(s *Shard) { s.handOver(m.now, s.index.Find(&next), n.numberOf(1), &n.fx) })
	m.pass(2)
	i := slices.IndexFunc(m.inFlight, func(l networkMessage) bool { return l.kind == wire.KindReplJob })
	require.NotContains(t, string(m.inFlight[i].data), "body")
}

// A holder hears the node that moves a job, but its answers are lost. It never keeps the job under two ids.
func TestSilentHolderHearsOfAMoveWithItsCopy(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{2, 3} {
		for _, pause := range []int64{0, 300} {
			m := newMesh(t, nodes)
			n := m.nodes[0]
			n.add(m.spec("a", "body", nodes, nodes, 300))
			m.pass(5)
			m.cutLinks[[2]int{1, 0}] = true
			n.s.view.Linked = n.s.view.Linked.Without(n.numberOf(1))
			require.True(t, n.move("a", "b"))
			m.pass(pause)
			require.True(t, n.move("b", "c"))
			m.pass(300)
			require.Equal(t, map[string]int{"c": nodes}, m.where(), "%d ms between the moves", pause)
		}
	}
}
