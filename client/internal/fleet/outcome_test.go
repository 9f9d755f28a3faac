//go:build integration

package fleet

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A job is acknowledged when its handler has finished, even if the worker is stopping by then.
func TestSuccess(t *testing.T) {
	t.Parallel()
	newScenario(t, allDrivers, startNode(t)).step("finish", func(t *testing.T, a *app) {
		w := a.begin("hold")
		require.Len(t, a.jobs(), 1)
		require.NoError(t, w.Cmd.Process.Signal(syscall.SIGTERM))
		a.open("a")
		require.Zero(t, a.exitCode(w))
		require.Equal(t, "start a\ndone a\n", a.notes())
		a.awaitAcknowledged()
	})
}

func TestCoroutine(t *testing.T) {
	t.Parallel()
	newScenario(t, []string{"python"}, startNode(t)).step("finish", func(t *testing.T, a *app) {
		a.begin("async")
		a.awaitAcknowledged()
		require.Equal(t, 1, a.count("done a"))
	})
}

func TestCancelledJobGoesBack(t *testing.T) {
	t.Parallel()
	newScenario(t, languages, startNode(t)).step("stop", func(_ *testing.T, a *app) {
		a.StopTime = 1
		a.stop(a.begin("cancel"))
		a.awaitGivenBack()
	})
}

// loseLease starts a job, and cuts its worker off until the test has got the job as a second worker. It pauses the
// queue, so that the job cannot end by running again. It returns the proxy, which is still down, and the job's ID.
func (a *app) loseLease(action string) (p *proxy, id string) {
	a.Retry = shortRetry
	a.MaxTries = 1000
	p = a.behindProxy()
	a.begin(action)
	p.setDown(true)
	id = a.jobs()[0]
	until(a.t, "the job is delivered again", func() bool {
		jobs, _ := a.do("GETJOB", "NOHANG", "FROM", a.name).([]any)
		return len(jobs) > 0
	})
	require.Equal(a.t, "out", a.do("PAUSE", a.name, "out"))
	return p, id
}

func TestLateSuccess(t *testing.T) {
	t.Parallel()
	newScenario(t, allDrivers, startNode(t)).step("finish", func(_ *testing.T, a *app) {
		p, _ := a.loseLease("hold")
		p.setDown(false)
		a.open("a")
		a.await("done a")
		a.awaitAcknowledged()
	})
}

func TestSuccessDuringOutage(t *testing.T) {
	t.Parallel()
	newScenario(t, allDrivers, startNode(t)).step("finish", func(t *testing.T, a *app) {
		p, _ := a.loseLease("hold")
		a.open("a")
		a.await("done a")
		before := p.connections()
		until(t, "the worker keeps trying", func() bool { return p.connections() >= before+4 })
		p.setDown(false)
		a.awaitAcknowledged()
	})
}

// A worker that has lost its lease neither fails nor extends the next delivery.
func TestStaleWorker(t *testing.T) {
	t.Parallel()
	newScenario(t, allDrivers, startNode(t)).step("fail", func(t *testing.T, a *app) {
		const changes = `^(WORKING|NACK|BURY|ACKJOB) `
		p, id := a.loseLease("holdfail")
		before := len(p.seen(changes))
		fetches := len(p.seen(`^GETJOB `))
		p.setDown(false)
		a.open("a")
		until(t, "the worker asks for its next job", func() bool {
			a.do("WORKING", id)
			return a.count("fail a") > 0 && len(p.seen(`^GETJOB `)) > fetches
		})
		a.stop(a.workers[0])
		for _, e := range p.seen(changes)[before:] {
			require.NotRegexp(t, `^:[1-9]`, e.reply, e.command)
		}
		require.Equal(t, []string{id}, a.jobs())
		require.Empty(t, a.jobs("STATE", "dead"))
	})
}

// supervise restarts the worker whenever it has died, until a condition holds.
func (a *app) supervise(what string, holds func() bool) {
	a.t.Helper()
	const workersMax = 20
	for len(a.workers) <= workersMax {
		w := a.workers[len(a.workers)-1]
		until(a.t, what, func() bool { return holds() || exited(w) })
		if holds() {
			return
		}
		a.work()
	}
	require.FailNow(a.t, "workers keep dying", what)
}

// Jobs with a single try wait behind one that kills its worker. They survive, even if the worker has prefetched them.
func TestUnstartedJobsKeepTries(t *testing.T) {
	t.Parallel()
	newScenario(t, allDrivers, startNode(t)).step("kill", func(_ *testing.T, a *app) {
		a.Retry = faultRetry
		a.MaxTries = 1
		a.add("kill poison", "ok a", "ok b", "ok c")
		a.work()
		a.await("start poison")
		a.open("poison")
		a.supervise("the other jobs are done", func() bool { return a.distinctDone() == 3 })
	})
}

// A job kills every worker that runs it, and its neighbours are slower than it is. Only that job dies.
func TestPoisonJob(t *testing.T) {
	t.Parallel()
	concurrent := []string{"go", "python", "ruby", "node", "celery", "rails"}
	newScenario(t, concurrent, startNode(t)).step("kill", func(t *testing.T, a *app) {
		a.Handlers = 4
		a.Retry = shortRetry
		a.MaxTries = 5
		a.add("hold a", "hold b", "hold c", "kill poison")
		a.work()
		until(t, "all jobs run", func() bool { return len(a.noted("start")) >= 4 })
		a.open("poison")
		a.supervise("one job is dead, and the others are done", func() bool {
			dead := len(a.jobs("STATE", "dead"))
			require.LessOrEqual(t, dead, 1, "dead jobs")
			a.openWhenQuiet("a", "b", "c")
			return dead == 1 && a.distinctDone() == 3
		})
	})
}

// openWhenQuiet makes jobs slow: their gates open only when they have run for a second, in which no other job has started.
func (a *app) openWhenQuiet(names ...string) {
	current := a.notes()[a.earlierNotes:]
	running := strings.Count(current, "start ") > strings.Count(current, "done ") && !strings.Contains(current, "poison")
	notes, err := os.Stat(filepath.Join(a.dir, "notes"))
	require.NoError(a.t, err)
	for _, name := range names {
		if running && time.Since(notes.ModTime()) > time.Second {
			a.open(name)
		} else {
			require.NoError(a.t, os.RemoveAll(filepath.Join(a.dir, "open-"+name)))
		}
	}
}

// A handler's children can use the client and be ended by SIGTERM. Their exit does not harm the worker, and wait sees no
// child of the package.
func TestFork(t *testing.T) {
	t.Parallel()
	forking := append([]string{"python", "ruby", "php"}, frameworks...)
	newScenario(t, forking, startNode(t)).step("fork", func(t *testing.T, a *app) {
		w := a.begin("fork")
		a.add("fork b")
		until(t, "both jobs and those of their children are done", func() bool { return a.distinctDone() == 4 })
		a.awaitAcknowledged()
		a.stop(w)
		require.ElementsMatch(t, []string{"a", "a-child", "b", "b-child"}, a.noted("start"))
	})
}
