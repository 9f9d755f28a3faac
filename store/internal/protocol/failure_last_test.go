package protocol_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

var traced = protocol.Blame{Reason: []byte("KeyError: é\n" + strings.Repeat("  at é\n", 300)), Worker: "w1"}

func requireTraced(t *testing.T, r *storetest.Shard, id jobid.ID) {
	t.Helper()
	j := r.Get(id)
	require.Equal(t, string(traced.Reason), string(j.WholeReason()))
	require.Equal(t, "w1", j.Failure.Worker)
	require.LessOrEqual(t, len(j.Reason()), wire.MaxReason)
}

func TestTraceOutlastsRestartsAndRewrites(t *testing.T) {
	t.Parallel()
	l := storetest.NewLoggedShard(t, 1)
	id := l.Add(l.Spec("q", "b"))
	l.Fetch("q", 1)
	require.True(t, l.Nack(id, &protocol.Refusal{Delay: 60, Blame: traced}))
	l.SaveRecords()
	for range 2 {
		fresh, _ := l.Restart(model.Trust{Complete: true})
		requireTraced(t, fresh, id)
		require.Equal(t, l.Get(id).Failure.At, fresh.Get(id).Failure.At)
		l.Rewrite()
	}
	used := l.S.Table.Used()
	require.True(t, l.S.Ack(l.Now, &id, &l.Fx))
	require.Less(t, l.S.Table.Used(), used-int64(len(traced.Reason)))
	l.Check()
}

// The holders get a trace at once, and so does a node that replaces one of them.
func TestTraceReachesEachHolder(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 60))
	m.Pass(5)
	holder, stranger := m.HolderAndStranger(id)
	m.Nodes[0].Apply(func(s *protocol.Shard) { require.True(t, s.Bury(m.Now, &id, traced, &m.Nodes[0].Fx)) })
	m.Pass(5)
	requireTraced(t, holder.Shard, id)
	m.Lose(0)
	m.Run(5000)
	requireTraced(t, stranger.Shard, id)
}

func TestTraceReachesAHolderThatWasCutOff(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 60))
	m.Pass(5)
	m.Partition([]int{0}, []int{1})
	m.Nodes[0].Apply(func(s *protocol.Shard) { require.True(t, s.Bury(m.Now, &id, traced, &m.Nodes[0].Fx)) })
	m.Heal()
	m.Pass(5000)
	requireTraced(t, m.Nodes[1].Shard, id)
}

func TestOnlyReasonsCostMemory(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	id := r.Add(r.Spec("q", "b"))
	r.Fetch("q", 1)
	used := r.S.Table.Used()
	require.True(t, r.Nack(id, &protocol.Refusal{Delay: -1, Worker: "w1"}))
	require.Equal(t, used, r.S.Table.Used())
}

// Crashes are counted across owners. They make a job back off, and KICK forgives them.
func TestCrashesFollowTheJob(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 60))
	m.Pass(5)
	for i := range protocol.CrashesAtOnce + 1 {
		n := m.Nodes[i%2]
		require.Len(t, n.Fetch("q", 1), 1)
		n.Apply(func(s *protocol.Shard) { require.True(t, s.Crash(m.Now, &id, "w1", &n.Fx)) })
		m.MoveJob("q", i%2, 1-i%2)
		m.Pass(5)
	}
	owner := m.Nodes[protocol.CrashesAtOnce%2]
	j := owner.Get(id)
	require.EqualValues(t, protocol.CrashesAtOnce+1, j.Crashes())
	require.True(t, j.Attributes.BackingOff)
	require.Zero(t, j.Attributes.Tries)
	require.True(t, owner.Bury(id) && owner.Kick(id))
	j = owner.Get(id)
	require.Zero(t, j.Crashes())
}

// A waiting consumer gets a job as soon as it arrives, so the crashes cannot wait for FAILURE.
func TestHandoverBringsTheCrashes(t *testing.T) {
	t.Parallel()
	for worker, lost := range map[string]bool{"w1": false, "": true} {
		m := storetest.NewMesh(t, 2)
		first := m.Nodes[0]
		id, _ := first.Add(m.Spec("q", "b", 1, 1, 60))
		require.Len(t, first.Fetch("q", 1), 1)
		first.Apply(func(s *protocol.Shard) { require.True(t, s.Crash(m.Now, &id, "w1", &first.Fx)) })
		m.MoveJob("q", 0, 1)
		m.InFlight = slices.DeleteFunc(m.InFlight, func(n storetest.NetworkMessage) bool { return lost && n.Kind == wire.KindFailure })
		m.Pass(5)
		j := m.Nodes[1].Get(id)
		require.EqualValues(t, 1, j.Crashes())
		require.Equal(t, worker, j.Failure.Worker)
	}
}

// The failure comes just after its job. By then, the node may have passed the job on.
func TestTraceFollowsAJobThatMovesOn(t *testing.T) {
	t.Parallel()
	for _, retry := range []int{0, 60} {
		m := storetest.NewMesh(t, 3)
		first := m.Nodes[0]
		second := m.Nodes[1]
		third := m.Nodes[2]
		sp := m.Spec("q", "b", 1, 1, retry)
		sp.Delay = 100
		id, _ := first.Add(sp)
		require.Empty(t, second.Fetch("q", 1))
		third.Apply(func(s *protocol.Shard) {
			_, err := s.Block(m.Now, storetest.ListName, model.FetchOptions{}, &storetest.Waiter{}, &third.Fx)
			require.NoError(t, err)
		})
		m.Pass(5)
		protocol.DropDemandOf(first.S, first.NumberOf(2))
		first.Apply(func(s *protocol.Shard) {
			require.True(t, s.Nack(m.Now, &id, &protocol.Refusal{Delay: -1, Blame: traced}, &first.Fx))
		})
		m.Pass(5)
		requireTraced(t, third.Shard, id)
	}
}

// An at-most-once job goes back before its failure has come. Its first node has forgotten both by then.
func TestTraceFollowsAJobThatGoesBack(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	first := m.Nodes[0]
	second := m.Nodes[1]
	id, _ := second.Add(m.Spec("q", "b", 1, 1, 0))
	require.Empty(t, first.Fetch("q", 1))
	second.Apply(func(s *protocol.Shard) {
		protocol.HandOver(s, m.Now, s.Table.Handle(&id), second.NumberOf(0), &second.Fx)
		protocol.OnLastFailure(s, second.NumberOf(0), &wire.LastFailure{ID: id, At: m.Now, Crashes: 1}, &second.Fx)
	})
	m.Pass(5)
	j := first.Get(id)
	require.EqualValues(t, 1, j.Crashes())
}
