package protocol_test

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unique"
)

// While a queue has a job, its key is taken there, and only there. With FOR it stays taken until the time is over.
func TestUniqueJob(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	add := func(queue, key string, stays uint32) (jobid.ID, bool) {
		sp := r.Spec(queue, "x")
		sp.Unique, sp.For = []byte(key), stays
		_, err := r.S.Add(r.Now, sp, &r.Fx)
		r.Check()
		var taken *protocol.Taken
		if errors.As(err, &taken) {
			return taken.ID, false
		}
		require.NoError(t, err)
		return sp.ID, true
	}
	refused := func(want jobid.ID, queue, key string) {
		t.Helper()
		id, added := add(queue, key, 0)
		require.False(t, added)
		require.Equal(t, want, id)
	}
	first, added := add("q", "a", 0)
	require.True(t, added)
	refused(first, "q", "a")
	for _, other := range [][2]string{{"q", "b"}, {"r", "a"}, {"", "qa"}} {
		_, added := add(other[0], other[1], 0)
		require.True(t, added)
	}
	require.Len(t, r.Fetch("q", 1), 1)
	refused(first, "q", "a")
	require.True(t, r.S.Bury(r.Now, &first, protocol.Blame{}, &r.Fx))
	refused(first, "q", "a")
	require.True(t, r.S.Ack(r.Now, &first, &r.Fx))
	second, added := add("q", "a", 60)
	require.True(t, added)
	require.True(t, r.S.Ack(r.Now, &second, &r.Fx))
	refused(second, "q", "a")
	r.Pass(59)
	refused(second, "q", "a")
	r.Pass(1)
	third, added := add("q", "a", 60)
	require.True(t, added)
	require.True(t, r.S.Delete(r.Now, &third, &r.Fx))
	_, added = add("q", "a", 60)
	require.True(t, added)
	require.Equal(t, 2, r.Purge("q", model.Purgeable))
	_, added = add("q", "a", 60)
	require.True(t, added)
	r.S.Flush(r.Now, 0, 1<<16-1, &r.Fx)
	_, added = add("q", "a", 60)
	require.True(t, added)
}

// All nodes know the key of a job that one of them holds.
func TestUniqueInCluster(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 4)
	answer := m.Nodes[0].AddUnique(m.Unique("a", 1, 60))
	m.Pass(3)
	id := answer()
	for _, n := range m.Nodes {
		answer := n.AddUnique(m.Unique("a", 2, 0))
		m.Pass(3)
		require.Equal(t, id, answer(), "after one round trip")
	}
	require.Equal(t, 1, m.JobCount())
	m.Nodes[0].Ack(id)
	answer = m.Nodes[2].AddUnique(m.Unique("a", 2, 0))
	m.Pass(10)
	require.Equal(t, id, answer(), "it stays taken for a minute")
	m.Pass(60_000)
	answer = m.Nodes[2].AddUnique(m.Unique("a", 2, 0))
	m.Pass(10)
	require.NotEqual(t, id, answer())
	require.Equal(t, 2, m.JobCount())
}

// A job is acknowledged at a holder or at another node, or deleted. After that, its key is free at whatever node, however
// long the messages take, and also if another producer asked that node for the key before.
func TestUniqueAfterAnEndElsewhere(t *testing.T) {
	t.Parallel()
	for seed := 0; seed < 2400; seed += storetest.Stride {
		m := storetest.NewMesh(t, 4)
		m.Rnd, m.ExtraDelay = rand.New(rand.NewPCG(uint64(seed), 1)), map[[2]int]int64{}
		purge := seed%2 == 0
		seconds := uint32(0)
		if purge {
			seconds = 60
		}
		answer := m.Nodes[0].AddUnique(m.Unique("a", 1+seed%3, seconds))
		m.Pass(20)
		id := answer()
		for from := range 4 {
			for to := range 4 {
				m.ExtraDelay[[2]int{from, to}] = m.Rnd.Int64N(12)
			}
		}
		if seed%1200 >= 600 {
			m.Nodes[seed/2%4].AddUnique(m.Unique("a", 1, 0))
			m.Pass(m.Rnd.Int64N(60))
		}
		if purge {
			n := m.Nodes[0]
			n.Apply(func(*protocol.Shard) { n.Purge("q", model.Purgeable) })
		} else {
			m.Nodes[[]int{3, 0}[seed/1200]].Ack(id)
		}
		m.Pass(m.Rnd.Int64N(30))
		answer = m.Nodes[seed/2%4].AddUnique(m.Unique("a", 1, 0))
		m.Pass(1000)
		require.NotEqual(t, id, answer(), "seed %d", seed)
	}
}

