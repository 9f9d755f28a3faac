package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
)

// Whenever the statistics are read, they name the same obstacle, and none soon after the consumer has stopped.
func TestObstacleIsSteady(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		rules      Rules
		work, rest int64 // milliseconds that the consumer needs for a job, and before it asks again
		want       Obstacle
	}{
		"low rate":                     {Rules{Rate: Rate{1, 3}}, 10, 300, ByRate},
		"low rate that refuses nobody": {Rules{Rate: Rate{1, 3}}, 10, 3700, ByRate},
		"high rate":                    {Rules{Rate: Rate{20, 1}}, 10, 10, ByRate},
		"high rate, slow consumer":     {Rules{Rate: Rate{20, 1}}, 10, 120, NoObstacle},
		"short jobs":                   {Rules{Active: 1}, 50, 720, ByActive},
		"long jobs":                    {Rules{Active: 1}, 3000, 720, ByActive},
		"free slots":                   {Rules{Active: 2}, 50, 720, NoObstacle},
		"two limits":                   {Rules{Active: 1, Rate: Rate{1, 1}}, 250, 130, ByActive},
		"one group in order":           {Rules{Groups: GroupRules{Fair: true, Ordered: true}}, 50, 720, ByGroups},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := limitedShard(t, c.rules)
			r.checkRarely = true
			for range 500 {
				r.addTo("ann", "x")
			}
			const step, warmUp, stop, end = 10, 5000, 20_000, 28_000
			var shown Obstacle
			var held *jobid.ID
			for at, due := int64(0), int64(0); at <= end; at += step {
				r.pass(step / 1000.0)
				switch {
				case at < due:
				case held != nil:
					r.s.Ack(r.now, held, &r.fx)
					held, due = nil, at+c.rest
				case at < stop:
					due = at + c.rest
					_, _ = r.s.Fetch(r.now, []byte("q"), Taking{}, 1, &r.fx, func(j *Job) bool {
						id := j.ID
						held, due = &id, at+c.work
						return true
					})
				}
				if at%1000 == 0 {
					r.s.BeginStats()
					for _, st := range r.s.ReadStats(r.now, nil, 10) {
						shown = st.Obstacle
					}
				}
				if warmUp <= at && at < stop {
					require.Equal(t, c.want, shown, "after %d ms", at)
				}
			}
			require.Equal(t, NoObstacle, shown)
		})
	}
}

// After a takeover, the rate of the groups closes the whole queue for a moment, although that has no rate of its own.
func TestObstacleOfAGroupRateAfterATakeover(t *testing.T) {
	t.Parallel()
	r := limitedShard(t, Rules{Groups: GroupRules{Fair: true, Rate: Rate{1, 3}}})
	r.addTo("ann", "x")
	r.s.SetView(&View{TookOverAt: r.now})
	stat, _ := r.s.Stat(r.now, []byte("q"), true)
	require.Equal(t, ByRate, stat.Obstacle)
}
