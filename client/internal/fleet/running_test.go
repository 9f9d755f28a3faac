//go:build integration

package fleet

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A new text replaces the old one, and is cut between two characters. Renewals repeat it.
func TestProgress(t *testing.T) {
	t.Parallel()
	cut := strings.Repeat("€", 512/len("€"))
	newScenario(t, allDrivers, startNode(t)).step("report", func(t *testing.T, a *app) {
		p := a.behindProxy()
		a.begin("progress")
		id := a.jobs()[0]
		until(t, "the first text is shown", func() bool { return a.field(id, "progress") == "1%" })
		a.open("a-more")
		p.await(t, 2, `^WORKING \S+ PROGRESS `+cut+`$`)
		canRead := slices.Contains(languages, a.driver)
		if canRead {
			require.Equal(t, cut, a.call(request{Call: "progress", ID: id}))
		}
		a.open("a")
		a.awaitAcknowledged()
		if canRead {
			require.Nil(t, a.call(request{Call: "progress", ID: id}))
		}
	})
}

// The job fails at the limit, and the worker goes on when the handler has ended.
func TestTimeLimit(t *testing.T) {
	t.Parallel()
	newScenario(t, languages, startNode(t)).step("exceed", func(t *testing.T, a *app) {
		a.TimeLimit = 1
		a.MaxTries = 2
		a.begin("cancel")
		until(t, "the job is dead", func() bool { return len(a.jobs("STATE", "dead")) == 1 })
		require.Contains(t, a.field(a.jobs()[0], "reason"), "the handler exceeded its time limit of 1 s")
		require.EqualValues(t, 2, a.field(a.jobs()[0], "tries"))
		a.add("ok b")
		a.await("start b")
	})
}

// The job fails although its handler ignores the cancellation. If that finishes later, its success counts. In Ruby and PHP it
// does not, because the handler has caught an exception, and so has seen the cancellation.
func TestHandlerOutlastsTimeLimit(t *testing.T) {
	t.Parallel()
	newScenario(t, append([]string{"rails"}, languages...), startNode(t)).step("exceed", func(t *testing.T, a *app) {
		a.TimeLimit = 1
		a.MaxTries = 1
		w := a.work()
		a.add("hold a") // on a busy machine, the exception can come before the first note
		id := a.jobs()[0]
		until(t, "the job has failed", func() bool { return a.field(id, "nacks") != int64(0) })
		a.open("a")
		if slices.Contains([]string{"go", "python", "node"}, a.driver) {
			a.await("done a")
			a.awaitAcknowledged()
			return
		}
		a.stop(w)
		require.Equal(t, []string{id}, a.jobs())
	})
}
