package protocol_test

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

func watchAt(n *storetest.Node, id jobid.ID) (outcome wire.Outcome) {
	n.Apply(func(s *protocol.Shard) {
		ok := false
		outcome, ok = s.Watch(&id, &n.Fx)
		require.True(n.T, ok)
	})
	return outcome
}

// Each node hears how a job ends at another node, wherever the job was when the wait began. It hears that once.
func TestWatch(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		end  func(n *storetest.Node, id jobid.ID)
		want wire.Outcome
	}{
		"done": {func(n *storetest.Node, id jobid.ID) { require.True(t, n.Ack(id)) }, wire.Done},
		"buried": {func(n *storetest.Node, id jobid.ID) {
			n.Apply(func(s *protocol.Shard) {
				require.True(t, s.Bury(n.Mesh.Now, &id, protocol.Blame{Reason: []byte("why")}, &n.Fx))
			})
		}, wire.Died},
		"fastack": {func(n *storetest.Node, id jobid.ID) {
			n.Apply(func(s *protocol.Shard) { s.FastAck(n.Mesh.Now, &id, &n.Fx) })
		}, wire.Done},
		"purged": {func(n *storetest.Node, _ jobid.ID) { n.Apply(func(*protocol.Shard) { n.Purge("q", model.Purgeable) }) }, wire.Gone},
	} {
		for repl := 1; repl <= 3; repl++ {
			m := storetest.NewMesh(t, 4)
			id, _ := m.Nodes[0].Add(m.Spec("q", "b", repl, repl, 50))
			m.Pass(5)
			for _, n := range m.Nodes {
				require.Equal(t, wire.Lives, watchAt(n, id), name)
			}
			m.Pass(5)
			for _, n := range m.Nodes {
				require.Empty(t, n.Ended)
			}
			test.end(m.Nodes[0], id)
			m.Pass(20)
			for _, n := range m.Nodes {
				require.Len(t, n.Ended, 1, "%s, %d copies, node %d", name, repl, n.Num)
				e := n.Ended[0]
				require.Equal(t, []any{id, "q", test.want, true}, []any{e.ID, e.Queue, e.Outcome, e.Watched}, "%s, node %d", name, n.Num)
				require.Equal(t, test.want == wire.Died && n.Num == 0, e.Here)
				if test.want == wire.Died {
					require.Equal(t, "why", e.Reason)
				}
			}
		}
	}
}

// All nodes hear that a job was deleted, and not that it is done, however long the messages take.
func TestWatchDeletedJob(t *testing.T) {
	t.Parallel()
	for seed := range uint64(200) {
		m := storetest.NewMesh(t, 4)
		m.Rnd = rand.New(rand.NewPCG(seed, 1))
		m.ExtraDelay = map[[2]int]unit.Millis{}
		for from := range 4 {
			for to := range 4 {
				m.ExtraDelay[[2]int{from, to}] = unit.Millis(m.Rnd.Int64N(12))
			}
		}
		id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 50))
		m.Pass(50)
		for _, n := range m.Nodes {
			require.Equal(t, wire.Lives, watchAt(n, id))
		}
		m.Pass(50)
		n := m.Nodes[0]
		n.Apply(func(*protocol.Shard) { n.Purge("q", model.Purgeable) })
		m.Pass(100)
		for _, n := range m.Nodes {
			require.Len(t, n.Ended, 1)
			require.Equal(t, wire.Gone, n.Ended[0].Outcome, "seed %d", seed)
		}
	}
}

// The job moves to a node that did not have it, expires there, and nobody knows it any more.
func TestWatchUnknownJob(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	sp := m.Spec("q", "b", 1, 1, 5)
	sp.TTL = 20
	id, _ := m.Nodes[0].Add(sp)
	require.Equal(t, wire.Lives, watchAt(m.Nodes[1], id))
	m.Pass(5)
	m.Nodes[2].Fetch("q", 1) // it asks for jobs
	m.Run(25_000)
	require.Len(t, m.Nodes[1].Ended, 1)
	require.Equal(t, wire.Gone, m.Nodes[1].Ended[0].Outcome)
	require.Equal(t, wire.Lives, watchAt(m.Nodes[1], id))
	m.Pass(5)
	require.Len(t, m.Nodes[1].Ended, 2)
	require.Equal(t, wire.Gone, m.Nodes[1].Ended[1].Outcome)
	m.Fail(0, 2)
	require.Equal(t, wire.Lives, watchAt(m.Nodes[1], id), "one of them may come back with it")
	m.Lose(0, 2)
	m.Pass(protocol.WatchRenew)
	m.Nodes[1].Apply(func(s *protocol.Shard) { s.RenewWatches(m.Now, func(*jobid.ID) bool { return true }, &m.Nodes[1].Fx) })
	require.Len(t, m.Nodes[1].Ended, 3)
	require.Equal(t, wire.Gone, m.Nodes[1].Ended[2].Outcome)
	require.Equal(t, wire.Gone, watchAt(m.Nodes[1], id))
	m.Pass(100_000)
	for _, n := range m.Nodes {
		n.Apply(func(s *protocol.Shard) { s.RenewWatches(m.Now, func(*jobid.ID) bool { return false }, &n.Fx) })
		require.Zero(t, n.S.Sizes().Watches)
	}
}

