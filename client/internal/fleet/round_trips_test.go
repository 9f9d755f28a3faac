//go:build integration

package fleet

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// An add and a job of a busy worker each take one round trip between the application and its node.
func TestRoundTrips(t *testing.T) {
	t.Parallel()
	const jobs = 200
	const besides = jobs / 4 // for connecting, and for what a slow machine makes due, such as discovery
	newScenario(t, allDrivers, startNode(t)).step("count", func(t *testing.T, a *app) {
		p := a.behindProxy()
		count := func(what string, each int, run func()) {
			before := p.roundTrips()
			run()
			trips := p.roundTrips() - before
			t.Logf("%s: %.2f round trips", what, float64(trips)/jobs)
			require.LessOrEqual(t, trips, each*jobs+besides, what)
		}
		addAll := func(name string, delay int) func() {
			return func() {
				for i := range jobs {
					require.Equal(t, "ok", a.try(request{Body: fmt.Sprint("ok ", name, i), Delay: delay}))
				}
			}
		}
		a.add("hold a")
		count("an add", 1, addAll("now", 0))
		if slices.Contains(languages, a.driver) {
			count("a delayed add", 1, addAll("later", 3600))
		}
		a.work()
		a.await("start a")
		perJob := 1
		// Laravel decides whether to go on only after the report. Celery prefetches, so its tasks wait for neither command.
		if a.driver == "laravel" || a.driver == "celery" {
			perJob = 2
		}
		count("a job", perJob, func() {
			a.open("a")
			a.awaitDone(1 + jobs)
		})
	})
}
