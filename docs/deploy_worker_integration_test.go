//go:build integration

package docs

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

// shopModule is the application of the deployment files. Its client comes from deploy/README.md.
const shopModule = `import os
import signal
import time
from pathlib import Path

import disqo

app = disqo.App(%s)

@app.task(maxtries=1)
def succeed() -> None: ...

@app.task(maxtries=1)
def fail() -> None:
    raise RuntimeError("on purpose")

@app.task(maxtries=1)
def crash() -> None:
    if not Path("crashed").exists():
        Path("crashed").touch()
        os.kill(os.getpid(), signal.SIGKILL)

@app.task(maxtries=1)
def hold() -> None:
    Path("started").touch()
    while not Path("open").exists():
        time.sleep(0.02)

@app.task(maxtries=1, timeout=0.1)
def hang() -> None:
    time.sleep(3600)
`

// shop is that application in a directory of its own.
type shop struct {
	t         *testing.T
	dir, http string // http is the address of its probe
	python    string
	args, env []string
}

// deploy installs the application. Only the interpreter and the addresses differ from the deployment file.
func deploy(t *testing.T, d deployment, broker string) *shop {
	t.Helper()
	require.Equal(t, "python", filepath.Base(d.command[0]))
	s := &shop{t: t, dir: t.TempDir(), http: fmt.Sprint("127.0.0.1:", process.FreePort()), python: servertest.Interpreter(t, "python")}
	module := fmt.Sprintf(shopModule, documented(t, "`(disqo.Client.from_env\\(\\))`"))
	require.NoError(t, os.WriteFile(filepath.Join(s.dir, "shop.py"), []byte(module), 0o600))
	s.args = slices.Clone(d.command[1:])
	s.args[slices.Index(s.args, "--http="+d.flag(t, "--http"))] = "--http=" + s.http

	source, err := filepath.Abs("../client/python")
	require.NoError(t, err)
	s.env = []string{"PYTHONPATH=" + source, "PYTHONDONTWRITEBYTECODE=1"}
	for name, value := range d.env {
		if name == "DISQO_URL" {
			value = strings.Replace(value, d.url(t).Host, broker, 1)
		}
		s.env = append(s.env, name+"="+value)
	}
	return s
}

// start starts a worker. The flags override those of the deployment file.
func (s *shop) start(flags ...string) *servertest.Process {
	return servertest.Spawn(s.t, process.Program{Path: s.python, Args: slices.Concat(s.args, flags), Dir: s.dir, Start: func(cmd *exec.Cmd) error {
		cmd.Env = s.env
		return cmd.Start()
	}})
}

func (s *shop) enqueue(tasks ...string) {
	s.t.Helper()
	cmd := exec.CommandContext(s.t.Context(), s.python, "-c", "import shop; shop."+strings.Join(tasks, ".enqueue(); shop.")+".enqueue()")
	cmd.Dir = s.dir
	cmd.Env = s.env
	out, err := cmd.CombinedOutput()
	require.NoError(s.t, err, "%s", out)
}

// hold returns when the task of that name runs. It runs until release.
func (s *shop) hold() {
	s.t.Helper()
	s.enqueue("hold")
	servertest.Until(s.t, "the task runs", testTimeout, func() bool {
		_, err := os.Stat(filepath.Join(s.dir, "started"))
		return err == nil
	})
}

func (s *shop) release() {
	require.NoError(s.t, os.WriteFile(filepath.Join(s.dir, "open"), nil, 0o600))
}

// passes reports whether a probe succeeds.
func (s *shop) passes(path string) bool {
	res, err := (&http.Client{Timeout: testTimeout}).Get("http://" + s.http + path)
	if err != nil {
		return false
	}
	require.NoError(s.t, res.Body.Close())
	return res.StatusCode == http.StatusOK
}

func (s *shop) awaitProbes(w *servertest.Process, paths []string) {
	s.t.Helper()
	for _, path := range paths {
		servertest.Until(s.t, path+" answers 200", testTimeout, func() bool {
			require.True(s.t, w.Alive(), "the worker has exited")
			return s.passes(path)
		})
	}
}

// The command of each file passes its probes, runs a task, and finishes that after SIGTERM. It also starts while the broker is away.
func TestDeployedWorkers(t *testing.T) {
	t.Parallel()
	for name, d := range map[string]deployment{"Kubernetes": kubernetesWorker(t), "systemd": systemdWorker(t)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			password := d.password(t)
			srv := servertest.Start(t, "--requirepass", password)
			c := srv.Dial(t)
			if password != "" {
				require.Equal(t, "+OK\r\n", c.Do("AUTH", password))
			}
			s := deploy(t, d, srv.Addr)
			w := s.start()
			s.awaitProbes(w, d.probes)
			s.hold()
			require.NoError(t, w.Cmd.Process.Signal(syscall.SIGTERM)) // to the main process only, as both systems do
			servertest.Until(t, "the worker says what it waits for", testTimeout, func() bool { return strings.Contains(w.Log(), "waits up to") })
			require.True(t, s.passes("/healthz"), "while the worker stops")
			s.release()
			require.Zero(t, w.ExitCode(t))
			require.EqualValues(t, 1, c.Fields("QSTAT", "default", "FULL")["done"])

			srv.Stop(t)
			w = s.start()
			s.awaitProbes(w, d.probes)
			require.Zero(t, w.Terminate(t))
		})
	}
}