// outcomesOf returns what each living node says about a job when a client begins to wait for it now. It is Lives if the
// node says nothing within a moment.
func outcomesOf(m *storetest.Mesh, id jobid.ID) (all []wire.Outcome) {
	for _, n := range m.Nodes {
		if !n.Alive {
			continue
		}
		n.Ended = nil
		outcome := watchAt(n, id)
		m.Pass(10)
		if len(n.Ended) > 0 {
			outcome = n.Ended[0].Outcome
		}
		all = append(all, outcome)
	}
	return all
}

// A holder is down when a job ends, so the others keep the end for it. They say done only if the job was acknowledged:
// at any node, after a restart, and to the holder when it returns.
func TestOnlyAcknowledgedJobsAreDone(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		end  func(n *storetest.Node, id jobid.ID)
		want wire.Outcome
	}{
		"ACKJOB": {func(n *storetest.Node, id jobid.ID) { require.True(t, n.Ack(id)) }, wire.Done},
		"ACKJOB FAILED": {func(n *storetest.Node, id jobid.ID) {
			n.Apply(func(s *protocol.Shard) {
				_, _ = s.AckFailed(n.Mesh.Now, &id, 0, protocol.Blame{Reason: []byte("why")}, &n.Fx)
			})
		}, wire.Died},
		"QPURGE": {func(n *storetest.Node, _ jobid.ID) { n.Apply(func(*protocol.Shard) { n.Purge("q", model.Purgeable) }) }, wire.Gone},
		"LREM": {func(n *storetest.Node, _ jobid.ID) {
			n.Apply(func(s *protocol.Shard) {
				protocol.PurgeJob(s, n.Mesh.Now, s.Queues.ToBeMoved(0, &model.Move{From: []byte("q")}, &n.Fx), s.Queues.Named("q"), model.Purgeable, &n.Fx)
			})
		}, wire.Gone},
		"LMOVE":       {func(n *storetest.Node, _ jobid.ID) { require.True(t, n.Move("q", "b")) }, wire.Gone},
		"LMOVE twice": {func(n *storetest.Node, _ jobid.ID) { require.True(t, n.Move("q", "b") && n.Move("b", "c")) }, wire.Gone},
	} {
		for _, then := range []string{"nothing", "restart", "stop"} {
			t.Run(name+", then "+then, func(t *testing.T) {
				m := storetest.NewMesh(t, 3)
				a := m.Nodes[0]
				away := m.Nodes[1]
				m.Fail(2)
				id, _ := a.Add(m.Spec("q", "b", 2, 2, 50))
				m.Pass(5)
				m.Connect(2)
				require.Equal(t, wire.Lives, watchAt(away, id))
				m.Pass(5)
				m.Fail(1)
				test.end(a, id)
				m.Pass(5)
				if then == "restart" {
					storetest.RestartFromLog(a, model.Trust{Complete: true}, storetest.LogSnapshot(a)...)
				}
				require.Equal(t, []wire.Outcome{test.want, test.want}, outcomesOf(m, id))
				if then == "stop" {
					a.Retire(true)
				}
				m.Connect(1)
				m.Pass(5000)
				require.Len(t, away.Ended, 1)
				require.Equal(t, test.want, away.Ended[0].Outcome)
			})
		}
	}
}

// A job ends before its producer has an answer. No node that has got a copy says that it is done.
func TestWithdrawnJobsAreNotDone(t *testing.T) {
	t.Parallel()
	for name, withdraw := range withdrawals {
		t.Run(name, func(t *testing.T) {
			m := storetest.NewMesh(t, 3)
			a := m.Nodes[0]
			b := m.Nodes[1]
			m.Partition([]int{0, 1}, []int{2})
			sp := m.Spec("q", "b", 3, 3, 50)
			id, _ := a.Add(sp)
			m.Pass(5)
			require.Equal(t, wire.Lives, watchAt(b, id))
			m.Pass(5)
			a.Apply(func(s *protocol.Shard) { withdraw(s, m.Now, &id, &a.Fx) })
			m.Pass(10)
			require.Len(t, b.Ended, 1)
			require.Equal(t, wire.Gone, b.Ended[0].Outcome)
		})
	}
}

