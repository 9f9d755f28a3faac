//go:build integration

package fleet

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/bench"
	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/server/tests/servertest"
)

var jobs = flag.Int("fleet.jobs", 1000, "TestFleet: number of jobs for each language")

const (
	retry = 2 * time.Second
	// handlersMost is how many jobs all workers do at once.
	handlersMost = 16
)

// Four workers do many jobs. Meanwhile one node is killed and another one is restarted, one worker is killed, one is
// frozen for longer than RETRY, and one is stopped. Every job is done. Only jobs that were at a consumer then may be
// done twice.
func TestFleet(t *testing.T) {
	t.Parallel()
	secondsPerJob := map[string]string{"go": "0.02", "python": "0.02", "ruby": "0.02", "php": "0.004"}
	for language, seconds := range secondsPerJob {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			f := startFleet(t, worker(t, language, "testdata"), seconds)
			f.addJobs()
			f.waitFor(*jobs / 10)
			f.nodes[0].Kill(t)
			f.waitFor(*jobs * 2 / 10)
			require.NoError(t, f.workers[0].Process.Kill())
			f.waitFor(*jobs * 3 / 10)
			require.NoError(t, f.workers[1].Process.Signal(syscall.SIGSTOP))
			frozen := time.Now()
			f.restart(1)
			f.waitFor(*jobs * 4 / 10)
			require.NoError(t, f.workers[2].Process.Signal(syscall.SIGTERM))
			require.NoError(t, f.workers[2].Wait(), "the worker that is stopped")
			<-time.After(time.Until(frozen.Add(retry * 3 / 2)))
			require.NoError(t, f.workers[1].Process.Signal(syscall.SIGCONT))
			f.waitFor(*jobs)
			twice := f.count() - *jobs
			t.Logf("%d jobs were done twice", twice)
			require.LessOrEqual(t, twice, 3*handlersMost, "at each fault, the jobs that are being done may come again")
			for _, w := range []int{1, 3} {
				require.NoError(t, f.workers[w].Process.Signal(syscall.SIGTERM))
				require.NoError(t, f.workers[w].Wait())
			}
		})
	}
}

// worker returns the command that starts the worker of a language in dir. Call it in the subtest of that language, so
// that a missing interpreter does not skip the others.
func worker(t *testing.T, language, dir string) []string {
	t.Helper()
	switch language {
	case "go":
		path := filepath.Join(t.TempDir(), "worker")
		servertest.Build(t, dir, path, "./go")
		return []string{path}
	case "python":
		return []string{servertest.Interpreter(t, language), "-B", dir + "/worker.py"}
	case "ruby":
		return []string{servertest.Interpreter(t, language), dir + "/worker.rb"}
	}
	return []string{servertest.Interpreter(t, language), dir + "/worker.php"}
}

// fleet has three nodes and four workers.
type fleet struct {
	t       *testing.T
	nodes   []*servertest.Process
	workers []*exec.Cmd
	records []string // files with the jobs that each worker has done
}

func directives(port int) []string {
	return []string{"--port", strconv.Itoa(port), "--appendonly", "yes", "--cluster-node-timeout", "1000"}
}

func startFleet(t *testing.T, command []string, seconds string) *fleet {
	t.Helper()
	f := &fleet{t: t}
	var addrs []string
	for range 3 {
		n := servertest.Exec(t, directives(bench.FreePort())...)
		f.nodes, addrs = append(f.nodes, n), append(addrs, n.Addr)
	}
	servertest.JoinAt(t, addrs...)
	for range 4 {
		record := filepath.Join(t.TempDir(), "done")
		require.NoError(t, os.WriteFile(record, nil, 0o600))
		args := append(append([]string{}, command[1:]...), strings.Join(addrs, ","), record, seconds)
		w := exec.Command(command[0], args...)
		w.Stderr = os.Stderr
		require.NoError(t, w.Start())
		t.Cleanup(func() {
			_ = w.Process.Kill()
			_ = w.Wait()
		})
		f.workers, f.records = append(f.workers, w), append(f.records, record)
	}
	return f
}

// addJobs adds the jobs at all nodes.
func (f *fleet) addJobs() {
	const batch = 100
	for from := 0; from < *jobs; from += batch {
		c := client.New(&redis.UniversalOptions{Addrs: []string{f.nodes[from/batch%3].Addr}})
		var bodies [][]byte
		for i := range batch {
			bodies = append(bodies, fmt.Append(nil, from+i))
		}
		_, err := c.AddBatch(f.t.Context(), "q", bodies, client.Retry(retry), client.Replicate(2))
		require.NoError(f.t, err)
		require.NoError(f.t, c.Close())
	}
}

// restart stops a node in good order and starts it again.
func (f *fleet) restart(i int) {
	f.t.Helper()
	n := f.nodes[i]
	require.Equal(f.t, 0, n.Terminate(f.t))
	port, err := strconv.Atoi(n.Addr[strings.LastIndexByte(n.Addr, ':')+1:])
	require.NoError(f.t, err)
	f.nodes[i] = servertest.ExecIn(f.t, n.Dir, directives(port)...)
}

// count returns how often jobs were done.
func (f *fleet) count() (n int) {
	for _, name := range f.records {
		text, err := os.ReadFile(name)
		require.NoError(f.t, err)
		n += strings.Count(string(text), "\n")
	}
	return n
}

// waitFor waits until so many different jobs are done.
func (f *fleet) waitFor(n int) {
	f.t.Helper()
	servertest.Until(f.t, fmt.Sprint(n, " jobs are done"), 2*time.Minute, func() bool {
		if f.count() < n {
			return false
		}
		done := map[string]bool{}
		for _, name := range f.records {
			text, err := os.ReadFile(name)
			require.NoError(f.t, err)
			for line := range strings.Lines(string(text)) {
				done[line] = true
			}
		}
		return len(done) >= n
	})
}
