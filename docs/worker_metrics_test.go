//go:build integration

package docs

import (
	"context"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

// watchWorker scrapes the worker at an address.
func watchWorker(t *testing.T, addr string) *prometheus {
	t.Helper()
	p := watch(t)
	p.nodes = []target{{"shop-workers", "worker:9712", "http://" + addr + "/metrics"}}
	return p
}

// requireServed checks that a worker's metrics are well-formed, and include all that the panels and alerts use.
func requireServed(t *testing.T, metrics string, supervised bool) {
	t.Helper()
	promtool(t, strings.NewReader(metrics), "check", "metrics")
	for _, file := range []string{"worker-alerts.yml", "worker-grafana.json"} {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		names := regexp.MustCompile(`disqo_\w+`).FindAllString(string(text), -1)
		require.NotEmpty(t, names)
		for _, name := range names {
			ofSupervisor := name == "disqo_worker_processes" || name == "disqo_worker_restarts_total"
			if supervised || !ofSupervisor {
				require.Regexp(t, `(?m)^`+name+`[ {]`, metrics, file)
			}
		}
	}
}

// startSupervisor runs the Deployment's command with one process, which therefore gets all tasks.
func startSupervisor(t *testing.T) (*shop, *prometheus) {
	t.Helper()
	d := kubernetesWorker(t)
	s := deploy(t, d, servertest.Start(t, "--requirepass", d.password(t)).Addr)
	s.awaitProbes(s.start("--processes=1"), d.probes)
	return s, watchWorker(t, s.http)
}

// awaitRuns waits until the worker has counted so many runs of a task.
func (p *prometheus) awaitRuns(task, outcome string, runs int) {
	p.t.Helper()
	p.await(fmt.Sprintf(`disqo_worker_tasks_total{queue="default",task=%q,outcome=%q} %d`, task, outcome, runs))
}

// Each panel finds something at a real worker, when there is something.
func TestWorkerPanels(t *testing.T) {
	t.Parallel()
	s, p := startSupervisor(t)
	work := func(round int) {
		s.enqueue("succeed", "fail")
		p.awaitRuns("succeed", "done", round)
		p.awaitRuns("fail", "failed", round)
	}
	work(1) // a task has series from its first run on
	p.pass(10 * time.Minute)
	p.fires()
	work(2)
	s.hold() // so the process stays when it has a stuck task
	s.enqueue("hang")
	p.await(`disqo_worker_restarts_total{reason="stuck"} 1`)
	p.await("disqo_worker_handlers_stuck 1")
	p.pass(scrapeEvery)
	p.showsPanels("worker-grafana.json", 10)
	requireServed(t, p.nodes[0].scrape(t), true)
	p.pass(5 * time.Minute)
	p.fires("DisqoWorkerHasStuckHandlers")
	p.check()
}

// The alerts notice processes that the supervisor has replaced between two scrapes.
func TestSupervisorAlerts(t *testing.T) {
	t.Parallel()
	s, p := startSupervisor(t)
	p.pass(time.Minute)
	p.fires()
	for _, c := range []struct{ task, reason, alert string }{
		{"crash", "crash", "DisqoWorkerCrashes"},
		{"hang", "stuck", "DisqoWorkerHasStuckHandlers"},
	} {
		s.enqueue(c.task)
		p.await(fmt.Sprintf(`disqo_worker_restarts_total{reason=%q} 1`, c.reason))
		p.await("disqo_worker_handlers_stuck 0")
		p.pass(14 * time.Minute)
		p.fires(c.alert)
		p.pass(2 * time.Minute)
		p.fires()
	}
	p.check()
}

// startGoWorker starts a worker whose only handler hangs, and returns the address of its metrics.
func startGoWorker(t *testing.T, broker string) string {
	c := client.New(&redis.UniversalOptions{Addrs: []string{broker}})
	w := &client.Worker{Client: c, Queues: []string{"mail"}, Handlers: 1, TimeLimit: 100 * time.Millisecond}
	w.Handle = func(context.Context, *client.Job) error {
		<-t.Context().Done()
		return nil
	}
	monitor := httptest.NewServer(w.Monitor())
	ended := make(chan error)
	go func() { ended <- w.Run(t.Context()) }()
	t.Cleanup(func() {
		monitor.Close()
		require.NoError(t, <-ended)
		require.NoError(t, c.Close())
	})
	return monitor.Listener.Addr().String()
}

const nodeWorker = `import { createServer } from 'node:http';
import { Client, Worker } from 'disqo';

const worker = new Worker(new Client({ addresses: [%q] }), ['mail'], () => new Promise(() => {}), { concurrency: 1, timeLimit: 0.1 });
createServer(worker.monitor()).listen(%d, '127.0.0.1');
await worker.run();
`

// startNodeWorker is like startGoWorker.
func startNodeWorker(t *testing.T, broker string) string {
	dir := t.TempDir()
	node := servertest.BuildNodePackage(t, dir)
	port := process.FreePort()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "worker.mjs"), fmt.Appendf(nil, nodeWorker, broker, port), 0o600))
	servertest.Spawn(t, process.Program{Path: node, Args: []string{"worker.mjs"}, Dir: dir})
	return fmt.Sprint("127.0.0.1:", port)
}

// Without a supervisor, handlers stay stuck. The warning outlasts the worker, which a liveness probe would restart.
func TestStuckWorkerAlerts(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T, string) string{"Go": startGoWorker, "Node.js": startNodeWorker} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			srv := servertest.Start(t)
			p := watchWorker(t, start(t, srv.Addr))
			p.await("disqo_worker_handlers 1")
			p.pass(5 * time.Minute)
			p.fires()
			srv.Dial(t).Job("mail", "x")
			p.await("disqo_worker_handlers_stuck 1")
			requireServed(t, p.nodes[0].scrape(t), false)
			p.pass(time.Minute)
			p.fires("DisqoWorkerHasStuckHandlers")
			p.pass(2 * time.Minute)
			p.fires("DisqoWorkerHasStuckHandlers", "DisqoWorkerCannotWork")
			p.nodes = nil
			p.pass(14 * time.Minute)
			p.fires("DisqoWorkerHasStuckHandlers")
			p.pass(2 * time.Minute)
			p.fires()
			p.check()
		})
	}
}