// Producers add the same job at all nodes at once. One of the nodes is leaving.
func TestUniqueAtTheSameTime(t *testing.T) {
	t.Parallel()
	for repl := 1; repl <= 3; repl++ {
		m := storetest.NewMesh(t, 4)
		m.Nodes[repl].S.View().Leaving = true
		m.UpdateViews()
		m.ExtraDelay = map[[2]int]int64{}
		for from := range 4 {
			for to := range 4 {
				m.ExtraDelay[[2]int{from, to}] = m.Rnd.Int64N(5)
			}
		}
		var answers []func() jobid.ID
		for range 5 {
			for _, n := range m.Nodes {
				answers = append(answers, n.AddUnique(m.Unique("a", repl, 0)))
			}
			m.Pass(2)
		}
		m.Pass(1000)
		for _, answer := range answers {
			require.Equal(t, answers[0](), answer())
		}
		require.Equal(t, repl, m.JobCount())
	}
}

// A producer gives up. Its key is free at once, and so is that of a job that could not get its copies.
func TestUniqueGivenUp(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	m.ExtraDelay = map[[2]int]int64{{1, 0}: 50}
	sp := m.Unique("a", 1, 60)
	m.Nodes[0].AddUnique(sp)
	_, silent, ok := m.Nodes[0].S.GiveUp(m.Now, &sp.ID, &m.Nodes[0].Fx)
	require.True(t, ok)
	require.Equal(t, 2, silent.Len())
	m.Pass(100)
	require.Zero(t, m.JobCount())
	sp = m.Unique("a", 3, 60)
	m.Nodes[0].AddUnique(sp)
	m.Pass(53)
	require.Equal(t, "wait-repl", m.States(sp.ID)[0], "%v", m.States(sp.ID))
	m.Nodes[0].Apply(func(s *protocol.Shard) { _, _, ok = s.GiveUp(m.Now, &sp.ID, &m.Nodes[0].Fx) })
	require.True(t, ok)
	m.Pass(200)
	answer := m.Nodes[1].AddUnique(m.Unique("a", 1, 0))
	m.Pass(200)
	require.NotEqual(t, sp.ID, answer())
}

// A node asks about a key while the job that has it goes from one node to another.
func TestKeyOfAMovingJob(t *testing.T) {
	t.Parallel()
	for seed := range 300 {
		m := storetest.NewMesh(t, 3)
		m.Rnd, m.ExtraDelay = rand.New(rand.NewPCG(uint64(seed), 3)), map[[2]int]int64{}
		sp := m.Unique("a", 1, 0)
		sp.ID, sp.Retry = m.Nodes[1].NewID("q", true), 0
		answer := m.Nodes[1].AddUnique(sp)
		m.Pass(20)
		id := answer()
		for from := range 3 {
			for to := range 3 {
				m.ExtraDelay[[2]int{from, to}] = m.Rnd.Int64N(30)
			}
		}
		require.Empty(t, m.Nodes[2].Fetch("q", 1)) // now it asks for the job
		m.Pass(m.Rnd.Int64N(100))
		answer = m.Nodes[0].AddUnique(m.Unique("a", 1, 0))
		m.Pass(2000)
		require.Equal(t, id, answer(), "seed %d", seed)
	}
}

