package node

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/glob"
	"github.com/disqo/disqo/store"
)

func searchFor(f Filter, pattern string) *Search {
	q := &Search{Filter: f, Visible: func(queue string) bool { return queue != "hidden" }}
	if q.States == 0 {
		q.States = AllStates
	}
	if pattern != "" {
		q.Body = glob.NewMatcher(pattern)
	}
	return q
}

// findAll returns the jobs of all steps of a search.
func findAll(t *testing.T, n *Node, f Filter, pattern string, limit int) (all []store.ID) {
	for from := uint64(0); from < EndPosition; {
		ids, next := n.FindJobs(searchFor(f, pattern), from, limit)
		require.Greater(t, next, from)
		require.LessOrEqual(t, len(ids), limit+1)
		require.False(t, slices.ContainsFunc(ids, func(id store.ID) bool { return PositionOf(&id) < from || PositionOf(&id) >= next }))
		all, from = append(all, ids...), next
	}
	return all
}

// Frequent matches are found by the index and rare ones by sweeps. Neither they nor the number of shards change the result.
func TestFindJobs(t *testing.T) {
	t.Parallel()
	for _, shards := range []int{1, 16, 64} {
		n := newNode(t, Options{Shards: shards, Manual: true})
		var all, small, rare, dead []store.ID
		for i := range 12_000 {
			queue, body := "big", fmt.Sprint("job ", i)
			if i%10 == 0 {
				queue = fmt.Sprint("small", i%7)
			}
			if i%500 == 1 {
				body = strings.Repeat(".", i*10) + "rare"
			}
			id := add(t, n, spec(queue, body))
			if all = append(all, id); queue == "small3" {
				small = append(small, id)
			}
			if i%500 == 1 {
				rare = append(rare, id)
			}
			if i%1000 == 7 {
				_, err := n.buryHere(&id, "bounced")
				require.NoError(t, err)
				dead = append(dead, id)
			}
		}
		add(t, n, spec("hidden", "rare"))
		for _, test := range []struct {
			filter  Filter
			pattern string
			want    []store.ID
		}{
			{Filter{}, "", all}, {Filter{Queue: []byte("small3")}, "job*", small}, {Filter{}, "*rare", rare},
			{Filter{States: Dead.Of()}, "", dead}, {Filter{Queue: []byte("big"), Reason: []byte("bounced")}, "", dead},
			{Filter{Queue: []byte("none")}, "", nil}, {Filter{States: Delayed.Of()}, "", nil},
		} {
			var scanned []store.ID
			for cursor, first := uint64(0), true; first || cursor != 0; first = false {
				cursor = n.SearchJobs(searchFor(test.filter, test.pattern), cursor, 700, true, func(j *Job) bool {
					scanned = append(scanned, j.ID)
					return len(scanned)%50 != 0
				})
			}
			for _, list := range [][]store.ID{scanned, test.want} {
				slices.SortStableFunc(list, func(a, b store.ID) int { return cmp.Compare(PositionOf(&a), PositionOf(&b)) })
			}
			require.Equal(t, test.want, scanned)
			for _, limit := range []int{1 + len(test.want)/5, 1000} {
				require.Equal(t, setOf(test.want), setOf(findAll(t, n, test.filter, test.pattern, limit)), "%d shards, %+v", shards, test.filter)
			}
		}
	}
}

// setOf returns how often each id is in a list.
func setOf(ids []store.ID) map[store.ID]int {
	set := map[store.ID]int{}
	for _, id := range ids {
		set[id]++
	}
	return set
}

// The node that has a job says most about it. When that node has died, the other holders know in which state it was.
func TestSightings(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	c.run(time.Second)
	first := c.nodes[0]
	jobs := map[State]store.ID{store.Active: first.add("q", 0), store.Queued: first.add("q", 0), Delayed: first.add("q", 600)}
	first.fetch("q", 1)
	c.run(time.Second)
	sight := func(m *testNode, id store.ID) (seen Sighting) {
		require.True(t, m.Sight(&id, func(_ *Job, s Sighting) { seen = s }))
		return seen
	}
	for state, id := range jobs {
		for _, m := range c.nodes {
			require.Equal(t, []any{state, m == first}, []any{sight(m, id).State, sight(m, id).Own})
			require.Equal(t, m != first, sight(first, id).Compare(sight(m, id)) > 0)
		}
	}
	first.stopped, first.refuses = true, true
	c.run(10 * time.Second)
	for state, id := range jobs {
		for _, m := range c.nodes[1:] {
			require.Equal(t, []store.ID{id}, findAll(t, m.Node, Filter{States: state.Of()}, "", 10), state)
		}
	}
}
