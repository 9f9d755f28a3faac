package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

var namedConsumer = model.FetchOptions{Token: true, Consumer: wire.NewConsumer(7, 1)}

func statusOf(r *storetest.Shard, id jobid.ID) model.Status {
	return r.S.Queues.Status(r.Now, id.Number())
}

func TestHistoryOutlastsKicksRestartsAndRewrites(t *testing.T) {
	t.Parallel()
	l := storetest.NewLoggedShard(t, 1)
	id := l.Add(storetest.Tracked(l.Spec("q", "b"), 0))
	lease := func() model.Job { return *l.S.Lease(l.Now, &id, namedConsumer, &l.Fx) }
	unsent := lease()
	require.True(t, l.S.Return(l.Now, &id, unsent.NextQueue, unsent.DeliverySeq, &l.Fx))
	l.Pass(float64(lease().Retry))
	lease()
	require.Nil(t, l.S.Lease(l.Now, &id, namedConsumer, &l.Fx), "a consumer has it")
	require.True(t, l.Nack(id, &protocol.Refusal{Delay: 60}))
	require.True(t, l.S.Enqueue(l.Now, &id, &l.Fx))
	require.True(t, l.S.Bury(l.Now, &id, protocol.Blame{}, &l.Fx))
	lease()
	require.True(t, l.S.Bury(l.Now, &id, protocol.Blame{}, &l.Fx))
	require.True(t, l.S.KickJob(l.Now, &id, &l.Fx))
	l.SaveRecords()
	want := wire.History{
		ChangedAt: statusOf(l.Shard, id).History.ChangedAt, Consumer: namedConsumer.Consumer, Delay: 60, Deliveries: 3, Timeouts: 1, Nacks: 1, Deaths: 2, Kicks: 2,
	}
	for range 2 {
		fresh, _ := l.Restart(model.Trust{Complete: true})
		require.Equal(t, want, statusOf(fresh, id).History)
		l.Rewrite()
	}
	require.True(t, l.S.Ack(l.Now, &id, &l.Fx))
	require.Nil(t, statusOf(l.Shard, id).Job)
	l.Check()
}

func TestNoTwoJobsHaveOneNumber(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	second := storetest.Tracked(r.Spec("q", "second"), 0)
	second.ID = r.Add(storetest.Tracked(r.Spec("q", "first"), 0))
	second.ID.Node()[0]++
	require.Less(t, second.ID.Number(), jobid.Number(1<<53))
	require.ErrorIs(t, storetest.ErrorOf(r.S.Add(r.Now, second, &r.Fx)), model.ErrNumberTaken)
}

func TestEachHolderHasTheAgenda(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	owner := m.Nodes[0]
	require.True(t, owner.S.Queues.BuildAgenda(1))
	var ids []jobid.ID
	for _, delay := range []uint32{900, 500, 500, 0, 0, 0} {
		id, _ := owner.Add(storetest.Tracked(m.Spec("q", "b", 2, 2, 60), delay))
		ids = append(ids, id)
	}
	m.Pass(5)
	owner.Bury(ids[4])
	owner.Bury(ids[3])
	owner.TakeAs("q", namedConsumer)
	m.Pass(5)
	for _, n := range m.Nodes {
		require.True(t, n.S.Queues.BuildAgenda(100))
		require.Equal(t, model.Inventory{Leased: 1, Delayed: 3, Dead: 2}, n.S.Queues.Inventory(m.Now, storetest.ListName))
		require.Equal(t, ids[1], n.S.Queues.First(storetest.ListName, model.Delayed).ID)
		require.Equal(t, ids[4], n.S.Queues.First(storetest.ListName, model.Dead).ID)
		require.Equal(t, namedConsumer.Consumer, statusOf(n.Shard, ids[5]).History.Consumer)
		n.Check()
	}
}

func TestLeaseObeysLimits(t *testing.T) {
	t.Parallel()
	r := storetest.LimitedShard(t, model.Rules{Groups: model.GroupRules{Fair: true, Ordered: true}})
	first := r.AddTo("ann", "1")
	second := r.AddTo("ann", "2")
	require.Nil(t, r.S.Lease(r.Now, &second, namedConsumer, &r.Fx))
	require.NotNil(t, r.S.Lease(r.Now, &first, namedConsumer, &r.Fx))
	require.Nil(t, r.S.Lease(r.Now, &second, namedConsumer, &r.Fx))
	r.Check()
}

func TestTimedPauseOutlastsItsWriterAndARestart(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	a := m.Nodes[0]
	b := m.Nodes[1]
	m.PauseAt(0, "q", model.PauseIn)
	for _, seconds := range []uint32{1, 5} {
		a.Apply(func(s *protocol.Shard) { require.NoError(t, s.PauseFor(m.Now, storetest.ListName, seconds, &a.Fx)) })
	}
	m.Pass(5)
	m.Fail(0)
	storetest.RestartFromLog(b, model.Trust{Complete: true}, storetest.LogSnapshot(b)...)
	m.Pass(4900)
	require.Equal(t, model.PauseIn|model.PauseOut, b.S.Queues.PauseState(storetest.ListName))
	m.Pass(200)
	require.Equal(t, model.PauseIn, b.S.Queues.PauseState(storetest.ListName))
}

// An import adds such jobs with ADDJOB, so they are not tracked yet.
func TestLeaderIsOfferedDelayedAndDeadElements(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	m.Lead(0)
	follower := m.Nodes[1]
	ids := make([]jobid.ID, 2)
	for i := range ids {
		spec := m.Spec("q", "b", 1, 1, 60)
		spec.TTL = model.Forever
		spec.Delay = 900
		ids[i], _ = follower.Add(spec)
	}
	follower.Bury(ids[1])
	require.Zero(t, statusOf(follower.Shard, ids[1]).History.Delay)
	follower.Apply(func(s *protocol.Shard) {
		offered := s.Gathering.Offer(m.Now, model.WholeWalk(), &wire.Gather{Step: wire.AskAll}, nil, &follower.Fx)
		require.Equal(t, ids, offered)
	})
}