// A claim reaches the receiver of an at-most-once job too early, and its giver too late. Whatever else happens to the giver
// meanwhile, the key does not seem free.
func TestKeyOfAJobThatHasJustLeft(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		stays     uint32
		after     int64 // milliseconds from the request for the job
		meanwhile func(m *storetest.Mesh, giver *storetest.Node)
	}{
		"its FOR is over": {1, 0, func(*storetest.Mesh, *storetest.Node) {}},
		"it refuses the job": {0, 5, func(m *storetest.Mesh, giver *storetest.Node) {
			m.Nodes[2].Apply(func(s *protocol.Shard) { protocol.HandOverFirst(s, m.Now, s.Lookup([]byte("q")), 2, &m.Nodes[2].Fx) })
		}},
		"it leaves": {0, 1, func(m *storetest.Mesh, giver *storetest.Node) {
			giver.Apply(func(s *protocol.Shard) { s.Drain(m.Now, 0, 10, &giver.Fx) })
		}},
		"it evicts": {0, 1, func(m *storetest.Mesh, giver *storetest.Node) {
			giver.Apply(func(s *protocol.Shard) { s.Evict(m.Now, 10, &giver.Fx) })
		}},
	} {
		m := storetest.NewMesh(t, 3)
		giver, sp := m.Nodes[1], m.Unique("a", 1, test.stays)
		sp.ID, sp.Retry = giver.NewID("q", true), 0
		giver.AddUnique(sp)
		m.Pass(2000)
		m.ExtraDelay = map[[2]int]int64{{0, 1}: 100}
		answer := m.Nodes[0].AddUnique(m.Unique("a", 1, 0))
		m.Pass(10)
		require.Empty(t, m.Nodes[2].Fetch("q", 1))
		m.Pass(test.after)
		test.meanwhile(m, giver)
		m.Pass(3000)
		assert.Equal(t, sp.ID, answer(), name)
	}
}

// An at-most-once job is done at another node before the node that gave it away has the receipt.
func TestKeyOfAJobThatIsDoneBeforeItsReceipt(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	sp := m.Unique("a", 1, 0)
	sp.ID, sp.Retry = m.Nodes[1].NewID("q", true), 0
	m.Nodes[1].AddUnique(sp)
	m.Pass(20)
	require.Empty(t, m.Nodes[2].Fetch("q", 1))
	m.ExtraDelay = map[[2]int]int64{{2, 1}: 200}
	m.Pass(10)
	require.Len(t, m.Nodes[2].Fetch("q", 1), 1)
	require.True(t, m.Nodes[2].Ack(sp.ID))

	next := m.Unique("a", 1, 0)
	answer := m.Nodes[0].AddUnique(next)
	m.Pass(2000)
	require.Equal(t, next.ID, answer())
}

// A job is done while one of its holders is down. That node gets a new job with the key before it has links again. It waits
// for them, but not for ever.
func TestUniqueRightAfterAStart(t *testing.T) {
	t.Parallel()
	for _, linked := range []bool{true, false} {
		m := storetest.NewMesh(t, 2)
		answer := m.Nodes[1].AddUnique(m.Unique("a", 2, 0))
		m.Pass(20)
		old, n := answer(), m.Nodes[0]
		records := storetest.LogSnapshot(n)
		m.Fail(0)
		require.True(t, m.Nodes[1].Ack(old))
		m.Pass(20)
		m.Partition([]int{0}, []int{1})
		n.Alive = true
		storetest.RestartFromLog(n, protocol.Trust{Complete: true}, records...)
		n.S.SetView(&model.View{Known: n.S.View().Known})
		answer = n.AddUnique(m.Unique("a", 1, 0))
		m.Pass(20)
		if linked {
			m.Heal()
			m.Connect(0)
		}
		m.Pass(table.KeyStartWait + protocol.ClaimAgain)
		require.Equal(t, linked, answer() != old)
	}
}

