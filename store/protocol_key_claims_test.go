package store

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unique"
)

// addClaimed adds the jobs whose keys are free.
func (n *meshNode) addClaimed() {
	claimed := n.fx.Claimed
	n.fx.Claimed = nil
	for i := range claimed {
		n.s.AddClaimed(n.mesh.now, &claimed[i].ID, nil, &n.fx)
	}
}

// addUnique adds a job with a key, and returns the id that the producer gets in the end.
func (n *meshNode) addUnique(sp *Spec) func() jobid.ID {
	copy(sp.ID.Node()[:], n.id[:4])
	sp.Adder = adder{sp.ID}
	waits, err := false, error(nil)
	n.apply(func(s *Shard) { waits, err = s.Add(n.mesh.now, sp, &n.fx) })
	return func() jobid.ID {
		if waits {
			answer, ended := n.added[sp.ID]
			require.True(n.t, ended, "the producer still waits")
			err = answer
		}
		var taken *Taken
		if errors.As(err, &taken) {
			return taken.ID
		}
		require.NoError(n.t, err)
		return sp.ID
	}
}

func (m *mesh) unique(key string, repl int, stays uint32) *Spec {
	sp := m.spec("q", "body", repl, repl, 5)
	sp.Unique, sp.For = []byte(key), stays
	return sp
}

