package queues_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
)

// Whenever the statistics are read, they name the same obstacle, and none soon after the consumer has stopped.
func TestObstacleIsSteady(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		rules      model.Rules
		work, rest int64 // milliseconds that the consumer needs for a job, and before it asks again
		want       queues.Obstacle
	}{
		"low rate":                     {model.Rules{Rate: model.Rate{Count: 1, Seconds: 3}}, 10, 300, queues.ByRate},
		"low rate that refuses nobody": {model.Rules{Rate: model.Rate{Count: 1, Seconds: 3}}, 10, 3700, queues.ByRate},
		"high rate":                    {model.Rules{Rate: model.Rate{Count: 20, Seconds: 1}}, 10, 10, queues.ByRate},
		"high rate, slow consumer":     {model.Rules{Rate: model.Rate{Count: 20, Seconds: 1}}, 10, 120, queues.NoObstacle},
		"short jobs":                   {model.Rules{Active: 1}, 50, 720, queues.ByActive},
		"long jobs":                    {model.Rules{Active: 1}, 3000, 720, queues.ByActive},
		"free slots":                   {model.Rules{Active: 2}, 50, 720, queues.NoObstacle},
		"two limits":                   {model.Rules{Active: 1, Rate: model.Rate{Count: 1, Seconds: 1}}, 250, 130, queues.ByActive},
		"one group in order":           {model.Rules{Groups: model.GroupRules{Fair: true, Ordered: true}}, 50, 720, queues.ByGroups},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := storetest.LimitedShard(t, c.rules)
			r.CheckRarely = true
			for range 500 {
				r.AddTo("ann", "x")
			}
			const step, warmUp, stop, end = 10, 5000, 20_000, 28_000
			var shown queues.Obstacle
			var held *jobid.ID
			for at, due := int64(0), int64(0); at <= end; at += step {
				r.Pass(step / 1000.0)
				switch {
				case at < due:
				case held != nil:
					r.S.Ack(r.Now, held, &r.Fx)
					held, due = nil, at+c.rest
				case at < stop:
					due = at + c.rest
					_, _ = r.S.Fetch(r.Now, []byte("q"), model.FetchOptions{}, 1, &r.Fx, func(j *model.Job) bool {
						id := j.ID
						held, due = &id, at+c.work
						return true
					})
				}
				if at%1000 == 0 {
					r.S.BeginStats()
					for _, st := range r.S.ReadStats(r.Now, nil, 10) {
						shown = st.Obstacle
					}
				}
				if warmUp <= at && at < stop {
					require.Equal(t, c.want, shown, "after %d ms", at)
				}
			}
			require.Equal(t, queues.NoObstacle, shown)
		})
	}
}

// After a takeover, the rate of the groups closes the whole queue for a moment, although that has no rate of its own.
func TestObstacleOfAGroupRateAfterATakeover(t *testing.T) {
	t.Parallel()
	r := storetest.LimitedShard(t, model.Rules{Groups: model.GroupRules{Fair: true, Rate: model.Rate{Count: 1, Seconds: 3}}})
	r.AddTo("ann", "x")
	r.S.SetView(&model.View{TookOverAt: r.Now})
	stat, _ := r.S.Stat(r.Now, []byte("q"), true)
	require.Equal(t, queues.ByRate, stat.Obstacle)
}
