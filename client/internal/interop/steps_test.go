//go:build integration

package interop

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Each language begins a task with a cursor and a batch, and the other two go on with it in turn.
func TestLanguagesContinueEachOthersSteps(t *testing.T) {
	t.Parallel()
	drivers := prepareDrivers(t)
	for first := range languages {
		t.Run(languages[first], func(t *testing.T) {
			t.Parallel()
			broker := servertest.Exec(t)
			c := broker.Dial(t)
			a := &app{t: t, drivers: drivers, addrs: []string{broker.Addr}, queue: "q"}
			const start = `{"task":"album","later":[12345678901234567890,1.10]`
			id := c.Job("q", start+"}", "KEEP", "600", "RETRY", "3")
			for turn, entry := range []string{`"rest 0"`, `"rest 1"`, `"children"`} {
				worker := a.work(languages[(first+turn)%len(languages)])
				servertest.Until(t, "the job has "+entry, testTimeout, func() bool { return strings.Contains(c.Do("SHOW", id), entry) })
				require.NoError(t, worker.Kill())
			}
			a.work(languages[first])
			servertest.Until(t, "the task is done", testTimeout, func() bool { return strings.Contains(c.Do("WAITJOB", id, "100"), "done") })
			require.Equal(t, []any{"done", "4"}, servertest.Decode(t, c.Do("WAITJOB", id, "100", "WITHRESULT")))
			require.Contains(t, c.Do("SHOW", id), start)
			require.Len(t, a.printed("page"), 3)
		})
	}
}

const (
	orders        = 1000
	stepsPerOrder = 4
)

// With -v, it reports how many steps were repeated, and why.
func TestThousandTasksWithStepsSurviveKills(t *testing.T) {
	drivers := prepareDrivers(t)
	for _, mix := range [][]string{{"go"}, {"python"}, {"node"}, languages} {
		t.Run(strings.Join(mix, " and "), func(t *testing.T) {
			f := &fleet{app: &app{t: t, drivers: drivers, queue: "q"}, languages: mix, killed: map[int]bool{}}
			nodes := f.useNewCluster()
			c := nodes[1].Dial(t)
			for range orders {
				c.Job("q", `{"task":"order"}`, "RETRY", "15")
			}
			f.startWorkers()
			f.replaceWorkerAfter(400)
			f.awaitSteps(800)
			f.nodeLostAt = time.Now()
			nodes[0].Kill(t) // all workers use it
			f.replaceWorkerAfter(1200)
			f.replaceWorkerAfter(1600)

			f.awaitSteps(2000)
			for len(f.workers) > 0 {
				f.killWorker()
			}
			file := filepath.Join(t.TempDir(), "jobs.jsonl")
			servertest.Until(t, "the export succeeds without the lost node", testTimeout, func() bool {
				return exec.Command(servertest.Binary(t), "export", file, "--from", nodes[1].Addr).Run() == nil
			})
			nodes[1].Kill(t)
			nodes[2].Kill(t)
			nodes = f.useNewCluster()
			output, err := exec.Command(servertest.Binary(t), "import", file, "--to", nodes[0].Addr).CombinedOutput()
			require.NoError(t, err, "%s", output)

			f.startWorkers()
			f.replaceWorkerAfter(2800)
			f.replaceWorkerAfter(3400)
			c = nodes[0].Dial(t)
			servertest.Until(t, "no job is left", testTimeout, func() bool {
				return f.steps() >= orders*stepsPerOrder && c.InfoNumber("registered_jobs") == 0
			})
			f.checkRuns()
		})
	}
}

// fleet is three workers, of which the oldest is killed from time to time.
type fleet struct {
	*app
	languages  []string
	workers    []*os.Process
	killed     map[int]bool // by pid
	nodeLostAt time.Time
}

func (f *fleet) useNewCluster() (nodes []*servertest.Process) {
	f.addrs = nil
	for range 3 {
		n := servertest.Exec(f.t, "--cluster-node-timeout", "4000")
		nodes = append(nodes, n)
		f.addrs = append(f.addrs, n.Addr)
	}
	servertest.JoinAt(f.t, f.addrs...)
	return nodes
}

func (f *fleet) startWorkers() {
	for len(f.workers) < 3 {
		turn := len(f.killed) + len(f.workers)
		f.workers = append(f.workers, f.work(f.languages[turn%len(f.languages)]))
	}
}

func (f *fleet) killWorker() {
	require.NoError(f.t, f.workers[0].Kill())
	f.killed[f.workers[0].Pid] = true
	f.workers = f.workers[1:]
}

func (f *fleet) replaceWorkerAfter(steps int) {
	f.awaitSteps(steps)
	f.killWorker()
	f.startWorkers()
}

// steps returns how many steps have begun.
func (f *fleet) steps() int { return strings.Count(f.output.String(), "step ") }

func (f *fleet) awaitSteps(n int) {
	servertest.Until(f.t, fmt.Sprint(n, " steps have begun"), testTimeout, func() bool { return f.steps() >= n })
}

// stepRun is what a worker prints when a step begins.
type stepRun struct {
	job, name, key string
	token, millis  int64
	pid            int
}

// checkRuns checks that each step has run, and that the promise explains each repeat.
func (f *fleet) checkRuns() {
	t := f.t
	byJob := map[string][]stepRun{}
	for _, line := range f.printed("step") {
		var r stepRun
		_, err := fmt.Sscanf(line, "step %s %d %d %d %s %s", &r.job, &r.token, &r.pid, &r.millis, &r.name, &r.key)
		require.NoError(t, err, line)
		byJob[r.job] = append(byJob[r.job], r)
	}
	require.Len(t, byJob, orders)
	output := f.output.String()
	keys := map[string]bool{}
	causes := map[string]int{}
	for job, runs := range byJob {
		slices.SortFunc(runs, func(a, b stepRun) int { return cmp.Compare(a.millis, b.millis) })
		latest := map[string]stepRun{}
		for i, r := range runs {
			keys[r.key] = true
			latest[r.name] = r
			later := runs[i+1:]
			if slices.ContainsFunc(later, func(o stepRun) bool { return o.name == r.name }) {
				wentOn := slices.ContainsFunc(later, func(o stepRun) bool { return o.token == r.token })
				cause := f.causeOfRepeat(r, wentOn)
				require.NotEmpty(t, cause, "%s was saved, and has run again: %+v", r.name, runs)
				causes[cause]++
			}
		}
		require.Len(t, latest, stepsPerOrder)
		require.GreaterOrEqual(t, latest["review"].millis-latest["ship"].millis, int64(2000), "it has slept: %+v", runs)
		require.True(t, strings.Contains(output, fmt.Sprintln("ordered", job, latest["charge"].token)), "it has the saved result: %+v", runs)
	}
	require.Len(t, keys, orders*stepsPerOrder, "each step has one key of its own")
	t.Logf("%d workers and a node were killed; of %d steps, these were repeated: %v", len(f.killed), orders*stepsPerOrder, causes)
}

// causeOfRepeat returns why a step may run again, or "". wentOn says that its delivery has begun a further step.
func (f *fleet) causeOfRepeat(r stepRun, wentOn bool) string {
	switch {
	case f.killed[r.pid] && !wentOn:
		return "running in a killed worker"
	case time.UnixMilli(r.millis).Sub(f.nodeLostAt).Abs() < time.Second:
		return "running or just saved when the node was killed"
	}
	return ""
}
