//go:build integration

package fleet

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// ownWorkers are the drivers whose worker belongs to a package. Celery and Laravel have their own rules for time limits and stops.
var ownWorkers = slices.Concat(languages, []string{"rails"})

// A job whose handler hangs comes again after its time limit. The worker gives it back, so it takes neither a second
// handler nor a try, and other jobs run. PHP has a single handler, and fetches nothing meanwhile.
func TestHungJobTakesOneHandler(t *testing.T) {
	t.Parallel()
	concurrent := []string{"go", "python", "ruby", "node", "rails"}
	newScenario(t, concurrent, startNode(t)).step("hang", func(t *testing.T, a *app) {
		const failure, givenBack = `^NACK .* REASON `, `^NACK \S+ (DELAY \d+ FREE|FREE DELAY \d+)$`
		a.Handlers = 2
		a.TimeLimit = 1
		a.MaxTries = 1000
		p := a.behindProxy()
		a.begin("hold")
		id := a.jobs()[0]
		p.await(t, 2, givenBack) // a worker that ran the job again would have no handler left to fetch it
		until(t, "only failures have used a try", func() bool { return a.field(id, "tries") == int64(len(p.seen(failure))) })
		require.Contains(t, a.field(id, "reason"), "the handler exceeded its time limit of 1 s")
		a.add("ok b")
		a.await("done b")
		a.open("a")
		a.awaitAcknowledged()
	})
}

// awaitGivenBack waits until the only job is queued again, and checks that it has used no try.
func (a *app) awaitGivenBack() {
	a.t.Helper()
	until(a.t, "the job is queued", func() bool { return len(a.jobs("STATE", "queued")) == 1 })
	require.EqualValues(a.t, 0, a.field(a.jobs()[0], "tries"))
}

// The handler ignores its cancellation, and never ends.
func TestStopEnds(t *testing.T) {
	t.Parallel()
	newScenario(t, ownWorkers, startNode(t)).step("stop", func(_ *testing.T, a *app) {
		a.StopTime = 1
		a.stop(a.begin("hold"))
		a.awaitGivenBack()
	})
}

// The first Ctrl-C says what the worker waits for, and the second ends the wait.
func TestSecondInterrupt(t *testing.T) {
	t.Parallel()
	const echoTime = 50 * time.Millisecond // in which a worker takes another SIGINT for a copy of the first
	newScenario(t, ownWorkers, startNode(t)).step("stop", func(t *testing.T, a *app) {
		a.StopTime = 3600
		w := a.begin("hold")
		require.NoError(t, w.Cmd.Process.Signal(syscall.SIGINT))
		until(t, "the worker says how to end the wait", func() bool { return strings.Contains(a.log.String(), "Ctrl-C again") })
		<-time.After(2 * echoTime)
		require.False(t, exited(w), "the worker waits for its handler")
		require.NoError(t, w.Cmd.Process.Signal(syscall.SIGINT))
		require.Zero(t, a.exitCode(w), "exit code after the second SIGINT")
		a.awaitGivenBack()
	})
}
