package servertest

import (
	"context"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/resp/respconn"
	"github.com/disqo/disqo/server/tests/process"
)

// Process is a broker in its own process, which ends with the test.
type Process struct {
	*process.Process
	Dir      string
	Security *process.Security // for Dial; nil if the broker has none
}

// Exec starts a broker process on a free port of 127.0.0.1 and waits until it serves clients. When the test ends, the
// process is killed if it still runs.
func Exec(t testing.TB, directives ...string) *Process {
	t.Helper()
	return ExecIn(t, t.TempDir(), directives...)
}

// ExecIn is like Exec, but uses a given directory, which can have files of an earlier broker.
func ExecIn(t testing.TB, dir string, directives ...string) *Process {
	t.Helper()
	p := Launch(t, dir, directives...)
	require.NotEmpty(t, p.Addr, "the server did not start: %s", p.Log())
	return p
}

// Launch is like ExecIn, but the broker may fail to start. Addr is then empty.
func Launch(t testing.TB, dir string, directives ...string) *Process {
	t.Helper()
	return launch(t, dir, append(base(dir), directives...)...)
}

func launch(t testing.TB, dir string, args ...string) *Process {
	t.Helper()
	p := Spawn(t, process.Program{Path: Binary(t), Args: args, Start: func(cmd *exec.Cmd) error {
		cmd.Stdout = nil // the log must be on standard error
		return cmd.Start()
	}})
	p.Dir = dir
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	_ = p.WaitAddr(ctx) // the caller checks Addr
	return p
}

// ExecOther starts any server, such as Redis, and waits until it accepts connections at addr.
func ExecOther(t testing.TB, addr, path string, args ...string) {
	t.Helper()
	p := Spawn(t, process.Program{Path: path, Args: args, Addr: addr, Serves: process.Accepts})
	require.NoError(t, p.WaitReady(t.Context(), time.Minute))
}

// Spawn starts a program and does not wait for it. When the test ends, the process is killed if it still runs. If the
// test has failed, the log is printed.
func Spawn(t testing.TB, prog process.Program) *Process {
	t.Helper()
	prog.WholeLog = true
	started, err := process.Launch(context.Background(), prog) // clean-up functions may need it after the test's context ends
	require.NoError(t, err)
	p := &Process{Process: started, Dir: prog.Dir}
	t.Cleanup(func() {
		_ = p.Cmd.Process.Kill()
		p.wait(t)
		if t.Failed() {
			t.Log(p.Log())
		}
	})
	return p
}

func (p *Process) wait(t testing.TB) {
	select {
	case <-p.Exited():
	case <-time.After(Timeout):
		t.Error("the server process did not end")
	}
}

// Terminate sends SIGTERM, waits for the end, and returns the exit code.
func (p *Process) Terminate(t testing.TB) int {
	t.Helper()
	require.NoError(t, p.Cmd.Process.Signal(syscall.SIGTERM))
	return p.ExitCode(t)
}

// Kill sends SIGKILL and waits for the end.
func (p *Process) Kill(t testing.TB) {
	t.Helper()
	require.NoError(t, p.Cmd.Process.Kill())
	p.wait(t)
}

// ExitCode waits for the end of the process and returns its exit code.
func (p *Process) ExitCode(t testing.TB) int {
	t.Helper()
	p.wait(t)
	return p.Cmd.ProcessState.ExitCode()
}

// Alive reports whether the process still runs.
func (p *Process) Alive() bool { return p.Cmd.Process.Signal(syscall.Signal(0)) == nil }

// Resident returns the resident memory of the process in bytes. It works only on Linux.
func (p *Process) Resident(t testing.TB) int64 {
	t.Helper()
	size := p.Process.Resident()
	require.NotZero(t, size, "the memory of the process is unknown")
	return size
}

// Dial connects a client. With Security, it is logged in as the administrator.
func (p *Process) Dial(t testing.TB) *Client {
	t.Helper()
	plain, err := respconn.Dial(context.Background(), p.Addr, Timeout) // the test's context has ended during its clean-up
	require.NoError(t, err)
	c, err := p.Security.LogIn(plain)
	require.NoError(t, err)
	return newClient(t, c)
}

// ExecFile starts a broker with a configuration file. dir is its data directory.
func ExecFile(t testing.TB, file, dir string) *Process {
	t.Helper()
	p := launch(t, dir, append([]string{file}, base(dir)...)...)
	require.NotEmpty(t, p.Addr, "the server did not start: %s", p.Log())
	return p
}

// base returns the first arguments of every broker in real time.
func base(dir string) []string { return append(process.Flags("127.0.0.1", 0, dir), policy()...) }

// policy returns the directives for another appendfsync than the default, if the environment variable DISQO_TEST_POLICY is always,
// everysec or no. The arguments of a test can override them.
func policy() []string {
	fsync := os.Getenv("DISQO_TEST_POLICY")
	if fsync == "" {
		return nil
	}
	return []string{"--appendfsync", fsync, "--aof-segment-size", "1mb"}
}
