//go:build integration

package cli_test

import (
	"context"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// workersPage has programs that workers_test.go runs.
const workersPage = "docs/develop/workers.md"

// runners run a code block of their language. TestConsole and TestPages run the blocks with commands.
var runners = map[string]func(t *testing.T, text string){
	"conf": runConfiguration,
	"go":   runGo,
	"js": func(t *testing.T, text string) {
		dir := t.TempDir()
		runWorker(t, filepath.Join(dir, "worker.mjs"), text, interpreted(servertest.BuildNodePackage(t, dir)))
	},
	"php": func(t *testing.T, text string) {
		dir := t.TempDir()
		require.NoError(t, os.Mkdir(filepath.Join(dir, "vendor"), 0o700))
		loader := `<?php spl_autoload_register(fn ($c) => require '` + packages(t) + `/php/src/' . strtr(substr($c, 6), '\\', '/') . '.php');`
		require.NoError(t, os.WriteFile(filepath.Join(dir, "vendor", "autoload.php"), []byte(loader), 0o600))
		runWorker(t, filepath.Join(dir, "worker.php"), text, interpreted(servertest.Interpreter(t, "php")))
	},
	"python": func(t *testing.T, text string) {
		runWorker(t, filepath.Join(t.TempDir(), "worker.py"), text, interpreted(servertest.Interpreter(t, "python")))
	},
	"ruby": func(t *testing.T, text string) {
		runWorker(t, filepath.Join(t.TempDir(), "worker.rb"), text, interpreted(servertest.Interpreter(t, "ruby")))
	},
}

// TestBlocks runs the programs and configurations of the manual.
func TestBlocks(t *testing.T) {
	t.Parallel()
	require.ElementsMatch(t, languages, slices.Collect(maps.Keys(runners)))
	for _, page := range documents(t) {
		if slices.Contains([]string{tasksPage, stepsPage, recipesPage, workersPage}, page) { // each has its own test
			continue
		}
		text, err := os.ReadFile("../../../" + page)
		require.NoError(t, err)
		for _, block := range codeBlocks(t, page, string(text)) {
			if run := runners[block.lang]; run != nil {
				t.Run(page+"/"+block.lang, func(t *testing.T) {
					t.Parallel()
					run(t, block.text)
				})
			}
		}
	}
}

// TestWorkersOfPackages runs the worker in the README of each package. Python's has a task, which its own tests run.
func TestWorkersOfPackages(t *testing.T) {
	t.Parallel()
	for dir, lang := range map[string]string{"node": "js", "ruby": "ruby", "php": "php"} {
		t.Run(dir, func(t *testing.T) {
			t.Parallel()
			text, err := os.ReadFile(filepath.Join(packages(t), dir, "README.md"))
			require.NoError(t, err)
			worker := regexp.MustCompile("```" + lang + "\n([^`]*Worker[^`]*)```").FindSubmatch(text)
			require.NotNil(t, worker)
			runners[lang](t, string(worker[1]))
		})
	}
}

// runConfiguration starts a broker with a configuration file, with other ports and certificates.
func runConfiguration(t *testing.T, text string) {
	cert, key := servertest.NewAuthority(t).Issue("broker")
	text = strings.NewReplacer("/etc/disqo/server.pem", cert, "/etc/disqo/server.key", key, "7712", "any").Replace(text)
	dir := t.TempDir()
	file := filepath.Join(dir, "disqo.conf")
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	require.Equal(t, 0, servertest.ExecFile(t, file, dir).Terminate(t))
}

// runGo runs a worker, or a file with tests.
func runGo(t *testing.T, text string) {
	if !strings.HasPrefix(text, "package main\n") {
		file := filepath.Join(t.TempDir(), "manual_test.go")
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		out, err := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-v", file).CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Contains(t, string(out), "--- PASS")
		return
	}
	runWorker(t, filepath.Join(t.TempDir(), "worker.go"), text, func(file string) []string {
		program := strings.TrimSuffix(file, ".go")
		servertest.Build(t, "", program, file)
		return []string{program}
	})
}

func interpreted(interpreter string) func(file string) []string {
	return func(file string) []string { return []string{interpreter, file} }
}

// packages returns the directory of the client packages.
func packages(t *testing.T) string {
	dir, err := filepath.Abs("../../../client")
	require.NoError(t, err)
	return dir
}

// runWorker saves a program as file, and runs it with the command that prepare returns. It must print the job "to ann"
// of the queue mail, acknowledge it, and end on SIGTERM.
func runWorker(t *testing.T, file, text string, prepare func(file string) []string) {
	p := servertest.Exec(t)
	c := p.Dial(t)
	if !regexp.MustCompile(`\bann\b`).MatchString(text) { // the program adds no job itself
		c.Job("mail", "to ann")
	}
	require.NoError(t, os.WriteFile(file, []byte(strings.ReplaceAll(text, "127.0.0.1:7711", p.Addr)), 0o600))
	words := prepare(file)
	ctx, cancel := context.WithTimeout(t.Context(), 2*waitTimeout)
	defer cancel()
	var out strings.Builder
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Dir = filepath.Dir(file)
	cmd.Stdout = &out
	cmd.Stderr = os.Stderr
	cmd.WaitDelay = time.Second
	cmd.Env = append(os.Environ(), "PYTHONPATH="+packages(t)+"/python", "PYTHONDONTWRITEBYTECODE=1", "RUBYLIB="+packages(t)+"/ruby/lib")
	require.NoError(t, cmd.Start())
	servertest.Until(t, "the job is done", waitTimeout, func() bool { return c.Info("stats", "total_jobs_acked") == "1" })
	require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
	require.NoError(t, cmd.Wait())
	require.Equal(t, "mail to ann\n", out.String())
}
