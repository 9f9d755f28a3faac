package store

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
)

// takeUpTo is takeAll for at most n jobs.
func (r *testShard) takeUpTo(n int) (ids []jobid.ID) {
	_, _ = r.s.Fetch(r.now, []byte("q"), Taking{}, n, &r.fx, func(j *Job) bool {
		ids = append(ids, j.ID)
		return true
	})
	return ids
}

// Bad jobs come first, and again at once. They cost a rest each at most, however many good jobs wait.
func TestBadJobsKeepNoQueueClosed(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		rules    Rules
		groups   int // of the bad jobs; 0: that of the good ones
		priority uint32
	}{
		"plain":       {priority: 1024},
		"urgent":      {priority: 1},
		"one group":   {Rules{Groups: GroupRules{Fair: true}}, 0, 1},
		"many groups": {Rules{Groups: GroupRules{Fair: true}}, 7, 1024},
		"ordered":     {Rules{Groups: GroupRules{Fair: true, Ordered: true}}, 7, 1024},
	} {
		for _, n := range []struct{ bad, limit, workers int }{{1, 3, 1}, {1, 1, 1}, {5, 3, 1}, {5, 3, 4}, {5, 1, 8}, {30, 3, 1}, {30, 3, 4}} {
			t.Run(fmt.Sprint(name, n), func(t *testing.T) {
				c.rules.Breaker = Rate{uint32(n.limit), 1}
				r := limitedShard(t, c.rules)
				var bad []jobid.ID
				for i := range n.bad {
					spec := r.groupSpec("good", "")
					if spec.Attributes.Priority = c.priority; c.groups > 0 {
						spec.Attributes.Group = fmt.Append(nil, i%c.groups)
					}
					bad = append(bad, r.add(spec))
				}
				left, rests := 200, 0
				for range left {
					r.addTo("good", "")
				}
				for round := 0; left > 0 && round < 2000; round++ {
					ids := r.takeUpTo(n.workers)
					if len(ids) == 0 {
						rests++
						r.pass(1)
					}
					for _, id := range ids {
						if slices.Contains(bad, id) {
							r.s.Nack(r.now, &id, nil, &r.fx)
						} else if r.s.Ack(r.now, &id, &r.fx) {
							left--
						}
					}
				}
				require.Zero(t, left)
				require.LessOrEqual(t, rests, n.bad)
			})
		}
	}
}

// A wary breaker still protects the service, also if each job has failed before.
func TestBreakerOpensInEachOutage(t *testing.T) {
	t.Parallel()
	r := limitedShard(t, Rules{Breaker: Rate{3, 1}})
	for range 10 {
		r.addTo("", "")
	}
	failAll := func() (failed int) {
		for ids := r.takeUpTo(1); len(ids) > 0 && failed < 100; ids = r.takeUpTo(1) {
			r.nack(ids[0], nil)
			failed++
		}
		r.pass(1)
		return failed
	}
	for range 10 {
		require.Contains(t, []int{3, 4}, failAll())
		require.Equal(t, 1, failAll())
		require.Equal(t, 1, failAll())
		r.s.Ack(r.now, &r.takeUpTo(1)[0], &r.fx)
	}
}

func TestFreeTrialDecidesNothing(t *testing.T) {
	t.Parallel()
	r := limitedShard(t, Rules{Breaker: Rate{1, 1}})
	for range 4 {
		r.addTo("", "")
	}
	r.s.Bury(r.now, &r.takeUpTo(1)[0], Blame{}, &r.fx)
	require.Equal(t, ByBreaker, r.obstacle())
	r.pass(1)
	first := r.takeAll()
	r.nack(first[0], &Refusal{Free: true})
	second := r.takeAll()
	require.Len(t, second, 1)
	require.NotEqual(t, first, second)
}
