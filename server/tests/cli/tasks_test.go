//go:build integration

package cli_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// tasksPage has the parts of one program in its blocks.
const tasksPage = "docs/develop/tasks.md"

// blocksOf returns the code blocks of a page in one language, with the address of a broker.
func blocksOf(t *testing.T, page, lang, addr string) (texts []string) {
	text, err := os.ReadFile("../../../" + page)
	require.NoError(t, err)
	for _, block := range codeBlocks(t, page, string(text)) {
		if block.lang == lang {
			texts = append(texts, strings.ReplaceAll(block.text, "127.0.0.1:7711", addr))
		}
	}
	require.NotEmpty(t, texts)
	return texts
}

// pythonIn returns a command that runs Python in a directory, with the package of this repository.
func pythonIn(t *testing.T, dir string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), servertest.Interpreter(t, "python"), args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "PYTHONPATH="+packages(t)+"/python", "PYTHONDONTWRITEBYTECODE=1", "PYTHONUNBUFFERED=1")
	return cmd
}

// runUntilReceipt runs a worker until it has done the task for order 7.
func runUntilReceipt(t *testing.T, worker *exec.Cmd) {
	var out servertest.Log
	worker.Stdout = &out
	worker.Stderr = os.Stderr
	require.NoError(t, worker.Start())
	servertest.Until(t, "the task has run", waitTimeout, func() bool { return out.Has("receipt for order 7\n") })
	require.NoError(t, worker.Process.Signal(syscall.SIGTERM))
	require.NoError(t, worker.Wait())
}

func TestTasksPage(t *testing.T) {
	t.Parallel()
	p := servertest.Exec(t)
	dir := t.TempDir()
	programs := blocksOf(t, tasksPage, "python", p.Addr)
	require.Len(t, programs, 3)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "shop.py"), []byte(programs[0]+programs[2]), 0o600))
	out, err := pythonIn(t, dir, "-c", programs[1]).CombinedOutput()
	require.NoError(t, err, "%s", out)
	runUntilReceipt(t, pythonIn(t, dir, strings.Fields(blocksOf(t, tasksPage, "console", p.Addr)[0])[1:]...))

	const apply = "python -m disqo shop:app --apply"
	require.Contains(t, pageText(t, tasksPage), "`"+apply+"`")
	out, err = pythonIn(t, dir, strings.Fields(apply)[1:]...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	c := p.Dial(t)
	require.Contains(t, c.Do("SCHEDULES"), "old-carts")
	require.Contains(t, c.Do("QGET", "mail"), "rate")
}

func TestTasksInGo(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "shop.go")
	require.NoError(t, os.WriteFile(file, []byte(blocksOf(t, "client/task/README.md", "go", servertest.Exec(t).Addr)[0]), 0o600))
	servertest.Build(t, "", dir, file)
	runUntilReceipt(t, exec.CommandContext(t.Context(), filepath.Join(dir, "shop")))
}
