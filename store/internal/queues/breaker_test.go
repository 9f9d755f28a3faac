package queues_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// Bad jobs come first, and again at once. They cost a rest each at most, however many good jobs wait.
func TestBadJobsKeepNoQueueClosed(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		rules    model.Rules
		groups   int // of the bad jobs; 0: that of the good ones
		priority uint32
	}{
		"plain":       {priority: 1024},
		"urgent":      {priority: 1},
		"one group":   {model.Rules{Groups: model.GroupRules{Fair: true}}, 0, 1},
		"many groups": {model.Rules{Groups: model.GroupRules{Fair: true}}, 7, 1024},
		"ordered":     {model.Rules{Groups: model.GroupRules{Fair: true, Ordered: true}}, 7, 1024},
	} {
		for _, n := range []struct{ bad, limit, workers int }{{1, 3, 1}, {1, 1, 1}, {5, 3, 1}, {5, 3, 4}, {5, 1, 8}, {30, 3, 1}, {30, 3, 4}} {
			t.Run(fmt.Sprint(name, n), func(t *testing.T) {
				c.rules.Breaker = model.Rate{Count: uint32(n.limit), Seconds: 1}
				r := storetest.LimitedShard(t, c.rules)
				var bad []jobid.ID
				for i := range n.bad {
					spec := r.GroupSpec("good", "")
					spec.Attributes.Priority = c.priority
					if c.groups > 0 {
						spec.Attributes.Group = fmt.Append(nil, i%c.groups)
					}
					bad = append(bad, r.Add(spec))
				}
				left := 200
				rests := 0
				for range left {
					r.AddTo("good", "")
				}
				for round := 0; left > 0 && round < 2000; round++ {
					ids := r.TakeUpTo(n.workers)
					if len(ids) == 0 {
						rests++
						r.Pass(1)
					}
					for _, id := range ids {
						if slices.Contains(bad, id) {
							r.S.Nack(r.Now, &id, nil, &r.Fx)
						} else if r.S.Ack(r.Now, &id, &r.Fx) {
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
	r := storetest.LimitedShard(t, model.Rules{Breaker: model.Rate{Count: 3, Seconds: 1}})
	for range 10 {
		r.AddTo("", "")
	}
	failAll := func() (failed int) {
		for ids := r.TakeUpTo(1); len(ids) > 0 && failed < 100; ids = r.TakeUpTo(1) {
			r.Nack(ids[0], nil)
			failed++
		}
		r.Pass(1)
		return failed
	}
	for range 10 {
		require.Contains(t, []int{3, 4}, failAll())
		require.Equal(t, 1, failAll())
		require.Equal(t, 1, failAll())
		r.S.Ack(r.Now, &r.TakeUpTo(1)[0], &r.Fx)
	}
}

func TestFreeTrialDecidesNothing(t *testing.T) {
	t.Parallel()
	r := storetest.LimitedShard(t, model.Rules{Breaker: model.Rate{Count: 1, Seconds: 1}})
	for range 4 {
		r.AddTo("", "")
	}
	r.S.Bury(r.Now, &r.TakeUpTo(1)[0], protocol.Blame{}, &r.Fx)
	require.Equal(t, model.ByBreaker, r.Obstacle())
	r.Pass(1)
	first := r.TakeAll()
	r.Nack(first[0], &protocol.Refusal{Free: true})
	second := r.TakeAll()
	require.Len(t, second, 1)
	require.NotEqual(t, first, second)
}

// The order in which timers of the same millisecond fire depends on the time.
func TestBreakerIgnoresTheOrderOfLeasesThatEndTogether(t *testing.T) {
	t.Parallel()
	for offset := range unit.Millis(64) {
		r := storetest.LimitedShard(t, model.Rules{Breaker: model.Rate{Count: 2, Seconds: 1}})
		r.Now += offset
		add := func() {
			spec := r.GroupSpec("", "")
			spec.Retry = 5
			r.Add(spec)
		}
		add()
		add()
		for _, id := range r.TakeUpTo(2) {
			r.Nack(id, nil)
		}
		r.Pass(1)
		r.S.Ack(r.Now, &r.TakeUpTo(1)[0], &r.Fx)
		add()
		require.Len(t, r.TakeUpTo(2), 2)
		r.Pass(5)
		require.Len(t, r.TakeUpTo(2), 2, "only the failure of the new job counts")
	}
}

// The job with the fewest failures succeeds, and then the leases of a new job and of one that has failed twice end together.
func TestBreakerIgnoresThatOrderWithoutAWitness(t *testing.T) {
	t.Parallel()
	for offset := range unit.Millis(64) {
		r := storetest.LimitedShard(t, model.Rules{Breaker: model.Rate{Count: 2, Seconds: 1}})
		r.Now += offset
		add := func() jobid.ID {
			spec := r.GroupSpec("", "")
			spec.Retry = 5
			return r.Add(spec)
		}
		add()
		for range 2 {
			r.Nack(r.TakeAll()[0], nil)
		}
		add()
		r.Pass(1)
		r.S.Ack(r.Now, &r.TakeUpTo(1)[0], &r.Fx)
		add()
		witness := add()
		require.Len(t, r.TakeAll(), 3)
		r.S.Ack(r.Now, &witness, &r.Fx)
		r.Pass(5)
		require.Equal(t, model.ByBreaker, r.Obstacle(), "both failures count")
	}
}
