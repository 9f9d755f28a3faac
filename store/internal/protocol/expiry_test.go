package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

func expiredCount(r *storetest.Shard) uint64 { return r.S.Queues.Counts().Events[model.EventExpired] }

func TestExpiryIsReported(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	for _, retry := range []uint32{0, 5, 5} {
		spec := r.Spec("q", "x")
		spec.TTL = 3
		spec.Retry = retry
		r.Add(spec)
	}
	r.Fetch("q", 2)
	r.Pass(3)
	require.Equal(t, []model.Expired{{Queue: "q", Jobs: 2, Result: model.Lost}}, r.Fx.Expired, "a delivered job with RETRY 0 is not lost")
}

func TestExpiredJobIsKeptAsADeadOne(t *testing.T) {
	t.Parallel()
	r := storetest.LimitedShard(t, model.Rules{KeepsExpired: true})
	spec := r.Spec("q", "x")
	spec.TTL = 3
	id := r.Add(spec)
	buried := r.Add(spec)
	r.S.Bury(r.Now, &buried, protocol.Blame{Reason: []byte("bad")}, &r.Fx)
	r.Pass(3)
	require.Equal(t, []model.Expired{{Queue: "q", Jobs: 1, Result: model.KeptAsDead}}, r.Fx.Expired)
	require.Equal(t, model.Dead, r.Get(id).State)
	require.Equal(t, "expired", string(r.Get(id).Attributes.Reason))
	require.Equal(t, "bad", string(r.Get(buried).Attributes.Reason))
	r.Pass(protocol.ExpiredKept/1000 - 4)
	require.Equal(t, 2, r.S.Jobs())
	r.Pass(4)
	require.Zero(t, r.S.Jobs())
	require.EqualValues(t, 2, expiredCount(r), "each counts once")
}

func TestKeyOfAKeptJobEndsWithItsTTL(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		keyFor uint32
		buried bool
	}{{0, false}, {0, true}, {2, false}, {20, false}} {
		r := storetest.LimitedShard(t, model.Rules{KeepsExpired: true})
		run := func() *model.Spec {
			spec := r.Spec("q", "x")
			spec.TTL = 5
			spec.Unique = []byte("key")
			spec.For = c.keyFor
			return spec
		}
		first := r.Add(run())
		if c.buried {
			r.S.Bury(r.Now, &first, protocol.Blame{Reason: []byte("bad")}, &r.Fx)
		}
		r.Pass(float64(max(5, c.keyFor) - 1))
		require.Equal(t, &model.Taken{ID: first}, storetest.ErrorOf(r.S.Add(r.Now, run(), &r.Fx)), "%+v", c)
		r.Pass(2)
		second := r.Add(run())
		require.Equal(t, model.Dead, r.Get(first).State)
		require.Equal(t, &model.Taken{ID: second}, storetest.ErrorOf(r.S.Add(r.Now, run(), &r.Fx)), "%+v", c)
	}
}

func TestExpiredJobCountsOnceInTheCluster(t *testing.T) {
	t.Parallel()
	for _, rules := range []*model.Rules{nil, {KeepsExpired: true}} {
		for _, killed := range []bool{false, true} {
			m := storetest.NewMesh(t, 3)
			for _, n := range m.Nodes {
				n.SetRules(rules)
			}
			for i := range 12 {
				spec := m.Spec("q", "x", 3, 3, 60)
				spec.TTL = 9
				spec.Delay = uint32(i % 2 * 8)
				m.Nodes[0].Add(spec)
			}
			m.Pass(100)
			m.Nodes[0].Fetch("q", 2)
			m.Pass(1000)
			if killed {
				m.Kill(0)
			}
			m.Pass(20_000)
			sum := expiredCount(m.Nodes[1].Shard) + expiredCount(m.Nodes[2].Shard)
			if !killed {
				sum += expiredCount(m.Nodes[0].Shard)
			}
			require.EqualValues(t, 12, sum, "rules %v, killed %t", rules, killed)
			if rules != nil {
				require.Equal(t, 12, m.Nodes[1].S.Queues.Counts().Jobs[model.ClassDead])
			}
		}
	}
}

// A holder misses the job's next death, and first hears of it in a question, which has no reason.
func TestMissedDeathEndsAnExpiry(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	for _, n := range m.Nodes {
		n.SetRules(&model.Rules{KeepsExpired: true})
	}
	spec := m.Spec("q", "x", 2, 2, 60)
	spec.TTL = 3
	owner := m.Nodes[0]
	id, _ := owner.Add(spec)
	kick := func(s *protocol.Shard) { require.True(t, s.KickJob(m.Now, &id, &owner.Fx)) }
	m.Pass(4000)
	owner.Apply(kick)
	m.Pass(100)
	require.True(t, m.Attributes(id, 1).Expired)

	m.Partition([]int{0}, []int{1})
	owner.Apply(func(s *protocol.Shard) { require.True(t, s.Bury(m.Now, &id, protocol.Blame{}, &owner.Fx)) })
	owner.Apply(kick)
	receiveFrom(m.Nodes[1], 0, &wire.WillQueue{ID: id, Attributes: owner.S.Table.AttributesWithoutReason(owner.S.Table.Handle(&id))})
	m.Heal()
	m.Pass(60_000)
	for node := range m.Nodes {
		require.Empty(t, m.Attributes(id, node).Reason, "node %d", node)
	}
}