// While a queue has a job, its key is taken there, and only there. With FOR it stays taken until the time is over.
func TestUniqueJob(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	add := func(queue, key string, stays uint32) (jobid.ID, bool) {
		sp := r.spec(queue, "x")
		sp.Unique, sp.For = []byte(key), stays
		_, err := r.s.Add(r.now, sp, &r.fx)
		r.check()
		var taken *Taken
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
	require.Len(t, r.fetch("q", 1), 1)
	refused(first, "q", "a")
	require.True(t, r.s.Bury(r.now, &first, Blame{}, &r.fx))
	refused(first, "q", "a")
	require.True(t, r.s.Ack(r.now, &first, &r.fx))
	second, added := add("q", "a", 60)
	require.True(t, added)
	require.True(t, r.s.Ack(r.now, &second, &r.fx))
	refused(second, "q", "a")
	r.pass(59)
	refused(second, "q", "a")
	r.pass(1)
	third, added := add("q", "a", 60)
	require.True(t, added)
	require.True(t, r.s.Delete(r.now, &third, &r.fx))
	_, added = add("q", "a", 60)
	require.True(t, added)
	require.Equal(t, 2, r.purge("q", Purgeable))
	_, added = add("q", "a", 60)
	require.True(t, added)
	r.s.Flush(r.now, 0, 1<<16-1, &r.fx)
	_, added = add("q", "a", 60)
	require.True(t, added)
}

// All nodes know the key of a job that one of them holds.
func TestUniqueInCluster(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	answer := m.nodes[0].addUnique(m.unique("a", 1, 60))
	m.pass(3)
	id := answer()
	for _, n := range m.nodes {
		answer := n.addUnique(m.unique("a", 2, 0))
		m.pass(3)
		require.Equal(t, id, answer(), "after one round trip")
	}
	require.Equal(t, 1, m.jobCount())
	m.nodes[0].ack(id)
	answer = m.nodes[2].addUnique(m.unique("a", 2, 0))
	m.pass(10)
	require.Equal(t, id, answer(), "it stays taken for a minute")
	m.pass(60_000)
	answer = m.nodes[2].addUnique(m.unique("a", 2, 0))
	m.pass(10)
	require.NotEqual(t, id, answer())
	require.Equal(t, 2, m.jobCount())
}

// A job is acknowledged at a holder or at another node, or deleted. After that, its key is free at whatever node, however
// long the messages take, and also if another producer asked that node for the key before.
func TestUniqueAfterAnEndElsewhere(t *testing.T) {
	t.Parallel()
	for seed := 0; seed < 2400; seed += stride {
		m := newMesh(t, 4)
		m.rnd, m.extraDelay = rand.New(rand.NewPCG(uint64(seed), 1)), map[[2]int]int64{}
		purge := seed%2 == 0
		seconds := uint32(0)
		if purge {
			seconds = 60
		}
		answer := m.nodes[0].addUnique(m.unique("a", 1+seed%3, seconds))
		m.pass(20)
		id := answer()
		for from := range 4 {
			for to := range 4 {
				m.extraDelay[[2]int{from, to}] = m.rnd.Int64N(12)
			}
		}
		if seed%1200 >= 600 {
			m.nodes[seed/2%4].addUnique(m.unique("a", 1, 0))
			m.pass(m.rnd.Int64N(60))
		}
		if purge {
			n := m.nodes[0]
			n.apply(func(*Shard) { n.purge("q", Purgeable) })
		} else {
			m.nodes[[]int{3, 0}[seed/1200]].ack(id)
		}
		m.pass(m.rnd.Int64N(30))
		answer = m.nodes[seed/2%4].addUnique(m.unique("a", 1, 0))
		m.pass(1000)
		require.NotEqual(t, id, answer(), "seed %d", seed)
	}
}

// Producers add the same job at all nodes at once. One of the nodes is leaving.
func TestUniqueAtTheSameTime(t *testing.T) {
	t.Parallel()
	for repl := 1; repl <= 3; repl++ {
		m := newMesh(t, 4)
		m.nodes[repl].s.view.Leaving = true
		m.updateViews()
		m.extraDelay = map[[2]int]int64{}
		for from := range 4 {
			for to := range 4 {
				m.extraDelay[[2]int{from, to}] = m.rnd.Int64N(5)
			}
		}
		var answers []func() jobid.ID
		for range 5 {
			for _, n := range m.nodes {
				answers = append(answers, n.addUnique(m.unique("a", repl, 0)))
			}
			m.pass(2)
		}
		m.pass(1000)
		for _, answer := range answers {
			require.Equal(t, answers[0](), answer())
		}
		require.Equal(t, repl, m.jobCount())
	}
}

// A producer gives up. Its key is free at once, and so is that of a job that could not get its copies.
func TestUniqueGivenUp(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	m.extraDelay = map[[2]int]int64{{1, 0}: 50}
	sp := m.unique("a", 1, 60)
	m.nodes[0].addUnique(sp)
	_, silent, ok := m.nodes[0].s.GiveUp(m.now, &sp.ID, &m.nodes[0].fx)
	require.True(t, ok)
	require.Equal(t, 2, silent.Len())
	m.pass(100)
	require.Zero(t, m.jobCount())
	sp = m.unique("a", 3, 60)
	m.nodes[0].addUnique(sp)
	m.pass(53)
	require.Equal(t, "wait-repl", m.states(sp.ID)[0], "%v", m.states(sp.ID))
	m.nodes[0].apply(func(s *Shard) { _, _, ok = s.GiveUp(m.now, &sp.ID, &m.nodes[0].fx) })
	require.True(t, ok)
	m.pass(200)
	answer := m.nodes[1].addUnique(m.unique("a", 1, 0))
	m.pass(200)
	require.NotEqual(t, sp.ID, answer())
}

// A node asks about a key while the job that has it goes from one node to another.
func TestKeyOfAMovingJob(t *testing.T) {
	t.Parallel()
	for seed := range 300 {
		m := newMesh(t, 3)
		m.rnd, m.extraDelay = rand.New(rand.NewPCG(uint64(seed), 3)), map[[2]int]int64{}
		sp := m.unique("a", 1, 0)
		sp.ID, sp.Retry = m.nodes[1].newID("q", true), 0
		answer := m.nodes[1].addUnique(sp)
		m.pass(20)
		id := answer()
		for from := range 3 {
			for to := range 3 {
				m.extraDelay[[2]int{from, to}] = m.rnd.Int64N(30)
			}
		}
		require.Empty(t, m.nodes[2].fetch("q", 1)) // now it asks for the job
		m.pass(m.rnd.Int64N(100))
		answer = m.nodes[0].addUnique(m.unique("a", 1, 0))
		m.pass(2000)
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
		meanwhile func(m *mesh, giver *meshNode)
	}{
		"its FOR is over": {1, 0, func(*mesh, *meshNode) {}},
		"it refuses the job": {0, 5, func(m *mesh, giver *meshNode) {
			m.nodes[2].apply(func(s *Shard) { s.handOverFirst(m.now, s.lookup([]byte("q")), 2, &m.nodes[2].fx) })
		}},
		"it leaves": {0, 1, func(m *mesh, giver *meshNode) {
			giver.apply(func(s *Shard) { s.Drain(m.now, 0, 10, &giver.fx) })
		}},
		"it evicts": {0, 1, func(m *mesh, giver *meshNode) {
			giver.apply(func(s *Shard) { s.Evict(m.now, 10, &giver.fx) })
		}},
	} {
		m := newMesh(t, 3)
		giver, sp := m.nodes[1], m.unique("a", 1, test.stays)
		sp.ID, sp.Retry = giver.newID("q", true), 0
		giver.addUnique(sp)
		m.pass(2000)
		m.extraDelay = map[[2]int]int64{{0, 1}: 100}
		answer := m.nodes[0].addUnique(m.unique("a", 1, 0))
		m.pass(10)
		require.Empty(t, m.nodes[2].fetch("q", 1))
		m.pass(test.after)
		test.meanwhile(m, giver)
		m.pass(3000)
		assert.Equal(t, sp.ID, answer(), name)
	}
}

// An at-most-once job is done at another node before the node that gave it away has the receipt.
func TestKeyOfAJobThatIsDoneBeforeItsReceipt(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	sp := m.unique("a", 1, 0)
	sp.ID, sp.Retry = m.nodes[1].newID("q", true), 0
	m.nodes[1].addUnique(sp)
	m.pass(20)
	require.Empty(t, m.nodes[2].fetch("q", 1))
	m.extraDelay = map[[2]int]int64{{2, 1}: 200}
	m.pass(10)
	require.Len(t, m.nodes[2].fetch("q", 1), 1)
	require.True(t, m.nodes[2].ack(sp.ID))

	next := m.unique("a", 1, 0)
	answer := m.nodes[0].addUnique(next)
	m.pass(2000)
	require.Equal(t, next.ID, answer())
}

// A job is done while one of its holders is down. That node gets a new job with the key before it has links again. It waits
// for them, but not for ever.
func TestUniqueRightAfterAStart(t *testing.T) {
	t.Parallel()
	for _, linked := range []bool{true, false} {
		m := newMesh(t, 2)
		answer := m.nodes[1].addUnique(m.unique("a", 2, 0))
		m.pass(20)
		old, n := answer(), m.nodes[0]
		records := logSnapshot(n)
		m.fail(0)
		require.True(t, m.nodes[1].ack(old))
		m.pass(20)
		m.partition([]int{0}, []int{1})
		n.alive = true
		restartFromLog(n, Trust{Complete: true}, records...)
		n.s.SetView(&View{Known: n.s.view.Known})
		answer = n.addUnique(m.unique("a", 1, 0))
		if m.pass(20); linked {
			m.heal()
			m.connect(0)
		}
		m.pass(keyStartWait + claimAgain)
		require.Equal(t, linked, answer() != old)
	}
}

// Keys are in the AOF, with those of jobs that are done.
func TestUniqueInLog(t *testing.T) {
	t.Parallel()
	l := newLoggedShard(t, 1)
	l.s.SetView(&View{})
	add := func(key string, stays uint32) (jobid.ID, error) {
		sp := l.spec("q", "x")
		sp.Unique, sp.For = []byte(key), stays
		_, err := l.s.Add(l.now, sp, &l.fx)
		l.saveRecords()
		return sp.ID, err
	}
	alive, err := add("alive", 0)
	require.NoError(t, err)
	done, err := add("done", 60)
	require.NoError(t, err)
	free, err := add("free", 60)
	require.NoError(t, err)
	require.True(t, l.s.Ack(l.now, &done, &l.fx))
	require.True(t, l.s.Delete(l.now, &free, &l.fx))
	l.saveRecords()
	for range 3 {
		l.testShard, _ = l.restart(Trust{Complete: true})
		l.s.SetView(&View{})
		_, err = add("alive", 0)
		require.Equal(t, &Taken{alive}, err)
		_, err = add("done", 0)
		require.Equal(t, &Taken{done}, err)
		l.rewrite()
	}
	_, err = add("free", 0)
	require.NoError(t, err)
}

// During a partition both sides add a job with the same key. Both run, and the key is taken until both are done.
func TestUniqueAfterPartition(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	m.partition([]int{0, 1}, []int{2, 3})
	for i, n := range m.nodes {
		v := *n.s.view
		other, _ := n.s.limits.Nodes.Number(m.nodes[i^1].id)
		v.Linked, v.Reachable = nodeset.Of(other), nodeset.Of(other)
		n.s.SetView(&v)
	}
	left, right := m.nodes[0].addUnique(m.unique("a", 2, 0)), m.nodes[2].addUnique(m.unique("a", 2, 0))
	m.pass(10)
	ids := []jobid.ID{left(), right()}
	require.NotEqual(t, ids[0], ids[1])
	m.heal()
	m.connect(0, 1, 2, 3)
	m.run(20_000)
	for side, id := range ids {
		answer := m.nodes[3].addUnique(m.unique("a", 1, 0))
		m.pass(1000)
		require.Contains(t, ids[side:], answer())
		require.Equal(t, 2, m.copiesOf(id))
		require.Len(t, m.nodes[2*side].fetch("q", 1), 1)
		require.True(t, m.nodes[2*side].ack(id))
		m.pass(10)
	}
	answer := m.nodes[3].addUnique(m.unique("a", 1, 0))
	m.pass(1000)
	require.NotContains(t, ids, answer())
}

// addTwoWithOneKey adds a job at the first of two nodes, and then one with the same key and a copy at both.
func (m *mesh) addTwoWithOneKey(stays uint32) (first, second *Spec) {
	a, b := m.nodes[0], m.nodes[1]
	first, second = m.unique("a", 1, stays), m.unique("a", 2, stays)
	a.addUnique(first)
	m.pass(10)
	b.s.view.Linked = nodeset.Set{} // so it does not ask about the key
	b.addUnique(second)
	m.updateViews()
	m.pass(100)
	require.Equal(a.t, 2, m.copiesOf(second.ID))
	return first, second
}

// A node has two jobs with one key, and has not heard yet that one of them is done. The other one keeps the key.
func TestKeyOfTwoJobsAtOneNode(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	b := m.nodes[1]
	stays, done := m.addTwoWithOneKey(0)

	m.partition([]int{0}, []int{1})
	require.True(t, b.ack(done.ID))
	m.heal()
	answer := b.addUnique(m.unique("a", 1, 0))
	m.pass(3000)
	require.Equal(t, stays.ID, answer())
}

// One of two jobs with a key is acknowledged at a node without a copy, and the key is claimed there before the holder knows.
func TestAckOfOneJobLeavesTheKeyToTheOther(t *testing.T) {
	t.Parallel()
	for done := range 2 {
		m := newMesh(t, 2)
		holder, stranger := m.nodes[0], m.nodes[1]
		jobs := []*Spec{m.unique("a", 1, 0), m.unique("a", 1, 0)}
		for _, sp := range jobs {
			holder.apply(func(s *Shard) {
				_, err := s.addClaimed(m.now, sp, unique.Name{Queue: "q", Text: "a"}, &holder.fx)
				require.NoError(t, err)
			})
		}
		m.pass(10)
		m.partition([]int{0}, []int{1})
		stranger.ack(jobs[done].ID)
		m.heal()
		answer := stranger.addUnique(m.unique("a", 1, 0))
		m.pass(3000)
		require.Equal(t, jobs[1-done].ID, answer(), "job %d is done", done)
	}
}

// A consumer acknowledges a job at a node without a copy, and the key is claimed before a holder has checked its token.
func TestKeyAfterAnAckWithAnUncheckedToken(t *testing.T) {
	t.Parallel()
	for _, outdated := range []bool{true, false} {
		for claimant := 1; claimant <= 2; claimant++ {
			m := newMesh(t, 3)
			a, b := m.nodes[0], m.nodes[1]
			first, next := m.unique("a", 1, 0), m.unique("a", 1, 0)
			a.addUnique(first)
			m.pass(10)
			token := a.take("q")
			want := next
			if outdated {
				token, want = token-1, first
			}
			m.partition([]int{0}, []int{1})
			b.ackDelivery(first.ID, token)
			m.heal()
			answer := m.nodes[claimant].addUnique(next)
			m.pass(3000)
			require.Equal(t, want.ID, answer(), "outdated %t, claimed at node %d", outdated, claimant)
		}
	}
}

// A node has missed that a job was deleted, and still keeps its key. That does not hide the next job with the key.
func TestOutdatedKeyHidesNoOther(t *testing.T) {
	t.Parallel()
	for stale := range 3 {
		for _, knowsBoth := range []bool{false, true} {
			m := newMesh(t, 4)
			asker, outdated, holder := m.nodes[3], m.nodes[stale], m.nodes[(stale+1)%3]
			deleted := holder.addUnique(m.unique("a", 4, 60))
			m.pass(10)
			old := deleted()
			m.partition([]int{stale}, []int{(stale + 1) % 3, (stale + 2) % 3, 3})
			holder.apply(func(s *Shard) { require.True(t, s.Discard(m.now, &old, &holder.fx)) })
			m.pass(10)
			sp := m.unique("a", 1, 60)
			for _, n := range m.nodes[:3] {
				if n == outdated && knowsBoth || n == holder && !knowsBoth {
					n.apply(func(s *Shard) {
						_, err := s.addClaimed(m.now, sp, unique.Name{Queue: "q", Text: "a"}, &n.fx)
						require.NoError(t, err)
					})
				}
			}
			m.heal()
			answer := asker.addUnique(m.unique("a", 1, 0))
			m.pass(50)
			require.Equal(t, sp.ID, answer(), "outdated node %d, knows both: %v", stale, knowsBoth)
		}
	}
}

// A node has two jobs with one FOR key, and has not heard yet that the later one is deleted. The earlier one keeps the key.
func TestDeletionOfOneJobLeavesTheKeyToTheOther(t *testing.T) {
	t.Parallel()
	for claimant := range 2 {
		m := newMesh(t, 2)
		b := m.nodes[1]
		stays, deleted := m.addTwoWithOneKey(60)

		m.partition([]int{0}, []int{1})
		b.apply(func(s *Shard) { require.True(t, s.Discard(m.now, &deleted.ID, &b.fx)) })
		m.heal()
		answer := m.nodes[claimant].addUnique(m.unique("a", 1, 0))
		m.pass(3000)
		require.Equal(t, stays.ID, answer(), "claimed at node %d", claimant)
	}
}
