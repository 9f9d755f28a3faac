//go:build integration

package released

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// languages are the client packages that are not in Go: the folder in client, the interpreter and the file extension.
var languages = []struct{ name, interpreter, extension string }{
	{"python", "/usr/bin/python3", ".py"},
	{"ruby", "ruby", ".rb"},
	{"php", "php", ".php"},
	{"node", "node", ".js"},
}

// The packages of the other languages still have what the manual of the release names, with the same signatures. An
// optional parameter may be added at the end.
func TestExportsOfOtherLanguages(t *testing.T) {
	t.Parallel()
	for _, l := range languages {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			seen := newFacts()
			for key, value := range parse(interpret(t, l.interpreter, checkout, "testdata/exports/list"+l.extension)) {
				seen.note(value, key)
			}
			require.NotEmpty(t, seen.keys)
			seen.hold(t, l.name)
		})
	}
}

const (
	thisPackage = "./server/tests/released/"
	programsDir = "testdata/programs/"
)

// runnable runs a program, and returns its output.
type runnable func(args ...string) string

// withEachPackage runs a subtest for each language of a program in programsDir: with the package of the release, and with today's.
// A program uses only what the manual of the release names, and prints the same in each language.
func withEachPackage(t *testing.T, name string, test func(*testing.T, runnable)) {
	dir := programsDir + name
	for version, root := range map[string]string{"released": releasedSources(t), "today's": checkout} {
		t.Run(version+" go", func(t *testing.T) {
			t.Parallel()
			program := filepath.Join(t.TempDir(), "program")
			servertest.Build(t, root, program, thisPackage+dir+"/go")
			test(t, func(args ...string) string { return output(t, nil, program, args...) })
		})
		for _, l := range languages {
			script := dir + "/program" + l.extension
			if _, err := os.Stat(script); err != nil {
				continue // Ruby and PHP have no tasks
			}
			t.Run(version+" "+l.name, func(t *testing.T) {
				t.Parallel()
				test(t, func(args ...string) string { return interpret(t, l.interpreter, root, script, args...) })
			})
		}
	}
}

// jobsTranscript has its deliveries in any order, because a failed job waits for its back-off.
const jobsTranscript = `one job for a key: true
refused: paused
found the new job: true
cancelled by key: true
ok after 0 failures
fails after 0 failures
fails after 1 failures
postponed after 0 failures
postponed after 0 failures
buried after 0 failures
first after 0 failures
changed after 0 failures
new after 0 failures
open after 0 failures
open after 0 failures
done: 12 pages
buried: dead
failed: dead
cancelled when done: false
`

// A program adds, replaces, finds and cancels jobs, its worker ends them in every way, and it reads their outcomes.
func TestProgramWithJobs(t *testing.T) {
	t.Parallel()
	withEachPackage(t, "jobs", func(t *testing.T, program runnable) {
		p := servertest.Exec(t)
		c := p.Dial(t)
		for _, line := range []string{"PAUSE paused in", "QSET accounts ORDERED", "QSET mail KEEP 3600", "QSET next MAXJOBS 1", "ADDJOB next fills 0"} {
			require.NotRegexp(t, "^-", c.Do(strings.Fields(line)...))
		}
		require.ElementsMatch(t, strings.Split(jobsTranscript, "\n"), strings.Split(program(p.Addr), "\n"))
		require.Len(t, scan(t, c, "next"), 2, "a follow-up may exceed the quota")
		require.Empty(t, scan(t, c, "accounts"))
		require.Contains(t, c.Do("JSCAN", "BUSYLOOP", "STATE", "dead", "REPLY", "full"), "broken")
		require.Contains(t, c.Do("JSCAN", "BUSYLOOP", "STATE", "finished", "REPLY", "full"), "no such user")
		require.Contains(t, c.Do("SCHEDULES"), "yearly")
	})
}

// interpret runs a script with the client packages of the sources in root, and returns its output.
func interpret(t *testing.T, interpreter, root, script string, args ...string) string {
	t.Helper()
	packages, err := filepath.Abs(filepath.Join(root, "client"))
	require.NoError(t, err)
	env := []string{
		"PYTHONPATH=" + packages + "/python", "PYTHONDONTWRITEBYTECODE=1", "RUBYLIB=" + packages + "/ruby/lib", "PHP_SOURCES=" + packages + "/php/src",
	}
	if interpreter == "node" {
		env = append(env, "NODE_PATH="+nodeModules(t, root))
	}
	return output(t, env, servertest.Need(t, interpreter), append([]string{script}, args...)...)
}

var (
	compiling    sync.Mutex
	compiledFrom = map[string]string{} // the results of nodeModules, by root; guarded by compiling
)

// nodeModules returns a directory with the Node.js package of the sources in root. It compiles that once for all tests.
func nodeModules(t *testing.T, root string) string {
	t.Helper()
	compiling.Lock()
	defer compiling.Unlock()
	if compiledFrom[root] == "" {
		dir, err := os.MkdirTemp(sharedDir, "node")
		require.NoError(t, err)
		servertest.BuildNodePackageFrom(t, root, dir)
		compiledFrom[root] = filepath.Join(dir, "node_modules")
	}
	return compiledFrom[root]
}

// output runs a program with more environment variables, and returns its standard output. The program must succeed.
func output(t *testing.T, env []string, program string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	var complaints strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stderr = &complaints
	cmd.WaitDelay = time.Second
	out, err := cmd.Output()
	require.NoError(t, err, "%s%s", out, &complaints)
	return string(out)
}
