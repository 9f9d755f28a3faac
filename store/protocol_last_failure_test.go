package store

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

var traced = Blame{Reason: []byte("KeyError: é\n" + strings.Repeat("  at é\n", 300)), Worker: "w1"}

func requireTraced(t *testing.T, r *testShard, id jobid.ID) {
	t.Helper()
	j := r.get(id)
	require.Equal(t, string(traced.Reason), string(j.WholeReason()))
	require.Equal(t, "w1", j.Failure.Worker)
	require.LessOrEqual(t, len(j.Reason()), wire.MaxReason)
}

func TestTraceOutlastsRestartsAndRewrites(t *testing.T) {
	t.Parallel()
	l := newLoggedShard(t, 1)
	id := l.add(l.spec("q", "b"))
	l.fetch("q", 1)
	require.True(t, l.nack(id, &Refusal{Delay: 60, Blame: traced}))
	l.saveRecords()
	for range 2 {
		fresh, _ := l.restart(Trust{Complete: true})
		requireTraced(t, fresh, id)
		require.Equal(t, l.get(id).Failure.At, fresh.get(id).Failure.At)
		l.rewrite()
	}
	used := l.s.Used()
	require.True(t, l.s.Ack(l.now, &id, &l.fx))
	require.Less(t, l.s.Used(), used-int64(len(traced.Reason)))
	l.check()
}

// The holders get a trace at once, and so does a node that replaces one of them.
func TestTraceReachesEachHolder(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 2, 2, 60))
	m.pass(5)
	holder, stranger := m.holderAndStranger(id)
	m.nodes[0].apply(func(s *Shard) { require.True(t, s.Bury(m.now, &id, traced, &m.nodes[0].fx)) })
	m.pass(5)
	requireTraced(t, holder.testShard, id)
	m.lose(0)
	m.run(5000)
	requireTraced(t, stranger.testShard, id)
}

func TestTraceReachesAHolderThatWasCutOff(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	id, _ := m.nodes[0].add(m.spec("q", "b", 2, 2, 60))
	m.pass(5)
	m.partition([]int{0}, []int{1})
	m.nodes[0].apply(func(s *Shard) { require.True(t, s.Bury(m.now, &id, traced, &m.nodes[0].fx)) })
	m.heal()
	m.pass(5000)
	requireTraced(t, m.nodes[1].testShard, id)
}

func TestOnlyReasonsCostMemory(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	id := r.add(r.spec("q", "b"))
	r.fetch("q", 1)
	used := r.s.Used()
	require.True(t, r.nack(id, &Refusal{Delay: -1, Blame: Blame{Worker: "w1"}}))
	require.Equal(t, used, r.s.Used())

	r.fetch("q", 1)
	r.s.SetPressure(MemoryShort)
	require.True(t, r.nack(id, &Refusal{Delay: -1, Blame: traced}))
	j := r.get(id)
	require.Equal(t, wire.CutText(traced.Reason, wire.MaxReason), j.WholeReason(), "a node that is short of memory keeps no trace")
}

// Crashes are counted across owners. They make a job back off, and KICK forgives them.
func TestCrashesFollowTheJob(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	id, _ := m.nodes[0].add(m.spec("q", "b", 2, 2, 60))
	m.pass(5)
	for i := range crashesAtOnce + 1 {
		n := m.nodes[i%2]
		require.Len(t, n.fetch("q", 1), 1)
		n.apply(func(s *Shard) { require.True(t, s.Crash(m.now, &id, "w1", &n.fx)) })
		m.moveJob("q", i%2, 1-i%2)
		m.pass(5)
	}
	owner := m.nodes[crashesAtOnce%2]
	j := owner.get(id)
	require.EqualValues(t, crashesAtOnce+1, j.Crashes())
	require.True(t, j.Attributes.BackingOff)
	require.Zero(t, j.Attributes.Tries)
	require.True(t, owner.bury(id) && owner.kick(id))
	j = owner.get(id)
	require.Zero(t, j.Crashes())
}

// The failure comes just after its job. By then, the node may have passed the job on.
func TestTraceFollowsAJobThatMovesOn(t *testing.T) {
	t.Parallel()
	for _, retry := range []int{0, 60} {
		m := newMesh(t, 3)
		first, second, third := m.nodes[0], m.nodes[1], m.nodes[2]
		sp := m.spec("q", "b", 1, 1, retry)
		sp.Delay = 100
		id, _ := first.add(sp)
		require.Empty(t, second.fetch("q", 1))
		third.apply(func(s *Shard) {
			_, err := s.Block(m.now, listName, Taking{}, &testWaiter{}, &third.fx)
			require.NoError(t, err)
		})
		m.pass(5)
		first.s.dropDemandOf(first.numberOf(2))
		first.apply(func(s *Shard) { require.True(t, s.Nack(m.now, &id, &Refusal{Delay: -1, Blame: traced}, &first.fx)) })
		m.pass(5)
		requireTraced(t, third.testShard, id)
	}
}

// An at-most-once job goes back before its failure has come. Its first node has forgotten both by then.
func TestTraceFollowsAJobThatGoesBack(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	first, second := m.nodes[0], m.nodes[1]
	id, _ := second.add(m.spec("q", "b", 1, 1, 0))
	require.Empty(t, first.fetch("q", 1))
	second.apply(func(s *Shard) {
		s.handOver(m.now, s.index.Find(&id), second.numberOf(0), &second.fx)
		s.onLastFailure(second.numberOf(0), &wire.LastFailure{ID: id, Failure: wire.Failure{At: m.now, Crashes: 1}}, &second.fx)
	})
	m.pass(5)
	j := first.get(id)
	require.EqualValues(t, 1, j.Crashes())
}
