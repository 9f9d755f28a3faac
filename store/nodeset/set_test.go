package nodeset

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// Sets give the same results as maps.
func TestSets(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(1, 2))
	some := func() (list []uint16, all map[uint16]bool) {
		all = map[uint16]bool{}
		for range rng.IntN(20) {
			n := uint16(rng.IntN(150))
			list, all[n] = append(list, n), true
		}
		return list, all
	}
	same := func(s Set, all map[uint16]bool) {
		t.Helper()
		require.Equal(t, len(all), s.Len())
		require.Equal(t, len(all) == 0, s.Empty())
		list := slices.Collect(s.Each)
		require.True(t, slices.IsSorted(list))
		for _, n := range list {
			require.True(t, all[n] && s.Has(n))
		}
	}
	for range 500 {
		a, inA := some()
		b, inB := some()
		x, y := Of(a...), Of(b...)
		union := x.Or(y)
		same(x, inA)
		same(y, inB)
		require.Equal(t, slices.Collect(union.Each), slices.Collect(y.Or(x).Each))
		both, onlyA := maps.Clone(inA), maps.Clone(inA)
		maps.DeleteFunc(both, func(n uint16, _ bool) bool { return !inB[n] })
		maps.DeleteFunc(onlyA, func(n uint16, _ bool) bool { return inB[n] })
		with, without := x, x
		for _, n := range b {
			with, without = with.With(n), without.Without(n)
		}
		same(x.And(y), both)
		same(x.Minus(y), onlyA)
		same(without, onlyA)
		require.Equal(t, union, with)
		require.Equal(t, len(onlyA) == 0, x.In(y))
		for n := range inB {
			inA[n] = true
		}
		same(union, inA)
		require.True(t, x.In(union) && y.In(union))
		same(x.Or(Set{}), mapOf(a))
		same(Set{}.Or(x), mapOf(a))
	}
}

func mapOf(list []uint16) map[uint16]bool {
	all := map[uint16]bool{}
	for _, n := range list {
		all[n] = true
	}
	return all
}