// Keys are in the AOF, with those of jobs that are done.
func TestUniqueInLog(t *testing.T) {
	t.Parallel()
	l := storetest.NewLoggedShard(t, 1)
	l.S.SetView(&model.View{})
	add := func(key string, stays uint32) (jobid.ID, error) {
		sp := l.Spec("q", "x")
		sp.Unique, sp.For = []byte(key), stays
		_, err := l.S.Add(l.Now, sp, &l.Fx)
		l.SaveRecords()
		return sp.ID, err
	}
	alive, err := add("alive", 0)
	require.NoError(t, err)
	done, err := add("done", 60)
	require.NoError(t, err)
	free, err := add("free", 60)
	require.NoError(t, err)
	require.True(t, l.S.Ack(l.Now, &done, &l.Fx))
	require.True(t, l.S.Delete(l.Now, &free, &l.Fx))
	l.SaveRecords()
	for range 3 {
		l.Shard, _ = l.Restart(protocol.Trust{Complete: true})
		l.S.SetView(&model.View{})
		_, err = add("alive", 0)
		require.Equal(t, &protocol.Taken{ID: alive}, err)
		_, err = add("done", 0)
		require.Equal(t, &protocol.Taken{ID: done}, err)
		l.Rewrite()
	}
	_, err = add("free", 0)
	require.NoError(t, err)
}

// During a partition both sides add a job with the same key. Both run, and the key is taken until both are done.
func TestUniqueAfterPartition(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 4)
	m.Partition([]int{0, 1}, []int{2, 3})
	for i, n := range m.Nodes {
		v := *n.S.View()
		other, _ := n.S.Limits().Nodes.Number(m.Nodes[i^1].ID)
		v.Ready, v.Reachable = nodeset.Of(other), nodeset.Of(other)
		n.S.SetView(&v)
	}
	left, right := m.Nodes[0].AddUnique(m.Unique("a", 2, 0)), m.Nodes[2].AddUnique(m.Unique("a", 2, 0))
	m.Pass(10)
	ids := []jobid.ID{left(), right()}
	require.NotEqual(t, ids[0], ids[1])
	m.Heal()
	m.Connect(0, 1, 2, 3)
	m.Run(20_000)
	for side, id := range ids {
		answer := m.Nodes[3].AddUnique(m.Unique("a", 1, 0))
		m.Pass(1000)
		require.Contains(t, ids[side:], answer())
		require.Equal(t, 2, m.CopiesOf(id))
		require.Len(t, m.Nodes[2*side].Fetch("q", 1), 1)
		require.True(t, m.Nodes[2*side].Ack(id))
		m.Pass(10)
	}
	answer := m.Nodes[3].AddUnique(m.Unique("a", 1, 0))
	m.Pass(1000)
	require.NotContains(t, ids, answer())
}

// addTwoWithOneKey adds a job at the first of two nodes, and then one with the same key and a copy at both.
func addTwoWithOneKey(m *storetest.Mesh, stays uint32) (first, second *model.Spec) {
	a, b := m.Nodes[0], m.Nodes[1]
	first, second = m.Unique("a", 1, stays), m.Unique("a", 2, stays)
	a.AddUnique(first)
	m.Pass(10)
	b.S.View().Ready = nodeset.Set{} // so it does not ask about the key
	b.AddUnique(second)
	m.UpdateViews()
	m.Pass(100)
	require.Equal(a.T, 2, m.CopiesOf(second.ID))
	return first, second
}

// A node has two jobs with one key, and has not heard yet that one of them is done. The other one keeps the key.
func TestKeyOfTwoJobsAtOneNode(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	b := m.Nodes[1]
	stays, done := addTwoWithOneKey(m, 0)

	m.Partition([]int{0}, []int{1})
	require.True(t, b.Ack(done.ID))
	m.Heal()
	answer := b.AddUnique(m.Unique("a", 1, 0))
	m.Pass(3000)
	require.Equal(t, stays.ID, answer())
}

