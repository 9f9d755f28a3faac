//go:build integration

package released

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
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

// The packages of the other languages still export all that they did in each release, with the same signatures. An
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

// releasedProgram is a program that users of a release could write. It prints the same in each language.
type releasedProgram struct {
	since      string // the release
	dir        string
	lacking    []string // the languages in which that release could not do this
	prepare    []string // a command for the broker
	transcript string
	check      func(*testing.T, *servertest.Client)
}

var releasedPrograms = []releasedProgram{
	{ // adds jobs, and its worker ends them in every way
		since: "1de8fb5", dir: "testdata/programs", lacking: []string{"node"}, prepare: []string{"PAUSE", "paused", "in"},
		transcript: `one job for a key: true
refused: paused
ok after 0 failures
fails after 0 failures
fails after 1 failures
postponed after 0 failures
postponed after 0 failures
buried after 0 failures
last after 0 failures
`,
		check: func(t *testing.T, c *servertest.Client) {
			require.Equal(t, "4", c.Info("stats", "total_jobs_acked"))
			require.Contains(t, c.Do("JSCAN", "BUSYLOOP", "STATE", "dead", "REPLY", "all"), "buried")
			require.Contains(t, c.Do("SCHEDULES"), "yearly")
		},
	},
	{ // postpones an ordered group, and reads the outcomes of its jobs
		since: "6fb5e40", dir: "testdata/programs/results", lacking: []string{"node"}, prepare: []string{"QSET", "accounts", "ORDERED"},
		transcript: `open for ann
open for ann
charge for ann
done: account 7
dead: no money
`,
		check: func(t *testing.T, c *servertest.Client) {
			require.Contains(t, c.Do("JSCAN", "BUSYLOOP", "STATE", "finished", "REPLY", "full"), "account 7")
		},
	},
	{ // exceeds a quota, gives a job another body, and lets it fail for good
		since: "4ec6773", dir: "testdata/programs/retries", lacking: []string{"node"}, prepare: []string{"QSET", "steps", "MAXJOBS", "1"},
		transcript: `first after 0 kicks
follow-up after 0 kicks
changed after 0 kicks
dead
`,
		check: func(t *testing.T, c *servertest.Client) {
			require.Contains(t, c.Do("JSCAN", "BUSYLOOP", "STATE", "finished", "REPLY", "full"), "no such user")
		},
	},
	{ // switches discovery off, checks that a refusal is certain, and adds the next step of a chain
		since: "33ec685", dir: "testdata/programs/contract", lacking: []string{"node"}, prepare: []string{"PAUSE", "paused", "in"},
		transcript: "may have been added: false\nfirst\n",
		check: func(t *testing.T, c *servertest.Client) {
			require.Equal(t, "1", c.Info("stats", "total_jobs_acked"))
			require.Equal(t, ":1\r\n", c.Do("QLEN", "next"))
		},
	},
	{ // replaces, finds and cancels jobs by their keys, and reports progress
		since: "12fd3036", dir: "testdata/programs/keys", prepare: []string{"QSET", "index", "KEEP", "3600"},
		transcript: "found the new job: true\ncancelled by key: true\nnew\ncancelled when done: false\n",
		check: func(t *testing.T, c *servertest.Client) {
			require.Equal(t, noJobs, c.Do("JSCAN", "BUSYLOOP", "STATE", "queued", "STATE", "active"))
			require.Contains(t, c.Do("JSCAN", "BUSYLOOP", "STATE", "finished", "REPLY", "full"), "$3\r\nnew\r\n")
		},
	},
	batchProgram,
}

// The client packages of each release work with today's broker.
func TestClientPackages(t *testing.T) {
	t.Parallel()
	for i, release := range releases {
		known := slices.DeleteFunc(slices.Clone(releasedPrograms), func(r releasedProgram) bool { return slices.Index(releases, r.since) > i })
		if len(known) == 0 {
			continue
		}
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			root := sources(t, release)
			require.NoError(t, os.CopyFS(filepath.Join(root, "program", "testdata", "programs"), os.DirFS("testdata/programs")))
			for _, program := range known {
				program.run(t, root, "./program/")
			}
		})
	}
}

// Programs that were written for the released packages do the same with today's.
func TestReleasedPrograms(t *testing.T) {
	t.Parallel()
	for _, program := range releasedPrograms {
		program.run(t, checkout, "./server/tests/released/")
	}
}

// run runs the program with the packages of the sources in root. testdataIn is the directory in them that has testdata.
func (r releasedProgram) run(t *testing.T, root, testdataIn string) {
	r.inEachLanguage(t, root, testdataIn, func(t *testing.T, program runnable) {
		p := servertest.Exec(t)
		c := p.Dial(t)
		c.Do(r.prepare...)
		require.Equal(t, r.transcript, program(p.Addr))
		r.check(t, c)
	})
}

// runnable runs a program, and returns its output.
type runnable func(args ...string) string

// inEachLanguage runs a subtest for each language that has the program. See run for root and testdataIn.
func (r releasedProgram) inEachLanguage(t *testing.T, root, testdataIn string, test func(*testing.T, runnable)) {
	name := filepath.Base(r.dir) + " of " + r.since + " in "
	t.Run(name+"go", func(t *testing.T) {
		t.Parallel()
		program := filepath.Join(t.TempDir(), "program")
		servertest.Build(t, root, program, testdataIn+r.dir+"/go")
		test(t, func(args ...string) string { return output(t, nil, program, args...) })
	})
	for _, l := range languages {
		if slices.Contains(r.lacking, l.name) {
			continue
		}
		t.Run(name+l.name, func(t *testing.T) {
			t.Parallel()
			test(t, func(args ...string) string {
				return interpret(t, l.interpreter, root, r.dir+"/program"+l.extension, args...)
			})
		})
	}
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
