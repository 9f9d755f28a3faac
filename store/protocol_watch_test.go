package store

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/wire"
)

func (n *meshNode) watch(id jobid.ID) (outcome wire.Outcome) {
	n.apply(func(s *Shard) {
		ok := false
		outcome, ok = s.Watch(&id, &n.fx)
		require.True(n.t, ok)
	})
	return outcome
}

// Each node hears how a job ends at another node, wherever the job was when the wait began. It hears that once.
func TestWatch(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		end  func(n *meshNode, id jobid.ID)
		want wire.Outcome
	}{
		"done": {func(n *meshNode, id jobid.ID) { require.True(t, n.ack(id)) }, wire.Done},
		"buried": {func(n *meshNode, id jobid.ID) {
			n.apply(func(s *Shard) { require.True(t, s.Bury(n.mesh.now, &id, Blame{Reason: []byte("why")}, &n.fx)) })
		}, wire.Died},
		"fastack": {func(n *meshNode, id jobid.ID) { n.apply(func(s *Shard) { s.FastAck(n.mesh.now, &id, &n.fx) }) }, wire.Done},
		"purged":  {func(n *meshNode, _ jobid.ID) { n.apply(func(*Shard) { n.purge("q", Purgeable) }) }, wire.Gone},
	} {
		for repl := 1; repl <= 3; repl++ {
			m := newMesh(t, 4)
			id, _ := m.nodes[0].add(m.spec("q", "b", repl, repl, 50))
			m.pass(5)
			for _, n := range m.nodes {
				require.Equal(t, wire.Lives, n.watch(id), name)
			}
			m.pass(5)
			for _, n := range m.nodes {
				require.Empty(t, n.ended)
			}
			test.end(m.nodes[0], id)
			m.pass(20)
			for _, n := range m.nodes {
				require.Len(t, n.ended, 1, "%s, %d copies, node %d", name, repl, n.num)
				e := n.ended[0]
				require.Equal(t, []any{id, "q", test.want, true}, []any{e.ID, e.Queue, e.Outcome, e.Watched}, "%s, node %d", name, n.num)
				require.Equal(t, test.want == wire.Died && n.num == 0, e.Here)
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
		m := newMesh(t, 4)
		m.rnd, m.extraDelay = rand.New(rand.NewPCG(seed, 1)), map[[2]int]int64{}
		for from := range 4 {
			for to := range 4 {
				m.extraDelay[[2]int{from, to}] = m.rnd.Int64N(12)
			}
		}
		id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 50))
		m.pass(50)
		for _, n := range m.nodes {
			require.Equal(t, wire.Lives, n.watch(id))
		}
		m.pass(50)
		n := m.nodes[0]
		n.apply(func(*Shard) { n.purge("q", Purgeable) })
		m.pass(100)
		for _, n := range m.nodes {
			require.Len(t, n.ended, 1)
			require.Equal(t, wire.Gone, n.ended[0].Outcome, "seed %d", seed)
		}
	}
}

// The job moves to a node that did not have it, expires there, and nobody knows it any more.
func TestWatchUnknownJob(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	sp := m.spec("q", "b", 1, 1, 5)
	sp.TTL = 20
	id, _ := m.nodes[0].add(sp)
	require.Equal(t, wire.Lives, m.nodes[1].watch(id))
	m.pass(5)
	m.nodes[2].fetch("q", 1) // it asks for jobs
	m.run(25_000)
	require.Len(t, m.nodes[1].ended, 1)
	require.Equal(t, wire.Gone, m.nodes[1].ended[0].Outcome)
	require.Equal(t, wire.Lives, m.nodes[1].watch(id))
	m.pass(5)
	require.Len(t, m.nodes[1].ended, 2)
	require.Equal(t, wire.Gone, m.nodes[1].ended[1].Outcome)
	m.fail(0, 2)
	require.Equal(t, wire.Lives, m.nodes[1].watch(id), "one of them may come back with it")
	m.lose(0, 2)
	m.pass(watchRenew)
	m.nodes[1].apply(func(s *Shard) { s.RenewWatches(m.now, func(*jobid.ID) bool { return true }, &m.nodes[1].fx) })
	require.Len(t, m.nodes[1].ended, 3)
	require.Equal(t, wire.Gone, m.nodes[1].ended[2].Outcome)
	require.Equal(t, wire.Gone, m.nodes[1].watch(id))
	m.pass(100_000)
	for _, n := range m.nodes {
		n.apply(func(s *Shard) { s.RenewWatches(m.now, func(*jobid.ID) bool { return false }, &n.fx) })
		require.Zero(t, n.s.watches.Len())
	}
}

