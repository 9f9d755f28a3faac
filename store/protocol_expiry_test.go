package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func (r *testShard) expired() uint64 { return r.s.Counts().Events[EventExpired] }

func TestExpiryIsReported(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	for _, retry := range []uint32{0, 5, 5} {
		spec := r.spec("q", "x")
		spec.TTL, spec.Retry = 3, retry
		r.add(spec)
	}
	r.fetch("q", 2)
	r.pass(3)
	require.Equal(t, []Expired{{"q", 2, false}}, r.fx.Expired, "a delivered job with RETRY 0 is not lost")
}

func TestExpiredJobIsKeptAsADeadOne(t *testing.T) {
	t.Parallel()
	r := limitedShard(t, Rules{KeepsExpired: true})
	spec := r.spec("q", "x")
	spec.TTL = 3
	id, buried := r.add(spec), r.add(spec)
	r.s.Bury(r.now, &buried, Blame{Reason: []byte("bad")}, &r.fx)
	r.pass(3)
	require.Equal(t, []Expired{{"q", 1, true}}, r.fx.Expired)
	require.Equal(t, Dead, r.get(id).State)
	require.Equal(t, "expired", string(r.get(id).Attributes.Reason))
	require.Equal(t, "bad", string(r.get(buried).Attributes.Reason))
	r.pass(expiredKept/1000 - 4)
	require.Equal(t, 2, r.s.Jobs())
	r.pass(4)
	require.Zero(t, r.s.Jobs())
	require.EqualValues(t, 2, r.expired(), "each counts once")
}

func TestKeyOfAKeptJobEndsWithItsTTL(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		keyFor uint32
		buried bool
	}{{0, false}, {0, true}, {2, false}, {20, false}} {
		r := limitedShard(t, Rules{KeepsExpired: true})
		run := func() *Spec {
			spec := r.spec("q", "x")
			spec.TTL, spec.Unique, spec.For = 5, []byte("key"), c.keyFor
			return spec
		}
		first := r.add(run())
		if c.buried {
			r.s.Bury(r.now, &first, Blame{Reason: []byte("bad")}, &r.fx)
		}
		r.pass(float64(max(5, c.keyFor) - 1))
		require.Equal(t, &Taken{first}, errorOf(r.s.Add(r.now, run(), &r.fx)), "%+v", c)
		r.pass(2)
		second := r.add(run())
		require.Equal(t, Dead, r.get(first).State)
		require.Equal(t, &Taken{second}, errorOf(r.s.Add(r.now, run(), &r.fx)), "%+v", c)
	}
}

func TestExpiredJobCountsOnceInTheCluster(t *testing.T) {
	t.Parallel()
	for _, rules := range []*Rules{nil, {KeepsExpired: true}} {
		for _, killed := range []bool{false, true} {
			m := newMesh(t, 3)
			for _, n := range m.nodes {
				n.setRules(rules)
			}
			for i := range 12 {
				spec := m.spec("q", "x", 3, 3, 60)
				spec.TTL, spec.Delay = 9, uint32(i%2*8)
				m.nodes[0].add(spec)
			}
			m.pass(100)
			m.nodes[0].fetch("q", 2)
			if m.pass(1000); killed {
				m.kill(0)
			}
			m.pass(20_000)
			sum := m.nodes[1].expired() + m.nodes[2].expired()
			if !killed {
				sum += m.nodes[0].expired()
			}
			require.EqualValues(t, 12, sum, "rules %v, killed %t", rules, killed)
			if rules != nil {
				require.Equal(t, 12, m.nodes[1].s.Counts().Jobs[ClassDead])
			}
		}
	}
}
