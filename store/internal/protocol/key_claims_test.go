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
	"github.com/disqo/disqo/store/unit"
)

// While a queue has a job, its key is taken there, and only there. With FOR it stays taken until the time is over.
func TestUniqueJob(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	add := func(queue, key string, stays uint32) (jobid.ID, bool) {
		sp := r.Spec(queue, "x")
		sp.Unique = []byte(key)
		sp.For = stays
		_, err := r.S.Add(r.Now, sp, &r.Fx)
		r.Check()
		if taken, ok := errors.AsType[*model.Taken](err); ok {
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
	for seed := range 2400 {
		m := storetest.NewMesh(t, 4)
		m.Rnd = rand.New(rand.NewPCG(uint64(seed), 1))
		m.ExtraDelay = map[[2]int]unit.Millis{}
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
				m.ExtraDelay[[2]int{from, to}] = unit.Millis(m.Rnd.Int64N(12))
			}
		}
		if seed%1200 >= 600 {
			m.Nodes[seed/2%4].AddUnique(m.Unique("a", 1, 0))
			m.Pass(unit.Millis(m.Rnd.Int64N(60)))
		}
		if purge {
			n := m.Nodes[0]
			n.Apply(func(*protocol.Shard) { n.Purge("q", model.Purgeable) })
		} else {
			m.Nodes[[]int{3, 0}[seed/1200]].Ack(id)
		}
		m.Pass(unit.Millis(m.Rnd.Int64N(30)))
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
		m.Nodes[repl].S.Table.View().Departure = model.Leaves
		m.UpdateViews()
		m.ExtraDelay = map[[2]int]unit.Millis{}
		for from := range 4 {
			for to := range 4 {
				m.ExtraDelay[[2]int{from, to}] = unit.Millis(m.Rnd.Int64N(5))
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
	m.ExtraDelay = map[[2]int]unit.Millis{{1, 0}: 50}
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
		m.Rnd = rand.New(rand.NewPCG(uint64(seed), 3))
		m.ExtraDelay = map[[2]int]unit.Millis{}
		sp := m.Unique("a", 1, 0)
		sp.ID = m.Nodes[1].NewID("q", true)
		sp.Retry = 0
		answer := m.Nodes[1].AddUnique(sp)
		m.Pass(20)
		id := answer()
		for from := range 3 {
			for to := range 3 {
				m.ExtraDelay[[2]int{from, to}] = unit.Millis(m.Rnd.Int64N(30))
			}
		}
		require.Empty(t, m.Nodes[2].Fetch("q", 1)) // now it asks for the job
		m.Pass(unit.Millis(m.Rnd.Int64N(100)))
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
		after     unit.Millis // milliseconds from the request for the job
		meanwhile func(m *storetest.Mesh, giver *storetest.Node)
	}{
		"its FOR is over": {1, 0, func(*storetest.Mesh, *storetest.Node) {}},
		"it refuses the job": {0, 5, func(m *storetest.Mesh, giver *storetest.Node) {
			m.Nodes[2].Apply(func(s *protocol.Shard) {
				protocol.HandOverFirst(s, m.Now, s.Queues.Lookup([]byte("q")), 2, &m.Nodes[2].Fx)
			})
		}},
		"it leaves": {0, 1, func(m *storetest.Mesh, giver *storetest.Node) {
			giver.Apply(func(s *protocol.Shard) { s.Leaving.Drain(m.Now, model.WholeWalk(), &giver.Fx) })
		}},
		"it evicts": {0, 1, func(m *storetest.Mesh, giver *storetest.Node) {
			giver.Apply(func(s *protocol.Shard) { s.Evict(m.Now, 10, &giver.Fx) })
		}},
	} {
		m := storetest.NewMesh(t, 3)
		giver := m.Nodes[1]
		sp := m.Unique("a", 1, test.stays)
		sp.ID = giver.NewID("q", true)
		sp.Retry = 0
		giver.AddUnique(sp)
		m.Pass(2000)
		m.ExtraDelay = map[[2]int]unit.Millis{{0, 1}: 100}
		answer := m.Nodes[0].AddUnique(m.Unique("a", 1, 0))
		m.Pass(10)
		require.Empty(t, m.Nodes[2].Fetch("q", 1))
		m.Pass(test.after)
		test.meanwhile(m, giver)
		m.Pass(3000)
		assert.Equal(t, sp.ID, answer(), name)
	}
}

// The receipt for an at-most-once job never comes, because its receiver has died. The giver remembers that job for a minute.
func TestKeyOfAJobWhoseReceiverHasDied(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	giver := m.Nodes[1]
	sp := m.Unique("a", 1, 0)
	sp.ID = giver.NewID("q", true)
	sp.Retry = 0
	giver.AddUnique(sp)
	m.Pass(20)
	giver.Apply(func(s *protocol.Shard) { protocol.HandOverFirst(s, m.Now, s.Queues.Lookup([]byte("q")), 2, &giver.Fx) })
	m.Kill(2)
	next := m.Unique("a", 1, 0)
	answer := m.Nodes[0].AddUnique(next)
	m.Pass(6000)
	require.Equal(t, next.ID, answer())
}

// An at-most-once job is done at another node before the node that gave it away has the receipt.
func TestKeyOfAJobThatIsDoneBeforeItsReceipt(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	sp := m.Unique("a", 1, 0)
	sp.ID = m.Nodes[1].NewID("q", true)
	sp.Retry = 0
	m.Nodes[1].AddUnique(sp)
	m.Pass(20)
	require.Empty(t, m.Nodes[2].Fetch("q", 1))
	m.ExtraDelay = map[[2]int]unit.Millis{{2, 1}: 200}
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
		old := answer()
		n := m.Nodes[0]
		records := storetest.LogSnapshot(n)
		m.Fail(0)
		require.True(t, m.Nodes[1].Ack(old))
		m.Pass(20)
		m.Partition([]int{0}, []int{1})
		n.Alive = true
		storetest.RestartFromLog(n, model.Trust{Complete: true}, records...)
		n.S.SetView(&model.View{Known: n.S.Table.View().Known})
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
		sp.Unique = []byte(key)
		sp.For = stays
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
		l.Shard, _ = l.Restart(model.Trust{Complete: true})
		l.S.SetView(&model.View{})
		_, err = add("alive", 0)
		require.Equal(t, &model.Taken{ID: alive}, err)
		_, err = add("done", 0)
		require.Equal(t, &model.Taken{ID: done}, err)
		l.Rewrite()
	}
	_, err = add("free", 0)
	require.NoError(t, err)
}
