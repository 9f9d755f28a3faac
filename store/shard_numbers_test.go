package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

var namedConsumer = Taking{Token: true, Consumer: wire.NewConsumer(7, 1)}

func tracked(spec *Spec, delay uint32) *Spec {
	spec.Tracked, spec.Side, spec.TTL, spec.Delay = true, Tail, Forever, delay
	return spec
}

func (r *testShard) status(id jobid.ID) Status { return r.s.Status(r.now, id.Number()) }

func TestHistoryOutlastsKicksRestartsAndRewrites(t *testing.T) {
	t.Parallel()
	l := newLoggedShard(t, 1)
	id := l.add(tracked(l.spec("q", "b"), 0))
	lease := func() Job { return *l.s.Lease(l.now, &id, namedConsumer, &l.fx) }
	unsent := lease()
	require.True(t, l.s.Return(l.now, &id, unsent.NextQueue, unsent.DeliverySeq, &l.fx))
	l.pass(float64(lease().Retry))
	lease()
	require.Nil(t, l.s.Lease(l.now, &id, namedConsumer, &l.fx), "a consumer has it")
	require.True(t, l.nack(id, &Refusal{Delay: 60}))
	require.True(t, l.s.Enqueue(l.now, &id, &l.fx))
	require.True(t, l.s.Bury(l.now, &id, Blame{}, &l.fx))
	lease()
	require.True(t, l.s.Bury(l.now, &id, Blame{}, &l.fx))
	require.True(t, l.s.KickJob(l.now, &id, &l.fx))
	l.saveRecords()
	want := wire.History{
		ChangedAt: l.status(id).History.ChangedAt, Consumer: namedConsumer.Consumer, Delay: 60, Deliveries: 3, Timeouts: 1, Nacks: 1, Deaths: 2, Kicks: 2,
	}
	for range 2 {
		fresh, _ := l.restart(Trust{Complete: true})
		require.Equal(t, want, fresh.status(id).History)
		l.rewrite()
	}
	require.True(t, l.s.Ack(l.now, &id, &l.fx))
	require.Nil(t, l.status(id).Job)
	l.check()
}

func TestNoTwoJobsHaveOneNumber(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	second := tracked(r.spec("q", "second"), 0)
	second.ID = r.add(tracked(r.spec("q", "first"), 0))
	second.ID.Node()[0]++
	require.Less(t, second.ID.Number(), jobid.Number(1<<53))
	require.ErrorIs(t, errorOf(r.s.Add(r.now, second, &r.fx)), ErrNumberTaken)
}

func TestEachHolderHasTheAgenda(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	owner := m.nodes[0]
	require.True(t, owner.s.BuildAgenda(1))
	var ids []jobid.ID
	for _, delay := range []uint32{900, 500, 500, 0, 0, 0} {
		id, _ := owner.add(tracked(m.spec("q", "b", 2, 2, 60), delay))
		ids = append(ids, id)
	}
	m.pass(5)
	owner.bury(ids[4])
	owner.bury(ids[3])
	owner.takeAs("q", namedConsumer)
	m.pass(5)
	for _, n := range m.nodes {
		require.True(t, n.s.BuildAgenda(100))
		require.Equal(t, Inventory{Leased: 1, Delayed: 3, Dead: 2}, n.s.Inventory(m.now, listName))
		require.Equal(t, ids[1], n.s.First(listName, Delayed).ID)
		require.Equal(t, ids[4], n.s.First(listName, Dead).ID)
		require.Equal(t, namedConsumer.Consumer, n.status(ids[5]).History.Consumer)
		n.check()
	}
}

func TestLeaseObeysLimits(t *testing.T) {
	t.Parallel()
	r := limitedShard(t, Rules{Groups: GroupRules{Fair: true, Ordered: true}})
	first, second := r.addTo("ann", "1"), r.addTo("ann", "2")
	require.Nil(t, r.s.Lease(r.now, &second, namedConsumer, &r.fx))
	require.NotNil(t, r.s.Lease(r.now, &first, namedConsumer, &r.fx))
	require.Nil(t, r.s.Lease(r.now, &second, namedConsumer, &r.fx))
	r.check()
}

func TestTimedPauseOutlastsItsWriterAndARestart(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	a, b := m.nodes[0], m.nodes[1]
	m.pauseAt(0, "q", PauseIn)
	for _, seconds := range []uint32{1, 5} {
		a.apply(func(s *Shard) { require.NoError(t, s.PauseFor(m.now, listName, seconds, &a.fx)) })
	}
	m.pass(5)
	m.fail(0)
	restartFromLog(b, Trust{Complete: true}, logSnapshot(b)...)
	m.pass(4900)
	require.Equal(t, PauseIn|PauseOut, b.s.PauseState(listName))
	m.pass(200)
	require.Equal(t, PauseIn, b.s.PauseState(listName))
}

// An import adds such jobs with ADDJOB, so they are not tracked yet.
func TestLeaderIsOfferedDelayedAndDeadElements(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	m.lead(0)
	follower, ids := m.nodes[1], make([]jobid.ID, 2)
	for i := range ids {
		spec := m.spec("q", "b", 1, 1, 60)
		spec.TTL, spec.Delay = Forever, 900
		ids[i], _ = follower.add(spec)
	}
	follower.bury(ids[1])
	require.Zero(t, follower.status(ids[1]).History.Delay)
	follower.apply(func(s *Shard) {
		_, offered := s.Offer(m.now, 0, 100, &wire.Gather{Step: wire.AskAll}, nil, &follower.fx)
		require.Equal(t, ids, offered)
	})
}