// A client that waits hears of a job that is evicted or flushed.
func TestWatchOfRemovedJob(t *testing.T) {
	t.Parallel()
	for name, remove := range map[string]func(s *protocol.Shard, fx *model.Effects){
		"evicted": func(s *protocol.Shard, fx *model.Effects) { s.Evict(storetest.T0, 1, fx) },
		"flushed": func(s *protocol.Shard, fx *model.Effects) { s.Flush(storetest.T0, 0, 65535, fx) },
	} {
		m := storetest.NewMesh(t, 2)
		a := m.Nodes[0]
		id, _ := a.Add(m.Spec("q", "b", 1, 1, 0))
		a.Fetch("q", 1)
		require.Equal(t, []wire.Outcome{wire.Lives, wire.Lives}, outcomesOf(m, id))
		a.Apply(func(s *protocol.Shard) { remove(s, &a.Fx) })
		m.Pass(5)
		for _, n := range m.Nodes {
			require.Len(t, n.Ended, 1, name)
			require.Equal(t, wire.Gone, n.Ended[0].Outcome, name)
		}
	}
}

// A node without space for watches refuses those of unknown jobs, but still reports the end of its own jobs.
func TestWatchAtAFullNode(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	a := m.Nodes[0]
	b := m.Nodes[1]
	id, _ := a.Add(m.Spec("q", "b", 1, 1, 50))
	a.S.Table.SetPressure(model.MemoryExceeded)
	for ok := true; ok; {
		unknown := a.NewID("q", false)
		_, ok = a.S.Watch(&unknown, &model.Effects{})
		require.Less(t, a.S.Table.Usage().Other, int64(2*table.PartReserve))
	}
	require.Equal(t, wire.Lives, watchAt(b, id))
	m.Pass(5)
	require.True(t, a.Ack(id))
	m.Pass(5)
	require.Len(t, b.Ended, 1)
	require.Equal(t, wire.Done, b.Ended[0].Outcome)
}

// A job moves from node to node while they are asked whether they know it. It is not gone.
func TestWatchOfAMovingJob(t *testing.T) {
	t.Parallel()
	for seed := range 300 {
		m := storetest.NewMesh(t, 3)
		m.Rnd = rand.New(rand.NewPCG(uint64(seed), 3))
		m.ExtraDelay = map[[2]int]unit.Millis{}
		id, _ := m.Nodes[1].Add(m.Spec("q", "b", 1, 1, 0))
		for from := range 3 {
			for to := range 3 {
				m.ExtraDelay[[2]int{from, to}] = unit.Millis(m.Rnd.Int64N(30))
			}
		}
		require.Empty(t, m.Nodes[2].Fetch("q", 1)) // now it asks for the job
		m.Pass(unit.Millis(m.Rnd.Int64N(60)))
		n := m.Nodes[seed%3]
		n.Apply(func(s *protocol.Shard) { s.Watch(&id, &n.Fx) })
		m.Pass(300)
		require.Empty(t, n.Ended, "seed %d", seed)
	}
}

// The giver of an at-most-once job has missed the confirmation, and the TTL ends there first. The receiver keeps the job as a dead one.
func TestWatchOfAJobThatExpiresAtItsGiver(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	for _, n := range m.Nodes {
		n.SetRules(&model.Rules{KeepsExpired: true})
	}
	spec := m.Spec("q", "b", 1, 1, 0)
	spec.TTL = 9
	id, _ := m.Nodes[0].Add(spec)
	m.ExtraDelay = map[[2]int]unit.Millis{{0, 1}: 50}
	m.CutLinks[[2]int{1, 0}] = true
	m.MoveJob("q", 0, 1)
	m.Pass(100)
	clear(m.ExtraDelay)
	clear(m.CutLinks)
	watchAt(m.Nodes[1], id)
	m.Pass(10_000)
	require.Len(t, m.Nodes[1].Ended, 1)
	require.Equal(t, wire.Died, m.Nodes[1].Ended[0].Outcome)
}

// A second client finds out at once that a job is gone, because all other nodes are lost by then. The first one hears it too.
func TestSecondWatchEndsTheFirst(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	a := m.Nodes[0]
	id, _ := m.Nodes[1].Add(m.Spec("q", "b", 1, 1, 50))
	require.Equal(t, wire.Lives, watchAt(a, id))
	m.Pass(10)
	m.Lose(1)
	require.Equal(t, wire.Gone, watchAt(a, id))
	require.Equal(t, []model.Ended{{ID: id, Outcome: wire.Gone, Watched: true}}, a.Ended)
}