// outcomes returns what each living node says about a job when a client begins to wait for it now. It is Lives if the
// node says nothing within a moment.
func (m *mesh) outcomes(id jobid.ID) (all []wire.Outcome) {
	for _, n := range m.nodes {
		if !n.alive {
			continue
		}
		n.ended = nil
		outcome := n.watch(id)
		if m.pass(10); len(n.ended) > 0 {
			outcome = n.ended[0].Outcome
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
		end  func(n *meshNode, id jobid.ID)
		want wire.Outcome
	}{
		"ACKJOB": {func(n *meshNode, id jobid.ID) { require.True(t, n.ack(id)) }, wire.Done},
		"ACKJOB FAILED": {func(n *meshNode, id jobid.ID) {
			n.apply(func(s *Shard) { _, _ = s.AckFailed(n.mesh.now, &id, 0, Blame{Reason: []byte("why")}, &n.fx) })
		}, wire.Died},
		"QPURGE": {func(n *meshNode, _ jobid.ID) { n.apply(func(*Shard) { n.purge("q", Purgeable) }) }, wire.Gone},
		"LREM": {func(n *meshNode, _ jobid.ID) {
			n.apply(func(s *Shard) {
				s.purgeJob(n.mesh.now, s.toBeMoved(0, &Move{From: []byte("q")}, &n.fx), s.names["q"], Purgeable, &n.fx)
			})
		}, wire.Gone},
		"LMOVE":       {func(n *meshNode, _ jobid.ID) { require.True(t, n.move("q", "b")) }, wire.Gone},
		"LMOVE twice": {func(n *meshNode, _ jobid.ID) { require.True(t, n.move("q", "b") && n.move("b", "c")) }, wire.Gone},
	} {
		for _, then := range []string{"nothing", "restart", "stop"} {
			t.Run(name+", then "+then, func(t *testing.T) {
				m := newMesh(t, 3)
				a, away := m.nodes[0], m.nodes[1]
				m.fail(2)
				id, _ := a.add(m.spec("q", "b", 2, 2, 50))
				m.pass(5)
				m.connect(2)
				require.Equal(t, wire.Lives, away.watch(id))
				m.pass(5)
				m.fail(1)
				test.end(a, id)
				m.pass(5)
				if then == "restart" {
					restartFromLog(a, Trust{Complete: true}, logSnapshot(a)...)
				}
				require.Equal(t, []wire.Outcome{test.want, test.want}, m.outcomes(id))
				if then == "stop" {
					a.retire(true)
				}
				m.connect(1)
				m.pass(5000)
				require.Len(t, away.ended, 1)
				require.Equal(t, test.want, away.ended[0].Outcome)
			})
		}
	}
}

// A job ends before its producer has an answer. No node that has got a copy says that it is done.
func TestWithdrawnJobsAreNotDone(t *testing.T) {
	t.Parallel()
	for name, withdraw := range map[string]func(s *Shard, now int64, id *jobid.ID, fx *Effects){
		"timeout":  func(s *Shard, now int64, id *jobid.ID, fx *Effects) { s.GiveUp(now, id, fx) },
		"DELJOB":   func(s *Shard, now int64, id *jobid.ID, fx *Effects) { s.Delete(now, id, fx) },
		"FLUSHALL": func(s *Shard, now int64, _ *jobid.ID, fx *Effects) { s.Flush(now, 0, 65535, fx) },
		"refused": func(s *Shard, now int64, id *jobid.ID, fx *Effects) {
			require.NoError(t, s.Receive(now, 2, wire.Wrap(&wire.Dropped{ID: *id}), fx))
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMesh(t, 3)
			a, b := m.nodes[0], m.nodes[1]
			m.partition([]int{0, 1}, []int{2})
			sp := m.spec("q", "b", 3, 3, 50)
			id, _ := a.add(sp)
			a.apply(func(s *Shard) { s.setKey(&id, unique.Name{Queue: "q", Text: "key"}, m.now, m.now+60_000, &a.fx) })
			m.pass(5)
			require.Equal(t, wire.Lives, b.watch(id))
			m.pass(5)
			a.apply(func(s *Shard) { withdraw(s, m.now, &id, &a.fx) })
			m.pass(10)
			require.Len(t, b.ended, 1)
			require.Equal(t, wire.Gone, b.ended[0].Outcome)
			require.Zero(t, a.s.keys.Len(), "the producer may add the job again")
		})
	}
}

