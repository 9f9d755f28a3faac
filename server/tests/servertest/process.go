package servertest

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Process is a broker in its own process.
type Process struct {
	Addr string // TCP address for clients, on 127.0.0.1
	Dir  string
	Cmd  *exec.Cmd

	mu   sync.Mutex
	log  strings.Builder
	exit chan error
}

var listening = regexp.MustCompile(`addresses=\[?\[?([0-9.]+:\d+)`)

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
	p := &Process{Dir: dir, exit: make(chan error, 1)}
	p.Cmd = exec.Command(Binary(t), args...)
	stderr, err := p.Cmd.StderrPipe()
	require.NoError(t, err)
	require.NoError(t, p.Cmd.Start())
	ready := make(chan string, 1)
	go p.follow(stderr, ready)
	t.Cleanup(func() {
		_ = p.Cmd.Process.Kill()
		p.wait(t)
		if t.Failed() {
			t.Log(p.Log())
		}
	})
	select {
	case p.Addr = <-ready:
	case <-time.After(Patience):
	}
	return p
}

// follow collects the log and sends the address to ready.
func (p *Process) follow(stderr io.Reader, ready chan<- string) {
	lines := bufio.NewScanner(stderr)
	lines.Buffer(nil, 1<<20)
	told := false
	for lines.Scan() {
		p.mu.Lock()
		p.log.WriteString(lines.Text() + "\n")
		p.mu.Unlock()
		if m := listening.FindStringSubmatch(lines.Text()); m != nil && !told {
			told = true
			ready <- m[1]
		}
	}
	if !told {
		ready <- ""
	}
	p.exit <- p.Cmd.Wait()
}

// Log returns the log of the process.
func (p *Process) Log() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log.String()
}

func (p *Process) wait(t testing.TB) error {
	select {
	case err := <-p.exit:
		p.exit <- err
		return err
	case <-time.After(Patience):
		t.Error("the server process did not end")
		return nil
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
	_ = p.wait(t)
}

// ExitCode waits for the end of the process and returns its exit code.
func (p *Process) ExitCode(t testing.TB) int {
	t.Helper()
	_ = p.wait(t)
	return p.Cmd.ProcessState.ExitCode()
}

// Alive reports whether the process still runs.
func (p *Process) Alive() bool { return p.Cmd.Process.Signal(syscall.Signal(0)) == nil }

// Resident returns the resident memory of the process in bytes. It works only on Linux.
func (p *Process) Resident(t testing.TB) int64 {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", p.Cmd.Process.Pid))
	require.NoError(t, err)
	pages, err := strconv.ParseInt(strings.Fields(string(text))[1], 10, 64)
	require.NoError(t, err)
	return pages * int64(os.Getpagesize())
}

// Dial connects a client.
func (p *Process) Dial(t testing.TB) *Client {
	t.Helper()
	return Dial(t, p.Addr)
}

// ExecFile starts a broker with a configuration file. dir is its data directory.
func ExecFile(t testing.TB, file, dir string) *Process {
	t.Helper()
	p := launch(t, dir, append([]string{file}, base(dir)...)...)
	require.NotEmpty(t, p.Addr, "the server did not start: %s", p.Log())
	return p
}

// base returns the first arguments of every broker. If the environment variable DISQO_TEST_POLICY is always, everysec
// or no, the brokers keep a log with this policy. The arguments of a test can override this.
func base(dir string) []string {
	args := []string{"--bind", "127.0.0.1", "--port", "any", "--dir", dir}
	if policy := os.Getenv("DISQO_TEST_POLICY"); policy != "" {
		args = append(args, "--appendonly", "yes", "--appendfsync", policy, "--aof-segment-size", "1mb")
	}
	return args
}
