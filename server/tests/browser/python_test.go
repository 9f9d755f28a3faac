//go:build integration

package browser

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

const pythonApp = `import os

import disqo

app = disqo.App(disqo.Client(os.environ["BROKER"]))


def price_of(order):
    return {}[order]


@app.task(queue="orders")
def charge(order: int) -> None:
    price_of(order)


@app.task(queue="orders")
async def refund(order: int) -> None:
    price_of(order)
`

// startPython runs a worker of pythonApp. The project's folder has the name of the package.
func startPython(t *testing.T, s *servertest.Server) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "disqo")
	require.NoError(t, os.Mkdir(dir, 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "shop.py"), []byte(pythonApp), 0o644))
	source, err := filepath.Abs("../../../client/python")
	require.NoError(t, err)
	servertest.Spawn(t, process.Program{Path: servertest.Interpreter(t, "python"), Args: []string{"-B", "-m", "disqo", "shop:app"}, Dir: dir, Start: func(cmd *exec.Cmd) error {
		cmd.Env = append(os.Environ(), "PYTHONPATH="+source, "BROKER="+s.Addr)
		return cmd.Start()
	}})
}

// A trace opens on the user's line, and the overview understands the worker's reason for a task that it does not know.
func TestPythonWorker(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t, "--http-port", "any")
	c := s.Dial(t)
	startPython(t, s)
	b := open(t, c, "", false)
	for _, task := range []string{"charge", "refund"} {
		id := c.Job("orders", `{"task":"`+task+`","args":{"order":7}}`, "MAXTRIES", "1")
		b.visit(jobView(id))
		b.seeIn("#trace", "in "+task)
		require.Regexp(t, `^Traceback .*\n  … \d+ frames of disqo\n  File ".*/disqo/shop.py", line \d+, in `+task+`\n(?s:.*)in price_of\n(?s:.*)KeyError: 7$`, b.shown("#trace"))
		b.click("Show the whole trace")
		require.Equal(t, c.Fields("SHOW", id, "FULL")["reason"], "KeyError: 7\n"+b.shown("#trace").(string))
	}
	c.Job("orders", `{"task":"ship"}`)
	b.visit("#/")
	b.seeIn("#unknown", "ship in the queue orders")
}
