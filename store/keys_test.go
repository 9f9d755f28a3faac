package store

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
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
func (n *meshNode) addUnique(sp *Spec) func() ID {
	copy(sp.ID[idNode:idTTL], n.id[:4])
	sp.Adder = adder{sp.ID}
	waits, err := false, error(nil)
	n.apply(func(s *Shard) { waits, err = s.Add(n.mesh.now, sp, &n.fx) })
	return func() ID {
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
	add := func(queue, key string, stays uint32) (ID, bool) {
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
	refused := func(want ID, queue, key string) {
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
	require.True(t, r.s.Bury(r.now, &first, nil, &r.fx))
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
	for seed := range 2400 {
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
		var answers []func() ID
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

// During a partition both sides add a job with the same key. Afterwards one of them stays: that which a consumer has got,
// or both if consumers have got both.
func TestUniqueAfterPartition(t *testing.T) {
	t.Parallel()
	for taken := range 4 {
		m := newMesh(t, 4)
		m.partition([]int{0, 1}, []int{2, 3})
		for i, n := range m.nodes {
			v := *n.s.view
			other, _ := n.s.limits.Nodes.Number(m.nodes[i^1].id)
			v.Linked, v.Reachable = SetOf(other), SetOf(other)
			n.s.SetView(&v)
		}
		left, right := m.nodes[0].addUnique(m.unique("a", 2, 0)), m.nodes[2].addUnique(m.unique("a", 2, 0))
		m.pass(10)
		ids := [2]ID{left(), right()}
		require.NotEqual(t, ids[0], ids[1])
		want := map[ID]bool{}
		for side, id := range ids {
			if taken>>side&1 != 0 {
				require.Len(t, m.nodes[2*side].fetch("q", 1), 1)
				want[id] = true
			}
		}
		m.pass(10)
		m.heal()
		m.connect(0, 1, 2, 3)
		m.pass(3000)
		stay := map[ID]bool{}
		for _, id := range ids {
			if m.countInState(id, "queued")+m.countInState(id, "active") > 0 {
				stay[id] = true
			}
		}
		if taken == 0 {
			require.Len(t, stay, 1, "%v %v", m.states(ids[0]), m.states(ids[1]))
		} else {
			require.Equal(t, want, stay, "%v %v", m.states(ids[0]), m.states(ids[1]))
		}
		answer := m.nodes[3].addUnique(m.unique("a", 1, 0))
		m.pass(50)
		require.Contains(t, stay, answer())
	}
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

// A node on its own has a job, and joins a cluster that has another one with the same key.
func TestUniqueJobJoinsACluster(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	m.fail(0)
	m.nodes[1].s.SetView(&View{Known: m.nodes[1].s.view.Linked, Linked: m.nodes[1].s.view.Linked})
	other := m.nodes[1].addUnique(m.unique("a", 1, 0))
	m.pass(10)
	m.nodes[0].alive = true
	m.nodes[0].s.SetView(&View{})
	alone := m.nodes[0].addUnique(m.unique("a", 1, 0))
	require.NotEqual(t, other(), alone())
	m.connect(0)
	m.pass(3000)
	require.Equal(t, 1, m.jobCount(), "%v %v", m.states(alone()), m.states(other()))
}

// A node asks about a key while the other job with it is in no queue, because the node that had it there is gone. The two
// jobs meet when that one is queued again.
func TestRivalThatIsInNoQueue(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	spec := m.unique("a", 2, 0)
	spec.Retry = 10
	first := m.nodes[0].addUnique(spec)
	m.pass(20)
	holder, other := 1, 2
	if !m.nodes[holder].s.lives(&spec.ID) {
		holder, other = other, holder
	}
	m.fail(0, holder)
	second := m.nodes[other].addUnique(m.unique("a", 1, 0))
	require.NotEqual(t, first(), second())
	m.connect(holder)
	m.pass(15_000)
	require.Equal(t, 1, m.nodes[holder].s.counts.Jobs[ClassQueued]+m.nodes[other].s.counts.Jobs[ClassQueued])
}

// The only holder of a job is down while another job with its key is added. When it is back, it gives its job to a third
// node before anybody asks about the key. The two jobs meet all the same.
func TestRivalThatHasMoved(t *testing.T) {
	t.Parallel()
	for _, retry := range []uint32{0, 300} {
		m := newMesh(t, 3)
		spec := m.unique("a", 1, 0)
		spec.ID, spec.Retry = m.nodes[0].newID("q", retry == 0), retry
		first := m.nodes[0].addUnique(spec)
		m.pass(20)
		m.fail(0)
		second := m.nodes[1].addUnique(m.unique("a", 1, 0))
		m.pass(20)
		require.NotEqual(t, first(), second())
		m.connect(0)
		m.moveJob("q", 0, 2)
		m.pass(20)
		require.Equal(t, "queued", m.states(first())[2])
		m.pass(askLater + 20)
		require.Equal(t, 1, m.countInState(first(), "queued")+m.countInState(second(), "queued"), "RETRY %d", retry)
	}
}

// In a partition, two holders have queued a job, and one of them takes it for begun. The other one drops its copy for a
// second job with the key. The first one must keep its own, because it may beat the second job at the same time.
func TestBegunCopyOfABeatenJobStays(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	answer := m.nodes[0].addUnique(m.unique("a", 2, 0))
	m.pass(20)
	id, n := answer(), m.nodes[0]
	m.partition([]int{0}, []int{1})
	m.pass(8000)
	require.Equal(t, 2, m.countInState(id, "queued"))
	m.heal()
	beaten := &Message{Kind: MsgClaimed, Flags: FlagTaken | FlagBegun, ID: id, Origin: n.newID("q", false)}
	from, _ := n.s.limits.Nodes.Number(m.nodes[1].id)
	n.apply(func(s *Shard) { require.NoError(t, s.Receive(m.now, from, beaten, &n.fx)) })
	require.False(t, n.s.lives(&id))
	m.run(10_000)
	require.Equal(t, 1, m.countInState(id, "queued"), "%v", m.states(id))
	require.Equal(t, 2, m.copiesOf(id))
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
		m.pass(askLater + claimAgain)
		require.Equal(t, linked, answer() != old)
	}
}

// A node asks about the key of a job that a consumer has. The question comes late: the job is done by then, and another
// one was added. That one stays.
func TestLateQuestionAboutAKey(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	answer := m.nodes[0].addUnique(m.unique("a", 1, 0))
	m.pass(20)
	old := answer()
	require.Len(t, m.nodes[0].fetch("q", 1), 1)
	require.True(t, m.nodes[0].ack(old))
	m.pass(20)
	answer = m.nodes[1].addUnique(m.unique("a", 2, 0))
	m.pass(20)
	late := &Message{Kind: MsgClaim, Flags: FlagAdded | FlagBegun, ID: old, Queue: []byte("q"), Key: "a"}
	n := m.nodes[1]
	from, _ := n.s.limits.Nodes.Number(m.nodes[0].id)
	n.apply(func(s *Shard) { require.NoError(t, s.Receive(m.now, from, late, &n.fx)) })
	m.pass(3000)
	require.Equal(t, 1, m.countInState(answer(), "queued"), "%v", m.states(answer()))
}

// Of two jobs with the same key, all nodes choose the same one.
func TestRivals(t *testing.T) {
	t.Parallel()
	id := func(random uint64, ttl uint32, once bool) ID {
		return NewID(1, [2]uint64{random}, [4]byte{}, ttl, once)
	}
	order := []rival{ // each beats those after it
		{id(9, 60, true), true}, {id(2, 7200, false), false}, {id(3, 7200, false), false}, {id(1, 3600, false), false},
		{id(1, 7200, true), false}, {id(0, 3600, true), false},
	}
	for i, a := range order {
		for k, b := range order {
			require.Equal(t, i < k, a.beats(b), "%d, %d", i, k)
		}
	}
	require.False(t, rival{id(1, 60, false), true}.beats(order[0]), "consumers have got both")
}

// Keys are in the log, with those of jobs that are done.
func TestUniqueInLog(t *testing.T) {
	t.Parallel()
	l := newLoggedShard(t, 1)
	l.s.SetView(&View{})
	add := func(key string, stays uint32) (ID, error) {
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
