//go:build integration

package fleet

import (
	"flag"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

var jobs = flag.Int("fleet.jobs", 1000, "TestFleet: number of jobs for each language")

// Four workers of each language do many jobs. Meanwhile one node is killed and another one is restarted, one worker is
// killed, one is frozen for longer than RETRY, and one is stopped. Every job is done. Only jobs that were at a consumer
// then may be done twice. The test runs alone, because it keeps the processors busy.
func TestFleet(t *testing.T) {
	const workers, handlers, nodeAndWorkerFaults = 4, 4, 3
	const stalls = 6 // of a busy machine; one that outlasts RETRY is a fault too
	nodes := startCluster(t)
	s := newScenario(t, languages, nodes...)
	s.step("begin", func(t *testing.T, a *app) {
		a.Handlers = handlers
		for range workers {
			a.work()
		}
		a.awaitWorkers(nodes[0])
	})
	s.addJobs(0, *jobs/2, nodes)
	nodes[0].Kill(t)
	s.step("kill and freeze workers", func(t *testing.T, a *app) {
		a.awaitDone(*jobs * 2 / 10)
		require.NoError(t, a.workers[0].Cmd.Process.Kill())
		a.awaitDone(*jobs * 3 / 10)
		require.NoError(t, a.workers[1].Cmd.Process.Signal(syscall.SIGSTOP))
	})
	thaw := time.After(shortRetry * time.Second * 3 / 2)
	s.addJobs(*jobs/2, *jobs, nodes[1:])
	require.Zero(t, nodes[1].Terminate(t))
	nodes[1].start(t)
	s.step("stop a worker", func(_ *testing.T, a *app) { a.stop(a.workers[2]) })
	<-thaw
	s.step("finish", func(t *testing.T, a *app) {
		require.NoError(t, a.workers[1].Cmd.Process.Signal(syscall.SIGCONT))
		a.awaitDone(*jobs)
		twice := len(a.noted("done")) - *jobs
		require.LessOrEqual(t, twice, (nodeAndWorkerFaults+stalls)*workers*handlers, "at each fault, the running jobs may come again")
		a.stop(a.workers[1])
		a.stop(a.workers[3])
	})
}

// awaitWorkers waits until all workers ask their first node for jobs, and so have their signal handlers.
func (a *app) awaitWorkers(at *node) {
	clients := at.Dial(a.t)
	for _, w := range a.workers {
		name := regexp.MustCompile(fmt.Sprintf(` name=\S*\b%d\b`, w.PID()))
		until(a.t, "the worker has connected", func() bool { return name.MatchString(clients.Do("CLIENT", "LIST")) })
	}
}

// addJobs gives each application the jobs with a range of numbers, spread over the nodes.
func (s *scenario) addJobs(from, to int, nodes []*node) {
	s.step("add", func(t *testing.T, a *app) {
		for i, n := range nodes {
			var bodies []string
			for number := from + i; number < to; number += len(nodes) {
				bodies = append(bodies, fmt.Sprint("sleep ", number))
			}
			replies := servertest.Each(n.Dial(t), bodies, func(body string) []string {
				return []string{"ADDJOB", a.name, body, "0", "RETRY", strconv.Itoa(shortRetry), "REPLICATE", "2"}
			})
			for _, reply := range replies {
				require.Regexp(t, servertest.IDReply, reply)
			}
		}
	})
}

// awaitDone waits until so many different jobs are done.
func (a *app) awaitDone(n int) {
	a.t.Helper()
	until(a.t, fmt.Sprint(n, " jobs are done"), func() bool { return strings.Count(a.notes(), "done ") >= n && a.distinctDone() >= n })
}