// One of two jobs with a key is acknowledged at a node without a copy, and the key is claimed there before the holder knows.
func TestAckOfOneJobLeavesTheKeyToTheOther(t *testing.T) {
	t.Parallel()
	for done := range 2 {
		m := storetest.NewMesh(t, 2)
		holder, stranger := m.Nodes[0], m.Nodes[1]
		jobs := []*model.Spec{m.Unique("a", 1, 0), m.Unique("a", 1, 0)}
		for _, sp := range jobs {
			holder.Apply(func(s *protocol.Shard) {
				_, err := protocol.AddClaimed(s, m.Now, sp, unique.Name{Queue: "q", Text: "a"}, &holder.Fx)
				require.NoError(t, err)
			})
		}
		m.Pass(10)
		m.Partition([]int{0}, []int{1})
		stranger.Ack(jobs[done].ID)
		m.Heal()
		answer := stranger.AddUnique(m.Unique("a", 1, 0))
		m.Pass(3000)
		require.Equal(t, jobs[1-done].ID, answer(), "job %d is done", done)
	}
}

// A consumer acknowledges a job at a node without a copy, and the key is claimed before a holder has checked its token.
func TestKeyAfterAnAckWithAnUncheckedToken(t *testing.T) {
	t.Parallel()
	for _, outdated := range []bool{true, false} {
		for claimant := 1; claimant <= 2; claimant++ {
			m := storetest.NewMesh(t, 3)
			a, b := m.Nodes[0], m.Nodes[1]
			first, next := m.Unique("a", 1, 0), m.Unique("a", 1, 0)
			a.AddUnique(first)
			m.Pass(10)
			token := a.Take("q")
			want := next
			if outdated {
				token, want = token-1, first
			}
			m.Partition([]int{0}, []int{1})
			b.AckDelivery(first.ID, token)
			m.Heal()
			answer := m.Nodes[claimant].AddUnique(next)
			m.Pass(3000)
			require.Equal(t, want.ID, answer(), "outdated %t, claimed at node %d", outdated, claimant)
		}
	}
}

// A node has missed that a job was deleted, and still keeps its key. That does not hide the next job with the key.
func TestOutdatedKeyHidesNoOther(t *testing.T) {
	t.Parallel()
	for stale := range 3 {
		for _, knowsBoth := range []bool{false, true} {
			m := storetest.NewMesh(t, 4)
			asker, outdated, holder := m.Nodes[3], m.Nodes[stale], m.Nodes[(stale+1)%3]
			deleted := holder.AddUnique(m.Unique("a", 4, 60))
			m.Pass(10)
			old := deleted()
			m.Partition([]int{stale}, []int{(stale + 1) % 3, (stale + 2) % 3, 3})
			holder.Apply(func(s *protocol.Shard) { require.True(t, s.Discard(m.Now, &old, &holder.Fx)) })
			m.Pass(10)
			sp := m.Unique("a", 1, 60)
			for _, n := range m.Nodes[:3] {
				if n == outdated && knowsBoth || n == holder && !knowsBoth {
					n.Apply(func(s *protocol.Shard) {
						_, err := protocol.AddClaimed(s, m.Now, sp, unique.Name{Queue: "q", Text: "a"}, &n.Fx)
						require.NoError(t, err)
					})
				}
			}
			m.Heal()
			answer := asker.AddUnique(m.Unique("a", 1, 0))
			m.Pass(50)
			require.Equal(t, sp.ID, answer(), "outdated node %d, knows both: %v", stale, knowsBoth)
		}
	}
}

// A node has two jobs with one FOR key, and has not heard yet that the later one is deleted. The earlier one keeps the key.
func TestDeletionOfOneJobLeavesTheKeyToTheOther(t *testing.T) {
	t.Parallel()
	for claimant := range 2 {
		m := storetest.NewMesh(t, 2)
		b := m.Nodes[1]
		stays, deleted := addTwoWithOneKey(m, 60)

		m.Partition([]int{0}, []int{1})
		b.Apply(func(s *protocol.Shard) { require.True(t, s.Discard(m.Now, &deleted.ID, &b.Fx)) })
		m.Heal()
		answer := m.Nodes[claimant].AddUnique(m.Unique("a", 1, 0))
		m.Pass(3000)
		require.Equal(t, stays.ID, answer(), "claimed at node %d", claimant)
	}
}