// A client that waits hears of a job that is evicted or flushed.
func TestWatchOfRemovedJob(t *testing.T) {
	t.Parallel()
	for name, remove := range map[string]func(s *Shard, fx *Effects){
		"evicted": func(s *Shard, fx *Effects) { s.Evict(t0, 1, fx) },
		"flushed": func(s *Shard, fx *Effects) { s.Flush(t0, 0, 65535, fx) },
	} {
		m := newMesh(t, 2)
		a := m.nodes[0]
		id, _ := a.add(m.spec("q", "b", 1, 1, 0))
		a.fetch("q", 1)
		require.Equal(t, []wire.Outcome{wire.Lives, wire.Lives}, m.outcomes(id))
		a.apply(func(s *Shard) { remove(s, &a.fx) })
		m.pass(5)
		for _, n := range m.nodes {
			require.Len(t, n.ended, 1, name)
			require.Equal(t, wire.Gone, n.ended[0].Outcome, name)
		}
	}
}

// A node without space for watches refuses those of unknown jobs, but still reports the end of its own jobs.
func TestWatchAtAFullNode(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	a, b := m.nodes[0], m.nodes[1]
	id, _ := a.add(m.spec("q", "b", 1, 1, 50))
	a.s.SetPressure(MemoryExceeded)
	for ok := true; ok; {
		unknown := a.newID("q", false)
		_, ok = a.s.Watch(&unknown, &Effects{})
		require.Less(t, a.s.Usage().Other, int64(2*partReserve))
	}
	require.Equal(t, wire.Lives, b.watch(id))
	m.pass(5)
	require.True(t, a.ack(id))
	m.pass(5)
	require.Len(t, b.ended, 1)
	require.Equal(t, wire.Done, b.ended[0].Outcome)
}

// A job moves from node to node while they are asked whether they know it. It is not gone.
func TestWatchOfAMovingJob(t *testing.T) {
	t.Parallel()
	for seed := range 300 {
		m := newMesh(t, 3)
		m.rnd, m.extraDelay = rand.New(rand.NewPCG(uint64(seed), 3)), map[[2]int]int64{}
		id, _ := m.nodes[1].add(m.spec("q", "b", 1, 1, 0))
		for from := range 3 {
			for to := range 3 {
				m.extraDelay[[2]int{from, to}] = m.rnd.Int64N(30)
			}
		}
		require.Empty(t, m.nodes[2].fetch("q", 1)) // now it asks for the job
		m.pass(m.rnd.Int64N(60))
		n := m.nodes[seed%3]
		n.apply(func(s *Shard) { s.Watch(&id, &n.fx) })
		m.pass(300)
		require.Empty(t, n.ended, "seed %d", seed)
	}
}

// A second client finds out at once that a job is gone, because all other nodes are lost by then. The first one hears it too.
func TestSecondWatchEndsTheFirst(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	a := m.nodes[0]
	id, _ := m.nodes[1].add(m.spec("q", "b", 1, 1, 50))
	require.Equal(t, wire.Lives, a.watch(id))
	m.pass(10)
	m.lose(1)
	require.Equal(t, wire.Gone, a.watch(id))
	require.Equal(t, []Ended{{ID: id, Outcome: wire.Gone, Watched: true}}, a.ended)
}
