//go:build integration && unix

package cli_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestNodeJSWorkerKeepsBytesAndStopsAtFrozenNode(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../client/node/README.md")
	require.NoError(t, err)
	block := regexp.MustCompile("(?s)```js\n(.*?)```").FindSubmatch(page)
	require.NotNil(t, block)
	p := servertest.Exec(t)
	dir := t.TempDir()
	node := servertest.BuildNodePackage(t, dir)
	file := filepath.Join(dir, "worker.mjs")
	text := strings.NewReplacer("127.0.0.1:7711", p.Addr, "body.toString()", "body.toString('hex')").Replace(string(block[1]))
	text = regexp.MustCompile(`await client\.add.*|process\.exit.*`).ReplaceAllString(text, "") // the process must end by itself
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	c := p.Dial(t)
	c.Job("mail", "\xff\x00\x80")

	ctx, cancel := context.WithTimeout(t.Context(), 2*waitTimeout)
	defer cancel()
	var out strings.Builder
	worker := exec.CommandContext(ctx, node, file)
	worker.Stdout = &out
	worker.Stderr = os.Stderr
	require.NoError(t, worker.Start())
	servertest.Until(t, "the worker waits for a second job", waitTimeout, func() bool {
		return c.Info("stats", "total_jobs_acked") == "1" && c.Info("clients", "blocked_clients") == "1"
	})

	require.NoError(t, p.Cmd.Process.Signal(syscall.SIGSTOP))
	defer p.Kill(t)
	require.NoError(t, worker.Process.Signal(syscall.SIGTERM))
	require.NoError(t, worker.Wait())
	require.Equal(t, "mail ff0080\n", out.String())
}
