package protocol_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/textbudget"
	"github.com/disqo/disqo/store/wire"
)

func budgetOf(maxMemory int64) *textbudget.Budget {
	b := &textbudget.Budget{}
	b.SetMaxMemory(maxMemory)
	return b
}

// differentFailure has an error, a trace and a worker that no other number has.
func differentFailure(i int) protocol.Blame {
	return protocol.Blame{Reason: fmt.Appendf(nil, "error %d\n%s", i, strings.Repeat("  at f\n", 200)), Worker: fmt.Sprintf("%0200d", i)}
}

func buried(t *testing.T, r *storetest.Shard, queue string, b protocol.Blame) jobid.ID {
	t.Helper()
	id := r.Add(r.Spec(queue, "b"))
	require.True(t, r.S.Bury(r.Now, &id, b, &r.Fx))
	return id
}

func TestEqualTextsAreShared(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	first := buried(t, r, "q", traced)
	extra := r.S.Table.ExtraBytes()
	second := buried(t, r, "q", traced)
	require.EqualValues(t, table.FailureCost, r.S.Table.ExtraBytes()-extra)
	require.True(t, r.S.Ack(r.Now, &first, &r.Fx))
	requireTraced(t, r, second)
	r.Check()
	require.True(t, r.S.Ack(r.Now, &second, &r.Fx))
	require.Zero(t, r.S.Table.ExtraBytes())
}

func TestTracesGoFirstAndThenErrors(t *testing.T) {
	t.Parallel()
	const maxMemory, jobs = 1 << 20, 1000
	l := storetest.NewLoggedShard(t, 1)
	l.S.Table.Limits().Texts = budgetOf(maxMemory)
	var ids []jobid.ID
	for i := range jobs {
		ids = append(ids, buried(t, l.Shard, "q", differentFailure(i)))
	}
	require.Less(t, l.S.Table.ExtraBytes(), int64(maxMemory/10+jobs*table.FailureCost))
	var late []jobid.ID
	for i := range table.ExamplesPerQueue + 1 {
		late = append(late, buried(t, l.Shard, "late", differentFailure(i)))
	}
	l.SaveRecords()
	l.Check()

	const all = wire.LostTrace | wire.LostError | wire.LostWorker
	requireKept := func(r *storetest.Shard, id jobid.ID, reason string, lost wire.Loss) {
		t.Helper()
		j := r.Get(id)
		require.Equal(t, reason, string(j.WholeReason()))
		require.Equal(t, lost, j.Failure.Lost)
		require.NotZero(t, j.Failure.At)
	}
	for range 2 {
		fresh, _ := l.Restart(model.Trust{Complete: true})
		for _, r := range []*storetest.Shard{l.Shard, fresh} {
			requireKept(r, ids[0], string(differentFailure(0).Reason), 0)
			requireKept(r, ids[100], "error 100", wire.LostTrace|wire.LostWorker)
			requireKept(r, ids[jobs-1], "", all)
			requireKept(r, late[table.ExamplesPerQueue-1], string(differentFailure(table.ExamplesPerQueue-1).Reason), 0)
			requireKept(r, late[table.ExamplesPerQueue], "", all)
		}
		l.Rewrite()
	}

	for _, id := range ids {
		require.True(t, l.S.Ack(l.Now, &id, &l.Fx))
	}
	requireTraced(t, l.Shard, buried(t, l.Shard, "late", traced))
}

func TestEachHolderHasItsOwnBudget(t *testing.T) {
	t.Parallel()
	for poor, lostAtOwner := range []wire.Loss{wire.LostTrace | wire.LostError | wire.LostWorker, 0} {
		m := storetest.NewMesh(t, 2)
		owner := m.Nodes[0]
		budget := &textbudget.Budget{}
		m.Nodes[poor].S.Table.Limits().Texts = budget
		id, _ := owner.Add(m.Spec("q", "b", 2, 2, 60))
		m.Pass(5)
		require.True(t, owner.Bury(id) && owner.Kick(id))
		m.Pass(5)
		budget.SetMaxMemory(1)
		owner.Apply(func(s *protocol.Shard) { require.True(t, s.Bury(m.Now, &id, traced, &owner.Fx)) })
		m.Pass(5000)
		require.Equal(t, lostAtOwner, owner.Get(id).Failure.Lost)
		j := m.Nodes[1].Get(id)
		require.Equal(t, model.Dead, j.State)
		require.Empty(t, j.Reason(), "the earlier reason is not the last error")
		require.Equal(t, "trace,error,worker", j.Failure.Lost.String())
	}
}

func TestExpiryKeepsTheLastErrorAndNeedsNoMemory(t *testing.T) {
	t.Parallel()
	for _, reason := range []string{"", "short", "expired", "expired\n  at f", string(traced.Reason)} {
		r := storetest.LimitedShard(t, model.Rules{KeepsExpired: true})
		spec := r.Spec("q", "x")
		spec.TTL = 3
		id := r.Add(spec)
		r.Fetch("q", 1)
		require.True(t, r.Nack(id, &protocol.Refusal{Delay: -1, Reason: []byte(reason)}))
		used := r.S.Table.Usage().Jobs
		r.Pass(3)
		j := r.Get(id)
		require.Equal(t, "expired", string(j.WholeReason()))
		require.Equal(t, reason, string(j.LastError()))
		require.LessOrEqual(t, r.S.Table.Usage().Jobs, used)

		require.True(t, r.S.KickJob(r.Now, &id, &r.Fx))
		require.True(t, r.S.Bury(r.Now, &id, protocol.Blame{}, &r.Fx))
		j = r.Get(id)
		require.False(t, j.Attributes.Expired, "this death has another cause")
		require.Equal(t, reason, string(j.WholeReason()))
		r.Check()
	}
}

func TestConsumersReasonIsNoExpiry(t *testing.T) {
	t.Parallel()
	blame := protocol.Blame{Reason: []byte("expired")}
	m := storetest.NewMesh(t, 2)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 60))
	m.Pass(5)
	m.Nodes[0].Apply(func(s *protocol.Shard) { require.True(t, s.Bury(m.Now, &id, blame, &m.Nodes[0].Fx)) })
	m.Pass(5)
	require.Equal(t, "expired", string(m.Attributes(id, 1).Reason))
	require.False(t, m.Attributes(id, 1).Expired)

	l := storetest.NewLoggedShard(t, 1)
	spec := l.Spec("q", "b")
	spec.TTL = 3
	id = l.Add(spec)
	require.True(t, l.S.Bury(l.Now, &id, blame, &l.Fx))
	l.SaveRecords()
	fresh, _ := l.Restart(model.Trust{Complete: true})
	fresh.Pass(3)
	require.EqualValues(t, 1, expiredCount(fresh))
	require.Equal(t, []model.Expired{{Queue: "q", Jobs: 1, Result: model.DeadDeleted}}, fresh.Fx.Expired)
}
