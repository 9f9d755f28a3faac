package store

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

func (r *testShard) element(list, body string, side Side) *Spec {
	spec := r.spec(list, body)
	spec.TTL, spec.Side = Forever, side
	return spec
}

func (r *testShard) pushTo(list string, side Side, bodies ...string) {
	for _, body := range bodies {
		_, _, err := r.s.Push(r.now, []Spec{*r.element(list, body, side)}, false, &r.fx)
		require.NoError(r.t, err)
	}
	r.check()
}

// insertAt is LINSERT. It returns how many elements had to be shifted.
func (r *testShard) insertAt(list string, g Gap, body string) (shifted int) {
	_, crowded, err := r.s.Insert(r.now, r.element(list, body, Right), g, &r.fx)
	if require.NoError(r.t, err); !crowded {
		return 0
	}
	before, shifts := r.fromLeft(list), r.s.Spread([]byte(list), g)
	m := &Move{To: []byte(list), NewID: func(uint32, bool) jobid.ID { return r.id(list, false) }}
	for i := range shifts {
		require.NoError(r.t, ShiftJob(r.now, r.s, r.s, m, &shifts[i], &r.fx))
		if len(shifts) < 20 {
			require.Equal(r.t, before, r.fromLeft(list), "the order holds after each shift")
		}
	}
	_, crowded, err = r.s.Insert(r.now, r.element(list, body, Right), g, &r.fx)
	require.NoError(r.t, err)
	require.False(r.t, crowded)
	return len(shifts)
}

func (r *testShard) fromLeft(list string) (bodies []string) {
	r.s.List([]byte(list), Left, 0, 1<<30, func(j *Job) bool {
		bodies = append(bodies, string(j.Body))
		return true
	})
	return bodies
}

// However insertions crowd a list, it has the order of a slice, also after a restart, and few elements are shifted.
func TestInsertKeepsTheOrder(t *testing.T) {
	t.Parallel()
	const inserts = 3000
	for name, place := range map[string]func(l *loggedShard, i, length int) int{
		"after one element": func(*loggedShard, int, int) int { return 1 },
		"after the latest":  func(_ *loggedShard, i, _ int) int { return i + 1 },
		"in the middle":     func(_ *loggedShard, _, length int) int { return length / 2 },
		"near the middle":   func(l *loggedShard, _, length int) int { return length/2 + l.rnd.IntN(3) - 1 },
		"anywhere":          func(l *loggedShard, _, length int) int { return l.rnd.IntN(length + 1) },
	} {
		for _, side := range []Side{Left, Right} {
			t.Run(name+" "+side.String(), func(t *testing.T) {
				t.Parallel()
				l := newLoggedShard(t, 1)
				l.pushTo("q", side, "a", "b", "c")
				want, shifted := l.fromLeft("q"), 0
				for i := range inserts {
					at, body := place(l, i, len(want)), fmt.Sprint(i)
					g := Gap{at, Left}
					if at == len(want) || at > 0 && i%2 == 0 {
						g = Gap{at - 1, Right}
					}
					shifted += l.insertAt("q", g, body)
					if want = slices.Insert(want, at, body); i%10 == 0 {
						at = l.rnd.IntN(len(want))
						want[at] = "new " + body
						require.NoError(t, errorOf(l.s.Set(l.now, l.element("q", want[at], Right), at, &l.fx)))
					}
				}
				l.pushTo("q", Right, "right")
				l.pushTo("q", Left, "left")
				want = slices.Concat([]string{"left"}, want, []string{"right"})
				require.Equal(t, want, l.fromLeft("q"))
				require.Less(t, shifted, 20*inserts)
				l.saveRecords()
				fresh, _ := l.restart(Trust{Complete: true})
				require.Equal(t, want, fresh.fromLeft("q"))
			})
		}
	}
}

func TestInsertBesideAnUrgentJob(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	r.pushTo("q", Right, "a", "b")
	urgent := r.spec("q", "urgent")
	urgent.Attributes = &wire.Attributes{Priority: 1}
	r.add(urgent)
	r.insertAt("q", Gap{0, Left}, "first")
	r.insertAt("q", Gap{1, Right}, "third")
	r.insertAt("q", Gap{3, Left}, "fourth")
	require.NoError(t, errorOf(r.s.Set(r.now, r.element("q", "second", Right), 1, &r.fx)))
	require.Equal(t, []string{"first", "second", "third", "fourth", "a", "b"}, r.fromLeft("q"))
}

func TestFindInALongList(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	r.checkRarely = true
	for i := range 2000 {
		r.pushTo("q", Left, fmt.Sprint(i%700))
	}
	for side, want := range map[Side][]int{Left: {594, 1294, 1994}, Right: {5, 705, 1405}} {
		var got []int
		for from := 0; from >= 0; {
			from = r.s.Find([]byte("q"), []byte("5"), side, from, 333, func(at int) bool {
				got = append(got, at)
				return true
			})
		}
		require.Equal(t, want, got)
	}
}
